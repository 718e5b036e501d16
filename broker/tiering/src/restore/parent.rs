//! Lets a restored cluster take restore points before it has copied its source (docs/internals/bucket.md).
//!
//! 1. Before its first upload, a node writes the URL, the identity and the point of the source to `cluster/parent`.
//! 2. A restore point has a loan for the records that are not copied yet.
//! 3. A restore from that point looks for them in later heads of the partition, and then in the parent.

use crate::{
    Host,
    error::{BucketError, Result, if_present},
    mutants, presence,
    store::Store,
};
use klamm_archive::{Extent, Parent, names};
use klamm_metadata::decide::Origin;
use klamm_types::{Offset, TopicIdPartition};
use klamm_world::When;
use std::ops::Range;

pub(crate) async fn record(broker: &dyn Host, store: &Store) -> Result<()> {
    let Some(origin) = Origin::of_cluster(&broker.image()) else { return Ok(()) };
    if mutants::ForgetParentBucket.active() || if_present(store.get(names::PARENT, None).await)?.is_some() {
        return Ok(());
    }

    let source = broker.bucket().source_of(origin)?;
    let identity = source.store.identity().await?;
    let parent = Parent { url: source.store.url("").await.into(), identity, point: source.point };

    match store.put(names::PARENT, vec![parent.encode()], When::Absent).await {
        Err(BucketError::Conflict) => Ok(()),
        result => result.map(drop),
    }
}

/// Returns the extents from which the cluster of `store` would have copied `offsets`.
pub(crate) async fn borrow(
    store: &Store,
    id: TopicIdPartition,
    offsets: Range<Offset>,
) -> Result<Vec<Extent>> {
    let parent = store.parent().await?;
    let head = parent.head(id).await?;
    let Some(mut head) = head.filter(|head| head.covers(&offsets)) else {
        let url = parent.store.url(&names::partition(id)).await;
        return Err(BucketError::NotCovered { url, offset: offsets.start });
    };

    head.extents = presence::unfolded(&parent.store, id, &head, offsets.clone()).await?;
    if let Some(lost) = presence::last_lost(&parent.store, id, &head, offsets.start).await? {
        return Err(BucketError::Missing(parent.store.url(&lost.object.key(id)).await));
    }

    for extent in &mut head.extents {
        extent.object = extent.object.inherited(id.topic);
    }
    Ok(head.extents)
}
