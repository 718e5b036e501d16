//! The steps that upload records: from the local log, or from the source of a restore.

use super::Step;
use crate::{
    error::{BucketError, Result},
    local_log::{self, on_leader},
    reader::Reader,
    store::Store,
    try_all,
};
use klamm_archive::{BadObject, Content, Extent, Footer, Head, ObjectBuilder, ObjectName, Selection};
use klamm_log::{AbortedIndexState, encode_snapshot};
use klamm_types::{Bytes, Offset, TopicIdPartition};
use tokio::sync::{Semaphore, SemaphorePermit};

/// The least memory of an upload, because the size of its records is only estimated.
const READ_BYTES_MIN: usize = 256 << 10;

/// The most extents of the source that are merged into one object.
const MERGED_MAX: usize = 128;

async fn reserve(memory: &Semaphore, bytes: usize) -> SemaphorePermit<'_> {
    memory.acquire_many((bytes >> 10) as u32).await.expect("the semaphore is never closed")
}

impl Step<'_> {
    async fn put_content(&mut self, content: Content, producers: Bytes) -> Result<Extent> {
        let world = self.broker.world();
        let (name, now) = (ObjectName::Records(self.log.epoch, world.random_u64()), world.clock.now().wall);
        let mut object = ObjectBuilder::new(name, self.broker.bucket().limits.block_bytes());
        let (extent, parts) =
            world.blocking(move || (object.add(content, producers, now), object.finish())).await;
        self.put(name, parts).await.map(|()| extent)
    }

    /// Uploads one object from `offset` on. Also returns whether compaction has removed some of its records.
    async fn put_local(&mut self, offset: Offset) -> Result<(Extent, bool)> {
        let object_bytes = self.broker.bucket().limits.object_bytes;
        let bytes = (2 * self.log.stable_bytes_from(offset)).max(READ_BYTES_MIN).min(object_bytes);
        let _memory = reserve(self.memory, bytes).await;
        let content = local_log::content(self.broker, self.log, offset, bytes).await?;
        let (end, has_gaps) = (content.end, content.has_gaps());
        let producers =
            on_leader(self.broker, self.log, move |leader| leader.log().producers_before(end)).await?;
        let producers = encode_snapshot(&producers, &AbortedIndexState::default());
        Ok((self.put_content(content, producers.into()).await?, has_gaps))
    }

    pub(super) async fn upload(&mut self, mut head: Head) -> Result<()> {
        let epochs = local_log::epochs(self.broker, self.log).await?;
        let (extent, has_gaps) = self.put_local(head.end).await?;
        let is_late =
            extent.uploaded.0.saturating_sub(head.caught_up.0) > self.log.config.delete_retention_ms;
        head.lacks_tombstones |= has_gaps && is_late && !head.extents.is_empty();
        head.append(extent, &epochs);
        if head.end >= self.log.stable {
            head.caught_up = extent.uploaded;
        }
        self.plan_routine_sweep();
        self.write_with(head, extent.object).await
    }

    /// The head keeps its old extents until the new ones reach as far.
    pub(super) async fn rewrite(&mut self, mut head: Head) -> Result<()> {
        let (local_start, rewritten) = (self.log.local_start, &mut self.archiver.agenda.rewritten);
        rewritten.retain(|extent| extent.end > local_start);
        let next = rewritten.last().map_or(local_start, |last| last.end);
        if next < head.end {
            let (extent, _) = self.put_local(next).await?;
            self.archiver.agenda.rewritten.push(extent);
            return Ok(());
        }
        let epochs = local_log::epochs(self.broker, self.log).await?;
        head.cut(local_start);
        std::mem::take(&mut self.archiver.agenda.rewritten)
            .into_iter()
            .for_each(|one| head.append(one, &epochs));
        head.lacks_tombstones = false;
        self.write(head).await.map(|()| self.plan_sweep())
    }

    /// Copies backwards, so that the extents of the head have no hole.
    pub(super) async fn copy_restored(&mut self, mut head: Head) -> Result<()> {
        let source = self.broker.bucket().source_reader(self.log.id)?;
        let _memory = reserve(self.memory, self.broker.bucket().limits.object_bytes).await;
        let content = match self.read_restored(&source, &head).await {
            Err(error) if source.may_retry(&error) => self.read_restored(&source, &head).await,
            content => content,
        };
        if let Err(BucketError::Expired(_)) = content {
            return self.raise_log_start(head.covered().start).await; // the retention of the source was faster
        }
        let extent = self.put_content(content?, Bytes::new()).await?;
        head.prepend(extent);
        self.write_with(head, extent.object).await
    }

    async fn read_restored(&self, source: &Reader, head: &Head) -> Result<Content> {
        let (theirs, end) = (source.head().await?, head.covered().start);
        let mut extents = vec![source.extent(&theirs, end.plus(-1)).await?];
        let (first, mut bytes) = (head.start.max(theirs.covered().start), extents[0].bytes);
        while extents[0].start > first && extents.len() < MERGED_MAX {
            let earlier = source.extent(&theirs, extents[0].start.plus(-1)).await?;
            bytes += earlier.bytes;
            if bytes > self.broker.bucket().limits.object_bytes as u64 {
                break;
            }
            extents.insert(0, earlier);
        }
        let id = self.log.id;
        let sections = try_all(extents.iter().map(|extent| read_section(&source.store, id, *extent))).await?;
        let mut content = Content::new(extents[0].start.max(first));
        for (extent, (footer, blocks)) in extents.into_iter().zip(sections) {
            let limit = extent.end.min(end);
            let added =
                blocks.into_iter().try_for_each(|block| add_block(&mut content, &block, &footer, limit));
            source.store.checked(&extent.object.key(id), added).await?;
        }
        Ok(content)
    }
}

/// Reads past the cache, which is for consumers.
async fn read_section(store: &Store, id: TopicIdPartition, extent: Extent) -> Result<(Footer, Vec<Bytes>)> {
    let (key, footer) = (extent.object.key(id), store.footer(id, extent).await?);
    let start = footer.blocks.first().map_or(extent.index_position, |first| first.position);
    let mut all = store.get(&key, Some(start..extent.index_position)).await?.bytes;
    let blocks =
        footer.blocks.iter().map(|block| block.check(all.split_to(all.len().min(block.length as usize))));
    let blocks: std::result::Result<Vec<_>, _> = blocks.collect();
    Ok((footer, store.checked(&key, blocks).await?))
}

fn add_block(
    content: &mut Content,
    block: &Bytes,
    footer: &Footer,
    limit: Offset,
) -> std::result::Result<(), BadObject> {
    loop {
        let selection = Selection::of(block, footer, content.end..limit, usize::MAX);
        if selection.records.is_empty() {
            return Ok(());
        }
        if !content.add(&selection.records, &selection.aborted, limit) {
            return Err(BadObject::Malformed);
        }
    }
}
