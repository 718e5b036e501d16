//! Restarts after failures and on request. The status has their history, so a new operator continues with the same pauses.

use super::{Instance, Observed, Step};
use crate::commands::History;
use klamm_operator_api::{ConnectorStatus, Restarts, RunState, TargetState, annotation};

const DEFAULT_ATTEMPTS: i32 = 7;
const FIRST_PAUSE_SECONDS: i64 = 10;
/// Longest pause. A connector that runs for this time has recovered.
const PAUSE_MAX_SECONDS: i64 = 600;

pub(super) fn due(observed: &Observed, instance: &Instance, target: TargetState) -> Option<Step> {
    let state = (instance.connector.state == RunState::Failed).then_some(target);
    if requests(observed).new_value(&observed.connector.metadata, annotation::RESTART).is_some() {
        return Some(Step::Restart { only_failed: false, state });
    }
    let is_due = instance.first_failure().is_some()
        && attempts(observed) < attempts_max(observed)
        && !is_pausing(observed);
    is_due.then_some(Step::Restart { only_failed: true, state })
}

fn requests(observed: &Observed) -> History {
    let status = observed.connector.status.as_ref();
    History {
        last: status.and_then(|status| status.observed_restart.clone()),
        earlier: status.and_then(|status| status.earlier_restarts.clone()).unwrap_or_default(),
    }
}

/// Records that the present value of the annotation is handled.
pub(super) fn record_request(observed: &Observed, status: &mut ConnectorStatus) {
    let History { last, earlier } =
        requests(observed).continued(&observed.connector.metadata, annotation::RESTART);
    status.observed_restart = last;
    status.earlier_restarts = Some(earlier).filter(|all| !all.is_empty());
}

/// Returns the restarts since the last change of the spec.
pub(super) fn history(observed: &Observed) -> Option<&Restarts> {
    let status = observed.connector.status.as_ref()?;
    status.restarts.as_ref().filter(|_| status.observed_generation == observed.connector.metadata.generation)
}

pub(super) fn attempts(observed: &Observed) -> i32 {
    history(observed).map_or(0, |restarts| restarts.attempts)
}

pub(super) fn attempts_max(observed: &Observed) -> i32 {
    observed
        .connector
        .spec
        .restart
        .as_ref()
        .and_then(|policy| policy.max_attempts)
        .unwrap_or(DEFAULT_ATTEMPTS)
}

pub(super) fn is_expired(observed: &Observed) -> bool {
    age_seconds(observed).is_some_and(|age| age >= PAUSE_MAX_SECONDS)
}

fn is_pausing(observed: &Observed) -> bool {
    let pause = FIRST_PAUSE_SECONDS << (attempts(observed) - 1).clamp(0, 16);
    age_seconds(observed).is_some_and(|age| age < pause.min(PAUSE_MAX_SECONDS))
}

fn age_seconds(observed: &Observed) -> Option<i64> {
    Some(observed.now.0.duration_since(history(observed)?.last_time.0).as_secs())
}
