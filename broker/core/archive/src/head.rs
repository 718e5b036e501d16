//! The head of a partition lists its records in the bucket. It is the only object of a partition that changes, and it
//! is replaced only if it is unchanged.

use crate::{
    BadObject, Extent, LogView, ObjectName, Page,
    codec::{self, Kind, fields},
};
use klamm_log::LeaderEpochCache;
use klamm_types::{Bytes, LeaderEpoch, Offset, Wall, invariant};
use std::ops::Range;

const GENERATION_SHIFT: u32 = 24;
const TERM_SHIFT: u32 = 56;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// Rises with each write, because equal content has an equal ETag. Its upper bits are the generation, whose upper
    /// bits are the term. Versions without a history only count on, so they can share the heads during an upgrade.
    pub revision: u64,
    /// The epoch of the last leader that has written the head. Earlier leaders stop when they read it.
    pub claim: LeaderEpoch,
    /// The end of the records that this leader has from earlier ones.
    pub inherited_end: Offset,
    /// The log start offset. The extents begin later while a restore copies them.
    pub start: Offset,
    pub end: Offset,
    /// The last time at which an upload reached the last stable offset.
    pub caught_up: Wall,
    /// Compaction may have removed tombstones before their upload, so the extents may have deleted keys.
    pub lacks_tombstones: bool,
    pub epochs: LeaderEpochCache,
    /// Consecutive, and up to `end`.
    pub extents: Vec<Extent>,
    /// Committed records that a later leader did not have. They are kept for `retention.ms`, and never served.
    pub set_aside: Vec<Extent>,
}

fields! {
    Head { revision, claim, inherited_end, start, end, caught_up, lacks_tombstones, epochs, extents, set_aside }
}

impl Head {
    /// A head without records, whose first upload begins at `end`.
    #[must_use]
    pub fn empty(start: Offset, end: Offset) -> Self {
        Self {
            revision: 0,
            claim: LeaderEpoch::NONE,
            inherited_end: Offset(0),
            start,
            end,
            caught_up: Wall(0),
            lacks_tombstones: false,
            epochs: LeaderEpochCache::default(),
            extents: Vec::new(),
            set_aside: Vec::new(),
        }
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        let are_consecutive = self.extents.windows(2).all(|pair| pair[0].end == pair[1].start);
        let reach_the_end = self.extents.last().is_none_or(|last| last.end == self.end);
        invariant("extents_have_no_hole", are_consecutive && reach_the_end && self.start <= self.end);
        codec::seal(Kind::Head, self)
    }

    pub fn decode(bytes: Bytes) -> Result<Self, BadObject> {
        codec::open(Kind::Head, bytes)
    }

    /// Within a generation the head only grows. A [`Change`](crate::Change) ends it.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.revision >> GENERATION_SHIFT
    }

    pub fn begin_generation(&mut self) {
        self.revision = (self.generation() + 1) << GENERATION_SHIFT;
    }

    /// The term of the history in which the head was last claimed.
    #[must_use]
    pub fn term(&self) -> u8 {
        (self.revision >> TERM_SHIFT) as u8
    }

    /// Takes a head that another copy of the cluster may have written. That copy has used the same epochs for other
    /// records, so only those count that have left this cluster's disks, which was before the two parted.
    pub fn begin_term(&mut self, term: u8, log: &LogView) {
        self.revision = u64::from(term) << TERM_SHIFT;
        self.claim = LeaderEpoch::NONE;
        self.cut(log.local_start);
        if self.covered().is_empty() {
            self.clear(log.start, log.own_start());
        }
    }

    /// Returns true if the extents certainly have records that compaction has removed from the log.
    #[must_use]
    pub fn has_erased_records(&self, log: &LogView) -> bool {
        let local = self.extents.iter().filter(|extent| extent.start >= log.local_start);
        local.map(|extent| extent.bytes).sum::<u64>() > log.local_bytes
    }

    /// The offsets that can be read.
    #[must_use]
    pub fn covered(&self) -> Range<Offset> {
        self.extents.first().map_or(self.end, |first| first.start.max(self.start))..self.end
    }

    /// Returns true if the extents reach back to the log start.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.covered().start <= self.start
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.extents.iter().map(|extent| extent.bytes).sum()
    }

    /// The extents from the one with `offset` on.
    #[must_use]
    pub fn extents_from(&self, offset: Offset) -> &[Extent] {
        &self.extents[self.extents.partition_point(|extent| extent.end <= offset)..]
    }

    /// The offset up to which a log has the same records. Two records with the same offset and epoch are the same, and
    /// so are all before them.
    #[must_use]
    pub fn common_end(&self, log: Range<Offset>, epochs: &LeaderEpochCache) -> Offset {
        let (from, until) = (log.start.max(self.covered().start), log.end.min(self.end));
        let changes = self.epochs.entries().iter().chain(epochs.entries()).map(|entry| entry.start);
        let differs = |at: &Offset| {
            let both = self.epochs.epoch_of(*at).zip(epochs.epoch_of(*at));
            (from..until).contains(at) && both.is_some_and(|(here, there)| here != there)
        };
        changes.chain([from]).filter(differs).min().unwrap_or(until)
    }

    /// Makes the head that of a new leader. Returns the offsets that differ from its log, and are set aside.
    pub fn take_over(&mut self, log: &LogView, epochs: &LeaderEpochCache) -> Range<Offset> {
        let own = epochs.entries().iter().find(|entry| entry.epoch >= log.epoch);
        (self.claim, self.inherited_end) = (log.epoch, own.map_or(log.end, |entry| entry.start));
        let differing = self.common_end(log.local_start..log.end, epochs)..self.end;
        if !differing.is_empty() {
            self.set_aside.extend(self.extents_from(differing.start).to_vec());
            self.cut(differing.start);
            if self.covered().is_empty() {
                self.clear(log.start, log.own_start());
            }
        }
        differing
    }

    /// Removes the offsets from `end` on.
    pub fn cut(&mut self, end: Offset) {
        self.extents.retain(|extent| extent.start < end);
        if let Some(last) = self.extents.last_mut() {
            last.end = last.end.min(end);
        }
        self.epochs.truncate_from_end(end);
        (self.start, self.end) = (self.start.min(end), self.end.min(end));
    }

    pub fn clear(&mut self, start: Offset, end: Offset) {
        self.extents.clear();
        self.epochs.clear();
        (self.start, self.end, self.lacks_tombstones) = (start, end, false);
    }

    /// Adds an extent that has the offset `self.end`. `epochs` are those of the log that it comes from.
    pub fn append(&mut self, extent: Extent, epochs: &LeaderEpochCache) {
        let first = epochs.epoch_of(self.end).map(|epoch| (epoch, self.end));
        let later =
            epochs.entries().iter().filter(|entry| entry.start > self.end && entry.start < extent.end);
        for (epoch, start) in first.into_iter().chain(later.map(|entry| (entry.epoch, entry.start))) {
            self.epochs.assign(epoch, start);
        }
        self.extents.push(Extent { start: self.end, ..extent });
        self.end = extent.end;
    }

    /// Adds an extent that reaches up to the first one.
    pub fn prepend(&mut self, extent: Extent) {
        self.extents.insert(0, Extent { end: self.covered().start, ..extent });
    }

    /// Moves the log start. Returns the objects that have left the head. The objects of a page leave one by one, after
    /// [`Head::unfold_first`].
    pub fn drop_before(&mut self, start: Offset) -> Vec<ObjectName> {
        let count = self.extents.iter().take_while(|one| one.end <= start && !one.is_page()).count();
        let dropped: Vec<_> = self.extents.drain(..count).map(|extent| extent.object).collect();
        self.start = self.extents.first().map_or(start, |first| start.min(first.end.plus(-1)));
        self.end = self.end.max(self.start);
        self.epochs.truncate_from_start(self.start);
        dropped
    }

    /// Replaces the first extent, which refers to `page`, by the extents of the page.
    pub fn unfold_first(&mut self, page: &Page) {
        let reference = self.extents[0];
        self.extents.splice(..1, page.within(&reference));
    }

    /// The indexes of the extents for the next page. The oldest extents stay in the head for retention.
    #[must_use]
    pub fn foldable(&self, page_extents: usize) -> Option<Range<usize>> {
        let mut at = 0;
        for run in self.extents.split(Extent::is_page) {
            let foldable = if at == 0 { page_extents } else { at }..at + run.len();
            if foldable.len() >= page_extents {
                return Some(foldable.start..foldable.start + page_extents);
            }
            at += run.len() + 1;
        }
        None
    }

    /// The log start after `retention.ms` and `retention.bytes`. As in Kafka, records expire only in their order.
    #[must_use]
    pub fn retained_start(&self, retention_bytes: i64, has_expired: impl Fn(&Extent) -> bool) -> Offset {
        let mut excess = u64::try_from(retention_bytes).map_or(0, |keep| self.bytes().saturating_sub(keep));
        let expired = self.extents.iter().take_while(|extent| {
            let is_excess = extent.bytes <= excess;
            excess = excess.saturating_sub(extent.bytes);
            is_excess || has_expired(extent)
        });
        expired.last().map_or(self.start, |last| last.end.max(self.start))
    }
}
