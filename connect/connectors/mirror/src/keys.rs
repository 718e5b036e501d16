//! The settings. Users give the same ones to all three connectors, so each accepts all.

use klamm_connect_core::{Key, Type};

const SECONDS: Type = Type::Long(-1, i32::MAX as i64);
const REPLICAS: Type = Type::Int(-1, i16::MAX as i64);

pub const IDENTITY: &str = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy";
const DEFAULT: &str = "org.apache.kafka.connect.mirror.DefaultReplicationPolicy";

pub const SOURCE_SERVERS: Key = Key::optional(
    "source.cluster.bootstrap.servers",
    Type::List,
    "The cluster to read. Its security settings have the same prefix.",
);
pub const TARGET_SERVERS: Key = Key::optional(
    "target.cluster.bootstrap.servers",
    Type::List,
    "The worker's cluster, if topics and groups need other credentials there than the connector's.",
);
pub const SOURCE_ALIAS: Key = Key::new("source.cluster.alias", Type::String, "source", "The source's name.");
pub const TARGET_ALIAS: Key = Key::new("target.cluster.alias", Type::String, "target", "The target's name.");
pub const ENABLED: Key =
    Key::new("enabled", Type::Boolean, "true", "With false, nothing is copied or translated.");
pub const POLICY: Key = Key::new(
    "replication.policy.class",
    Type::Choice(&[DEFAULT, IDENTITY]),
    DEFAULT,
    "The default puts the source's name before that of a topic. The other keeps the name.",
);
pub const SEPARATOR: Key =
    Key::new("replication.policy.separator", Type::String, ".", "It follows the source's name.");
pub const INTERNAL_SEPARATOR: Key = Key::new(
    "replication.policy.internal.topic.separator.enabled",
    Type::Boolean,
    "true",
    "The names of the internal topics have the separator too.",
);
pub const TOPICS: Key = Key::new("topics", Type::List, ".*", "Regular expressions for the topics to copy.");
pub const TOPICS_EXCLUDE: Key =
    Key::new("topics.exclude", Type::List, r"mm2.*\.internal, .*\.replica, __.*", "Topics to leave out.");
pub const REPLICATION: Key = Key::new(
    "replication.factor",
    REPLICAS,
    "2",
    "The replicas of a new topic. -1 is the cluster's default.",
);
pub const REFRESH: Key =
    Key::new("refresh.topics.enabled", Type::Boolean, "true", "Looks for new partitions.");
pub const REFRESH_INTERVAL: Key =
    Key::new("refresh.topics.interval.seconds", SECONDS, "600", "Its interval.");
pub const CONFIGS: Key =
    Key::new("sync.topic.configs.enabled", Type::Boolean, "true", "Copies topic configuration changes.");
pub const CONFIGS_INTERVAL: Key = Key::new(
    "sync.topic.configs.interval.seconds",
    SECONDS,
    "600",
    "Its interval. Partitions and settings are checked together, at the shorter one.",
);
pub const CONFIGS_EXCLUDE: Key = Key::new(
    "config.properties.exclude",
    Type::List,
    "follower.replication.throttled.replicas, leader.replication.throttled.replicas, \
     message.timestamp.difference.max.ms, log.message.timestamp.before.max.ms, \
     log.message.timestamp.after.max.ms, message.timestamp.type, unclean.leader.election.enable, \
     min.insync.replicas",
    "Regular expressions for the topic configuration properties that are not copied.",
);
pub const DEFAULTS: Key = Key::optional(
    "use.defaults.from",
    Type::Choice(&["source", "target"]),
    "With source, all settings that a topic has from its brokers are copied, and with target none. By default, \
     those are copied without which the copy would lose records earlier.",
);
pub const ACLS: Key =
    Key::optional("sync.topic.acls.enabled", Type::Boolean, "No effect: ACLs are not copied.");
pub const SYNCS: Key = Key::new(
    "emit.offset-syncs.enabled",
    Type::Boolean,
    "true",
    "Records which offsets the copies got. Checkpoints need this.",
);
pub const SYNCS_LOCATION: Key = Key::new(
    "offset-syncs.topic.location",
    Type::Choice(&["source", "target"]),
    "source",
    "The cluster with the topic for that. With target, nothing is written to the source.",
);
pub const SYNCS_REPLICATION: Key =
    Key::new("offset-syncs.topic.replication.factor", REPLICAS, "3", "The replicas of that topic.");
pub const LAG: Key = Key::new(
    "offset.lag.max",
    Type::Long(0, i64::MAX),
    "100",
    "The records between two offset syncs. A busy partition gets fewer syncs, and its last record always gets one.",
);
pub const GROUPS: Key =
    Key::new("groups", Type::List, ".*", "Regular expressions for the groups to translate.");
pub const GROUPS_EXCLUDE: Key =
    Key::new("groups.exclude", Type::List, "console-consumer-.*, connect-.*, __.*", "Groups to leave out.");
pub const CHECKPOINTS: Key =
    Key::new("emit.checkpoints.enabled", Type::Boolean, "true", "Writes the translated offsets to a topic.");
pub const CHECKPOINTS_INTERVAL: Key =
    Key::new("emit.checkpoints.interval.seconds", SECONDS, "60", "Its interval.");
pub const CHECKPOINTS_REPLICATION: Key =
    Key::new("checkpoints.topic.replication.factor", REPLICAS, "3", "The replicas of that topic.");
pub const COMMITS: Key = Key::new(
    "sync.group.offsets.enabled",
    Type::Boolean,
    "false",
    "Commits the translated offsets in the target, while the group has no members there.",
);
pub const COMMITS_INTERVAL: Key = Key::new(
    "sync.group.offsets.interval.seconds",
    SECONDS,
    "60",
    "Its interval. Checkpoints and commits are made together, at the shorter one.",
);
pub const HEARTBEATS: Key =
    Key::new("emit.heartbeats.enabled", Type::Boolean, "true", "Writes records to the topic heartbeats.");
pub const HEARTBEATS_INTERVAL: Key =
    Key::new("emit.heartbeats.interval.seconds", SECONDS, "1", "Its interval.");
pub const HEARTBEATS_REPLICATION: Key =
    Key::new("heartbeats.topic.replication.factor", REPLICAS, "3", "The replicas of that topic.");
pub const COPY_HEARTBEATS: Key = Key::new(
    "heartbeats.replication.enabled",
    Type::Boolean,
    "true",
    "Copies the source's heartbeats, whatever `topics` says.",
);
pub const TIMEOUT: Key =
    Key::new("admin.timeout.ms", Type::Long(1, i32::MAX as i64), "60000", "The time limit of a request.");

pub const ALL: &[Key] = &[
    SOURCE_SERVERS,
    TARGET_SERVERS,
    SOURCE_ALIAS,
    TARGET_ALIAS,
    ENABLED,
    POLICY,
    SEPARATOR,
    INTERNAL_SEPARATOR,
    TOPICS,
    TOPICS_EXCLUDE,
    REPLICATION,
    REFRESH,
    REFRESH_INTERVAL,
    CONFIGS,
    CONFIGS_INTERVAL,
    CONFIGS_EXCLUDE,
    DEFAULTS,
    ACLS,
    SYNCS,
    SYNCS_LOCATION,
    SYNCS_REPLICATION,
    LAG,
    GROUPS,
    GROUPS_EXCLUDE,
    CHECKPOINTS,
    CHECKPOINTS_INTERVAL,
    CHECKPOINTS_REPLICATION,
    COMMITS,
    COMMITS_INTERVAL,
    HEARTBEATS,
    HEARTBEATS_INTERVAL,
    HEARTBEATS_REPLICATION,
    COPY_HEARTBEATS,
    TIMEOUT,
    Key::optional("sync.topic.acls.interval.seconds", SECONDS, "No effect."),
    Key::optional(
        "refresh.groups.enabled",
        Type::Boolean,
        "No effect: each checkpoint looks for new groups.",
    ),
    Key::optional("refresh.groups.interval.seconds", SECONDS, "No effect."),
    Key::optional(
        "topic.filter.class",
        Type::Choice(&["org.apache.kafka.connect.mirror.DefaultTopicFilter"]),
        "Other classes need Java.",
    ),
    Key::optional(
        "group.filter.class",
        Type::Choice(&["org.apache.kafka.connect.mirror.DefaultGroupFilter"]),
        "Other classes need Java.",
    ),
    Key::optional(
        "config.property.filter.class",
        Type::Choice(&["org.apache.kafka.connect.mirror.DefaultConfigPropertyFilter"]),
        "Other classes need Java.",
    ),
];
