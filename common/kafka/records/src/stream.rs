//! Reads the records of a batch as a stream, without an allocation for a record. `record.rs` shows their layout.
//!
//! A record within one chunk is parsed in place. One that crosses chunks is parsed as its bytes arrive, and only its
//! key is kept. So memory depends neither on the size of a batch nor on that of a value.

use crate::{BatchHeader, CompressionError, MalformedRecord, decoder::Chunks, varint};
use klamm_types::{Offset, Wall};
use std::ops::ControlFlow;

/// The fields of a record that a broker needs.
#[derive(Clone, Copy, Debug)]
pub struct RecordSlice<'a> {
    pub offset: Offset,
    /// The producer's timestamp, also in a batch with `LogAppendTime`.
    pub timestamp: Wall,
    pub key: Option<&'a [u8]>,
    /// False for a tombstone.
    pub has_value: bool,
    /// Size of the encoded record after its timestamp delta.
    pub(crate) tail_bytes: usize,
    /// Size of the record without its length.
    pub(crate) body_bytes: usize,
}

/// The bytes of one record. `None` means that they end early.
pub(crate) trait Fields {
    type Key;
    fn left(&self) -> usize;
    fn byte(&mut self) -> Option<u8>;
    fn skip(&mut self, bytes: usize) -> Option<()>;
    fn key(&mut self, bytes: usize) -> Option<Self::Key>;

    #[inline(always)]
    fn int(&mut self) -> Option<i32> {
        varint::read(32, || self.byte()).map(|value| value as i32)
    }

    #[inline(always)]
    fn long(&mut self) -> Option<i64> {
        varint::read(64, || self.byte())
    }

    /// Reads the length of a field that may be null. Only Java takes other negative lengths than −1 for null.
    #[inline(always)]
    fn nullable_length(&mut self) -> Option<Option<usize>> {
        match self.int()? {
            -1 => Some(None),
            length => usize::try_from(length).ok().map(Some),
        }
    }

    /// Skips a field that may be null. Returns true if it is not.
    #[inline(always)]
    fn skip_nullable(&mut self) -> Option<bool> {
        match self.nullable_length()? {
            None => Some(false),
            Some(length) => self.skip(length).map(|()| true),
        }
    }
}

impl<'a> Fields for &'a [u8] {
    type Key = &'a [u8];

    #[inline(always)]
    fn left(&self) -> usize {
        self.len()
    }

    #[inline(always)]
    fn byte(&mut self) -> Option<u8> {
        self.split_off_first().copied()
    }

    #[inline(always)]
    fn skip(&mut self, bytes: usize) -> Option<()> {
        self.key(bytes).map(drop)
    }

    #[inline(always)]
    fn key(&mut self, bytes: usize) -> Option<&'a [u8]> {
        let (field, rest) = self.split_at_checked(bytes)?;
        *self = rest;
        Some(field)
    }
}

/// A record that may cross chunks.
pub(crate) struct Crossing<'a, 'b> {
    chunks: &'a mut Chunks<'b>,
    left: usize,
    key: &'a mut Vec<u8>,
    /// The reason for a missing field, if the fault is not the record's.
    error: Option<CompressionError>,
}

impl<'a, 'b> Crossing<'a, 'b> {
    /// Reads the length of the next record, and passes the record to `read`. Its key is left in `key`.
    pub(crate) fn read<T>(
        chunks: &'a mut Chunks<'b>,
        key: &'a mut Vec<u8>,
        read: impl FnOnce(&mut Self) -> Result<T, &'static str>,
    ) -> Result<Result<T, &'static str>, CompressionError> {
        let mut record = Self { chunks, left: usize::MAX, key, error: None };
        let result = record.nullable_length().flatten().ok_or("length").and_then(|length| {
            record.left = length;
            read(&mut record)
        });
        record.error.map_or(Ok(result), Err)
    }

    /// Passes the next bytes of the record to `sink`.
    pub(crate) fn copy(
        &mut self,
        bytes: usize,
        sink: impl FnMut(&[u8]) -> Result<(), CompressionError>,
    ) -> Option<()> {
        self.left = self.left.checked_sub(bytes)?;
        let copied = self.chunks.copy(bytes, sink).map_err(|error| self.error = Some(error)).ok()?;
        (copied == bytes).then_some(())
    }
}

impl Fields for Crossing<'_, '_> {
    type Key = ();

    fn left(&self) -> usize {
        self.left
    }

    fn byte(&mut self) -> Option<u8> {
        self.left = self.left.checked_sub(1)?;
        let byte = *self.chunks.peek().map_err(|error| self.error = Some(error)).ok()?.first()?;
        self.chunks.advance(1);
        Some(byte)
    }

    fn skip(&mut self, bytes: usize) -> Option<()> {
        self.copy(bytes, |_| Ok(()))
    }

    fn key(&mut self, bytes: usize) -> Option<()> {
        let (mut key, most) = (std::mem::take(self.key), self.chunks.limits().memory_bytes);
        key.clear();
        let copied = self.copy(bytes, |piece| {
            if key.len() + piece.len() > most {
                return Err(CompressionError::Memory(most));
            }
            key.extend_from_slice(piece);
            Ok(())
        });
        *self.key = key;
        copied
    }
}

struct Parsed<K> {
    timestamp_delta: i64,
    offset_delta: i32,
    key: Option<K>,
    has_value: bool,
    tail_bytes: usize,
    body_bytes: usize,
}

impl<K> Parsed<K> {
    #[inline(always)]
    fn slice<'a>(self, header: &BatchHeader, key: impl FnOnce(K) -> &'a [u8]) -> RecordSlice<'a> {
        RecordSlice {
            offset: Offset(header.base_offset.0.wrapping_add(self.offset_delta.into())),
            timestamp: Wall(header.base_timestamp.0.wrapping_add(self.timestamp_delta)),
            key: self.key.map(key),
            has_value: self.has_value,
            tail_bytes: self.tail_bytes,
            body_bytes: self.body_bytes,
        }
    }
}

/// Parses a record after its length. The error names the field.
#[inline(always)]
fn parse<F: Fields>(header: &BatchHeader, record: &mut F) -> Result<Parsed<F::Key>, &'static str> {
    let body_bytes = record.left();
    record.byte().ok_or("attributes")?;
    let timestamp_delta = record.long().ok_or("timestamp delta")?;
    let tail_bytes = record.left();
    let offset_delta =
        record.int().filter(|delta| (0..=header.last_offset_delta).contains(delta)).ok_or("offset delta")?;
    let key = match record.nullable_length().ok_or("key")? {
        None => None,
        Some(length) => Some(record.key(length).ok_or("key")?),
    };
    let has_value = record.skip_nullable().ok_or("value")?;
    for _ in 0..record.nullable_length().flatten().ok_or("header count")? {
        record.skip_nullable().filter(|has_key| *has_key).ok_or("key of a header")?;
        record.skip_nullable().ok_or("value of a header")?;
    }
    if record.left() > 0 {
        return Err("bytes after the headers");
    }
    Ok(Parsed { timestamp_delta, offset_delta, key, has_value, tail_bytes, body_bytes })
}

/// Parses a whole record after its length. The error names the field.
#[inline(always)]
pub(crate) fn parse_in_place<'a>(
    header: &BatchHeader,
    mut record: &'a [u8],
) -> Result<RecordSlice<'a>, &'static str> {
    Ok(parse(header, &mut record)?.slice(header, |key| key))
}

/// Splits off the next record without its length, if it is all there.
#[inline(always)]
pub(crate) fn split_record<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut rest = *bytes;
    let length = rest.nullable_length()??;
    let record = rest.key(length)?;
    *bytes = rest;
    Some(record)
}

/// Passes each record to `visit`, until that breaks. Checks that the bytes end with the last record.
pub(crate) fn visit_records<B>(
    header: &BatchHeader,
    chunks: &mut Chunks<'_>,
    mut visit: impl FnMut(RecordSlice<'_>) -> ControlFlow<B>,
) -> Result<Option<B>, MalformedRecord> {
    let base_offset = header.base_offset;
    let malformed = |index, what| MalformedRecord::Field { base_offset, index, what };
    let undecodable = |source| MalformedRecord::Compression { base_offset, source };
    let (mut index, mut key) = (0, Vec::new());
    while index < header.record_count {
        let chunk = chunks.peek().map_err(undecodable)?;
        let mut rest = chunk;
        while index < header.record_count
            && let Some(mut record) = split_record(&mut rest)
        {
            let parsed = parse(header, &mut record).map_err(|what| malformed(index, what))?;
            if let ControlFlow::Break(found) = visit(parsed.slice(header, |key| key)) {
                return Ok(Some(found));
            }
            index += 1;
        }
        let read = chunk.len() - rest.len();
        chunks.advance(read);
        if read == 0 {
            let parsed =
                Crossing::read(chunks, &mut key, |record| parse(header, record)).map_err(undecodable)?;
            let parsed = parsed.map_err(|what| malformed(index, what))?;
            if let ControlFlow::Break(found) = visit(parsed.slice(header, |()| &key)) {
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
