//! The hash of a group's topics. A group whose hash has changed starts a new epoch.
//!
//! It is in the log, and equals that of Apache Kafka (KIP-1101). A coordinator of Kafka that found another one would
//! start an epoch, and before 4.3 it fails the commits that are on their way then.

use super::cluster::{Cluster, TopicInfo};
use klamm_types::Str;
use twox_hash::XxHash3_64;

/// Covers those topics that exist, and is 0 if none does.
pub(crate) fn metadata_hash<'a>(cluster: &dyn Cluster, sorted_names: impl Iterator<Item = &'a Str>) -> i64 {
    let topics: Vec<_> = sorted_names.filter_map(|name| cluster.topic(name)).collect();
    if topics.is_empty() {
        return 0;
    }

    let hashes: Vec<u8> = topics.iter().flat_map(|topic| topic_hash(cluster, topic).to_le_bytes()).collect();
    XxHash3_64::oneshot(&hashes).cast_signed()
}

/// Numbers are little-endian, and so is each half of the id.
fn topic_hash(cluster: &dyn Cluster, topic: &TopicInfo) -> u64 {
    const FORMAT: u8 = 0;

    let mut bytes = vec![FORMAT];
    bytes.extend(topic.id.0.chunks(8).flat_map(|half| half.iter().rev()));
    add_text(&mut bytes, &topic.name);
    bytes.extend(topic.partitions.to_le_bytes());

    for partition in 0..topic.partitions {
        bytes.extend(partition.to_le_bytes());
        for rack in cluster.racks(topic.id, partition) {
            bytes.extend(length_of(&rack));
            add_text(&mut bytes, &rack);
        }
    }

    XxHash3_64::oneshot(&bytes)
}

fn add_text(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes));
    bytes.extend(length_of(text));
}

fn length_of(text: &str) -> [u8; 4] {
    (text.encode_utf16().count() as u32).to_le_bytes()
}
