//! Checks that the bucket has the objects that a head or a restore point names.

use crate::{
    error::{Result, if_present},
    store::Store,
    until_error,
};
use klamm_archive::{Extent, Head, JournalRef, names};
use klamm_types::{Offset, TopicIdPartition};
use std::{collections::BTreeSet, ops::Range};

/// The extents with records of `offsets`, also those in pages. A page that is lost stands for its extents.
pub(super) async fn unfolded(
    store: &Store,
    id: TopicIdPartition,
    head: &Head,
    offsets: Range<Offset>,
) -> Result<Vec<Extent>> {
    let mut reads = Vec::new();
    for &extent in head.extents_from(offsets.start).iter().take_while(|extent| extent.start < offsets.end) {
        reads.push(async move {
            let page = if extent.is_page() { if_present(store.page(id, extent).await)? } else { None };
            Ok(page.map_or_else(|| vec![extent], |page| page.within(&extent).collect()))
        });
    }
    let (parts, result) = until_error(reads).await;
    result?;

    let mut extents = parts.concat();
    extents.retain(|extent| extent.end > offsets.start && extent.start < offsets.end);
    Ok(extents)
}

/// The last extent with records from `offset` on whose object is not in the folder of its partition.
pub(super) async fn last_lost(
    store: &Store,
    id: TopicIdPartition,
    head: &Head,
    offset: Offset,
) -> Result<Option<Extent>> {
    let mut extents = unfolded(store, id, head, offset..head.end).await?;
    extents.retain(|extent| extent.object.owner(id).is_some());

    let folders = extents.iter().filter_map(|extent| extent.object.owner(id)).map(names::partition).collect();
    let listed = keys_in(store, folders).await?;
    Ok(extents.into_iter().rfind(|extent| !listed.contains(&extent.object.key(id))))
}

pub(super) async fn lost_journals(store: &Store, journals: &[JournalRef]) -> Result<Vec<JournalRef>> {
    let folders = journals.iter().map(|journal| names::period(journal.period)).collect();
    let listed = keys_in(store, folders).await?;
    Ok(journals.iter().filter(|journal| !listed.contains(journal.key.as_str())).cloned().collect())
}

async fn keys_in(store: &Store, folders: BTreeSet<String>) -> Result<BTreeSet<String>> {
    let mut keys = BTreeSet::new();
    for folder in folders {
        keys.extend(store.list(&folder).await?.into_iter().map(|object| object.key));
    }
    Ok(keys)
}

/// Reads the footers of `offsets`, past the cache. Returns the offset up to which that has worked.
pub(super) async fn confirm(
    store: &Store,
    id: TopicIdPartition,
    head: &Head,
    offsets: Range<Offset>,
) -> (Offset, Result<()>) {
    let start = offsets.start;
    let extents = match unfolded(store, id, head, offsets).await {
        Ok(extents) => extents,
        Err(error) => return (start, Err(error)),
    };

    let mut reads = Vec::new();
    for extent in extents {
        reads.push(async move { store.footer(id, extent).await.map(|_| extent.end) });
    }
    let (ends, result) = until_error(reads).await;
    (ends.last().copied().unwrap_or(start), result)
}
