//! Rules about records that wait although the lag of their group does not show it, or although no member is to blame.

use super::{
    Check, Rule,
    connectors::sink_of,
    groups::{
        WAIT_OF_WARNING, fault, groups, names, note_doubt, remedy_for_standstill, trends, trends_over_time,
    },
};
use crate::{
    Activity, Alert, Component, Connect, INTERVAL_MIN, LAG_MIN, PartitionName, Progress,
    Severity::{Hint, Warning},
    Subject, Transaction,
    text::{argument, time},
    trend::{has_sink_tasks, is_console_consumer},
};
use klamm_evidence::Standstill;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "open-transaction",
        title: "A transaction stays open",
        effect: "Consumers with isolation.level=read_committed get no later record of its partitions.",
        reports: "A transaction that has been open for a minute, by the clocks of its coordinator and of this \
                  machine.",
        cause: Some(Component::Transactions.rank(130)),
        alerts: &[
            Alert {
                name: "TransactionOpenTooLong",
                severity: Warning,
                minutes: 1,
                query: Some("klamm_oldest_open_transaction_seconds > 1200"),
                runbook: "`kafka-transactions find-hanging` names it. Check that all partitions of \
                          `__transaction_state` have a leader, and that the producer's `transaction.timeout.ms` is \
                          not that long.",
            },
            Alert {
                name: "TransactionStuck",
                severity: Warning,
                minutes: 15,
                query: None,
                runbook: "`klamm doctor` names it. If its producer hangs or has ended, run `klamm transactions abort \
                          ID`.",
            },
        ],
        check: open_transaction,
    },
    Rule {
        name: "blocked-group",
        title: "A group waits behind an open transaction",
        effect: "It gets no record until the transaction ends, and autoscalers see no lag.",
        reports: "Ten records behind a transaction that stays open for 6 s. Warning: for a minute.",
        cause: Some(Component::Groups.rank(170)),
        alerts: &[Alert {
            name: "GroupBlocked",
            severity: Warning,
            minutes: 5,
            query: Some("klamm_health_group{check=\"blocked-group\"} == 1"),
            runbook: "Find the producer with `klamm transactions list --open`, and restart it or abort its \
                      transaction.",
        }],
        check: blocked_group,
    },
    Rule {
        name: "uncommitted-group",
        title: "A group has never committed",
        effect: "Its lag is unknown. After a restart auto.offset.reset decides, so it repeats or skips records.",
        reports: "Members without any offset, for partitions with ten records. Warning: ten more arrive in partitions \
                  without an offset, and wait as in `stalled-group`.",
        cause: Some(Component::Groups.rank(190)),
        alerts: &[Alert {
            name: "GroupNeverCommits",
            severity: Warning,
            // It must fire before a consumer that hangs leaves its group, which it does after five minutes.
            minutes: 3,
            query: Some("klamm_health_group{check=\"uncommitted-group\"} == 1"),
            runbook: "`klamm doctor` names the group, and `klamm groups describe GROUP` its partitions. Its consumer \
                      hangs on its first record, or has `enable.auto.commit=false` and never commits. The alert also \
                      ends when the coordinator removes the empty group, so check that the application runs.",
        }],
        check: uncommitted_group,
    },
    Rule {
        name: "abandoned-group",
        title: "A group has no consumers",
        effect: "Its records wait, until retention deletes them unread.",
        reports: "A group without members, for which ten records wait, the oldest for a minute. It is only a hint, \
                  since a job may run each night. Klamm only.",
        cause: Some(Component::Groups.rank(220)),
        alerts: &[],
        check: abandoned_group,
    },
];

fn is_overdue(transaction: &Transaction) -> bool {
    transaction.age >= WAIT_OF_WARNING
}

fn open_transaction(check: &mut Check<'_>) {
    let state = check.state;
    state.transactions_missing.iter().for_each(|reason| check.skip(reason));
    check.needs_leaders_of("__transaction_state");

    for transaction in state.transactions.iter().filter(|one| is_overdue(one)) {
        let Transaction { id, age, timeout, partitions } = transaction;
        let partitions = names(partitions.iter());
        let sentence =
            format!("The transaction of {id} has been open for {}, and holds back {partitions}.", time(*age));
        check.fault(Warning, sentence, [format!("{id} stays open")]);

        let evidence =
            format!("It has been open for {} of at most {}, in {partitions}.", time(*age), time(*timeout));
        let change = format!(
            "Look at its producer. If that hangs or has ended: `klamm transactions abort {}`.",
            argument(id, "ID")
        );
        check.report(Warning, Subject::Transaction(id.clone()), evidence, change);
    }
}

fn blocked_group(check: &mut Check<'_>) {
    let transactions = &check.state.transactions;
    let holder = |name: &PartitionName| {
        transactions.iter().filter(|one| one.partitions.contains(name)).max_by_key(|one| one.age)
    };

    let is_late =
        |one: &Standstill| one.duration >= WAIT_OF_WARNING || holder(&one.partition).is_some_and(is_overdue);

    for (id, _, trend) in trends(check) {
        let blocked: Vec<_> =
            trend.blocked.iter().filter(|one| one.duration >= INTERVAL_MIN || is_late(one)).collect();
        if blocked.is_empty() {
            continue;
        }

        let severity = if trend.blocked.iter().any(is_late) { Warning } else { Hint };
        fault(check, severity, id, "waits behind an open transaction");

        let holder = blocked.iter().filter_map(|one| holder(&one.partition)).max_by_key(|one| one.age);
        if holder.is_none() {
            // The user may not describe it, or its coordinator has forgotten it.
            note_doubt(check, id, "it waits behind an open transaction");
        }

        let held: i64 = blocked.iter().map(|one| one.records).sum();
        let partitions = names(blocked.iter().map(|one| &one.partition));
        let cause =
            holder.map_or("an open transaction".to_owned(), |one| format!("the transaction of {}", one.id));
        let evidence = format!("{held} records wait behind {cause}, in {partitions}.");
        let change = "Find the producer with `klamm transactions list --open`.";
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

/// A consumer that begins at the end of an idle partition has nothing to commit. So only records that arrive while it
/// has the partition prove a fault.
fn uncommitted_group(check: &mut Check<'_>) {
    for (id, group, trend) in trends_over_time(check) {
        if is_console_consumer(id) {
            continue;
        }

        let overdue = trend.uncommitted.iter().filter(|one| one.duration >= WAIT_OF_WARNING);
        let arrived: i64 = overdue.clone().map(|one| one.records).sum();
        let records: i64 = group.uncommitted.values().map(|offsets| offsets.end - offsets.start).sum();
        let has_only_unread = group.state == "Stable" && group.progress.is_empty() && records >= LAG_MIN;

        let (severity, evidence) = if arrived >= LAG_MIN {
            let partitions = names(overdue.map(|one| &one.partition));
            (Warning, format!("It has no offset for {partitions}, where {arrived} new records have arrived."))
        } else if !has_only_unread || has_sink_tasks(group) {
            continue;
        } else if trend.observed < INTERVAL_MIN {
            note_doubt(check, id, "it has never committed");
            continue;
        } else {
            (
                Hint,
                format!("It has no offset for {}, with {records} records.", names(group.uncommitted.keys())),
            )
        };

        fault(check, severity, id, "has never committed, while records arrive");
        let change = remedy_for_standstill(id, group);
        check.report(severity, Subject::Group(id.clone()), evidence, change);
    }
}

/// Nothing tells a crashed application from one that runs each night, so this is no fault.
fn abandoned_group(check: &mut Check<'_>) {
    for (id, group) in groups(check).filter(|(_, group)| group.state == "Empty") {
        if group.trend.as_ref().is_some_and(|trend| trend.is_active || !trend.crash_loops.is_empty()) {
            continue;
        }

        // Consumers that choose their partitions themselves commit without being members.
        let before = check.earlier.and_then(|earlier| earlier.groups.get(id));
        let has_moved = |(name, now): (&PartitionName, &Progress)| {
            before
                .and_then(|before| before.progress.get(name))
                .is_some_and(|one| one.committed != now.committed)
        };
        let lag: i64 = group.progress.values().map(|progress| progress.lag).sum();
        let wait = group.progress.values().filter_map(|progress| progress.age).max().unwrap_or_default();
        if lag < LAG_MIN || wait < WAIT_OF_WARNING || group.progress.iter().any(has_moved) {
            continue;
        }

        let (cause, change) = why_empty(&check.state.connect, id);
        check.signs.remark.get_or_insert_with(|| format!("{cause}, and records wait for it."));

        let evidence = format!("{lag} records wait, the oldest for at least {}.", time(wait));
        check.report(Hint, Subject::Group(id.clone()), evidence, change);
    }
}

/// Returns the cause and the remedy. The group of a sink has its offsets, so nobody is told to delete it.
fn why_empty(connect: &Connect, id: &str) -> (String, String) {
    let Some((name, sink)) = sink_of(id).and_then(|name| connect.connectors.get_key_value(name)) else {
        let delete = format!("klamm groups delete {}", argument(id, "GROUP"));
        let change = match sink_of(id).filter(|_| !connect.has_worker) {
            Some(name) => {
                format!("Check the connector {name}, with --connect. Only if it was deleted: `{delete}`.")
            }
            None => format!("Start its consumers. If it is not used any more: `{delete}`."),
        };
        return (format!("Group {id} has no consumers"), change);
    };

    let (state, change) = match sink.activity {
        Activity::Paused => ("is paused", "Resume"),
        Activity::Stopped => ("is stopped", "Resume"),
        _ => ("does not read", "Look at the tasks of"),
    };
    (format!("Connector {name} {state}"), format!("{change} the connector {name}."))
}
