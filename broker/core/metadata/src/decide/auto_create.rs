//! Topics that are created automatically: on first use by a client, and the topics of coordinators.

use super::{CONSUMER_OFFSETS, NewTopic, TRANSACTION_STATE, is_internal};
use crate::Image;
use klamm_settings::{Layers, keys};
use klamm_types::Str;

/// Partitions, replication factor and settings of a topic that is created automatically. Returns `None` for the internal
/// topics that depend on a feature level.
#[must_use]
pub fn auto_topic(name: &Str, layers: Layers<'_>) -> Option<NewTopic> {
    if name == CONSUMER_OFFSETS {
        return Some(consumer_offsets(layers));
    }
    if name == super::SCHEMAS && layers.read(keys::KLAMM_REGISTRY_LISTENER).is_some() {
        return Some(schemas(layers));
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

/// `__transaction_state`. `None` while the cluster has no transactions.
#[must_use]
pub fn transaction_state_topic(image: &Image, layers: Layers<'_>) -> Option<NewTopic> {
    let set = |name: &'static str, value: String| (Str::from_static(name), Some(Str::from(value)));
    let mut configs = vec![
        set("cleanup.policy", "compact".to_owned()),
        set("compression.type", "uncompressed".to_owned()),
        set("segment.bytes", layers.read(keys::TRANSACTION_STATE_LOG_SEGMENT_BYTES).to_string()),
        set("unclean.leader.election.enable", "false".to_owned()),
    ];
    // With two brokers, Kafka's default of 2 would stop all transactions during each restart.
    let min_isr = layers.read(keys::TRANSACTION_STATE_LOG_MIN_ISR);
    if layers.file.contains_key(keys::TRANSACTION_STATE_LOG_MIN_ISR.name)
        || image.brokers().count() > min_isr as usize
    {
        configs.push(set("min.insync.replicas", min_isr.to_string()));
    }
    super::serves_transactions(image).then(|| NewTopic {
        name: Str::from_static(TRANSACTION_STATE),
        partitions: layers.read(keys::TRANSACTION_STATE_LOG_NUM_PARTITIONS).cast_signed(),
        replication_factor: factor(layers.read(keys::TRANSACTION_STATE_LOG_REPLICATION_FACTOR).into()),
        configs,
        ..NewTopic::default()
    })
}

fn schemas(layers: Layers<'_>) -> NewTopic {
    // the escapes of JSON may multiply the size of a schema
    let configs =
        [("cleanup.policy", "compact"), ("max.message.bytes", "8388608"), ("segment.bytes", "104857600")];
    NewTopic {
        name: Str::from_static(super::SCHEMAS),
        partitions: 1,
        replication_factor: factor(layers.read(keys::OFFSETS_TOPIC_REPLICATION_FACTOR).into()),
        configs: configs.map(|(name, value)| (Str::from_static(name), Some(Str::from_static(value)))).into(),
        ..NewTopic::default()
    }
}

/// `__share_group_state`, whose coordinators delete old records. `None` while the cluster has no share groups.
#[must_use]
pub fn share_state_topic(image: &Image, layers: Layers<'_>) -> Option<NewTopic> {
    let set = |name: &'static str, value: String| (Str::from_static(name), Some(Str::from(value)));
    let mut configs = vec![
        set("cleanup.policy", "delete".to_owned()),
        set("compression.type", "producer".to_owned()),
        set("retention.bytes", "-1".to_owned()),
        set("retention.ms", "-1".to_owned()),
        set("segment.bytes", layers.read(keys::SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES).to_string()),
    ];
    // as for `__transaction_state`
    let min_isr = keys::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR;
    if layers.file.contains_key(min_isr.name) || image.brokers().count() > layers.read(min_isr).into() {
        configs.push(set("min.insync.replicas", layers.read(min_isr).to_string()));
    }
    (image.features.level(klamm_settings::SHARE_VERSION) > 0).then(|| NewTopic {
        name: Str::from_static(super::SHARE_GROUP_STATE),
        partitions: layers.read(keys::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS).cast_signed(),
        replication_factor: factor(
            layers.read(keys::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR).into(),
        ),
        configs,
        ..NewTopic::default()
    })
}

fn factor(number: i32) -> i16 {
    i16::try_from(number).unwrap_or(i16::MAX)
}
