//! The plan of a Cluster's pools of Connect workers, or of the pool of one of its tenants. It only reads the status of
//! the brokers, so an error here never affects them.

mod authentication;
pub(crate) mod demand;
pub(crate) mod files;
mod mirror;
pub(crate) mod names;
pub(crate) mod oauth;
pub(crate) mod objects;
mod observed;
pub(crate) mod permissions;
mod pod_template;
pub(crate) mod registry;
pub(crate) mod secrets;
pub(crate) mod settings;
pub(crate) mod status;
pub(crate) mod storage;
mod tenant;
pub(crate) mod validated;

pub use authentication::rest_token;
pub use demand::{recorded_pool, requested_pools};
pub use names::{PoolNames, REST_PORT};
pub use observed::{Observed, ObservedObject, Settings, Worker};
pub use permissions::is_sink;
pub use registry::converters as registry_converters;
pub use secrets::{Secrets, file as secret_file, index_reference, reference, secret_names};
pub use settings::{add_provider, as_text, properties};
pub use status::unread_status;
pub use tenant::Tenant;

use crate::{
    Kind, Reason, Refusal, Resource,
    cluster::{backup::standby, has_network_policies},
};
use klamm_operator_api::{ConnectStatus, StandbyRole, WorkerKind};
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
    /// Deletes a connector that no Connector has in this pool.
    DeleteConnector(WorkerKind, String),
    /// Deletes these Kafka topics, if they exist.
    DeleteTopics([String; 2]),
}

/// Time after which an outdated worker that is not ready is replaced out of turn. The StatefulSet would wait for it without end.
const UNREADY_SECONDS: i64 = 30;

#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let kinds = demand::wanted_pools(observed);
    let mut plan = Plan { steps: removal(observed, &kinds), ..Plan::default() };
    if kinds.is_empty() {
        return plan;
    }
    plan.steps.extend(unwanted_connectors(observed));
    let mut reconcile = |kind: &WorkerKind| {
        let mut pool = ValidatedPool::new(&observed.cluster, observed.tenant.as_ref(), *kind)?;
        converge(&mut pool, &kinds, observed, &mut plan)?;
        Ok(status::of_workers(&pool, observed, &plan))
    };
    let phases = kinds.iter().map(|kind| reconcile(kind).unwrap_or_else(|phase: Phase| phase));
    let phase = Phase::join(phases);
    let phase = observed.failed.clone().map_or(phase, Phase::Stalled);
    plan.requeue_millis = Some(phase.requeue_millis());
    plan.status = Some(status::build(observed, &kinds, &phase));
    plan
}

impl Plan {
    /// Both pools ask for the objects that they share.
    fn add(&mut self, observed: &Observed, resources: impl IntoIterator<Item = Resource>) {
        for resource in resources {
            if !observed.has(&resource) && !self.apply.contains(&resource) {
                self.apply.push(resource);
            }
        }
    }
}

/// Adds the changes to `plan`. Returns the phase as an error if the StatefulSet cannot be applied yet.
fn converge(
    pool: &mut ValidatedPool<'_>,
    kinds: &[WorkerKind],
    observed: &Observed,
    plan: &mut Plan,
) -> Result<(), Phase> {
    check_names(pool, observed)?;
    observed.tenant.as_ref().map_or(Ok(()), Tenant::check_storage)?;
    if let Some(client) = &pool.spec.oauth {
        oauth::secret(client, &observed.secrets)?;
    }
    replace_renamed(pool, observed, plan)?;
    plan.steps.extend(restored_connectors(pool, observed)?);
    plan.add(observed, objects::prerequisites(pool, kinds, observed)?);
    if !has_network_policies(&observed.cluster.spec) {
        plan.steps.extend(deletion(observed, pool.kind, false, (Kind::NetworkPolicy, pool.name())));
    }
    let user = pool.names.user();
    if observed.object(Kind::StatefulSet, &pool.name()).is_none() {
        pool.names
            .topics(pool.kind)
            .iter()
            .try_for_each(|topic| status::await_ready(observed, plan, Kind::Topic, topic))?;
    }
    if pool.credentials.is_some() {
        status::await_ready(observed, plan, Kind::User, &user)?;
    }
    let client = settings::client(pool, &observed.secrets)?;
    let converters = registry::converters(&pool.config);
    pool.config.extend(registry::defaults(
        &pool.config,
        &converters,
        &observed.cluster,
        observed.tenant.as_ref(),
        pool.kind,
        &observed.secrets,
    )?);
    authentication::configure(pool, observed);
    plan.add(observed, objects::workers(pool, observed, &client));
    let Some(revision) = observed.revision(pool.kind).filter(|_| plan.apply.is_empty()) else {
        return Ok(());
    };
    let is_current = |worker: &Worker| observed.revision(worker.kind) == Some(&worker.revision);
    if pool.credentials.is_none()
        && kinds.last() == Some(&pool.kind)
        && observed.workers.iter().all(is_current)
    {
        plan.steps.extend(deletion(observed, WorkerKind::Java, true, (Kind::User, user)));
    }
    let outdated = observed.workers_of(pool.kind).filter(|worker| worker.revision != revision);
    let stuck = outdated.filter(|worker| !worker.terminating && worker.unready_seconds >= UNREADY_SECONDS);
    plan.steps
        .extend(stuck.map(|worker| Step::DeletePod { name: worker.name.clone(), uid: worker.uid.clone() }));
    Ok(())
}

/// The name in Kafka of a User or a Topic cannot change. `spec.connect.oauth` and the prefix of a tenant set it.
fn replace_renamed(pool: &ValidatedPool<'_>, observed: &Observed, plan: &mut Plan) -> Result<(), Phase> {
    let user = pool.names.user();
    let username = objects::username(pool, observed).unwrap_or_else(|| user.clone());
    let user = pool.credentials.map(|_| (Kind::User, user, "username", username));
    let topics = pool.names.topics(pool.kind).into_iter().filter(|_| observed.tenant.is_some());
    let topics = topics.map(|name| (Kind::Topic, name.clone(), "topicName", observed.kafka_name(&name)));

    let mut phase = Ok(());
    for (kind, name, field, wanted) in user.into_iter().chain(topics) {
        let actual =
            observed.object(kind, &name).map(|one| one.content["spec"][field].as_str().unwrap_or(&name));
        if actual.is_none_or(|actual| actual == wanted) {
            continue;
        }

        let message = format!("Replacing {kind:?} {name}, because the workers have another name in Kafka");
        let step = deletion(observed, WorkerKind::Java, true, (kind, name))
            .filter(|step| !plan.steps.contains(step));
        plan.steps.extend(step);
        phase = Err(Phase::Waiting(Reason::Starting, message));
    }
    phase
}

/// A restored or promoted Cluster with the name of its source has the source's connectors in the pool's topics. New
/// workers would start them at once, and they would write to the source's bucket and databases. So the settings and
/// states are deleted before the pool gets its first objects. The Connectors bring them back, and the offsets stay.
fn restored_connectors(pool: &ValidatedPool<'_>, observed: &Observed) -> Result<Option<Step>, Phase> {
    let [configs, _, states] = pool.names.topics(pool.kind);
    let has_begun = observed.object(Kind::Topic, &configs).is_some()
        || observed.object(Kind::StatefulSet, &pool.name()).is_some()
        || observed.workers_of(pool.kind).next().is_some();
    if !has_begun && standby::awaits_promotion(&observed.cluster) {
        return Err(Phase::Waiting(
            Reason::ClusterNotReady,
            "Waiting for the role of the Cluster".to_owned(),
        ));
    }
    let is_promoted = standby::role(&observed.cluster) == Some(StandbyRole::Promoted);
    if has_begun || (observed.cluster.spec.restore_from.is_none() && !is_promoted) {
        return Ok(None);
    }

    // The restore creates all topics before the brokers serve.
    if !crate::cluster::backup::has_served(&observed.cluster) {
        return Err(Phase::Waiting(Reason::ClusterNotReady, "Waiting for the restored topics".to_owned()));
    }
    Ok(Some(Step::DeleteTopics([configs, states].map(|topic| observed.kafka_name(&topic)))))
}

fn check_names(pool: &ValidatedPool<'_>, observed: &Observed) -> Result<(), Refusal> {
    let own = pool.names.own_objects(pool.kind).into_iter().map(|key| (pool.kind, key));
    let shared = pool.names.shared_objects().into_iter().map(|key| (WorkerKind::Java, key));
    let is_foreign = |(owner, (kind, name)): &(WorkerKind, (Kind, String))| {
        (*kind != Kind::User || pool.credentials.is_some())
            && (*kind != Kind::NetworkPolicy || has_network_policies(&observed.cluster.spec))
            && observed.object(*kind, name).is_some_and(|object| !observed.owns(object, *owner, true))
    };
    let conflicts = own.chain(shared).filter(is_foreign).map(|(_, (kind, name))| {
        let message = format!("{kind:?} {name} already exists and does not belong to the workers: delete it");
        Refusal::new(Reason::NameConflict, message)
    });
    Refusal::join(conflicts).map_or(Ok(()), Err)
}

/// A connector belongs only into the pool that the status of its Connector records.
fn unwanted_connectors(observed: &Observed) -> Vec<Step> {
    let Some(connectors) = &observed.connectors else { return vec![] };
    let is_wanted = |kind: WorkerKind, name: &String| {
        connectors.iter().any(|one| {
            one.metadata.name.as_ref() == Some(name)
                && demand::may_run(&observed.cluster, one)
                && recorded_pool(one).is_none_or(|pool| pool == kind)
        })
    };
    let all = observed.running.iter().flat_map(|(kind, all)| all.keys().map(move |name| (*kind, name)));
    let unwanted = all.filter(|(kind, name)| !is_wanted(*kind, name));
    unwanted.map(|(kind, name)| Step::DeleteConnector(kind, name.clone())).collect()
}

/// Deletes the pools that are not `wanted`. The workers end first, because they need their User to commit offsets.
fn removal(observed: &Observed, wanted: &[WorkerKind]) -> Vec<Step> {
    let names = observed.names();
    let mut steps = vec![];
    for pool in names.kinds().into_iter().filter(|pool| !wanted.contains(pool)) {
        let has_ended = observed.workers_of(pool).next().is_none();
        let due =
            names.own_objects(pool).into_iter().filter(|(kind, _)| *kind == Kind::StatefulSet || has_ended);
        steps.extend(due.filter_map(|key| deletion(observed, pool, false, key)));
    }
    if wanted.is_empty() && observed.workers.is_empty() {
        let shared = names.shared_objects().into_iter();
        steps.extend(shared.filter_map(|key| deletion(observed, WorkerKind::Java, false, key)));
    }
    if observed.tenant.is_some() {
        // The operator finds a pool without Connectors by its Service.
        steps.sort_by_key(|step| matches!(step, Step::DeleteObject { kind: Kind::Service, .. }));
    }
    steps
}

fn deletion(
    observed: &Observed,
    pool: WorkerKind,
    is_wanted: bool,
    (kind, name): (Kind, String),
) -> Option<Step> {
    let metadata =
        &observed.object(kind, &name).filter(|object| observed.owns(object, pool, is_wanted))?.metadata;
    let uid = metadata.uid.clone().filter(|_| metadata.deletion_timestamp.is_none())?;
    Some(Step::DeleteObject { kind, name, uid })
}
