//! Copies the records of a restore from its source to the partition's objects.
//!
//! The copy goes backwards, so that the head has no hole. Each round makes several objects side by side. The object
//! storage copies those that it can, and the others pass through the broker.

use super::{Step, copy::join_last, upload::BATCH_FOR};
use crate::{
    budget::{Account, Purpose, Room},
    download::WholeSection,
    error::{BucketError, Result},
    mutants,
    pipeline::Pipeline,
    reader::Reader,
    source::explain,
};
use klamm_archive::{CopyJob, Extent, Head, ObjectName, names, plan_copy};
use klamm_metadata::decide::{Origin, RestoreLoss};
use klamm_types::{Bytes, Mono, Offset};
use klamm_world::When;
use std::{collections::BTreeSet, time::Duration};

/// The most extents of the source in one round.
const EXTENTS_MAX: usize = 128;

/// After a server-side copy has failed, all records pass through the broker for this long.
const REFUSAL_LASTS: Duration = Duration::from_secs(60);

fn memory_bytes(job: &CopyJob) -> usize {
    job.extents.iter().map(WholeSection::memory_bytes).sum()
}

impl Step<'_> {
    pub(super) async fn copy_restored(&mut self, mut head: Head) -> Result<()> {
        let copied_from = head.covered().start;
        if self.log.start >= copied_from {
            return Err(BucketError::Outdated); // the head follows when no restore point holds its start
        }

        let image = self.broker.image();
        let source = self.broker.bucket().source_reader(&image, self.log.id)?;
        let until = self.broker.now().plus(BATCH_FOR);

        let mut result = match self.copy_round(&source, &mut head, until).await {
            Err(error) if source.may_retry(&error) => self.copy_round(&source, &mut head, until).await,
            result => result,
        };
        while result.is_ok() && !head.is_complete() && self.broker.now() < until {
            result = self.copy_round(&source, &mut head, until).await;
        }

        match result {
            // the next step meets an error again
            _ if head.covered().start < copied_from => self.write(head).await,
            Err(BucketError::Expired(_)) => self.give_up_before(copied_from).await,
            result => result.map_err(|error| explain(&image, self.log.id, error)),
        }
    }

    /// The source's own head says that it has deleted these records. The loss is stored before the log start hides it.
    async fn give_up_before(&mut self, end: Offset) -> Result<()> {
        // The history waits for the restore of one topic, so this is damage, which a person must look at.
        let image = self.broker.image();
        if !matches!(Origin::of(&image, self.log.id.topic), Some(Origin::Source { .. })) {
            let error = BucketError::NotCovered { url: self.store.url("").await, offset: self.log.start };
            return Err(explain(&image, self.log.id, error));
        }

        let loss = RestoreLoss { id: self.log.id, offsets: self.log.start..end };
        if !mutants::HideRestoreLoss.active() {
            self.store.put(&names::loss(&loss), vec![Bytes::new()], When::Always).await?;
        }

        self.raise_log_start(end).await
    }

    /// Adds the objects before the first failure to `head`.
    async fn copy_round(&mut self, source: &Reader, head: &mut Head, until: Mono) -> Result<()> {
        let began = self.broker.now();
        let jobs = self.plan_round(source, head).await?;
        let account = self.broker.bucket().budget.account(Purpose::Copy, self.archiver.has_failed);

        let mut copies = Pipeline::new(account.clone(), until);
        let mut begun = 0;
        for job in &jobs {
            let bytes = if job.is_server_side { 0 } else { memory_bytes(job) };
            let Some(room) = copies.room(bytes).await else { break };
            copies.push(self.copy_job(source, job, room, &account));
            begun += 1;
        }
        let (copies, result) = copies.finish().await;
        self.archiver.has_failed = result.is_err();

        // A job whose reads have failed has only its newest records, and then the next one does not reach the head.
        let mut used = 0;
        for (job, extent) in jobs.iter().zip(copies) {
            if job.offsets.end != head.covered().start {
                break;
            }
            self.broker.bucket().copying.rate.lock().add(began, self.broker.now(), extent.bytes);
            head.prepend(extent);
            used += 1;
        }

        let refused_at = *self.broker.bucket().copying.refused_at.lock();
        if used < begun || refused_at >= Some(began) {
            self.plan_sweep();
        }
        result
    }

    async fn plan_round(&self, source: &Reader, head: &Head) -> Result<Vec<CopyJob>> {
        let bucket = self.broker.bucket();
        let theirs = source.head().await?;
        let offsets = head.start.max(theirs.covered().start)..head.covered().start;

        let mut extents = vec![source.extent(&theirs, offsets.end.plus(-1)).await?];
        while let Some(next) = extents.last().map(|last| last.start).filter(|next| *next > offsets.start)
            && extents.len() < EXTENTS_MAX
        {
            extents.push(source.extent(&theirs, next.plus(-1)).await?);
        }

        // A new follower takes its producers from the last object. The leader has none of the source's, so that object
        // is written anew.
        let restored_end = self.log.config.restored.map_or(Offset(0), |restored| restored.end);
        let refused_at = *bucket.copying.refused_at.lock();
        let is_refused = refused_at.is_some_and(|at| self.broker.now().since(at) < REFUSAL_LASTS);

        let mut copyable = BTreeSet::new();
        for extent in &extents {
            let url = source.store.url(&extent.object.key(source.id)).await;
            if !is_refused && extent.end < restored_end && self.store.can_copy(&url).await {
                copyable.insert(extent.start);
            }
        }
        Ok(plan_copy(&extents, &offsets, &bucket.limits, |extent| copyable.contains(&extent.start)))
    }

    async fn copy_job(
        &self,
        source: &Reader,
        job: &CopyJob,
        mut room: Room,
        account: &Account,
    ) -> Result<Extent> {
        if job.is_server_side {
            if let Some(extent) = self.copy_server_side(source, job.extents[0]).await? {
                return Ok(extent);
            }

            drop(room); // it may be the reserve, for which the larger room would wait
            room = account.room(memory_bytes(job)).await;
        }

        let copy = async {
            let joined = join_last(&source.store, source.id, &job.extents, job.offsets.clone(), 1).await?;
            self.put_content(joined.content, Bytes::new()).await
        };
        room.time(copy).await
    }

    /// `None` if the records must pass through the broker after all.
    async fn copy_server_side(&self, source: &Reader, original: Extent) -> Result<Option<Extent>> {
        // A lost head is rebuilt from the footers, so no object may have records that the log was cut before.
        let footer = source.store.footer(source.id, original).await?;
        if footer.blocks.last().is_none_or(|last| last.end != original.end) {
            return Ok(None);
        }

        let world = self.broker.world();
        let object = ObjectName::Records(self.log.epoch, world.random_u64());
        let copy = Extent { object, uploaded: world.clock.now().wall, ..original };
        let url = source.store.url(&original.object.key(source.id)).await;

        // A response is no proof: S3 can fail after its status 200, and Azure can respond before it has finished.
        let copied = async {
            self.store.copy(&url, &object.key(self.log.id)).await?;
            self.store.footer(self.log.id, copy).await
        };
        let cause = match copied.await {
            Ok(found) if found == footer => return Ok(Some(copy)),
            Ok(_) => "the copy differs".to_owned(),
            Err(error) => error.to_string(),
        };

        *self.broker.bucket().copying.refused_at.lock() = Some(self.broker.now());
        tracing::info!(
            target: "klamm_server::bucket::restore",
            cause, "a server-side copy has failed, so the broker copies the records"
        );
        Ok(None)
    }
}
