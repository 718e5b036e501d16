//! The logs of the coordinators, as they were in the restore point of a topic.

use crate::{
    Host,
    error::{BucketError, Result},
    reads::READ_AHEAD_BLOCKS,
    source::Source,
    status::Task,
};
use klamm_metadata::decide::{BackupTopic, is_internal};
use klamm_types::{Bytes, Offset, PartitionIndex, TopicId, TopicIdPartition};
use std::sync::Arc;

pub struct SavedLogs {
    /// The id that the restored topic has in these logs.
    pub former: TopicId,
    source: Arc<Source>,
    internal: Vec<BackupTopic>,
}

impl SavedLogs {
    /// # Errors
    /// Those of the bucket.
    pub async fn open(broker: &dyn Host, topic: TopicId) -> Result<Self> {
        let first = TopicIdPartition { topic, partition: PartitionIndex(0) };
        let (source, former) = broker.bucket().origin_of(&broker.image(), first)?;

        let mut internal = source.backup().await?.topics;
        internal.retain(|topic| is_internal(&topic.name));
        Ok(Self { former: former.topic, source, internal })
    }

    /// `None` if the internal topic did not exist yet.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&BackupTopic> {
        self.internal.iter().find(|topic| topic.name == name)
    }

    /// Returns some batches from `offset` on, and the offset for the next call. `None` at the end of the log.
    ///
    /// # Errors
    /// Those of the bucket.
    pub async fn read(
        &self,
        broker: &dyn Host,
        id: TopicIdPartition,
        offset: Offset,
    ) -> Result<Option<(Bytes, Offset)>> {
        let point = self.source.content().await?;
        let Some(mark) = point.and_then(|point| point.marks.get(&id)) else { return Ok(None) };
        let offsets = offset.max(mark.start)..mark.end;
        if offsets.is_empty() {
            return Ok(None);
        }

        let reader = broker.bucket().reader_of(Arc::clone(&self.source), id);
        let selection = reader.read(offsets, usize::MAX).await?;
        reader.read_ahead(selection.next..mark.end, READ_AHEAD_BLOCKS / 2);

        self.source.check_is_kept().await?;
        Ok(Some((selection.records, selection.next)))
    }
}

/// Shows in the status of the bucket why groups still lack their offsets, or ends that.
pub fn report_group_restore(broker: &dyn Host, problem: Option<String>) {
    broker
        .bucket()
        .status
        .report(Task::Groups, problem.map_or(Ok(()), |text| Err(BucketError::Refused(text))));
}
