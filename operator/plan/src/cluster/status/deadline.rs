//! The one rule for waiting (docs/internals/operator.md): an activity that makes no progress for its expected time
//! stalls the Cluster.
//!
//! 1. Each [`Activity`] waits for at most one event, which has an [`Expectation`].
//! 2. The status has the latest signs of each activity, and the time of the last new one. So a restart of the operator
//!    changes nothing, and an activity that alternates between known states makes no progress.
//! 3. A wait has no clock while it follows from that of an earlier activity. The first activity that waits therefore
//!    always has one, unless the user has paused it.
//!
//! A stall holds back no step. It ends with the next progress.

use super::{expectation::Expectation, problem::age_millis};
use crate::{
    Reason, Refusal,
    cluster::{Observed, ValidatedCluster, Wait},
};
use klamm_operator_api::WaitStatus;
use std::collections::BTreeMap;

/// Each write of the status starts a reconciliation, so a counter that keeps changing is only recorded this often.
const RECORD_MILLIS: u64 = 30_000;

/// Number of states that the status has for each activity.
const STATES_MAX: usize = 16;

/// The parts of a plan that wait side by side, causes before their effects. The status has their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cluster) enum Activity {
    Nodes,
    Rollout,
    Reassignment,
    Voters,
    Retirement,
    Listeners,
    Resizing,
    Upgrade,
    Settings,
    Adoption,
}

#[derive(Default)]
pub(in crate::cluster) struct Deadlines {
    /// The new `status.waits`.
    pub(in crate::cluster) records: Option<Vec<WaitStatus>>,
    /// The error of the first activity that is overdue.
    pub(in crate::cluster) overdue: Option<Refusal>,
}

impl Deadlines {
    pub(in crate::cluster) fn check(
        waits: &BTreeMap<Activity, Wait>,
        cluster: &ValidatedCluster,
        observed: &Observed,
    ) -> Self {
        let mut deadlines = Self::default();
        for (activity, wait) in waits {
            let Some(expectation) = wait.expectation(cluster, observed) else { continue };
            if waits.keys().any(|other| other < activity && Some(*other) <= expectation.follows) {
                continue;
            }

            let record = record_progress(*activity, &expectation, observed);
            if age_millis(observed, &record.last_progress_time) >= expectation.minutes * 60_000 {
                let message = format!(
                    "No progress since {} while waiting for {}. {}",
                    record.last_progress_time.0.strftime("%FT%TZ"),
                    wait.text(cluster),
                    expectation.remedy
                );
                deadlines.overdue.get_or_insert(Refusal::new(Reason::ProgressDeadlineExceeded, message));
            }
            deadlines.records.get_or_insert_default().push(record);
        }
        deadlines
    }
}

/// An edit of the spec counts as progress, because it may be the remedy.
fn record_progress(activity: Activity, expectation: &Expectation, observed: &Observed) -> WaitStatus {
    let activity = format!("{activity:?}");
    let state = crate::hash(&format!("{:?} {}", observed.cluster.metadata.generation, expectation.sign.0));

    // A time in the future comes from a clock that was wrong, and would put the deadline off.
    let mut stored = observed.cluster.status.iter().flat_map(|status| status.waits.iter().flatten());
    let stored = stored.find(|one| one.activity == activity && one.last_progress_time <= observed.now);
    let Some(mut record) = stored.cloned() else {
        return WaitStatus { activity, last_progress_time: observed.now.clone(), states: vec![state] };
    };

    if !record.states.contains(&state) && age_millis(observed, &record.last_progress_time) >= RECORD_MILLIS {
        record.last_progress_time = observed.now.clone();
        record.states.insert(0, state);
        record.states.truncate(STATES_MAX);
    }
    record
}
