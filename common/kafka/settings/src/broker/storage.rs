//! Settings of the log directories, and defaults of topic settings.

use super::super::{
    ConfigDef, Kind,
    ValidValues::{Any, Between, BetweenOr, From, OneOf},
    definition::{double, flag, int, list, long, text, unset},
    topic::{
        COMPRESSIONS, DELETED_AT_ONCE, DURABILITIES, FLUSHES, NEVER, NOT_PREALLOCATED, ONE_LZ4_LEVEL,
        ONLY_PRODUCED, RETENTION_STARTS, TOMBSTONES_WAIT,
    },
};

pub(super) const STORAGE: &[ConfigDef] = &[
    flag("auto.create.topics.enable", "true", "Creates a missing topic when a client requests its metadata and allows auto-creation."),
    int("compression.gzip.level", "-1", BetweenOr(1, 9, -1), "Default of the topic setting compression.gzip.level.")
        .cluster_wide(),
    int("compression.lz4.level", "9", Between(1, 17), "Default of the topic setting compression.lz4.level.")
        .no_effect(ONE_LZ4_LEVEL)
        .cluster_wide(),
    text("compression.type", "producer", OneOf(COMPRESSIONS), "Default of the topic setting compression.type.")
        .cluster_wide(),
    int("compression.zstd.level", "3", Between(-131_072, 22), "Default of the topic setting compression.zstd.level.")
        .cluster_wide(),
    list(
        "cordoned.log.dirs",
        "",
        Any,
        "Log directories that get no new partitions, or * for all.",
    )
    .differs("a broker whose directories are all cordoned still gets new replicas")
    .cluster_wide(),
    int("default.replication.factor", "1", From(1), "Replication factor of topics that are created without one.")
        .differs("unless it is set, a topic gets one replica for each broker, up to three"),
    flag("delete.topic.enable", "true", "Allows the deletion of topics."),
    flag(
        "klamm.check.reads",
        "true",
        "Verifies the checksums of batches that are older than a second before a consumer gets them. false sends them \
         unread, as Kafka does, so a consumer that checks nothing can get damaged records.",
    ),
    flag("klamm.check.records", "true", "Default of the topic setting klamm.check.records.")
        .cluster_wide(),
    text("klamm.durability", "auto", OneOf(DURABILITIES), "Default of the topic setting klamm.durability.")
        .cluster_wide(),
    flag(
        "klamm.flush.periodic",
        "false",
        "Flushes logs at the intervals of flush.messages and flush.ms. With false, any such limit has the effect of \
         klamm.durability=fsync. A newly migrated cluster stores true for all brokers, and so does a new one whose \
         file has a flush interval, unless the file has false.",
    )
    .cluster_wide(),
    long(
        "klamm.journal.max.bytes.per.second",
        "50331648",
        From(0),
        "Highest rate of records that wait for the disk at which a log directory uses its journal. The journal lets \
         one sync serve all partitions, but writes their bytes twice. 0 switches it off.",
    ),
    text("klamm.replication.factor.excess", "reject", OneOf(&["reject", "reduce"]), "Handling of a new topic whose replication factor exceeds the number of brokers. reject: the request fails, as in Kafka. reduce: the topic gets one replica on each broker, and the missing replicas when brokers join.")
        .cluster_wide(),
    long(
        "klamm.orphan.transaction.check.interval.ms",
        "60000",
        From(100),
        "Interval at which a leader looks for open transactions. It asks the coordinators about those that were open \
         the last time too, and aborts the ones that no coordinator knows.",
    ),
    text("klamm.retention.from", "append", OneOf(RETENTION_STARTS), "Default of the topic setting klamm.retention.from.")
        .cluster_wide(),
    long("klamm.scrub.bytes.per.second", "4194304", From(0), "Rate at which the scrubber reads the segments of this broker to find damage. 0 switches it off.").cluster_wide(),
    long("klamm.scrub.interval.ms", "86400000", From(100), "Shortest time between the starts of two rounds of the scrubber over all segments.").cluster_wide(),
    int(
        "klamm.log.lazy.open.threshold",
        "1000",
        From(0),
        "A broker that starts with more logs than this serves clients before they are loaded. It opens and recovers \
         each log at its first use, and the others in the background.",
    ),
    long("klamm.unflushed.bytes", "268435456", From(1), "Number of bytes per disk that may be written but not flushed before a background flush starts. It bounds the recovery time after a crash. Producers do not wait for the flush."),
    long("log.cleaner.backoff.ms", "15000", From(0), "Pause of the log cleaner when there is nothing to compact.").cluster_wide(),
    long("log.cleaner.dedupe.buffer.size", "134217728", Any, "Memory for the key map of the log cleaner, in bytes.")
        .differs("it is at most a third of klamm.memory.budget.bytes, and is released while the cleaner is idle")
        .cluster_wide(),
    long("log.cleaner.delete.retention.ms", "86400000", From(0), "Default of the topic setting delete.retention.ms.")
        .differs(TOMBSTONES_WAIT).cluster_wide(),
    flag("log.cleaner.enable", "true", "Runs the log cleaner, which compacts topics."),
    double("log.cleaner.io.buffer.load.factor", "0.9", Any, "Load factor of the key map of the log cleaner.").cluster_wide(),
    int("log.cleaner.io.buffer.size", "524288", From(0), "Memory for the reads and writes of the log cleaner, in bytes.").cluster_wide(),
    double("log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", Any, "Rate limit for the reads and writes of the log cleaner.").cluster_wide(),
    long("log.cleaner.max.compaction.lag.ms", NEVER, From(1), "Default of the topic setting max.compaction.lag.ms.").cluster_wide(),
    double("log.cleaner.min.cleanable.ratio", "0.5", Between(0, 1), "Default of the topic setting min.cleanable.dirty.ratio.").cluster_wide(),
    long("log.cleaner.min.compaction.lag.ms", "0", From(0), "Default of the topic setting min.compaction.lag.ms.").cluster_wide(),
    int("log.cleaner.threads", "1", From(0), "Number of log cleaner threads.").cluster_wide(),
    list("log.cleanup.policy", "delete", OneOf(&["compact", "delete"]), "Default of the topic setting cleanup.policy.").cluster_wide(),
    list("log.dir", "/tmp/kafka-logs", Any, "Log directories if log.dirs is not set."),
    unset("log.dirs", Kind::List, Any, "Comma-separated log directories."),
    long("log.flush.interval.messages", NEVER, From(1), "Default of the topic setting flush.messages.")
        .differs(FLUSHES).cluster_wide(),
    unset("log.flush.interval.ms", Kind::Long, Any, "Default of the topic setting flush.ms.")
        .differs(FLUSHES).cluster_wide(),
    int("log.flush.offset.checkpoint.interval.ms", "60000", From(0), "Interval at which recovery points are checkpointed.").no_effect("the background flush checkpoints each recovery point that it moves"),
    long("log.flush.scheduler.interval.ms", NEVER, Any, "Default of the topic setting flush.ms if log.flush.interval.ms is not set.")
        .differs(FLUSHES),
    int("log.flush.start.offset.checkpoint.interval.ms", "60000", From(0), "Interval at which log start offsets are checkpointed."),
    int("log.index.interval.bytes", "4096", From(0), "Default of the topic setting index.interval.bytes.").cluster_wide(),
    int("log.index.size.max.bytes", "10485760", From(4), "Default of the topic setting segment.index.bytes.").cluster_wide(),
    long("log.local.retention.bytes", "-2", From(-2), "Default of the topic setting local.retention.bytes.")
        .cluster_wide(),
    long("log.local.retention.ms", "-2", From(-2), "Default of the topic setting local.retention.ms.")
        .cluster_wide(),
    long("log.message.timestamp.after.max.ms", "3600000", From(0), "Default of the topic setting message.timestamp.after.max.ms.").cluster_wide(),
    long("log.message.timestamp.before.max.ms", NEVER, From(0), "Default of the topic setting message.timestamp.before.max.ms.").cluster_wide(),
    text("log.message.timestamp.type", "CreateTime", OneOf(&["CreateTime", "LogAppendTime"]), "Default of the topic setting message.timestamp.type.").cluster_wide(),
    flag("log.preallocate", "false", "Default of the topic setting preallocate.").no_effect(NOT_PREALLOCATED).cluster_wide(),
    long("log.retention.bytes", "-1", Any, "Default of the topic setting retention.bytes.").cluster_wide(),
    long("log.retention.check.interval.ms", "300000", From(1), "Interval at which retention is applied to all logs."),
    int("log.retention.hours", "168", Any, "Default of the topic setting retention.ms, in hours. A negative value is no limit."),
    unset("log.retention.minutes", Kind::Int, Any, "Default of the topic setting retention.ms, in minutes. Overrides log.retention.hours."),
    unset("log.retention.ms", Kind::Long, From(-1), "Default of the topic setting retention.ms. Overrides log.retention.minutes.").cluster_wide(),
    int("log.roll.hours", "168", From(1), "Default of the topic setting segment.ms, in hours."),
    int("log.roll.jitter.hours", "0", From(0), "Default of the topic setting segment.jitter.ms, in hours."),
    unset("log.roll.jitter.ms", Kind::Long, From(0), "Default of the topic setting segment.jitter.ms. Overrides log.roll.jitter.hours.").cluster_wide(),
    unset("log.roll.ms", Kind::Long, From(1), "Default of the topic setting segment.ms. Overrides log.roll.hours.").cluster_wide(),
    int("log.segment.bytes", "1073741824", From(1_048_576), "Default of the topic setting segment.bytes.").cluster_wide(),
    long("log.segment.delete.delay.ms", "60000", From(0), "Default of the topic setting file.delete.delay.ms.").no_effect(DELETED_AT_ONCE).cluster_wide(),
    int("max.decompressed.message.bytes", "2147483639", Between(1, 2_147_483_639),
        "Default of the topic setting max.decompressed.message.bytes.")
        .differs(ONLY_PRODUCED)
        .cluster_wide(),
    int("message.max.bytes", "1048588", From(0), "Default of the topic setting max.message.bytes.").cluster_wide(),
    int("min.insync.replicas", "1", From(1), "Default of the topic setting min.insync.replicas. All brokers use one value: that of the active controller's file, until it is changed with kafka-configs.")
        .differs("unless it is set, a new topic with three or more replicas gets 2")
        .cluster_wide(),
    int("num.partitions", "1", From(1), "Number of partitions of topics that are created without one."),
    int("num.recovery.threads.per.data.dir", "2", From(1), "Number of threads that recover the logs of one directory.").no_effect("each log thread recovers its own logs").cluster_wide(),
    flag("unclean.leader.election.enable", "false", "Default of the topic setting unclean.leader.election.enable.")
        .cluster_wide(),
];
