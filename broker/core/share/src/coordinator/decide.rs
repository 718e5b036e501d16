//! The operations on one share partition, and the records that they need.

use super::{Stored, records::Record};
use crate::{Progress, mutants, progress::flatten};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::{LeaderEpoch, Offset};

/// The state epoch of a request that is not checked.
const ANY_STATE_EPOCH: i32 = -1;

/// What a coordinator has about a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareState {
    /// The group's epoch at the last initialization.
    pub state_epoch: i32,
    /// The epoch of the last leader that has read the state.
    pub leader_epoch: LeaderEpoch,
    pub progress: Progress,
}

impl Default for ShareState {
    fn default() -> Self {
        Self { state_epoch: 0, leader_epoch: LeaderEpoch(0), progress: Progress::at(Offset::NONE) }
    }
}

/// The part of a request that concerns one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Replaces the state, except for the discarded records before the start offset. With the start offset `NONE` the
    /// leader applies `share.auto.offset.reset`.
    Initialize {
        state_epoch: i32,
        start: Offset,
    },
    /// Returns the state, and fences the leaders of earlier epochs.
    Read {
        leader_epoch: LeaderEpoch,
    },
    Write {
        state_epoch: i32,
        leader_epoch: LeaderEpoch,
        change: Progress,
    },
    Delete,
    /// Returns the state without its batches, and with one joined range of discards for each cause. It may be old.
    Summarize,
}

/// Only [`Operation::Read`] and [`Operation::Summarize`] return more than the default.
pub type Answer = Result<ShareState, Refused>;

impl Operation {
    /// The record that must be committed before the answer. `updates_max` updates may follow a snapshot.
    pub(super) fn decide(
        &self,
        stored: Option<&Stored>,
        updates_max: u32,
    ) -> Result<Option<Record>, Refused> {
        let uninitialized =
            || Refused::new(ErrorCode::InvalidRequest, "the share partition is not initialized");
        match self {
            Self::Initialize { state_epoch, start } => initialize(stored, *state_epoch, *start, updates_max),
            Self::Read { leader_epoch: LeaderEpoch::NONE } => stored.map(|_| None).ok_or_else(uninitialized),
            // Also a leader that reads for the second time causes a record. Its commit proves that no other
            // coordinator has later acknowledgements.
            Self::Read { leader_epoch } => {
                let stored = stored.ok_or_else(uninitialized)?;
                stored.check_leader(*leader_epoch)?;
                Ok(Some(stored.record(*leader_epoch, stored.no_change(), updates_max)))
            }
            Self::Write { state_epoch, leader_epoch, change } => {
                let stored = stored.ok_or_else(uninitialized)?;
                if !mutants::AcceptFormerShareLeader.active() {
                    stored.check_leader(*leader_epoch)?;
                }
                // A later epoch is that of a deleted group with the same id.
                if ![ANY_STATE_EPOCH, stored.state.state_epoch].contains(state_epoch) {
                    return Err(fenced_state());
                }
                stored.write(change, updates_max).map(Some)
            }
            Self::Delete => Ok(Some(Record::Tombstone)),
            Self::Summarize => Ok(None),
        }
    }

    pub(super) fn answer(&self, stored: Option<&Stored>) -> ShareState {
        match (self, stored) {
            (Self::Read { .. }, Some(stored)) => stored.state.clone(),
            (Self::Summarize, Some(stored)) => {
                let Progress { discards, generation, .. } = &stored.state.progress;
                let progress =
                    Progress { discards: discards.summary(), generation: *generation, ..stored.no_change() };
                ShareState { progress, ..stored.state }
            }
            _ => ShareState::default(),
        }
    }
}

fn initialize(
    stored: Option<&Stored>,
    state_epoch: i32,
    start: Offset,
    updates_max: u32,
) -> Result<Option<Record>, Refused> {
    let mut state = ShareState { state_epoch, progress: Progress::at(start), ..ShareState::default() };
    let Some(stored) = stored else { return Ok(Some(Record::Snapshot { snapshot_epoch: 0, state })) };
    if state_epoch != ANY_STATE_EPOCH && state_epoch < stored.state.state_epoch {
        return Err(fenced_state());
    }
    // A repetition may arrive after the group has begun to read. A second reset would lose its progress.
    if (state_epoch, start) == (stored.state.state_epoch, Offset::NONE) {
        return Ok(Some(stored.record(stored.state.leader_epoch, stored.no_change(), updates_max)));
    }
    state.leader_epoch = stored.state.leader_epoch;
    state.progress.discards = stored.state.progress.discards.clone();
    state.progress.discards.retain(Offset(0)..start.max(Offset(0)));
    Ok(Some(Record::Snapshot { snapshot_epoch: stored.snapshot_epoch.wrapping_add(1), state }))
}

fn fenced_state() -> Refused {
    Refused::new(ErrorCode::FencedStateEpoch, "the share partition has been initialized again")
}

impl Stored {
    fn check_leader(&self, epoch: LeaderEpoch) -> Result<(), Refused> {
        if epoch != LeaderEpoch::NONE && epoch < self.state.leader_epoch {
            return Err(Refused::new(
                ErrorCode::FencedLeaderEpoch,
                "a later leader has read the share partition",
            ));
        }
        Ok(())
    }

    fn no_change(&self) -> Progress {
        Progress { finished: self.state.progress.finished, ..Progress::at(self.state.progress.start) }
    }

    /// A late change of an earlier generation would finish or discard records again that are being redelivered. It is
    /// refused and not ignored, so that a leader which still waits for it loads the state.
    fn write(&self, change: &Progress, updates_max: u32) -> Result<Record, Refused> {
        let generation = self.state.progress.generation;
        if (0..generation).contains(&change.generation) {
            return Err(fenced_state());
        }
        if change.is_whole && change.generation > generation {
            let state = ShareState { progress: Progress { is_whole: false, ..change.clone() }, ..self.state };
            return Ok(Record::Snapshot { snapshot_epoch: self.snapshot_epoch.wrapping_add(1), state });
        }
        Ok(self.record(self.state.leader_epoch, self.forward(change), updates_max))
    }

    /// A write that timed out may arrive after its successor. Its start offset must not apply: the batches before the
    /// later one are gone, so their records would be delivered again.
    fn forward(&self, change: &Progress) -> Progress {
        let current = &self.state.progress;
        let newer = if change.start < current.start { current } else { change };
        Progress {
            finished: newer.finished,
            batches: flatten(change.batches.iter(), newer.start),
            discards: change.discards.clone(),
            ..Progress::at(newer.start)
        }
    }

    fn record(&self, leader_epoch: LeaderEpoch, change: Progress, updates_max: u32) -> Record {
        if self.updates < updates_max && !self.is_in_doubt {
            return Record::Update { snapshot_epoch: self.snapshot_epoch, leader_epoch, change };
        }
        let mut state = ShareState { leader_epoch, ..self.state.clone() };
        state.progress.merge(&change);
        Record::Snapshot { snapshot_epoch: self.snapshot_epoch.wrapping_add(1), state }
    }

    pub(super) fn snapshot(&self) -> Record {
        self.record(self.state.leader_epoch, self.no_change(), 0)
    }
}
