//! Topics that are created automatically: on first use by a client, and `__consumer_offsets`.

use super::{CONSUMER_OFFSETS, NewTopic, is_internal};
use klamm_settings::{Layers, keys};
use klamm_types::Str;

/// Partitions, replication factor and settings of a topic that is created automatically. Returns `None` for the topics of coordinators
/// that Klamm does not have: Apache Kafka's brokers create them with the settings that they need.
#[must_use]
pub fn auto_topic(name: &Str, layers: Layers<'_>) -> Option<NewTopic> {
    if name == CONSUMER_OFFSETS {
        return Some(consumer_offsets(layers));
    }
    // The broker sends its own values, as in Kafka. The active controller adds its defaults for the others.
    let own =
        |name| [layers.broker, layers.all_brokers, layers.file].into_iter().find_map(|set| set.get(name));
    let number = |name| own(name).and_then(|value| value.trim().parse::<i32>().ok()).unwrap_or(-1);
    (!is_internal(name)).then(|| NewTopic {
        name: name.clone(),
        partitions: number(keys::NUM_PARTITIONS.name),
        replication_factor: factor(number(keys::DEFAULT_REPLICATION_FACTOR.name)),
        ..NewTopic::default()
    })
}

fn consumer_offsets(layers: Layers<'_>) -> NewTopic {
    let set = |name: &'static str, value: Str| (Str::from_static(name), Some(value));
    NewTopic {
        name: Str::from_static(CONSUMER_OFFSETS),
        partitions: layers.read(keys::OFFSETS_TOPIC_NUM_PARTITIONS).cast_signed(),
        replication_factor: factor(layers.read(keys::OFFSETS_TOPIC_REPLICATION_FACTOR).into()),
        configs: vec![
            set("cleanup.policy", Str::from_static("compact")),
            set("compression.type", Str::from_static("producer")),
            set("segment.bytes", layers.read(keys::OFFSETS_TOPIC_SEGMENT_BYTES).to_string().into()),
        ],
        ..NewTopic::default()
    }
}

fn factor(number: i32) -> i16 {
    i16::try_from(number).unwrap_or(i16::MAX)
}
