//! The offsets of one group, committed and in progress.
//!
//! Only committed offsets are shown. Offsets in progress and those of open transactions can be deleted, too.

mod commit;
mod copy;
mod delete;
mod expire;
mod fetch;
mod stable;
mod transactions;
pub(crate) use commit::error_response as commit_error_response;
pub use copy::{CopyResponse, CopyResult, OwnOffsets, SourceOffset, SourceOffsets};
pub(crate) use delete::error_response as delete_error_response;
pub(crate) use expire::Logs;
pub(crate) use fetch::{error_response as fetch_error_response, fetch, is_of_topic};
pub(crate) use stable::DeferredFetches;
pub(crate) use transactions::OpenTransactions;

use klamm_types::{Offset, ProducerId, Str, Uuid, Wall};
use std::collections::BTreeMap;
use transactions::OpenOffset;

/// The committed offset of a group for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// Offset of the next record to read.
    pub offset: Offset,
    /// Leader epoch of the record before it (KIP-320). −1 if the client did not send one.
    pub leader_epoch: i32,
    /// Text that the client stores with the offset.
    pub metadata: Str,
    pub committed_at: Wall,
    /// Expiry time that an old client (versions 2 to 4) has set.
    pub expires_at: Option<Wall>,
    /// Zero if unknown.
    pub topic_id: Uuid,
    /// It tells a group that was used briefly from a service. `None` if Kafka or an earlier version has created it.
    pub group_created_at: Option<Wall>,
    /// For a topic that a standby mirrors: the last offset that the group has got from the source.
    pub source_offset: Option<Offset>,
    /// The standby has written it, and no client of this cluster.
    pub is_copy: bool,
}

/// A change of the offset of one partition. `None` deletes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OffsetChange {
    pub(crate) topic: Str,
    pub(crate) partition: i32,
    pub(crate) offset: Option<CommittedOffset>,
}

#[derive(Debug, Default)]
struct Slot {
    committed: Option<CommittedOffset>,
    /// Number of changes in progress.
    pending: u32,
    /// In the order of the log.
    open: Vec<OpenOffset>,
}

#[derive(Debug, Default)]
pub(crate) struct Offsets {
    topics: BTreeMap<Str, BTreeMap<i32, Slot>>,
}

impl Offsets {
    pub(crate) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.topics.get(topic)?.get(&partition)?.committed.as_ref()
    }

    /// The partition has a committed offset or a change in progress.
    pub(crate) fn knows(&self, topic: &str, partition: i32) -> bool {
        self.topics.get(topic).is_some_and(|partitions| partitions.contains_key(&partition))
    }

    fn is_pending(&self, topic: &str, partition: i32) -> bool {
        self.topics
            .get(topic)
            .and_then(|partitions| partitions.get(&partition))
            .is_some_and(|slot| slot.pending > 0)
    }

    pub(crate) fn is_changing(&self, topic: &str) -> bool {
        self.topics.get(topic).is_some_and(|partitions| partitions.values().any(|slot| slot.pending > 0))
    }

    /// All committed offsets, ordered by topic and partition.
    pub(crate) fn committed(&self) -> impl Iterator<Item = (&Str, i32, &CommittedOffset)> {
        self.slots().filter_map(|(topic, partition, slot)| Some((topic, partition, slot.committed.as_ref()?)))
    }

    /// Number of committed offsets.
    pub(crate) fn count(&self) -> u64 {
        self.committed().count() as u64
    }

    /// All partitions with a committed offset or a change in progress.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = (&Str, i32)> {
        self.slots().map(|(topic, partition, _)| (topic, partition))
    }

    fn slots(&self) -> impl Iterator<Item = (&Str, i32, &Slot)> {
        self.topics.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(partition, slot)| (topic, *partition, slot))
        })
    }

    /// Adds changes in progress.
    pub(crate) fn begin(&mut self, changes: &[OffsetChange]) {
        for change in changes {
            let partitions = self.topics.entry(change.topic.clone()).or_default();
            partitions.entry(change.partition).or_default().pending += 1;
        }
    }

    /// Applies committed changes, which may belong to the transaction of a producer.
    pub(crate) fn commit(&mut self, producer: Option<ProducerId>, changes: Vec<OffsetChange>) {
        for OffsetChange { topic, partition, offset } in changes {
            self.change(&topic, partition, |slot| {
                slot.pending = slot.pending.saturating_sub(1);
                slot.apply(producer, offset);
            });
        }
    }

    /// Drops failed changes.
    pub(crate) fn abandon(&mut self, changes: Vec<OffsetChange>) {
        for change in changes {
            self.change(&change.topic, change.partition, |slot| {
                slot.pending = slot.pending.saturating_sub(1)
            });
        }
    }

    /// Changes a slot if it exists, and removes it if nothing is left in it.
    fn change(&mut self, topic: &Str, partition: i32, change: impl FnOnce(&mut Slot)) {
        let Some(partitions) = self.topics.get_mut(topic) else { return };
        if let Some(slot) = partitions.get_mut(&partition) {
            change(slot);
            if slot.pending == 0 && slot.committed.is_none() && slot.open.is_empty() {
                partitions.remove(&partition);
            }
        }
        if partitions.is_empty() {
            self.topics.remove(topic);
        }
    }

    /// Applies a change from the log.
    pub(crate) fn replay(&mut self, producer: Option<ProducerId>, change: OffsetChange) {
        let changes = vec![change];
        self.begin(&changes);
        self.commit(producer, changes);
    }
}
