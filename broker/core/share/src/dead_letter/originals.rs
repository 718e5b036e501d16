//! Finds the records behind the offsets that a group has given up.
//!
//! A fetch locks whole batches by their headers, so the offsets include those that compaction has emptied. An offset is
//! left out only if the log proves that it has no record.

use klamm_records::{Batch, BatchBody, Compression, Decoder, MalformedRecord, Record};
use klamm_types::{Bytes, Offset, Wall};
use std::ops::Range;

/// The most offsets of one step.
const OFFSETS_MAX: i64 = 500;

/// Of a batch that is larger when decompressed, only the keys are read.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// What a log has at an offset.
#[derive(Clone, Debug)]
pub enum LogExcerpt {
    /// The batch with the offset, or the first one behind it.
    Batch(Bytes),
    /// There is no batch from the offset on.
    Compacted,
    /// The log begins at this later offset.
    DeletedBefore(Offset),
}

/// The reason why a dead letter lacks parts of its record.
#[derive(Clone, Copy, Debug)]
pub(super) enum Omission {
    TooLarge,
    Deleted,
    Unreadable,
}

/// As much of a record as its dead letter gets.
pub(super) struct Original {
    pub(super) record: Record,
    pub(super) omission: Option<Omission>,
}

/// The records of the first offsets of a range.
pub(super) struct Originals {
    pub(super) records: Vec<Original>,
    /// The first offset that was not examined. It is after the start of the range.
    pub(super) end: Offset,
    pub(super) compression: Compression,
}

impl Original {
    fn bare(offset: Offset, key: Option<Bytes>, omission: Option<Omission>) -> Self {
        Self {
            record: Record { offset, timestamp: Wall(0), key, value: None, headers: Vec::new() },
            omission,
        }
    }
}

impl Originals {
    /// Without `copies`, the records have only their offsets.
    pub(super) fn find(log: &LogExcerpt, offsets: &Range<Offset>, copies: bool) -> Self {
        let first = offsets.start;
        let until = |end: Offset| first..end.min(offsets.end).clamp(first.plus(1), first.plus(OFFSETS_MAX));
        let batch = match log {
            LogExcerpt::Batch(bytes) => Batch::parse(bytes).ok(),
            LogExcerpt::Compacted => return Self::assume(offsets.end..offsets.end, None),
            LogExcerpt::DeletedBefore(start) => {
                return Self::assume(until(*start), copies.then_some(Omission::Deleted));
            }
        };

        let unreadable = copies.then_some(Omission::Unreadable);
        let Some(batch) = batch.filter(|batch| batch.crc_matches() && first < batch.header().next_offset())
        else {
            return Self::assume(until(first), unreadable);
        };

        let offsets = until(batch.header().next_offset());
        let compression = batch.header().attributes.compression().unwrap_or_default();
        match read(&batch, &offsets, copies) {
            Ok(records) => Self { records, end: offsets.end, compression },
            Err(_) => Self::assume(offsets, unreadable),
        }
    }

    /// Takes each offset for a record.
    fn assume(offsets: Range<Offset>, omission: Option<Omission>) -> Self {
        let records =
            (offsets.start.0..offsets.end.0).map(|offset| Original::bare(Offset(offset), None, omission));
        Self { records: records.collect(), end: offsets.end, compression: Compression::None }
    }
}

fn read(batch: &Batch, offsets: &Range<Offset>, copies: bool) -> Result<Vec<Original>, MalformedRecord> {
    let mut found = Vec::new();
    if copies && let Ok(records) = batch.records(DECOMPRESSED_BYTES_MAX) {
        for record in records {
            let record = record?;
            if offsets.contains(&record.offset) {
                found.push(Original { record, omission: None });
            }
        }
        return Ok(found);
    }

    let mut key_bytes = 0;
    BatchBody::of(batch, &mut Decoder::default())?.for_each(|record| {
        if offsets.contains(&record.offset) {
            key_bytes += record.key.map_or(0, <[u8]>::len);
            let key = record.key.filter(|_| copies && key_bytes <= DECOMPRESSED_BYTES_MAX);
            let omission = copies.then_some(Omission::TooLarge);
            found.push(Original::bare(record.offset, key.map(Bytes::copy_from_slice), omission));
        }
    })?;
    Ok(found)
}
