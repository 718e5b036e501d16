//! Replicas with damaged records leave the ISR, so that consumers read from whole ones. They stay while `acks=all` needs
//! them: their other records are as good as before. `docs/internals/repair.md` has the argument.

use super::{Replica, Role};
use crate::{
    Effect,
    leader::{HandOver, Resignation},
};
use klamm_types::{Mono, Offset};
use std::time::Duration;

/// The log start that a damaged follower reports in its fetches. It is below every real one, so no leader adds the
/// follower to the ISR.
pub const DAMAGED_LOG_START: Offset = Offset(-2);

/// The longest pause of producers while a damaged leader waits for its followers and for the controller.
const RESIGNATION_MAX: Duration = Duration::from_secs(2);

impl<T> Replica<T> {
    /// Proposes an ISR without damaged followers, or without this leader. The leader first hands over, so that it has
    /// acknowledged nothing that its successor lacks, also with `acks=1`.
    pub(super) fn handle_damage(&mut self, now: Mono, out: &mut Vec<Effect<T>>) {
        let (end, min_in_sync) = (self.end.log, self.settings.min_in_sync);
        let Role::Leader(leader) = &mut self.role else { return };
        out.extend(leader.in_sync.remove_damaged(min_in_sync).map(Effect::Propose));
        if leader.resignation == Resignation::Possible
            && self.is_damaged
            && leader.in_sync.can_replace_leader(min_in_sync)
        {
            leader.resignation = Resignation::Draining;
            leader.hand_over.get_or_insert(HandOver { until: now.plus(RESIGNATION_MAX), done: false });
        }
        if leader.resignation != Resignation::Draining {
            return;
        }
        if leader.hand_over.is_none() {
            leader.resignation = Resignation::Tried;
        } else if leader.in_sync.all_have(end)
            && let Some(proposal) = leader.in_sync.remove_leader(min_in_sync)
        {
            leader.resignation = Resignation::Tried;
            out.push(Effect::Propose(proposal));
        }
    }
}
