//! The settings of a topic in typed form, for the log and the coordinators.

use super::{ConfigError, Layers, ThrottledReplicas, effective::Values, elements, keys, topic_def};
use klamm_types::Str;
use std::str::FromStr;

/// The default of `max.decompressed.message.bytes`: the size of the largest array in Java.
const ANY_RECORD_BYTES: u32 = 2_147_483_639;

/// The name of the setting for the longest time without a write.
pub const MAX_IDLE: &str = "klamm.max.idle.ms";

/// The name of the setting for the path of records to followers.
pub const TRANSPORT: &str = "klamm.replication.transport";

/// Source of record timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's clock.
    CreateTime,
    /// The broker's clock.
    LogAppendTime,
}

/// The check of produced keys or values against the schema registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaValidation {
    None,
    /// Each names a schema of the topic's subject.
    Id,
    /// Each also decodes with that schema.
    Record,
}

/// Effective settings of one topic. The fields have the names of the settings unless noted.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicSettings {
    /// `cleanup.policy` has `compact`.
    pub compact: bool,
    /// `cleanup.policy` has `delete`.
    pub delete: bool,
    /// `klamm.backup.exclude`
    pub is_excluded_from_backup: bool,
    /// `klamm.check.records`
    pub checks_records: bool,
    /// `klamm.replication.transport` is `bucket`.
    pub replicates_through_bucket: bool,
    /// `klamm.schema.validation` and `confluent.value.schema.validation`
    pub value_validation: SchemaValidation,
    /// `confluent.key.schema.validation`
    pub key_validation: SchemaValidation,
    pub compression_type: Str,
    pub compression_gzip_level: i32,
    pub compression_zstd_level: i32,
    pub delete_retention_ms: i64,
    /// `errors.deadletterqueue.group.enable`
    pub takes_dead_letters: bool,
    pub index_interval_bytes: i32,
    /// −1 is no limit, −2 is `retention_bytes`.
    pub local_retention_bytes: i64,
    /// −1 is no limit, −2 is `retention_ms`.
    pub local_retention_ms: i64,
    pub max_compaction_lag_ms: i64,
    /// `None` is no limit.
    pub max_decompressed_message_bytes: Option<u32>,
    /// `klamm.max.idle.ms`. `None` is no limit.
    pub max_idle_ms: Option<u64>,
    pub max_message_bytes: i32,
    /// `message.timestamp.type`
    pub timestamp_type: TimestampType,
    /// `message.timestamp.after.max.ms`
    pub timestamp_after_max_ms: i64,
    /// `message.timestamp.before.max.ms`
    pub timestamp_before_max_ms: i64,
    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: i64,
    pub min_insync_replicas: i32,
    /// `remote.storage.enable`
    pub is_tiered: bool,
    pub remote_log_copy_disable: bool,
    pub remote_log_delete_on_disable: bool,
    /// −1 is no limit.
    pub retention_bytes: i64,
    /// −1 is no limit.
    pub retention_ms: i64,
    /// `klamm.retention.from` is `timestamp`.
    pub retains_from_timestamp: bool,
    pub segment_bytes: i32,
    pub segment_index_bytes: i32,
    pub segment_jitter_ms: i64,
    pub segment_ms: i64,
    /// Records are flushed before they are acknowledged with `acks=all`: `klamm.durability` is `fsync`, or a flush
    /// limit allows no unflushed record, or there is any such limit without `klamm.flush.periodic`.
    pub fsync: bool,
    /// `klamm.durability` is `auto`, so the racks of a partition can ask for the same.
    pub fsync_within_rack: bool,
    /// `None` is no limit.
    pub flush_messages: Option<i64>,
    /// `None` is no limit.
    pub flush_ms: Option<i64>,
    /// `leader.replication.throttled.replicas`
    pub throttled_leaders: ThrottledReplicas,
    /// `follower.replication.throttled.replicas`
    pub throttled_followers: ThrottledReplicas,
}

impl TopicSettings {
    /// Effective settings of a topic with the dynamic settings `topic`, on a broker with the settings `layers`.
    #[must_use]
    pub fn of(topic: &Values, layers: Layers<'_>) -> Self {
        let reader = Reader { topic, layers };
        let policy = reader.text("cleanup.policy");
        let validation = match reader.text("klamm.schema.validation").trim() {
            "id" => SchemaValidation::Id,
            "record" => SchemaValidation::Record,
            _ => SchemaValidation::None,
        };
        let validation_if = |name| {
            reader
                .text(name)
                .trim()
                .eq_ignore_ascii_case("true")
                .then(|| validation.max(SchemaValidation::Id))
        };

        let limit = |name| Some(reader.number::<i64>(name)).filter(|limit| *limit < i64::MAX);
        let flush_messages = limit("flush.messages");
        let flush_ms = limit("flush.ms");
        let flushes_each = |limit: Option<i64>, lowest| {
            limit.is_some_and(|limit| limit <= lowest || !layers.read(keys::KLAMM_FLUSH_PERIODIC))
        };

        Self {
            compact: elements(&policy).any(|one| one == "compact"),
            delete: elements(&policy).any(|one| one == "delete"),
            is_excluded_from_backup: reader.flag("klamm.backup.exclude"),
            checks_records: !reader.text("klamm.check.records").trim().eq_ignore_ascii_case("false"),
            replicates_through_bucket: reader.text(TRANSPORT).trim() == "bucket",
            value_validation: validation_if("confluent.value.schema.validation").unwrap_or(validation),
            key_validation: validation_if("confluent.key.schema.validation")
                .unwrap_or(SchemaValidation::None),
            compression_type: reader.text("compression.type").trim().into(),
            compression_gzip_level: reader.number("compression.gzip.level"),
            compression_zstd_level: reader.number("compression.zstd.level"),
            delete_retention_ms: reader.number("delete.retention.ms"),
            takes_dead_letters: reader
                .text("errors.deadletterqueue.group.enable")
                .trim()
                .eq_ignore_ascii_case("true"),
            index_interval_bytes: reader.number("index.interval.bytes"),
            local_retention_bytes: reader.number("local.retention.bytes"),
            local_retention_ms: reader.number("local.retention.ms"),
            is_tiered: reader.flag("remote.storage.enable"),
            remote_log_copy_disable: reader.flag("remote.log.copy.disable"),
            remote_log_delete_on_disable: reader.flag("remote.log.delete.on.disable"),
            max_compaction_lag_ms: reader.number("max.compaction.lag.ms"),
            max_decompressed_message_bytes: Some(reader.number("max.decompressed.message.bytes"))
                .filter(|bytes| *bytes < ANY_RECORD_BYTES),
            max_idle_ms: u64::try_from(reader.number::<i64>(MAX_IDLE)).ok(),
            max_message_bytes: reader.number("max.message.bytes"),
            timestamp_type: if reader.text("message.timestamp.type") == "LogAppendTime" {
                TimestampType::LogAppendTime
            } else {
                TimestampType::CreateTime
            },
            timestamp_after_max_ms: reader.number("message.timestamp.after.max.ms"),
            timestamp_before_max_ms: reader.number("message.timestamp.before.max.ms"),
            min_cleanable_dirty_ratio: reader.number("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: reader.number("min.compaction.lag.ms"),
            min_insync_replicas: reader.number("min.insync.replicas"),
            retention_bytes: reader.number("retention.bytes"),
            retention_ms: reader.number("retention.ms"),
            retains_from_timestamp: reader.text("klamm.retention.from").trim() == "timestamp",
            segment_bytes: reader.number("segment.bytes"),
            segment_index_bytes: reader.number("segment.index.bytes"),
            segment_jitter_ms: reader.number("segment.jitter.ms"),
            segment_ms: reader.number("segment.ms"),
            fsync: reader.text("klamm.durability") == "fsync"
                || flushes_each(flush_messages, 1)
                || flushes_each(flush_ms, 0),
            fsync_within_rack: reader.text("klamm.durability") == "auto",
            flush_messages,
            flush_ms,
            throttled_leaders: reader.replicas("leader.replication.throttled.replicas"),
            throttled_followers: reader.replicas("follower.replication.throttled.replicas"),
        }
    }
}

struct Reader<'a> {
    topic: &'a Values,
    layers: Layers<'a>,
}

impl Reader<'_> {
    fn text(&self, name: &'static str) -> Str {
        let definition = topic_def(name).expect("a test reads every field");
        self.layers.topic_value(definition, self.topic).unwrap_or_default()
    }

    fn flag(&self, name: &'static str) -> bool {
        self.text(name).trim().eq_ignore_ascii_case("true")
    }

    /// An invalid value, which another version of Kafka may have written, counts as an empty list.
    fn replicas(&self, name: &'static str) -> ThrottledReplicas {
        ThrottledReplicas::parse(&self.text(name)).unwrap_or(ThrottledReplicas::These(Vec::new()))
    }

    /// An invalid value, which another version of Kafka may have written, counts as the default.
    fn number<T: FromStr>(&self, name: &'static str) -> T {
        let default = || topic_def(name).ok().and_then(|definition| definition.default?.parse().ok());
        self.text(name).trim().parse().ok().or_else(default).expect("a test reads every default")
    }
}

/// Validates the dynamic settings of a topic: each setting, then their combination.
///
/// # Errors
/// The first violation.
pub fn check_topic(topic: &Values) -> Result<(), ConfigError> {
    for (name, value) in topic {
        topic_def(name)?.check(value)?;
    }
    check_topic_together(topic)
}

/// Validates the combination of a topic's settings. Values that are already stored are not validated again: another version of Klamm or
/// Kafka may have accepted them.
///
/// # Errors
/// [`ConfigError::Together`].
pub fn check_topic_together(topic: &Values) -> Result<(), ConfigError> {
    let lag = |name| topic.get(name).and_then(|value: &Str| value.trim().parse::<i64>().ok());
    match (lag("min.compaction.lag.ms"), lag("max.compaction.lag.ms")) {
        (Some(min), Some(max)) if min > max => Err(ConfigError::Together(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_of_kafka() {
        let none = Values::new();
        let settings = TopicSettings::of(&none, Layers { broker: &none, all_brokers: &none, file: &none });
        assert_eq!(settings.segment_bytes, 1 << 30);
        assert_eq!(settings.retention_ms, 7 * 24 * 3_600_000);
        assert!(settings.delete && !settings.compact && !settings.fsync);
    }

    #[test]
    fn a_limit_for_unflushed_records_means_fsync_unless_it_is_periodic() {
        let check = |topic: &[(&str, &str)], file: &[(&str, &str)], expected: bool| {
            let values = |pairs: &[(&str, &str)]| -> Values {
                pairs.iter().map(|(name, value)| (Str::from(*name), Str::from(*value))).collect()
            };
            let (none, topic, file) = (Values::new(), values(topic), values(file));
            assert_eq!(check_topic(&topic), Ok(()));
            let settings =
                TopicSettings::of(&topic, Layers { broker: &none, all_brokers: &none, file: &file });
            assert_eq!(settings.fsync, expected, "{topic:?} {file:?}");
        };
        check(&[("flush.ms", "1000")], &[], true);
        check(&[("flush.messages", "1")], &[], true);
        check(&[], &[("log.flush.interval.messages", "10000")], true);
        check(&[], &[("log.flush.interval.ms", "1000")], true);
        check(&[], &[("log.flush.scheduler.interval.ms", "2000")], true);
        check(&[("flush.ms", "9223372036854775807")], &[("log.flush.interval.ms", "1000")], false);
        check(&[], &[], false);

        let periodic = [("klamm.flush.periodic", "true"), ("log.flush.interval.ms", "1000")];
        check(&[("flush.messages", "2")], &periodic, false);
        check(&[("flush.messages", "1")], &periodic, true);
        check(&[("flush.ms", "0")], &periodic, true);
        check(&[("klamm.durability", "fsync")], &periodic, true);
    }

    #[test]
    fn compaction_lags_are_checked_against_each_other() {
        let both = |min: &str, max: &str| {
            check_topic(&Values::from([
                ("min.compaction.lag.ms".into(), min.into()),
                ("max.compaction.lag.ms".into(), max.into()),
            ]))
        };
        assert_eq!(both("1", "2"), Ok(()));
        assert!(matches!(both("2", "1"), Err(ConfigError::Together(_))));
    }
}
