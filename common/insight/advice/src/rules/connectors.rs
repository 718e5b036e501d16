//! Rules about the workers of Kafka Connect, their connectors, and the tables that those write.

use super::{Check, Rule, groups::WAIT_OF_WARNING};
use crate::{
    Activity, Alert, Component, Connector, Group, LAG_MIN, Losses, Notice, Severity::Warning, Subject,
    connect::describe_misfits,
};

const AFTER_MISFITS: &str = "`klamm doctor` and the console show the fields, the cause and the remedy. \
                             `klamm connect accept NAME` clears the alert.";
const AFTER_NOTICE: &str = "`klamm doctor` and the console show the problem and its remedy.";

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "worker-down",
        title: "A worker of Kafka Connect does not answer",
        effect: "If it has stopped, its connectors and tables get no further.",
        reports: "A worker of `--connect`, of `klamm up` or of the operator that does not answer, and a native \
                  worker that is cut off from its group.",
        cause: Some(Component::Connectors.rank(140)),
        alerts: &[Alert {
            name: "WorkerDown",
            severity: Warning,
            minutes: 5,
            // A worker cannot report its own end. The second part is the operator's report about Java workers.
            query: Some(
                "(up == 0 and on (job) last_over_time(klamm_worker_tasks[1d])) \
                 or klamm_health{check=\"worker-down\",severity=\"warning\"} == 1",
            ),
            runbook: "Read the worker's last log, and on Kubernetes `status.connect` of the Cluster. If the worker \
                      runs, check the network path to it.",
        }],
        check: worker_down,
    },
    Rule {
        name: "connector-failing",
        title: "A connector makes no progress",
        effect: "Its records wait, in the topic or in the other system, until retention deletes them.",
        reports: "A connector or a task that has failed, or that retries in the native worker.",
        cause: Some(Component::Connectors.rank(150)),
        alerts: &[Alert {
            name: "ConnectorFailing",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: "`klamm doctor` and the console show the error. Remove its cause, and restart the connector if \
                      it has failed.",
        }],
        check: |check| failing(check, false),
    },
    Rule {
        name: "table-failing",
        title: "A table gets no new rows",
        effect: "Queries see old data. Records that retention deletes meanwhile never reach the table.",
        reports: "A failed or retrying connector of a [table](../guides/tables.md). A running table whose commit is a \
                  minute late makes `tables` unknown.",
        cause: Some(Component::Tables.rank(160)),
        alerts: &[Alert {
            name: "TableFailing",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: "`klamm doctor` and the console show the error. Remove its cause before retention deletes the \
                      records.",
        }],
        check: |check| failing(check, true),
    },
    Rule {
        name: "connector-dropping-records",
        title: "A connector drops records",
        effect: "They are missing in its destination, and the connector does not read them again.",
        reports: "A task of the native worker that has rejected 10 % of its recent records (at least 3) or the last \
                  10 in a row, or that has lost unread records to retention: \
                  [dropped records](../guides/native-worker.md#dropped-records).",
        cause: Some(Component::Connectors.rank(162)),
        alerts: &[Alert {
            name: "ConnectorDroppingRecords",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: "`klamm doctor` and the console show the cause. Correct it, then replay the dead-letter queue \
                      or rewind the connector's offsets. After a loss to retention, raise the retention. A restart \
                      of the task clears the alert.",
        }],
        check: |check| dropping(check, false),
    },
    Rule {
        name: "table-dropping-records",
        title: "A table drops records",
        effect: "Queries miss these rows.",
        reports: "Like `connector-dropping-records`, for a [table](../guides/tables.md). Records in its `_errors` \
                  table count as rejected.",
        cause: Some(Component::Tables.rank(164)),
        alerts: &[Alert {
            name: "TableDroppingRecords",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: "The `_errors` table has each rejected record with its cause. Correct that, and \
                      [replay them](../guides/tables.md#replay-rejected-records). After a loss to retention, raise \
                      the retention. A restart of the task clears the alert.",
        }],
        check: |check| dropping(check, true),
    },
    Rule {
        name: "connector-changing-values",
        title: "A connector changes values",
        effect: "The records arrive, but some of their values differ from the source.",
        reports: "A task of the native worker that has set a value aside, rounded it or replaced it: \
                  [changed values](../guides/native-worker.md#changed-values-and-notices).",
        cause: Some(Component::Connectors.rank(165)),
        alerts: &[Alert {
            name: "ConnectorChangingValues",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: AFTER_MISFITS,
        }],
        check: |check| changing(check, false),
    },
    Rule {
        name: "table-changing-values",
        title: "Values do not fit the columns of a table",
        effect: "Sums and filters on these columns give wrong results.",
        reports: "Like `connector-changing-values`, for a [table](../guides/tables.md).",
        cause: Some(Component::Tables.rank(166)),
        alerts: &[Alert {
            name: "TableChangingValues",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: AFTER_MISFITS,
        }],
        check: |check| changing(check, true),
    },
    Rule {
        name: "connector-needs-attention",
        title: "A connector needs attention",
        effect: "It keeps running, but its destination can differ from its source.",
        reports: "A task of the native worker with a [notice](../guides/native-worker.md#changed-values-and-notices), \
                  such as a sink whose topic has lost records that it had read.",
        cause: Some(Component::Connectors.rank(167)),
        alerts: &[Alert {
            name: "ConnectorNeedsAttention",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: AFTER_NOTICE,
        }],
        check: |check| noticing(check, false),
    },
    Rule {
        name: "table-needs-attention",
        title: "A table needs attention",
        effect: "It keeps running, but its rows or files may not be what you expect.",
        reports: "Like `connector-needs-attention`, for a [table](../guides/tables.md).",
        cause: Some(Component::Tables.rank(168)),
        alerts: &[Alert {
            name: "TableNeedsAttention",
            severity: Warning,
            minutes: 5,
            query: None,
            runbook: AFTER_NOTICE,
        }],
        check: |check| noticing(check, true),
    },
];

/// Returns the name of the sink for which Kafka Connect uses this group.
pub(super) fn sink_of(group: &str) -> Option<&str> {
    group.strip_prefix("connect-")
}

fn worker_down(check: &mut Check<'_>) {
    for error in &check.state.connect.silent_workers {
        let sentence = format!("A worker of Kafka Connect does not answer: {error}.");
        check.fault(Warning, sentence, ["a worker does not answer".to_owned()]);

        let change =
            "Start it; its log says why it stopped. If it runs, check the network path and --connect.";
        check.report(Warning, Subject::Cluster, format!("The request failed: {error}."), change);
    }
}

fn failing(check: &mut Check<'_>, of_tables: bool) {
    let connect = &check.state.connect;
    note_unseen(check);

    let own: Vec<_> = connect.connectors.iter().filter(|(_, one)| one.is_table == of_tables).collect();
    if own.is_empty() {
        check.unused(if connect.has_worker { "there are none" } else { "no worker is known" });
    }

    for (name, connector) in own {
        let title = title(name, connector);
        let (state, change) = match connector.activity {
            Activity::Failed => ("has failed", "Remove the cause, and restart the connector."),
            Activity::Retrying => ("makes no progress", "Remove the cause. The connector keeps trying."),
            Activity::Starting => {
                check.doubt(format!("{title} does not run yet."));
                continue;
            }
            Activity::Running if is_late(check, name, connector) => {
                check.doubt(format!("{title} may stand still: its commit is more than a minute late."));
                continue;
            }
            Activity::Running | Activity::Paused | Activity::Stopped => continue,
        };

        let error = connector.error.as_ref().map(|error| format!(": {}", error.trim_end_matches('.')));
        let sentence = format!("{title} {state}{}.", error.unwrap_or_default());
        check.fault(Warning, sentence.clone(), [format!("{name} {state}")]);
        check.report(Warning, Subject::Connector(name.clone()), sentence, change);
    }
}

fn title(name: &str, connector: &Connector) -> String {
    if connector.is_table { format!("The table of connector {name}") } else { format!("Connector {name}") }
}

/// Each task is judged alone. So busy tasks cannot hide one that drops all, and a worker that runs only some of them
/// agrees with the doctor.
fn dropping(check: &mut Check<'_>, of_tables: bool) {
    let connectors = &check.state.connect.connectors;
    note_unseen(check);

    let after_rejection = if of_tables {
        "Correct the cause, which the _errors table has for each record, and replay these records."
    } else {
        "Correct the cause, which `klamm connect status` shows. Then replay the dead-letter queue, or rewind the \
         connector's offsets."
    };
    let after_retention = "Raise the topic's retention, and load the missing records from their origin.";

    for (name, connector) in connectors.iter().filter(|(_, one)| one.is_table == of_tables) {
        let title = title(name, connector);
        let tasks = || connector.losses.iter();
        let faults = [
            (tasks().find_map(Losses::rejection_fault), "rejects records", after_rejection),
            (tasks().find_map(Losses::retention_fault), "has lost records to retention", after_retention),
        ];

        for (evidence, problem, remedy) in faults {
            let Some(evidence) = evidence else { continue };
            let sentence = format!("{title} drops records: {evidence}.");
            check.fault(Warning, sentence.clone(), [format!("{name} {problem}")]);

            let change = format!("{remedy} A restart of the task clears this check.");
            check.report(Warning, Subject::Connector(name.clone()), sentence, change);
        }

        if tasks().any(|task| task.rejected > 0 && task.delivered == 0) {
            check.doubt(format!("{title} has a task that has rejected each record so far."));
        }
    }
}

fn changing(check: &mut Check<'_>, of_tables: bool) {
    report_notices(check, of_tables, "changes values", |tasks| {
        let mut notices = describe_misfits(tasks);
        for notice in &mut notices {
            notice.remedy += " `klamm connect accept NAME` clears this check.";
        }
        notices
    });
}

fn noticing(check: &mut Check<'_>, of_tables: bool) {
    report_notices(check, of_tables, "needs attention", |tasks| {
        let mut notices: Vec<_> = tasks.iter().flat_map(|task| task.notices.clone()).collect();
        notices.sort_by(|one, other| one.problem.cmp(&other.problem));
        notices.dedup();
        notices
    });
}

/// Each notice is a finding. The summary has only the first of a connector.
fn report_notices(check: &mut Check<'_>, of_tables: bool, state: &str, find: fn(&[Losses]) -> Vec<Notice>) {
    let connectors = &check.state.connect.connectors;
    note_unseen(check);

    for (name, connector) in connectors.iter().filter(|(_, one)| one.is_table == of_tables) {
        for (index, Notice { problem, remedy }) in find(&connector.losses).into_iter().enumerate() {
            let sentence = format!("{} {state}: {problem}.", title(name, connector));
            if index == 0 {
                check.fault(Warning, sentence.clone(), [format!("{name} {state}")]);
            }
            check.report(Warning, Subject::Connector(name.clone()), sentence, remedy);
        }
    }
}

/// A worker gives a task a cause when a call fails or hangs. This finds a table that stands still without one, such as
/// one whose task has ended with its worker. It proves nothing, because a table that catches up has old records too.
fn is_late(check: &Check<'_>, name: &str, connector: &Connector) -> bool {
    let id = format!("connect-{name}");
    let (Some(interval), Some(group)) = (connector.commit_interval, check.state.groups.get(&id)) else {
        return false;
    };

    let before = check.earlier.and_then(|earlier| earlier.groups.get(&id));
    let has_committed = group.progress.iter().any(|(partition, now)| {
        before
            .and_then(|before| before.progress.get(partition))
            .is_some_and(|one| one.committed != now.committed)
    });

    // The group keeps the offsets of a topic that the connector has had before.
    let own = group.progress.iter().filter(|((topic, _), _)| connector.topics.contains(topic));
    let oldest = own.filter_map(|(_, progress)| progress.age).max();
    !has_committed && oldest.is_some_and(|age| age > interval.saturating_add(WAIT_OF_WARNING))
}

/// Kafka Connect and the native worker give their consumers this client id. A group's name proves nothing.
fn has_sink_tasks(group: &Group) -> bool {
    group.members.iter().any(|member| member.client_id.starts_with("connector-consumer-"))
}

/// A sink has a group, so the brokers show that it runs even if its worker is not known.
fn note_unseen(check: &mut Check<'_>) {
    let state = check.state;
    if let Some(reason) = &state.connect.hidden {
        check.skip(reason);
    }
    if !state.connect.silent_workers.is_empty() {
        check.skip("a worker of Kafka Connect does not answer");
    }

    // A task that fails leaves its group. Only a worker can tell that from a connector that was deleted.
    let may_have_failed = |group: &Group| {
        let records_wait = group.progress.values().any(|one| one.lag >= LAG_MIN);
        records_wait && group.members.is_empty() && !state.connect.has_worker
    };

    let groups = state.groups.iter().filter(|(_, group)| has_sink_tasks(group) || may_have_failed(group));
    let mut sinks = groups.filter_map(|(id, _)| sink_of(id));
    if let Some(sink) = sinks.find(|sink| !state.connect.connectors.contains_key(*sink)) {
        check.skip(&format!("the worker of connector {sink} is not known (--connect names it)"));
    }
}
