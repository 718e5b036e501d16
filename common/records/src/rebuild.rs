//! Rebuilds a batch without some of its records, for compaction. Offsets and sequence numbers do not change. The bytes
//! of the records are copied, not encoded again.

use crate::{
    Attributes, Batch, BatchHeader, Compression, HEADER_BYTES, MalformedRecord, NO_TIMESTAMP, TimestampType,
    batch::ATTRIBUTES_AT, compress, varint,
};
use klamm_types::{Bytes, Offset, Wall};

/// The decompressed records of one batch.
#[derive(Clone, Debug)]
pub struct BatchBody {
    header: BatchHeader,
    bytes: Bytes,
}

/// A record in a [`BatchBody`].
#[derive(Clone, Copy, Debug)]
pub struct RecordSlice<'a> {
    pub offset: Offset,
    pub key: Option<&'a [u8]>,
    /// False for a tombstone.
    pub has_value: bool,
    timestamp: Wall,
    /// The encoded record, including its length.
    whole: &'a [u8],
    /// The part of the encoded record after the timestamp delta.
    after_timestamp: &'a [u8],
}

impl BatchBody {
    /// Decompresses the records of `batch` to at most `limit_bytes`.
    pub fn of(batch: &Batch, limit_bytes: usize) -> Result<Self, MalformedRecord> {
        Ok(Self { header: *batch.header(), bytes: batch.decompress_records(limit_bytes)? })
    }

    /// Iterates over the records. Does not check their headers.
    pub fn records(&self) -> impl Iterator<Item = Result<RecordSlice<'_>, MalformedRecord>> {
        let header = self.header;
        let mut rest = &self.bytes[..];
        (0..header.record_count).map(move |index| {
            let malformed = |what| MalformedRecord::Field { base_offset: header.base_offset, index, what };
            read(&header, &mut rest).map_err(malformed)
        })
    }

    /// Returns the batch with only the records for which `keep` is true. Without records, only the header remains. A new
    /// `delete_horizon` replaces the base timestamp; an existing one is kept.
    #[must_use]
    pub fn rebuild(&self, keep: &[bool], delete_horizon: Option<Wall>) -> Batch {
        let (mut header, mut last) = (BatchHeader { record_count: 0, ..self.header }, NO_TIMESTAMP);
        if let Some(horizon) = delete_horizon {
            header.attributes = header.attributes.with_delete_horizon();
            header.base_timestamp = horizon;
        }
        let mut records = Vec::new();
        let kept = self.records().zip(keep).filter(|(_, keep)| **keep).map_while(|(record, _)| record.ok());
        for record in kept {
            header.record_count += 1;
            last = last.max(record.timestamp);
            match delete_horizon {
                None => records.extend_from_slice(record.whole),
                Some(horizon) => put_relative_to(horizon, &record, &mut records),
            }
        }
        if records.is_empty() {
            return empty(&self.header);
        }
        if header.attributes.timestamps() == TimestampType::CreateTime {
            header.max_timestamp = last;
        }
        match header.attributes.compression() {
            Some(Compression::None) | None => seal(header, &records),
            Some(compression) => seal(header, &compress(compression, &records)),
        }
    }
}

fn read<'a>(header: &BatchHeader, rest: &mut &'a [u8]) -> Result<RecordSlice<'a>, &'static str> {
    let start = *rest;
    let length = varint::get(rest).and_then(|length| usize::try_from(length).ok()).ok_or("length")?;
    let (mut body, after) = rest.split_at_checked(length).ok_or("length")?;
    let whole = &start[..start.len() - after.len()];
    *rest = after;
    body = body.get(1..).ok_or("attributes")?;
    let timestamp_delta = varint::get(&mut body).ok_or("timestamp delta")?;
    let after_timestamp = body;
    let offset_delta = varint::get(&mut body).ok_or("offset delta")?;
    if !(0..=i64::from(header.last_offset_delta)).contains(&offset_delta) {
        return Err("offset delta");
    }
    let key = match varint::get(&mut body).ok_or("key")? {
        -1 => None,
        length => {
            let (key, after) =
                usize::try_from(length).ok().and_then(|length| body.split_at_checked(length)).ok_or("key")?;
            body = after;
            Some(key)
        }
    };
    let has_value = varint::get(&mut body).ok_or("value")? >= 0;
    Ok(RecordSlice {
        offset: header.base_offset.plus(offset_delta),
        key,
        has_value,
        timestamp: Wall(header.base_timestamp.0.wrapping_add(timestamp_delta)),
        whole,
        after_timestamp,
    })
}

/// Encodes a record with a timestamp relative to another base timestamp.
fn put_relative_to(base: Wall, record: &RecordSlice<'_>, out: &mut Vec<u8>) {
    let delta = record.timestamp.0.wrapping_sub(base.0);
    varint::put(out, (1 + varint::size(delta) + record.after_timestamp.len()) as i64);
    out.push(0);
    varint::put(out, delta);
    out.extend_from_slice(record.after_timestamp);
}

/// Returns a batch without records. Its header still has the offsets and the last sequence number of the producer.
fn empty(header: &BatchHeader) -> Batch {
    let mut attributes = Attributes::new(Compression::None, header.attributes.timestamps());
    if header.attributes.is_transactional() {
        attributes = attributes.transactional();
    }
    if header.attributes.is_control() {
        attributes = attributes.control();
    }
    seal(BatchHeader { attributes, base_timestamp: NO_TIMESTAMP, record_count: 0, ..*header }, &[])
}

fn seal(mut header: BatchHeader, body: &[u8]) -> Batch {
    header.size_bytes = (HEADER_BYTES + body.len()) as u32;
    let crc = crc32c::crc32c(&header.to_bytes()[ATTRIBUTES_AT..]);
    header.crc = crc32c::crc32c_append(crc, body);
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(&header.to_bytes());
    bytes.extend_from_slice(body);
    Batch::parse(&Bytes::from(bytes)).expect("just built")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BatchBuilder, Producer, Record};
    use klamm_types::{ProducerEpoch, ProducerId, Sequence};

    const LIMIT: usize = 1 << 20;

    /// Creates records at the offsets 100 to 103. The third one is a tombstone.
    fn batch(compression: Compression) -> Batch {
        let producer = Producer {
            id: ProducerId(7),
            epoch: ProducerEpoch(1),
            base_sequence: Sequence(20),
            transactional: false,
        };
        let mut builder = BatchBuilder::new(Offset(100), compression).producer(producer);
        builder.push(Wall(50), Some(b"a"), Some(b"1"), &[("h", Some(b"x"))]);
        builder.push(Wall(90), Some(b"b"), Some(b"2"), &[]);
        builder.push(Wall(40), Some(b"a"), None, &[]);
        builder.push(Wall(60), None, Some(b"3"), &[]);
        builder.build()
    }

    fn rebuilt(batch: &Batch, keep: &[i64], horizon: Option<Wall>) -> Batch {
        let body = BatchBody::of(batch, LIMIT).expect("decompresses");
        let keep: Vec<_> =
            body.records().map(|record| keep.contains(&record.expect("whole").offset.0)).collect();
        body.rebuild(&keep, horizon)
    }

    fn records(batch: &Batch) -> Vec<Record> {
        batch.records(LIMIT).expect("decompresses").map(|record| record.expect("whole")).collect()
    }

    #[test]
    fn kept_records_are_what_they_were() {
        for compression in Compression::ALL {
            let batch = batch(compression);
            for horizon in [None, Some(Wall(1_000_000))] {
                let rebuilt = rebuilt(&batch, &[100, 102], horizon);
                assert!(rebuilt.crc_matches());
                let all = records(&batch);
                assert_eq!(records(&rebuilt), [all[0].clone(), all[2].clone()]);
                let header = rebuilt.header();
                assert_eq!((header.base_offset, header.last_offset()), (Offset(100), Offset(103)));
                assert_eq!((header.last_sequence(), header.max_timestamp), (Sequence(23), Wall(50)));
                assert_eq!(header.delete_horizon(), horizon);
                let again = self::rebuilt(&rebuilt, &[102], None);
                assert_eq!(
                    (records(&again), again.header().delete_horizon()),
                    (vec![all[2].clone()], horizon)
                );
            }
        }
    }

    #[test]
    fn an_emptied_batch_keeps_offsets_and_sequence_numbers() {
        let rebuilt = rebuilt(&batch(Compression::Lz4), &[], None);
        assert_eq!(rebuilt.bytes().len(), HEADER_BYTES);
        assert!(rebuilt.crc_matches());
        assert_eq!(records(&rebuilt), []);
        let header = rebuilt.header();
        assert_eq!((header.next_offset(), header.last_sequence()), (Offset(104), Sequence(23)));
        assert_eq!(header.max_timestamp, Wall(90));
    }

    #[test]
    fn slices_tell_keys_and_tombstones() {
        let batch = batch(Compression::None);
        let body = BatchBody::of(&batch, LIMIT).expect("decompresses");
        let found: Vec<_> =
            body.records().map(|record| record.expect("whole")).map(|r| (r.key, r.has_value)).collect();
        let (a, b) = (Some(&b"a"[..]), Some(&b"b"[..]));
        assert_eq!(found, [(a, true), (b, true), (a, false), (None, true)]);
    }
}
