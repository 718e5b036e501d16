//! Functions of a shard for log compaction.

use super::{Partition, Shard};
use klamm_storage::{
    CompactedSegment, Compaction, CompactionEnd, CompactionLimits, DirtyPart, Removal, StorageError,
};
use klamm_types::TopicIdPartition;

/// A log with `cleanup.policy=compact`.
#[derive(Clone, Copy, Debug)]
pub struct CompactedLog {
    pub id: TopicIdPartition,
    pub dirty: DirtyPart,
    /// True if the topic's settings require compaction now.
    pub is_due: bool,
}

impl Shard {
    /// Returns the logs with `cleanup.policy=compact`, except those that are being compacted.
    pub fn compacted_logs(&mut self) -> Vec<CompactedLog> {
        let now = self.world.clock.now();
        let check = |(id, partition): (&TopicIdPartition, &mut Partition)| {
            let dirty = partition.log.dirty_part(now).unwrap_or_else(|error| {
                tracing::warn!(partition = %partition.log.name(), %error, "a log cannot be compacted");
                None
            })?;
            Some(CompactedLog { id: *id, dirty, is_due: dirty.is_due(partition.log.config()) })
        };
        self.partitions.iter_mut().filter_map(check).collect()
    }

    /// Starts the compaction of a log. Returns `None` if the log is clean, or not on this broker any more.
    pub fn begin_compaction(
        &mut self,
        id: TopicIdPartition,
        limits: CompactionLimits,
    ) -> Result<Option<Compaction>, StorageError> {
        let now = self.world.clock.now();
        let partition = self.partitions.get_mut(&id);
        partition.map_or(Ok(None), |partition| partition.log.begin_compaction(now, limits))
    }

    /// Replaces segments by their compacted one. Returns `None` if the log is not on this broker any more.
    pub fn replace_segments(
        &mut self,
        id: TopicIdPartition,
        compacted: CompactedSegment,
    ) -> Option<Result<Removal, StorageError>> {
        Some(self.partitions.get_mut(&id)?.log.replace_segments(compacted))
    }

    pub fn end_compaction(&mut self, id: TopicIdPartition, end: &CompactionEnd) {
        if let Some(partition) = self.partitions.get_mut(&id) {
            partition.log.end_compaction(end);
        }
    }
}
