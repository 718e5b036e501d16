//! What the members have done with each record, and the checks of a share group:
//!
//! - A fetch that was sent after the confirmation of a record's acknowledgement does not deliver that record, unless it
//!   may have been discarded and a redelivery was requested.
//! - A record that was accepted in time is not listed as discarded.
//! - In the end each record was accepted by a member, or is in the dead-letter topic. Without that topic, a last
//!   redelivery of the discarded records comes before.
//!
//! A member checks itself that a record which it has released again waits.

use crate::{Simulation, broker::shared_state::SharedState};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Partition and offset.
pub(super) type Place = (i32, i64);

pub(super) struct Ledger {
    simulation: Simulation,
    shared: SharedState,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// A member has processed these records, whether or not the broker has learned of it.
    accepted: BTreeSet<Place>,
    /// The time at which a member learned that the record is accepted or rejected.
    confirmed: BTreeMap<Place, Duration>,
    /// The records that a member has rejected, or has got for the last time.
    discardable: BTreeSet<Place>,
    has_redelivered: bool,
    is_calm: bool,
}

impl Ledger {
    pub(super) fn new(simulation: &Simulation, shared: &SharedState) -> Self {
        Self { simulation: simulation.clone(), shared: shared.clone(), state: Mutex::default() }
    }

    pub(super) fn now(&self) -> Duration {
        self.simulation.elapsed()
    }

    /// From now on the members accept all records, so that the group catches up.
    pub(super) fn calm_down(&self) {
        self.state.lock().is_calm = true;
    }

    pub(super) fn is_calm(&self) -> bool {
        self.state.lock().is_calm
    }

    /// Checks a record of a fetch that was sent at `asked`.
    pub(super) fn deliver(&self, place: Place, asked: Duration) {
        let state = self.state.lock();
        let may_return = state.has_redelivered && state.discardable.contains(&place);
        let confirmed = state.confirmed.get(&place).copied().filter(|_| !may_return);
        if let Some(at) = confirmed.filter(|at| *at <= asked) {
            self.shared.report_violation(&format!(
                "the shared record {place:?} is delivered after its acknowledgement at {at:?}"
            ));
        }
    }

    pub(super) fn accept(&self, place: Place) {
        self.state.lock().accepted.insert(place);
    }

    pub(super) fn allow_discard(&self, place: Place) {
        self.state.lock().discardable.insert(place);
    }

    pub(super) fn begin_redelivery(&self) {
        self.state.lock().has_redelivered = true;
    }

    pub(super) fn check_discarded(&self, place: Place) {
        let state = self.state.lock();
        if state.confirmed.contains_key(&place) && !state.discardable.contains(&place) {
            self.shared
                .report_violation(&format!("the accepted shared record {place:?} is listed as discarded"));
        }
    }

    pub(super) fn confirm(&self, place: Place) {
        self.state.lock().confirmed.entry(place).or_insert(self.now());
    }

    /// `ends` has the end of each partition.
    pub(super) fn check_nothing_is_lost(&self, ends: &[i64], dead_letters: &BTreeSet<Place>) {
        let state = self.state.lock();
        let mut all =
            (0..).zip(ends).flat_map(|(partition, end)| (0..*end).map(move |offset| (partition, offset)));
        if let Some(place) =
            all.find(|place| !state.accepted.contains(place) && !dead_letters.contains(place))
        {
            self.shared.report_violation(&format!("the shared record {place:?} is lost"));
        }
        let trace = self.simulation.trace();
        trace.count_reached_times("shared record accepted", state.accepted.len() as u64);
        trace.count_reached_times("dead letter", dead_letters.len() as u64);
    }
}
