//! The voters of the metadata quorum.

use klamm_types::{BrokerId, DirectoryId, Offset, Str};
use std::collections::BTreeMap;

/// Identifies a replica of the metadata log. A new volume is a new replica, which cannot vote for the old one (KIP-853).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaKey {
    pub id: BrokerId,
    /// Directory of the metadata log. Zero if unknown.
    pub directory: DirectoryId,
}

/// Address of a controller listener.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Name of the listener.
    pub listener: Str,
    pub host: Str,
    pub port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    pub key: ReplicaKey,
    pub endpoints: Vec<Endpoint>,
    /// Lowest and highest supported level of `kraft.version`.
    pub kraft_versions: (i16, i16),
}

/// A set of voters. The latest one in the log is effective, even while it is uncommitted (KIP-853).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voters {
    by_id: BTreeMap<BrokerId, Voter>,
}

impl Voters {
    /// All voters, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.by_id.values()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// An empty set means that the quorum is not formed yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    #[must_use]
    pub fn contains(&self, key: ReplicaKey) -> bool {
        self.by_id.get(&key.id).is_some_and(|voter| voter.key == key)
    }

    /// `key` is the only voter.
    #[must_use]
    pub fn is_only(&self, key: ReplicaKey) -> bool {
        self.len() == 1 && self.contains(key)
    }

    #[must_use]
    pub fn get(&self, id: BrokerId) -> Option<&Voter> {
        self.by_id.get(&id)
    }

    /// Adds `voter`, or replaces the one with its id.
    #[must_use]
    pub fn with(&self, voter: Voter) -> Self {
        let mut changed = self.clone();
        changed.by_id.insert(voter.key.id, voter);
        changed
    }

    #[must_use]
    pub fn without(&self, key: ReplicaKey) -> Self {
        self.iter().filter(|voter| voter.key != key).cloned().collect()
    }

    /// Number of voters in a majority.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.len() / 2 + 1
    }
}

impl FromIterator<Voter> for Voters {
    fn from_iter<T: IntoIterator<Item = Voter>>(voters: T) -> Self {
        Self { by_id: voters.into_iter().map(|voter| (voter.key.id, voter)).collect() }
    }
}

/// The voters of a snapshot, and all later changes in the log.
///
/// Invariant: the changes are ordered by offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterHistory {
    base: Voters,
    base_in_log: bool,
    changes: Vec<(Offset, Voters)>,
}

impl VoterHistory {
    /// Voters of a snapshot. `in_log` is false for the snapshot that `format` writes, since its voters are in no log yet.
    #[must_use]
    pub fn new(base: Voters, in_log: bool) -> Self {
        Self { base_in_log: in_log && !base.is_empty(), base, changes: Vec::new() }
    }

    /// Adds a change, whose record is at `offset`.
    pub fn push(&mut self, offset: Offset, voters: Voters) {
        self.changes.push((offset, voters));
    }

    /// The effective voters.
    #[must_use]
    pub fn latest(&self) -> &Voters {
        self.changes.last().map_or(&self.base, |(_, voters)| voters)
    }

    /// The voters according to the records before `end`.
    #[must_use]
    pub fn before(&self, end: Offset) -> &Voters {
        let found = self.changes.iter().rev().find(|(offset, _)| *offset < end);
        found.map_or(&self.base, |(_, voters)| voters)
    }

    /// Like [`VoterHistory::before`], but empty unless the log has named them.
    pub(crate) fn logged_before(&self, end: Offset) -> &Voters {
        static NONE: Voters = Voters { by_id: BTreeMap::new() };
        let is_logged = self.base_in_log || self.changes.iter().any(|(offset, _)| *offset < end);
        if is_logged { self.before(end) } else { &NONE }
    }

    /// Offset of the latest change.
    #[must_use]
    pub fn last_change(&self) -> Option<Offset> {
        self.changes.last().map(|(offset, _)| *offset)
    }

    /// The voters are in the log or in a snapshot of it.
    #[must_use]
    pub fn are_logged(&self) -> bool {
        self.base_in_log || !self.changes.is_empty()
    }

    /// Removes the changes from `end` on.
    pub(crate) fn truncate(&mut self, end: Offset) {
        self.changes.retain(|(offset, _)| *offset < end);
    }

    /// Merges the changes before `end` into the base.
    pub(crate) fn merge_changes_before(&mut self, end: Offset) {
        let base = self.before(end).clone();
        self.base_in_log |= self.changes.iter().any(|(offset, _)| *offset < end);
        self.base = base;
        self.changes.retain(|(offset, _)| *offset >= end);
    }
}
