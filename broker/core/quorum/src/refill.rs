//! A voter that starts with an empty log.
//!
//! The initial voters have fixed directory ids, so such a voter may have lost a disk with committed records. Its own
//! log then proves nothing about a candidate's. Until it has caught up, it judges by the logs of all other voters:
//!
//! 1. If it has heard of no records, the cluster is new, and it votes as usual.
//! 2. Otherwise it waits until each other voter has asked for its vote, as all do while there is no leader.
//! 3. It then helps only the longest of their logs, which has each committed record that is left.

use crate::{Quorum, SnapshotId, mutants};
use klamm_types::{BrokerId, LeaderEpoch, Offset};
use std::collections::BTreeMap;

/// The last epoch and the end of each log, from the last vote request of its node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Refill(BTreeMap<BrokerId, (LeaderEpoch, Offset)>);

impl Refill {
    pub fn hear(&mut self, candidate: BrokerId, log: SnapshotId) {
        self.0.insert(candidate, (log.epoch, log.end));
    }
}

impl Quorum {
    /// Returns true from a start with an empty log until this node has caught up, or has founded the cluster.
    #[must_use]
    pub fn is_refilling(&self) -> bool {
        self.refill.is_some()
    }

    /// Returns false if a candidate with this log may lack records that this voter had before its start.
    pub(crate) fn may_elect(&self, log: SnapshotId) -> bool {
        // Of two voters, each has all committed records.
        let Some(Refill(heard)) = self.refill.as_ref().filter(|_| self.voters().len() > 2) else {
            return true;
        };

        let is_new = self.log.end() == Offset(0) && heard.values().all(|(_, end)| *end == Offset(0));
        let mut others = self.voters().iter().map(|voter| voter.key.id).filter(|id| *id != self.me.id);

        is_new
            || others.all(|id| heard.get(&id).is_some_and(|theirs| *theirs <= (log.epoch, log.end)))
            || mutants::VoteWithEmptyLog.active()
    }
}
