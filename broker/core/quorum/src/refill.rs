//! A voter that starts with an empty log.
//!
//! The initial voters have fixed directory ids, so such a voter may have lost a disk with committed records. Its own
//! log then proves nothing about a candidate's. Until it has caught up, also across restarts, it judges by the logs of
//! all other voters:
//!
//! 1. It waits until each of them has asked for its vote, as all do while there is no leader.
//! 2. It then helps only the longest of their logs, which has each committed record that is left.
//!
//! So only all voters together found a cluster. A majority of empty logs could be a majority of lost disks.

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
    /// Returns the voters for whose logs this voter waits, before it helps to elect a leader.
    #[must_use]
    pub fn awaited_voters(&self) -> Vec<BrokerId> {
        let unheard = self.other_logs().filter(|(_, log)| log.is_none() && self.is_voter());
        unheard.map(|(id, _)| id).collect()
    }

    /// Returns false if a candidate with this log may lack records that this voter had before its start.
    pub(crate) fn may_elect(&self, log: SnapshotId) -> bool {
        self.other_logs().all(|(_, theirs)| theirs.is_some_and(|theirs| theirs <= (log.epoch, log.end)))
            || mutants::VoteWithEmptyLog.active()
    }

    /// Is empty if this voter can judge by its own log. Of two voters, each has all committed records.
    fn other_logs(&self) -> impl Iterator<Item = (BrokerId, Option<(LeaderEpoch, Offset)>)> {
        let refill = self.refill.iter().filter(|_| self.voters().len() > 2);

        refill.flat_map(|Refill(heard)| {
            let others = self.voters().iter().map(|voter| voter.key.id).filter(|id| *id != self.me.id);
            others.map(|id| (id, heard.get(&id).copied()))
        })
    }
}
