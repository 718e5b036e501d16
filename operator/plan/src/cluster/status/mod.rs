//! The status of a Cluster.

pub(super) mod deadline;
pub(super) mod expectation;
pub(super) mod health;
pub(super) mod nouns;
pub(super) mod problem;
pub(super) mod requeue;
pub(super) mod wait;

use super::{
    Observed, ValidatedCluster, Wait, access, admission,
    backup::{self, bucket_use, standby},
    certificates,
    network::addresses,
    nodes,
    rollout::{disruption, version::Version},
    storage::{damage, disks, volume_size},
};
use crate::{ConditionState, Conditions, Reason, Refusal, applied::Applied, tenancy};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{
    AuthenticationType, BalanceStatus, BrokerStatus, Cluster, ClusterStatus, ClusterSummary, ControllerRole,
    ListenerStatus, Role, RolloutStatus, WaitStatus,
};
use klamm_types::BrokerId;
use problem::{
    Problem, answers, is_unasked, no_quorum_leader, of_pods, offline_partitions, problem, unready_pod,
};

/// Condition that is true from the first time on that the Cluster was ready. See [`was_ready`].
pub(super) const ESTABLISHED: &str = "Established";

/// Changes in progress.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) formation_waits_for: Option<Wait>,
    pub(super) voters_wait_for: Option<Wait>,
    /// The address or certificate that the listeners wait for.
    pub(super) listeners_wait_for: Option<Wait>,
    /// The first event that balancing, volumes or an upgrade wait for.
    pub(super) maintenance_waits_for: Option<(Reason, Wait)>,
    pub(super) spread_lost: Option<ConditionState>,
    pub(super) balance: Option<BalanceStatus>,
    pub(super) rollout: Option<RolloutStatus>,
    /// `None` keeps the previous value.
    pub(super) last_rollout: Option<RolloutStatus>,
    /// True if the quorum is formed and all volumes are formatted.
    pub(super) formed: bool,
    pub(super) waits: Option<Vec<WaitStatus>>,
    /// True if nodes were just added or removed.
    pub(super) is_scaling: bool,
}

impl Progress {
    fn listeners_reason(&self) -> Reason {
        if self.is_scaling { Reason::Scaling } else { Reason::UpdatingListeners }
    }
}

/// Result of the validation.
#[derive(Clone, Copy)]
pub(super) enum Spec<'a> {
    /// The spec that the operator carries out, and an error that needs a user.
    Valid(&'a ValidatedCluster, Option<&'a Refusal>),
    /// The operator has no spec to carry out.
    Invalid(&'a Refusal),
}

/// Returns the new status, or `None` if it is unchanged.
pub(super) fn of(spec: Spec<'_>, observed: &Observed, progress: &Progress) -> Option<ClusterStatus> {
    let (valid, refusal) = match spec {
        Spec::Valid(valid, refusal) => (Some(valid), refusal),
        Spec::Invalid(refusal) => (None, Some(refusal)),
    };
    let previous = observed.cluster.status.clone().unwrap_or_default();
    let generation = observed.cluster.metadata.generation;
    let ready = match spec {
        Spec::Valid(valid, _) => ready(valid, observed, progress),
        Spec::Invalid(refusal) => ConditionState::no(refusal.reason, refusal.message.clone()),
    };
    let established = established(was_ready(observed) || ready.is_true);
    // A held choice may last for weeks and stops no change, so it neither hides an error nor the progress.
    let change = valid.filter(|_| refusal.is_none()).map(|valid| reconciling(valid, observed, progress));
    let is_changing = change.as_ref().is_some_and(|state| state.is_true);
    let held = valid.and_then(|valid| access::stall(&valid.accepted));
    let refusal = Refusal::join(refusal.cloned().into_iter().chain(held));
    let stalled = match &refusal {
        Some(refusal) => ConditionState::yes(refusal.reason, refusal.message.clone()),
        None => ConditionState::no(Reason::Progressing, "No error"),
    };
    let reconciling = change
        .filter(|_| is_changing || refusal.is_none())
        .unwrap_or_else(|| ConditionState::no(Reason::Stalled, stalled.message.clone()));
    let in_effect = valid.map(|valid| &valid.accepted.spec);
    let conditions = Conditions::new(previous.conditions.as_ref(), generation, observed.now.clone())
        .add("Ready", disks::ready(valid, observed, ready))
        .add("Reconciling", reconciling)
        .add("Stalled", stalled)
        .add("Degraded", degraded(valid, observed))
        .add_if_some(ESTABLISHED, established)
        .add_if_some(damage::CONDITION, damage::condition(observed))
        .add_if_some("UpgradeAvailable", upgrade_available(valid, observed))
        .add_if_some(nodes::CONDITION, valid.and_then(|valid| nodes::condition(valid, observed)))
        .add_if_some(admission::CONDITION, admission::condition(observed))
        .add_if_some(volume_size::CONDITION, valid.and_then(|valid| volume_size::condition(valid, observed)))
        .add_if_some(tenancy::UNMANAGED, tenancy::unmanaged(&observed.forbidden_tenants))
        .add_if_some(super::SPREAD_LOST, progress.spread_lost.clone())
        .add_if_some(
            backup::BUCKET_AVAILABLE,
            valid.and_then(|valid| backup::bucket_available(valid, observed)),
        )
        .add_if_some(bucket_use::CONDITION, in_effect.and_then(|spec| bucket_use::condition(spec, observed)))
        .add_if_some(backup::RESTORING, valid.and_then(|valid| backup::restoring(valid, observed)));
    let conditions = health::add(conditions, valid, observed).with_parts(parts(&observed.cluster));
    let (brokers, controllers) = match valid {
        Some(valid) => {
            let (brokers, controllers) = brokers_and_controllers(valid, observed);
            (Some(brokers), Some(controllers).filter(|all| !all.is_empty()))
        }
        None => (previous.brokers.clone(), previous.controllers.clone()),
    };
    let status = ClusterStatus {
        observed_generation: generation,
        conditions: Some(conditions),
        cluster_id: observed.quorum.as_ref().map(|quorum| quorum.cluster_id.clone()).or(previous.cluster_id),
        version: oldest_version(observed).or_else(|| previous.version.clone()),
        listeners: valid.map(|valid| listeners(valid, observed)).or_else(|| previous.listeners.clone()),
        summary: Some(summary(brokers.as_deref(), refusal.as_ref().filter(|_| !is_changing), progress)),
        brokers,
        controllers,
        pools_with_owned_volumes: valid
            .map_or(previous.pools_with_owned_volumes, |valid| pools_with_owned_volumes(valid, observed)),
        balance: progress.balance.clone(),
        rollout: progress.rollout.clone(),
        last_rollout: progress.last_rollout.clone().or(previous.last_rollout),
        waits: progress.waits.clone(),
        deletions: previous.deletions,
        connect: previous.connect,
        console: previous.console,
        standby: previous.standby,
        adoption: previous.adoption,
        registry: valid.map_or(previous.registry, super::registry::status),
        backup: in_effect.and_then(|spec| backup::status(spec, observed)),
        restore: super::backup::restore_progress::status(observed),
    };
    (observed.cluster.status.as_ref() != Some(&status)).then_some(status)
}

/// The workers and the role, if the Cluster has them.
fn parts(cluster: &Cluster) -> impl Iterator<Item = Applied> {
    let generation = cluster.metadata.generation;
    let status = cluster.status.as_ref();
    let of_role = status.and_then(|status| status.standby.as_ref());
    let of_workers = status.and_then(|status| status.connect.as_ref()?.conditions.as_ref());

    let has_role = standby::has_source(&cluster.spec) || of_role.is_some();
    let role =
        Applied::of_part("status.standby", of_role.and_then(|one| one.conditions.as_ref()), generation);
    let has_workers = cluster.spec.connect.is_some() && !standby::stops_workers(cluster);
    let workers = Applied::of_part("status.connect", of_workers, generation);

    has_role.then_some(role).into_iter().chain(has_workers.then_some(workers))
}

/// The chart's admission policy compares these pools with the spec before it lets a user delete the Cluster.
fn pools_with_owned_volumes(cluster: &ValidatedCluster, observed: &Observed) -> Option<Vec<String>> {
    let pools = cluster.pools.iter().filter(|pool| {
        pool.brokers.iter().flat_map(|id| observed.claims_of(pool, *id)).any(|(_, claim)| claim.owned)
    });
    Some(Vec::from_iter(pools.map(|pool| pool.name.clone()))).filter(|names| !names.is_empty())
}

/// Returns the status of a paused Cluster. The condition Ready stays as it was.
pub(super) fn paused(observed: &Observed) -> Option<ClusterStatus> {
    let previous = observed.cluster.status.clone().unwrap_or_default();
    let generation = observed.cluster.metadata.generation;
    let message = "The annotation klamm.dev/pause is \"true\": the operator does not change this Cluster";
    let paused = ConditionState::no(Reason::Paused, message);
    let ready = ConditionState::find(previous.conditions.as_ref(), "Ready");
    let conditions = Conditions::new(previous.conditions.as_ref(), generation, observed.now.clone())
        .add("Ready", ready.unwrap_or_else(|| paused.clone()))
        .add("Reconciling", paused.clone())
        .add("Stalled", paused)
        .add_if_some(ESTABLISHED, established(was_ready(observed)))
        .add_if_some(backup::RESTORING, ConditionState::find(previous.conditions.as_ref(), backup::RESTORING))
        .into_vec();
    // Nothing would update the age of the backup, or note progress.
    let status = ClusterStatus {
        conditions: Some(conditions),
        observed_generation: generation,
        backup: None,
        waits: None,
        restore: None,
        ..previous
    };
    (observed.cluster.status.as_ref() != Some(&status)).then_some(status)
}

/// Returns the status after an error that ended a reconciliation, or `None` if the status names the error already. The other conditions and
/// fields stay as they were.
#[must_use]
pub fn failed_status(cluster: &Cluster, now: Time, error: &Refusal) -> Option<ClusterStatus> {
    let previous = cluster.status.clone().unwrap_or_default();
    let generation = cluster.metadata.generation;
    let stalled = ConditionState::find(previous.conditions.as_ref(), "Stalled");
    let is_known = stalled.is_some_and(|stalled| stalled.is_true && stalled.message.contains(&error.message));
    if is_known && previous.observed_generation == generation {
        return None;
    }
    let ready = ConditionState::find(previous.conditions.as_ref(), "Ready");
    let conditions = Conditions::update(previous.conditions.as_ref(), generation, now)
        .add("Ready", ready.unwrap_or_else(|| ConditionState::no(error.reason, error.message.clone())))
        .add("Reconciling", ConditionState::no(Reason::Stalled, error.message.clone()))
        .add("Stalled", ConditionState::yes(error.reason, error.message.clone()))
        .into_vec();
    let summary = previous.summary.clone().unwrap_or_else(|| summary(None, None, &Progress::default()));
    let status = ClusterStatus {
        conditions: Some(conditions),
        observed_generation: generation,
        summary: Some(ClusterSummary { rollout: error.reason.to_string(), ..summary }),
        ..previous
    };
    Some(status)
}

/// Returns the error that [`failed_status`] has written after several attempts.
#[must_use]
pub fn last_failure(cluster: &Cluster) -> Option<Refusal> {
    let conditions = cluster.status.as_ref()?.conditions.as_ref();
    let stalled = ConditionState::find(conditions, "Stalled")?;
    let is_failure = stalled.is_true && stalled.reason == Reason::RequestFailed.as_str();
    is_failure.then(|| Refusal::new(Reason::RequestFailed, stalled.message))
}

/// Returns true if no change is in progress and all brokers are in sync. Kubernetes has no event for these states, so the operator polls until then.
pub(super) fn is_settled(valid: &ValidatedCluster, observed: &Observed, progress: &Progress) -> bool {
    progress.formed
        && progress.voters_wait_for.is_none()
        && progress.listeners_wait_for.is_none()
        && progress.maintenance_waits_for.is_none()
        && progress.last_rollout.as_ref().is_none_or(|last| !disruption::is_measuring(last))
        && progress.rollout.is_none()
        && problem(valid, observed).or(unready_pod(valid, observed)).is_none()
        && answers(observed).all(|broker| broker.under_replicated_partitions == 0)
}

/// A change of the nodes begins with new certificates and Services, although no listener changes.
pub(super) fn is_scaling(valid: &ValidatedCluster, observed: &Observed) -> bool {
    let reconciling = backup::condition(&observed.cluster, "Reconciling");
    reconciling.is_some_and(|condition| condition.reason == Reason::Scaling.as_str())
        || (was_ready(observed) && previous_nodes(&observed.cluster).count() != valid.brokers().count())
}

pub(super) fn was_reconciling(observed: &Observed) -> bool {
    let previous = observed.cluster.status.as_ref().and_then(|status| status.conditions.as_ref());
    ConditionState::find(previous, "Reconciling").is_some_and(|condition| condition.is_true)
}

/// Returns true if a new Cluster is ready except for the bootstrap Service. The nodes' kube-proxies learn of a new pod with a delay and
/// refuse clients until then, so the operator first connects to a broker through the Service.
#[must_use]
pub fn is_bootstrap_awaited(valid: &ValidatedCluster, observed: &Observed) -> bool {
    !was_ready(observed) && !observed.bootstrap_reached && problem(valid, observed).is_none()
}

/// Returns the condition Ready. It requires that the quorum and all partitions have leaders. For a new Cluster it also requires all
/// brokers; later, clients can work without one of them.
fn ready(valid: &ValidatedCluster, observed: &Observed, progress: &Progress) -> ConditionState {
    let count = valid.with_role(Role::Broker).count();
    let ready_pods =
        valid.with_role(Role::Broker).filter(|(_, id)| super::rollout::is_ready(observed, *id)).count();
    if is_unasked(observed) && was_ready(observed) && ready_pods * 2 > count {
        let message = format!(
            "The pods of {ready_pods} of {count} brokers are ready; the operator cannot ask them for more"
        );
        return ConditionState::yes(Reason::Ready, message);
    }
    let serving = serving_brokers(valid, observed);
    let message = format!("{serving} of {count} brokers serve clients; every partition has a leader");
    let yes = ConditionState::yes(Reason::Ready, message);
    if was_ready(observed) {
        return outage(valid, observed).map_or(yes, |(reason, message)| ConditionState::no(reason, message));
    }
    if let Some(event) = &progress.listeners_wait_for {
        return ConditionState::no(Reason::UpdatingListeners, event.message(valid));
    }
    if let Some((reason, message)) = problem(valid, observed) {
        let message = match &progress.formation_waits_for {
            Some(event) if reason == Reason::Forming || matches!(event, Wait::Restore { .. }) => {
                event.message(valid)
            }
            _ => message,
        };
        return ConditionState::no(reason, message);
    }
    match (progress.formed, &progress.formation_waits_for, &progress.voters_wait_for) {
        (true, _, None) if observed.bootstrap_reached => yes,
        (true, _, None) => ConditionState::no(Reason::Starting, Wait::BootstrapService.message(valid)),
        (_, Some(event), _) | (_, None, Some(event)) => {
            ConditionState::no(Reason::Forming, event.message(valid))
        }
        (false, None, None) => ConditionState::no(Reason::Forming, "Waiting for the metadata quorum"),
    }
}

/// Returns true if the Cluster was ready at any time. The condition Ready alone does not show this: after a moment without a quorum
/// leader, the Cluster would have to wait for all of its brokers again.
pub(crate) fn was_ready(observed: &Observed) -> bool {
    let previous = observed.cluster.status.as_ref().and_then(|status| status.conditions.as_ref());
    // A status from an older operator has no condition Established.
    let is_relevant = |kind: &str| kind == "Ready" || kind == ESTABLISHED;
    previous.into_iter().flatten().any(|one| is_relevant(&one.type_) && one.status == "True")
}

fn established(was_ready: bool) -> Option<ConditionState> {
    let message =
        "The Cluster has been ready; from now on, the condition Ready does not require every broker";
    was_ready.then(|| ConditionState::yes(Reason::WasReady, message))
}

/// Returns the problem that keeps clients from using a Cluster that was ready before.
fn outage(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    if observed.quorum_leader().is_none() {
        return Some(problem(valid, observed).unwrap_or_else(no_quorum_leader));
    }
    // Controllers keep a quorum without any broker.
    let without_brokers = problem(valid, observed).filter(|_| serving_brokers(valid, observed) == 0);
    without_brokers.or_else(|| offline_partitions(observed))
}

fn serving_brokers(valid: &ValidatedCluster, observed: &Observed) -> usize {
    let answers = valid.with_role(Role::Broker).filter_map(|(_, id)| observed.broker(id));
    answers.filter(|broker| broker.serving).count()
}

fn reconciling(valid: &ValidatedCluster, observed: &Observed, progress: &Progress) -> ConditionState {
    let pods = of_pods(valid, observed);
    if let Some(event) = &progress.listeners_wait_for {
        return ConditionState::yes(progress.listeners_reason(), with_pods(event.message(valid), pods));
    }
    if let Some(rollout) = &progress.rollout {
        let reason = if valid.rollout_paused { Reason::RolloutPaused } else { Reason::RollingOut };
        let node = valid.node_name(BrokerId(rollout.current.unwrap_or_default()));
        let event = rollout.waiting_on.clone().unwrap_or_default();
        let message = format!("Restart of {node}, because {}. Waiting for {event}", rollout.reason);
        return ConditionState::yes(reason, with_pods(message, pods));
    }
    if let Some((reason, message)) = pods {
        return ConditionState::yes(reason, message);
    }
    if let Some((reason, event)) = &progress.maintenance_waits_for {
        return ConditionState::yes(*reason, event.message(valid));
    }
    if let Some(event) = &progress.formation_waits_for {
        return ConditionState::yes(Reason::Forming, event.message(valid));
    }
    if let Some((reason, message)) = problem(valid, observed).or(unready_pod(valid, observed)) {
        return ConditionState::yes(reason, message);
    }
    match &progress.voters_wait_for {
        Some(event) => ConditionState::yes(Reason::Forming, event.message(valid)),
        None if is_bootstrap_awaited(valid, observed) => {
            ConditionState::yes(Reason::Starting, "Waiting for the bootstrap Service to forward connections")
        }
        None => ConditionState::no(Reason::Done, "The Cluster matches the spec"),
    }
}

/// Adds the reasons that Kubernetes gives for pods that do not run.
fn with_pods(message: String, pods: Option<Problem>) -> String {
    pods.map_or(message.clone(), |(_, reasons)| format!("{message}. {reasons}"))
}

fn degraded(valid: Option<&ValidatedCluster>, observed: &Observed) -> ConditionState {
    let pods = || valid.and_then(|valid| of_pods(valid, observed));
    // A full disk is a cause of missing in-sync replicas, so it replaces their message.
    if let Some((reason, message)) = valid.and_then(|valid| disks::full(valid, observed)) {
        return ConditionState::yes(reason, with_pods(message, pods()));
    }
    let counts = answers(observed).map(|broker| broker.degraded_partitions);
    if let Some(count) = counts.max().filter(|count| *count > 0) {
        let message = format!("Partitions with fewer in-sync replicas than replicas: {count}");
        return ConditionState::yes(Reason::UnderReplicated, with_pods(message, pods()));
    }
    let established = valid.filter(|valid| was_ready(observed) && valid.brokers().count() > 1);
    let problem = established.and_then(|valid| problem(valid, observed));
    match problem.or_else(|| deleted_claims(valid?, observed)) {
        Some((reason, message)) => ConditionState::yes(reason, message),
        None => {
            let message = "No broker reports a partition with fewer in-sync replicas than replicas";
            ConditionState::no(Reason::FullyReplicated, message)
        }
    }
}

/// Returns the brokers whose volume claims are being deleted. The operator does not restart them.
fn deleted_claims(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    let is_deleted = |id: &BrokerId| observed.is_claim_deleted(*id);
    let ids = valid.brokers().map(|(_, id)| id).filter(is_deleted).map(|id| id.to_string());
    let ids = ids.collect::<Vec<_>>().join(", ");
    let message = format!(
        "The volume claims of these brokers were deleted: {ids}. Kubernetes deletes a claim with all of its data when the \
         broker's pod ends. First copy the data of partitions without another replica. Then delete these pods one at a time, \
         each while all brokers are in sync: the broker gets a new volume and replicates the partitions again"
    );
    (!ids.is_empty()).then_some((Reason::VolumeClaimDeleted, message))
}

fn upgrade_available(valid: Option<&ValidatedCluster>, observed: &Observed) -> Option<ConditionState> {
    let valid = valid?;
    let newest = &observed.defaults.version;
    // A custom image tag that is not a version cannot be compared.
    let (current, available) = (Version::parse(&valid.version)?, Version::parse(newest)?);
    let message = format!("Set spec.version to {newest} to upgrade from {}", valid.version);
    (current < available).then(|| ConditionState::yes(Reason::NewerOperator, message))
}

/// Returns the oldest version that a broker runs.
fn oldest_version(observed: &Observed) -> Option<String> {
    let all = answers(observed).map(|broker| &broker.version).filter(|version| !version.is_empty());
    all.min_by_key(|version| Version::parse(version)).cloned()
}

fn listeners(valid: &ValidatedCluster, observed: &Observed) -> Vec<ListenerStatus> {
    let listener = |listener: &super::ValidatedListener| ListenerStatus {
        name: listener.name.clone(),
        kind: listener.kind,
        tls: listener.tls.then_some(true),
        authentication: Some(listener.authentication).filter(|kind| *kind != AuthenticationType::None),
        bootstrap_servers: addresses::bootstrap_servers(valid, observed, listener),
        addresses: Some(addresses::of_brokers(valid, observed, listener)),
        certificates: certificates::trusted_by_clients(valid, observed, listener),
    };
    valid.listeners.iter().map(listener).collect()
}

fn brokers_and_controllers(
    valid: &ValidatedCluster,
    observed: &Observed,
) -> (Vec<BrokerStatus>, Vec<BrokerStatus>) {
    let broker = |(pool, id): (&super::ValidatedPool, BrokerId)| {
        let pod = observed.pods.get(&id);
        let answer = observed.broker(id);
        let ready = pod.is_some_and(|pod| pod.ready && !pod.terminating);
        BrokerStatus {
            id: id.0,
            pod: valid.names.broker(&pool.name, id),
            pool: pool.name.clone(),
            rack: pod.and_then(|pod| pod.rack.clone()),
            ready,
            // A broker is ready when it is not fenced and in the ISR of all its partitions.
            in_sync: ready && answer.map_or(is_unasked(observed), |broker| broker.serving),
            controller: role(observed, id).or_else(|| previous_role(observed, id)),
            directory_id: voter_directory(observed, id),
            version: answer.map(|broker| broker.version.clone()).filter(|version| !version.is_empty()),
            revision: pod.map(|pod| pod.revision.clone()),
        }
    };
    let controllers = valid.brokers().filter(|(pool, _)| !pool.roles.broker);
    (valid.with_role(Role::Broker).map(broker).collect(), controllers.map(broker).collect())
}

/// Returns the broker's role in the metadata quorum. `None` if the quorum has no leader or its members are unknown.
fn role(observed: &Observed, id: BrokerId) -> Option<ControllerRole> {
    let leader = observed.quorum_leader()?;
    match &observed.quorum_members {
        _ if leader == id => Some(ControllerRole::Leader),
        Some(quorum) if quorum.voters.iter().any(|voter| voter.broker == id) => Some(ControllerRole::Voter),
        Some(_) => Some(ControllerRole::Observer),
        None => None,
    }
}

/// Returns the log directory with which the broker is a voter. If the voters are unknown, returns the previous value.
fn voter_directory(observed: &Observed, id: BrokerId) -> Option<String> {
    match &observed.quorum_members {
        Some(quorum) => {
            quorum.voters.iter().find(|voter| voter.broker == id).map(|voter| voter.directory.clone())
        }
        None => previous(observed, id)?.directory_id.clone(),
    }
}

/// Returns the broker's previous status.
fn previous(observed: &Observed, id: BrokerId) -> Option<&BrokerStatus> {
    previous_nodes(&observed.cluster).find(|broker| broker.id == id.0)
}

/// Returns the brokers and the controllers in the status.
pub(super) fn previous_nodes(cluster: &Cluster) -> impl Iterator<Item = &BrokerStatus> {
    cluster.status.iter().flat_map(|status| status.brokers.iter().chain(&status.controllers).flatten())
}

/// Returns the broker's previous role. A quorum without a leader reports none.
fn previous_role(observed: &Observed, id: BrokerId) -> Option<ControllerRole> {
    match previous(observed, id)?.controller? {
        ControllerRole::Observer => Some(ControllerRole::Observer),
        ControllerRole::Leader | ControllerRole::Voter => Some(ControllerRole::Voter),
    }
}

fn summary(
    brokers: Option<&[BrokerStatus]>,
    refusal: Option<&Refusal>,
    progress: &Progress,
) -> ClusterSummary {
    let brokers = brokers.unwrap_or_default();
    let in_sync = brokers.iter().filter(|broker| broker.in_sync).count();
    let rollout = match (refusal, &progress.rollout, &progress.formation_waits_for) {
        (Some(refusal), ..) => refusal.reason.to_string(),
        (None, Some(rollout), _) => format!("{}/{}", rollout.done, rollout.total),
        (None, None, Some(_)) => "Forming".to_owned(),
        (None, None, None) => other_change(progress).to_owned(),
    };
    ClusterSummary {
        brokers: i32::try_from(brokers.len()).unwrap_or(i32::MAX),
        in_sync: format!("{in_sync}/{}", brokers.len()),
        rollout,
    }
}

/// Returns the column ROLLOUT while no broker restarts.
fn other_change(progress: &Progress) -> &'static str {
    match (&progress.maintenance_waits_for, &progress.voters_wait_for) {
        (Some((_, Wait::Retirement(_))), _) | (_, Some(Wait::Removal(_))) => "ScalingDown",
        (Some((reason, _)), _) => reason.as_str(),
        (None, Some(_)) => Reason::Forming.as_str(),
        (None, None) if progress.listeners_wait_for.is_some() => progress.listeners_reason().as_str(),
        (None, None) => Reason::Done.as_str(),
    }
}
