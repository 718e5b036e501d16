//! The keys of a cluster's objects, below the prefix of its URL.

use crate::codec::fields;
use klamm_metadata::decide::RestoreLoss;
use klamm_types::{BrokerId, Offset, PartitionIndex, TopicId, TopicIdPartition, Uuid};

pub const IDENTITY: &str = "cluster/identity";
pub const PARENT: &str = "cluster/parent";
pub const LOSSES: &str = "cluster/restore/lost";
pub const METADATA: &str = "cluster/metadata";
pub const JOURNAL: &str = "cluster/journal";
pub const TOPICS: &str = "cluster/topics";
pub const HISTORY: &str = "cluster/history";

/// No object is stored below this. A key that begins with it is read from the bucket that [`PARENT`] names.
pub const IN_PARENT: &str = "parent/";

/// The entries in one folder of the history. That is about ten minutes.
const PERIOD_ENTRIES: u64 = 64;

/// The object with which a node tests the conditional writes of the store.
#[must_use]
pub fn probe(node: BrokerId) -> String {
    format!("cluster/probes/{node}")
}

/// The id is hexadecimal, because some file systems take upper and lower case for the same.
#[must_use]
pub fn topic(id: TopicId) -> String {
    format!("{TOPICS}/{:032x}", u128::from_be_bytes(id.0.0))
}

/// The topic of a folder in [`TOPICS`].
#[must_use]
pub fn topic_of(folder: &str) -> Option<TopicId> {
    let id = u128::from_str_radix(folder, 16).ok().filter(|_| folder.len() == 32)?;
    Some(TopicId(Uuid(id.to_be_bytes())))
}

#[must_use]
pub fn partition(id: TopicIdPartition) -> String {
    format!("{}/{}", topic(id.topic), id.partition)
}

/// The partition in whose folder an object is.
#[must_use]
pub fn partition_of(key: &str) -> Option<TopicIdPartition> {
    let mut parts = key.strip_prefix(TOPICS)?.split('/').skip(1);
    Some(TopicIdPartition {
        topic: topic_of(parts.next()?)?,
        partition: PartitionIndex(parts.next()?.parse().ok()?),
    })
}

/// The empty object with which a leader tells the controller of a loss.
#[must_use]
pub fn loss(RestoreLoss { id, offsets }: &RestoreLoss) -> String {
    let topic = u128::from_be_bytes(id.topic.0.0);
    format!("{LOSSES}/{topic:032x}-{}-{}-{}", id.partition, offsets.start, offsets.end)
}

#[must_use]
pub fn loss_of(key: &str) -> Option<RestoreLoss> {
    let name = key.rsplit('/').next()?;
    let [topic, partition, start, end] = name.split('-').collect::<Vec<_>>()[..] else { return None };

    Some(RestoreLoss {
        id: TopicIdPartition { topic: topic_of(topic)?, partition: PartitionIndex(partition.parse().ok()?) },
        offsets: Offset(start.parse().ok()?)..Offset(end.parse().ok()?),
    })
}

#[must_use]
pub fn head(id: TopicIdPartition) -> String {
    format!("{}/head", partition(id))
}

#[must_use]
pub fn changes(id: TopicIdPartition) -> String {
    format!("{}/changes", partition(id))
}

/// The change that has ended a generation of the head.
#[must_use]
pub fn change(id: TopicIdPartition, generation: u64) -> String {
    format!("{}/{generation}.change", changes(id))
}

/// The number in the key of an object of this kind: `entry` or `change`.
#[must_use]
pub fn number_of(key: &str, kind: &str) -> Option<u64> {
    key.rsplit('/').next()?.strip_suffix(kind)?.strip_suffix('.')?.parse().ok()
}

/// Period 0 is the time before the first entry.
#[must_use]
pub fn period_of(entry: u64) -> u32 {
    entry.div_ceil(PERIOD_ENTRIES) as u32
}

#[must_use]
pub fn period(period: u32) -> String {
    if period == 0 { JOURNAL.to_owned() } else { format!("{HISTORY}/{period:08}") }
}

#[must_use]
pub fn entry(number: u64) -> String {
    format!("{}/{number:010}.entry", period(period_of(number)))
}

/// An object in the folder of a period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dated {
    pub period: u32,
    pub unique: u64,
}

fields! {
    Dated { period, unique }
}

impl Dated {
    /// `kind` is `point`, `metadata` or `journal`.
    #[must_use]
    pub fn key(self, kind: &str) -> String {
        format!("{}/{:016x}.{kind}", period(self.period), self.unique)
    }
}
