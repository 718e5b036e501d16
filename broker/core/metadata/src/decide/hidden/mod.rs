//! The state that the controller keeps among the dynamic settings, where earlier versions and Kafka carry it along.
//!
//! The image checks each value against the table when it applies the record. It keeps a malformed one as it is, so the
//! node runs on and a repair is possible. [`Setting::get`] has no value for it. Therefore code that deletes or
//! overwrites because a value is absent first calls [`check_bucket`], [`check_topic`] or [`Setting::check`].

mod value;

pub(crate) use value::fields;
pub use value::{Fields, Value};

use super::{
    Deletion, GroupRestore, History, Refused, RestoreStage, RestoredPartition, minimum::set, standby,
};
use crate::{Image, Record, Resource, ResourceKind};
use klamm_protocol::ErrorCode;
use klamm_settings::{Values, migration};
use klamm_types::{BrokerId, LeaderEpoch, Offset, Str, TopicId, Wall, invariant};
use std::{borrow::Cow, collections::BTreeMap, fmt::Display, marker::PhantomData};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Of all brokers: the claim to the bucket, and the restore of the cluster.
    Bucket,
    /// Of all brokers. These change every few seconds, and no log depends on them.
    History,
    /// Of all brokers. Only `klamm migrate` changes these.
    Migration,
    /// Of all brokers.
    Cluster,
    /// Of a topic. Backups leave these out.
    Restored,
    /// Of a topic. Backups keep these.
    Portable,
}

struct Row {
    pattern: &'static str,
    class: Class,
    is_valid: fn(&str) -> bool,
}

macro_rules! table {
    ($($class:ident $name:ident: $value:ty = $pattern:expr;)+) => {
        $(pub const $name: Setting<$value> = Setting { name: Cow::Borrowed($pattern), value: PhantomData };)+

        const TABLE: &[Row] = &[$(Row { pattern: $pattern, class: Class::$class, is_valid: is_valid::<$value> }),+];
    };
}

// The first row that matches a name counts.
table! {
    Cluster TICKET: BTreeMap<BrokerId, String> = "klamm.restart.ticket";
    Cluster RESERVED_VOTES: Vec<BrokerId> = "klamm.quorum.reserved.votes";
    Cluster MINIMUM_FROM_FILE: Str = super::minimum::FROM_FILE;
    Cluster STANDBY: standby::Role = "klamm.standby.role";
    Cluster SOURCE: Str = "klamm.standby.source";
    // The value of klamm.standby.bootstrap.servers at the time at which `SOURCE` was stored.
    Cluster REPLACED_SOURCE: Str = "klamm.standby.source.replaces";
    Cluster REJOIN: standby::Rejoin = "klamm.standby.rejoin";
    Cluster TERM: u64 = "klamm.standby.term";
    Cluster SITE_NOTE: Str = "klamm.standby.site.note";
    Cluster PROMOTED: bool = "klamm.standby.promoted.{text}";
    Cluster COPIED_ACCESS: Vec<u64> = "klamm.standby.copied.{number}";

    Migration MIGRATION: migration::Stage = migration::MIGRATION;
    // The highest feature levels that Kafka's last controllers supported.
    Migration KAFKA_LEVELS: BTreeMap<Str, i16> = "klamm.migration.levels";

    Bucket TOKEN: klamm_types::Uuid = "klamm.bucket.token";
    Bucket CLAIMED: bool = "klamm.bucket.claimed";
    Bucket STAGE: RestoreStage = "klamm.restore.stage";
    Bucket POINT: Str = "klamm.restore.point";
    Bucket ACCEPTED_LOSS: Str = "klamm.restore.accepted.loss";
    Bucket BEGAN: Wall = "klamm.restored.began";
    Bucket URL: Str = "klamm.restored.url";
    Bucket TIME: Str = "klamm.restored.time";
    // The restore began without a bucket. Earlier versions did not record it, and their connectors keep running.
    Bucket DRILL: bool = "klamm.restored.drill";
    Bucket UNCOPIED: TopicId = "klamm.restored.uncopied";
    Bucket PROTECTION: super::Protection = super::Protection::SETTING;

    History HISTORY: History = "klamm.bucket.history";
    History HOLD: ((u64, u32), Wall) = "klamm.bucket.hold.{text}";
    History DELETED: (u64, Str) = "klamm.bucket.deleted.{id}";
    History DELETED_DETAILS: Deletion = "klamm.bucket.deleted.{id}.details";
    History DELETED_TOKEN: Str = "klamm.bucket.deleted.{id}.token";
    History DELETED_SOURCE: Str = "klamm.bucket.deleted.{id}.source";

    // The replication factor that the creator of the topic asked for.
    Portable REQUESTED_FACTOR: usize = "klamm.replication.factor.requested";
    Portable RESTORED_TOKEN: Str = super::RESTORE_TOKEN;
    Portable FORK: (TopicId, Str) = "klamm.restored.lineage.{number}";
    Portable FORK_ENDS: Vec<Offset> = "klamm.restored.lineage.{numbers}";

    Restored PARTITION: RestoredPartition = "klamm.restored.{number}";
    Restored RESTORED_AT: Wall = "klamm.restored.at";
    Restored RESTORED_FROM: (TopicId, Str) = "klamm.restored.from";
    // The restore of this topic has ended. That of its cluster may still go on.
    Restored COPIED: bool = "klamm.restored.copied";
    Restored CLOSED: LeaderEpoch = "klamm.restored.closed";
    Restored GROUPS: GroupRestore = GroupRestore::SETTING;
    Restored WARNINGS: Str = super::RESTORE_LOSS;
    Restored LOST: Str = "klamm.restored.lost.{number}";
    // Earlier versions keep this prefix out of backups too, so a restore gives ordinary topics.
    Restored MIRROR: standby::Mirror = "klamm.restored.mirror";
    Restored STOPPED: standby::Stop = "klamm.restored.mirror.stopped.{number}";
    Restored CUT: standby::Cut = "klamm.restored.mirror.cut.{number}";

    // Later versions add their settings below these prefixes.
    History LATER_DELETED: Str = "klamm.bucket.deleted.{text}";
    Portable LATER_LINEAGE: Str = "klamm.restored.lineage{text}";
    Restored LATER_RESTORED: Str = "klamm.restored.{text}";
}

fn is_valid<T: Value>(text: &str) -> bool {
    T::from_text(text).is_some()
}

/// Returns the part of `name` that stands for the placeholder, if the name matches.
fn key_in<'a>(pattern: &str, name: &'a str) -> Option<&'a str> {
    let Some((prefix, rest)) = pattern.split_once('{') else { return (pattern == name).then_some("") };
    let (placeholder, suffix) = rest.split_once('}')?;
    let key = name.strip_prefix(prefix)?.strip_suffix(suffix)?;

    let fits = match placeholder {
        "id" => is_valid::<TopicId>(key),
        "number" => is_valid::<i64>(key),
        "numbers" => key.split('.').all(is_valid::<i64>),
        _ => true,
    };
    fits.then_some(key)
}

fn row(name: &str) -> Option<&'static Row> {
    name.strip_prefix("klamm.")?;
    TABLE.iter().find(|row| key_in(row.pattern, name).is_some())
}

/// `None` if the setting is not hidden.
pub(crate) fn class(name: &str) -> Option<Class> {
    row(name).map(|row| row.class)
}

/// On another resource than its own, a name has no reader.
pub(crate) fn is_malformed(resource: &Resource, name: &str, text: &str) -> bool {
    row(name).is_some_and(|row| {
        let is_read = match row.class {
            Class::Restored | Class::Portable => resource.kind == ResourceKind::Topic,
            _ => *resource == Resource::all_brokers(),
        };
        is_read && !(row.is_valid)(text)
    })
}

pub struct Setting<T> {
    name: Cow<'static, str>,
    value: PhantomData<T>,
}

impl<T: Value> Setting<T> {
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Fills the placeholder.
    pub(super) fn at(&self, key: impl Display) -> Self {
        let mut parts = self.name.split(['{', '}']);
        let name = format!("{}{key}{}", parts.next().unwrap_or(""), parts.nth(1).unwrap_or(""));
        Self { name: name.into(), value: PhantomData }
    }

    #[must_use]
    pub fn get(&self, values: &Values) -> Option<T> {
        T::from_text(values.get(self.name())?)
    }

    /// The value among the settings of all brokers.
    pub(super) fn of(&self, image: &Image) -> Option<T> {
        T::from_text(self.stored(image)?)
    }

    pub(super) fn stored<'a>(&self, image: &'a Image) -> Option<&'a Str> {
        image.config(&Resource::all_brokers()).get(self.name())
    }

    /// The key and the value of each setting that matches the pattern.
    pub(super) fn all(self, values: &Values) -> impl Iterator<Item = (&str, T)> {
        values.iter().filter_map(move |(name, text)| Some((key_in(self.name(), name)?, T::from_text(text)?)))
    }

    pub fn check(&self, image: &Image) -> Result<(), Malformed> {
        check(image, |_, name| name == self.name())
    }

    pub(super) fn set(&self, value: Option<&T>) -> Record {
        self.record(&Resource::all_brokers(), value)
    }

    pub(super) fn set_on(&self, topic: &Str, value: Option<&T>) -> Record {
        self.record(&Resource::topic(topic.clone()), value)
    }

    fn record(&self, resource: &Resource, value: Option<&T>) -> Record {
        invariant("a_written_setting_is_hidden", class(self.name()).is_some());
        set(resource, self.name(), value.map(|value| Str::from(value.text())).as_ref())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error(
        "the internal setting {0} of all brokers is malformed: set its last valid value from the metadata log with \
         `klamm cluster config`"
    )]
    OfCluster(Str),
    #[error(
        "the internal setting {name} of the topic {topic} is malformed: copy the records that you need, and give up \
         what it recorded with `klamm topics alter {topic} --unset {name}`"
    )]
    OfTopic { topic: Str, name: Str },
}

impl From<Malformed> for Refused {
    fn from(error: Malformed) -> Self {
        Self::new(ErrorCode::PolicyViolation, error.to_string())
    }
}

fn check(image: &Image, matters: impl Fn(&Resource, &str) -> bool) -> Result<(), Malformed> {
    match image.malformed.iter().find(|(resource, name)| matters(resource, name.as_str())).cloned() {
        None => Ok(()),
        Some((Resource { kind: ResourceKind::Topic, name: topic }, name)) => {
            Err(Malformed::OfTopic { topic, name })
        }
        Some((_, name)) => Err(Malformed::OfCluster(name)),
    }
}

/// Checks all settings that go into the bucket, or say what it must keep. The cost does not grow with the image.
pub fn check_bucket(image: &Image) -> Result<(), Malformed> {
    check(image, |_, name| !matches!(class(name), Some(Class::Cluster | Class::Migration)))
}

pub fn check_topic(image: &Image, topic: &Str) -> Result<(), Malformed> {
    check(image, |resource, _| resource.kind == ResourceKind::Topic && resource.name == *topic)
}
