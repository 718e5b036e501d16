//! The requests of the REST API. One about something that does not exist fails with 404: see [`crate::optional`].

use crate::{
    About, AcceptRequest, Call, Client, Connector, Definition, Error, Expand, Info, Plugin, RepairRequest,
    Resync, ResyncRequest, Settings, Status, Table, Target, Validation, Verification, VerifyRequest,
};
use klamm_http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct Offsets {
    offsets: Vec<Value>,
}

#[derive(Deserialize)]
struct Topics {
    topics: Vec<String>,
}

#[derive(Deserialize)]
struct Tables<T> {
    #[serde(alias = "notices")]
    tables: Vec<T>,
}

impl Client {
    /// Succeeds when the worker is ready for requests.
    pub fn check_health(&self) -> Call<'_, ()> {
        self.tell(Method::GET, "/health".to_owned(), None)
    }

    pub fn about(&self) -> Call<'_, About> {
        self.get("/".to_owned())
    }

    /// Returns the connectors by their names.
    pub fn list(&self, expand: Expand) -> Call<'_, BTreeMap<String, Connector>> {
        let query = match expand {
            Expand::Info => "expand=info",
            Expand::Status => "expand=status",
            Expand::Both => "expand=status&expand=info",
        };
        self.get(format!("/connectors?{query}"))
    }

    pub fn info(&self, name: &str) -> Call<'_, Info> {
        self.get(path("connectors", name, ""))
    }

    pub fn status(&self, name: &str) -> Call<'_, Status> {
        self.get(path("connectors", name, "/status"))
    }

    /// Fails with 409 if the connector exists, and while Java's workers rebalance.
    pub fn create(&self, name: &str, settings: &Settings, initial_state: Option<Target>) -> Call<'_, ()> {
        let mut body = json!({"name": name, "config": settings});
        if let Some(state) = initial_state {
            body["initial_state"] = json!(state);
        }
        self.tell(Method::POST, "/connectors".to_owned(), Some(body))
    }

    /// Replaces all settings, or creates the connector.
    pub fn put_config(&self, name: &str, settings: &Settings) -> Call<'_, ()> {
        self.tell(Method::PUT, path("connectors", name, "/config"), Some(json!(settings)))
    }

    /// Changes these settings, and removes those with `None`. Kafka before 3.8 answers with 405.
    pub fn patch_config(&self, name: &str, changes: &BTreeMap<String, Option<String>>) -> Call<'_, ()> {
        self.tell(Method::PATCH, path("connectors", name, "/config"), Some(json!(changes)))
    }

    /// Resumes, pauses or stops a connector. Its status follows later.
    pub fn set_target(&self, name: &str, target: Target) -> Call<'_, ()> {
        let action = match target {
            Target::Running => "/resume",
            Target::Paused => "/pause",
            Target::Stopped => "/stop",
        };
        self.tell(Method::PUT, path("connectors", name, action), None)
    }

    /// Restarts a connector and its tasks.
    pub fn restart(&self, name: &str, only_failed: bool) -> Call<'_, ()> {
        let action = format!("/restart?includeTasks=true&onlyFailed={only_failed}");
        self.tell(Method::POST, path("connectors", name, &action), None)
    }

    pub fn restart_task(&self, name: &str, task: u32) -> Call<'_, ()> {
        self.tell(Method::POST, path("connectors", name, &format!("/tasks/{task}/restart")), None)
    }

    pub fn delete(&self, name: &str) -> Call<'_, ()> {
        self.tell(Method::DELETE, path("connectors", name, ""), None)
    }

    /// Each element has a `partition` and an `offset`, whose fields the connector defines.
    pub fn offsets(&self, name: &str) -> Call<'_, Vec<Value>> {
        let answer = self.get::<Offsets>(path("connectors", name, "/offsets"));
        Box::pin(async { Ok(answer.await?.offsets) })
    }

    /// `offsets` is a list like that of [`Client::offsets`]. The connector must be stopped.
    pub fn alter_offsets(&self, name: &str, offsets: &Value) -> Call<'_, ()> {
        self.tell(Method::PATCH, path("connectors", name, "/offsets"), Some(json!({"offsets": offsets})))
    }

    /// The connector must be stopped.
    pub fn reset_offsets(&self, name: &str) -> Call<'_, ()> {
        self.tell(Method::DELETE, path("connectors", name, "/offsets"), None)
    }

    /// Returns the classes of connectors.
    pub fn plugins(&self) -> Call<'_, Vec<Plugin>> {
        self.get("/connector-plugins".to_owned())
    }

    /// Returns the classes of connectors, converters, transformations and predicates.
    pub fn all_plugins(&self) -> Call<'_, Vec<Plugin>> {
        self.get("/connector-plugins?connectorsOnly=false".to_owned())
    }

    pub fn definitions(&self, class: &str) -> Call<'_, Vec<Definition>> {
        self.get(path("connector-plugins", class, "/config"))
    }

    /// Stores nothing, but some connectors log in at their databases. Invalid settings are a successful answer.
    pub fn validate(&self, class: &str, settings: &Settings) -> Call<'_, Validation> {
        self.ask(Method::PUT, path("connector-plugins", class, "/config/validate"), Some(json!(settings)))
    }

    /// Returns the topics that a connector has used. Fails with 403 if the worker has `topic.tracking.enable=false`.
    pub fn topics(&self, name: &str) -> Call<'_, Vec<String>> {
        let answer = self.get::<BTreeMap<String, Topics>>(path("connectors", name, "/topics"));
        Box::pin(async { Ok(answer.await?.into_values().flat_map(|one| one.topics).collect()) })
    }

    /// Fails with 404 until the connector has created its table, and always with Java's worker.
    pub fn table(&self, connector: &str) -> Call<'_, Table> {
        self.get(path("tables", connector, ""))
    }

    /// Returns the resyncs that it has requested or decided. Like the next three, it needs the native worker.
    pub fn resync(&self, source: &str, request: &ResyncRequest) -> Call<'_, Vec<Resync>> {
        self.tables(Method::POST, path("connectors", source, "/resync"), Some(json!(request)))
    }

    pub fn resyncs(&self, source: &str) -> Call<'_, Vec<Resync>> {
        self.tables(Method::GET, path("connectors", source, "/resync"), None)
    }

    /// Begins to compare the copies of a sink, or all copies of a source.
    pub fn verify(&self, name: &str, request: &VerifyRequest) -> Call<'_, Vec<Verification>> {
        self.tables(Method::POST, path("connectors", name, "/verify"), Some(json!(request)))
    }

    pub fn verifications(&self, name: &str) -> Call<'_, Vec<Verification>> {
        self.tables(Method::GET, path("connectors", name, "/verify"), None)
    }

    /// [`Client::verifications`] has the results.
    pub fn repair(&self, name: &str, request: &RepairRequest) -> Call<'_, Vec<Verification>> {
        self.tables(Method::POST, path("connectors", name, "/repair"), Some(json!(request)))
    }

    /// Returns the last repair of each copy, whether a command has started it or not.
    pub fn repairs(&self, name: &str) -> Call<'_, Vec<Verification>> {
        self.tables(Method::GET, path("connectors", name, "/repair"), None)
    }

    /// Returns the texts of the notices that it has cleared.
    pub fn accept(&self, name: &str, request: &AcceptRequest) -> Call<'_, Vec<String>> {
        self.tables(Method::POST, path("connectors", name, "/accept"), Some(json!(request)))
    }

    fn tables<T: DeserializeOwned + 'static>(
        &self,
        method: Method,
        target: String,
        body: Option<Value>,
    ) -> Call<'_, Vec<T>> {
        let answer = self.ask::<Tables<T>>(method, target, body);
        Box::pin(async {
            match answer.await {
                Err(Error::Refused { status: 404, message }) if message.starts_with("HTTP 404") => {
                    let message = "this needs a current version of the native worker".to_owned();
                    Err(Error::Refused { status: 400, message })
                }
                answer => Ok(answer?.tables),
            }
        })
    }

    /// Returns the text for Prometheus. Java's worker has no such route.
    pub fn metrics(&self) -> Call<'_, String> {
        Box::pin(async {
            let (_, reply) = self.send(Method::GET, "/metrics", "*/*", None).await?;
            Ok(String::from_utf8_lossy(&reply.body).into_owned())
        })
    }
}

fn path(collection: &str, name: &str, rest: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    format!("/{collection}/{}{rest}", utf8_percent_encode(name, RESERVED))
}
