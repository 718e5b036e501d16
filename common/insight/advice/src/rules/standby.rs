//! The rule about a standby cluster.

use super::{Check, Rule};
use crate::{
    Alert, Component,
    Severity::{Hint, Warning},
    Subject,
    text::{capital, time},
};
use klamm_evidence::{Standby, StandbyRole};
use std::time::Duration;

pub(super) const RULES: &[Rule] = &[Rule {
    name: "standby-incomplete",
    title: "The standby lacks something of its source",
    effect: "A failover would lose more than the last seconds, or clients would not work as they did.",
    reports: "A [standby](../guides/standby.md) whose source cannot be read, a stopped partition, an RPO or group \
              offsets older than two minutes, and a promoted topic that still has clients in the source. Skipped \
              settings and different access are hints. Klamm only.",
    cause: Some(Component::Backup.rank(128)),
    alerts: &[Alert {
        name: "StandbyIncomplete",
        severity: Warning,
        minutes: 3,
        query: None,
        runbook: "`klamm standby status` names each cause with its remedy.",
    }],
    check: incomplete,
}];

const AGE_MAX: Duration = Duration::from_secs(120);

fn incomplete(check: &mut Check<'_>) {
    // All brokers have it from the active controller, and one that is cut off has an old one.
    let all = check.evidence().into_iter().filter_map(|(_, evidence)| evidence.standby.as_deref());
    let Some(status) = all.min_by_key(|status| status.rpo_millis.unwrap_or(u64::MAX)) else { return };

    if let Some(first) = status.problems.first() {
        let problems = status.problems.iter().map(|problem| problem.text.clone());
        check.fault(Warning, format!("{}.", sentence(&first.text)), problems);
    }
    for problem in &status.problems {
        check.report(
            Warning,
            Subject::Cluster,
            format!("{}.", sentence(&problem.text)),
            problem.remedy.as_str(),
        );
    }
    if status.role == StandbyRole::Standby && status.problems.is_empty() {
        report_ages(check, status);
    }

    for (what, list, change) in [
        ("Settings are not copied", &status.skipped_settings, "Set what you need on this cluster."),
        ("The standby differs from its source", &status.differences, "`klamm standby status` shows all."),
        (
            "Access was changed here",
            &status.own_access,
            "Make these changes in the source too, or undo them.",
        ),
        ("The standby notes", &status.notes, "`klamm standby status` shows all notes."),
    ] {
        if !list.is_empty() {
            check.report(Hint, Subject::Cluster, format!("{what}: {}.", list.join("; ")), change);
        }
    }
}

/// The name of a topic keeps its case.
fn sentence(text: &str) -> String {
    if ["the ", "this ", "all "].iter().any(|word| text.starts_with(word)) {
        capital(text)
    } else {
        text.to_owned()
    }
}

fn report_ages(check: &mut Check<'_>, status: &Standby) {
    let overdue = |millis: Option<u64>| millis.map(Duration::from_millis).filter(|age| *age > AGE_MAX);
    let change = "`klamm standby status` shows the topics. Check the link to the source, the source's quotas and \
                  klamm.standby.throttled.rate.";

    if let Some(age) = overdue(status.rpo_millis) {
        check.fail(Warning, format!("the standby is {} behind its source", time(age)));
        check.report(
            Warning,
            Subject::Cluster,
            format!("The standby is {} behind its source.", time(age)),
            change,
        );
    } else if status.rpo_millis.is_none() && status.lag_records > 0 {
        let evidence =
            format!("The standby has not caught up yet, and lacks {} records.", status.lag_records);
        check.report(Hint, Subject::Cluster, evidence, "Wait for the first copy.");
    } else if let Some(age) = overdue(status.offsets_age_millis) {
        check.fail(Warning, format!("the group offsets of the standby are {} old", time(age)));
        check.report(Warning, Subject::Cluster, format!("The group offsets are {} old.", time(age)), change);
    }
}
