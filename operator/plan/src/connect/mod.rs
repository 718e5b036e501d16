//! The plan of a Cluster's pool of Connect workers. It only reads the status of the brokers, so an error here never affects them.

pub(crate) mod files;
pub(crate) mod names;
mod objects;
mod observed;
pub(crate) mod permissions;
mod pod_template;
pub(crate) mod secrets;
pub(crate) mod settings;
pub(crate) mod status;
pub(crate) mod validated;

pub use names::{PoolNames, REST_PORT};
pub use observed::{Observed, ObservedObject, Settings, Worker};
pub use secrets::{Secrets, index_reference, secret_names};
pub use settings::properties;

use crate::{Kind, Reason, Refusal, Resource};
use klamm_operator_api::ConnectStatus;
use status::Phase;
use validated::ValidatedPool;

/// The changes of a reconciliation, in the order in which they are carried out. It has no `Debug`, because a manifest contains secrets.
#[derive(Default)]
pub struct Plan {
    pub apply: Vec<Resource>,
    pub steps: Vec<Step>,
    /// `None` if the Cluster has no pool.
    pub status: Option<ConnectStatus>,
    /// Time until the next reconciliation if no watched object changes.
    pub requeue_millis: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    DeleteObject {
        kind: Kind,
        name: String,
        uid: String,
    },
    DeletePod {
        name: String,
        uid: String,
    },
    /// Deletes a connector for which no Connector exists.
    DeleteConnector(String),
}

/// Time after which an outdated worker that is not ready is replaced out of turn. The StatefulSet would wait for it without end.
const UNREADY_SECONDS: i64 = 30;

#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let Some(spec) = &observed.cluster.spec.connect else { return removal(observed) };
    let mut plan = Plan { steps: unwanted_connectors(observed), ..Plan::default() };
    let phase = ValidatedPool::new(&observed.cluster, spec).and_then(|pool| {
        converge(&pool, observed, &mut plan)?;
        Ok(status::of_workers(&pool, observed, &plan))
    });
    let phase = observed.failed.clone().map_or(phase.unwrap_or_else(|phase| phase), Phase::Stalled);
    plan.requeue_millis = Some(phase.requeue_millis());
    plan.status = Some(status::build(observed, &phase));
    plan
}

/// Adds the changes to `plan`. Returns the phase as an error if the StatefulSet cannot be applied yet.
fn converge(pool: &ValidatedPool<'_>, observed: &Observed, plan: &mut Plan) -> Result<(), Phase> {
    check_names(pool, observed)?;
    let is_needed = |resource: &Resource| !observed.has(resource);
    plan.apply.extend(objects::prerequisites(pool, observed)?.into_iter().filter(is_needed));
    let name = pool.names.pool();
    if observed.object(Kind::StatefulSet, &name).is_none() {
        pool.names
            .topics()
            .iter()
            .try_for_each(|topic| status::await_ready(observed, plan, Kind::Topic, topic))?;
    }
    if pool.credentials.is_some() {
        status::await_ready(observed, plan, Kind::User, &name)?;
    }
    let client = settings::client(pool, &observed.secrets)?;
    plan.apply.extend(objects::workers(pool, observed, &client).into_iter().filter(is_needed));
    let Some(revision) = observed.revision().filter(|_| plan.apply.is_empty()) else { return Ok(()) };
    let outdated: Vec<&Worker> =
        observed.workers.iter().filter(|worker| worker.revision != revision).collect();
    if outdated.is_empty() && pool.credentials.is_none() {
        plan.steps.extend(deletion(observed, Kind::User, name));
    }
    let stuck =
        outdated.iter().filter(|worker| !worker.terminating && worker.unready_seconds >= UNREADY_SECONDS);
    plan.steps
        .extend(stuck.map(|worker| Step::DeletePod { name: worker.name.clone(), uid: worker.uid.clone() }));
    Ok(())
}

fn check_names(pool: &ValidatedPool<'_>, observed: &Observed) -> Result<(), Refusal> {
    let used =
        observed.objects.iter().filter(|((kind, _), _)| *kind != Kind::User || pool.credentials.is_some());
    let conflicts = used.filter(|(_, object)| !observed.owns(object)).map(|((kind, name), _)| {
        let message = format!("{kind:?} {name} already exists and does not belong to the workers: delete it");
        Refusal::new(Reason::NameConflict, message)
    });
    Refusal::join(conflicts).map_or(Ok(()), Err)
}

fn unwanted_connectors(observed: &Observed) -> Vec<Step> {
    let (Some(wanted), Some(running)) = (&observed.connectors, &observed.running) else { return vec![] };
    let is_unwanted = |name: &&String| wanted.iter().all(|one| one.metadata.name.as_ref() != Some(*name));
    running.keys().filter(is_unwanted).cloned().map(Step::DeleteConnector).collect()
}

/// The workers end first, because they need their User to commit offsets.
fn removal(observed: &Observed) -> Plan {
    let keys = PoolNames::of(&observed.cluster).objects().into_iter();
    let due = keys.filter(|(kind, _)| *kind == Kind::StatefulSet || observed.workers.is_empty());
    Plan { steps: due.filter_map(|(kind, name)| deletion(observed, kind, name)).collect(), ..Plan::default() }
}

fn deletion(observed: &Observed, kind: Kind, name: String) -> Option<Step> {
    let metadata = &observed.object(kind, &name).filter(|object| observed.owns(object))?.metadata;
    let uid = metadata.uid.clone().filter(|_| metadata.deletion_timestamp.is_none())?;
    Some(Step::DeleteObject { kind, name, uid })
}
