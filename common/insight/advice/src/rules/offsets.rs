//! Rules about records that a group loses or soon will, and about committed offsets outside of their log.

use super::{
    Check, Rule, group_causes,
    groups::{NO_HISTORY, fault, groups, names, trends},
};
use crate::{
    Alert, Component,
    Severity::{Critical, Hint, Warning},
    Subject,
    text::{count, quoted, time},
    trend::describe_position,
};
use klamm_evidence::{Expiry, ExpiryCause};
use std::time::Duration;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "expiring-records",
        title: "Retention is about to delete records that a group has not read",
        effect: "The group will never get them.",
        reports: "Unread records that have reached three quarters of `retention.ms`, or that the next deletion by \
                  `retention.bytes` reaches, or whose offset is as close to `offsets.retention.minutes`. Not if the \
                  group catches up or [is abandoned](../guides/groups.md#records-that-expire-unread). Klamm only.",
        cause: Some(Component::Groups.rank(213)),
        alerts: &[Alert {
            name: "GroupRecordsExpiring",
            severity: Critical,
            minutes: 1,
            query: Some("klamm_health_group{check=\"expiring-records\"} == 1"),
            runbook: "Raise the topic's retention first, with the command that `klamm doctor` prints. It also names \
                      why the group is behind. Delete a retired group.",
        }],
        check: expiring_records,
    },
    Rule {
        name: "lost-records",
        title: "Records were deleted before a group read them",
        effect: "The group never gets them. Its consumers continue where auto.offset.reset says, or fail.",
        reports: "A committed offset before the start of a log that is not compacted, and for an hour after the group \
                  has jumped ahead. It is a fault until ten minutes after the jump, unless the group is abandoned.",
        cause: Some(Component::Groups.rank(214)),
        alerts: &[Alert {
            name: "GroupLosingRecords",
            severity: Warning,
            minutes: 2,
            query: Some("klamm_health_group{check=\"lost-records\"} == 1"),
            runbook: "`klamm doctor` names the group and the partitions. Raise `retention.ms` or `retention.bytes` of \
                      the topic until the group has caught up, and tell its owners about the gap.",
        }],
        check: lost_records,
    },
    Rule {
        name: "discarded-records",
        title: "A share group has discarded records",
        effect: "No consumer has accepted them, and the lag leaves them out. Retention will delete them.",
        reports: "[Discarded records](../guides/share-groups.md#discarded-records) that are still in the log. \
                  Warning: some have reached the delivery limit, and were not rejected by a consumer. Klamm only.",
        cause: Some(Component::Groups.rank(215)),
        alerts: &[Alert {
            name: "GroupDiscardedRecords",
            severity: Warning,
            minutes: 2,
            query: Some("klamm_health_group{check=\"discarded-records\"} == 1"),
            runbook: "`klamm groups discarded GROUP` lists the records. Fix the consumer or what it depends on, and \
                      add `--redeliver`. If the records are not needed, add `--forget`.",
        }],
        check: discarded_records,
    },
    Rule {
        name: "offset-beyond-end",
        title: "A group has committed an offset beyond the log end",
        effect: "Its lag shows as 0. Its consumers continue where auto.offset.reset says, or skip all up to it.",
        reports: "A committed offset above the end of its partition. It is a fault if the group has consumers.",
        cause: Some(Component::Groups.rank(216)),
        alerts: &[Alert {
            name: "GroupOffsetBeyondEnd",
            severity: Warning,
            minutes: 5,
            query: Some("klamm_health_group{check=\"offset-beyond-end\"} == 1"),
            runbook: "`klamm doctor` names the group and the offset. Look for an unclean leader election, or for \
                      offsets from another cluster. Stop the consumers, and run `klamm groups reset`.",
        }],
        check: offset_beyond_end,
    },
];

fn expiring_records(check: &mut Check<'_>) {
    for (id, group) in groups(check) {
        let Some(trend) = &group.trend else {
            check.skip_advice(NO_HISTORY);
            continue;
        };
        let Some(expiry) = &trend.expiry else { continue };
        let Expiry { partition: (topic, index), records, age, .. } = expiry;
        fault(check, Critical, id, &format!("is about to lose unread records of {topic}"));

        let (limit, remedy) = describe_limit(topic, expiry.cause);
        let cause = group_causes::find(check.state, id, trend);
        let evidence = format!(
            "{records} records wait in partition {topic}-{index}, the oldest for {}, and {limit}. {}",
            time(*age),
            cause.evidence
        );
        let change = format!("{remedy} {}", cause.change);
        check.report(Critical, Subject::Group(id.clone()), evidence.trim_end().to_owned(), change);
    }
}

/// Returns the limit that is near, and how to move it.
fn describe_limit(topic: &str, cause: ExpiryCause) -> (String, String) {
    let alter = |setting: &str| {
        format!(
            "If the disks have room, keep the records until the group has caught up: `klamm topics alter {} --set \
             {setting}`.",
            quoted(topic, "TOPIC")
        )
    };

    match cause {
        ExpiryCause::Time(retention) => (
            format!(
                "the topic keeps records for {} after their append (after their timestamps, with \
                 klamm.retention.from=timestamp)",
                time(retention)
            ),
            alter(&format!("retention.ms={}", more_time(retention))),
        ),
        ExpiryCause::Size => ("the topic is at its retention.bytes".to_owned(), alter("retention.bytes=-1")),
        ExpiryCause::Offsets(retention) => (
            format!("its offsets expire after {} without a consumer", time(retention)),
            "It then starts where auto.offset.reset says. For longer pauses, raise the brokers' \
             offsets.retention.minutes."
                .to_owned(),
        ),
    }
}

/// Returns a retention in milliseconds that leaves at least a day to repair the consumer.
fn more_time(retention: Duration) -> u128 {
    (2 * retention.as_millis()).max(retention.as_millis() + 86_400_000)
}

fn lost_records(check: &mut Check<'_>) {
    let topics = &check.state.topics;
    let compacts = |topic: &String| {
        topics.get(topic).is_some_and(|one| one.settings.as_ref().is_ok_and(|it| it.compacts))
    };

    for (id, _, trend) in trends(check) {
        let losses: Vec<_> = trend.losses.iter().filter(|loss| !compacts(&loss.partition.0)).collect();
        if losses.is_empty() {
            continue;
        }
        if losses.iter().any(|loss| loss.is_acute) {
            fault(check, Warning, id, "loses records to retention");
        }

        let pending: i64 = losses.iter().map(|loss| loss.pending).sum();
        let skipped: i64 = losses.iter().map(|loss| loss.skipped).sum();
        let partitions = names(losses.iter().map(|loss| &loss.partition));
        let evidence = match skipped {
            0 => format!("Its offsets are {pending} before the start of the log, in {partitions}."),
            _ => format!(
                "{} records expired unread in {partitions}, and it has jumped ahead.",
                pending + skipped
            ),
        };
        let change = "Keep the records for longer than the group may pause (retention.ms, retention.bytes), and tell \
                      its owners about the gap. The offsets of a group that nobody uses expire by themselves.";
        check.report(Warning, Subject::Group(id.clone()), evidence, change);
    }
}

/// A consumer rejects a record on purpose, so only the others are a fault.
fn discarded_records(check: &mut Check<'_>) {
    for (id, group) in groups(check) {
        let Some(trend) = &group.trend else {
            if group.kind == "share" {
                check.skip_advice(NO_HISTORY);
            }
            continue;
        };
        if trend.discards.is_empty() {
            continue;
        }

        let exhausted: i64 = trend.discards.iter().map(|one| one.exhausted).sum();
        let rejected: i64 = trend.discards.iter().map(|one| one.rejected).sum();
        let severity = if exhausted > 0 { Warning } else { Hint };
        fault(check, severity, id, "has discarded records");

        let evidence = format!(
            "It has discarded {} in {}: {exhausted} at the delivery limit, and {rejected} as rejected.",
            count((exhausted + rejected) as usize, "record"),
            names(trend.discards.iter().map(|one| &one.partition))
        );
        let change = format!(
            "Fix the consumer or what it depends on, and run `klamm groups discarded {} --redeliver`. If the records \
             are not needed, use --forget instead.",
            quoted(id, "GROUP")
        );
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

fn offset_beyond_end(check: &mut Check<'_>) {
    for (id, _, trend) in trends(check) {
        let Some(first) = trend.beyond_end.first() else { continue };
        if trend.is_active {
            fault(check, Warning, id, "has committed an offset beyond the log end");
        }

        let evidence = format!(
            "It has committed {}, which is {} beyond the end. This affects {}.",
            describe_position(first),
            first.records,
            names(trend.beyond_end.iter().map(|one| &one.partition))
        );
        let (topic, index) = &first.partition;
        let change = format!(
            "Stop its consumers, and let them read the partition again: `klamm groups reset {} --topic {topic}:{index} \
             --to start --execute`. A time in place of start repeats fewer records.",
            quoted(id, "GROUP")
        );
        check.report(Warning, Subject::Group(id.clone()), evidence, change);
    }
}
