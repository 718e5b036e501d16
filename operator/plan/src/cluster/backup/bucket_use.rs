//! Keeps `spec.bucket` while topics have records only there. Brokers without the bucket would skip these records.

use super::{bucket::BUCKET, has_served};
use crate::{
    ConditionState, Reason, Refusal,
    cluster::{Accepted, Observed, ValidatedCluster, backup, status::problem::answers},
};
use klamm_operator_api::{Cluster, ClusterSpec, annotation::LEAVE_BUCKET};

/// The status carries the brokers' last answer to `klamm plan`, and over times in which no broker serves.
pub(in crate::cluster) const CONDITION: &str = "BucketNeeded";

/// Returns `None` if no broker says. One that does not serve may lack the newest metadata.
fn is_read(observed: &Observed) -> Option<bool> {
    answers(observed)
        .filter(|broker| broker.serving)
        .filter_map(|broker| broker.bucket.as_ref()?.is_read)
        .max()
}

pub(in crate::cluster) fn condition(spec: &ClusterSpec, observed: &Observed) -> Option<ConditionState> {
    BUCKET.url(spec)?;
    match is_read(observed) {
        Some(true) => {
            let message = "Tiered or restored topics may have records that are only in the bucket";
            Some(ConditionState::yes(Reason::RecordsInBucket, message))
        }
        Some(false) => {
            Some(ConditionState::no(Reason::BucketUnread, "All records are on the brokers' volumes"))
        }
        None => backup::condition(&observed.cluster, CONDITION),
    }
}

fn consent(cluster: &Cluster) -> Option<&str> {
    Some(cluster.metadata.annotations.as_ref()?.get(LEAVE_BUCKET)?.trim())
}

/// Refuses another place for the bucket, or none, unless the brokers or the user say that no record is left behind.
pub(in crate::cluster) fn check_change(
    cluster: &Cluster,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
    observed: Option<&Observed>,
) -> Result<(), Refusal> {
    let Some((accepted, url)) = accepted.and_then(|old| Some((old, BUCKET.url(&old.spec)?.trim()))) else {
        return Ok(());
    };
    let place = BUCKET.place(spec);
    if place == BUCKET.place(&accepted.spec) || consent(cluster) == Some(url) {
        return Ok(());
    }

    // A move that has not reached all brokers can be reverted: the records are at the old place.
    let is_revert = accepted.canary.baseline_spec().is_some_and(|old| BUCKET.place(old) == place);
    let recorded = backup::condition(cluster, CONDITION).map(|condition| condition.is_true);
    let is_read_now = observed.and_then(is_read) == Some(true);
    let cause = match recorded {
        _ if is_revert && place.is_some() => return Ok(()),
        _ if is_read_now || recorded == Some(true) => {
            "tiered or restored topics may have records that are only there"
        }
        None if has_served(cluster) && !is_revert => {
            "the brokers have not said whether topics have records only there"
        }
        _ => return Ok(()),
    };
    let message = format!(
        "spec.bucket.url must stay, because {cause}. If you have copied the bucket, or accept the loss of these \
         records, set the annotation {LEAVE_BUCKET} to {url}"
    );
    Err(Refusal::new(Reason::ImmutableField, message))
}

/// Returns an error if a topic has become tiered after the removal of the bucket was accepted, as during a pause.
pub(in crate::cluster) fn check_rollout(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let accepted = &cluster.accepted;
    let url = BUCKET.url(accepted.canary.baseline_spec()?)?.trim();
    if accepted.spec.bucket.is_some()
        || is_read(observed) != Some(true)
        || consent(&observed.cluster) == Some(url)
    {
        return None;
    }

    let message = format!(
        "spec.bucket was removed, but topics now have records there, so no further broker restarts. Restore the \
         field, or accept the loss of these records by setting the annotation {LEAVE_BUCKET} to {url}"
    );
    Some(Refusal::new(Reason::ImmutableField, message))
}
