//! A leader that cannot serve its partition leaves the ISR, and the controller elects one of the other members. The
//! leader first hands over, so that it has acknowledged nothing that its successor lacks, also with `acks=1`.

use super::{Replica, Role};
use crate::{
    Effect,
    leader::{HandOver, Resignation},
};
use klamm_types::Mono;
use std::time::Duration;

/// The longest pause of producers while a leader waits for its followers and for the controller.
const RESIGNATION_MAX: Duration = Duration::from_secs(2);

impl<T> Replica<T> {
    /// Does nothing if `acks=all` needs this replica.
    pub(super) fn begin_resignation(&mut self, now: Mono) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.resignation == Resignation::Possible
            && leader.in_sync.can_replace_leader(self.settings.min_in_sync)
        {
            leader.resignation = Resignation::Draining;
            leader.hand_over.get_or_insert(HandOver { until: now.plus(RESIGNATION_MAX), done: false });
        }
    }

    /// Proposes an ISR without this leader, once its followers have all records.
    pub(super) fn continue_resignation(&mut self, out: &mut Vec<Effect<T>>) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.resignation != Resignation::Draining {
            return;
        }

        if leader.hand_over.is_none() {
            leader.resignation = Resignation::Tried;
        } else if leader.in_sync.all_have(self.end.log)
            && let Some(proposal) = leader.in_sync.remove_leader(self.settings.min_in_sync)
        {
            leader.resignation = Resignation::Tried;
            out.push(Effect::Propose(proposal));
        }
    }
}
