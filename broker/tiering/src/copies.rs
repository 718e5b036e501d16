//! The bucket's copy of records that a replica cannot read any more. The checksums of its blocks are checked here. The
//! repair decides whether they are the records of its log.

use crate::{
    Host, LANES,
    cache::Key,
    claim,
    error::{BucketError, Result, if_present},
    history, ownership,
    reader::Reader,
    run_all,
    store::Store,
};
use klamm_archive::{Extent, Journal, Piece};
use klamm_metadata::decide::History;
use klamm_types::{Bytes, Offset, TopicIdPartition};
use klamm_world::ListedObject;
use std::{cmp::Reverse, ops::Range, sync::Arc};

/// The newest journal objects that are searched: those of an hour, with three brokers and the defaults.
const JOURNALS_MAX: usize = 1024;

/// The expected size of the index of a journal object.
const INDEX_BYTES: usize = 64 << 10;

/// Returns the first batches of `offsets`, until they have `bytes_min` or the bucket provides no more.
pub async fn read_copy(
    broker: &dyn Host,
    id: TopicIdPartition,
    offsets: Range<Offset>,
    bytes_min: usize,
) -> Bytes {
    let mut batches = Vec::new();
    if broker.bucket().own.is_some()
        && let Err(error) = collect(broker, id, offsets, bytes_min, &mut batches).await
    {
        tracing::warn!(target: "klamm_server::bucket::copies", %error, "a repair cannot read the bucket");
    }
    batches.into()
}

async fn collect(
    broker: &dyn Host,
    id: TopicIdPartition,
    mut offsets: Range<Offset>,
    bytes_min: usize,
    batches: &mut Vec<u8>,
) -> Result<()> {
    let reader = broker.bucket().own_reader(id)?;
    // a restored cluster has the same ids of topics, and equal epochs prove nothing across clusters
    claim::check(broker, &reader.store).await?;
    let is_ours = !ownership::check(broker, &reader.store).await?.needs_term;
    let term = History::checked(&broker.image())?.term;
    let head = if_present(reader.fresh_head().await)?;
    if !is_ours || head.as_ref().is_some_and(|head| head.term() != term) {
        return Ok(());
    }

    while !offsets.is_empty() && batches.len() < bytes_min {
        let extent = match head.as_ref().filter(|head| head.covered().contains(&offsets.start)) {
            Some(head) => Some(reader.extent(head, offsets.start).await?),
            None => find_in_journal(broker, &reader, id, offsets.start).await?,
        };
        let Some(extent) = extent else { break };

        let selection = reader.read_extent(extent, offsets.clone(), usize::MAX).await?;
        batches.extend_from_slice(&selection.records);
        offsets.start = selection.next;
    }
    Ok(())
}

/// Waiting for the head would not help: a leader cannot upload past its damage.
async fn find_in_journal(
    broker: &dyn Host,
    reader: &Reader,
    id: TopicIdPartition,
    offset: Offset,
) -> Result<Option<Extent>> {
    let first_period = history::last_entry(&reader.store).await?.map_or(0, |last| last.needed_period);
    let mut objects = history::journals(&reader.store, first_period).await?;
    objects.sort_by_key(|object| Reverse(object.modified_ms));
    objects.truncate(JOURNALS_MAX);

    // a damaged object must not hide the others
    let mut outcome = Ok(None);
    for step in objects.chunks(LANES) {
        let indexes = run_all(step.iter().map(|object| index_of(broker, &reader.store, object))).await;
        let pieces = indexes.iter().flatten().flat_map(|index| &index.pieces);
        let fitting =
            pieces.filter(|piece| piece.id == id && (piece.extent.start..piece.extent.end).contains(&offset));
        if let Some(piece) = fitting.max_by_key(|piece| piece.writer) {
            return Ok(Some(piece.extent));
        }
        if let Some(error) = indexes.into_iter().find_map(|index| if_present(index).err()) {
            if matches!(error, BucketError::Unavailable(_)) {
                return Err(error);
            }
            outcome = Err(error);
        }
    }
    outcome
}

/// Reads through the cache, because a repair without success asks again and again.
async fn index_of(broker: &dyn Host, store: &Arc<Store>, object: &ListedObject) -> Result<Arc<Journal>> {
    // no block or footer begins there
    let key = Key { is_source: false, object: object.key.clone(), position: u64::MAX };
    let store = Arc::clone(store);
    let object = object.clone();
    let load = async move {
        let index = store.journal(&object).await?;
        let bytes = 2 * size_of::<Piece>() * index.pieces.len();
        Ok((index, bytes))
    };
    broker.bucket().cache.get(key, INDEX_BYTES, Box::pin(load)).await
}
