//! Connect's REST API. Each worker answers all requests itself.

mod connectors;
mod http;
mod offsets;
mod plugins;

pub use connectors::initial_state;
pub use http::{Routes, bind, listen};

use crate::{
    Loggers,
    worker::{Health, VERSION, Worker},
};
use hyper::body::Bytes;
use klamm_connect_api::{Error, Reply};
use klamm_connect_state::{Configs, Target};
use serde_json::{Value, json};
use std::time::Duration;

/// The version of Connect whose API this is.
const API_VERSION: &str = "4.3.1";

struct Request {
    method: String,
    path: Vec<String>,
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
            .map_err(|error| Failure(400, format!("The body is no text: {error}")))?;
        serde_json::from_str(&text)
            .map_err(|error| Failure(400, format!("The body is no valid JSON: {error}")))
    }
}

/// A status and a message.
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

async fn route(worker: &Worker, request: &Request) -> Answer {
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    let method = if request.method == "HEAD" { "GET" } else { &request.method };
    if (method, &path[..]) == ("GET", &["health"][..]) {
        return health(*worker.health.borrow());
    }
    let _ = worker.health.subscribe().wait_for(|health| *health != Health::Starting).await;
    match (method, &path[..]) {
        ("GET", []) => {
            let (commit, id) = (format!("klamm-{VERSION}"), worker.cluster_id.get());
            reply(
                200,
                json!({"version": API_VERSION, "commit": commit, "kafka_cluster_id": id, "worker": "klamm"}),
            )
        }
        (_, ["connectors", rest @ ..]) => {
            // Another worker can have taken the last request. During an outage, a GET gives what is known.
            match method {
                "GET" => drop(tokio::time::timeout(Duration::from_secs(2), worker.configs.catch_up()).await),
                _ => worker.configs.catch_up().await?,
            }
            route_connectors(worker, request, method, rest).await
        }
        ("GET", ["connector-plugins"]) => plugins::list(worker, !request.has("connectorsOnly", "false")),
        ("GET", ["connector-plugins", class, "config"]) => plugins::definitions(worker, class),
        ("PUT", ["connector-plugins", class, "config", "validate"]) => {
            plugins::validate(worker, class, &request.json()?).await
        }
        ("GET", ["admin", "loggers"]) => reply(200, json!(worker.loggers.levels())),
        ("GET", ["admin", "loggers", name]) => match worker.loggers.levels().get(*name) {
            Some(level) => reply(200, json!(level)),
            None => Err(Failure(404, format!("Logger {name} not found."))),
        },
        ("PUT", ["admin", "loggers", name]) => set_level(worker, request, name).await,
        (_, [] | ["health" | "connector-plugins"] | ["admin", "loggers", ..]) => Err(wrong_method()),
        ("GET", path) => plugins::get(worker, path).await.ok_or_else(no_route),
        _ => Err(no_route()),
    }
}

async fn route_connectors(worker: &Worker, request: &Request, method: &str, path: &[&str]) -> Answer {
    use connectors as to;
    match (method, path) {
        ("GET", []) => to::list(worker, &request.values("expand").collect::<Vec<_>>()),
        ("POST", []) => to::create(worker, &request.json()?).await,
        ("GET", [name]) => reply(200, to::info(worker, name)?),
        ("DELETE", [name]) => to::delete(worker, name).await,
        ("GET", [name, "config"]) => reply(200, json!(*to::config(worker, name)?)),
        ("PUT", [name, "config"]) => to::replace(worker, name, &request.json()?).await,
        ("PATCH", [name, "config"]) => to::patch(worker, name, &request.json()?).await,
        ("GET", [name, "status"]) => reply(200, to::status(worker, name)?),
        ("PUT", [name, "pause"]) => to::set_target(worker, name, Target::Paused).await,
        ("PUT", [name, "resume"]) => to::set_target(worker, name, Target::Started).await,
        ("PUT", [name, "stop"]) => to::set_target(worker, name, Target::Stopped).await,
        ("POST", [name, "restart"]) => {
            to::restart(worker, name, request.has("includeTasks", "true"), request.has("onlyFailed", "true"))
                .await
        }
        ("GET", [name, "tasks"]) => to::tasks(worker, name),
        ("GET", [name, "tasks", task, "status"]) => {
            reply(200, to::job_status(worker, &to::task(worker, name, task)?))
        }
        ("POST", [name, "tasks", task, "restart"]) => {
            worker.configs.write(&[Configs::restart_task(&to::task(worker, name, task)?)]).await?;
            reply(204, Value::Null)
        }
        ("GET", [name, "topics"]) => to::topics(worker, name),
        ("PUT", [name, "topics", "reset"]) => to::reset_topics(worker, name).await,
        ("GET", [name, "offsets"]) => offsets::get(worker, name).await,
        ("PATCH", [name, "offsets"]) => offsets::alter(worker, name, &request.json()?).await,
        ("DELETE", [name, "offsets"]) => offsets::reset(worker, name).await,
        (_, [] | [_] | [_, "tasks", _, "status" | "restart"] | [_, "topics", "reset"])
        | (
            _,
            [
                _,
                "config" | "status" | "pause" | "resume" | "stop" | "restart" | "tasks" | "topics"
                | "offsets",
            ],
        ) => Err(wrong_method()),
        _ => Err(no_route()),
    }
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
