//! Offsets by timestamp (ListOffsets). No other read parses records.

use super::{Log, place};
use crate::{
    StorageError,
    scan::{FAR_BYTES, Scan, SegmentBatch},
    segment::Segment,
};
use klamm_records::{Batch, DecodeLimits, Decoder, TimestampType};
use klamm_types::{Bytes, LeaderEpoch, Offset, Wall};
use std::{io, ops::ControlFlow};

/// A search runs on the log thread, so it gives up on a batch sooner than the check of a produced one.
const LIMITS: DecodeLimits = DecodeLimits { records_bytes: 256 << 20, ..DecodeLimits::WIDEST };

/// A record that was found by its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampOffset {
    pub timestamp: Wall,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
}

impl Log {
    /// Returns the first record whose timestamp is at least `timestamp`.
    pub fn offset_for_timestamp(&mut self, timestamp: Wall) -> Result<Option<TimestampOffset>, StorageError> {
        self.device.check()?;
        self.search_timestamp(timestamp).map_err(|error| self.handle_error(&error))
    }

    /// Returns the first record with the greatest timestamp (KIP-734).
    pub fn offset_of_max_timestamp(&mut self) -> Result<Option<TimestampOffset>, StorageError> {
        self.device.check()?;
        let max = self.max_timestamp().map_err(|error| self.handle_error(&error))?;
        max.map_or(Ok(None), |max| self.offset_for_timestamp(max))
    }

    /// The greatest timestamp at the end of the log, as far as it is in memory. Retention keeps the last records until
    /// it has expired. Two segments count, because the last one may only just have begun.
    #[must_use]
    pub fn newest_timestamp(&self) -> Option<Wall> {
        self.segments.iter().rev().take(2).filter_map(Segment::loaded_largest).max()
    }

    /// Returns the time from which retention counts for the record at `offset`.
    ///
    /// Segments are deleted in order, so the earlier ones count too. Retention has loaded their timestamps up to the
    /// segment at which it stops, and the others are not read from the disk for this.
    pub fn retention_timestamp(&mut self, offset: Offset) -> Result<Option<Wall>, StorageError> {
        self.device.check()?;
        let at = self.segment_of(offset);
        let place = place!(self);
        let own = self.segments[at].largest(place).map_err(|error| self.handle_error(&error))?;

        let earlier = self.segments[..at].iter().filter_map(Segment::loaded_largest).max();
        let newest = own.map(|own| earlier.map_or(own.timestamp, |earlier| earlier.max(own.timestamp)));
        Ok(newest.map(|newest| self.retention_start(at, newest)))
    }

    /// Estimates when the batch with `offset` and `timestamp` was appended. Producers may send the times of past
    /// events, so two things correct it: the batch has arrived after all timestamps before it, and if even the newest
    /// timestamp was old at the last write, all batches are assumed to be that late.
    pub fn estimate_append_time(&mut self, offset: Offset, timestamp: Wall) -> Result<Wall, StorageError> {
        self.device.check()?;
        let before = self.timestamp_before(offset).map_err(|error| self.handle_error(&error))?;
        self.load_newest_timestamp().map_err(|error| self.handle_error(&error))?;

        let last_write = self.last_write();
        let before = before.filter(|before| *before <= last_write); // one in the future proves nothing
        let delay = self.newest_timestamp().map_or(0, |newest| last_write.0.saturating_sub(newest.0).max(0));

        Ok(Wall(before.map_or(timestamp, |before| before.max(timestamp)).0.saturating_add(delay)))
    }

    /// The greatest timestamp before `offset`, as far as the time indexes of its segment and the previous one have it.
    fn timestamp_before(&mut self, offset: Offset) -> io::Result<Option<Wall>> {
        let at = self.segment_of(offset);
        let place = place!(self);

        let indexed = self.segments[at].times.floor(place, |entry| entry.offset < offset)?;
        let previous = match at.checked_sub(1) {
            Some(previous) => self.segments[previous].largest(place)?,
            None => None,
        };
        Ok(indexed.map(|(_, entry)| entry).into_iter().chain(previous).map(|entry| entry.timestamp).max())
    }

    fn load_newest_timestamp(&mut self) -> io::Result<()> {
        let place = place!(self);
        for segment in self.segments.iter_mut().rev().take(2) {
            segment.load_tail(place)?;
        }
        Ok(())
    }

    /// The greatest timestamp of the records from the log start on. The time index of the first segment may refer to a deleted record.
    fn max_timestamp(&mut self) -> io::Result<Option<Wall>> {
        let (start, place) = (self.start, place!(self));
        let mut max: Option<Wall> = None;
        for segment in &mut self.segments {
            if segment.base >= start {
                max = max.max(segment.largest_of_records(place)?);
                continue;
            }
            let Some(first) = segment.find(place, start)? else { continue };
            let size = segment.size;
            let mut scan = Scan::new(segment.file(place)?.as_ref(), first.position, size, FAR_BYTES);
            while let Some(found) = scan.next_batch()? {
                let is_whole = found.header.base_offset >= start;
                max = max.max(if found.header.record_count == 0 {
                    None
                } else if is_whole {
                    Some(found.header.max_timestamp)
                } else {
                    max_timestamp_from(&mut scan, &found, start)?
                });
            }
        }
        Ok(max)
    }

    fn search_timestamp(&mut self, timestamp: Wall) -> io::Result<Option<TimestampOffset>> {
        let start = self.start;
        let place = place!(self);
        for segment in &mut self.segments[..] {
            if segment.largest_of_records(place)?.is_none_or(|largest| largest < timestamp) {
                continue;
            }
            let from = segment.offset_before(place, timestamp)?.max(start);
            let Some(first) = segment.find(place, from)? else { continue };
            let size = segment.size;
            let mut scan = Scan::new(segment.file(place)?.as_ref(), first.position, size, FAR_BYTES);
            while let Some(found) = scan.next_batch()? {
                if found.header.max_timestamp < timestamp || found.header.record_count == 0 {
                    continue;
                }
                if let Some(record) = record_in(&mut scan, &found, timestamp, start)? {
                    return Ok(Some(record));
                }
            }
        }
        Ok(None)
    }
}

/// Returns the greatest timestamp of the records from `start` on in a batch.
fn max_timestamp_from(scan: &mut Scan<'_>, found: &SegmentBatch, start: Offset) -> io::Result<Option<Wall>> {
    if found.header.attributes.timestamps() == TimestampType::LogAppendTime {
        return Ok(Some(found.header.max_timestamp));
    }
    let bytes = Bytes::copy_from_slice(scan.bytes(found)?);
    let batch = Batch::parse(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let mut max = None;
    let read = batch.visit_records(&mut Decoder::default(), LIMITS, |record| {
        max = max.max((record.offset >= start).then_some(record.timestamp));
        ControlFlow::<()>::Continue(())
    });
    Ok(read.map_or(Some(found.header.max_timestamp), |_| max))
}

/// Returns the first record of the batch at or after `timestamp` and `start`. If the records are malformed or
/// exceed the limits, returns the first offset of the batch.
fn record_in(
    scan: &mut Scan<'_>,
    found: &SegmentBatch,
    timestamp: Wall,
    start: Offset,
) -> io::Result<Option<TimestampOffset>> {
    let header = found.header;
    let answer = |timestamp, offset| TimestampOffset { timestamp, offset, leader_epoch: header.leader_epoch };
    if header.attributes.timestamps() == TimestampType::LogAppendTime {
        return Ok(Some(answer(header.max_timestamp, header.base_offset.max(start))));
    }
    let bytes = Bytes::copy_from_slice(scan.bytes(found)?);
    let batch = Batch::parse(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let search = batch.visit_records(&mut Decoder::default(), LIMITS, |record| {
        match record.timestamp >= timestamp && record.offset >= start {
            true => ControlFlow::Break(answer(record.timestamp, record.offset)),
            false => ControlFlow::Continue(()),
        }
    });
    Ok(search.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot parse a batch in a search by timestamp");
        Some(answer(header.max_timestamp, header.base_offset.max(start)))
    }))
}
