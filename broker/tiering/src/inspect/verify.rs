//! Reads each object once, checks its checksums, and collects what it needs of others.
//!
//! The cluster may run meanwhile. So a link that leads nowhere counts only if its target is missing at a second look,
//! and the history still keeps its source.

use super::{
    Inspector,
    inventory::{Inventory, kind_of},
};
use crate::{
    error::{BucketError, Result, if_present},
    heads, history,
    source::Source,
    until_error, utc,
};
use futures::{StreamExt, stream::FuturesOrdered};
use klamm_archive::{
    BadObject, Change, Entry, Footer, Head, Identity, Journal, MetadataObject, Page, Point, PointRef, names,
};
use klamm_records::Batches;
use klamm_types::{Bytes, Offset, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

/// Whole objects are in memory. No further read starts at either limit.
const READS_MAX: usize = 64;
const READ_BYTES_MAX: u64 = 48 << 20;

#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    pub objects: u64,
    pub bytes: u64,
    pub total_bytes: u64,
}

#[derive(Debug, Default)]
pub struct Verified {
    pub read: Progress,
    pub restore_points: usize,
    pub problems: BTreeSet<String>,
}

/// Links, each with the last entry of the history that needs it.
#[derive(Default)]
struct Links {
    listed: Arc<Inventory>,
    /// All restore points, by their samples.
    samples: BTreeMap<u64, PointRef>,
    /// The last sample in which a partition borrows its records from this log start on.
    loans: BTreeMap<(TopicIdPartition, Offset), u64>,
    /// The targets that were not listed, or were gone at their turn.
    absent: BTreeMap<String, u64>,
    /// The offsets that restore points need of a generation of a head.
    wanted: BTreeMap<(TopicIdPartition, u64), (Offset, u64)>,
    /// The ends of the generations.
    ends: BTreeMap<(TopicIdPartition, u64), Offset>,
    /// The ends up to which heads use pages.
    pages: BTreeMap<String, BTreeMap<Offset, u64>>,
}

impl Inspector {
    /// # Errors
    /// The store fails.
    pub async fn verify(&self, show: impl FnMut(Progress)) -> Result<Verified> {
        let mut links = Links { listed: Arc::new(Inventory::list(&self.store).await?), ..Links::default() };
        links.need(names::IDENTITY.to_owned(), u64::MAX);

        let began = self.last_entry().await?;
        let mut verified = self.read_all(&mut links, began.number, show).await?;
        if self.lacks_history().await? {
            verified
                .problems
                .insert(format!("{} is missing, so only a partial restore is possible", names::HISTORY));
        }

        let mut broken = self.broken(&links).await?;
        broken.extend(self.broken_loans(&links).await?);
        let kept = self.last_entry().await?.expiry.kept;
        verified
            .problems
            .extend(broken.into_iter().filter(|(_, entry)| *entry >= kept).map(|(text, _)| text));
        verified.restore_points = links.samples.range(kept..).count();
        let has_backup = links.listed.get(names::METADATA).is_some() && began.expiry.kept == 0;
        if has_backup && began.number > 0 && !began.is_inherited && verified.restore_points == 0 {
            verified.problems.insert("the backup has no restore point yet".to_owned());
        }
        if verified.problems.is_empty() {
            match self.describe(None).await {
                Err(error @ (BucketError::Unavailable(_) | BucketError::Refused(_))) => return Err(error),
                described => verified.problems.extend(described.err().map(|error| error.to_string())),
            }
        }
        Ok(verified)
    }

    async fn read_all(
        &self,
        links: &mut Links,
        now: u64,
        mut show: impl FnMut(Progress),
    ) -> Result<Verified> {
        let listed = Arc::clone(&links.listed);
        let mut verified = Verified::default();
        verified.read.total_bytes = listed.bytes();

        let mut unread = listed.items();
        let mut reads = FuturesOrdered::new();
        let mut requested_bytes = 0;
        loop {
            while reads.len() < READS_MAX
                && requested_bytes - verified.read.bytes < READ_BYTES_MAX
                && let Some((key, item)) = unread.next()
            {
                requested_bytes += item.size;
                reads.push_back(async move { (self.get(&key, item.size).await, key, item) });
            }
            let Some((read, key, item)) = reads.next().await else { return Ok(verified) };

            let checked = match read {
                Ok(bytes) => links.add(&key, bytes, now),
                Err(BucketError::Damaged { cause, .. }) => Err(cause),
                Err(BucketError::Missing(_)) => {
                    links.absent.extend(item.needed_by().map(|entry| (key.clone(), entry)));
                    Ok(())
                }
                Err(error) => return Err(error),
            };
            verified.problems.extend(checked.err().map(|cause| format!("{key} {cause}")));

            verified.read.objects += 1;
            verified.read.bytes += item.size;
            show(verified.read);
        }
    }

    /// The metadata has the brokers' defaults only after the first entry. A restore uses the same rule.
    async fn lacks_history(&self) -> Result<bool> {
        let had_history = match self.store.read(names::METADATA, MetadataObject::decode).await {
            Err(BucketError::Missing(_) | BucketError::Damaged { .. }) => false,
            metadata => metadata?.backup.offsets_retention_minutes().is_some(),
        };

        match history::last_entry(&self.store).await {
            Err(BucketError::Damaged { .. }) => Ok(false),
            last => Ok(last?.is_none() && had_history),
        }
    }

    async fn last_entry(&self) -> Result<Entry> {
        match history::last_entry(&self.store).await {
            Err(BucketError::Damaged { .. }) => Ok(Entry::default()),
            last => Ok(last?.unwrap_or_default()),
        }
    }

    /// The size gives a large object more time. Those that change are small.
    async fn get(&self, key: &str, size: u64) -> Result<Bytes> {
        let is_fixed = matches!(kind_of(key), "records" | "journal") && size > 0;
        Ok(self.store.get(key, is_fixed.then_some(0..size)).await?.bytes)
    }

    async fn broken(&self, links: &Links) -> Result<Vec<(String, u64)>> {
        let mut broken = Vec::new();
        for (key, entry) in &links.absent {
            if if_present(self.store.get(key, Some(0..1)).await)?.is_none() {
                broken.push((format!("{key} is missing"), *entry));
            }
        }

        for (&(id, generation), &(end, entry)) in &links.wanted {
            if links.ends.get(&(id, generation)).is_some_and(|found| *found >= end) {
                continue;
            }
            let change = match heads::change(&self.store, id, generation).await {
                Err(BucketError::Damaged { .. }) => None,
                change => change?,
            };
            if change.is_none_or(|change| change.before.end < end) {
                let head = names::head(id);
                broken.push((
                    format!("{head} of generation {generation} is missing, or ends before {end}"),
                    entry,
                ));
            }
        }
        Ok(broken)
    }

    /// Looks for the records that were not copied yet at the time of a point, as a restore does.
    async fn broken_loans(&self, links: &Links) -> Result<Vec<(String, u64)>> {
        let mut borrowers: BTreeMap<u64, Vec<TopicIdPartition>> = BTreeMap::new();
        for ((id, _), sample) in &links.loans {
            borrowers.entry(*sample).or_default().push(*id);
        }

        let mut broken = Vec::new();
        for (sample, ids) in borrowers {
            let Some(&point) = links.samples.get(&sample) else { continue };
            let source = &Source::new(Arc::clone(&self.store), Some(point));

            let mut checks = Vec::new();
            for id in ids {
                checks.push(async move { source.head(id).await.map(drop) });
            }

            match until_error(checks).await.1 {
                Ok(()) => {}
                Err(error @ BucketError::Unavailable(_)) => return Err(error),
                Err(error) => {
                    let time = utc(point.time);
                    broken.push((
                        format!("the restore point of {time} needs records that were never copied: {error}"),
                        sample,
                    ));
                }
            }
        }
        Ok(broken)
    }
}

impl Links {
    fn need(&mut self, key: String, entry: u64) {
        if let Some(item) = self.listed.get(&key) {
            return item.need(entry);
        }

        let known = self.absent.entry(key).or_default();
        *known = entry.max(*known);
    }

    /// `now` is the last entry, for the objects that are in use.
    fn add(&mut self, key: &str, bytes: Bytes, now: u64) -> std::result::Result<(), BadObject> {
        let id = names::partition_of(key).ok_or(BadObject::Malformed);
        match kind_of(key) {
            "identity" => drop(Identity::decode(bytes)?),
            "metadata" => drop(MetadataObject::decode(bytes)?),
            "entry" => {
                if let Some(point) = Entry::decode(bytes)?.point {
                    self.samples.insert(point.sampled, point);
                    self.need(point.name.key("point"), point.sampled);
                }
            }
            "point" => self.add_point(key, &Point::decode(bytes)?),
            "head" => self.add_head(id?, &Head::decode(bytes)?, now),
            "change" => {
                let change = Change::decode(bytes)?;
                self.add_head(id?, &change.before, change.entry);
            }
            "page" => self.add_page(id?, key, &Page::decode(bytes)?),
            "journal" => {
                for piece in Journal::decode(last_part(&bytes)?)?.pieces {
                    check_section(&bytes, part(&bytes, piece.extent.index_range())?)?;
                }
            }
            _ => check_records(&bytes)?,
        }
        Ok(())
    }

    fn add_point(&mut self, key: &str, point: &Point) {
        let Some(entry) = self.listed.get(key).and_then(|item| item.needed_by()) else { return };
        self.need(point.metadata.key("metadata"), entry);
        for (id, mark) in point.marks.iter().filter(|(id, _)| point.loans.contains_key(id)) {
            let known = self.loans.entry((*id, mark.start)).or_default();
            *known = entry.max(*known);
        }
        for journal in &point.journals {
            self.need(journal.key.to_string(), entry);
        }
        for (id, mark) in point.marks.iter().filter(|(_, mark)| mark.archived > mark.start) {
            let wanted = self.wanted.entry((*id, mark.generation)).or_default();
            *wanted = (wanted.0.max(mark.archived), wanted.1.max(entry));
        }
    }

    fn add_head(&mut self, id: TopicIdPartition, head: &Head, entry: u64) {
        let end = self.ends.entry((id, head.generation())).or_default();
        *end = head.end.max(*end);
        for extent in &head.extents {
            self.need(extent.object.key(id), entry);
            if extent.is_page() {
                let known =
                    self.pages.entry(extent.object.key(id)).or_default().entry(extent.end).or_default();
                *known = entry.max(*known);
            }
        }
    }

    fn add_page(&mut self, id: TopicIdPartition, key: &str, page: &Page) {
        for (end, entry) in self.pages.remove(key).unwrap_or_default() {
            page.before(end).for_each(|extent| self.need(extent.object.key(id), entry));
        }
    }
}

fn part(object: &Bytes, range: Range<u64>) -> std::result::Result<Bytes, BadObject> {
    let part = object.get(range.start as usize..range.end as usize).ok_or(BadObject::Malformed)?;
    Ok(object.slice_ref(part))
}

fn last_part(object: &Bytes) -> std::result::Result<Bytes, BadObject> {
    part(object, Journal::index_range(object.len() as u64, object)?)
}

/// Checks all checksums in an object with the records of one partition.
pub(crate) fn check_records(object: &Bytes) -> std::result::Result<(), BadObject> {
    check_section(object, last_part(object)?)
}

fn check_section(object: &Bytes, footer: Bytes) -> std::result::Result<(), BadObject> {
    for block in Footer::decode(footer)?.blocks {
        let bytes = block.check(part(object, block.range())?)?;
        if !Batches::new(bytes).all(|batch| batch.is_ok_and(|batch| batch.crc_matches())) {
            return Err(BadObject::Checksum);
        }
    }
    Ok(())
}
