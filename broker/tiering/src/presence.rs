//! Checks that the bucket has the objects that a head names.

use crate::{
    error::{Result, if_present},
    store::Store,
    until_error,
};
use klamm_archive::{Extent, Head, ObjectName, names};
use klamm_types::{Offset, TopicIdPartition};
use std::{collections::BTreeSet, ops::Range};

/// The extents with records of `offsets`, also those in pages. A page that is lost stands for its extents.
async fn unfolded(
    store: &Store,
    id: TopicIdPartition,
    head: &Head,
    offsets: Range<Offset>,
) -> Result<Vec<Extent>> {
    let mut extents = Vec::new();
    for extent in head.extents_from(offsets.start) {
        if extent.start >= offsets.end {
            break;
        }
        let page = if extent.is_page() { if_present(store.page(id, *extent).await)? } else { None };
        match page {
            Some(page) => extents.extend(page.within(extent)),
            None => extents.push(*extent),
        }
    }

    extents.retain(|extent| extent.end > offsets.start && extent.start < offsets.end);
    Ok(extents)
}

/// The last extent with records from `offset` on whose object is not in the folder of the partition.
pub(super) async fn last_lost(
    store: &Store,
    id: TopicIdPartition,
    head: &Head,
    offset: Offset,
) -> Result<Option<Extent>> {
    let mut extents = unfolded(store, id, head, offset..head.end).await?;
    extents.retain(|extent| extent.object.epoch().is_some()); // the journal is in other folders
    if extents.is_empty() {
        return Ok(None);
    }

    let listed = store.list(&names::partition(id)).await?;
    let listed: BTreeSet<_> = listed.iter().filter_map(|object| ObjectName::of_key(&object.key)).collect();
    Ok(extents.into_iter().rfind(|extent| !listed.contains(&extent.object)))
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
