//! The end of a rollout. An upgrade raises the feature levels last, because the old version cannot run with the new ones.

use super::{are_all_ready, canary::has_soaked};
use crate::cluster::{
    Accepted, Observed, Operation, Outcome, Step, ValidatedCluster, Wait, status::problem::answers,
    storage::volumes::is_replacing_stateful_set,
};
use std::num::NonZeroU32;

/// Records in `accepted` the spec and the version that all brokers have now. No rollout may be running.
pub(in crate::cluster) fn finish(
    cluster: &ValidatedCluster,
    observed: &Observed,
    accepted: &mut Accepted,
) -> Outcome {
    let mut outcome = Outcome::default();
    // A pod without a StatefulSet never counts as outdated.
    let may_be_outdated = is_replacing_stateful_set(cluster, observed);
    if may_be_outdated || !are_all_ready(cluster, observed) || observed.controller().is_none() {
        return outcome;
    }
    accepted.canary.forget_baseline();
    // Without an upgrade, the levels stay as a user may have set them.
    let levels = answers(observed).map(|broker| NonZeroU32::new(broker.metadata.as_ref()?.feature_levels));
    let levels = levels.min().flatten();
    let is_upgrade = accepted.version != cluster.version || accepted.feature_levels < levels;
    let is_upgrade = is_upgrade && !cluster.is_on_trial(); // the end of the trial raises the levels
    let Some(controller) =
        observed.metadata().filter(|active| is_upgrade && active.metadata.has_newer_features)
    else {
        accepted.version.clone_from(&cluster.version);
        accepted.feature_levels = accepted.feature_levels.max(levels);
        return outcome;
    };
    if cluster.rollout_paused {
        outcome.wait_for(Wait::UnpausedBeforeFeatures);
    } else if observed.pods.values().all(|pod| has_soaked(pod, cluster, observed)) {
        outcome.steps.push(Step::Operate(controller.id, Operation::FinalizeFeatures));
    }
    outcome.wait_for(Wait::SoakBeforeFeatures);
    outcome
}
