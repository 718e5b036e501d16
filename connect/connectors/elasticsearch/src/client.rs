//! HTTP to the nodes.

use crate::{
    answer::{describe, is_passing},
    keys,
};
use bytes::Bytes;
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Problem, Settings};
use klamm_http::{
    Method,
    client::{self as http, Rules, Url},
    header::CONTENT_TYPE,
};
use std::time::Duration;

const LONGEST_TIMEOUT: Duration = Duration::from_secs(3600);

pub struct Client {
    http: http::Client,
    /// The first is in use. A node that fails goes to the end.
    nodes: Vec<Url>,
    login: Option<(String, String)>,
    pub timeout: Duration,
}

pub struct Reply {
    pub status: u16,
    pub body: Bytes,
    node: String,
}

pub fn nodes(settings: &Settings) -> Result<Vec<Url>, Problem> {
    let parse = |text: &str| {
        let url =
            Url::parse(&if text.contains("://") { text.to_owned() } else { format!("http://{text}") }).ok();
        url.filter(|url| matches!(url.scheme(), "http" | "https"))
    };
    let nodes: Option<Vec<_>> = settings.list(&keys::URL).into_iter().map(parse).collect();
    let message = "must be a list of URLs such as http://localhost:9200";
    let mut nodes =
        nodes.filter(|nodes| !nodes.is_empty()).ok_or_else(|| Problem::error(keys::URL.name, message))?;
    // As in Confluent's connector, one https holds for all nodes.
    if nodes.iter().any(|node| node.scheme() == "https") {
        for node in &mut nodes {
            node.set_scheme("https").map_err(|()| Problem::error(keys::URL.name, message))?;
        }
    }
    Ok(nodes)
}

impl Client {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let tls_problem = |cause| Problem::error(format!("{}ssl", keys::TLS_PREFIX), cause);
        let aiven = settings.below(keys::AIVEN_TLS_PREFIX).0.into_iter();
        let aiven = aiven.map(|(name, value)| (format!("ssl.{name}"), value));
        let tls = klamm_auth::client_tls::config(
            &aiven.chain(settings.below(keys::TLS_PREFIX).0).collect(),
            klamm_world::real::world().disk.as_ref(),
        );
        let rules = Rules {
            tls: Some(tls.map_err(tls_problem)?),
            uses_proxy: true,
            connect_max: Some(Duration::from_secs(20)),
            ..Rules::default()
        };
        let user = settings.get(&keys::USER).filter(|user| !user.is_empty());
        Ok(Self {
            http: http::Client::new(rules),
            nodes: nodes(settings)?,
            login: user.map(str::to_owned).zip(settings.get(&keys::PASSWORD).map(str::to_owned)),
            timeout: settings.millis(&keys::TIMEOUT).max(Duration::from_secs(1)),
        })
    }

    pub async fn get(&mut self, path: &[&str]) -> Result<Reply> {
        self.send(Method::GET, path, None).await
    }

    pub async fn put(&mut self, path: &[&str], body: &serde_json::Value) -> Result<Reply> {
        let body = (!body.is_null()).then(|| ("application/json", body.to_string().into_bytes()));
        self.send(Method::PUT, path, body).await
    }

    pub async fn post(&mut self, path: &[&str], body: &serde_json::Value) -> Result<Reply> {
        self.send(Method::POST, path, Some(("application/json", body.to_string().into_bytes()))).await
    }

    pub async fn bulk(&mut self, lines: Vec<u8>) -> Result<Reply> {
        self.send(Method::POST, &["_bulk"], Some(("application/x-ndjson", lines))).await
    }

    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    async fn send(&mut self, method: Method, path: &[&str], body: Option<(&str, Vec<u8>)>) -> Result<Reply> {
        let mut url = self.nodes[0].clone();
        // The origin lacks the password that a URL may have.
        let node = url.origin().ascii_serialization();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        let mut request = self.http.request(method, url.as_str()).timeout(self.timeout);
        if let Some((user, password)) = &self.login {
            request = request.basic_auth(user, Some(password));
        }
        if let Some((content_type, body)) = body {
            request = request.header(CONTENT_TYPE, content_type).body(body);
        }
        let result = self.http.send(request).await.map(|reply| (reply.status.as_u16(), reply.body));
        if !matches!(result, Ok((..500, _))) {
            self.nodes.rotate_left(1);
        }
        match result {
            Ok((status, body)) => Ok(Reply { status, body, node }),
            Err(error) => {
                if error == klamm_http::Error::Timeout {
                    self.timeout = (self.timeout * 2).min(LONGEST_TIMEOUT.max(self.timeout));
                }
                Err(Error::Retriable(format!("{node} does not answer: {error}")))
            }
        }
    }
}

impl Reply {
    /// Null unless the body is JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Null for an index that does not exist, and for a user who may only write.
    pub fn json_if_readable(self) -> Result<serde_json::Value> {
        if matches!(self.status, 403 | 404) {
            return Ok(serde_json::Value::Null);
        }
        Ok(self.success()?.json())
    }

    pub fn cause(&self) -> String {
        format!("{} answers {} {}", self.node, self.status, describe(&self.json()["error"]))
            .trim_end()
            .to_owned()
    }

    pub fn success(self) -> Result<Self> {
        match self.status {
            200..=299 => Ok(self),
            408 | 429 | 500.. => Err(Error::Retriable(self.cause())),
            _ if is_passing(&self.json()["error"]) => Err(Error::Retriable(self.cause())),
            401 => Err(Error::Fatal(format!(
                "{}. Check connection.username and connection.password.",
                self.cause()
            ))),
            _ => Err(Error::Fatal(self.cause())),
        }
    }
}
