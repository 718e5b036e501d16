//! Finds the objects of one partition that are missing, damaged or archived.
//!
//! 1. A listing shows which objects are absent or have another size. Only a failed get proves a loss.
//! 2. The oldest objects are probed, because a listing does not show that a lifecycle rule has archived them.
//! 3. Objects are read whole as far as the budget allows, from where the last turn has stopped.
//!
//! The state outlasts a failure of the store, so the next turn does not repeat the downloads.

use crate::{
    error::{BucketError, Result},
    inspect::check_records,
    mutants,
    store::Store,
};
use klamm_archive::{Extent, Head, ObjectName, names};
use klamm_types::{Offset, TopicIdPartition};
use klamm_world::ListKind;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const BYTES_PER_SECOND: f64 = (16 << 20) as f64;

/// A smaller object is charged this much, so that the budget also limits the requests.
const CHARGE_MIN: u64 = 256 << 10;

/// By default, S3's lifecycle rules leave smaller objects in their storage class.
const ARCHIVED_BYTES_MIN: u64 = 128 << 10;

#[derive(Default)]
pub(super) struct ObjectCheck {
    /// The bytes that the scrub may still download in this interval.
    pub budget: u64,
    cursor: Option<Offset>,
    suspects: BTreeSet<ObjectName>,
    /// With the cause of each.
    lost: BTreeMap<ObjectName, String>,
    /// An object was found to be lost after the head was read.
    has_new_loss: bool,
}

/// The footer is followed by its length.
fn object_size(extent: &Extent) -> u64 {
    extent.index_range().end + 4
}

impl ObjectCheck {
    /// Returns true if one of them is not known to be lost.
    pub fn add_suspects(&mut self, objects: &BTreeSet<ObjectName>) -> bool {
        self.suspects.extend(objects.iter().filter(|object| !self.lost.contains_key(object)));
        !self.suspects.is_empty()
    }

    /// Returns the extents of the lost objects in order, with the causes.
    pub async fn find_lost(
        &mut self,
        store: &Store,
        id: TopicIdPartition,
        head: &Head,
    ) -> Result<Vec<(Extent, String)>> {
        self.has_new_loss = false;
        let extents = self.unfold(store, id, head).await?;
        let named: BTreeSet<_> = extents.iter().map(|extent| extent.object).collect();
        self.lost.retain(|object, _| named.contains(object));

        let records: Vec<_> =
            extents.iter().filter(|extent| matches!(extent.object, ObjectName::Records(..))).collect();
        self.look_for_returned(store, id, &records).await?;
        self.compare_with_listing(store, id, &records).await?;
        self.probe_oldest(store, id, &records).await?;
        self.spend_budget(store, id, &records).await?;

        // The leader may have dropped and deleted the object since. The next turn has a head from after the loss.
        if self.has_new_loss
            && store.head(id).await?.is_none_or(|(now, _)| now.generation() != head.generation())
        {
            return Err(BucketError::Outdated);
        }

        Ok(extents
            .iter()
            .filter_map(|extent| Some((*extent, self.lost.get(&extent.object)?.clone())))
            .collect())
    }

    /// Notes the result of a read. Returns `None` if the object is lost.
    fn judge<T>(&mut self, extent: &Extent, read: Result<T>) -> Result<Option<T>> {
        match read {
            Ok(value) => {
                self.lost.remove(&extent.object);
                Ok(Some(value))
            }
            Err(error) if error.lost_object().is_some() => {
                self.has_new_loss |= self.lost.insert(extent.object, error.to_string()).is_none();
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// A lost page stands for its extents.
    async fn unfold(&mut self, store: &Store, id: TopicIdPartition, head: &Head) -> Result<Vec<Extent>> {
        let mut extents = Vec::new();
        for extent in head.extents_from(head.start) {
            let page =
                if extent.is_page() { self.judge(extent, store.page(id, *extent).await)? } else { None };
            match page {
                Some(page) => extents.extend(page.within(extent)),
                None => extents.push(*extent),
            }
        }
        Ok(extents)
    }

    /// Returns true if the object is intact.
    async fn read_whole(&mut self, store: &Store, id: TopicIdPartition, extent: &Extent) -> Result<bool> {
        let key = extent.object.key(id);
        let read = async {
            let bytes = store.get(&key, Some(0..object_size(extent))).await?.bytes;
            let pause = Duration::from_secs_f64(bytes.len() as f64 / BYTES_PER_SECOND);

            let checked = store.world.blocking(move || check_records(&bytes)).await;
            store.world.sleep(pause).await;
            store.checked(&key, checked).await
        };

        Ok(self.judge(extent, read.await)?.is_some())
    }

    /// Somebody may have put objects back. The report names the last lost one, so the search ends there.
    async fn look_for_returned(
        &mut self,
        store: &Store,
        id: TopicIdPartition,
        records: &[&Extent],
    ) -> Result<()> {
        for extent in records.iter().rev() {
            if self.lost.contains_key(&extent.object) && !self.read_whole(store, id, extent).await? {
                break;
            }
        }
        Ok(())
    }

    async fn compare_with_listing(
        &mut self,
        store: &Store,
        id: TopicIdPartition,
        records: &[&Extent],
    ) -> Result<()> {
        let mut sizes = BTreeMap::new();
        let folder = names::partition(id);
        let listing = store.for_each_page(&folder, ListKind::Objects, |page| {
            sizes.extend(
                page.objects.iter().filter_map(|one| Some((ObjectName::of_key(&one.key)?, one.size))),
            );
        });
        listing.await?;

        for extent in records {
            let is_listed = sizes.get(&extent.object) == Some(&object_size(extent));
            if (!is_listed || self.suspects.contains(&extent.object))
                && !self.lost.contains_key(&extent.object)
            {
                self.read_whole(store, id, extent).await?;
            }
        }

        self.suspects.clear();
        Ok(())
    }

    /// Reads footers in the order of the uploads, until that of a large object can be read.
    async fn probe_oldest(&mut self, store: &Store, id: TopicIdPartition, records: &[&Extent]) -> Result<()> {
        let mut candidates = records.to_vec();
        candidates.retain(|extent| !self.lost.contains_key(&extent.object));
        candidates.sort_by_key(|extent| extent.uploaded);

        let mut skips_small = false;
        for extent in candidates {
            let is_small = object_size(extent) < ARCHIVED_BYTES_MIN;
            if is_small && skips_small {
                continue;
            }

            match self.judge(extent, store.footer(id, *extent).await)? {
                Some(_) if is_small => skips_small = true,
                Some(_) => break,
                None => {}
            }
        }
        Ok(())
    }

    /// A new leader begins at a random object, and an object that exceeds the rest of the budget is read by chance. So
    /// neither restarts nor a small budget keep any object from its turn.
    async fn spend_budget(&mut self, store: &Store, id: TopicIdPartition, records: &[&Extent]) -> Result<()> {
        let first = match self.cursor {
            Some(cursor) => records.partition_point(|extent| extent.end <= cursor),
            None => store.world.random_u64() as usize % records.len().max(1),
        };

        for extent in records[first..].iter().chain(&records[..first]) {
            let charge = object_size(extent).max(CHARGE_MIN);
            if store.world.random_u64() % charge >= self.budget || mutants::ScrubOnlyLists.active() {
                break;
            }

            self.read_whole(store, id, extent).await?;
            self.budget = self.budget.saturating_sub(charge);
            self.cursor = Some(extent.end);
        }

        self.budget = 0;
        Ok(())
    }
}
