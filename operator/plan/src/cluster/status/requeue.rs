//! The time until the next reconciliation of a Cluster, if no watched object changes.

use crate::cluster::{Observed, rollout};

/// After a change, to observe its effect.
pub(in crate::cluster) const EFFECT_MILLIS: u64 = 20;
/// While a broker is starting. Only a request to the broker shows that it serves clients.
pub(in crate::cluster) const STARTING_MILLIS: u64 = 200;
/// During other changes.
pub(in crate::cluster) const BUSY_MILLIS: u64 = 500;
/// After an error that a user has to resolve. The operator does not watch objects of other owners.
pub(in crate::cluster) const STALLED_MILLIS: u64 = 2_000;
/// When the Cluster matches the spec, and the maximum of all requeue times.
pub(in crate::cluster) const REST_MILLIS: u64 = 15_000;
/// While the status stays the same, the requeue time grows to the age of the status divided by this number.
const BACKOFF_DIVISOR: u64 = 20;

/// Returns the requeue time, which grows from `millis` while the status stays the same: a pod that cannot be scheduled, a lost node or a
/// paused rollout may take days.
pub(in crate::cluster) fn back_off(observed: &Observed, millis: u64) -> u64 {
    (status_age_millis(observed).unwrap_or_default() / BACKOFF_DIVISOR).clamp(millis, REST_MILLIS)
}

/// Returns the time since the last change of the status.
pub(in crate::cluster) fn status_age_millis(observed: &Observed) -> Option<u64> {
    let fields = observed.cluster.metadata.managed_fields.iter().flatten();
    let of_status = fields.filter(|fields| fields.subresource.as_deref() == Some("status"));
    of_status
        .filter_map(|fields| fields.time.as_ref())
        .max()
        .map(|time| super::problem::age_millis(observed, time))
}

/// Returns true if a broker answers but does not serve clients yet, and is not busy with a log recovery, which may take long.
pub(in crate::cluster) fn is_any_starting(observed: &Observed) -> bool {
    observed.brokers.values().flatten().any(|broker| !broker.serving && broker.recovery.is_none())
        || rollout::returning_broker(observed).is_some()
}
