//! Reads the keys, values and headers of a produced batch, for a topic with a contract.
//!
//! It replaces the pass of `stream.rs`, so that the batch is still decompressed only once. A record that crosses chunks
//! is copied, up to [`crate::DecodeLimits::memory_bytes`].

use crate::{
    BatchHeader, CompressionError, MalformedRecord, RecordSlice,
    decoder::Chunks,
    stream::{Crossing, Fields, parse_in_place, split_record},
};
use std::ops::ControlFlow;

/// A rule for the content of records. The error is the reason for the producer.
pub type Contract<'a> = &'a mut dyn FnMut(RecordContent<'_>) -> Result<(), String>;

#[derive(Clone, Copy, Debug)]
pub struct RecordContent<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// The encoded headers after their count.
    headers: &'a [u8],
}

impl<'a> RecordContent<'a> {
    /// `tail` is a valid record from its offset delta on.
    #[inline]
    fn of(mut tail: &'a [u8]) -> Option<Self> {
        tail.int()?;
        let (key, value) = (nullable(&mut tail)?, nullable(&mut tail)?);
        tail.int()?;
        Some(Self { key, value, headers: tail })
    }

    /// The value of the last header with this name.
    #[inline]
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&'a [u8]> {
        let (mut rest, mut found) = (self.headers, None);
        while let Some(key) = nullable(&mut rest) {
            let value = nullable(&mut rest)?;
            if key == Some(name.as_bytes()) {
                found = value;
            }
        }
        found
    }
}

#[inline(always)]
fn nullable<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    bytes.nullable_length()?.map_or(Some(None), |length| bytes.key(length).map(Some))
}

/// Like [`crate::stream::visit_records`], with the content of each record.
pub(crate) fn visit_contents<B>(
    header: &BatchHeader,
    chunks: &mut Chunks<'_>,
    mut visit: impl FnMut(RecordSlice<'_>, RecordContent<'_>) -> ControlFlow<B>,
) -> Result<Option<B>, MalformedRecord> {
    let base_offset = header.base_offset;
    let malformed = |index, what| MalformedRecord::Field { base_offset, index, what };
    let undecodable = |source| MalformedRecord::Compression { base_offset, source };
    let mut visit_one = |index, record: &[u8]| {
        let slice = parse_in_place(header, record).map_err(|what| malformed(index, what))?;
        let content = RecordContent::of(&record[record.len() - slice.tail_bytes..]);
        Ok(visit(slice, content.expect("the record is valid")).break_value())
    };
    let (mut index, mut copy) = (0, Vec::new());
    while index < header.record_count {
        let chunk = chunks.peek().map_err(undecodable)?;
        let mut rest = chunk;
        while index < header.record_count
            && let Some(record) = split_record(&mut rest)
        {
            if let Some(found) = visit_one(index, record)? {
                return Ok(Some(found));
            }
            index += 1;
        }
        let read = chunk.len() - rest.len();
        chunks.advance(read);
        if read == 0 {
            copy_record(chunks, &mut copy).map_err(undecodable)?.map_err(|what| malformed(index, what))?;
            if let Some(found) = visit_one(index, &copy)? {
                return Ok(Some(found));
            }
            index += 1;
        }
    }
    match chunks.peek().map_err(undecodable)? {
        [] => Ok(None),
        _ => Err(malformed(index, "bytes after the last record")),
    }
}

/// Reads the next record into `copy`, as if all of it were its key.
fn copy_record(
    chunks: &mut Chunks<'_>,
    copy: &mut Vec<u8>,
) -> Result<Result<(), &'static str>, CompressionError> {
    Crossing::read(chunks, copy, |record| record.key(record.left()).ok_or("length"))
}
