//! Rules for each write to the bucket. They hold as long as no committed record is lost on the disks.

use klamm_archive::{
    Change, Entry, Extent, Footer, Head, Journal, MetadataObject, ObjectName, Page, Piece, Point,
    names::{self, partition_of},
};
use klamm_records::{BatchHeader, Batches};
use klamm_types::{Bytes, Offset, TopicId, TopicIdPartition};
use std::collections::{BTreeMap, BTreeSet};

pub type Contents = BTreeMap<String, Bytes>;

#[derive(Default)]
pub struct Rules {
    /// Each uploaded batch. Offset and epoch identify it, also after compaction has changed it.
    batches: BTreeMap<(TopicIdPartition, Offset), BatchHeader>,
    /// All versions of the heads.
    pub heads: BTreeMap<TopicIdPartition, Vec<Head>>,
    /// The partitions whose head the simulation has removed or put back.
    pub tampered: BTreeSet<TopicIdPartition>,
    /// All restore points, by their samples.
    pub points: BTreeMap<u64, Point>,
    /// The last restore point that needs each object.
    needed: BTreeMap<String, u64>,
    /// The history has given up the points before this one.
    kept: u64,
}

impl Rules {
    pub fn check_put(&mut self, contents: &Contents, key: &str, bytes: &Bytes) -> Result<(), String> {
        match (partition_of(key), ObjectName::of_key(key)) {
            (Some(id), None) if key == names::head(id) => {
                let head = Head::decode(bytes.clone()).map_err(|error| error.to_string())?;
                let checked =
                    if self.tampered.contains(&id) { Ok(()) } else { check_head(contents, id, &head) };
                self.heads.entry(id).or_default().push(head);
                checked
            }
            _ if key.ends_with(".entry") => {
                self.add_entry(contents, &Entry::decode(bytes.clone()).map_err(|error| error.to_string())?)
            }
            (Some(id), Some(ObjectName::Records(..))) => self.add(id, bytes, last_part(bytes)),
            _ if key.ends_with(".journal") => pieces(bytes).into_iter().try_for_each(|piece| {
                let range = piece.extent.index_range();
                self.add(piece.id, bytes, bytes.slice(range.start as usize..range.end as usize))
            }),
            _ => Ok(()),
        }
    }

    fn add(&mut self, id: TopicIdPartition, object: &Bytes, footer: Bytes) -> Result<(), String> {
        for block in Footer::decode(footer).map_err(|error| error.to_string())?.blocks {
            let bytes = object.slice(block.range().start as usize..block.range().end as usize);
            for batch in Batches::new(bytes).map_while(Result::ok) {
                let (offset, epoch) = (batch.header().base_offset, batch.header().leader_epoch);
                let known =
                    self.batches.insert((id, offset), *batch.header()).map(|known| known.leader_epoch);
                if let Some(other) = known.filter(|other| *other != epoch) {
                    return Err(format!(
                        "two values: offset {offset} of {id:?} has the epochs {other} and {epoch}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The offset of the marker that ends the transaction of a record, if both are uploaded.
    pub fn marker_of(&self, id: TopicIdPartition, record: Offset) -> Option<Offset> {
        let (_, own) = self.batches.range((id, Offset(0))..=(id, record)).next_back()?;
        let mut later = self.batches.range((id, record)..(id, Offset(i64::MAX))).map(|(_, header)| header);
        Some(later.find(|one| one.attributes.is_control() && one.producer_id == own.producer_id)?.base_offset)
    }

    /// Each object of a new restore point must exist.
    fn add_entry(&mut self, contents: &Contents, entry: &Entry) -> Result<(), String> {
        self.kept = self.kept.max(entry.expiry.kept);
        let is_new = |sampled| sampled >= self.kept && !self.points.contains_key(&sampled);
        let Some(reference) = entry.point.filter(|point| is_new(point.sampled)) else { return Ok(()) };
        let key = reference.name.key("point");
        let point = contents.get(&key).and_then(|bytes| Point::decode(bytes.clone()).ok());
        let point = point.ok_or_else(|| format!("records missing: an entry names {key}"))?;

        let mut keys = vec![key, point.metadata.key("metadata")];
        keys.extend(point.journals.iter().map(|journal| journal.key.to_string()));
        for (id, mark) in point.marks.iter().filter(|(_, mark)| mark.archived > mark.start) {
            let mut versions = self.heads.get(id).into_iter().flatten().rev();
            let found =
                versions.find(|head| head.generation() == mark.generation && head.end >= mark.archived);
            let mut head =
                found.ok_or_else(|| format!("records missing: {id:?} has no head for {mark:?}"))?.clone();
            head.cut(mark.archived);
            keys.extend(named(contents, *id, &head).into_iter().map(|name| name.key(*id)));
            self.needed.insert(names::change(*id, mark.generation), reference.sampled);
        }
        if let Some(missing) = keys.iter().find(|key| !contents.contains_key(*key)) {
            return Err(format!("records missing: a restore point needs {missing}"));
        }

        self.needed.extend(keys.into_iter().map(|key| (key, reference.sampled)));
        self.points.insert(reference.sampled, point);
        Ok(())
    }

    pub fn check_delete(&self, contents: &Contents, key: &str) -> Result<(), String> {
        if !contents.contains_key(key) {
            return Ok(());
        }
        if self.needed.get(key).is_some_and(|sampled| *sampled >= self.kept) {
            return Err(format!("deleted in use: a kept restore point needs {key}"));
        }

        let is_decided = match (partition_of(key), ObjectName::of_key(key)) {
            (Some(id), _) if !exists(contents, id) => true,
            (Some(id), Some(name)) => {
                let newest = self.heads.get(&id).into_iter().flatten().max_by_key(|head| head.generation());
                self.has_due_change(contents, id)
                    && newest.is_none_or(|head| !named(contents, id, head).contains(&name))
            }
            (Some(id), None) => key != names::head(id),
            (None, _) => key.starts_with(names::HISTORY) || key.starts_with(names::JOURNAL),
        };
        if is_decided { Ok(()) } else { Err(format!("deleted in use: no decision covers {key}")) }
    }

    fn has_due_change(&self, contents: &Contents, id: TopicIdPartition) -> bool {
        let folder = names::changes(id);
        let mut changes = contents.range(folder.clone()..).take_while(|(key, _)| key.starts_with(&folder));
        changes.any(|(_, bytes)| Change::decode(bytes.clone()).is_ok_and(|change| change.entry < self.kept))
    }
}

fn check_head(contents: &Contents, id: TopicIdPartition, new: &Head) -> Result<(), String> {
    let Some(old) = head(contents, id) else { return Ok(()) };
    if new.claim < old.claim || new.end < old.end || !new.set_aside.is_empty() {
        let (claims, ends) = ((old.claim, new.claim), (old.end, new.end));
        return Err(format!(
            "records missing: the head of {id:?} goes back: epochs {claims:?}, ends {ends:?}"
        ));
    }
    let missing = new.extents.iter().find(|extent| !contents.contains_key(&extent.object.key(id)));
    match missing.filter(|_| exists(contents, id)) {
        Some(extent) => Err(format!("deleted in use: the head names {}", extent.object.key(id))),
        None => Ok(()),
    }
}

/// The objects that nothing needs. A journal object counts, since the heads catch up in a quiet cluster.
pub fn orphans(contents: &Contents) -> Vec<&String> {
    let partitions: BTreeSet<_> = contents.keys().filter_map(|key| partition_of(key)).collect();
    let mut used = BTreeSet::new();
    for id in partitions.into_iter().filter(|id| exists(contents, *id)) {
        used.insert(names::head(id));
        let generation = head(contents, id).map_or(0, |head| head.generation());
        used.extend([generation.saturating_sub(1), generation].map(|one| names::change(id, one)));
        used.extend(
            head(contents, id).iter().flat_map(|head| named(contents, id, head)).map(|name| name.key(id)),
        );
    }
    let is_of_records = |key: &&String| key.starts_with(names::TOPICS) || key.ends_with(".journal");
    contents.keys().filter(is_of_records).filter(|key| !used.contains(*key)).collect()
}

/// The id of a topic in the backup.
pub fn topic_id(contents: &Contents, name: &str) -> Option<TopicId> {
    let metadata = MetadataObject::decode(contents.get(names::METADATA)?.clone()).ok()?;
    Some(metadata.backup.topics.iter().find(|topic| topic.name == name)?.id)
}

/// Returns true if a restore would create the partition.
fn exists(contents: &Contents, id: TopicIdPartition) -> bool {
    let metadata = contents.get(names::METADATA).and_then(|bytes| MetadataObject::decode(bytes.clone()).ok());
    metadata.is_some_and(|metadata| metadata.backup.topics.iter().any(|topic| topic.id == id.topic))
}

fn head(contents: &Contents, id: TopicIdPartition) -> Option<Head> {
    Head::decode(contents.get(&names::head(id))?.clone()).ok()
}

fn named(contents: &Contents, id: TopicIdPartition, head: &Head) -> BTreeSet<ObjectName> {
    let in_page = |reference: &Extent| -> Vec<Extent> {
        let bytes = contents.get(&reference.object.key(id)).filter(|_| reference.is_page());
        let page = bytes.and_then(|bytes| Page::decode(bytes.clone()).ok());
        page.map(|page| page.within(reference).collect()).unwrap_or_default()
    };
    head.extents
        .iter()
        .copied()
        .chain(head.extents.iter().flat_map(in_page))
        .map(|extent| extent.object)
        .collect()
}

fn last_part(object: &Bytes) -> Bytes {
    let range = Journal::index_range(object.len() as u64, object).unwrap_or_default();
    object.slice(range.start as usize..range.end as usize)
}

fn pieces(object: &Bytes) -> Vec<Piece> {
    Journal::decode(last_part(object)).expect("brokers write whole objects").pieces
}
