//! Creation of topics.

use super::{
    Load, Redundancy, Refused, RetentionDefaults, change::directory_of_new, check_name,
    hidden::REQUESTED_FACTOR, is_internal, minimum::MIN_IN_SYNC, request_size::check_most,
};
use crate::{Image, Partition, Record, Topic, image::partition_record};
use klamm_protocol::{ConfigRecord, ErrorCode, TopicRecord};
use klamm_settings::{Layers, Values, check_topic, keys};
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, Str, TopicId};
use std::collections::BTreeMap;

/// `klamm.replication.factor.excess`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excess {
    /// The request fails, as in Kafka.
    Reject,
    /// The topic gets one replica on each broker.
    Reduce,
}

/// Defaults for requests that do not set these values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicDefaults {
    /// `num.partitions`
    pub partitions: i32,
    /// `default.replication.factor`
    pub replication_factor: i16,
    /// `klamm.replication.factor.excess`
    pub excess: Excess,
    /// `klamm.registry.listener` is set.
    pub has_registry: bool,
    pub retention: RetentionDefaults,
    pub redundancy: Redundancy,
}

impl TopicDefaults {
    #[must_use]
    pub fn of(layers: Layers<'_>) -> Self {
        Self {
            partitions: layers.read(keys::NUM_PARTITIONS).cast_signed(),
            replication_factor: i16::try_from(layers.read(keys::DEFAULT_REPLICATION_FACTOR))
                .unwrap_or(i16::MAX),
            has_registry: layers.read(keys::KLAMM_REGISTRY_LISTENER).is_some(),
            retention: RetentionDefaults::of(layers),
            redundancy: Redundancy::CONFIGURED,
            excess: match layers.read(keys::KLAMM_REPLICATION_FACTOR_EXCESS).as_str() {
                "reduce" => Excess::Reduce,
                _ => Excess::Reject,
            },
        }
    }
}

/// A request for a new topic.
#[derive(Clone, Debug, Default)]
pub struct NewTopic {
    pub name: Str,
    /// −1 is the default. Must be −1 with `assignments`.
    pub partitions: i32,
    /// −1 is the default. Must be −1 with `assignments`.
    pub replication_factor: i16,
    /// Replicas of each partition. If empty, the controller chooses.
    pub assignments: Vec<(PartitionIndex, Vec<BrokerId>)>,
    pub configs: Vec<(Str, Option<Str>)>,
}

/// Records that create a topic: the topic, its settings, its partitions.
pub fn create_topic(
    image: &Image,
    load: &mut Load,
    defaults: TopicDefaults,
    new: &NewTopic,
    id: TopicId,
) -> Result<Vec<Record>, Refused> {
    check_name(image, &new.name)?;
    let mut configs = checked_configs(&new.configs)?;
    super::migration::check_settings(image, &Values::new(), &configs)?;
    super::bucket::check_tiering(image, &new.name, &configs, defaults.retention)?;
    super::bucket::check_transport(&new.name, &configs)?;
    let assignments =
        if new.assignments.is_empty() { choose(load, defaults, new)? } else { manual(image, new)? };
    let factor = requested_factor(defaults, new);
    if new.assignments.is_empty()
        && !is_internal(&new.name)
        && !super::migration::is_trial(image)
        && usize::from(factor.unsigned_abs()) > load.registered()
    {
        configs.insert(REQUESTED_FACTOR.name().into(), factor.to_string().into());
    }

    let target = new.assignments.first().map_or(factor.unsigned_abs().into(), |(_, replicas)| replicas.len());
    if let Some(minimum) = defaults.redundancy.minimum(target) {
        configs.entry(Str::from_static(MIN_IN_SYNC)).or_insert_with(|| minimum.to_string().into());
    }

    let mut topic = Topic { name: new.name.clone(), id, partitions: Vec::new() };
    let mut records = vec![TopicRecord { name: topic.name.clone(), topic_id: id.0 }.into()];
    records.extend(configs.iter().map(|(name, value)| set_config(&topic.name, name, value)));
    for replicas in assignments {
        let index = PartitionIndex(i32::try_from(topic.partitions.len()).expect("bounded by PARTITIONS_MAX"));
        let partition = new_partition(image, index, replicas)?;
        records.push(partition_record(&topic, index, &partition).into());
        topic.partitions.push(partition.into());
    }
    Ok(records)
}

pub(super) fn set_config(topic: &Str, name: &Str, value: &Str) -> Record {
    Record::from(ConfigRecord {
        resource_type: crate::ResourceKind::Topic.wire(),
        resource_name: topic.clone(),
        name: name.clone(),
        value: Some(value.clone()),
    })
}

fn checked_configs(configs: &[(Str, Option<Str>)]) -> Result<Values, Refused> {
    let mut values = Values::new();
    for (name, value) in configs {
        let value = value.as_ref().ok_or_else(|| {
            Refused::new(
                ErrorCode::InvalidConfig,
                format!(
                    "Null value not supported for topic configs: {name}; leave it out to use its default"
                ),
            )
        })?;
        values.insert(name.clone(), value.clone());
    }
    check_topic(&values)?;
    Ok(values)
}

fn requested_factor(defaults: TopicDefaults, new: &NewTopic) -> i16 {
    match new.replication_factor {
        -1 => defaults.redundancy.factor().unwrap_or(defaults.replication_factor),
        factor => factor,
    }
}

/// Replicas that the controller chooses.
fn choose(load: &mut Load, defaults: TopicDefaults, new: &NewTopic) -> Result<Vec<Vec<BrokerId>>, Refused> {
    let factor = requested_factor(defaults, new);
    let wanted = usize::try_from(factor).ok().filter(|wanted| *wanted > 0).ok_or_else(|| {
        let text = "Replication factor must be larger than 0, or -1 to use the default value.";
        Refused::new(ErrorCode::InvalidReplicationFactor, text)
    })?;
    let partitions = if new.partitions == -1 { defaults.partitions } else { new.partitions };
    if partitions < 1 {
        return Err(Refused::new(
            ErrorCode::InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        ));
    }
    check_most(partitions)?;
    let is_chosen = new.replication_factor == -1 && defaults.redundancy.factor().is_some();
    let replicas = match if is_chosen { Excess::Reduce } else { defaults.excess } {
        // `add_missing_replicas` adds the others when more brokers join
        _ if is_internal(&new.name) => wanted.min(load.usable().max(1)),
        Excess::Reduce if load.usable() > 0 => wanted.min(load.registered()),
        _ if new.name == super::SCHEMAS && defaults.has_registry && load.usable() > 0 => {
            wanted.min(load.registered())
        }
        _ => wanted,
    };

    let is_excess = load.usable() > 0 && replicas > load.registered();
    let placed: Result<_, Refused> = (0..partitions).map(|_| load.place(replicas)).collect();
    placed.map_err(|mut refused| {
        refused.message.insert_str(0, &format!("Unable to replicate the partition {replicas} time(s): "));
        if is_excess {
            refused.message.push_str(
                " With klamm.replication.factor.excess=reduce the topic gets the others when brokers join.",
            );
        }
        refused
    })
}

/// Replicas that the client chooses.
fn manual(image: &Image, new: &NewTopic) -> Result<Vec<Vec<BrokerId>>, Refused> {
    if new.partitions != -1 || new.replication_factor != -1 {
        let field = if new.replication_factor == -1 { "numPartitions" } else { "replication factor" };
        let text = format!("A manual partition assignment was specified, but {field} was not set to -1.");
        return Err(Refused::new(ErrorCode::InvalidRequest, text));
    }
    check_most(i32::try_from(new.assignments.len()).unwrap_or(i32::MAX))?;
    let mut by_index = BTreeMap::new();
    for (index, replicas) in &new.assignments {
        if by_index.insert(*index, replicas).is_some() {
            return Err(bad_assignment(format!(
                "Found multiple manual partition assignments for partition {index}"
            )));
        }
    }
    let factor = new.assignments[0].1.len();
    for (expected, (index, replicas)) in (0..).map(PartitionIndex).zip(&by_index) {
        if *index != expected {
            return Err(bad_assignment(format!(
                "partitions should be a consecutive 0-based integer sequence; partition {expected} has no assignment"
            )));
        }
        check_replicas(image, *index, replicas, factor)?;
    }
    Ok(by_index.into_values().cloned().collect())
}

pub(super) fn check_replicas(
    image: &Image,
    index: PartitionIndex,
    replicas: &[BrokerId],
    factor: usize,
) -> Result<(), Refused> {
    let includes = |what: &str| {
        Err(bad_assignment(format!(
            "The manual partition assignment includes {what}. See partition {index}."
        )))
    };
    if replicas.is_empty() {
        return includes("an empty replica list");
    }

    for (place, id) in replicas.iter().enumerate() {
        if image.broker(*id).is_none() {
            return includes(&format!("broker {id}, but no such broker is registered"));
        }
        if replicas[..place].contains(id) {
            return includes(&format!("the broker {id} more than once"));
        }
    }

    if replicas.len() != factor {
        return includes(&format!(
            "a partition with {} replica(s), but this is not consistent with previous partitions, which have \
             {factor} replica(s)",
            replicas.len()
        ));
    }
    Ok(())
}

pub(super) fn bad_assignment(text: String) -> Refused {
    Refused::new(ErrorCode::InvalidReplicaAssignment, text)
}

/// A new partition on `replicas`. The ISR contains the active brokers, and the first of them leads.
pub(super) fn new_partition(
    image: &Image,
    index: PartitionIndex,
    replicas: Vec<BrokerId>,
) -> Result<Partition, Refused> {
    let is_up = |id: &&BrokerId| image.broker(**id).is_some_and(|broker| broker.is_active());
    let isr: Vec<BrokerId> = replicas.iter().filter(is_up).copied().collect();
    let leader = *isr.first().ok_or_else(|| {
        bad_assignment(format!(
            "All brokers specified in the manual partition assignment for partition {index} are fenced or in \
             controlled shutdown."
        ))
    })?;
    let directories =
        replicas.iter().map(|id| directory_of_new(image.broker(*id).map(AsRef::as_ref))).collect();
    Ok(Partition {
        replicas,
        directories,
        isr,
        leader,
        leader_epoch: LeaderEpoch(0),
        partition_epoch: 0,
        ..Partition::default()
    })
}
