//! Settings of a standby cluster.

use super::super::{
    ConfigDef, Kind,
    ValidValues::{Any, From},
    definition::{flag, list, long, unset},
};

pub(super) const STANDBY: &[ConfigDef] = &[
    flag(
        "klamm.standby.accept.open",
        "false",
        "Copies a source although this node has less authentication or authorization than it.",
    ),
    unset(
        "klamm.standby.bootstrap.servers",
        Kind::String,
        Any,
        "Addresses of the source cluster, as host:port,host:port. A new cluster starts as its standby. Any other \
         follows it only after `klamm standby demote` or `rejoin`. Controllers need the klamm.standby settings too.",
    ),
    unset(
        "klamm.standby.client.properties.file",
        Kind::String,
        Any,
        "Path of a client.properties with the TLS and SASL settings for the source. It is read again when the source \
         cannot be reached.",
    ),
    list(
        "klamm.standby.connector.offsets.topics",
        "",
        Any,
        "Regular expressions for the topics in which source connectors store their offsets. Like consumer group \
         offsets, they are copied only after the records that were written before them.",
    ),
    flag(
        "klamm.standby.copy.open.acls",
        "false",
        "Lets a standby also copy the ACLs that allow something to User:* or to anonymous clients.",
    )
    .cluster_wide(),
    list(
        "klamm.standby.exclude.topics",
        "",
        Any,
        "Regular expressions for the topics of the source that are not copied. Clients can create only these topics \
         on a standby.",
    ),
    list(
        "klamm.standby.groups",
        ".*",
        Any,
        "Regular expressions for the consumer groups that may read the copies of a standby. The others wait for the \
         promotion. The operator allows none unless spec.config has it.",
    )
    .cluster_wide(),
    long(
        "klamm.standby.interval.ms",
        "5000",
        From(100),
        "Interval at which a standby copies new topics, topic configuration and consumer group offsets.",
    ),
    list(
        "klamm.standby.own.users",
        "",
        Any,
        "Users whose passwords, ACLs and quotas a standby never takes from its source. The operator lists those of \
         its User resources here.",
    )
    .cluster_wide(),
    long(
        "klamm.standby.throttled.rate",
        "9223372036854775807",
        From(1),
        "Largest rate, in bytes per second, at which each broker of a standby fetches from the source.",
    )
    .cluster_wide(),
];
