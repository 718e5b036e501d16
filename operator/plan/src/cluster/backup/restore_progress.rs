//! `status.restore`. Each write of the status starts another reconciliation, so it changes only in steps.

use crate::cluster::{Observed, backup};
use klamm_evidence::CopyProgress;
use klamm_operator_api::RestoreProgress;

pub(in crate::cluster) fn status(observed: &Observed) -> Option<RestoreProgress> {
    let previous = observed.cluster.status.as_ref().and_then(|status| status.restore.clone());
    if !backup::is_complete(observed) {
        return previous;
    }

    let copy =
        CopyProgress::sum(backup::reports(observed).filter_map(|report| Some(report.restore.as_ref()?.copy)));
    let next = RestoreProgress {
        total_bytes: copy.total_bytes.cast_signed(),
        remaining_bytes: copy.remaining_bytes.cast_signed(),
        remaining_seconds: copy.remaining_seconds.map(|seconds| seconds.next_multiple_of(60).cast_signed()),
    };

    let is_close = |old: &RestoreProgress| {
        old.total_bytes == next.total_bytes
            && old.remaining_bytes.abs_diff(next.remaining_bytes) <= copy.total_bytes / 100
            && old.remaining_seconds.is_some() == next.remaining_seconds.is_some()
    };
    let previous = previous.filter(is_close);
    (copy.remaining_bytes > 0).then(|| previous.unwrap_or(next))
}

/// Names the records that the restore has lost.
pub(in crate::cluster) fn loss(observed: &Observed) -> Option<String> {
    let loss = backup::reports(observed).find_map(|report| report.restore.as_ref()?.loss.as_ref())?;
    Some(format!("The restore has ended, but {loss}. Remove spec.restoreFrom to accept that"))
}
