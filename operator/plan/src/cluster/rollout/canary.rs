//! The first restarted broker must stay healthy for the soak time. If it fails, the brokers return to the spec that
//! they had before, as far as the [`guard`] permits. If the canary also fails with what is left, the rollout halts.

use super::Hold;
use crate::{
    Reason, Refusal,
    cluster::{
        Accepted, Admission, Observed, ObservedPod, ObservedProducers, Successor, ValidatedCluster,
        ValidatedPool, pools_or_default,
        status::{
            problem::{DEADLINE_MILLIS, age_millis, answers},
            was_ready,
        },
        validated::guard::{self, Change},
    },
    resources::template_hash,
};
use klamm_operator_api::{Cluster, ClusterSpec, Pool, RolloutStrategy, annotation};
use klamm_types::BrokerId;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Time for which Kubernetes may fail to create the pod, to pull the image or to start the container.
const START_MAX_MILLIS: u64 = 60_000;
/// A canary fails with at least this many refused batches, if their share also exceeds twice the baseline by [`ERROR_MARGIN_PERMILLE`].
const ERRORS_MIN: i64 = 10;
const ERROR_MARGIN_PERMILLE: i64 = 10;

/// The state for the rollback of a failed canary. [`Accepted`] stores it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CanaryState {
    /// Set from a change of the pods until all brokers are ready with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    baseline: Option<Baseline>,
    #[serde(skip_serializing_if = "Option::is_none")]
    canary_failure: Option<Failure>,
}

/// The Cluster before a change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Baseline {
    spec: ClusterSpec,
    /// The highest share of refused batches among the brokers.
    error_permille: i64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Failure {
    /// The [`attempt_hash`] of the Cluster whose canary has failed.
    attempt: String,
    message: String,
    /// The changes that are the way back.
    #[serde(default)]
    restored: Vec<Change>,
    /// True if the canary has failed with changes that cannot go back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    halted: bool,
}

impl CanaryState {
    /// Drops the failure if the user has changed the pods' spec since, or has requested a restart.
    pub(in crate::cluster) fn continued(
        accepted: &Accepted,
        cluster: &Cluster,
        commands: &crate::Commands,
    ) -> Self {
        let canary_failure = accepted
            .canary
            .canary_failure
            .clone()
            .filter(|one| one.attempt == attempt_hash(cluster, commands));
        Self { canary_failure, baseline: accepted.canary.baseline.clone() }
    }

    /// Returns `spec` without the changes whose canary has failed. Returns `None` if none has.
    pub(in crate::cluster) fn restore(&self, spec: &ClusterSpec) -> Option<ClusterSpec> {
        Some(guard::with_changes(spec, &self.canary_failure.as_ref()?.restored))
    }

    /// Returns the last spec with which all brokers were ready, while their pods change.
    pub(in crate::cluster) fn baseline_spec(&self) -> Option<&ClusterSpec> {
        self.baseline.as_ref().map(|baseline| &baseline.spec)
    }

    pub(in crate::cluster) fn baseline_spec_mut(&mut self) -> Option<&mut ClusterSpec> {
        self.baseline.as_mut().map(|baseline| &mut baseline.spec)
    }

    pub(in crate::cluster) fn forget_baseline(&mut self) {
        self.baseline = None;
    }
}

/// Covers the fields that restart brokers, the strategy, and the user's request for a restart.
fn attempt_hash(cluster: &Cluster, commands: &crate::Commands) -> String {
    let spec = &cluster.spec;
    let names = pools_or_default(spec).into_iter().map(|pool| Pool { name: pool.name, ..Pool::default() });
    let pods =
        guard::changes_of_pods(&ClusterSpec { pools: Some(names.collect()), ..ClusterSpec::default() }, spec);
    let strategy = spec.rollout.as_ref().and_then(|rollout| rollout.strategy);
    let restart = commands.last(annotation::RESTART);
    crate::hash(&json!([pods, strategy, restart]).to_string())
}

pub(in crate::cluster) fn refusal(state: &CanaryState) -> Option<Refusal> {
    let Failure { message, restored, halted, .. } = state.canary_failure.as_ref()?;
    let mut sentences = vec![message.trim_end_matches('.').to_owned()];
    let fields: Vec<String> = restored.iter().map(Change::field_name).collect();
    if !fields.is_empty() {
        sentences.push(format!("The brokers keep the previous values of {}", fields.join(", ")));
    }
    if *halted {
        let reason =
            "The rollout stops, because taking back the other changes could delete data or widen access";
        sentences.push(reason.to_owned());
    }

    let remedy =
        "Revert or correct the change, or try it again with a new value of the annotation klamm.dev/restart";
    sentences.push(remedy.to_owned());
    Some(Refusal::new(Reason::CanaryFailed, sentences.join(". ")))
}

pub(in crate::cluster) fn is_needed(before: &ValidatedCluster, after: &ValidatedCluster) -> bool {
    after.strategy.map_or(before.image != after.image, |strategy| strategy == RolloutStrategy::Canary)
}

/// Records in `state` the baseline of a new change and the failure of its canary. Returns why other brokers wait.
pub(in crate::cluster) fn check(
    cluster: &ValidatedCluster,
    observed: &Observed,
    state: &mut CanaryState,
) -> Option<Hold> {
    if state.canary_failure.as_ref().is_some_and(|failure| failure.halted) {
        return Some(Hold::Halt);
    }
    let accepted = observed.accepted.as_ref().filter(|_| was_ready(observed))?;
    let baseline = accepted.canary.baseline.clone().unwrap_or_else(|| Baseline {
        spec: accepted.spec.clone(),
        error_permille: answers(observed)
            .filter_map(|broker| broker.producers.as_ref())
            .map(error_permille)
            .max()
            .unwrap_or(0),
    });
    let changes = guard::changes_of_pods(&cluster.accepted.spec, &baseline.spec);
    if changes.is_empty() {
        return None;
    }
    state.baseline = Some(baseline.clone());

    let before = pods_with(&changes, cluster, observed)?;
    let canaries = changed_pods(&before, cluster, observed);
    let failures: Vec<_> = canaries
        .iter()
        .map(|(id, pod)| failure(*id, pod, baseline.error_permille, cluster, observed))
        .collect();
    let mut results = canaries.iter().zip(&failures);
    // The soak is over once a second broker has the change. A later failure stops the rollout without a way back.
    let has_passed = results.any(|((_, pod), failure)| {
        has_soaked(pod, cluster, observed) && (failure.is_none() || canaries.len() > 1)
    });
    // No broker has run with a way back that keeps some changes, so it has a canary of its own.
    let is_way_back = state.canary_failure.is_some();
    if has_passed || !(is_way_back || is_needed(&before, cluster)) {
        return None;
    }

    // Kubernetes' warning about a missing pod may be that of the first attempt.
    let missing = refused_pod(cluster, observed).filter(|_| !is_way_back);
    if let Some(message) = failures.iter().flatten().next().cloned().or(missing) {
        let failed = canaries.iter().zip(&failures).filter(|(_, failure)| failure.is_some());
        let failed: Vec<BrokerId> = failed.map(|((id, _), _)| *id).collect();
        let is_alone = have_others_baseline(&failed, &before, observed);
        record_failure(message, &baseline.spec, is_alone, cluster, observed, state);
    }
    canaries.first().map(|(id, _)| Hold::Soak(*id))
}

/// Returns the Cluster with these changes, for a comparison of the brokers' pods.
fn pods_with(
    changes: &[Change],
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Option<ValidatedCluster> {
    // These two may need a new listener or the new authorization, and no broker's pod depends on them.
    let spec =
        ClusterSpec { console: None, tenants: None, ..guard::with_changes(&cluster.accepted.spec, changes) };
    let accepted = Accepted { spec: spec.clone(), ..cluster.accepted.clone() };
    ValidatedCluster::new(&observed.cluster, &spec, Some(&accepted), &observed.defaults).ok()
}

fn have_others_baseline(failed: &[BrokerId], before: &ValidatedCluster, observed: &Observed) -> bool {
    before.pools.iter().all(|pool| {
        let hash = template_hash(before, pool);
        let others = pool.brokers.iter().filter(|id| !failed.contains(id));
        others.filter_map(|id| observed.pods.get(id)).all(|pod| pod.template_hash == hash)
    })
}

fn record_failure(
    message: String,
    baseline: &ClusterSpec,
    is_canary_alone: bool,
    cluster: &ValidatedCluster,
    observed: &Observed,
    state: &mut CanaryState,
) {
    let changes = guard::way_back(&cluster.accepted.spec, baseline, is_canary_alone, |spec| {
        ValidatedCluster::new(&observed.cluster, spec, Some(&cluster.accepted), &observed.defaults).map(drop)
    });
    let halted = pods_with(&changes, cluster, observed)
        .is_none_or(|back| cluster.pools.iter().all(|pool| changed_hash(&back, cluster, pool).is_none()));

    let mut restored = state.canary_failure.take().map(|earlier| earlier.restored).unwrap_or_default();
    restored.extend(changes);
    let attempt = attempt_hash(&observed.cluster, &cluster.accepted.commands);
    state.canary_failure = Some(Failure { attempt, message, restored, halted });
}

/// Returns the hash of the pool's template in `after`, if it has another one in `before`.
fn changed_hash(before: &ValidatedCluster, after: &ValidatedCluster, pool: &ValidatedPool) -> Option<String> {
    let old = before.pools.iter().find(|old| old.name == pool.name)?;
    Some(template_hash(after, pool)).filter(|hash| *hash != template_hash(before, old))
}

fn changed_pods<'a>(
    before: &ValidatedCluster,
    after: &ValidatedCluster,
    observed: &'a Observed,
) -> Vec<(BrokerId, &'a ObservedPod)> {
    let mut changed = vec![];
    for pool in &after.pools {
        let Some(hash) = changed_hash(before, after, pool) else { continue };
        let pods = pool.brokers.iter().filter_map(|id| Some((*id, observed.pods.get(id)?)));
        changed.extend(pods.filter(|(_, pod)| pod.template_hash == hash && !pod.terminating));
    }
    changed
}

pub(in crate::cluster) fn has_soaked(
    pod: &ObservedPod,
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> bool {
    pod.ready
        && pod.ready_since.as_ref().is_none_or(|since| age_millis(observed, since) >= cluster.soak_millis)
}

fn failure(
    id: BrokerId,
    pod: &ObservedPod,
    baseline: i64,
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Option<String> {
    let broker = observed.broker(id);
    // A log recovery and a follower that catches up may take any time.
    let is_working = pod.ready || broker.is_some_and(|broker| broker.serving || broker.recovery.is_some());
    let limit = if pod.trouble.is_some() && pod.node.is_some() { START_MAX_MILLIS } else { DEADLINE_MILLIS };
    let is_overdue =
        !is_working && pod.unready_since.as_ref().is_some_and(|since| age_millis(observed, since) >= limit);
    if pod.crashed || is_overdue {
        let state = if pod.crashed { "its process has ended with an error" } else { "it does not start" };
        return Some(format!(
            "The canary, {}, has failed: {}",
            cluster.node_name(id),
            pod.trouble.as_deref().unwrap_or(state)
        ));
    }
    let producers = broker?.producers.as_ref()?;
    let (count, share) = (error_count(producers), error_permille(producers));
    (count >= ERRORS_MIN && share > 2 * baseline + ERROR_MARGIN_PERMILLE).then(|| {
        format!("The canary, broker {id}, has refused {share} of 1000 produced batches, and the brokers before it at most {baseline}")
    })
}

/// A quota or an admission webhook can refuse the new pod of a restarted broker.
fn refused_pod(cluster: &ValidatedCluster, observed: &Observed) -> Option<String> {
    cluster.brokers().filter(|(_, id)| !observed.pods.contains_key(id)).find_map(|(pool, id)| {
        let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name))?;
        let has_run = pool.storage.is_ephemeral || observed.claims.get(&id)?.cluster_id.is_some();
        // The warning may be about the template that the change corrects.
        let newest = Successor::newest(cluster, observed, pool, id)?;
        let is_admitted = observed.admissions.get(&newest)? == &Admission::Admitted;
        let warning = observed.warnings.get(&id).filter(|_| set.replacing && has_run && !is_admitted)?;
        (age_millis(observed, &warning.since) >= START_MAX_MILLIS)
            .then(|| format!("The canary, {}, gets no pod: {}", cluster.node_name(id), warning.message))
    })
}

fn error_count(producers: &ObservedProducers) -> i64 {
    producers.fatal_errors + producers.retriable_errors - producers.redirects
}

fn error_permille(producers: &ObservedProducers) -> i64 {
    error_count(producers) * 1000 / producers.batches.max(1)
}
