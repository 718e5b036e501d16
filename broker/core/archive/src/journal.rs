//! A journal object has the newest batches of all partitions that one broker leads. It makes them part of the backup
//! with one request, long before each partition has an object of its own.

use crate::{
    BadObject, Content, Extent, Head, ObjectBuilder, ObjectName,
    codec::{self, Kind, fields},
    names::Dated,
};
use klamm_log::LeaderEpochCache;
use klamm_types::{BrokerId, Buf, Bytes, LeaderEpoch, TopicIdPartition, Wall};
use std::ops::Range;

/// The batches of one partition in a journal object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    pub id: TopicIdPartition,
    /// The epoch of the leader that has uploaded it.
    pub writer: LeaderEpoch,
    pub extent: Extent,
    /// The epochs from the record before the extent on.
    pub(crate) epochs: LeaderEpochCache,
}

/// The index at the end of a journal object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Journal {
    pub pieces: Vec<Piece>,
}

fields! {
    Piece { id, writer, extent, epochs }
    Journal { pieces }
}

impl Journal {
    /// The place of the index in an object of `size` bytes that ends with `tail`.
    pub fn index_range(size: u64, tail: &[u8]) -> Result<Range<u64>, BadObject> {
        let length = tail.last_chunk::<4>().map(|last| u64::from(last.as_slice().get_u32()));
        let range = length.and_then(|length| Some(size.checked_sub(length + 4)?..size - 4));
        range.ok_or(BadObject::Malformed)
    }

    pub fn decode(index: Bytes) -> Result<Self, BadObject> {
        codec::open(Kind::Journal, index)
    }
}

impl Piece {
    /// Returns true if a partial restore does not need the piece: the head has its offsets, or all that a later
    /// leader has of them.
    #[must_use]
    pub fn is_obsolete(&self, head: &Head) -> bool {
        head.end >= self.extent.end || head.claim > self.writer && head.end >= head.inherited_end
    }

    #[must_use]
    pub fn is_stable(&self) -> bool {
        !matches!(self.extent.object, ObjectName::Unstable(_))
    }

    fn continues(&self, head: &Head) -> bool {
        let last = head.end.plus(-1);
        let epochs = head.epochs.epoch_of(last).zip(self.epochs.epoch_of(last));
        self.extent.start <= head.end
            && self.is_stable()
            && !self.is_obsolete(head)
            && epochs.is_none_or(|(one, other)| one == other)
    }
}

impl Head {
    /// Adds the pieces that continue the log, for a partial restore. Pieces of two leaders differ only after an
    /// unclean election, and then the later leader is right. `claim` becomes the latest epoch of all.
    pub fn continue_with(&mut self, pieces: &[Piece]) {
        let rank = |piece: &&Piece| (piece.writer, piece.extent.end);
        let mut latest = self.claim;
        while let Some(next) = pieces.iter().filter(|piece| piece.continues(self)).max_by_key(rank) {
            self.append(next.extent, &next.epochs);
            latest = latest.max(next.writer);
        }
        self.claim = latest;
    }
}

#[derive(Debug)]
pub struct JournalBuilder {
    key: String,
    object: ObjectBuilder,
    journal: Journal,
}

impl JournalBuilder {
    #[must_use]
    pub fn new(node: BrokerId, name: Dated, block_bytes: usize) -> Self {
        let (key, object) = match name.period {
            0 => (ObjectName::journal_key(node, name.unique), ObjectName::Journal(node, name.unique)),
            _ => (name.key("journal"), ObjectName::DatedJournal(name)),
        };
        Self { key, object: ObjectBuilder::new(object, block_bytes), journal: Journal::default() }
    }

    #[must_use]
    pub fn bytes(&self) -> usize {
        self.object.bytes()
    }

    /// Adds batches of a log with these epochs.
    pub fn add(
        &mut self,
        (id, writer): (TopicIdPartition, LeaderEpoch),
        content: Content,
        mut epochs: LeaderEpochCache,
        now: Wall,
    ) {
        epochs.truncate_from_start(content.start.plus(-1));
        epochs.truncate_from_end(content.end);
        let extent = self.object.add(content, Bytes::new(), now);
        self.journal.pieces.push(Piece { id, writer, extent, epochs });
    }

    /// Notes that the last added batches reach beyond the last stable offset. Earlier versions would take them for
    /// stable ones, so a journal object from before the history does not list them.
    pub fn mark_unstable(&mut self) {
        if let Some(mut piece) = self.journal.pieces.pop()
            && let ObjectName::DatedJournal(name) = piece.extent.object
        {
            piece.extent.object = ObjectName::Unstable(name);
            self.journal.pieces.push(piece);
        }
    }

    /// Returns the key of the object, its parts, and its index.
    #[must_use]
    pub fn finish(mut self) -> (String, Vec<Bytes>, Journal) {
        self.object.push(codec::seal(Kind::Journal, &self.journal));
        (self.key, self.object.finish(), self.journal)
    }
}
