//! A step that is due again and again has no effect, or something else undoes it.

use super::{Observed, Step};
use crate::{Reason, Refusal, connect::status::Phase};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// Longer than a rebalance, or than the end of tasks that stop in order.
const DEADLINE_SECONDS: i64 = 60;

/// The step of consecutive reconciliations. It is not in the status, because settings may have a password, so a new
/// operator waits for the deadline again.
#[derive(Clone, Debug)]
pub struct Repetition {
    step: Step,
    since: Time,
}

impl Repetition {
    pub(super) fn of(observed: &Observed, step: Step) -> Self {
        let earlier = observed.repetition.as_ref().filter(|earlier| earlier.step == step);
        Self { since: earlier.map_or(&observed.now, |earlier| &earlier.since).clone(), step }
    }

    /// Turns the phase of a step into a stall when the deadline has passed. That also slows the attempts down.
    pub(super) fn judge(&self, now: &Time, phase: Phase) -> Phase {
        let (reason, message) = match phase {
            _ if now.0.duration_since(self.since.0).as_secs() < DEADLINE_SECONDS => return phase,
            Phase::Stalled(_) => return phase,
            Phase::Waiting(Reason::RequestFailed, message) => (Reason::RequestFailed, message),
            Phase::Waiting(_, message) | Phase::Done(message) => (Reason::NoEffect, message),
        };
        let message = format!("The operator has repeated a step for over a minute without effect: {message}");
        Refusal::new(reason, message).into()
    }
}
