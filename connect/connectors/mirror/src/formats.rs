//! The records of MirrorMaker's internal topics. Numbers are big-endian, and a string has a length of 16 bits.

use klamm_connect_api::{Position, SourceRecord};
use klamm_connect_core::{Data, Kind, Record, Schema, SchemaRef, Value};
use klamm_sdk::PartitionKey;
use klamm_types::{Bytes, PartitionIndex, Str};
use serde_json::json;
use std::sync::{Arc, LazyLock};

const VERSION: [u8; 2] = [0, 0];

static BYTES: LazyLock<SchemaRef> = LazyLock::new(|| Schema::of(Kind::Bytes).optional(true).shared());

/// An offset in the source, and its counterpart in the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pair {
    pub upstream: i64,
    pub downstream: i64,
}

impl Pair {
    pub fn encode(self) -> Vec<u8> {
        [self.upstream.to_be_bytes(), self.downstream.to_be_bytes()].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (upstream, rest) = bytes.split_first_chunk()?;
        Some(Self {
            upstream: i64::from_be_bytes(*upstream),
            downstream: i64::from_be_bytes(*rest.first_chunk()?),
        })
    }
}

pub fn data(bytes: Option<Bytes>) -> Data {
    Data::new(&BYTES, bytes.map_or(Value::Null, Value::Bytes))
}

pub fn position(object: serde_json::Value) -> Position {
    if let serde_json::Value::Object(position) = object { position } else { Position::new() }
}

/// The key of an offset sync, whose value is a [`Pair`].
pub fn encode_partition((topic, index): &PartitionKey) -> Vec<u8> {
    [string(topic), index.0.to_be_bytes().to_vec()].concat()
}

pub fn decode_partition(bytes: &[u8]) -> Option<PartitionKey> {
    let (topic, rest) = split_string(bytes)?;
    Some((topic, PartitionIndex(i32::from_be_bytes(*rest.first_chunk()?))))
}

/// `partition` has the topic's name in the target.
pub fn checkpoint(topic: &str, group: &str, partition: &PartitionKey, pair: Pair) -> SourceRecord {
    let key = [string(group), encode_partition(partition)].concat();
    let value = [VERSION.to_vec(), pair.encode(), string("")].concat();
    record(topic, json!({"group": group, "topic": &*partition.0, "partition": partition.1.0}), key, value)
}

pub fn decode_checkpoint(key: &[u8], value: &[u8]) -> Option<((Str, PartitionKey), Pair)> {
    let (group, partition) = split_string(key)?;
    Some(((group, decode_partition(partition)?), Pair::decode(value.strip_prefix(&VERSION)?)?))
}

pub fn heartbeat(source: &str, target: &str, millis: i64) -> SourceRecord {
    let partition = json!({"sourceClusterAlias": source, "targetClusterAlias": target});
    let value = [&VERSION[..], &millis.to_be_bytes()].concat();
    record(crate::names::HEARTBEATS, partition, [string(source), string(target)].concat(), value)
}

fn record(topic: &str, partition: serde_json::Value, key: Vec<u8>, value: Vec<u8>) -> SourceRecord {
    let (key, value) = (data(Some(key.into())), data(Some(value.into())));
    SourceRecord {
        record: Record { topic: topic.into(), partition: Some(0), key, value, ..Record::default() },
        partition: Arc::new(position(partition)),
        offset: Some(position(json!({"offset": 0}))),
    }
}

fn string(text: &str) -> Vec<u8> {
    let length = text.len().min(i16::MAX as usize);
    [&(length as u16).to_be_bytes(), &text.as_bytes()[..length]].concat()
}

fn split_string(bytes: &[u8]) -> Option<(Str, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (text, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    Some((str::from_utf8(text).ok()?.into(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_has_the_bytes_of_mirror_maker() {
        let (key, value) = (b"\0\x01g\0\x01t\0\0\0\x02", b"\0\0\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\0\0");
        let (partition, pair) = (("t".into(), PartitionIndex(2)), Pair { upstream: 3, downstream: 4 });
        let record = checkpoint("c", "g", &partition, pair).record;
        assert_eq!(
            [record.key, record.value],
            [&key[..], value].map(|bytes| data(Some(bytes.to_vec().into())))
        );
        assert_eq!(decode_checkpoint(key, value), Some((("g".into(), partition), pair)));
        assert_eq!(decode_checkpoint(&key[..9], value), None);
    }
}
