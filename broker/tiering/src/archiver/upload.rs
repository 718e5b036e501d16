//! The steps that upload records from the local log.

use super::Step;
use crate::{
    budget::Purpose,
    error::Result,
    local_log::{self, on_leader},
    pipeline::Pipeline,
};
use klamm_archive::{Content, Extent, Head, LogView, ObjectBuilder, ObjectName};
use klamm_log::{AbortedIndexState, encode_snapshot};
use klamm_types::{Bytes, Mono, Offset, invariant};
use std::{ops::Range, time::Duration};

/// The least memory of an upload, because the size of its records is only estimated.
const READ_BYTES_MIN: usize = 256 << 10;

/// A backlog is uploaded for this long before the head is written. Some stores allow one write a second for each name.
pub(super) const BATCH_FOR: Duration = Duration::from_secs(1);

/// The objects of a step, as far as they follow each other.
struct Uploaded {
    /// Each with true if compaction has removed some of its records.
    extents: Vec<(Extent, bool)>,
    result: Result<()>,
}

impl Step<'_> {
    pub(super) async fn put_content(&self, content: Content, producers: Bytes) -> Result<Extent> {
        let world = self.broker.world();
        let (name, now) = (ObjectName::Records(self.log.epoch, world.random_u64()), world.clock.now().wall);
        let mut object = ObjectBuilder::new(name, self.broker.bucket().limits.block_bytes());
        let (extent, parts) =
            world.blocking(move || (object.add(content, producers, now), object.finish())).await;
        self.put(name, parts).await.map(|()| extent)
    }

    /// Reads the records of one object from `offset` on, and the producers at their end.
    async fn read_object(&self, log: &LogView, offset: Offset, bytes: usize) -> Result<(Content, Bytes)> {
        let content = local_log::content(self.broker, log, offset, bytes).await?;
        let end = content.end;
        let producers = on_leader(self.broker, log, move |leader| leader.log().producers_before(end)).await?;

        Ok((content, encode_snapshot(&producers, &AbortedIndexState::default()).into()))
    }

    /// Uploads `offsets`, or the first of them if the time is over. The last object may reach up to `limit`.
    ///
    /// Only its read shows where an object ends. So the reads follow each other, and the puts overlap.
    async fn put_local(&mut self, offsets: Range<Offset>, limit: Offset, until: Mono) -> Uploaded {
        let (step, bucket) = (&*self, self.broker.bucket());
        let log = LogView { stable: limit, ..self.log.clone() };
        let mut puts = Pipeline::new(bucket.budget.account(Purpose::Upload, self.archiver.has_failed), until);

        let (mut next, mut begun) = (offsets.start, 0);
        while next < offsets.end {
            let backlog = log.stable_bytes_from(next);
            let bytes = (2 * backlog).max(READ_BYTES_MIN).min(bucket.limits.next_object_bytes(backlog));
            let Some(mut room) = puts.room(bytes).await else { break };
            let Some((content, producers)) = puts.prepare(step.read_object(&log, next, bytes)).await else {
                break;
            };

            room.shrink_to(content.bytes);
            (next, begun) = (content.end, begun + 1);
            puts.push(async move {
                let has_gaps = content.has_gaps();
                Ok((room.time(step.put_content(content, producers)).await?, has_gaps))
            });
        }

        let (extents, result) = puts.finish().await;
        let mut ends = [offsets.start].into_iter().chain(extents.iter().map(|(extent, _)| extent.end));
        invariant("uploads_leave_no_hole", extents.iter().all(|(one, _)| ends.next() == Some(one.start)));
        self.archiver.has_failed = result.is_err();
        if extents.len() < begun {
            self.plan_sweep();
        }
        Uploaded { extents, result }
    }

    pub(super) async fn upload(&mut self, mut head: Head) -> Result<()> {
        // longer than the paced part of a round, which would otherwise cost a head for each object
        let until = self.broker.now().plus((self.broker.bucket().tick / 2).clamp(BATCH_FOR, 5 * BATCH_FOR));
        let stable = self.log.stable;
        let epochs = local_log::epochs(self.broker, self.log).await?;
        let Uploaded { extents, result } = self.put_local(head.end..stable, stable, until).await;
        if extents.is_empty() {
            return result;
        }

        for (extent, has_gaps) in extents {
            head.lacks_tombstones |=
                has_gaps && self.archiver.agenda.may_have_missed_tombstones(&head, self.log, extent.uploaded);
            head.append(extent, &epochs);
            if head.end >= stable {
                head.caught_up = extent.uploaded;
            }
        }
        self.plan_routine_sweep();
        self.write(head).await.and(result)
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

            let limit = if is_whole { self.log.stable } else { offsets.end };
            let until = self.broker.now().plus(BATCH_FOR);
            let uploaded = self.put_local(next..offsets.end, limit, until).await;
            self.archiver.agenda.add_rewritten(&uploaded.extents);
            return uploaded.result;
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
