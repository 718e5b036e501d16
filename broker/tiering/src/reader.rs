//! Reads one partition in one bucket, through the cache.

mod cursors;
mod section;
#[cfg(test)]
mod tests;

pub(super) use cursors::Cursors;

use super::{
    Bucket,
    cache::{Cache, Key},
    error::{BucketError, Result},
    source::Source,
    store::Store,
};
use cursors::Window;
use klamm_archive::{Block, Extent, Footer, Head, Page, Selection, first_record_at, names};
use klamm_metadata::Image;
use klamm_partition::TimestampAndOffset;
use klamm_types::{Bytes, Offset, TopicIdPartition, Wall};
use klamm_world::BoxFuture;
use section::Section;
use std::{ops::Range, sync::Arc, time::Duration};

/// A cached head that does not lead to the records is read again, but not more often than this.
pub(super) const HEAD_AGE_MIN: Duration = Duration::from_millis(500);

/// The expected size of a head.
const HEAD_BYTES: usize = 16 << 10;

#[derive(Clone)]
pub(super) struct Reader {
    pub id: TopicIdPartition,
    pub store: Arc<Store>,
    source: Option<Arc<Source>>,
    cache: Arc<Cache>,
}

impl Bucket {
    pub(super) fn own_reader(&self, id: TopicIdPartition) -> Result<Reader> {
        let store =
            self.own.clone().ok_or_else(|| BucketError::Refused("klamm.bucket.url is not set".to_owned()))?;
        Ok(Reader { id, store, source: None, cache: Arc::clone(&self.cache) })
    }

    pub(super) fn source_reader(&self, image: &Image, id: TopicIdPartition) -> Result<Reader> {
        let (source, id) = self.origin_of(image, id)?;
        Ok(self.reader_of(source, id))
    }

    pub(super) fn reader_of(&self, source: Arc<Source>, id: TopicIdPartition) -> Reader {
        Reader { id, store: Arc::clone(&source.store), source: Some(source), cache: Arc::clone(&self.cache) }
    }
}

impl Reader {
    fn key(&self, object: String, position: u64) -> Key {
        Key { is_source: self.source.is_some(), object, position }
    }

    /// One partition can be restored from several points at once.
    fn head_key(&self) -> Key {
        let point = self.source.as_ref().and_then(|source| source.point);
        self.key(names::head(self.id), point.map_or(0, |point| point.sampled))
    }

    pub async fn head(&self) -> Result<Arc<Head>> {
        let Self { id, store, source, .. } = self.clone();
        let load = async move {
            let head = match source {
                Some(source) => source.head(id).await?,
                None => store.head(id).await?.map(|(head, _)| head),
            };
            let Some(head) = head else {
                return Err(BucketError::Missing(store.url(&names::head(id)).await));
            };
            let bytes = size_of_val(&head.extents[..]);
            Ok((head, bytes))
        };
        self.cache.get(self.head_key(), HEAD_BYTES, Box::pin(load)).await
    }

    /// Returns false if the cached head is younger than `age`, and stays.
    pub fn forget_head(&self, age: Duration) -> bool {
        self.cache.forget(&self.head_key(), age)
    }

    /// Reads the head from the store. Later reads use no older one.
    pub async fn fresh_head(&self) -> Result<Arc<Head>> {
        self.forget_head(Duration::ZERO);
        self.head().await
    }

    async fn page(&self, extent: Extent) -> Result<Arc<Page>> {
        let (store, id, bytes) = (Arc::clone(&self.store), self.id, extent.index_length as usize);
        let load = async move { Ok((store.page(id, extent).await?, bytes)) };
        self.cache.get(self.key(extent.object.key(id), extent.index_position), bytes, Box::pin(load)).await
    }

    fn load_section(&self, extent: Extent) -> (Key, BoxFuture<'static, Result<(Section, usize)>>) {
        let Self { id, store, .. } = self.clone();
        let load =
            async move { Ok((Section::load(&store, id, extent).await?, Section::memory_bytes(extent))) };
        (self.key(extent.object.key(id), extent.index_position), Box::pin(load))
    }

    async fn section(&self, extent: Extent) -> Result<Arc<Section>> {
        let (key, load) = self.load_section(extent);
        self.cache.get(key, Section::memory_bytes(extent), load).await
    }

    pub async fn footer(&self, extent: Extent) -> Result<Arc<Footer>> {
        Ok(Arc::clone(&self.section(extent).await?.footer))
    }

    fn load_block(&self, extent: Extent, block: Block) -> (Key, BoxFuture<'static, Result<(Bytes, usize)>>) {
        let (store, object) = (Arc::clone(&self.store), extent.object.key(self.id));
        let key = self.key(object.clone(), block.position);
        let load = async move {
            let bytes = store.get(&object, Some(block.range())).await?.bytes;
            Ok((store.checked(&object, block.check(bytes)).await?, block.length as usize))
        };
        (key, Box::pin(load))
    }

    async fn block(&self, extent: Extent, block: Block) -> Result<Bytes> {
        let (key, load) = self.load_block(extent, block);
        Ok(Bytes::clone(&*self.cache.get(key, block.length as usize, load).await?))
    }

    /// The first extent with records from `offset` on and with a timestamp of at least `time`. It is no page.
    async fn find_extent(&self, head: &Head, offset: Offset, time: Wall) -> Result<Option<Extent>> {
        if offset < head.start {
            return Err(BucketError::Expired(head.start));
        }
        if !head.covered().contains(&offset) {
            return Err(BucketError::NotCovered { url: self.store.url(&names::head(self.id)).await, offset });
        }
        let fits = |extent: &Extent| extent.end > offset && extent.max_timestamp >= time;
        for extent in head.extents_from(offset) {
            if fits(extent) && !extent.is_page() {
                return Ok(Some(*extent));
            }
            if fits(extent) {
                let page = self.page(*extent).await?;
                if let Some(found) = page.within(extent).find(fits) {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    /// The extent with `offset`.
    pub async fn extent(&self, head: &Head, offset: Offset) -> Result<Extent> {
        match self.find_extent(head, offset, Wall(i64::MIN)).await? {
            Some(extent) => Ok(extent),
            None => Err(BucketError::NotCovered { url: self.store.url(&names::head(self.id)).await, offset }),
        }
    }

    /// Returns true if the head may have changed in a way that mends the error, and will be read again.
    pub fn may_retry(&self, error: &BucketError) -> bool {
        matches!(error, BucketError::Missing(_) | BucketError::NotCovered { .. })
            && self.forget_head(HEAD_AGE_MIN)
    }

    /// Reads from the block with the first of `offsets`.
    pub async fn read(&self, offsets: Range<Offset>, bytes_max: usize) -> Result<Selection> {
        match self.read_once(offsets.clone(), bytes_max).await {
            Err(error) if self.may_retry(&error) => self.read_once(offsets, bytes_max).await,
            result => result,
        }
    }

    async fn read_once(&self, offsets: Range<Offset>, bytes_max: usize) -> Result<Selection> {
        let extent = self.extent(&*self.head().await?, offsets.start).await?;
        self.read_extent(extent, offsets, bytes_max).await
    }

    /// Like [`Reader::read`], for an extent that has the first of `offsets`.
    pub async fn read_extent(
        &self,
        extent: Extent,
        offsets: Range<Offset>,
        bytes_max: usize,
    ) -> Result<Selection> {
        let section = self.section(extent).await?;
        let end = offsets.end.min(extent.end);
        let Some(&block) = section.footer.blocks_from(offsets.start).first() else {
            return Ok(Selection { next: end, ..Selection::default() });
        };
        let (bytes, cached_at) = match section.block(block) {
            Some(bytes) => (bytes, extent.index_position),
            None => (self.block(extent, block).await?, block.position),
        };
        let selection = Selection::of(&bytes, &section.footer, offsets.start..end, bytes_max);

        let key = self.key(extent.object.key(self.id), cached_at);
        let now = self.store.world.clock.now().mono;
        let left = self.cache.cursors.lock().advance(self.id, offsets.start..selection.next, key, now);
        if let Some(left) = left {
            self.cache.mark_spent(&left);
        }
        Ok(selection)
    }

    /// Starts to load the first records of `offsets`, after a read that has ended there: up to the size of `blocks`
    /// full blocks. The read that needs them reports their errors.
    pub fn read_ahead(&self, offsets: Range<Offset>, blocks: usize) {
        let reader = self.clone();
        let task = async move { drop(reader.prefetch(offsets, blocks).await) };
        self.store.world.spawn.spawn("read ahead", Box::pin(task));
    }

    async fn prefetch(&self, offsets: Range<Offset>, blocks: usize) -> Result<()> {
        // a task that begins late would load the blocks again that the reader has left behind
        let Some(mut window) = self.cache.cursors.lock().window(self.id, offsets.start, blocks) else {
            return Ok(());
        };

        for extent in self.prefetch_sections(offsets.clone(), window).await? {
            let section = self.section(extent).await?;
            for &block in section.footer.blocks_from(offsets.start.max(extent.start)) {
                if !window.take(block.length.into()) {
                    return Ok(());
                }
                if section.block(block).is_none() {
                    let (key, load) = self.load_block(extent, block);
                    self.cache.prefetch(key, block.length as usize, load);
                }
                if block.end >= offsets.end.min(extent.end) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Starts to load the sections that the window may reach, side by side. Returns their extents.
    async fn prefetch_sections(&self, offsets: Range<Offset>, mut window: Window) -> Result<Vec<Extent>> {
        let head = self.head().await?;
        let mut extents = Vec::new();
        let mut next = offsets.start;
        while next < offsets.end.min(head.end) {
            let extent = self.extent(&head, next).await?;
            let (key, load) = self.load_section(extent);
            self.cache.prefetch(key, Section::memory_bytes(extent), load);

            // the reader may be at the very end of the first extent
            let bytes = if extents.is_empty() { 0 } else { extent.bytes + u64::from(extent.index_length) };
            extents.push(extent);
            next = extent.end;
            if !window.take(bytes) {
                break;
            }
        }
        Ok(extents)
    }

    /// The first record within `offsets` whose timestamp is at least `time`.
    pub async fn search(&self, mut offsets: Range<Offset>, time: Wall) -> Result<Option<TimestampAndOffset>> {
        let head = self.head().await?;
        offsets.start = offsets.start.max(head.start);
        if head.end < offsets.end {
            return Err(BucketError::NotCovered {
                url: self.store.url(&names::head(self.id)).await,
                offset: head.end,
            });
        }
        while !offsets.is_empty() {
            let extent = self.find_extent(&head, offsets.start, time).await?;
            let Some(extent) = extent.filter(|extent| extent.start < offsets.end) else { break };
            let within = offsets.start.max(extent.start)..offsets.end.min(extent.end);
            for block in self.footer(extent).await?.blocks_from(within.start).to_vec() {
                if block.max_timestamp < time {
                    continue;
                }
                let (bytes, within) = (self.block(extent, block).await?, within.clone());
                let found = self.store.world.blocking(move || first_record_at(bytes, time, within)).await;
                if let Some((timestamp, offset, epoch)) = found {
                    return Ok(Some(TimestampAndOffset { timestamp, offset, epoch }));
                }
            }
            offsets.start = extent.end;
        }
        Ok(None)
    }
}
