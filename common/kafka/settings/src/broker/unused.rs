//! Settings of Kafka for features that Klamm does not have: storage, groups, transactions and replication.

use super::super::{
    ConfigDef,
    Kind::{Boolean, Class, Double, Int, List, Long, String},
    ValidValues::{Any, From},
    definition::{refused, unused},
    group::{NO_OFFLOAD, NO_TAGS, NO_WARMUP, ONLY_STICKY},
    topic::{NO_COPY_LAG, OWN_TIERING},
};
use super::NO_CLASSES;

const FIXED_TIMEOUT: &str = "connections between nodes have a fixed timeout of two seconds";
const OWN_TIMERS: &str = "each transactional id has a timer of its own";
const AFTER_THE_BUCKET: &str =
    "a follower that lacks tiered records always begins after the last uploaded one";
const KAFKAS_TESTS: &str = "it is for Kafka's own tests";
const NO_PURGATORY: &str = "Klamm has no purgatory: each waiting request is completed by its own event";

pub(super) const UNUSED: &[ConfigDef] = &[
    unused(
        "alter.log.dirs.replication.quota.window.num",
        Int,
        Some("11"),
        From(1),
        "Klamm moves one log at a time, at a steady rate",
    ),
    unused(
        "alter.log.dirs.replication.quota.window.size.seconds",
        Int,
        Some("1"),
        From(1),
        "Klamm moves one log at a time, at a steady rate",
    ),
    unused("controller.performance.always.log.threshold.ms", Long, Some("2000"), From(0), KAFKAS_TESTS),
    unused("controller.performance.sample.period.ms", Long, Some("60000"), From(100), KAFKAS_TESTS),
    unused(
        "controller.quorum.fetch.max.bytes",
        Int,
        Some("1048576"),
        From(1),
        "the size of a fetch in the metadata quorum is fixed",
    ),
    unused(
        "controller.quorum.fetch.snapshot.max.bytes",
        Int,
        Some("1048576"),
        From(1),
        "the size of a fetch in the metadata quorum is fixed",
    ),
    unused("controller.socket.timeout.ms", Int, Some("30000"), Any, FIXED_TIMEOUT),
    unused("delete.records.purgatory.purge.interval.requests", Int, Some("1"), Any, NO_PURGATORY),
    unused("fetch.purgatory.purge.interval.requests", Int, Some("1000"), Any, NO_PURGATORY),
    unused("follower.fetch.last.tiered.offset.enable", Boolean, Some("false"), Any, AFTER_THE_BUCKET)
        .cluster_wide(),
    unused("group.consumer.assignor.offload.enable", Boolean, Some("true"), Any, NO_OFFLOAD).cluster_wide(),
    unused(
        "group.coordinator.append.linger.ms",
        Int,
        Some("-1"),
        From(-1),
        "the coordinator shares the log threads",
    ),
    unused(
        "group.coordinator.background.threads",
        Int,
        Some("2"),
        From(1),
        "the coordinator shares the log threads",
    ),
    unused(
        "group.coordinator.cached.buffer.max.bytes",
        Int,
        Some("1048588"),
        From(524_288),
        "the coordinator shares the log threads",
    )
    .cluster_wide(),
    unused("group.share.assignor.offload.enable", Boolean, Some("true"), Any, NO_OFFLOAD).cluster_wide(),
    unused(
        "group.share.dlq.manager.class.name",
        String,
        Some("org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"),
        Any,
        NO_CLASSES,
    ),
    unused("group.streams.acceptable.recovery.lag", Long, Some("10000"), From(0), NO_WARMUP),
    unused("group.streams.assignor.offload.enable", Boolean, Some("true"), Any, NO_OFFLOAD).cluster_wide(),
    unused("group.streams.assignors", List, Some("sticky"), Any, ONLY_STICKY),
    unused("group.streams.max.warmup.replicas", Int, Some("20"), From(0), NO_WARMUP),
    unused("group.streams.num.warmup.replicas", Int, Some("2"), From(0), NO_WARMUP),
    unused("group.streams.rack.aware.assignment.tags", List, Some(""), Any, NO_TAGS),
    unused("group.streams.topology.description.plugin.class", Class, None, Any, NO_CLASSES),
    unused("internal.metadata.delete.delay.millis", Long, Some("60000"), Any, KAFKAS_TESTS),
    unused("internal.metadata.log.segment.bytes", Int, None, Any, KAFKAS_TESTS),
    unused("internal.metadata.max.batch.size.in.bytes", Int, Some("8388608"), Any, KAFKAS_TESTS),
    unused(
        "log.dir.failure.timeout.ms",
        Long,
        Some("30000"),
        From(1),
        "a broker reports a failed log directory until the controller has answered",
    ),
    unused("log.initial.task.delay.ms", Long, Some("30000"), From(0), KAFKAS_TESTS),
    unused("log.remote.copy.lag.bytes", Long, Some("-1"), From(-1), NO_COPY_LAG).cluster_wide(),
    unused("log.remote.copy.lag.ms", Long, Some("0"), From(-1), NO_COPY_LAG).cluster_wide(),
    unused(
        "num.replica.alter.log.dirs.threads",
        Int,
        None,
        Any,
        "Klamm moves one log at a time, at a steady rate",
    ),
    unused("producer.purgatory.purge.interval.requests", Int, Some("1000"), Any, NO_PURGATORY),
    unused("remote.fetch.max.wait.ms", Int, Some("500"), From(1), OWN_TIERING).cluster_wide(),
    unused("remote.list.offsets.request.timeout.ms", Long, Some("30000"), From(1), OWN_TIERING)
        .cluster_wide(),
    unused("remote.log.index.file.cache.total.size.bytes", Long, Some("1073741824"), From(1), OWN_TIERING)
        .cluster_wide(),
    unused("remote.log.index.file.cache.ttl.ms", Long, Some("900000"), From(-1), OWN_TIERING),
    unused("remote.log.manager.copier.thread.pool.size", Int, Some("10"), From(1), OWN_TIERING)
        .cluster_wide(),
    unused(
        "remote.log.manager.copy.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
        From(1),
        OWN_TIERING,
    )
    .cluster_wide(),
    unused("remote.log.manager.copy.quota.window.num", Int, Some("11"), From(1), OWN_TIERING),
    unused("remote.log.manager.copy.quota.window.size.seconds", Int, Some("1"), From(1), OWN_TIERING),
    unused("remote.log.manager.expiration.thread.pool.size", Int, Some("10"), From(1), OWN_TIERING)
        .cluster_wide(),
    unused(
        "remote.log.manager.fetch.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
        From(1),
        OWN_TIERING,
    )
    .cluster_wide(),
    unused("remote.log.manager.fetch.quota.window.num", Int, Some("11"), From(1), OWN_TIERING),
    unused("remote.log.manager.fetch.quota.window.size.seconds", Int, Some("1"), From(1), OWN_TIERING),
    unused("remote.log.manager.follower.thread.pool.size", Int, Some("2"), From(1), OWN_TIERING)
        .cluster_wide(),
    unused("remote.log.manager.task.interval.ms", Long, Some("30000"), From(1), OWN_TIERING),
    unused("remote.log.manager.task.retry.backoff.max.ms", Long, Some("30000"), From(1), OWN_TIERING),
    unused("remote.log.manager.task.retry.backoff.ms", Long, Some("500"), From(1), OWN_TIERING),
    unused("remote.log.manager.task.retry.jitter", Double, Some("0.2"), Any, OWN_TIERING),
    unused("remote.log.manager.thread.pool.size", Int, Some("2"), From(1), OWN_TIERING),
    unused("remote.log.metadata.custom.metadata.max.bytes", Int, Some("128"), From(0), OWN_TIERING),
    unused(
        "remote.log.metadata.manager.class.name",
        String,
        Some("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"),
        Any,
        OWN_TIERING,
    ),
    unused("remote.log.metadata.manager.class.path", String, None, Any, OWN_TIERING),
    unused("remote.log.metadata.manager.impl.prefix", String, Some("rlmm.config."), Any, OWN_TIERING),
    unused("remote.log.metadata.manager.listener.name", String, None, Any, OWN_TIERING),
    unused("remote.log.reader.max.pending.tasks", Int, Some("100"), From(1), OWN_TIERING),
    unused("remote.log.reader.threads", Int, Some("10"), From(1), OWN_TIERING).cluster_wide(),
    unused("remote.log.storage.manager.class.name", String, None, Any, OWN_TIERING),
    unused("remote.log.storage.manager.class.path", String, None, Any, OWN_TIERING),
    unused("remote.log.storage.manager.impl.prefix", String, Some("rsm.config."), Any, OWN_TIERING),
    unused(
        "replica.socket.receive.buffer.bytes",
        Int,
        Some("65536"),
        Any,
        "the kernel sizes the buffers of each connection",
    ),
    unused(
        "replica.socket.timeout.ms",
        Int,
        Some("30000"),
        Any,
        "a follower's fetch ends after request.timeout.ms",
    ),
    unused(
        "replication.quota.window.num",
        Int,
        Some("11"),
        From(1),
        "a replication throttle has a fixed window of one second",
    ),
    unused(
        "replication.quota.window.size.seconds",
        Int,
        Some("1"),
        From(1),
        "a replication throttle has a fixed window of one second",
    ),
    unused("server.max.startup.time.ms", Long, Some("9223372036854775807"), From(0), KAFKAS_TESTS),
    unused("share.fetch.purgatory.purge.interval.requests", Int, Some("1000"), Any, NO_PURGATORY),
    unused("socket.connection.setup.timeout.max.ms", Long, Some("30000"), Any, FIXED_TIMEOUT),
    unused("socket.connection.setup.timeout.ms", Long, Some("10000"), Any, FIXED_TIMEOUT),
    unused(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Int,
        Some("3600000"),
        From(1),
        OWN_TIMERS,
    ),
    refused(
        "transaction.two.phase.commit.enable",
        Boolean,
        Some("false"),
        Any,
        "two-phase commit (KIP-939) is not stable in Kafka",
    ),
    unused("unclean.leader.election.interval.ms", Long, Some("300000"), From(1), KAFKAS_TESTS),
    refused("unstable.api.versions.enable", Boolean, Some("false"), Any, KAFKAS_TESTS),
    refused("unstable.feature.versions.enable", Boolean, Some("false"), Any, KAFKAS_TESTS),
];
