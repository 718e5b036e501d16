//! Settings of share groups and of the share coordinator. Those that a group can override are in `groups.rs`.

use super::{
    super::{
        ConfigDef,
        ValidValues::{Any, Between, From},
        definition::{flag, int, list, short, text},
    },
    NO_CLASSES,
};

const WRITES_AT_ONCE: &str = "the coordinator appends each record at once, on the log threads";

pub(super) const SHARES: &[ConfigDef] = &[
    flag(
        "errors.deadletterqueue.auto.create.topics.enable",
        "false",
        "Creates the dead-letter topic of a share group if it does not exist (KIP-1191).",
    )
    .cluster_wide(),
    text(
        "errors.deadletterqueue.topic.name.prefix",
        "dlq.",
        Any,
        "Prefix that the name of a dead-letter topic must have. An empty one allows all names.",
    )
    .cluster_wide(),
    list("group.share.assignors", "simple", Any, "Assignor of share groups.")
        .no_effect("Klamm has only the assignor simple"),
    int(
        "group.share.initialize.retry.interval.ms",
        "30000",
        From(1),
        "Time after which an initialization or deletion of share partitions without a result counts as failed.",
    ),
    int("group.share.max.share.sessions", "2000", From(1), "Largest number of share sessions on a broker."),
    int("group.share.max.size", "200", Between(1, 1000), "Largest number of members of a share group."),
    text(
        "group.share.persister.class.name",
        "org.apache.kafka.server.share.persister.DefaultStatePersister",
        Any,
        "Store of the state of share partitions.",
    )
    .no_effect(NO_CLASSES),
    int("share.coordinator.append.linger.ms", "-1", From(-1), "Time for which records wait for others.")
        .no_effect(WRITES_AT_ONCE),
    int(
        "share.coordinator.cached.buffer.max.bytes",
        "1048588",
        From(524_288),
        "Size of a buffer for records.",
    )
    .no_effect(WRITES_AT_ONCE)
    .cluster_wide(),
    int(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        "300000",
        From(1),
        "Time after which a share partition without a new snapshot gets one, so that older records can be deleted.",
    ),
    int(
        "share.coordinator.load.buffer.size",
        "5242880",
        From(1),
        "Number of bytes per read when the coordinator loads a partition of __share_group_state.",
    ),
    int(
        "share.coordinator.snapshot.update.records.per.snapshot",
        "500",
        Between(0, 500),
        "Number of updates of a share partition between two of its snapshots.",
    ),
    int("share.coordinator.state.topic.compression.codec", "0", Any, "Compression of __share_group_state.")
        .no_effect("Klamm does not compress this topic"),
    short(
        "share.coordinator.state.topic.min.isr",
        "2",
        From(1),
        "Value of min.insync.replicas of __share_group_state. The default applies if there are more brokers than that.",
    ),
    int(
        "share.coordinator.state.topic.num.partitions",
        "50",
        From(1),
        "Number of partitions of __share_group_state when it is created. Later changes have no effect.",
    ),
    int(
        "share.coordinator.state.topic.prune.interval.ms",
        "300000",
        From(1),
        "Time after which records of __share_group_state that snapshots have replaced are deleted.",
    ),
    short(
        "share.coordinator.state.topic.replication.factor",
        "3",
        From(1),
        "Replication factor of __share_group_state.",
    )
    .differs(super::GROWS),
    int(
        "share.coordinator.state.topic.segment.bytes",
        "104857600",
        From(1),
        "Value of segment.bytes of __share_group_state.",
    ),
    int("share.coordinator.threads", "1", From(1), "Number of threads of the share coordinator.")
        .no_effect(WRITES_AT_ONCE),
    int(
        "share.coordinator.write.timeout.ms",
        "5000",
        From(1),
        "Time that a write of the share coordinator may take until it is replicated. Then its sender repeats it.",
    ),
];
