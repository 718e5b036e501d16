//! Finds the worker that has made the last commit of a sink, in the log of the group's coordinator
//! (docs/internals/mappings.md).
//!
//! The commits of Java's worker and of 309b13e5 have the same fields, but their members differ. No request shows the
//! members that have left. The log has them until it is compacted. Compaction removes the older records of a group
//! first, so a commit can lose its members, and cannot get those of an earlier worker. An idle sink commits nothing,
//! so the next members count for such a commit: they have run the sink as it is now.

use crate::mapping::Mapping;
use klamm_connect_api::{COMMIT_MARK, INSTANCE_MARK};
use klamm_connect_core::java;
use klamm_protocol::{
    Coordinator, GroupMetadataKey, GroupMetadataValue, OffsetCommitKey, OffsetCommitValue,
    coordinator::{decode_key, decode_value, key_type},
};
use klamm_sdk::{Cluster, Reader, ReaderSettings, Result};
use klamm_types::{Bytes, PartitionIndex, Str};
use std::time::Duration;

const TOPIC: &str = "__consumer_offsets";
/// A longer log must not keep the sink from starting.
const READ_MAX: Duration = Duration::from_secs(60);

pub async fn find_mapping(cluster: &Cluster, group: &str) -> Result<Option<Mapping>> {
    tokio::time::timeout(READ_MAX, read(cluster, group)).await.unwrap_or(Ok(None))
}

async fn read(cluster: &Cluster, group: &str) -> Result<Option<Mapping>> {
    let metadata = cluster.metadata(Some(&[Str::from(TOPIC)])).await?;
    let Some(topic) = metadata.topics.first() else { return Ok(None) };
    let partitions = [(Str::from(TOPIC), partition_of(group, topic.partitions.len()))];

    let mut reader =
        Reader::new(cluster, ReaderSettings { read_committed: false, ..ReaderSettings::default() });
    for (partition, marks) in cluster.all_watermarks(&partitions).await? {
        if marks.start < marks.end {
            reader.assign(partition, marks.start, Some(marks.end));
        }
    }

    let mut history = History::default();
    while !reader.is_finished() {
        let Some(fetched) = reader.next().await? else { continue };
        for record in fetched.into_records() {
            let record = record?;
            history.apply(group, record.key.unwrap_or_default(), record.value.unwrap_or_default());
        }
    }

    // Compaction keeps the last record about members. Without one, a user has set the offsets of a new sink.
    let is_new = history.has_plain_commit && !history.has_had_members;
    Ok(history.committer.or(is_new.then_some(Mapping::JAVA)))
}

/// The brokers choose it by Java's hash of the name.
fn partition_of(group: &str, count: usize) -> PartitionIndex {
    let hash = java::hash_code(group).cast_signed();
    PartitionIndex(hash.checked_abs().unwrap_or(0) % count.max(1) as i32)
}

#[derive(Default)]
struct History {
    members: Option<Mapping>,
    has_had_members: bool,
    /// The last commit is from Java or from 309b13e5.
    has_plain_commit: bool,
    committer: Option<Mapping>,
}

impl History {
    fn apply(&mut self, group: &str, key: Bytes, value: Bytes) {
        if key_of::<GroupMetadataKey>(&key).is_some_and(|key| key.group == *group) {
            self.has_had_members = decode_value::<GroupMetadataValue>(value.clone())
                .is_ok_and(|group| !group.protocol_type.is_empty());
            self.members = mapping_of_members(value);
            if self.has_plain_commit {
                self.committer = self.committer.or(self.members);
            }
        } else if key_of::<OffsetCommitKey>(&key).is_some_and(|key| key.group == *group)
            && let Ok(commit) = decode_value::<OffsetCommitValue>(value)
        {
            self.has_plain_commit = !commit.metadata.contains(COMMIT_MARK);
            self.committer = self.members.filter(|_| self.has_plain_commit);
        }
    }
}

fn key_of<K: Coordinator>(key: &Bytes) -> Option<K> {
    key_type(key).ok().filter(|kind| *kind == K::TYPE)?;
    decode_key(key.clone()).ok()
}

/// A native task is a static member whose subscription has version 0. Java's has a later one since Kafka 2.4.
/// A task of this version proves nothing.
fn mapping_of_members(value: Bytes) -> Option<Mapping> {
    let group: GroupMetadataValue = decode_value(value).ok()?;
    let member =
        group.members.first().filter(|member| member.client_id.starts_with("connector-consumer-"))?;

    if member.group_instance_id.as_ref().is_some_and(|id| id.ends_with(INSTANCE_MARK)) {
        return None;
    }

    let is_native = member.group_instance_id.is_some() && member.subscription.starts_with(&[0, 0]);
    Some(if is_native { Mapping::LEGACY } else { Mapping::JAVA })
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_protocol::{
        coordinator::{encode_key, encode_value},
        group_metadata_value::MemberMetadata,
    };

    fn members(found: &[(Option<&str>, u8)]) -> (Bytes, Bytes) {
        let members = found.iter().map(|(instance, version)| MemberMetadata {
            client_id: "connector-consumer-s-0".into(),
            group_instance_id: instance.map(Str::from),
            subscription: vec![0, *version].into(),
            ..Default::default()
        });
        let value = GroupMetadataValue { members: members.collect(), ..Default::default() };
        (encode_key(&GroupMetadataKey { group: "g".into() }).unwrap(), encode_value(&value, 3).unwrap())
    }

    fn commit(group: &str, metadata: &str) -> (Bytes, Bytes) {
        let key = OffsetCommitKey { group: group.into(), ..Default::default() };
        let value = OffsetCommitValue { metadata: metadata.into(), ..Default::default() };
        (encode_key(&key).unwrap(), encode_value(&value, 3).unwrap())
    }

    #[test]
    fn the_members_at_the_last_commit_count_or_else_the_next() {
        let mut history = History::default();
        for ((key, value), expected) in [
            (members(&[(None, 3)]), None),
            (commit("g", ""), Some(Mapping::JAVA)),
            (members(&[(Some("i"), 0)]), Some(Mapping::JAVA)),
            (commit("h", ""), Some(Mapping::JAVA)),
            (commit("g", "klamm:t:c"), None),
            (commit("g", ""), Some(Mapping::LEGACY)),
            (members(&[]), Some(Mapping::LEGACY)),
            (commit("g", ""), None),
            (members(&[(Some("i.klamm"), 0)]), None),
            (members(&[(None, 3)]), Some(Mapping::JAVA)),
            (members(&[(Some("i"), 0)]), Some(Mapping::JAVA)),
        ] {
            history.apply("g", key, value);
            assert_eq!(history.committer, expected);
        }
        assert_eq!(partition_of("connect-s8083", 50), PartitionIndex(13));
    }
}
