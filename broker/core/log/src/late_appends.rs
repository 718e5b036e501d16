//! The times at which records with old timestamps were appended, so that `retention.ms` can count from them.
//!
//! 1. A leader notes the offset and the time of a batch that arrives more than [`TOLERANCE_MS`] after both its
//!    timestamp and the last note. So no record was appended later than that after its timestamp or an earlier note.
//! 2. Followers get the notes from the leader, and never make their own. So a copy starts no clock.
//! 3. No record was appended after the last write of its file, which makes the time exact for an original.
//!
//! The file `klamm.late-appends` of a log and the field `LateAppends` of a fetch response have the same format:
//!
//! ```text
//! note: offset i64 ┆ milliseconds since 1970 i64 ┆ crc32c of both, u32
//! ```

use crate::LogConfig;
use klamm_types::{Buf, BufMut, Offset, Wall, crc32c};

pub const LATE_APPENDS_FILE: &str = "klamm.late-appends";

/// Ordinary producers are faster, and cause no note. A backfill causes one in this time.
const TOLERANCE_MS: i64 = 60_000;

/// Merging keeps records longer by at most 3 % of the time that the notes span.
const NOTES_MAX: usize = 64;

const NOTE_BYTES: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Note {
    offset: Offset,
    time: Wall,
}

/// Offsets and times both ascend. A note that has outlived a truncation only keeps records longer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LateAppends(Vec<Note>);

impl LateAppends {
    /// Notes the append of a producer's batch if it is late, and returns true then.
    pub fn record(&mut self, offset: Offset, timestamp: Wall, now: Wall) -> bool {
        let is_late = now > self.latest_append(offset.plus(1), timestamp);
        if is_late {
            self.insert(Note { offset, time: now });
        }
        is_late
    }

    /// Adds encoded notes. Each has its own checksum, so a torn write loses no others.
    pub fn merge(&mut self, encoded: &[u8]) {
        for note in encoded.as_chunks::<NOTE_BYTES>().0 {
            let (mut fields, mut checksum) = note.split_at(NOTE_BYTES - 4);
            if crc32c(fields) == checksum.get_u32() {
                self.insert(Note { offset: Offset(fields.get_i64()), time: Wall(fields.get_i64()) });
            }
        }
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.0.len() * NOTE_BYTES);
        for Note { offset, time } in &self.0 {
            let from = out.len();
            out.put_i64(offset.0);
            out.put_i64(time.0);
            out.put_u32(crc32c(&out[from..]));
        }
        out
    }

    /// Keeps the last note at or before `start`, which covers the records after it.
    pub fn forget_before(&mut self, start: Offset) {
        let passed = self.0.partition_point(|note| note.offset <= start);
        self.0.drain(..passed.saturating_sub(1));
    }

    #[must_use]
    pub fn has_note_from(&self, offset: Offset) -> bool {
        self.0.last().is_some_and(|last| last.offset >= offset)
    }

    /// The time from which `retention.ms` counts for some records before `end`. `newest` is their greatest timestamp,
    /// and none was written to this replica after `last_write`.
    #[must_use]
    pub fn retention_start(&self, config: &LogConfig, end: Offset, newest: Wall, last_write: Wall) -> Wall {
        if config.retains_from_append() {
            newest.max(self.latest_append(end, newest).min(last_write))
        } else {
            newest
        }
    }

    fn latest_append(&self, end: Offset, newest: Wall) -> Wall {
        let noted = self.0.iter().rfind(|note| note.offset < end);
        let known = noted.map_or(newest, |note| note.time.max(newest));
        Wall(known.0.saturating_add(TOLERANCE_MS))
    }

    fn insert(&mut self, new: Note) {
        let covers = |one: &Note, other: &Note| one.offset <= other.offset && one.time >= other.time;
        if self.0.iter().any(|old| covers(old, &new)) {
            return;
        }

        self.0.retain(|old| !covers(&new, old));
        self.0.insert(self.0.partition_point(|old| old.offset < new.offset), new);

        // A note takes the time of its successor, where that is nearest to the time of its predecessor.
        if self.0.len() > NOTES_MAX {
            let span = |at: &usize| self.0[*at].time.0.saturating_sub(self.0[at - 2].time.0);
            let at = (2..self.0.len()).min_by_key(span).expect("there are many notes");
            self.0[at - 1].time = self.0.remove(at).time;
        }
        debug_assert!(self.0.is_sorted_by(|one, next| one.offset < next.offset && one.time < next.time));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CleanupPolicy, RetentionFrom};

    const MINUTE: i64 = 60_000;
    const NOW: i64 = 1_800_000_000_000;
    const OLD: Wall = Wall(1000);

    fn config() -> LogConfig {
        LogConfig { retention_from: RetentionFrom::Append, ..LogConfig::default() }
    }

    #[test]
    fn retention_counts_from_a_noted_append_and_not_from_a_copy() {
        let mut notes = LateAppends::default();
        assert!(!notes.record(Offset(0), Wall(NOW - MINUTE), Wall(NOW)), "an ordinary producer");
        assert!(notes.record(Offset(10), OLD, Wall(NOW)));
        assert!(!notes.record(Offset(20), OLD, Wall(NOW + MINUTE)), "the last note covers it");

        let compacted =
            LogConfig { cleanup_policy: CleanupPolicy { delete: true, compact: true }, ..config() };
        let much_later = NOW + 1000 * MINUTE;
        for (config, end, newest, last_write, expected) in [
            (config(), 11, OLD.0, NOW + 5, NOW + 5),
            (config(), 11, OLD.0, much_later, NOW + MINUTE),
            (config(), 10, OLD.0, much_later, OLD.0 + MINUTE),
            (config(), 10, NOW - 9, NOW, NOW),
            (config(), 11, much_later, NOW, much_later),
            (compacted, 11, OLD.0, NOW, OLD.0),
            (LogConfig::default(), 11, OLD.0, NOW, OLD.0),
        ] {
            let start = notes.retention_start(&config, Offset(end), Wall(newest), Wall(last_write));
            assert_eq!(start, Wall(expected), "{end} {newest} {last_write}");
        }
    }

    #[test]
    fn a_long_backfill_has_few_notes_that_are_never_early_on_any_replica() {
        const MINUTES: i64 = 5000;
        let time = |offset: i64| Wall(NOW + offset * MINUTE / 2);
        let (mut leader, mut follower) = (LateAppends::default(), LateAppends::default());
        for offset in 0..2 * MINUTES {
            if leader.record(Offset(offset), OLD, time(offset)) && offset % 7 == 0 {
                follower.merge(&leader.encode());
            }
        }
        follower.merge(&leader.encode());

        for (notes, percent) in [(leader, 4), (follower, 10)] {
            assert!(notes.0.len() <= NOTES_MAX);
            for offset in 0..2 * MINUTES {
                let start = notes.retention_start(&config(), Offset(offset + 1), OLD, Wall(i64::MAX));
                let excess = start.0 - time(offset).0;
                assert!((0..MINUTES * MINUTE * percent / 100).contains(&excess), "{offset}: {excess}");
            }
        }
    }

    #[test]
    fn damage_and_deletion_leave_the_other_notes() {
        let mut notes = LateAppends::default();
        for index in 0..3 {
            notes.record(Offset(10 * index), OLD, Wall(NOW + 2 * index * MINUTE));
        }

        let mut encoded = notes.encode();
        encoded[9] ^= 1;
        encoded.push(0);
        let mut decoded = LateAppends::default();
        decoded.merge(&encoded);

        notes.forget_before(Offset(15));
        assert_eq!((decoded.0.len(), &decoded), (2, &notes));
    }
}
