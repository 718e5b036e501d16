//! Parser of the records in a batch, with their values and headers. Unlike `stream.rs` it decompresses the
//! whole batch.
//!
//! ```text
//! length ┆ attributes 1 byte, 0 ┆ timestamp delta ┆ offset delta ┆ key length ┆ key ┆ value length ┆ value ┆ header count
//!        ┆ and for each header: key length ┆ key ┆ value length ┆ value          (numbers are zig-zag varints; −1 is null)
//! ```

use crate::{
    Batch, BatchHeader, Compression, CompressionError, DecodeLimits, Decoder, HEADER_BYTES, RecordSlice,
    TimestampType, decoder::Chunks, decompress, stream, varint,
};
use klamm_types::{Buf, Bytes, Offset, Wall};
use std::ops::ControlFlow;
use thiserror::Error;

/// A record. Its bytes share the buffer of the batch, or the decompressed buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub offset: Offset,
    /// Timestamp of the record, or of the append if the batch has `LogAppendTime`.
    pub timestamp: Wall,
    pub key: Option<Bytes>,
    /// `None` in a tombstone.
    pub value: Option<Bytes>,
    /// Headers in order. Keys may repeat.
    pub headers: Vec<Header>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// UTF-8 by convention. As in Kafka, this is not checked.
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// The records of a batch do not match its header.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum MalformedRecord {
    /// The records cannot be decompressed.
    #[error("the records of the batch at offset {base_offset} cannot be decompressed: {source}")]
    Compression {
        /// Base offset of the batch.
        base_offset: Offset,
        source: CompressionError,
    },
    /// A field is missing or out of its bounds.
    #[error("record {index} of the batch at offset {base_offset} is malformed: {what}")]
    Field {
        /// Base offset of the batch.
        base_offset: Offset,
        /// Index of the record, starting at 0.
        index: i32,
        /// Name of the field.
        what: &'static str,
    },
}

impl Batch {
    pub(crate) fn compression(&self) -> Result<Compression, MalformedRecord> {
        let BatchHeader { base_offset, attributes, .. } = *self.header();
        let source = || CompressionError::Unknown(attributes.0 & 7);
        attributes.compression().ok_or_else(|| MalformedRecord::Compression { base_offset, source: source() })
    }

    /// Returns the bytes of the records, decompressed to at most `limit_bytes`.
    fn decompress_records(&self, limit_bytes: usize) -> Result<Bytes, MalformedRecord> {
        let malformed =
            |source| MalformedRecord::Compression { base_offset: self.header().base_offset, source };
        match self.compression()? {
            Compression::None => Ok(self.body()),
            compression => decompress(compression, &self.body(), limit_bytes).map_err(malformed),
        }
    }

    pub(crate) fn chunks<'a>(
        &'a self,
        decoder: &'a mut Decoder,
        limits: DecodeLimits,
    ) -> Result<Chunks<'a>, MalformedRecord> {
        Ok(Chunks::new(self.compression()?, &self.bytes()[HEADER_BYTES..], decoder, limits))
    }

    /// Reads the records as a stream, and passes each to `visit`. Returns the value with which that breaks.
    pub fn visit_records<B>(
        &self,
        decoder: &mut Decoder,
        limits: DecodeLimits,
        visit: impl FnMut(RecordSlice<'_>) -> ControlFlow<B>,
    ) -> Result<Option<B>, MalformedRecord> {
        stream::visit_records(self.header(), &mut self.chunks(decoder, limits)?, visit)
    }
}

/// Iterator over the records of a batch.
#[derive(Clone, Debug)]
pub struct Records {
    header: BatchHeader,
    rest: Bytes,
    index: i32,
}

impl Records {
    pub(crate) fn of(batch: &Batch, limit_bytes: usize) -> Result<Self, MalformedRecord> {
        Ok(Self { header: *batch.header(), rest: batch.decompress_records(limit_bytes)?, index: 0 })
    }

    fn read(&mut self) -> Result<Record, &'static str> {
        let length = usize::try_from(varint::get(&mut self.rest).ok_or("length")?).map_err(|_| "length")?;
        if length > self.rest.len() {
            return Err("length");
        }
        let mut body = self.rest.split_to(length);
        if body.is_empty() {
            return Err("attributes");
        }
        body.advance(1);
        let timestamp_delta = varint::get(&mut body).ok_or("timestamp delta")?;
        let offset_delta = varint::get(&mut body).ok_or("offset delta")?;
        if !(0..=i64::from(self.header.last_offset_delta)).contains(&offset_delta) {
            return Err("offset delta");
        }
        let key = nullable(&mut body).ok_or("key")?;
        let value = nullable(&mut body).ok_or("value")?;
        let headers = headers(&mut body).ok_or("headers")?;
        if !body.is_empty() {
            return Err("bytes after the headers");
        }
        let timestamp = match self.header.attributes.timestamps() {
            TimestampType::LogAppendTime => self.header.max_timestamp,
            TimestampType::CreateTime => Wall(self.header.base_timestamp.0.wrapping_add(timestamp_delta)),
        };
        Ok(Record { offset: self.header.base_offset.plus(offset_delta), timestamp, key, value, headers })
    }
}

impl Iterator for Records {
    type Item = Result<Record, MalformedRecord>;

    fn next(&mut self) -> Option<Self::Item> {
        let base_offset = self.header.base_offset;
        let malformed = |index, what| MalformedRecord::Field { base_offset, index, what };
        if self.index >= self.header.record_count {
            let left = !self.rest.is_empty();
            self.rest.clear();
            return left.then(|| Err(malformed(self.index, "bytes after the last record")));
        }
        let record = self.read().map_err(|what| malformed(self.index, what));
        self.index = if record.is_ok() { self.index + 1 } else { i32::MAX };
        if record.is_err() {
            self.rest.clear();
        }
        Some(record)
    }
}

/// Returns `None` if the field is malformed, and `Some(None)` if it is null.
fn nullable(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    match varint::get(bytes)? {
        -1 => Some(None),
        length => {
            let length = usize::try_from(length).ok()?;
            (length <= bytes.len()).then(|| Some(bytes.split_to(length)))
        }
    }
}

fn headers(bytes: &mut Bytes) -> Option<Vec<Header>> {
    let count = usize::try_from(varint::get(bytes)?).ok()?;
    if count > bytes.len() / 2 {
        return None; // a header takes at least two bytes
    }
    (0..count).map(|_| Some(Header { key: nullable(bytes)??, value: nullable(bytes)? })).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BatchBuilder;
    use proptest::prelude::*;

    const LIMIT: usize = 1 << 20;

    #[test]
    fn all_compressions_round_trip() {
        for compression in Compression::ALL {
            let mut builder = BatchBuilder::new(Offset(100), compression);
            let big = vec![b'x'; 100_000];
            builder.push(Wall(50), Some(b"a"), Some(&big), &[("h", Some(b"1")), ("h", None)]);
            builder.push(Wall(40), None, None, &[]);
            let batch = builder.build();
            assert!(batch.crc_matches());
            assert_eq!(batch.bytes().len() > big.len(), compression == Compression::None, "{compression:?}");
            let records: Vec<_> =
                batch.records(LIMIT).expect("decompresses").map(|r| r.expect("complete")).collect();
            assert_eq!(records.len(), 2);
            assert_eq!((records[0].offset, records[0].timestamp), (Offset(100), Wall(50)));
            assert_eq!(records[0].value.as_deref(), Some(&big[..]));
            assert_eq!(records[0].headers[1], Header { key: Bytes::from_static(b"h"), value: None });
            assert_eq!(
                (records[1].offset, records[1].timestamp, &records[1].value),
                (Offset(101), Wall(40), &None)
            );
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bodies_never_panic(body in proptest::collection::vec(any::<u8>(), 0..200), count in 0i32..5, kind in 0i16..8) {
            let mut header = BatchBuilder::new(Offset(0), Compression::None).build().header().to_bytes().to_vec();
            header[8..12].copy_from_slice(&(49 + body.len() as i32).to_be_bytes());
            header[21..23].copy_from_slice(&kind.to_be_bytes());
            header[57..61].copy_from_slice(&count.to_be_bytes());
            header.extend_from_slice(&body);
            let batch = Batch::parse(&header.into()).expect("well framed");
            if let Ok(records) = batch.records(LIMIT) {
                prop_assert!(records.count() <= count as usize + 1);
            }
        }
    }
}
