//! References to the records in the bucket.

use crate::{
    BadObject,
    codec::{self, Field, Kind, fields},
    names::{self, Dated},
};
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset, TopicId, TopicIdPartition, Wall};
use std::ops::Range;

/// The name of an object that never changes. Each attempt to upload has a new random number, so that a late put or
/// deletion cannot meet another object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectName {
    /// Batches of one partition, from the leader of this epoch.
    Records(LeaderEpoch, u64),
    /// A [`Page`] from the leader of this epoch.
    Page(LeaderEpoch, u64),
    /// Batches of many partitions, from before the history.
    Journal(BrokerId, u64),
    /// Batches of many partitions. No head in the bucket names them.
    DatedJournal(Dated),
    /// The same object, for batches beyond the last stable offset. Their footer lacks the aborted transactions.
    Unstable(Dated),
    /// [`Self::Records`] of the same partition of another topic. Only a [`Loan`](crate::Loan) leads to them.
    Lent(TopicId, LeaderEpoch, u64),
    /// An object of `topic` in the bucket from which this one was restored, `depth` restores ago. The other fields are
    /// the encoding of its name there. Only a [`Loan`](crate::Loan) leads to it.
    Inherited { depth: u8, topic: TopicId, kind: u8, writer: i32, unique: u64 },
}

impl ObjectName {
    #[must_use]
    pub fn key(self, id: TopicIdPartition) -> String {
        match self {
            Self::Records(epoch, unique) => format!("{}/{epoch}-{unique:016x}.records", names::partition(id)),
            Self::Page(epoch, unique) => format!("{}/{epoch}-{unique:016x}.page", names::partition(id)),
            Self::Journal(node, unique) => Self::journal_key(node, unique),
            Self::DatedJournal(name) | Self::Unstable(name) => name.key("journal"),
            Self::Lent(topic, epoch, unique) => {
                Self::Records(epoch, unique).key(TopicIdPartition { topic, ..id })
            }
            Self::Inherited { depth, topic, kind, writer, unique } => {
                let name = Self::of_numbers(kind, writer, unique).expect("`inherited` has encoded a name");
                names::IN_PARENT.repeat(depth.into()) + &name.key(TopicIdPartition { topic, ..id })
            }
        }
    }

    /// The name of this object of `topic` for a cluster that was restored from its bucket.
    #[must_use]
    pub fn inherited(self, topic: TopicId) -> Self {
        match self {
            Self::Inherited { depth, topic, kind, writer, unique } => {
                Self::Inherited { depth: depth.saturating_add(1), topic, kind, writer, unique }
            }
            Self::Lent(lender, epoch, unique) => Self::Records(epoch, unique).inherited(lender),
            stored => {
                let (kind, writer, unique) = stored.numbers();
                Self::Inherited { depth: 1, topic, kind, writer, unique }
            }
        }
    }

    /// Returns true if the object has one section, and nothing else.
    #[must_use]
    pub fn is_records(self) -> bool {
        match self {
            Self::Inherited { kind, writer, unique, .. } => {
                Self::of_numbers(kind, writer, unique).is_some_and(Self::is_records)
            }
            other => matches!(other, Self::Records(..) | Self::Lent(..)),
        }
    }

    /// The name of this object of `topic` in the head of another topic. The journal belongs to no topic.
    #[must_use]
    pub fn lent_by(self, topic: TopicId) -> Self {
        match self {
            Self::Records(epoch, unique) => Self::Lent(topic, epoch, unique),
            other => other,
        }
    }

    /// The partition whose folder has this object of the head of `id`. `None` for the journal and other buckets.
    #[must_use]
    pub fn owner(self, id: TopicIdPartition) -> Option<TopicIdPartition> {
        match self {
            Self::Lent(topic, ..) => Some(TopicIdPartition { topic, ..id }),
            other => other.epoch().map(|_| id),
        }
    }

    #[must_use]
    pub fn journal_key(node: BrokerId, unique: u64) -> String {
        format!("{}/{node}-{unique:016x}.journal", names::JOURNAL)
    }

    /// Returns `None` for a head, a change, the history, and the objects of other programs.
    #[must_use]
    pub fn of_key(key: &str) -> Option<Self> {
        let (name, kind) = key.rsplit('/').next()?.split_once('.')?;
        let (writer, unique) = name.split_once('-')?;
        let (writer, unique) = (writer.parse().ok()?, u64::from_str_radix(unique, 16).ok()?);
        match kind {
            "records" => Some(Self::Records(LeaderEpoch(writer), unique)),
            "page" => Some(Self::Page(LeaderEpoch(writer), unique)),
            "journal" => Some(Self::Journal(BrokerId(writer), unique)),
            _ => None,
        }
    }

    /// The epoch of the leader that has uploaded an object of one partition.
    #[must_use]
    pub fn epoch(self) -> Option<LeaderEpoch> {
        match self {
            Self::Records(epoch, _) | Self::Page(epoch, _) => Some(epoch),
            Self::Journal(..) | Self::DatedJournal(_) | Self::Unstable(_) => None,
            Self::Lent(..) | Self::Inherited { .. } => None,
        }
    }

    fn numbers(self) -> (u8, i32, u64) {
        match self {
            Self::Records(epoch, unique) => (0_u8, epoch.0, unique),
            Self::Page(epoch, unique) => (1, epoch.0, unique),
            Self::Journal(node, unique) => (2, node.0, unique),
            Self::DatedJournal(name) => (3, name.period.cast_signed(), name.unique),
            Self::Unstable(name) => (4, name.period.cast_signed(), name.unique),
            Self::Lent(..) | Self::Inherited { .. } => {
                unreachable!("the head of a restore point is only read")
            }
        }
    }

    fn of_numbers(kind: u8, writer: i32, unique: u64) -> Option<Self> {
        match (kind, writer, unique) {
            (0, epoch, unique) => Some(Self::Records(LeaderEpoch(epoch), unique)),
            (1, epoch, unique) => Some(Self::Page(LeaderEpoch(epoch), unique)),
            (2, node, unique) => Some(Self::Journal(BrokerId(node), unique)),
            (3, period, unique) => Some(Self::DatedJournal(Dated { period: period.cast_unsigned(), unique })),
            (4, period, unique) => Some(Self::Unstable(Dated { period: period.cast_unsigned(), unique })),
            _ => None,
        }
    }
}

impl Field for ObjectName {
    fn write(&self, out: &mut Vec<u8>) {
        let (kind, writer, unique) = self.numbers();
        kind.write(out);
        writer.write(out);
        unique.write(out);
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        Self::of_numbers(u8::read(bytes)?, i32::read(bytes)?, u64::read(bytes)?)
    }
}

/// The offsets of a partition that one object provides. The object may have more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    pub object: ObjectName,
    pub start: Offset,
    pub end: Offset,
    /// The size of the batches.
    pub bytes: u64,
    /// −1 if no record has a timestamp.
    pub max_timestamp: Wall,
    pub uploaded: Wall,
    /// The place of the footer in the object, or of the whole page.
    pub index_position: u64,
    pub index_length: u32,
}

impl Extent {
    #[must_use]
    pub fn is_page(&self) -> bool {
        matches!(self.object, ObjectName::Page(..))
    }

    #[must_use]
    pub fn index_range(&self) -> Range<u64> {
        self.index_position..self.index_position.saturating_add(self.index_length.into())
    }

    /// The greatest timestamp, or the upload if no record has one.
    #[must_use]
    pub fn newest(&self) -> Wall {
        if self.max_timestamp.0 < 0 { self.uploaded } else { self.max_timestamp }
    }

    /// Returns true if `retention.ms` has passed. A negative value is no limit.
    #[must_use]
    pub fn is_expired(&self, retention_ms: i64, now: Wall) -> bool {
        retention_ms >= 0 && now.0.saturating_sub(self.newest().0) > retention_ms
    }
}

/// Older extents of a partition in an object of their own, so that the head stays small. A page has no pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    extents: Vec<Extent>,
}

fields! {
    Extent { object, start, end, bytes, max_timestamp, uploaded, index_position, index_length }
    Page { extents }
}

impl Page {
    /// Returns the object for some consecutive extents, and the extent that replaces them.
    #[must_use]
    pub fn build(object: ObjectName, extents: &[Extent]) -> Option<(Bytes, Extent)> {
        let bytes = codec::seal(Kind::Page, &Self { extents: extents.to_vec() });
        let extent = Extent {
            object,
            start: extents.first()?.start,
            end: extents.last()?.end,
            bytes: extents.iter().map(|one| one.bytes).sum(),
            max_timestamp: extents.iter().map(|one| one.max_timestamp).max()?,
            uploaded: extents.iter().map(|one| one.uploaded).max()?,
            index_position: 0,
            index_length: bytes.len() as u32,
        };
        Some((bytes, extent))
    }

    pub fn decode(bytes: Bytes) -> Result<Self, BadObject> {
        codec::open(Kind::Page, bytes)
    }

    /// The extents as far as `reference` reaches. A cut of the head may have shortened it.
    pub fn within(&self, reference: &Extent) -> impl Iterator<Item = Extent> {
        self.before(reference.end)
    }

    pub fn before(&self, end: Offset) -> impl Iterator<Item = Extent> {
        self.extents
            .iter()
            .filter(move |one| one.start < end)
            .map(move |one| Extent { end: one.end.min(end), ..*one })
    }
}
