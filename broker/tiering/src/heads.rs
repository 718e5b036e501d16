//! Finds what the folder of a partition has, if its head may be lost or older.

use crate::{
    error::{BucketError, Result, if_present},
    store::Store,
    until_error,
};
use klamm_archive::{Change, Extent, Footer, Head, Journal, ObjectName, names};
use klamm_records::NO_TIMESTAMP;
use klamm_types::{Buf, Offset, TopicIdPartition, Wall};
use klamm_world::ListedObject;
use std::collections::BTreeMap;

pub(super) async fn change(store: &Store, id: TopicIdPartition, generation: u64) -> Result<Option<Change>> {
    if_present(store.read(&names::change(id, generation), Change::decode).await)
}

/// Returns `found`, or the result of the newest change if that is later, and the generations of all changes.
///
/// The head is also behind a change whose leader has stopped between its two writes. The second one could still arrive,
/// so it is right to take it.
pub(super) async fn newest(
    store: &Store,
    id: TopicIdPartition,
    found: Option<Head>,
) -> Result<(Option<Head>, Vec<u64>)> {
    let generations = store.numbers(&names::changes(id), "change").await?;
    let Some(&last) =
        generations.last().filter(|last| found.as_ref().is_none_or(|one| one.generation() <= **last))
    else {
        return Ok((found, generations));
    };

    let is_later =
        |change: &Change| found.as_ref().is_none_or(|head| head.revision <= change.before.revision);
    let later = change(store, id, last).await?.filter(is_later);
    Ok((later.map(|change| change.after).or(found), generations))
}

/// The extents of objects, read from their footers. A scan that has failed goes on where it was.
#[derive(Default)]
pub(super) struct Scan(BTreeMap<ObjectName, Extent>);

impl Scan {
    /// Returns an extent for each whole object with records.
    pub async fn run(&mut self, store: &Store, id: TopicIdPartition) -> Result<Vec<Extent>> {
        let listed = store.list(&names::partition(id)).await?;
        let mut listed: BTreeMap<_, _> =
            listed.iter().filter_map(|object| Some((ObjectName::of_key(&object.key)?, object))).collect();
        self.0.retain(|name, _| listed.contains_key(name));
        listed.retain(|name, _| matches!(name, ObjectName::Records(..)) && !self.0.contains_key(name));

        let (extents, result) = until_error(listed.into_iter().map(|(name, object)| async move {
            match extent_of(store, name, object).await {
                Err(BucketError::Missing(_) | BucketError::Damaged { .. }) => Ok(None),
                other => other,
            }
        }))
        .await;
        self.0.extend(extents.into_iter().flatten().map(|extent| (extent.object, extent)));
        result.map(|()| self.0.values().copied().collect())
    }
}

async fn extent_of(store: &Store, name: ObjectName, object: &ListedObject) -> Result<Option<Extent>> {
    let ListedObject { key, size, modified_ms } = object;
    let Some(length_at) = size.checked_sub(4) else { return Ok(None) };
    let length = store.get(key, Some(length_at..*size)).await?.bytes;
    let range = store.checked(key, Journal::index_range(*size, &length)).await?;
    let footer = store.checked(key, Footer::decode(store.get(key, Some(range.clone())).await?.bytes)).await?;

    // A batch begins with its offset. If that is damaged, the checksum of the block stops the first reader.
    let start = store.get(key, Some(0..8)).await?.bytes.try_get_i64().ok();
    Ok(start.zip(footer.blocks.last()).map(|(start, last)| Extent {
        object: name,
        start: Offset(start),
        end: last.end,
        bytes: range.start,
        max_timestamp: footer.blocks.iter().map(|block| block.max_timestamp).max().unwrap_or(NO_TIMESTAMP),
        uploaded: Wall(*modified_ms),
        index_position: range.start,
        index_length: (range.end - range.start) as u32,
    }))
}
