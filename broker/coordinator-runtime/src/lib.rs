//! Runs coordinators: one task with one [`Machine`] for each partition of an internal topic that this broker leads.
//!
//! A coordinator belongs to one leader epoch. It loads the log, serves requests, and stops when the leader epoch ends.
//! The machine makes all decisions. A new kind of coordinator needs a machine and a [`Service`], as
//! `docs/internals/coordinators.md` explains.

mod coordinators;
mod driver;
mod leadership;
mod load;
mod log;

pub use coordinators::Coordinators;
pub use klamm_coordinator::Confirmation;
pub use leadership::{Witness, confirm_leadership};
pub use log::{CoordinatorLog, outcome_of};

use klamm_coordinator::Machine;
use std::time::Duration;

/// Connects one kind of machine with its topic and with the rest of the broker.
pub trait Service: Send + Sync + 'static {
    type Machine: Machine;

    /// The internal topic that has the state of the machines.
    const TOPIC: &'static str;

    /// Creates the machine for a partition in a new leader epoch.
    fn create_machine(&self, log: &CoordinatorLog) -> Self::Machine;

    /// Delivers a message of a machine. The future is dropped when the leader epoch ends.
    fn send(
        &self,
        message: <Self::Machine as Machine>::Message,
    ) -> impl Future<Output = <Self::Machine as Machine>::Reply> + Send + 'static;

    /// Runs after each event, to take the machine's counts for the metrics.
    fn observe_event(&self, _machine: &mut Self::Machine) {}

    fn observe_load(&self, _log: &CoordinatorLog, _machine: &Self::Machine, _took: Duration) {}

    /// The log cannot be read. The partition has no coordinator until its next leader epoch.
    fn observe_failed_load(&self) {}
}
