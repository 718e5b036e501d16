//! Rules about the members and the lag of groups.

use super::{Check, Rule};
pub(super) use crate::trend::WAIT_OF_WARNING;
use crate::{
    Alert, Component, Group, GroupStatus, INTERVAL_MIN, PartitionName,
    Severity::{self, Hint, Warning},
    Subject,
    text::{argument, count, list, time},
    trend::{
        LAG_MIN, WAIT_MIN, compare_states, describe_position, has_sink_tasks, is_far_behind, is_rebalancing,
    },
};
use klamm_evidence::{Pace, Standstill, Trend};
use std::{borrow::Cow, collections::BTreeSet};

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "crash-looping-group",
        title: "The consumers of a group restart at the same offset",
        effect: "The records from this offset on wait. Often one of them is a poison pill that crashes each consumer.",
        reports: "Records that have waited for 30 s at one offset, while the group has had three more joins than \
                  members. It ends with a commit, or ten minutes after the last join. Klamm only.",
        cause: Some(Component::Groups.rank(175)),
        alerts: &[Alert {
            name: "GroupCrashLooping",
            severity: Warning,
            minutes: 5,
            query: Some("klamm_health_group{check=\"crash-looping-group\"} == 1"),
            runbook: "`klamm doctor` names the group, the partition and the offset. Read the consumer's log. Fix the \
                      consumer, or stop it and skip the record with `klamm groups reset`.",
        }],
        check: crash_looping_group,
    },
    Rule {
        name: "stalled-group",
        title: "A group does not commit",
        effect: "Its records wait. If they are handled and only not committed, a restart handles them again.",
        reports: "An assigned partition in which ten records wait, without a commit for 10 s and for twice the usual \
                  pause between its commits. Warning: for a minute. The time in which its member works off a backlog \
                  in another partition does not count. A sink connector has 90 minutes, unless its tasks leave.",
        cause: Some(Component::Groups.rank(200)),
        alerts: &[Alert {
            name: "GroupStuck",
            severity: Warning,
            minutes: 5,
            query: Some("klamm_health_group{check=\"stalled-group\"} == 1"),
            runbook: "`klamm doctor` names the group, and `klamm groups describe GROUP` its partitions. Read the log \
                      of its consumer. For a sink connector, check whether it is paused, and restart its tasks.",
        }],
        check: stalled_group,
    },
    Rule {
        name: "growing-lag",
        title: "A group falls behind",
        effect: "Its records wait ever longer, until retention deletes them unread.",
        reports: "Lag that equals 10 s of traffic, and that grows by more than arrives between two commits, in both \
                  halves of the last 2 or 20 minutes. Warning: it equals a minute of traffic.",
        cause: Some(Component::Groups.rank(210)),
        alerts: &[Alert {
            name: "GroupFallingBehind",
            severity: Warning,
            minutes: 15,
            query: Some("klamm_health_group{check=\"growing-lag\"} == 1"),
            runbook: "`klamm doctor` names the group, and `klamm groups describe GROUP` its partitions. [Add \
                      consumers](../guides/autoscaling.md), or process each record faster.",
        }],
        check: growing_lag,
    },
    Rule {
        name: "rebalancing",
        title: "A group does not finish its rebalance",
        effect: "The partitions that change their member are not read meanwhile; with an eager assignor none is.",
        reports: "A single rebalance that has lasted 10 s. Warning: a minute, or the whole observation if the \
                  coordinator keeps no history.",
        cause: Some(Component::Groups.rank(180)),
        alerts: &[Alert {
            name: "GroupRebalancing",
            severity: Warning,
            minutes: 10,
            query: Some("klamm_health_group{check=\"rebalancing\"} == 1"),
            runbook: "`klamm doctor` names the group, and `klamm groups describe GROUP` its partitions. Look for \
                      members that restart, or that exceed `max.poll.interval.ms`.",
        }],
        check: rebalancing,
    },
    Rule {
        name: "idle-members",
        title: "Members have no partition",
        effect: "They add no throughput. They only take over when another member fails.",
        reports: "Members without a partition in a stable consumer group.",
        cause: None,
        alerts: &[],
        check: idle_members,
    },
];

pub(super) fn groups<'a>(check: &mut Check<'a>) -> impl Iterator<Item = (&'a String, &'a Group)> + use<'a> {
    let state = check.state;
    state.groups_missing.iter().for_each(|reason| check.skip(reason));
    check.needs_leaders_of("__consumer_offsets");
    state.groups.iter()
}

type Trends<'a> = Vec<(&'a String, &'a Group, Cow<'a, Trend>)>;

/// Returns each group with the trend from its coordinator, or else with that between the observed states.
pub(super) fn trends<'a>(check: &mut Check<'a>) -> Trends<'a> {
    let groups = groups(check);
    let earlier = |id: &String| {
        let earlier = check.earlier?;
        Some((earlier.groups.get(id)?, check.state.began.saturating_sub(earlier.ended)))
    };

    let with_trend = |(id, group): (&'a String, &'a Group)| match &group.trend {
        Some(trend) => (id, group, Cow::Borrowed(trend)),
        None => (id, group, Cow::Owned(compare_states(earlier(id), group))),
    };
    groups.map(with_trend).collect()
}

/// Like [`trends`], for a rule that sees nothing in a single sample.
pub(super) fn trends_over_time<'a>(check: &mut Check<'a>) -> Trends<'a> {
    if check.state.groups.values().any(|group| group.trend.is_none()) {
        check.earlier();
    }
    trends(check)
}

/// Makes a warning about a group a fault.
pub(super) fn fault(check: &mut Check<'_>, severity: Severity, id: &str, state: &str) {
    if severity == Warning {
        check.fault(Warning, format!("Group {id} {state}."), [format!("{id} {state}")]);
        check.signs.groups.push(id.to_owned());
    }
}

pub(super) fn note_doubt(check: &mut Check<'_>, id: &str, sign: &str) {
    check.doubt(format!("Group {id} may be stuck: {sign}."));
}

/// One sample cannot tell a group that is stuck from one that catches up, or that has only just begun a rebalance.
fn note_unwatched(check: &mut Check<'_>, id: &str, group: &Group) {
    if group.members.is_empty() || has_sink_tasks(group) {
        return;
    }

    let behind = read(group).into_iter().filter_map(|name| group.progress.get(name));
    let ages: Vec<_> = behind.filter(|one| one.lag >= LAG_MIN).map(|one| one.age).collect();
    if is_rebalancing(group) {
        note_doubt(check, id, "it is in a rebalance");
    } else if ages.iter().flatten().any(|age| *age >= WAIT_OF_WARNING) {
        note_doubt(check, id, "its records have waited for more than a minute");
    } else if ages.contains(&None) {
        check.skip("one observation does not show whether groups with a lag commit");
    }
}

/// Leaves out partitions without a member: a group keeps its offsets of topics that it no longer reads. The members of
/// a streams group have tasks instead, so all its partitions count.
fn read(group: &Group) -> BTreeSet<&PartitionName> {
    match group.kind.as_str() {
        "streams" => group.progress.keys().collect(),
        _ => assigned(group),
    }
}

fn assigned(group: &Group) -> BTreeSet<&PartitionName> {
    group.members.iter().flat_map(|member| &member.partitions).collect()
}

pub(super) fn names<'a>(partitions: impl Iterator<Item = &'a PartitionName>) -> String {
    list("partition", &partitions.map(|(topic, index)| format!("{topic}-{index}")).collect::<Vec<_>>())
}

pub(super) fn remedy_for_standstill(id: &str, group: &Group) -> String {
    if group.state == "Empty" {
        return "Its last consumer has left, as one that hangs does after max.poll.interval.ms. Read its log, and \
                restart it."
            .to_owned();
    }

    format!(
        "Find the member with `klamm groups members {}`. It may hang on one record, or have enable.auto.commit=false \
         and never commit.",
        argument(id, "GROUP")
    )
}

fn crash_looping_group(check: &mut Check<'_>) {
    for (id, group) in groups(check) {
        let Some(trend) = &group.trend else {
            check.skip_advice("the coordinators of some groups report no history");
            continue;
        };
        let Some(longest) = trend.proven_crash_loop() else {
            if !trend.crash_loops.is_empty() {
                note_doubt(check, id, "its consumers keep restarting, and it has never committed");
            }
            continue;
        };

        let position = describe_position(longest);
        fault(check, Warning, id, &format!("is in a crash loop, stuck at {position}"));

        let evidence = format!(
            "Consumers have joined {} times without getting past {position}. {} records wait in {}, the oldest for at \
             least {}.",
            longest.joins,
            trend.crash_loops.iter().map(|one| one.records).sum::<i64>(),
            names(trend.crash_loops.iter().map(|one| &one.partition)),
            time(longest.duration)
        );

        let change = match longest.committed {
            Some(_) => format!(
                "Read the consumer's log, and the records from this offset on. Fix the consumer, or stop it and skip \
                 the record with `klamm groups reset {}`.",
                argument(id, "GROUP")
            ),
            None => "Read the consumer's log. If it does not crash, it is a repeated job that never commits: let it \
                     commit, or use assign() instead of subscribe()."
                .to_owned(),
        };
        check.report(Warning, Subject::Group(id.clone()), evidence, change);
    }
}

fn stalled_group(check: &mut Check<'_>) {
    for (id, group, trend) in trends_over_time(check) {
        if trend.observed < INTERVAL_MIN {
            note_unwatched(check, id, group);
        }

        // The standstill may be older than the observation.
        let may_be_old = |stall: &Standstill| {
            let progress = group.progress.get(&stall.partition).filter(|_| stall.duration >= INTERVAL_MIN);
            progress.is_some_and(|progress| progress.age.is_none_or(|age| age >= WAIT_OF_WARNING))
        };
        if trend.stalled.iter().any(may_be_old) {
            note_doubt(check, id, "it has not committed during the observation");
        }

        let stalled: Vec<_> = trend.stalled.iter().filter(|one| one.duration >= WAIT_MIN).collect();
        let Some(longest) = stalled.iter().max_by_key(|one| one.duration) else { continue };
        let severity = if longest.duration >= WAIT_OF_WARNING { Warning } else { Hint };
        let position = describe_position(longest);
        if severity == Warning {
            let sentence = format!("Group {id} does not commit. It is stuck at {position}.");
            check.fault(Warning, sentence, [format!("{id} does not commit")]);
            check.signs.groups.push(id.clone());
        }

        let evidence = format!(
            "It stands at {position}. {} records wait without a commit in {}, the oldest for at least {}.",
            stalled.iter().map(|one| one.records).sum::<i64>(),
            names(stalled.iter().map(|one| &one.partition)),
            time(longest.duration)
        );
        let change = remedy_for_standstill(id, group);
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

fn growing_lag(check: &mut Check<'_>) {
    for (id, group, trend) in trends_over_time(check) {
        if let GroupStatus { detail: Some(recovery), is_trouble: false, .. } = GroupStatus::of(&trend) {
            check.signs.remark.get_or_insert_with(|| format!("Group {id} {recovery}."));
        }

        // More consumers would not help a stuck partition.
        if trend.stalled.iter().any(|one| one.duration >= WAIT_OF_WARNING) {
            continue;
        }

        let Pace::FallingBehind { window, produced, consumed, lag } = trend.pace else { continue };
        let severity = if is_far_behind(trend.pace, group.trend.is_some()) { Warning } else { Hint };
        fault(check, severity, id, "falls behind");

        let evidence = format!(
            "In {} it committed {consumed} records while {produced} arrived. Its lag is now {lag}.",
            time(window)
        );
        let members = group.members.len();
        let partitions = read(group).len();
        let change = match members < partitions {
            true => format!("Add consumers: it has {members} for {partitions} partitions."),
            false => "Handle each record faster, or add partitions and consumers.".to_owned(),
        };
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

fn rebalancing(check: &mut Check<'_>) {
    for (id, group, trend) in trends_over_time(check) {
        let limit = if group.trend.is_some() { WAIT_OF_WARNING } else { INTERVAL_MIN };
        if trend.rebalancing < limit.min(WAIT_MIN) {
            continue;
        }

        let severity = if trend.rebalancing >= limit { Warning } else { Hint };
        fault(check, severity, id, "does not finish its rebalance");

        let evidence = format!("It has been rebalancing for at least {}.", time(trend.rebalancing));
        let change =
            "Look for members that restart, or that take long between two polls; lower max.poll.records.";
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

/// Members of streams groups may hold standby tasks, and those of share groups share partitions. A classic group in
/// which no member has a partition belongs to another protocol, such as that of Connect's workers.
fn idle_members(check: &mut Check<'_>) {
    for (id, group) in groups(check) {
        let idle = group.members.iter().filter(|member| member.partitions.is_empty());
        let idle: Vec<_> = idle.map(|member| &member.client_id).collect();
        let partitions = assigned(group).len();
        let is_of_consumers = !["streams", "share"].contains(&group.kind.as_str()) && partitions > 0;
        if is_of_consumers && group.state == "Stable" && !idle.is_empty() {
            let (members, has) = (group.members.len(), count(partitions, "partition"));
            let evidence =
                format!("It has {members} members for {has}. Without one: {}.", list("client", &idle));
            let change = match members > partitions {
                true => "Run fewer consumers, or add partitions with `klamm topics grow`, which moves keys.",
                false => {
                    "Use an assignor that looks at all topics together, such as CooperativeStickyAssignor."
                }
            };
            check.report(Hint, Subject::Group(id.clone()), evidence, change);
        }
    }
}
