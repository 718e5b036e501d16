//! Settings of brokers for consumer, share and streams groups.

use super::super::{
    ConfigDef,
    ValidValues::{Between, Check, From},
    definition::{int, list},
    elements,
};

pub(super) const GROUPS: &[ConfigDef] = &[
    int(
        "group.consumer.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a consumer group.",
    )
    .cluster_wide(),
    list(
        "group.consumer.assignors",
        "uniform,range",
        Check(are_assignors, "a comma-separated list of uniform, range or both"),
        "Assignors that members of consumer groups may choose. The first one is the default.",
    ),
    int(
        "group.consumer.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a consumer group.",
    ),
    int(
        "group.consumer.max.assignment.interval.ms",
        "15000",
        From(0),
        "Largest consumer.assignment.interval.ms of a group.",
    ),
    int(
        "group.consumer.max.heartbeat.interval.ms",
        "15000",
        From(1),
        "Largest consumer.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.consumer.max.session.timeout.ms",
        "60000",
        From(1),
        "Largest consumer.session.timeout.ms of a group.",
    ),
    int("group.consumer.max.size", "2147483647", From(1), "Largest number of members of a consumer group."),
    int(
        "group.consumer.min.assignment.interval.ms",
        "0",
        From(0),
        "Smallest consumer.assignment.interval.ms of a group.",
    ),
    int(
        "group.consumer.min.heartbeat.interval.ms",
        "5000",
        From(1),
        "Smallest consumer.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.consumer.min.session.timeout.ms",
        "45000",
        From(1),
        "Smallest consumer.session.timeout.ms of a group.",
    ),
    int(
        "group.consumer.regex.refresh.interval.ms",
        "600000",
        From(10_000),
        "Time after which patterns are matched again, to follow changed ACLs. New topics match at once.",
    ),
    int(
        "group.consumer.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a consumer group is removed.",
    ),
    int(
        "group.share.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a share group.",
    )
    .cluster_wide(),
    int(
        "group.share.delivery.count.limit",
        "5",
        Between(2, 10),
        "Number of deliveries of a record in a share group.",
    ),
    int(
        "group.share.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a share group.",
    ),
    int(
        "group.share.max.assignment.interval.ms",
        "15000",
        From(0),
        "Largest share.assignment.interval.ms of a group.",
    ),
    int(
        "group.share.max.delivery.count.limit",
        "10",
        Between(5, 25),
        "Largest share.delivery.count.limit of a group.",
    ),
    int(
        "group.share.max.heartbeat.interval.ms",
        "15000",
        From(1),
        "Largest share.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.share.max.partition.max.record.locks",
        "4000",
        Between(2000, 10_000),
        "Largest share.partition.max.record.locks of a group.",
    ),
    int(
        "group.share.max.record.lock.duration.ms",
        "60000",
        Between(30_000, 3_600_000),
        "Largest share.record.lock.duration.ms of a group.",
    ),
    int(
        "group.share.max.session.timeout.ms",
        "60000",
        From(1),
        "Largest share.session.timeout.ms of a group.",
    ),
    int(
        "group.share.min.assignment.interval.ms",
        "0",
        From(0),
        "Smallest share.assignment.interval.ms of a group.",
    ),
    int(
        "group.share.min.delivery.count.limit",
        "2",
        Between(2, 5),
        "Smallest share.delivery.count.limit of a group.",
    ),
    int(
        "group.share.min.heartbeat.interval.ms",
        "5000",
        From(1),
        "Smallest share.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.share.min.partition.max.record.locks",
        "100",
        Between(100, 2000),
        "Smallest share.partition.max.record.locks of a group.",
    ),
    int(
        "group.share.min.record.lock.duration.ms",
        "15000",
        Between(1000, 30_000),
        "Smallest share.record.lock.duration.ms of a group.",
    ),
    int(
        "group.share.min.session.timeout.ms",
        "45000",
        From(1),
        "Smallest share.session.timeout.ms of a group.",
    ),
    int(
        "group.share.partition.max.record.locks",
        "2000",
        Between(100, 10_000),
        "Largest number of locked records of a share group in one partition.",
    ),
    int(
        "group.share.record.lock.duration.ms",
        "30000",
        Between(1000, 3_600_000),
        "Time for which a member of a share group has a record.",
    ),
    int(
        "group.share.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a share group is removed.",
    ),
    int(
        "group.streams.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a streams group.",
    )
    .cluster_wide(),
    int(
        "group.streams.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a streams group.",
    ),
    int(
        "group.streams.initial.rebalance.delay.ms",
        "3000",
        From(0),
        "Time that an empty streams group waits for more members before it assigns tasks.",
    ),
    int(
        "group.streams.max.assignment.interval.ms",
        "15000",
        From(0),
        "Largest streams.assignment.interval.ms of a group.",
    ),
    int(
        "group.streams.max.heartbeat.interval.ms",
        "15000",
        From(1),
        "Largest streams.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.streams.max.session.timeout.ms",
        "60000",
        From(1),
        "Largest streams.session.timeout.ms of a group.",
    ),
    int("group.streams.max.size", "2147483647", From(1), "Largest number of members of a streams group."),
    int(
        "group.streams.max.standby.replicas",
        "2",
        From(0),
        "Largest streams.num.standby.replicas of a group.",
    ),
    int(
        "group.streams.min.assignment.interval.ms",
        "0",
        From(0),
        "Smallest streams.assignment.interval.ms of a group.",
    ),
    int(
        "group.streams.min.heartbeat.interval.ms",
        "5000",
        From(1),
        "Smallest streams.heartbeat.interval.ms of a group.",
    ),
    int(
        "group.streams.min.session.timeout.ms",
        "45000",
        From(1),
        "Smallest streams.session.timeout.ms of a group.",
    ),
    int(
        "group.streams.min.task.offset.interval.ms",
        "15000",
        From(1),
        "Smallest streams.task.offset.interval.ms of a group.",
    ),
    int(
        "group.streams.num.standby.replicas",
        "0",
        From(0),
        "Number of standby tasks for each stateful task of a streams group.",
    ),
    int(
        "group.streams.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a streams group is removed.",
    ),
    int(
        "group.streams.task.offset.interval.ms",
        "60000",
        From(1),
        "Time between two reports of the changelog offsets of a member's tasks.",
    ),
];

/// Kafka also takes the names of its classes.
fn are_assignors(value: &str) -> bool {
    let is_known = |name: &str| {
        let class = name.strip_prefix("org.apache.kafka.coordinator.group.assignor.");
        matches!(name, "uniform" | "range") || matches!(class, Some("UniformAssignor" | "RangeAssignor"))
    };
    elements(value).next().is_some() && elements(value).all(is_known)
}
