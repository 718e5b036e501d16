//! Settings of topics: all of Kafka 4.4's, and Klamm's own.

use super::{
    ConfigDef, ThrottledReplicas,
    ValidValues::{Any, Between, BetweenOr, Check, From, OneOf},
    definition::{double, flag, hours, int, list, long, minutes, same, text},
};

pub(super) const COMPRESSIONS: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];
pub(super) const ONE_LZ4_LEVEL: &str = "Klamm compresses with the fast mode of LZ4, which has no levels";
pub(super) const OWN_TIERING: &str = "tiered storage is built in, and has the settings klamm.bucket.*";
pub(super) const NO_COPY_LAG: &str = "uploads do not wait, because the bucket is also the backup";
pub(super) const NOT_PREALLOCATED: &str = "segment files grow as records are written";
pub(super) const DELETED_AT_ONCE: &str = "files are deleted at once, and reads that have begun can finish";
pub(super) const TOMBSTONES_WAIT: &str = "tombstones also stay until all replicas have compacted past them";
pub(super) const FLUSHES: &str = "flushes run in the background, and only acks=all waits for them, with \
     flush.messages=1, flush.ms=0 or klamm.flush.periodic=false";
pub(super) const NEVER: &str = "9223372036854775807";
pub(super) const ONLY_PRODUCED: &str =
    "it applies to produced records, and never stops compaction or a search by time";
pub(super) const DURABILITIES: &[&str] = &["auto", "replicated", "fsync"];
pub(super) const RETENTION_STARTS: &[&str] = &["append", "timestamp"];
pub(super) const TRANSPORTS: &[&str] = &["direct", "bucket"];
const BY_TOPIC: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";

/// Definitions of all topic settings, in alphabetical order.
pub const TOPIC: &[ConfigDef] = &[
    list("cleanup.policy", "delete", OneOf(&["compact", "delete"]), "Comma-separated policies for old records. delete: segments beyond retention.ms or retention.bytes are deleted. compact: the last record of each key is kept, and records without a key are refused. An empty list keeps all records.")
        .topic(&[same("log.cleanup.policy")]),
    int("compression.gzip.level", "-1", BetweenOr(1, 9, -1), "Compression level if compression.type is gzip. -1 is the default level of gzip.")
        .topic(&[same("compression.gzip.level")]),
    int("compression.lz4.level", "9", Between(1, 17), "Compression level if compression.type is lz4.")
        .no_effect(ONE_LZ4_LEVEL)
        .topic(&[same("compression.lz4.level")]),
    text("compression.type", "producer", OneOf(COMPRESSIONS), "Compression of stored batches. producer keeps the compression that the producer chose.")
        .topic(&[same("compression.type")]),
    int("compression.zstd.level", "3", Between(-131_072, 22), "Compression level if compression.type is zstd.")
        .topic(&[same("compression.zstd.level")]),
    flag("confluent.key.schema.validation", "false", "Checks that the key of each record names a schema of the subject TOPIC-key. With klamm.schema.validation=record the key must also decode.")
        .topic(&[]),
    text("confluent.key.subject.name.strategy", BY_TOPIC, OneOf(&[BY_TOPIC]), "Rule for the subject against which keys are checked. Klamm has only TOPIC-key.")
        .topic(&[]),
    flag("confluent.value.schema.validation", "false", "true has the effect of klamm.schema.validation=id.")
        .topic(&[]),
    text("confluent.value.subject.name.strategy", BY_TOPIC, OneOf(&[BY_TOPIC]), "Rule for the subject against which values are checked. Klamm has only TOPIC-value.")
        .topic(&[]),
    long("delete.retention.ms", "86400000", From(0), "Time for which a compacted topic keeps the tombstones of deleted keys.")
        .differs(TOMBSTONES_WAIT)
        .topic(&[same("log.cleaner.delete.retention.ms")]),
    flag("errors.deadletterqueue.group.enable", "false", "Allows share groups to use the topic for their dead letters (KIP-1191).")
        .topic(&[]),
    long("file.delete.delay.ms", "60000", From(0), "Time between the removal of a segment from the log and the deletion of its files.")
        .no_effect(DELETED_AT_ONCE)
        .topic(&[same("log.segment.delete.delay.ms")]),
    long("flush.messages", NEVER, From(1), "Number of records after which the log is flushed to disk.")
        .differs(FLUSHES)
        .topic(&[same("log.flush.interval.messages")]),
    long("flush.ms", NEVER, From(0), "Time after which records are flushed to disk.")
        .differs(FLUSHES)
        .topic(&[same("log.flush.interval.ms"), same("log.flush.scheduler.interval.ms")]),
    list("follower.replication.throttled.replicas", "", Check(is_throttle, THROTTLE), "Replicas whose fetching is limited to follower.replication.throttled.rate while they are not in sync (KIP-73): partition:broker pairs, or * for all.")
        .topic(&[]),
    int("index.interval.bytes", "4096", From(0), "Number of bytes of the log between two entries of the offset index.")
        .topic(&[same("log.index.interval.bytes")]),
    flag(
        "klamm.backup.exclude",
        "false",
        "Leaves the records of the topic out of the backup. A restored cluster has the topic, but empty.",
    )
    .topic(&[]),
    flag("klamm.check.records", "true", "Checks each record of a produced batch, as Kafka does. false saves the decompression, but a faulty producer can then write batches that stop consumers or hide records from them. Compacted topics, and batches that get another compression, are always checked.")
        .topic(&[same("klamm.check.records")]),
    text("klamm.durability", "auto", OneOf(DURABILITIES), "Guarantee of an acknowledgement with acks=all. replicated: each in-sync replica has the record in memory, as in Kafka. fsync: each in-sync replica has it on disk. auto: fsync for a partition that has min.insync.replicas of its replicas in one rack, or all of them, and otherwise replicated.")
        .topic(&[same("klamm.durability")]),
    long(crate::MAX_IDLE, "-1", BetweenOr(1000, i64::MAX, -1), "Longest time without a write to any partition of the topic. After it the health check idle-topic fails. With -1 the check judges the topic by its own past.")
        .topic(&[]),
    flag("klamm.operator.created", "false", "Records that a Topic resource has created the topic, for the operator of the other site in spec.sites. It has no effect on the broker.")
        .topic(&[]),
    text(crate::TRANSPORT, "direct", OneOf(TRANSPORTS), "Path of the records to followers in other racks. direct: the network. bucket (preview): the object storage of klamm.replication.bucket.url, which saves cross-zone traffic, and makes acks=all take up to 1.5 s.")
        .topic(&[same(crate::TRANSPORT)]),
    text("klamm.retention.from", "append", OneOf(RETENTION_STARTS), "Time from which retention.ms counts. append: the append of a record, unless its timestamp is later. timestamp: its timestamp, as in Kafka, which deletes a backfill at once. Compacted topics and local.retention.ms always count from timestamps.")
        .topic(&[same("klamm.retention.from")]),
    text("klamm.schema.validation", "none", OneOf(&["none", "id", "record"]), "Contract for the values of produced records. id: each names a schema of the subject TOPIC-value. record: each also decodes with that schema. Needs the schema registry (klamm.registry.listener).")
        .topic(&[]),
    list(crate::SKIP_DAMAGED, "", Check(|text| crate::skipped_offsets(text).is_some(), "partition:offset pairs"), "Damaged records that are given up if no replica provides them: partition:offset pairs, each with any offset of a damaged range. Their bytes are kept in a file.")
        .topic(&[]),
    list("leader.replication.throttled.replicas", "", Check(is_throttle, THROTTLE), "Replicas that limit what followers outside of the ISR fetch from them to leader.replication.throttled.rate (KIP-73): partition:broker pairs, or * for all.")
        .topic(&[]),
    long("local.retention.bytes", "-2", From(-2), "Number of bytes of a partition that stay on the local disk if segments are tiered. -2 is the value of retention.bytes.")
        .topic(&[same("log.local.retention.bytes")]),
    long("local.retention.ms", "-2", From(-2), "Time for which segments stay on the local disk if they are tiered. -2 is the value of retention.ms.")
        .topic(&[same("log.local.retention.ms")]),
    long("max.compaction.lag.ms", NEVER, From(1), "Longest time for which a record stays uncompacted.")
        .topic(&[same("log.cleaner.max.compaction.lag.ms")]),
    int("max.decompressed.message.bytes", "2147483639", Between(1, 2_147_483_639),
        "Largest size of one record of a compressed batch in bytes, after decompression.")
        .differs(ONLY_PRODUCED)
        .topic(&[same("max.decompressed.message.bytes")]),
    int("max.message.bytes", "1048588", From(0), "Largest size of a record batch in bytes, after compression.")
        .topic(&[same("message.max.bytes")]),
    long("message.timestamp.after.max.ms", "3600000", From(0), "Largest difference by which the timestamp of a record may be ahead of the broker's clock. Batches beyond it are rejected.")
        .topic(&[same("log.message.timestamp.after.max.ms")]),
    long("message.timestamp.before.max.ms", NEVER, From(0), "Largest difference by which the timestamp of a record may be behind the broker's clock. Batches beyond it are rejected.")
        .topic(&[same("log.message.timestamp.before.max.ms")]),
    text("message.timestamp.type", "CreateTime", OneOf(&["CreateTime", "LogAppendTime"]), "Source of record timestamps. CreateTime: the producer's clock. LogAppendTime: the broker's clock.")
        .topic(&[same("log.message.timestamp.type")]),
    double("min.cleanable.dirty.ratio", "0.5", Between(0, 1), "Uncompacted share of a log from which on it is compacted.")
        .topic(&[same("log.cleaner.min.cleanable.ratio")]),
    long("min.compaction.lag.ms", "0", From(0), "Shortest time for which a record stays uncompacted.")
        .topic(&[same("log.cleaner.min.compaction.lag.ms")]),
    int("min.insync.replicas", "1", From(1), "Number of in-sync replicas, the leader included, that a partition needs to accept writes with acks=all. With fewer, producers receive NOT_ENOUGH_REPLICAS.")
        .topic(&[same("min.insync.replicas")]),
    flag("preallocate", "false", "Creates segment files at their full size.")
        .no_effect(NOT_PREALLOCATED)
        .topic(&[same("log.preallocate")]),
    long("remote.copy.lag.bytes", "-1", From(-1), "Number of newer bytes after which a segment is uploaded.")
        .no_effect(NO_COPY_LAG)
        .topic(&[same("log.remote.copy.lag.bytes")]),
    long("remote.copy.lag.ms", "0", From(-1), "Age at which a segment is uploaded.")
        .no_effect(NO_COPY_LAG)
        .topic(&[same("log.remote.copy.lag.ms")]),
    flag("remote.log.copy.disable", "false", "Keeps new records on the local disk. Those in the bucket stay readable.")
        .topic(&[]),
    flag("remote.log.delete.on.disable", "false", "Allows remote.storage.enable to be turned off, which deletes the records that are only in the bucket.")
        .topic(&[]),
    flag("remote.storage.enable", "false", "Keeps the records beyond local.retention.ms or local.retention.bytes only in the bucket (klamm.bucket.url).").topic(&[]),
    long("retention.bytes", "-1", Any, "Size of a partition in bytes above which its oldest segments are deleted. -1 is no limit.").topic(&[same("log.retention.bytes")]),
    long("retention.ms", "604800000", From(-1), "Time after which a segment is deleted, counted from the append of its newest record (klamm.retention.from). -1 is no limit.")
        .topic(&[same("log.retention.ms"), minutes("log.retention.minutes"), hours("log.retention.hours")]),
    int("segment.bytes", "1073741824", From(1_048_576), "Largest size of a segment file in bytes.")
        .topic(&[same("log.segment.bytes")]),
    int("segment.index.bytes", "10485760", From(4), "Largest size of a segment's offset index in bytes. A new segment starts when it is full.")
        .topic(&[same("log.index.size.max.bytes")]),
    long("segment.jitter.ms", "0", From(0), "Largest random time that is subtracted from segment.ms, so that not all partitions start new segments at once.")
        .topic(&[same("log.roll.jitter.ms"), hours("log.roll.jitter.hours")]),
    long("segment.ms", "604800000", From(1), "Time after which a new segment starts even if the current one is not full.")
        .topic(&[same("log.roll.ms"), hours("log.roll.hours")]),
    flag("unclean.leader.election.enable", "false", "Allows the election of a leader that is not in sync if no other is available. Acknowledged records may be lost.")
        .topic(&[same("unclean.leader.election.enable")]),
];

const THROTTLE: &str = "* or comma-separated partition:broker pairs";

fn is_throttle(value: &str) -> bool {
    ThrottledReplicas::parse(value).is_some()
}
