//! The plan of a Connector. A reconciliation carries out at most one [`Step`], and then computes the status from its [`Outcome`].

mod health;
mod instance;
pub(crate) mod passwords;
mod placement;
mod repetition;
mod restarts;
mod settings;
mod status;
mod traces;
mod validation;

pub use health::check_health;
pub use instance::{Assignment, Goal, Instance, Progress};
pub use placement::pool;
pub use repetition::Repetition;
pub use settings::{lacks_history_servers, own_settings, schema_history, topic_creation};
pub use status::{Report, report};
pub use traces::root_cause;
pub use validation::Validation;

use crate::{
    ConditionState, Reason, Refusal,
    cluster::backup::standby,
    connect::{PoolNames, Secrets, Settings, Tenant, Worker, demand::may_run, recorded_pool, status::Phase},
    hash, tenancy,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{
    Cluster, Connector, OffsetsAction, OffsetsRequest, PartitionOffset, RunState, StandbyRole, TargetState,
    User, WorkerKind, annotation,
};
use serde_json::json;
use std::{collections::BTreeMap, sync::Arc};

#[derive(Clone)]
pub struct Observed {
    pub connector: Connector,
    pub now: Time,
    /// For the Connector of a tenant, it is [its view](Tenant::view).
    pub cluster: Option<Arc<Cluster>>,
    pub tenant: Option<Tenant>,
    /// False if the operator does not watch the namespace of the Cluster.
    pub is_watched: bool,
    /// User of the workers.
    pub user: Option<Arc<User>>,
    pub secrets: Secrets,
    /// The pods of both pools.
    pub workers: Vec<Worker>,
    /// The connector in a pool, or the reason why no worker answers. It has the pool that the status records, and
    /// without one each pool that exists.
    pub instances: BTreeMap<WorkerKind, Result<Option<Instance>, String>>,
    /// From the [`Report`] of the previous reconciliation.
    pub repetition: Option<Repetition>,
}

impl Observed {
    fn instance(&self, pool: WorkerKind) -> Option<&Instance> {
        self.instances.get(&pool)?.as_ref().ok()?.as_ref()
    }

    fn names(&self, cluster: &Cluster) -> PoolNames {
        PoolNames::with(cluster, self.tenant.as_ref())
    }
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
    /// Passes on a value of the annotation. The workers remember which ones have acted.
    Resync(String),
    /// Stops the connector, or deletes one that `has_ended`, if the pool `to` finds no error in the settings.
    Leave {
        to: WorkerKind,
        settings: Settings,
        secret_files: Vec<String>,
        has_ended: bool,
        /// The state that the connector gets otherwise.
        restore: Option<TargetState>,
    },
    /// Records another pool in the status. No pool has the connector.
    Enter(WorkerKind),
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
    let (cluster, pool) = locate(observed)?;
    let (request, target) = (pending_offsets(&observed.connector), target_state(&observed.connector));
    let Some(instance) = reach(observed, pool)? else {
        if let Some(next) = placement::next_pool(observed, cluster, pool) {
            return Ok(Step::Enter(next));
        }
        return settings::configure(
            observed,
            cluster,
            settings::desired(observed, cluster, pool)?,
            Some(target),
        );
    };

    let differs = instance.target().is_some_and(|state| state != target);
    let destination = observed.connector.spec.worker.filter(|wanted| *wanted != pool);
    let is_stopped_to_leave = destination.is_some() && instance.connector.state == RunState::Stopped;
    let desired = settings::desired(observed, cluster, pool);
    let steps = instance.steps(Goal {
        settings: desired.as_ref().ok().filter(|_| destination.is_none()),
        state: target,
        must_send_state: differs && !is_stopped_to_leave,
        restart: restarts::due(observed, instance, target),
        offsets: request,
    });

    match (steps.into_iter().next(), destination) {
        (Some(Step::Configure { settings, .. }), _) => settings::configure(observed, cluster, settings, None),
        (Some(step), _) => Ok(step),
        (None, Some(to)) => placement::leave(observed, cluster, instance, to, differs.then_some(target)),
        (None, None) => {
            let phase = desired.err().unwrap_or_else(|| status::of_instance(observed, instance, target));
            let handled = instance.resync.as_ref().and_then(|resync| resync.observed.as_ref());
            let request = resync_request(&observed.connector).filter(|value| Some(value) != handled);
            match phase {
                Phase::Done(_) => {
                    request.map(Step::Resync).ok_or_else(|| tenant_stall(observed).unwrap_or(phase))
                }
                _ => Err(phase),
            }
        }
    }
}

/// The annotation waits while the connector is paused or stopped.
#[must_use]
pub fn resync_request(connector: &Connector) -> Option<String> {
    let value = connector.metadata.annotations.as_ref()?.get(annotation::RESYNC)?;
    let is_running = connector.spec.state.unwrap_or_default() == TargetState::Running;
    (is_running && !value.trim().is_empty()).then(|| value.clone())
}

/// Returns the Cluster and the pool of the connector.
fn locate(observed: &Observed) -> Result<(&Cluster, WorkerKind), Phase> {
    let Connector { metadata, spec, .. } = &observed.connector;
    if !observed.is_watched {
        return Err(tenancy::not_watched().into());
    }
    let absent = || {
        let message = tenancy::absent(metadata, &spec.cluster_ref).replacen("the", "The", 1);
        Phase::Waiting(Reason::ClusterAbsent, message)
    };
    let cluster = observed.cluster.as_deref().ok_or_else(absent)?;
    if standby::role(cluster) == Some(StandbyRole::Standby) {
        // A failover is too late to learn of this.
        passwords::check(&observed.connector, None)?;
        return Err(Phase::Waiting(Reason::Standby, standby::AWAITS_PROMOTION.replacen("the", "The", 1)));
    }
    if standby::stops_workers(cluster) {
        return Err(Phase::Waiting(
            Reason::SwitchingOver,
            "The workers are stopped for a switchover".to_owned(),
        ));
    }

    if let Some(tenant) = &observed.tenant {
        tenant.prefix.clone()?;
        if spec.worker == Some(WorkerKind::Java) {
            let message = "spec.worker: a tenant has only native workers; remove the field";
            return Err(Refusal::new(Reason::NotPermitted, message).into());
        }
        return Ok((cluster, WorkerKind::Native));
    }
    if !may_run(cluster, &observed.connector) {
        return Err(no_workers(observed, "has no spec.connect"));
    }
    Ok((cluster, recorded_pool(&observed.connector).map_or_else(|| placement::find(observed, cluster), Ok)?))
}

fn no_workers(observed: &Observed, cause: &str) -> Phase {
    Phase::Waiting(
        Reason::NoWorkers,
        format!("The Cluster {} {cause}", observed.connector.spec.cluster_ref.name),
    )
}

/// Returns a condition of the pools.
fn pool_condition(observed: &Observed, kind: &str) -> Option<ConditionState> {
    let status = observed.cluster.as_ref()?.status.as_ref()?.connect.as_ref()?;
    ConditionState::find(status.conditions.as_ref(), kind)
}

/// The pool of a tenant has no status of its own, so each of its Connectors shows the errors.
fn tenant_stall(observed: &Observed) -> Option<Phase> {
    let stalled =
        pool_condition(observed, "Stalled").filter(|one| one.is_true && observed.tenant.is_some())?;
    Some(
        Refusal::new(Reason::NoWorkers, format!("The workers of this namespace: {}", stalled.message)).into(),
    )
}

fn check_ready_worker(observed: &Observed, pool: WorkerKind) -> Result<(), Phase> {
    if observed.workers.iter().any(|worker| worker.kind == pool && worker.address.is_some()) {
        return Ok(());
    }
    let cause =
        pool_condition(observed, "Ready").map(|ready| format!(": {}", ready.message)).unwrap_or_default();
    if observed.tenant.is_none() {
        return Err(no_workers(observed, &format!("has no ready worker of the kind {pool:?}{cause}")));
    }
    let waiting = || Phase::Waiting(Reason::NoWorkers, format!("This namespace has no ready worker{cause}"));
    Err(tenant_stall(observed).unwrap_or_else(waiting))
}

/// Returns the connector as this pool has it.
fn reach(observed: &Observed, pool: WorkerKind) -> Result<Option<&Instance>, Phase> {
    check_ready_worker(observed, pool)?;
    let unreachable = |error: &str| Phase::Waiting(Reason::NoWorkers, format!("No worker answers: {error}"));
    let answer = observed.instances.get(&pool).ok_or_else(|| unreachable("the pool is new"))?;
    answer.as_ref().map(Option::as_ref).map_err(|error| unreachable(error))
}

/// Connect changes the offsets of stopped connectors only.
fn target_state(connector: &Connector) -> TargetState {
    match pending_offsets(connector).map(|request| request.action) {
        Some(OffsetsAction::Reset | OffsetsAction::Set) => TargetState::Stopped,
        Some(OffsetsAction::Read) | None => connector.spec.state.unwrap_or_default(),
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
