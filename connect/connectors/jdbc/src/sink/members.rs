//! Finds the worker that has made the last commit of a sink, in the log of the group's coordinator (ADR 67).
//!
//! The commits of Java's worker and of 309b13e5 have the same fields, but their members differ. No request shows the
//! members that have left. The log has them until it is compacted. Compaction removes the older records of a group
//! first, so a commit can lose its members, and cannot get those of another worker.

use crate::style::Style;
use klamm_connect_api::COMMIT_MARK;
use klamm_sdk::{Cluster, Reader, ReaderSettings, Result};
use klamm_types::{PartitionIndex, Str};
use std::time::Duration;

const TOPIC: &str = "__consumer_offsets";
/// A longer log must not keep the sink from starting.
const READ_MAX: Duration = Duration::from_secs(60);
/// The kinds of keys, and the version of the value with the members, in Kafka's format.
const COMMIT_KEY: i16 = 1;
const MEMBERS_KEY: i16 = 2;
const MEMBERS_VERSION: i16 = 3;

pub async fn find_style(cluster: &Cluster, group: &str) -> Result<Option<Style>> {
    tokio::time::timeout(READ_MAX, read(cluster, group)).await.unwrap_or(Ok(None))
}

async fn read(cluster: &Cluster, group: &str) -> Result<Option<Style>> {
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
            history.apply(
                group,
                record.key.as_deref().unwrap_or_default(),
                record.value.as_deref().unwrap_or_default(),
            );
        }
    }
    Ok(history.committer)
}

/// The brokers choose it by Java's hash of the name.
fn partition_of(group: &str, count: usize) -> PartitionIndex {
    let hash = group.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    PartitionIndex(hash.checked_abs().unwrap_or(0) % count.max(1) as i32)
}

#[derive(Default)]
struct History {
    members: Option<Style>,
    committer: Option<Style>,
}

impl History {
    fn apply(&mut self, group: &str, key: &[u8], value: &[u8]) {
        let mut key = Fields(key);
        let kind = key.short();
        if key.text() != Some(group.as_bytes()) {
            return;
        }

        // Today's members look like those of 309b13e5, and only their commits tell them apart.
        let is_marked = value.windows(COMMIT_MARK.len()).any(|part| part == COMMIT_MARK.as_bytes());
        match kind {
            Some(MEMBERS_KEY) => self.members = style_of_members(value),
            Some(COMMIT_KEY) if !value.is_empty() => self.committer = self.members.filter(|_| !is_marked),
            _ => {}
        }
    }
}

/// A native task is a static member whose subscription has version 0. Java's has a later one since Kafka 2.4.
fn style_of_members(value: &[u8]) -> Option<Style> {
    let mut fields = Fields(value);
    if fields.short()? != MEMBERS_VERSION {
        return None;
    }
    fields.text()?; // the type of the protocol
    fields.take(4)?; // the generation
    fields.text()?; // the protocol
    fields.text()?; // the leader
    fields.take(12)?; // the time, and the number of members

    fields.text()?; // the id of the first member
    let instance = fields.text()?;
    let client = fields.text()?;
    fields.text()?; // the host
    fields.take(12)?; // two timeouts, and the length of the subscription

    match fields.short()? {
        _ if !client.starts_with(b"connector-consumer-") => None,
        0 if !instance.is_empty() => Some(Style::Legacy),
        _ => Some(Style::Java),
    }
}

struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn short(&mut self) -> Option<i16> {
        Some(i16::from_be_bytes(self.take(2)?.try_into().ok()?))
    }

    /// Null is empty.
    fn text(&mut self) -> Option<&'a [u8]> {
        let length = self.short()?;
        self.take(usize::try_from(length).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_at_the_last_commit_count() {
        // The records of both workers, with shorter names, up to the version of the subscription.
        let members = |instance: &[u8], version: u8| {
            let mut value = b"\0\x03\0\x08consumer\0\0\0\x01\0\x05range\0\x01m".to_vec();
            value.extend(b"\0\0\x01\xa2\xbc\x9d\x20\x05\0\0\0\x01\0\x01m");
            value.extend(instance);
            value.extend(b"\0\x16connector-consumer-s-0\0\x01h\0\x04\x93\xe0\0\0\xaf\xc8\0\0\0\x0d\0");
            value.push(version);
            value
        };
        let empty = b"\0\x03\0\x08consumer\0\0\0\x02\xff\xff\xff\xff\0\0\x01\xa2\xbc\x9d\x26\x0e\0\0\0\0";

        let mut history = History::default();
        for (kind, group, value, expected) in [
            (1, b'g', b"commit".to_vec(), None),
            (2, b'g', members(b"\xff\xff", 3), None),
            (1, b'g', b"commit".to_vec(), Some(Style::Java)),
            (2, b'g', members(b"\0\x01i", 0), Some(Style::Java)),
            (1, b'h', b"commit".to_vec(), Some(Style::Java)),
            (1, b'g', b"klamm:t:c".to_vec(), None),
            (1, b'g', b"commit".to_vec(), Some(Style::Legacy)),
            (2, b'g', empty.to_vec(), Some(Style::Legacy)),
            (1, b'g', b"commit".to_vec(), None),
        ] {
            history.apply("g", &[0, kind, 0, 1, group], &value);
            assert_eq!(history.committer, expected);
        }
        assert_eq!(partition_of("connect-s8083", 50), PartitionIndex(13));
    }
}
