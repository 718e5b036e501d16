//! The result of one phase of a Cluster's plan.

use super::{Step, Wait};
use crate::Refusal;

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) steps: Vec<Step>,
    /// The event that must happen before the next steps.
    pub(super) waiting_on: Option<Wait>,
    pub(super) refusals: Vec<Refusal>,
}

impl Outcome {
    /// Records an event unless the phase waits for another one already.
    pub(super) fn wait_for(&mut self, event: Wait) {
        self.waiting_on.get_or_insert(event);
    }
}
