//! `status.backup`, and the conditions about the bucket and the restore. They affect no other condition and no step.
//!
//! Each write of the status starts another reconciliation. So no value here may follow each change of a broker's.

pub(crate) mod bucket;
pub(super) mod bucket_use;
pub(super) mod restore;
pub(super) mod restore_progress;
pub mod sites;
pub mod standby;
pub mod switchover;

use super::{
    Observed, ValidatedCluster,
    status::{problem::answers, requeue},
};
use crate::{ConditionState, Reason};
use bucket::{BUCKET, BucketField, RESTORE};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{BackupStatus, Cluster, ClusterSpec};
use klamm_types::BrokerId;

pub(crate) const BUCKET_AVAILABLE: &str = "BucketAvailable";
pub(super) const RESTORING: &str = "Restoring";

/// Time for which an error stays in the status although its text changes. A store may put an id into each answer.
const ERROR_MILLIS: u64 = 10_000;

/// The report of a broker that has a bucket or restores a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedBucket {
    /// `None` before the first backup, and with the backup off.
    pub backup_age_millis: Option<u64>,
    /// This broker's share of the backup.
    pub backup_bytes: u64,
    /// The times of the first and the last restore point, in milliseconds since 1970.
    pub points: Option<(i64, i64)>,
    pub error: Option<String>,
    /// True while the cluster needs the source of its restore.
    pub is_restoring: bool,
    /// `None` for older versions.
    pub restore: Option<klamm_evidence::Restore>,
    /// True if topics may have records that are only in the bucket. `None` for older versions.
    pub is_read: Option<bool>,
}

pub(crate) fn condition(cluster: &Cluster, kind: &str) -> Option<ConditionState> {
    ConditionState::find(cluster.status.as_ref()?.conditions.as_ref(), kind)
}

pub(crate) fn has_served(cluster: &Cluster) -> bool {
    condition(cluster, super::status::ESTABLISHED).is_some_and(|one| one.is_true)
}

pub(super) fn is_restoring(cluster: &Cluster) -> bool {
    condition(cluster, RESTORING).is_some_and(|one| one.is_true)
}

pub(super) fn reports(observed: &Observed) -> impl Iterator<Item = &ObservedBucket> {
    answers(observed).filter_map(|broker| broker.bucket.as_ref())
}

/// Returns true if each broker answers and serves.
pub(super) fn is_complete(observed: &Observed) -> bool {
    let serves = |id: &BrokerId| observed.broker(*id).is_some_and(|broker| broker.serving);
    observed.with_volumes().next().is_some() && observed.with_volumes().all(serves)
}

/// A broker that does not serve leads no partition, so its age does not count.
pub(super) fn status(spec: &ClusterSpec, observed: &Observed) -> Option<BackupStatus> {
    spec.bucket.as_ref()?;
    let previous = observed.cluster.status.as_ref().and_then(|status| status.backup.as_ref());
    let serving = answers(observed).filter(|broker| broker.serving);
    let ages: Vec<Option<u64>> = serving.map(|broker| broker.bucket.as_ref()?.backup_age_millis).collect();
    if ages.iter().all(Option::is_none) && (previous.is_none() || is_complete(observed)) {
        return None;
    }
    let oldest = ages.into_iter().collect::<Option<Vec<_>>>().and_then(|all| all.into_iter().max());
    let bytes = reports(observed).map(|report| report.backup_bytes).fold(0, u64::saturating_add);
    let is_current = |old: &i64| !is_complete(observed) || old.unsigned_abs().abs_diff(bytes) <= bytes / 16;

    let points = reports(observed).filter_map(|report| report.points).max_by_key(|(_, latest)| *latest);
    let latest = points.and_then(|(_, latest)| next_second(latest));
    let is_close =
        |old: &Time| latest.as_ref().is_none_or(|new| new.0.as_second().abs_diff(old.0.as_second()) < 60);
    Some(BackupStatus {
        earliest_time: points
            .and_then(|(earliest, _)| next_second(earliest))
            .or_else(|| previous?.earliest_time.clone()),
        latest_time: previous.and_then(|old| old.latest_time.clone()).filter(is_close).or(latest),
        age_seconds: oldest.map(round_up),
        bytes: previous.map(|old| old.bytes).filter(is_current).unwrap_or(bytes.cast_signed()),
    })
}

/// A restore to the result finds the point.
fn next_second(millis: i64) -> Option<Time> {
    Timestamp::from_second(millis.saturating_add(999) / 1000).ok().map(Time)
}

/// The result is never younger than the backup.
pub(super) fn round_up(millis: u64) -> i64 {
    let seconds = millis.div_ceil(1000).max(1);
    seconds.next_multiple_of(if seconds <= 60 { 15 } else { 60 }).cast_signed()
}

pub(super) fn bucket_available(cluster: &ValidatedCluster, observed: &Observed) -> Option<ConditionState> {
    let spec = &cluster.accepted.spec;
    BUCKET.url(spec)?;
    let previous = condition(&observed.cluster, BUCKET_AVAILABLE);
    Some(match (secret_error(BUCKET, spec, observed), broker_error(cluster, observed, previous.as_ref())) {
        (Some(error), _) => ConditionState::no(Reason::SecretUnusable, error),
        (None, Some(error)) => ConditionState::no(Reason::BucketFailed, error),
        (None, None) if answers(observed).any(|broker| broker.serving && broker.bucket.is_some()) => {
            ConditionState::yes(Reason::BucketWorks, "No broker reports an error of the bucket")
        }
        (None, None) => ConditionState::no(Reason::Starting, "Waiting for a broker that uses the bucket"),
    })
}

/// The condition becomes false only when all brokers agree, because that lets the user remove the source.
pub(super) fn restoring(cluster: &ValidatedCluster, observed: &Observed) -> Option<ConditionState> {
    let spec = &cluster.accepted.spec;
    RESTORE.url(spec)?;
    if let Some(refusal) = restore::refusal(cluster, observed) {
        return Some(ConditionState::no(refusal.reason, refusal.message));
    }

    let previous = condition(&observed.cluster, RESTORING);
    let was_done =
        previous.as_ref().is_some_and(|old| !old.is_true && old.reason != Reason::NotRestored.as_str());
    if reports(observed).all(|report| !report.is_restoring) && (was_done || is_complete(observed)) {
        if let Some(loss) = restore_progress::loss(observed) {
            return Some(ConditionState::no(Reason::RecordsLost, loss));
        }
        let message = "The brokers do not need the source. Tables copy their old rows from its tables directory: \
                       spec.restoreFrom can be removed when each has its rows in status.table of its Topic";
        return Some(ConditionState::no(Reason::Restored, message));
    }
    let progress = match (has_served(&observed.cluster), &spec.bucket) {
        (false, _) => "Waiting for the brokers to read the backup",
        (true, Some(_)) => "The brokers copy old records from the source, and read them there until then",
        (true, None) => {
            "The brokers read old records from the source; spec.bucket would give the Cluster its own copy"
        }
    };
    Some(match (secret_error(RESTORE, spec, observed), broker_error(cluster, observed, previous.as_ref())) {
        (Some(error), _) => ConditionState::yes(Reason::SecretUnusable, error),
        (None, Some(error)) => ConditionState::yes(Reason::BucketFailed, error),
        (None, None) => ConditionState::yes(Reason::SourceInUse, progress),
    })
}

fn secret_error(field: BucketField, spec: &ClusterSpec, observed: &Observed) -> Option<String> {
    let name = field.secret(spec)?;
    Some(format!("{}.secretRef: the Secret {name} {}", field.name, observed.bucket_secret_errors.get(name)?))
}

/// Returns the error of the first broker that has one, and names the others.
fn broker_error(
    cluster: &ValidatedCluster,
    observed: &Observed,
    previous: Option<&ConditionState>,
) -> Option<String> {
    let error = |id: &BrokerId| Some((*id, observed.broker(*id)?.bucket.as_ref()?.error.as_ref()?));
    let (ids, errors): (Vec<BrokerId>, Vec<&String>) = observed.brokers.keys().filter_map(error).unzip();
    let first = errors.first()?;
    let is_recent = requeue::status_age_millis(observed).is_some_and(|age| age < ERROR_MILLIS);
    let previous = previous.filter(|old| is_recent && old.reason == Reason::BucketFailed.as_str());
    Some(previous.map_or_else(|| format!("{}: {first}", cluster.subject(&ids)), |old| old.message.clone()))
}
