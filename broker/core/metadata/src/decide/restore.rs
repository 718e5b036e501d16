//! The metadata in a backup, and the records that restore it in a new cluster.
//!
//! Each restored partition has a marker among the settings of its topic, with its start and its end. All replicas
//! therefore begin at the same offset without asking the bucket, also while the source goes on.

use super::{
    Load, Protection, Refused, TRANSACTION_STATE,
    create_topics::{new_partition, set_config},
    hidden::{self, Class, Fields, Value},
    is_internal,
    minimum::{FROM_FILE, MIN_IN_SYNC, set},
};
use crate::{Image, Partition, Record, Resource, ResourceKind, Topic, image::partition_record};
use klamm_protocol::{ConfigRecord, ProducerIdsRecord, TopicRecord};
use klamm_settings::{Layers, Values, broker_def, keys};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicId, Wall};
use std::collections::BTreeMap;

/// The source may have used more epochs and producer ids than its backup knows. Clients that outlive it refuse
/// metadata with lower epochs.
const EPOCH_MARGIN: i32 = 1000;
const PRODUCER_ID_MARGIN: i64 = 1_000_000_000;

/// Settings of a topic that name the replicas or the damage of the source.
const OF_THE_SOURCE: [&str; 3] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
    klamm_settings::SKIP_DAMAGED,
];

/// The defaults in a backup that are not those of topics.
const OF_THE_CLUSTER: [&str; 2] = [keys::OFFSETS_RETENTION_MINUTES.name, Protection::SETTING];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RestoreStage {
    /// Topics are being created. The brokers do not serve yet.
    Importing,
    /// The cluster serves, and needs the source.
    Copying,
    /// The cluster's own bucket has everything.
    Done,
}

impl RestoreStage {
    const ALL: [(Self, &'static str); 3] =
        [(Self::Importing, "importing"), (Self::Copying, "copying"), (Self::Done, "done")];

    /// `None` if the cluster was not restored. A malformed stage neither begins an import nor gives up the source.
    #[must_use]
    pub fn of(image: &Image) -> Option<Self> {
        hidden::STAGE.stored(image).map(|text| Self::from_text(text).unwrap_or(Self::Copying))
    }

    #[must_use]
    pub fn record(self) -> Record {
        hidden::STAGE.set(Some(&self))
    }
}

impl Value for RestoreStage {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let text = fields.next()?;
        Self::ALL.into_iter().find(|(_, name)| text == *name).map(|(stage, _)| stage)
    }

    fn text(&self) -> String {
        Self::ALL[*self as usize].1.to_owned()
    }
}

/// The place of the records that a restored topic has not copied yet. `klamm-archive` defines the text of a point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// `klamm.restore.url`. Without a point, all that this bucket has.
    Source { point: Option<Str> },
    /// The cluster's own bucket, in which the topic had another id.
    Own { point: Str, topic: TopicId },
}

impl Origin {
    /// `None` if the restore of the cluster has ended, or there was none.
    #[must_use]
    pub fn of_cluster(image: &Image) -> Option<Self> {
        RestoreStage::of(image).filter(|stage| *stage < RestoreStage::Done)?;
        Some(Self::Source { point: Self::restored_point(image).cloned() })
    }

    #[must_use]
    pub fn restored_point(image: &Image) -> Option<&Str> {
        hidden::POINT.stored(image)
    }

    /// What the restored point lacked, in words.
    #[must_use]
    pub fn accepted_loss(image: &Image) -> Option<&Str> {
        hidden::ACCEPTED_LOSS.stored(image)
    }

    #[must_use]
    pub fn accept_loss(text: &str) -> Record {
        hidden::ACCEPTED_LOSS.set(Some(&text.into()))
    }

    /// `None` if no restore concerns the topic.
    #[must_use]
    pub fn of(image: &Image, id: TopicId) -> Option<Self> {
        let settings = image.config(&Resource::topic(image.topic_by_id(id)?.name.clone()));
        let Some(text) = settings.get(hidden::RESTORED_FROM.name()) else {
            return Self::of_cluster(image).filter(|_| !settings.contains_key(hidden::COPIED.name()));
        };
        <(TopicId, Str)>::from_text(text).map(|(topic, point)| Self::Own { point, topic })
    }

    /// The topics that are being restored from the cluster's own bucket.
    pub fn own_restores(image: &Image) -> impl Iterator<Item = TopicId> {
        let marked = image.configs().filter(|(_, values)| values.contains_key(hidden::RESTORED_FROM.name()));
        marked.filter_map(|(resource, _)| Some(image.topic(&resource.name)?.id))
    }

    #[must_use]
    pub fn begin_cluster(point: Option<&Str>) -> Vec<Record> {
        vec![hidden::POINT.set(point), RestoreStage::Importing.record()]
    }

    #[must_use]
    pub fn begin_topic(name: &Str, former: TopicId, point: &str) -> Record {
        hidden::RESTORED_FROM.set_on(name, Some(&(former, point.into())))
    }

    #[must_use]
    pub fn end_topic(topic: &Topic) -> Vec<Record> {
        vec![hidden::RESTORED_FROM.set_on(&topic.name, None), hidden::COPIED.set_on(&topic.name, Some(&true))]
    }
}

/// The time at which the topic with these settings was restored.
#[must_use]
pub fn restored_at(values: &Values) -> Option<Wall> {
    hidden::RESTORED_AT.get(values)
}

/// The records of a partition in a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestoredPartition {
    pub start: Offset,
    pub end: Offset,
    /// The greatest timestamp.
    pub newest: Wall,
    /// True if the replicas copy the records to their disks.
    pub is_local: bool,
    /// The records from `end` up to here always go to the disks, because transactions are open in them.
    pub tail_end: Offset,
    /// The size in the backup. 0 if an earlier version has restored the partition.
    pub bytes: u64,
}

impl RestoredPartition {
    /// `values` are the settings of the topic. `None` if the partition was not restored, or was empty.
    #[must_use]
    pub fn of(values: &Values, index: PartitionIndex) -> Option<Self> {
        hidden::PARTITION.at(index).get(values)
    }
}

impl Value for RestoredPartition {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let start = Offset::read(fields)?;
        let end = Offset::read(fields)?;
        let newest = Wall::read(fields)?;
        let is_local = fields.next().filter(|place| matches!(*place, "local" | "bucket"))? == "local";
        let tail_end = fields.next().map_or(Some(end), Offset::from_text)?;
        let bytes = fields.next().map_or(Some(0), u64::from_text)?;
        Some(Self { start, end, newest, is_local, tail_end, bytes })
    }

    fn text(&self) -> String {
        let place = if self.is_local { "local" } else { "bucket" };
        format!("{},{},{},{place},{},{}", self.start, self.end, self.newest.0, self.tail_end, self.bytes)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupTopic {
    pub name: Str,
    pub id: TopicId,
    pub partitions: u32,
    pub replicas: u32,
}

/// The metadata without brokers, replicas and leaders, so that it changes only when an administrator acts.
#[derive(Clone, Debug, PartialEq)]
pub struct Backup {
    pub brokers: u32,
    pub topics: Vec<BackupTopic>,
    /// Settings, users, ACLs, quotas, tokens and the next producer id. The settings of the topic with the empty name
    /// are the [defaults](Backup::defaults).
    pub records: Vec<Record>,
}

impl Backup {
    /// The values that topics and groups have without a setting of their own, on a broker with these settings.
    #[must_use]
    pub fn defaults(layers: Layers<'_>) -> Values {
        let described = layers.describe_topic(&Values::new()).into_iter();
        let mut defaults: Values = described.filter_map(|one| Some((one.name, one.value?))).collect();
        defaults.remove(MIN_IN_SYNC); // it has to fit the number of brokers
        // It follows from the racks of each cluster.
        defaults.retain(|name, value| *name != keys::KLAMM_DURABILITY.name || *value != "auto");

        let minutes = layers.read(keys::OFFSETS_RETENTION_MINUTES).to_string();
        defaults.insert(keys::OFFSETS_RETENTION_MINUTES.name.into(), minutes.into());
        defaults
    }

    pub(super) fn settings_of_topics(&self) -> impl Iterator<Item = (&Str, &Str, &Str)> {
        self.records.iter().filter_map(|record| match record {
            Record::Config(one) if one.resource_type == ResourceKind::Topic.wire() => {
                Some((&one.resource_name, &one.name, one.value.as_ref()?))
            }
            _ => None,
        })
    }

    /// `offsets.retention.minutes` of the source. Earlier versions did not save it.
    #[must_use]
    pub fn offsets_retention_minutes(&self) -> Option<u32> {
        let key = keys::OFFSETS_RETENTION_MINUTES.name;
        self.settings_of_topics().find(|(_, name, _)| *name == key)?.2.parse().ok()
    }

    /// The settings with which each topic behaves as it did, in a cluster whose defaults are `here`.
    #[must_use]
    pub fn effective_settings(&self, here: &Values) -> BTreeMap<Str, Values> {
        let differing: Values = self
            .settings_of_topics()
            .filter(|(topic, name, _)| topic.is_empty() && !OF_THE_CLUSTER.contains(&name.as_str()))
            .filter(|(_, name, value)| here.get(*name) != Some(value))
            // whether replication is enough depends on the racks here
            .filter(|(_, name, value)| *name != keys::KLAMM_DURABILITY.name || *value == "fsync")
            .map(|(_, name, value)| (name.clone(), value.clone()))
            .collect();

        let mut all: BTreeMap<_, _> =
            self.topics.iter().map(|one| (one.name.clone(), differing.clone())).collect();
        for (topic, name, value) in self.settings_of_topics() {
            if let Some(settings) = all.get_mut(topic) {
                settings.insert(name.clone(), value.clone());
            }
        }
        all
    }

    /// Transactions are left out. A restore aborts those that were open.
    #[must_use]
    pub fn of(image: &Image, defaults: &Values) -> Self {
        let topics = image.topics().filter(|topic| topic.name != TRANSACTION_STATE).map(|topic| {
            let replicas = topic.partitions.iter().map(|one| one.replicas.len() - one.adding.len()).max();
            let (partitions, replicas) = (topic.partitions.len() as u32, replicas.unwrap_or(1) as u32);
            BackupTopic { name: topic.name.clone(), id: topic.id, partitions, replicas }
        });
        let settings = image.configs().flat_map(|(resource, values)| {
            values.iter().filter(|(name, _)| is_portable(resource, name, values)).map(|(name, value)| {
                Record::from(ConfigRecord {
                    resource_type: resource.kind.wire(),
                    resource_name: resource.name.clone(),
                    name: name.clone(),
                    value: Some(value.clone()),
                })
            })
        });
        let settings =
            settings.chain(defaults.iter().map(|(name, value)| set_config(&Str::default(), name, value)));
        let next_producer_id = image.next_producer_id().0;
        let producers = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id };
        Self {
            brokers: image.brokers().count() as u32,
            topics: topics.collect(),
            records: settings.chain(image.security().to_records()).chain([producers.into()]).collect(),
        }
    }
}

/// Returns true for a setting that means the same on other machines.
fn is_portable(resource: &Resource, name: &str, values: &Values) -> bool {
    match resource.kind {
        ResourceKind::Topic => {
            let is_state = hidden::class(name).is_some_and(|class| class != Class::Portable);
            resource.name != TRANSACTION_STATE && !is_state && !OF_THE_SOURCE.contains(&name)
        }
        ResourceKind::Broker => {
            let is_from_file = name == MIN_IN_SYNC && values.get(FROM_FILE) == values.get(MIN_IN_SYNC);
            let is_of_machines = name.contains("listener") || name.starts_with("ssl.") || is_from_file;
            resource.name.is_empty() && !is_of_machines && broker_def(name).is_ok()
        }
        ResourceKind::Group | ResourceKind::ClientMetrics => true,
    }
}

/// Returns the records that restore some of [`Backup::records`], except for the settings of topics. A user of the new
/// cluster keeps its password. A second call adds nothing.
#[must_use]
pub fn restore_cluster(image: &Image, records: &[Record]) -> Vec<Record> {
    let present: Vec<Record> = image.security().to_records().collect();
    let users = present.iter().filter_map(|record| match record {
        Record::UserScramCredential(user) => Some((&user.name, user.mechanism)),
        _ => None,
    });
    let acls = present.iter().filter_map(|record| match record {
        Record::AccessControlEntry(acl) => Some(acl.id),
        _ => None,
    });
    let (users, acls): (std::collections::BTreeSet<_>, std::collections::BTreeSet<_>) =
        (users.collect(), acls.collect());
    let restored = |record: &Record| match record {
        Record::Config(config) if config.resource_type == ResourceKind::Topic.wire() => None,
        Record::UserScramCredential(user) if users.contains(&(&user.name, user.mechanism)) => None,
        Record::AccessControlEntry(acl) if acls.contains(&acl.id) => None,
        Record::ProducerIds(ids) => {
            let next_producer_id =
                (ids.next_producer_id + PRODUCER_ID_MARGIN).max(image.next_producer_id().0);
            Some(ProducerIdsRecord { next_producer_id, ..ids.clone() }.into())
        }
        other => Some(other.clone()),
    };
    let mut records: Vec<Record> = records.iter().filter_map(restored).collect();
    if records.iter().any(|record| matches!(record, Record::Config(config) if config.name == MIN_IN_SYNC)) {
        records.push(set(&Resource::all_brokers(), FROM_FILE, None));
    }
    records
}

/// Returns the records that create a topic with its id, on the brokers that the cluster has now. `partitions` has the
/// records and the latest leader epoch of each.
///
/// # Errors
/// `INVALID_REPLICATION_FACTOR` if no broker is active.
pub fn restore_topic(
    image: &Image,
    load: &mut Load,
    saved: &BackupTopic,
    settings: &Values,
    partitions: &[(RestoredPartition, LeaderEpoch)],
    now: Wall,
) -> Result<Vec<Record>, Refused> {
    if image.topic(&saved.name).is_some() {
        return Ok(Vec::new()); // an earlier controller has restored it
    }
    let topic = Topic { name: saved.name.clone(), id: saved.id, partitions: Vec::new() };
    let mut records = vec![TopicRecord { name: topic.name.clone(), topic_id: topic.id.0 }.into()];
    let mut settings = settings.clone();
    settings.insert(hidden::RESTORED_AT.name().into(), now.0.to_string().into());
    let replicas = load.usable().min(saved.replicas as usize).max(1);
    if replicas < saved.replicas as usize && !is_internal(&topic.name) {
        settings.entry(hidden::REQUESTED_FACTOR.name().into()).or_insert(saved.replicas.to_string().into());
    }
    records.extend(settings.iter().map(|(name, value)| set_config(&topic.name, name, value)));
    for (index, (restored, epoch)) in (0..).map(PartitionIndex).zip(partitions) {
        if restored.tail_end > Offset(0) {
            records.push(hidden::PARTITION.at(index).set_on(&topic.name, Some(restored)));
        }
        let leader_epoch = LeaderEpoch(epoch.0.saturating_add(EPOCH_MARGIN));
        let partition = Partition { leader_epoch, ..new_partition(image, index, load.place(replicas)?)? };
        records.push(partition_record(&topic, index, &partition).into());
    }
    Ok(records)
}
