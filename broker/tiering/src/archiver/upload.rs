//! The steps that upload records from the local log.

use super::Step;
use crate::{
    error::Result,
    local_log::{self, on_leader},
};
use klamm_archive::{Content, Extent, Head, LogView, ObjectBuilder, ObjectName};
use klamm_log::{AbortedIndexState, encode_snapshot};
use klamm_types::{Bytes, Offset};
use std::{ops::Range, time::Duration};
use tokio::sync::{Semaphore, SemaphorePermit};

/// The least memory of an upload, because the size of its records is only estimated.
const READ_BYTES_MIN: usize = 256 << 10;

/// A backlog is uploaded for this long before the head is written. Some stores allow one write a second for each name.
pub(super) const BATCH_FOR: Duration = Duration::from_secs(1);

pub(super) async fn reserve(memory: &Semaphore, bytes: usize) -> SemaphorePermit<'_> {
    memory.acquire_many((bytes >> 10) as u32).await.expect("the semaphore is never closed")
}

impl Step<'_> {
    pub(super) async fn put_content(&mut self, content: Content, producers: Bytes) -> Result<Extent> {
        let world = self.broker.world();
        let (name, now) = (ObjectName::Records(self.log.epoch, world.random_u64()), world.clock.now().wall);
        let mut object = ObjectBuilder::new(name, self.broker.bucket().limits.block_bytes());
        let (extent, parts) =
            world.blocking(move || (object.add(content, producers, now), object.finish())).await;
        self.put(name, parts).await.map(|()| extent)
    }

    /// Uploads one object with the first of `offsets`. Also returns whether compaction has removed some of its records.
    async fn put_local(&mut self, offsets: Range<Offset>) -> Result<(Extent, bool)> {
        let log = LogView { stable: offsets.end, ..self.log.clone() };
        let backlog = log.stable_bytes_from(offsets.start);
        let bytes =
            (2 * backlog).max(READ_BYTES_MIN).min(self.broker.bucket().limits.next_object_bytes(backlog));

        let _memory = reserve(self.memory, bytes).await;
        let content = local_log::content(self.broker, &log, offsets.start, bytes).await?;
        let (end, has_gaps) = (content.end, content.has_gaps());
        let producers =
            on_leader(self.broker, self.log, move |leader| leader.log().producers_before(end)).await?;
        let producers = encode_snapshot(&producers, &AbortedIndexState::default());
        Ok((self.put_content(content, producers.into()).await?, has_gaps))
    }

    pub(super) async fn upload(&mut self, mut head: Head) -> Result<()> {
        // longer than the paced part of a round, which would otherwise cost a head for each object
        let until = self.broker.now().plus((self.broker.bucket().tick / 2).clamp(BATCH_FOR, 5 * BATCH_FOR));
        self.extend(&mut head).await?;

        let mut result = Ok(());
        while result.is_ok() && head.end < self.log.stable && self.broker.now() < until {
            result = self.extend(&mut head).await;
        }
        self.plan_routine_sweep();
        self.write(head).await.and(result)
    }

    async fn extend(&mut self, head: &mut Head) -> Result<()> {
        let epochs = local_log::epochs(self.broker, self.log).await?;
        let (extent, has_gaps) = self.put_local(head.end..self.log.stable).await?;
        head.lacks_tombstones |=
            has_gaps && self.archiver.agenda.may_have_missed_tombstones(head, self.log, extent.uploaded);
        head.append(extent, &epochs);
        if head.end >= self.log.stable {
            head.caught_up = extent.uploaded;
        }
        Ok(())
    }

    /// The head keeps its old extents until the new ones reach as far.
    pub(super) async fn rewrite(&mut self, mut head: Head) -> Result<()> {
        let agenda = &mut self.archiver.agenda;
        agenda.rewritten.retain(|extent| extent.end > self.log.local_start);
        if agenda.rewritten.is_empty() {
            self.archiver.rewriting_for = self.log.compaction_reach;
        }

        let offsets = agenda.rewrite_range(&head, self.log);
        let is_whole = agenda.rewrites_whole_log();
        let next = agenda.rewritten.last().map_or(offsets.start, |last| last.end);
        if next < offsets.end {
            // Before the read: it may get a value, whose tombstone a later step must still find.
            on_leader(self.broker, self.log, move |leader| leader.note_backup_end(next)).await?;

            let end = if is_whole { self.log.stable } else { offsets.end };
            let (extent, has_gaps) = self.put_local(next..end).await?;
            self.archiver.agenda.add_rewritten(extent, has_gaps);
            return Ok(());
        }

        let epochs = local_log::epochs(self.broker, self.log).await?;
        let rewritten = std::mem::take(&mut agenda.rewritten);
        if agenda.repair.take().is_some() {
            self.plan_sweep(); // for the objects of a lost page
        }
        if offsets.is_empty() {
            return Ok(()); // the lost records have left the disk or the head meanwhile
        }

        head.replace(offsets.start, &rewritten, &epochs);
        head.lacks_tombstones &= !is_whole;
        self.change(head, Vec::new()).await?;
        if is_whole {
            self.archiver.agenda.rewritten_for = self.archiver.rewriting_for;
        }
        Ok(())
    }
}
