//! Finds entries and restore points in a bucket. Entries may be missing: each is complete in itself.

use crate::{
    error::{BucketError, Result, if_present},
    store::Store,
    utc,
};
use klamm_archive::{BadObject, Entry, PointRef, names};
use klamm_metadata::decide::History;
use klamm_types::{Bytes, Wall};
use klamm_world::ListedObject;

impl Store {
    /// Gets and decodes a whole object.
    pub async fn read<T>(
        &self,
        key: &str,
        decode: fn(Bytes) -> std::result::Result<T, BadObject>,
    ) -> Result<T> {
        self.checked(key, decode(self.get(key, None).await?.bytes)).await
    }

    /// The sorted numbers of the objects of one kind in a folder.
    pub async fn numbers(&self, folder: &str, kind: &str) -> Result<Vec<u64>> {
        let listed = self.list(folder).await?;
        let mut numbers: Vec<_> =
            listed.iter().filter_map(|object| names::number_of(&object.key, kind)).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }
}

pub(super) async fn periods(store: &Store) -> Result<Vec<u32>> {
    let mut periods: Vec<_> =
        store.folders(names::HISTORY).await?.iter().filter_map(|one| one.parse().ok()).collect();
    periods.sort_unstable();
    Ok(periods)
}

/// The journal objects from a period on. A broker of an earlier version writes to period 0 at any time.
pub(super) async fn journals(store: &Store, first_period: u32) -> Result<Vec<ListedObject>> {
    let mut periods = periods(store).await?;
    periods.retain(|period| *period >= first_period);
    periods.push(0);

    let mut objects = Vec::new();
    for period in periods {
        objects.extend(store.list(&names::period(period)).await?);
    }
    objects.retain(|object| object.key.ends_with(".journal"));
    Ok(objects)
}

pub(super) async fn last_entry(store: &Store) -> Result<Option<Entry>> {
    for period in periods(store).await?.into_iter().rev() {
        if let Some(number) = store.numbers(&names::period(period), "entry").await?.pop() {
            return store.read(&names::entry(number), Entry::decode).await.map(Some);
        }
    }
    Ok(None)
}

/// The last entry with a condition that holds for all entries up to some number.
pub(super) async fn last_entry_with(
    store: &Store,
    holds: &(dyn Fn(&Entry) -> bool + Sync),
) -> Result<Option<Entry>> {
    let entry = |number| entry_if_present(store, number);
    let first_of = |period| async move {
        match store.numbers(&names::period(period), "entry").await?.first() {
            Some(number) => entry(*number).await,
            None => Ok(None),
        }
    };

    let Some(first) = search(periods(store).await?, first_of, holds).await?.last_with else {
        return Ok(None);
    };
    let numbers = store.numbers(&names::period(names::period_of(first.number)), "entry").await?;
    Ok(search(numbers, entry, holds).await?.last_with)
}

/// The oldest restore point that is kept. Its entry follows the sample, so the search is short.
pub(super) async fn first_point(store: &Store, history: &History) -> Result<Option<PointRef>> {
    let numbers = (history.kept + 1..=history.number).collect();
    let has_expired = |entry: &Entry| entry.point.is_none_or(|point| point.sampled < history.kept);

    let boundary = search(numbers, |number| entry_if_present(store, number), &has_expired).await?;
    Ok(boundary.first_without.and_then(|entry| entry.point))
}

pub(super) async fn entry_if_present(store: &Store, number: u64) -> Result<Option<Entry>> {
    if_present(store.read(&names::entry(number), Entry::decode).await)
}

/// The entries on both sides of the place where a condition ends.
#[derive(Default)]
struct Boundary {
    last_with: Option<Entry>,
    first_without: Option<Entry>,
}

/// A binary search whose steps grow from the front. The end of the history is there, however long that is.
async fn search<T: Copy, F: Future<Output = Result<Option<Entry>>>>(
    mut places: Vec<T>,
    read: impl Fn(T) -> F,
    holds: &(dyn Fn(&Entry) -> bool + Sync),
) -> Result<Boundary> {
    let mut found = Boundary::default();
    let mut step = 1;
    while !places.is_empty() {
        let at = step.min(places.len() / 2);
        match read(places[at]).await? {
            Some(entry) if holds(&entry) => {
                found.last_with = Some(entry);
                places.drain(..=at);
                step *= 4;
            }
            Some(entry) => {
                found.first_without = Some(entry);
                places.truncate(at);
            }
            None => {
                places.remove(at);
            }
        }
    }
    Ok(found)
}

/// The last kept restore point with a condition that holds for all earlier ones.
pub(super) async fn last_point_with(
    store: &Store,
    last: &Entry,
    holds: &(dyn Fn(PointRef) -> bool + Sync),
) -> Result<Option<PointRef>> {
    if last.point.is_none_or(holds) {
        return Ok(last.live_point());
    }
    let entry = last_entry_with(store, &|entry| entry.point.is_none_or(holds)).await?;
    Ok(entry.and_then(|entry| entry.point).filter(|point| point.sampled >= last.expiry.kept))
}

/// The last restore point that is not after `time`.
pub(super) async fn point_at(store: &Store, last: &Entry, time: Wall) -> Result<PointRef> {
    match last_point_with(store, last, &|point| point.time <= time).await? {
        Some(point) => Ok(point),
        None => Err(BucketError::Refused(format!(
            "{} has no restore point before {}: its history begins at {}",
            store.url("").await,
            utc(time),
            utc(last.expiry.earliest)
        ))),
    }
}
