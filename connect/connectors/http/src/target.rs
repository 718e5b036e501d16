//! The method, the URL and the headers for a record.
//!
//! The scheme, the host, the port and the names of headers are fixed when the settings are read. A record's text is
//! percent-encoded in the URL, and is only ever a part of a header's value.

use crate::{
    keys,
    template::{Piece, Template},
};
use klamm_connect_core::{DataError, Key, Problem, Record, Settings};
use klamm_http::{
    Method,
    client::Url,
    header::{CONTENT_LENGTH, HOST, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const SLASHES: [char; 2] = ['/', '\\'];

/// Records can share a request only if they have the same target. It has no `Debug`, because it holds secrets.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Target {
    pub method: Method,
    pub url: String,
    /// Those with placeholders.
    pub headers: Vec<(HeaderName, HeaderValue)>,
}

pub struct Targets {
    /// The only part of the URL that messages may show.
    pub origin: String,
    pub constant_headers: HeaderMap,
    method: Method,
    /// Up to the port.
    base: String,
    path: Template,
    deletion_path: Template,
    /// With its question mark.
    query: Template,
    headers: Vec<(HeaderName, Template)>,
}

/// Returns the origin of a URL of HTTP or HTTPS.
pub fn origin_of(url: &str) -> Option<String> {
    let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    Some(url.origin().ascii_serialization())
}

impl Targets {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let problem = |message: &str| Problem::error(keys::URL.name, message);
        let url = settings.text(&keys::URL);
        let malformed = || problem("must be a URL such as https://example.com/hook");

        let host = url.find("://").ok_or_else(malformed)? + "://".len();
        let end = url[host..].find(['/', '\\', '?', '#']).map_or(url.len(), |length| host + length);
        let (base, rest) = url.split_at(end);
        if !Template::parse(base).map_err(problem)?.is_constant() {
            return Err(problem("can have placeholders only in its path and its query"));
        }
        let origin = origin_of(base).ok_or_else(malformed)?;

        let (path, query) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
        if climbs(path) {
            return Err(problem("cannot have . or .. in its path"));
        }
        let mut deletion_path = Template::parse(path.trim_end_matches('/')).map_err(problem)?;
        let path = Template::parse(path).map_err(problem)?;
        let query = Template::parse(query).map_err(problem)?;
        if path.has_key() || query.has_key() {
            deletion_path = path.clone();
        } else {
            deletion_path.0.extend([Piece::Text("/".to_owned()), Piece::Key]);
        }

        let mut constant_headers = HeaderMap::new();
        let mut headers = Vec::new();
        for key in [&keys::HEADERS, &keys::SENSITIVE_HEADERS] {
            for (name, value) in parse_headers(settings, key, &keys::HEADER_SEPARATOR)? {
                let text = String::from_utf8_lossy(value.as_bytes());
                match Template::parse(&text).map_err(|reason| Problem::error(key.name, reason))? {
                    template if template.is_constant() => _ = constant_headers.append(name, value.clone()),
                    _ if name == HOST => {
                        return Err(Problem::error(key.name, "cannot have a placeholder in Host"));
                    }
                    template => headers.push((name, template)),
                }
            }
        }

        let method = match settings.choice(&keys::METHOD) {
            "PUT" => Method::PUT,
            "PATCH" => Method::PATCH,
            _ => Method::POST,
        };
        Ok(Self {
            origin,
            constant_headers,
            method,
            base: base.to_owned(),
            path,
            deletion_path,
            query,
            headers,
        })
    }

    fn templates(&self) -> impl Iterator<Item = &Template> {
        [&self.path, &self.query].into_iter().chain(self.headers.iter().map(|(_, template)| template))
    }

    pub fn has_key(&self) -> bool {
        self.templates().any(Template::has_key)
    }

    pub fn has_fields(&self) -> bool {
        self.templates().any(Template::has_fields)
    }

    /// True if the key or the value selects the resource.
    pub fn has_urls_of_records(&self) -> bool {
        [&self.path, &self.query].iter().any(|template| template.has_key() || template.has_fields())
    }

    /// A tombstone becomes a DELETE.
    pub fn of(&self, record: &Record) -> Result<Target, DataError> {
        let (method, path) = match record.value.value.is_null() {
            true => (Method::DELETE, &self.deletion_path),
            false => (self.method.clone(), &self.path),
        };

        // With an empty name, DELETE /orders/${key} would be meant for all orders.
        let path = path.fill_with(record, |text, out| match text.trim_matches(SLASHES) {
            "" => Err("is empty"),
            _ => encode(text, out),
        })?;
        if climbs(&path) {
            return Err(DataError("the record's text would put . or .. into the path of the URL".to_owned()));
        }
        let url = [self.base.as_str(), &path, &self.query.fill_with(record, encode)?].concat();

        let header = |(name, template): &(HeaderName, Template)| {
            let refusal =
                |_| DataError(format!("the record's text for the header {name} has a control character"));
            Ok((name.clone(), HeaderValue::from_bytes(template.fill(record)?.as_bytes()).map_err(refusal)?))
        };
        Ok(Target {
            method,
            url,
            headers: self.headers.iter().map(header).collect::<Result<_, DataError>>()?,
        })
    }
}

fn encode(text: &str, out: &mut String) -> Result<(), &'static str> {
    out.extend(utf8_percent_encode(text, RESERVED));
    Ok(())
}

/// It looks at the decoded path, because some servers take `..%2F` for `../`, and `..;` for `..`.
fn climbs(path: &str) -> bool {
    let decoded = percent_decode_str(path).decode_utf8_lossy();
    decoded.split(SLASHES).any(|segment| matches!(segment.split(';').next(), Some("." | "..")))
}

pub fn parse_headers(
    settings: &Settings,
    key: &Key,
    separator: &Key,
) -> Result<Vec<(HeaderName, HeaderValue)>, Problem> {
    if settings.text(separator).is_empty() {
        return Err(Problem::error(separator.name, "must not be empty"));
    }

    let parse = |text: &str| {
        let (name, value) = text.split_once(':')?;
        Some((
            HeaderName::try_from(name.trim()).ok()?,
            HeaderValue::from_bytes(value.trim().as_bytes()).ok()?,
        ))
    };
    let texts = settings.text(key).split(settings.text(separator)).filter(|text| !text.trim().is_empty());
    let headers: Vec<_> = texts.map(parse).collect::<Option<_>>().ok_or_else(|| {
        Problem::error(key.name, format!("must be NAME: VALUE, with {} between the headers", separator.name))
    })?;

    if headers.iter().any(|(name, _)| [CONTENT_LENGTH, TRANSFER_ENCODING].contains(name)) {
        return Err(Problem::error(key.name, "cannot set Content-Length or Transfer-Encoding"));
    }
    Ok(headers)
}
