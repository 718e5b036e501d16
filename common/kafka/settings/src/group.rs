//! Settings of groups: all of Kafka 4.4's, and Klamm's own.

use super::{
    ConfigDef, Kind,
    ValidValues::{Any, BetweenOr, Check, From, OneOf},
    definition::{flag, int, list, long, same, text, unset},
};
use std::time::Duration;

pub(super) const NO_OFFLOAD: &str = "assignors run in the coordinator";
pub(super) const NO_TAGS: &str = "the assignor sticky ignores client tags, as in Kafka 4.4";
pub(super) const NO_WARMUP: &str = "no warm-up tasks are assigned, as in Kafka 4.4";
pub(super) const ONLY_STICKY: &str = "Klamm has only the assignor sticky";

/// Definitions of all group settings, in alphabetical order.
pub const GROUP: &[ConfigDef] = &[
    int(
        "consumer.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a consumer group.",
    )
    .group(&[same("group.consumer.assignment.interval.ms")]),
    flag("consumer.assignor.offload.enable", "true", "Runs the assignor on a background thread.")
        .no_effect(NO_OFFLOAD)
        .group(&[same("group.consumer.assignor.offload.enable")]),
    int(
        "consumer.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a consumer group.",
    )
    .group(&[same("group.consumer.heartbeat.interval.ms")]),
    int(
        "consumer.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a consumer group is removed.",
    )
    .group(&[same("group.consumer.session.timeout.ms")]),
    flag(
        "errors.deadletterqueue.copy.record.enable",
        "false",
        "Dead letters have the key and the value of their record.",
    )
    .group(&[]),
    text(
        "errors.deadletterqueue.topic.name",
        "",
        Any,
        "Topic for the records that a share group rejects or gives up (KIP-1191).",
    )
    .group(&[]),
    long(
        "klamm.max.lag.ms",
        "-1",
        BetweenOr(1000, i64::MAX, -1),
        "Longest time for which a record may wait for the commit of the group, of any type. The health checks \
         report a longer wait, and no shorter one. With -1 they judge the group by its own past.",
    )
    .group(&[]),
    int(
        "klamm.share.release.delay.ms",
        "10000",
        From(0),
        "Total time that a record of a share group waits between its deliveries, if consumers keep releasing it. The \
         first release has no delay, and each wait is twice the previous one. With 0 no record waits, as in Kafka.",
    )
    .group(&[]),
    int(
        "share.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a share group.",
    )
    .group(&[same("group.share.assignment.interval.ms")]),
    flag("share.assignor.offload.enable", "true", "Runs the assignor on a background thread.")
        .no_effect(NO_OFFLOAD)
        .group(&[same("group.share.assignor.offload.enable")]),
    text(
        "share.auto.offset.reset",
        "latest",
        Check(is_offset_reset, "earliest, latest, or by_duration: with a duration such as P1DT12H"),
        "Where a share group starts in a partition that is new to it.",
    )
    .group(&[]),
    int("share.delivery.count.limit", "5", From(2), "Number of deliveries of a record in a share group.")
        .group(&[same("group.share.delivery.count.limit")]),
    int(
        "share.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a share group.",
    )
    .group(&[same("group.share.heartbeat.interval.ms")]),
    text(
        "share.isolation.level",
        "read_uncommitted",
        OneOf(&["read_committed", "read_uncommitted"]),
        "With read_committed a share group gets no records of open or aborted transactions.",
    )
    .group(&[]),
    int(
        "share.partition.max.record.locks",
        "2000",
        From(100),
        "Largest number of locked records of a share group in one partition.",
    )
    .group(&[same("group.share.partition.max.record.locks")]),
    int(
        "share.record.lock.duration.ms",
        "30000",
        From(1000),
        "Time for which a member of a share group has a record.",
    )
    .group(&[same("group.share.record.lock.duration.ms")]),
    flag(
        "share.renew.acknowledge.enable",
        "true",
        "Members of a share group may renew their locks (KIP-1222).",
    )
    .group(&[]),
    int(
        "share.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a share group is removed.",
    )
    .group(&[same("group.share.session.timeout.ms")]),
    long("streams.acceptable.recovery.lag", "10000", From(0), "Lag at which a warm-up task has caught up.")
        .no_effect(NO_WARMUP)
        .group(&[same("group.streams.acceptable.recovery.lag")]),
    int(
        "streams.assignment.interval.ms",
        "1000",
        From(0),
        "Shortest time between two assignments of a streams group.",
    )
    .group(&[same("group.streams.assignment.interval.ms")]),
    unset("streams.assignor.name", Kind::String, Any, "Assignor of a streams group.")
        .only(&["sticky"], ONLY_STICKY)
        .group(&[]),
    flag("streams.assignor.offload.enable", "true", "Runs the assignor on a background thread.")
        .no_effect(NO_OFFLOAD)
        .group(&[same("group.streams.assignor.offload.enable")]),
    int(
        "streams.heartbeat.interval.ms",
        "5000",
        From(1),
        "Time between two heartbeats of a member of a streams group.",
    )
    .group(&[same("group.streams.heartbeat.interval.ms")]),
    int(
        "streams.initial.rebalance.delay.ms",
        "3000",
        From(0),
        "Time that an empty streams group waits for more members before it assigns tasks.",
    )
    .group(&[same("group.streams.initial.rebalance.delay.ms")]),
    int(
        "streams.num.standby.replicas",
        "0",
        From(0),
        "Number of standby tasks for each stateful task of a streams group.",
    )
    .group(&[same("group.streams.num.standby.replicas")]),
    int("streams.num.warmup.replicas", "2", From(0), "Largest number of warm-up tasks.")
        .no_effect(NO_WARMUP)
        .group(&[same("group.streams.num.warmup.replicas")]),
    list("streams.rack.aware.assignment.tags", "", Any, "Client tags over which standby tasks are spread.")
        .no_effect(NO_TAGS)
        .group(&[same("group.streams.rack.aware.assignment.tags")]),
    int(
        "streams.session.timeout.ms",
        "45000",
        From(1),
        "Time without a heartbeat after which a member of a streams group is removed.",
    )
    .group(&[same("group.streams.session.timeout.ms")]),
    int(
        "streams.task.offset.interval.ms",
        "60000",
        From(1),
        "Time between two reports of the changelog offsets of a member's tasks.",
    )
    .group(&[same("group.streams.task.offset.interval.ms")]),
];

/// A value of `share.auto.offset.reset`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OffsetReset {
    Earliest,
    #[default]
    Latest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

impl OffsetReset {
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            _ => parse_duration(text.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

fn is_offset_reset(text: &str) -> bool {
    OffsetReset::parse(text).is_some()
}

/// Parses `PnDTnHnMn.nS` of ISO 8601, in any case. Each part may be missing, but not all.
fn parse_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase().replace(',', ".");
    let parts = text.strip_prefix('P').filter(|parts| !parts.is_empty() && !parts.ends_with('T'))?;
    let (date, time) = parts.split_once('T').unwrap_or((parts, ""));
    let mut seconds = 0.0;
    for (mut rest, units) in
        [(date, &[('D', 86_400.0)][..]), (time, &[('H', 3600.0), ('M', 60.0), ('S', 1.0)])]
    {
        for (unit, factor) in units {
            let Some((number, after)) = rest.split_once(*unit) else { continue };
            let is_plain = number.chars().all(|one| one.is_ascii_digit() || (one == '.' && *unit == 'S'));
            seconds += number.parse::<f64>().ok().filter(|_| is_plain)? * factor;
            rest = after;
        }
        if !rest.is_empty() {
            return None;
        }
    }
    Duration::try_from_secs_f64(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_the_format_of_iso_8601() {
        let check = |text: &str, millis: Option<u64>| {
            assert_eq!(parse_duration(text), millis.map(Duration::from_millis), "{text}");
        };
        check("P1DT2H3M4.5S", Some(93_784_500));
        check("pt1m", Some(60_000));
        check("P2D", Some(172_800_000));
        for invalid in ["", "P", "PT", "P1DT", "P1H", "PT-1S", "PT1.5H", "PT1S1M", "PT1e3S", "PTS", "1D"] {
            check(invalid, None);
        }
    }
}
