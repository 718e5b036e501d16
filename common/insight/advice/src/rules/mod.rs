//! Runs the rules. Each area has a file with its table. `docs/guides/doctor.md` lists their thresholds.

mod clients;
mod cluster;
mod groups;
mod machine;
#[cfg(test)]
mod tests;
mod topics;

use crate::{Advice, Area, Broker, Finding, Seen, Severity, Skipped, State, Subject};
use std::time::Duration;

/// Two states must be this far apart. Consumers commit every five seconds by default, and one that works must be seen
/// to commit.
pub const INTERVAL_MIN: Duration = Duration::from_secs(6);

/// A rule reports this many subjects, and the number of the others.
const FINDINGS_MAX: usize = 10;

const AREAS: [(Area, &[Rule]); 5] = [
    (Area::Machine, machine::RULES),
    (Area::Cluster, cluster::RULES),
    (Area::Topics, topics::RULES),
    (Area::Clients, clients::RULES),
    (Area::Groups, groups::RULES),
];

struct Rule {
    name: &'static str,
    title: &'static str,
    effect: &'static str,
    check: fn(&mut Check<'_>),
}

/// One run of a rule.
struct Check<'a> {
    state: &'a State,
    earlier: Option<&'a State>,
    rule: &'static Rule,
    area: Area,
    findings: Vec<Finding>,
    skipped: Option<String>,
}

/// Returns the names of all rules.
pub fn rule_names() -> impl Iterator<Item = &'static str> {
    AREAS.into_iter().flat_map(|(_, rules)| rules).map(|rule| rule.name)
}

/// Applies all rules. Those about changes need an `earlier` state of the same user, [`INTERVAL_MIN`] before `state`.
#[must_use]
pub fn advise(state: &State, earlier: Option<&State>) -> Advice {
    let earlier = earlier.filter(|earlier| state.began.saturating_sub(earlier.ended) >= INTERVAL_MIN);
    let mut advice = Advice::default();
    for (area, rules) in AREAS {
        for rule in rules {
            let mut check = Check { state, earlier, rule, area, findings: Vec::new(), skipped: None };
            (rule.check)(&mut check);
            match check.skipped {
                Some(reason) => advice.skipped.push(Skipped { rule: rule.name, reason }),
                None if check.findings.is_empty() => advice.passed.push(rule.name),
                None => {}
            }
            advice.findings.extend(shortened(check.findings));
        }
    }
    advice.findings.sort_by_key(|finding| finding.severity);
    advice
}

fn shortened(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| finding.severity);
    let others = findings.len().saturating_sub(FINDINGS_MAX);
    if others > 1 {
        findings.truncate(FINDINGS_MAX + 1);
        let last = &mut findings[FINDINGS_MAX];
        last.evidence =
            format!("There are {others} more findings of this rule; the next is for {}.", last.subject);
        last.change = format!("Make the changes for the first {FINDINGS_MAX}, and look again.");
        last.subject = Subject::Cluster;
    }
    findings
}

impl<'a> Check<'a> {
    fn report(&mut self, severity: Severity, subject: Subject, evidence: String, change: impl Into<String>) {
        let Rule { name: rule, title, effect, .. } = *self.rule;
        let (area, change) = (self.area, change.into());
        self.findings.push(Finding { rule, severity, area, subject, title, evidence, effect, change });
    }

    /// Notes that evidence is missing. The first reason counts.
    fn skip(&mut self, reason: &str) {
        self.skipped.get_or_insert_with(|| reason.to_owned());
    }

    fn seen<T>(&mut self, part: &'a Seen<T>) -> Option<&'a T> {
        part.as_ref().inspect_err(|reason| self.skip(reason)).ok()
    }

    /// Returns a part of each broker that has it.
    fn of_brokers<T>(&mut self, part: fn(&Broker) -> &Seen<T>) -> Vec<(i32, &'a T)> {
        let brokers = self.state.brokers.iter();
        brokers.filter_map(|(id, broker)| Some((*id, self.seen(part(broker))?))).collect()
    }

    /// Returns the earlier state, and the least time that has passed since.
    fn earlier(&mut self) -> Option<(&'a State, Duration)> {
        if self.earlier.is_none() {
            self.skip(&format!("an observation of at least {} s is needed", INTERVAL_MIN.as_secs()));
        }
        self.earlier.map(|earlier| (earlier, self.state.began.saturating_sub(earlier.ended)))
    }
}
