//! A URL of the issuer of tokens: `https:`, `http:` or `file:`. Redirections are not followed.

use crate::{client_tls, session::Options};
use http::{Method, Request, Uri, header};
use klamm_http::exchange;
use klamm_security::{
    Secret,
    oauth::{TokenRequest, refusal_code},
};
use klamm_settings::keys;
use klamm_types::{Bytes, decode_text};
use klamm_world::{Connection, Disk, World, real::platform::path_of_url};
use percent_encoding::percent_decode_str;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The largest key set, token or response.
const CONTENT_BYTES_MAX: usize = 1 << 20;

/// The default of both time limits.
const WAIT_MAX: Duration = Duration::from_secs(10);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// An answer that a repetition of the request would not change.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refusal(String);

#[derive(Clone, Debug)]
pub enum TokenError {
    /// The issuer is unreachable or overloaded, and may return.
    Unavailable(String),
    Permanent(String),
}

#[derive(Debug)]
pub struct Endpoint {
    /// Errors name the setting and not the URL, whose query may contain a secret.
    setting: String,
    location: Location,
    /// The options of the login module. Those that begin with `ssl.` apply to `https:`, as in Kafka.
    ssl: Secret<BTreeMap<String, String>>,
    connect_max: Duration,
    read_max: Duration,
}

#[derive(Debug, PartialEq)]
enum Location {
    File(PathBuf),
    Http(Uri),
}

impl Location {
    fn parse(url: &str) -> Option<Self> {
        let (scheme, rest) = url.split_once(':')?;
        if scheme.eq_ignore_ascii_case("file") {
            let path = match rest.strip_prefix("//") {
                Some(rest) => Some(rest.strip_prefix("localhost").unwrap_or(rest))
                    .filter(|path| path.starts_with('/'))?,
                None => rest,
            };
            return Some(Location::File(path_of_url(&percent_decode_str(path).decode_utf8().ok()?).into()));
        }
        let uri: Uri = url.parse().ok()?;
        let is_valid =
            matches!(uri.scheme_str()?, "http" | "https") && !uri.authority()?.as_str().contains('@');
        is_valid.then_some(Location::Http(uri))
    }
}

impl Endpoint {
    /// Returns `None` if the setting has no value.
    pub fn of(options: Options<'_>, setting: &str) -> Result<Option<Self>, String> {
        let Some(url) = options.get(setting) else { return Ok(None) };
        let expected = "expected https://HOST/PATH, http://HOST/PATH or file:/PATH";
        let ssl = options.optional_login_module()?.options.into_iter();
        Ok(Some(Self {
            setting: options.full_name(setting),
            location: Location::parse(&url).ok_or_else(|| options.error(setting, expected))?,
            ssl: Secret::new(ssl.map(|(name, value)| (name, value.expose().clone())).collect()),
            connect_max: options
                .read(keys::SASL_LOGIN_CONNECT_TIMEOUT_MS)
                .filter(|time| !time.is_zero())
                .unwrap_or(WAIT_MAX),
            read_max: options
                .read(keys::SASL_LOGIN_READ_TIMEOUT_MS)
                .filter(|time| !time.is_zero())
                .unwrap_or(WAIT_MAX),
        }))
    }

    pub fn file(&self) -> Option<&Path> {
        if let Location::File(path) = &self.location { Some(path) } else { None }
    }

    pub fn error(&self, reason: impl std::fmt::Display) -> String {
        format!("{}: {reason}", self.setting)
    }

    /// Returns the text of the file or of the response.
    pub async fn fetch(&self, world: &World) -> Result<String, String> {
        let text = match &self.location {
            Location::File(path) => {
                let (disk, path) = (Arc::clone(&world.disk), path.clone());
                world.blocking(move || read_text(disk.as_ref(), &path)).await
            }
            Location::Http(uri) => self.ask(world, uri, None).await.map_err(|error| error.to_string()),
        };
        text.map_err(|reason| self.error(reason))
    }

    /// Returns the text of the response.
    pub async fn post(&self, world: &World, request: &TokenRequest) -> Result<String, TokenError> {
        let Location::Http(uri) = &self.location else {
            return self.fetch(world).await.map_err(TokenError::Permanent);
        };

        self.ask(world, uri, Some(request)).await.map_err(|error| match error.is::<Refusal>() {
            true => TokenError::Permanent(self.error(error)),
            false => TokenError::Unavailable(self.error(error)),
        })
    }

    async fn ask(&self, world: &World, uri: &Uri, post: Option<&TokenRequest>) -> Result<String, Failure> {
        let after = |wait| world.clock.now().mono.plus(wait);
        let connected = world.deadline(after(self.connect_max), self.connect(world, uri)).await;
        let connection = connected.map_err(|_| format!("no connection within {:?}", self.connect_max))??;
        let response = world.deadline(after(self.read_max), exchange(connection, request(uri, post)?)).await;
        response.map_err(|_| format!("no response within {:?}", self.read_max))?
    }

    async fn connect(&self, world: &World, uri: &Uri) -> Result<Connection, Failure> {
        let host = uri.host().unwrap_or_default();
        if uri.scheme_str() == Some("http") {
            return Ok(exchange::connect(world, host, uri.port_u16().unwrap_or(80), None).await?);
        }
        // the stores are read for each request, so that they can be replaced
        let (disk, ssl) = (Arc::clone(&world.disk), self.ssl.clone());
        let tls = world.blocking(move || client_tls::connector(ssl.expose(), disk.as_ref())).await?;
        Ok(exchange::connect(world, host, uri.port_u16().unwrap_or(443), Some(&tls)).await?)
    }
}

fn request(uri: &Uri, post: Option<&TokenRequest>) -> http::Result<Request<Bytes>> {
    let request = Request::get(uri.path_and_query().map_or("/", |path| path.as_str()))
        .header(header::HOST, uri.authority().map_or("", |authority| authority.as_str()))
        .header(header::ACCEPT, "application/json, application/jwk-set+json")
        .header(header::USER_AGENT, klamm_http::USER_AGENT);
    let Some(post) = post else { return request.body(Bytes::new()) };
    let request =
        request.method(Method::POST).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    let request = match &post.authorization {
        Some(value) => request.header(header::AUTHORIZATION, value.expose()),
        None => request,
    };
    request.body(Bytes::from(post.form.expose().clone()))
}

async fn exchange(connection: Connection, request: Request<Bytes>) -> Result<String, Failure> {
    let answer = exchange::send(connection, request).await?;
    let status = answer.status;
    let body = answer.read(CONTENT_BYTES_MAX).await?;

    if !status.is_success() {
        let code = refusal_code(&body).map(|code| format!(" ({code})")).unwrap_or_default();
        let reason = format!("the response has the status {status}{code}");
        let is_temporary = matches!(status.as_u16(), 408 | 429 | 500..);
        return Err(if is_temporary { reason.into() } else { Refusal(reason).into() });
    }
    decode(&body)
}

pub fn read_text(disk: &dyn Disk, path: &Path) -> Result<String, String> {
    let read = || {
        let file = disk.open_to_read(path)?;
        let length = usize::try_from(file.length()?)?;
        if length > CONTENT_BYTES_MAX {
            return Err(format!("the file has more than {CONTENT_BYTES_MAX} bytes").into());
        }
        let mut bytes = vec![0; length];
        let count = file.read_at(&mut bytes, 0)?;
        decode(&bytes[..count])
    };
    read().map_err(|error| format!("{}: {error}", path.display()))
}

fn decode(bytes: &[u8]) -> Result<String, Failure> {
    Ok(decode_text(bytes)?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_name_files_or_servers() {
        for url in ["file:/a b", "file:///a%20b", "FILE://localhost/a b"] {
            assert_eq!(Location::parse(url), Some(Location::File("/a b".into())), "{url}");
        }
        for url in ["https://example.com/keys?a=b", "http://[::1]:8080"] {
            assert!(matches!(Location::parse(url), Some(Location::Http(_))), "{url}");
        }
        for url in
            ["/a", "file://host/a", "ftp://example.com/a", "https://a:b@example.com/", "example.com:80"]
        {
            assert_eq!(Location::parse(url), None, "{url}");
        }
    }
}
