//! The content of a coordinator's log.

use klamm_records::{Batch, ControlKind, MalformedRecord};
use klamm_types::{Bytes, ProducerId};

/// The maximum decompressed size of the records of one batch. It is larger than any batch that Kafka writes.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// A record of a coordinator's topic. Without a value it is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRecord {
    /// Starts with the two bytes of the key type.
    pub key: Bytes,
    /// Starts with the two bytes of the version.
    pub value: Option<Bytes>,
}

/// The end of a producer's transaction (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    pub producer: ProducerId,
    /// False if the transaction is aborted.
    pub commits: bool,
}

/// The content of one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    Records(Vec<LogRecord>),
    /// These records apply only if the producer's next marker commits them.
    Transactional(ProducerId, Vec<LogRecord>),
    Marker(Marker),
}

impl Entry {
    /// Decodes a batch. Records without a key are dropped.
    pub fn of(batch: &Batch) -> Result<Self, MalformedRecord> {
        let (attributes, producer) = (batch.header().attributes, batch.header().producer_id);
        if attributes.is_control() {
            let key = batch.records(BATCH_BYTES_MAX)?.next().transpose()?.and_then(|record| record.key);
            let commits = key.and_then(|key| ControlKind::of_key(&key)) == Some(ControlKind::Commit);
            return Ok(Self::Marker(Marker { producer, commits }));
        }
        let mut records = Vec::new();
        for record in batch.records(BATCH_BYTES_MAX)? {
            let record = record?;
            records.extend(record.key.map(|key| LogRecord { key, value: record.value }));
        }
        Ok(if attributes.is_transactional() {
            Self::Transactional(producer, records)
        } else {
            Self::Records(records)
        })
    }
}
