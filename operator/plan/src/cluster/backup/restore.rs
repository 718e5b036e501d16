//! Makes sure that `spec.restoreFrom` is carried out or refused. Brokers restore only a cluster without topics.
//!
//! The claims record the source of their Cluster. So a Cluster that is applied again continues with its own volumes,
//! and any other restore is refused before a pod starts on them. The brokers report what that check cannot see, such
//! as a volume from a snapshot, or a claim that an earlier operator has left without the record.

use super::bucket::{RESTORE, restore_millis};
use crate::{
    Reason, Refusal,
    cluster::{
        Observed, ValidatedCluster, Wait, backup,
        status::{problem::answers, was_ready},
    },
};
use klamm_operator_api::ClusterSpec;
use std::borrow::Cow;

/// Annotation of volume claims: the URL and the time of `spec.restoreFrom`, or `none`.
pub(in crate::cluster) const SOURCE_ANNOTATION: &str = "klamm.dev/restore-from";

fn source(spec: &ClusterSpec) -> Option<String> {
    let time = restore_millis(spec).ok()?.map(|millis| format!("@{millis}"));
    Some(format!("{}{}", RESTORE.place(spec)?, time.unwrap_or_default()))
}

/// Returns the value of [`SOURCE_ANNOTATION`].
pub(in crate::cluster) fn annotation(cluster: &ValidatedCluster, observed: &Observed) -> String {
    source(&cluster.accepted.spec).filter(|_| !is_ignored(observed)).unwrap_or_else(|| "none".to_owned())
}

/// Refuses a new Cluster that would start on the volumes of an earlier one instead of its backup.
pub(in crate::cluster) fn check_kept_claims(
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Option<Refusal> {
    let source = source(&cluster.accepted.spec)?;
    let kept = &observed.kept_claims;
    let recorded = Vec::from_iter(kept.iter().filter_map(|one| one.claim.annotations.get(SOURCE_ANNOTATION)));
    if recorded.is_empty() || recorded.contains(&&source) {
        return None;
    }

    let claims =
        kept.iter().filter_map(|one| Some(cluster.names.claim(one.volume.as_ref()?, &one.pool, one.broker)));
    let message = format!(
        "spec.restoreFrom: a restore needs empty volumes, but these claims have the data of an earlier Cluster: {}. \
         To continue with their data, remove spec.restoreFrom. To restore, give the Cluster another name, or delete \
         the claims with their records",
        Vec::from_iter(claims).join(", ")
    );
    Some(Refusal::new(Reason::NotRestored, message))
}

/// Returns true if the brokers have started with other data than the backup. Only a node that serves knows it.
fn is_ignored(observed: &Observed) -> bool {
    if answers(observed).any(|node| node.serving) {
        return answers(observed).any(|node| node.is_restore_ignored);
    }

    let previous = backup::condition(&observed.cluster, backup::RESTORING);
    previous.is_some_and(|condition| condition.reason == Reason::NotRestored.as_str())
}

pub(in crate::cluster) fn refusal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    RESTORE.url(&cluster.accepted.spec).filter(|_| is_ignored(observed))?;

    let claims = cluster.brokers().flat_map(|(pool, id)| {
        observed.claims_of(pool, id).map(move |(volume, _)| cluster.names.claim(&volume.name, &pool.name, id))
    });
    let message = format!(
        "spec.restoreFrom: nothing was restored, because these claims already had topics: {}. To restore, create a \
         Cluster with another name and another spec.bucket.url. To continue with their data, remove spec.restoreFrom",
        Vec::from_iter(claims).join(", ")
    );
    Some(Refusal::new(Reason::NotRestored, message))
}

/// Returns the event to wait for while the active controller creates the topics of the backup. No broker serves before.
pub(in crate::cluster) fn event(observed: &Observed) -> Option<Wait> {
    let starting = answers(observed).filter(|node| !node.serving);
    let is_awaited = starting.filter_map(|node| node.bucket.as_ref()).any(|report| report.is_restoring);
    let has_controller = answers(observed).any(|node| node.is_active_controller);
    if !is_awaited || !has_controller || backup::has_served(&observed.cluster) {
        return None;
    }

    // Unlike the reports, the condition does not change with each answer of the object store.
    let condition = backup::condition(&observed.cluster, backup::RESTORING);
    let failure = condition.filter(|one| one.is_true && one.reason != Reason::SourceInUse.as_str());
    Some(Wait::Restore { error: failure.map(|one| one.message) })
}

/// Returns the state by which pods are restarted. Dedicated controllers are ready before they have imported the backup,
/// and brokers only afterwards, so a controller with a wrong source must not wait for them. Until the first broker is
/// ready, there is no client and no partition to protect, and the controllers count as starting too.
pub(in crate::cluster) fn view_for_rollout<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
) -> Cow<'a, Observed> {
    let is_ready = |id| observed.pods.get(&id).is_some_and(|pod| pod.ready);
    let has_ready_broker = cluster.brokers().any(|(pool, id)| pool.roles.broker && is_ready(id));
    if cluster.accepted.spec.restore_from.is_none() || was_ready(observed) || has_ready_broker {
        return Cow::Borrowed(observed);
    }

    let mut view = Observed { partitions: None, ..observed.clone() };
    view.pods.values_mut().for_each(|pod| pod.ready = false);
    Cow::Owned(view)
}
