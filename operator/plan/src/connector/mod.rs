//! The plan of a Connector. A reconciliation carries out at most one [`Step`], and then computes the status from its [`Outcome`].

mod restarts;
mod settings;
mod status;
mod traces;
mod validation;

pub use status::{Report, report};
pub use traces::root_cause;
pub use validation::Validation;

use crate::{
    ConditionState, Reason,
    connect::{Secrets, Settings, Worker, status::Phase},
    hash,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{
    Cluster, Connector, OffsetsAction, OffsetsRequest, PartitionOffset, RunState, TargetState, User,
    annotation,
};
use serde_json::json;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

pub struct Observed {
    pub connector: Connector,
    pub now: Time,
    pub cluster: Option<Arc<Cluster>>,
    /// User of the workers.
    pub user: Option<Arc<User>>,
    pub secrets: Secrets,
    pub workers: Vec<Worker>,
    /// The connector on the workers, or the reason why no worker answers.
    pub instance: Result<Option<Instance>, String>,
}

/// A connector as the workers have it.
#[derive(Clone, Debug, Default)]
pub struct Instance {
    pub settings: Settings,
    pub connector: Assignment,
    pub tasks: BTreeMap<i32, Assignment>,
}

/// A connector or a task on its worker.
#[derive(Clone, Debug, Default)]
pub struct Assignment {
    pub state: RunState,
    pub worker: Option<SocketAddr>,
    pub trace: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Validates and stores settings.
    Configure {
        settings: Settings,
        /// Precondition: all ready workers have these files of the pool's Secret.
        secret_files: Vec<String>,
        /// `None` if the connector exists.
        initial_state: Option<TargetState>,
    },
    ChangeState(TargetState),
    Restart {
        only_failed: bool,
        /// A failed connector changes its state only with a restart.
        state: Option<TargetState>,
    },
    Offsets(OffsetsRequest),
}

#[derive(Clone, Debug)]
pub enum Outcome {
    Done,
    /// A worker lacks a file of the pool's Secret.
    SecretsPending,
    /// The settings are stored if they have no errors.
    Validation(Validation),
    /// The workers have only these classes.
    UnknownClass(Vec<String>),
    Offsets(Vec<PartitionOffset>),
    /// A worker has refused the request as invalid.
    Refusal(String),
    /// The request may succeed later.
    Failure(String),
}

#[must_use]
pub fn next_step(observed: &Observed) -> Option<Step> {
    decide(observed).ok().filter(|_| !is_paused(observed))
}

fn is_paused(observed: &Observed) -> bool {
    annotation::is_paused(&observed.connector)
}

/// Returns the next step, or the phase if there is none. Pausing, stopping and restarts also work while the settings are invalid.
fn decide(observed: &Observed) -> Result<Step, Phase> {
    let (cluster, instance) = reach_workers(observed)?;
    let (request, target) = (pending_offsets(&observed.connector), target_state(&observed.connector));
    let Some(instance) = instance else {
        return settings::configure(observed, cluster, settings::desired(observed, cluster)?, Some(target));
    };
    let state = instance.connector.state;
    let differs = matches!(state, RunState::Running | RunState::Paused | RunState::Stopped)
        && state != run_state(target);
    if differs && target != TargetState::Running {
        return Ok(Step::ChangeState(target));
    }
    if let Some(step) = restarts::due(observed, instance, target) {
        return Ok(step);
    }
    let desired = settings::desired(observed, cluster)?;
    if desired != instance.settings {
        return settings::configure(observed, cluster, desired, None);
    }
    let is_stopped = state == RunState::Stopped && instance.tasks.is_empty();
    match request {
        Some(request) if is_stopped || target != TargetState::Stopped => Ok(Step::Offsets(request.clone())),
        _ if differs => Ok(Step::ChangeState(target)),
        _ => Err(status::of_instance(observed, instance, run_state(target))),
    }
}

fn reach_workers(observed: &Observed) -> Result<(&Cluster, Option<&Instance>), Phase> {
    let name = &observed.connector.spec.cluster_ref.name;
    let absent = || {
        Phase::Waiting(Reason::ClusterAbsent, format!("The Cluster {name} does not exist in this namespace"))
    };
    let cluster = observed.cluster.as_deref().ok_or_else(absent)?;
    if cluster.spec.connect.is_none() {
        return Err(Phase::Waiting(Reason::NoWorkers, format!("The Cluster {name} has no spec.connect")));
    }
    if observed.workers.iter().all(|worker| worker.address.is_none()) {
        let conditions =
            cluster.status.as_ref().and_then(|status| status.connect.as_ref()?.conditions.as_ref());
        let cause = ConditionState::find(conditions, "Ready").map(|ready| format!(": {}", ready.message));
        let message = format!("The Cluster {name} has no ready worker{}", cause.unwrap_or_default());
        return Err(Phase::Waiting(Reason::NoWorkers, message));
    }
    let unreachable = |error| Phase::Waiting(Reason::NoWorkers, format!("No worker answers: {error}"));
    Ok((cluster, observed.instance.as_ref().map_err(unreachable)?.as_ref()))
}

/// Connect changes the offsets of stopped connectors only.
fn target_state(connector: &Connector) -> TargetState {
    match pending_offsets(connector).map(|request| request.action) {
        Some(OffsetsAction::Reset | OffsetsAction::Set) => TargetState::Stopped,
        Some(OffsetsAction::Read) | None => connector.spec.state.unwrap_or_default(),
    }
}

fn run_state(target: TargetState) -> RunState {
    match target {
        TargetState::Running => RunState::Running,
        TargetState::Paused => RunState::Paused,
        TargetState::Stopped => RunState::Stopped,
    }
}

fn pending_offsets(connector: &Connector) -> Option<&OffsetsRequest> {
    let done = connector.status.as_ref().and_then(|status| status.offsets.as_ref());
    connector
        .spec
        .offsets
        .as_ref()
        .filter(|request| done.is_none_or(|done| done.request_hash != request_hash(request)))
}

fn request_hash(request: &OffsetsRequest) -> String {
    hash(&json!(request).to_string())
}
