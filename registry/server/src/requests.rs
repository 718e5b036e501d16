//! The way of a request of the REST API:
//!
//! 1. A schema that this broker knows by its id is returned at once.
//! 2. Any other request waits until the copy has all acknowledged writes, and is answered from it. That also answers
//!    commands that are refused or change nothing.
//! 3. A command with records goes to the leader, which decides it again.
//!
//! While the leader is away, a serializer still gets what the copy has. It never gets "not found" from such a copy.

use crate::{Host, Registry, cuts::CutRequest};
use klamm_audit::Attempt;
use klamm_auth::session::Client;
use klamm_client::RegistryReply;
use klamm_registry_core::{Code, Command, Error, Request, Right, Rights, Store};
use klamm_security::acl::{CLUSTER_NAME, Operation, Resource, ResourceType};
use serde_json::json;
use std::{pin::pin, sync::Arc, time::Duration};

/// The longest time for a request. Confluent's clients wait for 30 seconds or more by default.
const REQUEST_MAX: Duration = Duration::from_secs(25);

/// The wait for the leader, after which an answer from a copy that may be behind is preferred.
const PATIENCE: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct ClientRights {
    host: Arc<dyn Host>,
    /// `None` may do everything.
    client: Option<Client>,
}

impl ClientRights {
    fn permits(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.client
            .as_ref()
            .is_none_or(|client| self.host.permits(client, operation, Resource { resource_type, name }))
    }
}

impl Rights for ClientRights {
    fn has_on_topic(&self, right: Right, topic: &str) -> bool {
        let operation = match right {
            Right::Describe => Operation::Describe,
            Right::Write => Operation::Write,
            Right::Delete => Operation::Delete,
            Right::AlterConfigs => Operation::AlterConfigs,
        };
        self.permits(operation, ResourceType::Topic, topic)
    }

    fn configures_cluster(&self) -> bool {
        self.permits(Operation::AlterConfigs, ResourceType::Cluster, CLUSTER_NAME)
    }
}

/// A current store has all acknowledged writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Age {
    Current,
    MaybeOld,
}

enum Outcome {
    Answer(String),
    /// The client may execute it.
    Write(Command),
}

pub(crate) fn succeed(answer: String) -> RegistryReply {
    RegistryReply { status: if answer.is_empty() { 204 } else { 200 }, body: answer.into() }
}

/// The response with an error.
pub fn refuse(code: Code, message: impl Into<String>) -> RegistryReply {
    RegistryReply { status: code.status(), body: code.because(message).to_json().into() }
}

impl Registry {
    pub(crate) fn attempt(&self, client: &Client, method: &str, target: &str) -> Attempt {
        let path = target.split('?').next().unwrap_or_default();
        let mut attempt = self.host.audit().http_attempt("registry", client.host.to_string(), method, path);
        attempt.event.principal = client.principal.to_string();
        attempt
    }

    /// Without a client, the request has all rights.
    pub(crate) async fn serve(
        &self,
        client: Option<Client>,
        mut attempt: Attempt,
        method: &str,
        target: &str,
        body: &[u8],
    ) -> RegistryReply {
        let rights = ClientRights { host: Arc::clone(&self.host), client };
        let served = match Request::parse(method, target, body) {
            _ if let Some(cut) = CutRequest::of(target) => {
                Box::pin(self.serve_cut(cut, method, body, rights)).await
            }
            Ok(request) => self.serve_parsed(request, rights, &mut attempt).await,
            Err(_) if method == "GET" && target == "/v1/metadata/id" => Ok(self.cluster_ids()),
            Err(error) => Err(error),
        };
        let reply = served.unwrap_or_else(|error| refuse(error.code, error.message));
        attempt.finish_with_status(reply.status);
        self.state.metrics.requests.inc();
        if reply.status >= 500 {
            self.state.metrics.failed_requests.inc();
            let reason = String::from_utf8_lossy(&reply.body);
            tracing::warn!(method, %reason, "a request to the registry has failed");
        }
        reply
    }

    async fn serve_cut(
        &self,
        cut: CutRequest,
        method: &str,
        body: &[u8],
        rights: ClientRights,
    ) -> Result<RegistryReply, Error> {
        let request @ Request::Read(_) = Request::parse(method, &cut.target, body)? else {
            return Err(Code::NotPermitted.because("The schemas of records that were cut can only be read."));
        };

        let store = self.store_of_cut(cut.rejoin, self.now().plus(REQUEST_MAX)).await;
        let unavailable =
            |reason| format!("The registry cannot read the schemas that were cut now: {reason}.");
        let store = store.map_err(|failure| Code::Unavailable.because(unavailable(failure.reason)))?;

        match self.evaluate(&Arc::new(request), store, Age::Current, &rights).await? {
            Outcome::Answer(answer) => Ok(succeed(cut.with_own_references(answer))),
            Outcome::Write(_) => unreachable!("the request is a query"),
        }
    }

    /// The second id is the default of Confluent's registry.
    fn cluster_ids(&self) -> RegistryReply {
        let clusters =
            json!({"kafka-cluster": self.host.cluster_id(), "schema-registry-cluster": "schema-registry"});
        succeed(json!({"id": "", "scope": {"path": [], "clusters": clusters}}).to_string())
    }

    async fn serve_parsed(
        &self,
        request: Request,
        rights: ClientRights,
        attempt: &mut Attempt,
    ) -> Result<RegistryReply, Error> {
        if let Request::Read(query) = &request
            && let Some(answer) = query.settled_answer(&self.snapshot().store, &rights)
        {
            return Ok(succeed(answer));
        }
        // boxed, so that the future of a look-up by id stays small
        Box::pin(self.serve_when_current(Arc::new(request), rights, attempt)).await
    }

    async fn serve_when_current(
        &self,
        request: Arc<Request>,
        rights: ClientRights,
        attempt: &mut Attempt,
    ) -> Result<RegistryReply, Error> {
        let (began, world) = (self.now(), &self.state.world);
        let deadline = began.plus(REQUEST_MAX);
        let catching_up = pin!(self.catch_up(deadline));
        let from_old_state = async {
            world.sleep(PATIENCE).await;
            let snapshot = self.snapshot();
            if snapshot.is_loaded
                && tolerates_old_state(&request)
                && let Ok(Outcome::Answer(answer)) =
                    self.evaluate(&request, snapshot.store, Age::MaybeOld, &rights).await
            {
                return answer;
            }
            std::future::pending().await
        };
        let store = tokio::select! {
            biased;
            store = catching_up => store,
            answer = from_old_state => return Ok(succeed(answer)),
        };
        let unavailable =
            |reason| Code::Unavailable.because(format!("The registry cannot read _schemas now: {reason}."));
        let store = store.map_err(|failure| unavailable(failure.reason))?;
        let outcome = self.evaluate(&request, store, Age::Current, &rights).await;

        // A command without records changes nothing: each serializer registers its schema again when it starts.
        if let Request::Write(command) = &*request {
            attempt.is_change = !matches!(outcome, Ok(Outcome::Answer(_)));
            attempt.event.detail = audit_detail(command);
        }

        Ok(match outcome? {
            Outcome::Answer(answer) => succeed(answer),
            Outcome::Write(command) => {
                let reply = self.write(&command, deadline).await;
                // Look-ups by id and contracts catch up only when they miss a schema, so they would not see a deletion
                // or a new alias. The write has succeeded even if this fails.
                if reply.status == 200 && !matches!(command, Command::Register { .. }) {
                    let _ = self.catch_up(deadline).await;
                }
                reply
            }
        })
    }

    async fn evaluate(
        &self,
        request: &Arc<Request>,
        store: Arc<Store>,
        age: Age,
        rights: &ClientRights,
    ) -> Result<Outcome, Error> {
        let (request, rights) = (Arc::clone(request), rights.clone());
        let place = Arc::clone(&self.state.workers).acquire_owned().await;
        let work = move || {
            let _place = place; // the work goes on if the client leaves
            match &*request {
                Request::Read(query) if age == Age::MaybeOld => {
                    query.answer_from_old_state(&store, &rights).map(Outcome::Answer)
                }
                Request::Read(query) => query.answer(&store, &rights).map(Outcome::Answer),
                Request::Write(command) => {
                    let command = command.clone().without_alias(&store);
                    let decision = command.decide(&store, &rights)?;
                    Ok(if decision.records.is_empty() {
                        Outcome::Answer(decision.answer)
                    } else {
                        Outcome::Write(command)
                    })
                }
            }
        };
        self.state.world.blocking(work).await
    }
}

/// What the path does not say. Schemas, their metadata and their rules stay out, because they may hold secrets.
fn audit_detail(command: &Command) -> String {
    match command {
        Command::DeleteSubject { permanent: true, .. } | Command::DeleteVersion { permanent: true, .. } => {
            "permanent".to_owned()
        }
        Command::Configure { change: Some(change), .. } => {
            change.compatibility_level.map(|level| format!("compatibility {level:?}")).unwrap_or_default()
        }
        Command::SetMode { mode: Some(mode), .. } => format!("mode {mode:?}"),
        _ => String::new(),
    }
}

fn tolerates_old_state(request: &Request) -> bool {
    match request {
        Request::Read(query) => query.tolerates_old_state(),
        Request::Write(command) => matches!(command, Command::Register { .. }),
    }
}
