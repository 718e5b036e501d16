//! The invariants of a classic group. `docs/internals/coordinators.md` argues why they hold.
//!
//! They hold for every record that a coordinator may load, too. So none of them says that the leader of a stable group
//! is one of its members.

use super::{ClassicGroup, State, rebalance::generation_after};
use klamm_types::invariant;

impl ClassicGroup {
    /// Checks the group after an event. `generation` is the one before, or `None` if the log has replaced the group.
    pub(crate) fn check_invariants(&self, generation: Option<i32>) {
        let is_next = |before| self.generation == before || self.generation == generation_after(before);
        invariant("generations_are_consecutive", generation.is_none_or(is_next));
        let members_fit = match self.state {
            State::Empty | State::Dead => self.members.is_empty(),
            State::CompletingRebalance | State::Stable => !self.members.is_empty(),
            // its last member may have left while a client with an assigned member id is still expected
            State::PreparingRebalance => true,
        };
        invariant("members_match_the_state", members_fit);
        invariant(
            "rebalance_has_a_deadline",
            self.join_phase.is_some() == (self.state == State::PreparingRebalance),
        );
        let completes = self.state == State::CompletingRebalance;
        let has_leader = self.leader.as_ref().is_some_and(|leader| self.members.contains_key(leader));
        invariant("a_member_assigns", !completes || has_leader);
        let mut waiting =
            self.members.values().map(|one| if completes { one.awaiting_join } else { one.awaiting_sync });
        invariant("requests_wait_in_their_phase", waiting.all(|waiter| waiter.is_none()));
        let wakes_by = |deadline| self.wake.is_some_and(|wake| wake <= deadline);
        invariant("no_deadline_is_missed", self.next_deadline().is_none_or(wakes_by));
    }
}
