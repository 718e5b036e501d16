//! Connect's REST API. Each worker answers all requests itself.

mod accept;
mod access;
mod action;
mod audit;
mod connectors;
mod http;
mod offsets;
mod plugins;
mod resync;
mod routes;
mod secrets;
mod verify;

pub use access::Callers;
pub use connectors::initial_state;
pub use http::{Routes, bind, listen};

use crate::{
    Loggers,
    worker::{Health, VERSION, Worker},
};
use bytes::Bytes;
use klamm_connect_api::{Error, Reply};
use klamm_connect_state::Configs;
use serde_json::{Value, json};
use std::sync::Arc;

/// The version of Connect whose API this is.
const API_VERSION: &str = "4.3.1";

#[derive(Clone)]
struct Request {
    worker: Arc<Worker>,
    host: String,
    right: access::Right,
    wants_digests: bool,
    /// The decoded segments.
    path: Vec<String>,
    /// The segments for `{name}` and `{task}` in the route.
    name: String,
    task: String,
    query: Vec<(String, String)>,
    body: Bytes,
}

impl Request {
    fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    fn has(&self, name: &str, value: &str) -> bool {
        self.values(name).any(|given| given.eq_ignore_ascii_case(value))
    }

    fn json(&self) -> Result<Value, Failure> {
        let text = klamm_types::decode_text(&self.body)
            .map_err(|error| Failure(400, format!("The body is not text: {error}")))?;
        serde_json::from_str(&text)
            .map_err(|error| Failure(400, format!("The body is not valid JSON: {error}")))
    }
}

/// A status and a message.
#[derive(Clone)]
struct Failure(u16, String);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(500, error.to_string())
    }
}

type Answer = Result<Reply, Failure>;

/// Null stands for no body.
fn reply(status: u16, body: Value) -> Answer {
    Ok(Reply { status, body })
}

fn about(worker: &Worker) -> Answer {
    let commit = format!("klamm-{VERSION}");
    let id = worker.cluster_id.get();
    let mut body =
        json!({"version": API_VERSION, "commit": commit, "kafka_cluster_id": id, "worker": "klamm"});
    if worker.settings.lacks_authentication() {
        body["lacks_authentication"] = true.into();
    }
    reply(200, body)
}

fn no_route() -> Failure {
    Failure(404, "HTTP 404 Not Found".to_owned())
}

fn wrong_method() -> Failure {
    Failure(405, "HTTP 405 Method Not Allowed".to_owned())
}

fn health(health: Health) -> Answer {
    let (code, status, message) = match health {
        Health::Starting => (503, "starting", "The worker is starting."),
        Health::Healthy => (200, "healthy", "The worker is ready."),
        Health::Isolated => (500, "unhealthy", "The worker cannot reach its group."),
    };
    reply(code, json!({"status": status, "message": message}))
}

fn level(worker: &Worker, logger: &str) -> Answer {
    match worker.loggers.levels().get(logger) {
        Some(level) => reply(200, json!(level)),
        None => Err(Failure(404, format!("Logger {logger} not found."))),
    }
}

async fn set_level(worker: &Worker, request: &Request, logger: &str) -> Answer {
    let body = request.json()?;
    let level = body["level"].as_str().ok_or_else(|| Failure(400, "The body has no level.".to_owned()))?;
    if !Loggers::is_level(level) {
        return Err(Failure(404, format!("invalid log level '{level}'.")));
    }
    if request.has("scope", "cluster") {
        worker.configs.write(&[Configs::put_logger(logger, level)]).await?;
        return reply(204, Value::Null);
    }
    reply(200, json!(worker.loggers.set(logger, level)))
}
