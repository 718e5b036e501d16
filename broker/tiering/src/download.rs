//! Reads whole objects, for work that needs all their records. That takes one request for each, and leaves the cache to
//! the consumers.

use crate::{
    budget::{Account, Room},
    error::{BucketError, Result},
    reader::Reader,
    store::Store,
};
use klamm_archive::{BadObject, Block, Extent, Footer, Head, Selection};
use klamm_types::{Bytes, Mono, Offset, TopicIdPartition};
use std::{ops::Range, sync::Arc};
use tokio::sync::{mpsc, oneshot};

/// The most objects that are loaded ahead, however small they are.
const AHEAD_MAX: usize = 32;

pub(crate) struct WholeSection {
    pub footer: Footer,
    /// The place of `blocks` in the object.
    position: u64,
    blocks: Bytes,
}

impl WholeSection {
    pub fn memory_bytes(extent: &Extent) -> usize {
        extent.bytes as usize + extent.index_length as usize
    }

    pub async fn load(store: &Store, id: TopicIdPartition, extent: Extent) -> Result<Self> {
        let key = extent.object.key(id);
        let position = extent.index_position.saturating_sub(extent.bytes);
        let mut bytes = store.get(&key, Some(position..extent.index_range().end)).await?.bytes;

        let blocks = bytes.split_to(bytes.len().min((extent.index_position - position) as usize));
        Ok(Self { footer: store.checked(&key, Footer::decode(bytes)).await?, position, blocks })
    }

    pub fn block(&self, block: &Block) -> std::result::Result<Bytes, BadObject> {
        let from = block.position.checked_sub(self.position).ok_or(BadObject::Malformed)?;
        let bytes = self.blocks.get(from as usize..).and_then(|rest| rest.get(..block.length as usize));
        block.check(self.blocks.slice_ref(bytes.ok_or(BadObject::Malformed)?))
    }
}

struct Loaded {
    extent: Extent,
    section: WholeSection,
    _room: Room,
}

/// The loads in the order of their offsets. They end when their receivers are dropped.
type Loads = mpsc::Receiver<Result<oneshot::Receiver<Result<Loaded>>>>;

/// Reads a log from front to back, and loads ahead as far as the budget allows. It holds that memory until it is read or
/// dropped. The loads are tasks of their own, so they go on while the reader waits for its disk.
pub(crate) struct Download {
    reader: Reader,
    pub head: Arc<Head>,
    account: Account,
    /// Nothing is loaded ahead after this time.
    until: Mono,
    loads: Option<Loads>,
    current: Option<Loaded>,
}

impl Download {
    pub fn new(reader: Reader, head: Arc<Head>, account: Account, until: Mono) -> Self {
        Self { reader, head, account, until, loads: None, current: None }
    }

    /// Returns true if a drop would waste a request.
    pub fn has_unread(&self) -> bool {
        self.current.is_some() || self.loads.as_ref().is_some_and(|loads| !loads.is_empty())
    }

    /// Like [`Download::read`], for a partition whose leader may have replaced its objects since the head was read.
    pub async fn read_following(&mut self, offsets: Range<Offset>) -> Result<Selection> {
        match self.read(offsets.clone()).await {
            Err(error) if self.reader.may_retry(&error) => {
                self.account.is_retry = true;
                self.head = self.reader.head().await?;
                self.read(offsets).await
            }
            result => result,
        }
    }

    /// Returns the batches of `offsets` in the block with the first of them.
    pub async fn read(&mut self, offsets: Range<Offset>) -> Result<Selection> {
        if std::mem::take(&mut self.account.is_retry) {
            let extent = self.reader.extent(&self.head, offsets.start).await?;
            return self.reader.read_extent(extent, offsets, usize::MAX).await;
        }

        let loaded = self.take_section(offsets.clone()).await?;
        let end = offsets.end.min(loaded.extent.end);
        let footer = &loaded.section.footer;
        let [block, later @ ..] = footer.blocks_from(offsets.start) else {
            return Ok(Selection { next: end, ..Selection::default() });
        };

        let key = loaded.extent.object.key(self.reader.id);
        let bytes = self.reader.store.checked(&key, loaded.section.block(block)).await?;
        let selection = Selection::of(&bytes, footer, offsets.start..end, usize::MAX);
        if selection.next < end && !later.is_empty() {
            self.current = Some(loaded);
        }
        Ok(selection)
    }

    /// Begins again after an error, and if the reader has not gone on where it was.
    async fn take_section(&mut self, offsets: Range<Offset>) -> Result<Loaded> {
        let fits = |loaded: &Loaded| (loaded.extent.start..loaded.extent.end).contains(&offsets.start);
        if let Some(loaded) = self.current.take().filter(fits) {
            return Ok(loaded);
        }

        if let Some(mut loads) = self.loads.take()
            && let Some(loaded) = next_of(&mut loads).await?.filter(fits)
        {
            self.loads = Some(loads);
            return Ok(loaded);
        }

        let mut loads = self.begin(offsets.clone());
        let loaded = next_of(&mut loads).await?.ok_or(BucketError::Outdated)?;
        self.loads = Some(loads);
        Ok(loaded)
    }

    fn begin(&self, offsets: Range<Offset>) -> Loads {
        let (queue, loads) = mpsc::channel(AHEAD_MAX);
        let (reader, head) = (self.reader.clone(), Arc::clone(&self.head));
        let (account, until) = (self.account.clone(), self.until);

        let task = async move {
            let request_all = async {
                let mut next = offsets.start;
                while next < offsets.end || next == offsets.start {
                    let place = queue.reserve().await.ok()?;
                    let extent = match reader.extent(&head, next).await {
                        Ok(extent) => extent,
                        Err(error) => {
                            place.send(Err(error));
                            break;
                        }
                    };

                    let bytes = WholeSection::memory_bytes(&extent);
                    let room = account.next_room(bytes, until, next == offsets.start).await?;
                    place.send(Ok(start_load(&reader, extent, room)));
                    next = extent.end;
                }
                Some(())
            };
            tokio::select! {
                biased;
                () = queue.closed() => {}
                _ = request_all => {}
            }
        };
        self.reader.store.world.spawn.spawn("bucket download", Box::pin(task));
        loads
    }
}

async fn next_of(loads: &mut Loads) -> Result<Option<Loaded>> {
    let Some(load) = loads.recv().await else { return Ok(None) };
    load?.await.map_err(|_| BucketError::Outdated)?.map(Some)
}

fn start_load(reader: &Reader, extent: Extent, mut room: Room) -> oneshot::Receiver<Result<Loaded>> {
    let (mut send, receive) = oneshot::channel();
    let (store, id) = (Arc::clone(&reader.store), reader.id);

    let task = async move {
        let section = tokio::select! {
            biased;
            () = send.closed() => return,
            section = room.time(WholeSection::load(&store, id, extent)) => section,
        };
        drop(send.send(section.map(|section| Loaded { extent, section, _room: room })));
    };
    reader.store.world.spawn.spawn("bucket read", Box::pin(task));
    receive
}
