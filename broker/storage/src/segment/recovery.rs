//! Brings the indexes of a segment into a state from which the recovery after a crash can go on.

use super::Segment;
use crate::{
    index_file::Place,
    scan::{FAR_BYTES, NEAR_BYTES, Scan, SegmentBatch},
};
use klamm_log::TimeEntry;
use klamm_records::crc_of;
use klamm_types::Offset;
use std::io;

fn is_of(entry: TimeEntry, found: &SegmentBatch) -> bool {
    entry.offset == found.header.last_offset() && entry.timestamp == found.header.max_timestamp
}

impl Segment {
    /// Goes back to the last indexed batch before the recovery point, and returns its position. The recovery adds the
    /// batches from there on.
    pub(crate) fn rewind(&mut self, place: Place<'_>, recovery_point: Offset) -> io::Result<u64> {
        let first_removed = self.times.first_after(place, |entry| entry.offset < recovery_point)?;
        self.truncate_indexes(place, recovery_point)?;

        let time_entries = self.times.count();
        self.drop_doubtful_entries(place)?;

        // A wrong offset can make an entry seem to be after the recovery point.
        let is_rightly_removed = first_removed.map_or(Ok(true), |entry| self.confirms(place, entry))?;
        let has_lost_entries = !is_rightly_removed || self.times.count() < time_entries;

        let position = self.last_indexed_position(place)?;
        let is_covered = !has_lost_entries && self.time_index_covers(place, position)?;
        let indexed = self.indexed_largest(place)?;

        self.size = position;
        self.since_index_bytes = 0;
        self.largest = Some(indexed);

        if !is_covered {
            self.largest = Some(self.largest_from(place, 0, FAR_BYTES, indexed)?);

            // The next start could not tell that an entry was dropped.
            self.push_time();
            self.times.write(place)?;
        }

        Ok(position)
    }

    /// Removes the last index entries until they match existing batches. A power loss may have left parts of entries
    /// after the recovery point, which can look like valid lower entries.
    fn drop_doubtful_entries(&mut self, place: Place<'_>) -> io::Result<()> {
        while let Some((last, before)) = self.index.last_two(place)? {
            let grows = before.is_none_or(|b| b.offset < last.offset && b.position < last.position);
            if grows
                && self
                    .header_at(place, u64::from(last.position))?
                    .is_some_and(|h| h.last_offset() == last.offset)
            {
                break;
            }
            self.index.truncate(place, self.index.count() - 1)?;
        }

        while let Some((last, before)) = self.times.last_two(place)? {
            let grows = before.is_none_or(|b| b.offset < last.offset && b.timestamp < last.timestamp);
            if grows && self.keeps_time_entry(place, last)? {
                break;
            }
            self.times.truncate(place, self.times.count() - 1)?;
        }

        Ok(())
    }

    /// A damaged batch is no proof against an entry. It stays for a repair if it is before the last indexed one.
    fn keeps_time_entry(&mut self, place: Place<'_>, entry: TimeEntry) -> io::Result<bool> {
        let is_damaged = match self.find(place, entry.offset) {
            Ok(Some(found)) if is_of(entry, &found) => return Ok(true),
            Ok(Some(found)) => !self.has_right_checksum(place, &found)?,
            Ok(None) => false,
            Err(_) => true,
        };

        Ok(is_damaged && self.index.last(place)?.is_some_and(|last| entry.offset < last.offset))
    }

    fn has_right_checksum(&mut self, place: Place<'_>, found: &SegmentBatch) -> io::Result<bool> {
        let size = self.size;
        let mut scan = Scan::new(self.file(place)?.as_ref(), found.position, size, NEAR_BYTES);

        Ok(crc_of(scan.bytes(found)?) == found.header.crc)
    }
}
