//! A restore point is one moment of the cluster: its metadata, and the start and the end of each partition.

use crate::{
    BadObject, Head, Lag, LogView, Piece,
    codec::{self, Field, Kind, LAGGING_VERSION, fields},
    mutants,
    names::Dated,
};
use klamm_metadata::decide::{SCHEMAS, is_internal};
use klamm_types::{Bytes, LeaderEpoch, Offset, Str, TopicId, TopicIdPartition, Wall};
use std::collections::BTreeMap;

/// The order in which topics are sampled. What a record refers to was written before it, and is sampled after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank(pub u8);

impl Rank {
    /// Kafka Connect and MirrorMaker let users name their topics of offsets, and all defaults have that word.
    #[must_use]
    pub fn of(topic: &str) -> Self {
        Self(match topic {
            SCHEMAS => 3,
            _ if is_internal(topic) && mutants::SampleOffsetsLast.active() => 3,
            _ if is_internal(topic) => 0,
            _ if topic.to_ascii_lowercase().contains("offset") => 1,
            _ => 2,
        })
    }
}

/// One partition in a restore point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    pub epoch: LeaderEpoch,
    pub start: Offset,
    /// Each transaction that begins before this offset has its marker before `end`.
    pub stable: Offset,
    pub end: Offset,
    pub is_compacted: bool,
    /// The head of this generation has the records before `archived`, and the journal has the others.
    pub generation: u64,
    pub archived: Offset,
}

impl Mark {
    /// The place of the records is filled in when the bucket has them.
    #[must_use]
    pub fn of(log: &LogView) -> Self {
        let end = log.committed.max(log.start);
        // an excluded topic is restored empty, and its offsets go on
        let start = if log.belongs_in_backup { log.start } else { end };

        Self {
            epoch: log.epoch,
            start,
            stable: log.stable.clamp(start, end),
            end,
            is_compacted: log.config.cleanup_policy.compact,
            generation: 0,
            archived: start,
        }
    }

    /// Whether this point or a later one can need the generation that ends with this head.
    #[must_use]
    pub fn may_lead_to(&self, last: &Head) -> bool {
        // The mark of an empty log names no head. Later marks can name any, but only for records from its end on.
        if self.start == self.end {
            return self.end < last.end;
        }

        // Generations only rise.
        self.generation <= last.generation()
    }

    /// Makes a head the log of this mark, as far as it and the pieces reach.
    pub fn complete(&self, head: &mut Head, pieces: &[Piece]) {
        // A later leader has records before `end` only after an unclean election, and they are other ones.
        let later = head.epochs.entries().iter().find(|entry| entry.epoch > self.epoch);
        head.cut(later.map_or(self.end, |entry| entry.start.min(self.end)));
        if head.end <= self.start {
            head.clear(self.start, self.start);
        }

        while let Some(next) = self.next_piece(head.end, pieces) {
            head.append(next.extent, &next.epochs);
        }
        head.cut(self.end);
        head.start = head.start.max(self.start);
        head.claim = self.epoch;
    }

    fn next_piece<'a>(&self, offset: Offset, pieces: &'a [Piece]) -> Option<&'a Piece> {
        pieces
            .iter()
            .filter(|piece| {
                piece.writer == self.epoch && (piece.extent.start..piece.extent.end).contains(&offset)
            })
            .filter(|piece| piece.is_stable() || offset >= self.stable)
            .max_by_key(|piece| piece.extent.end)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JournalRef {
    pub period: u32,
    pub key: Str,
    pub bytes: u64,
}

/// The records before `end` were still being copied from another topic, as an earlier point has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loan {
    pub point: PointRef,
    pub topic: TopicId,
    pub end: Offset,
}

impl Loan {
    /// A restored cluster keeps the ids of its topics, and a restored topic never does. So a topic's own id stands for
    /// the [`Parent`](crate::Parent) of the bucket, which also names the point.
    #[must_use]
    pub fn of_parent(id: TopicIdPartition, end: Offset) -> Self {
        Self { point: PointRef { name: Dated::default(), sampled: 0, time: Wall(0) }, topic: id.topic, end }
    }

    #[must_use]
    pub fn is_of_parent(&self, id: TopicIdPartition) -> bool {
        self.topic == id.topic
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Point {
    pub metadata: Dated,
    /// Without the partitions that never had a record.
    pub marks: BTreeMap<TopicIdPartition, Mark>,
    pub journals: Vec<JournalRef>,
    pub loans: BTreeMap<TopicIdPartition, Loan>,
    pub lag: Lag,
}

impl Point {
    /// Returns true if all partitions are from the same moment.
    #[must_use]
    pub fn is_exact(&self) -> bool {
        self.lag.late.is_empty()
    }

    #[must_use]
    pub fn needed_period(&self) -> u32 {
        let journals = self.journals.iter().filter(|_| !mutants::DeleteJournalEarly.active());
        let for_late = (!self.is_exact()).then_some(self.lag.needed_period);

        journals.map(|journal| journal.period).chain(for_late).fold(self.metadata.period, u32::min)
    }

    /// Gives a partition the mark and the loan that it has in `other`.
    pub(crate) fn copy_partition(&mut self, id: TopicIdPartition, other: &Self) {
        self.marks.remove(&id);
        self.marks.extend(other.marks.get(&id).filter(|mark| mark.end > Offset(0)).map(|mark| (id, *mark)));

        self.loans.remove(&id);
        self.loans.extend(other.loans.get(&id).map(|loan| (id, *loan)));
    }

    pub(crate) fn add_journals(&mut self, journals: &[JournalRef]) {
        self.journals.extend_from_slice(journals);
        self.journals.sort();
        self.journals.dedup();
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        if self.is_exact() {
            return codec::seal(Kind::Point, self);
        }

        let lagging = LaggingPoint { point: self.clone(), lag: self.lag.clone() };
        codec::seal_version(Kind::Point, LAGGING_VERSION, &lagging)
    }

    pub fn decode(bytes: Bytes) -> Result<Self, BadObject> {
        match codec::open_version(Kind::Point, LAGGING_VERSION, bytes.clone()) {
            Ok(LaggingPoint { point, lag }) => Ok(Self { lag, ..point }),
            Err(BadObject::Version(_)) => codec::open(Kind::Point, bytes),
            Err(other) => Err(other),
        }
    }
}

/// Format version 1, which has no lag.
impl Field for Point {
    fn write(&self, out: &mut Vec<u8>) {
        self.metadata.write(out);
        self.marks.write(out);
        self.journals.write(out);
        self.loans.write(out);
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        Some(Self {
            metadata: Field::read(bytes)?,
            marks: Field::read(bytes)?,
            journals: Field::read(bytes)?,
            loans: Field::read(bytes)?,
            lag: Lag::default(),
        })
    }
}

/// Format version 2.
struct LaggingPoint {
    point: Point,
    lag: Lag,
}

/// The points of a quiet cluster share one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PointRef {
    pub name: Dated,
    /// The last entry before the sample.
    pub sampled: u64,
    /// The controller's clock after the sample. Nothing that happened later is in the point.
    pub time: Wall,
}

impl PointRef {
    /// The name under which the same moment is written again, once more of its uploads have ended.
    #[must_use]
    pub fn next_revision(self) -> Self {
        Self { name: Dated { unique: self.name.unique.wrapping_add(1), ..self.name }, ..self }
    }

    /// The form in the metadata of a restored cluster or topic.
    #[must_use]
    pub fn to_text(self) -> Str {
        format!("{},{},{},{}", self.name.period, self.name.unique, self.sampled, self.time.0).into()
    }

    #[must_use]
    pub fn of_text(text: &str) -> Option<Self> {
        let [period, unique, sampled, time] = text.split(',').collect::<Vec<_>>()[..] else { return None };
        let name = Dated { period: period.parse().ok()?, unique: unique.parse().ok()? };
        Some(Self { name, sampled: sampled.parse().ok()?, time: Wall(time.parse().ok()?) })
    }
}

fields! {
    Mark { epoch, start, stable, end, is_compacted, generation, archived }
    JournalRef { period, key, bytes }
    Loan { point, topic, end }
    LaggingPoint { point, lag }
    PointRef { name, sampled, time }
}
