//! The result of one part of a Cluster's plan.

use super::Step;
use crate::Refusal;

#[derive(Default)]
pub(super) struct Phase {
    pub(super) steps: Vec<Step>,
    /// The event that must happen before the next steps.
    pub(super) waiting_on: Option<String>,
    pub(super) refusals: Vec<Refusal>,
}

impl Phase {
    /// Records an event unless the phase waits for another one already.
    pub(super) fn wait_for(&mut self, event: String) {
        self.waiting_on.get_or_insert(event);
    }
}
