//! Runs the rules. Each area has a file with its table.

mod access;
mod backup;
mod bucket_repairs;
mod clients;
mod cluster;
mod connectors;
mod cross_zone;
mod data;
mod demotion;
mod disk_remedy;
mod group_causes;
mod groups;
mod load;
mod machine;
mod offsets;
mod open_workers;
#[cfg(test)]
mod outage_tests;
mod probes;
#[cfg(test)]
mod producer_tests;
mod producers;
mod quorum;
#[cfg(test)]
mod rack_tests;
mod racks;
mod refusals;
mod restore;
mod standby;
#[cfg(test)]
mod tests;
mod topics;
mod transactions;
#[cfg(test)]
mod vitals_tests;
mod waits;

use crate::{
    Advice, Area, Broker, Cause, FailingTopic, Finding, Health, NO_EVIDENCE, Outcome, Rule, Seen, Severity,
    Skipped, State, Subject, health::Signs, text::capital,
};
use klamm_evidence::{Coordinators, Evidence, Vitals};
use std::time::Duration;

/// Two states must be this far apart. Consumers commit every five seconds by default, and one that works must be seen
/// to commit.
pub const INTERVAL_MIN: Duration = Duration::from_secs(6);

/// A rule reports this many subjects, and the number of the others.
const FINDINGS_MAX: usize = 10;

/// It limits the metric series and the alerts of one rule.
const GROUPS_MAX: usize = 100;

/// The same for the pairs of topic and cause.
const TOPICS_MAX: usize = 100;

const AREAS: &[(Area, &[Rule])] = &[
    (Area::Machine, machine::RULES),
    (Area::Machine, demotion::RULES),
    (Area::Machine, probes::RULES),
    (Area::Machine, data::RULES),
    (Area::Machine, load::RULES),
    (Area::Cluster, quorum::RULES),
    (Area::Cluster, cluster::RULES),
    (Area::Cluster, backup::RULES),
    (Area::Cluster, bucket_repairs::RULES),
    (Area::Cluster, standby::RULES),
    (Area::Cluster, racks::RULES),
    (Area::Cluster, access::RULES),
    (Area::Topics, topics::RULES),
    (Area::Clients, producers::RULES),
    (Area::Clients, clients::RULES),
    (Area::Groups, offsets::RULES),
    (Area::Groups, groups::RULES),
    (Area::Groups, transactions::RULES),
    (Area::Groups, waits::RULES),
    (Area::Connectors, connectors::RULES),
    (Area::Connectors, open_workers::RULES),
];

/// One run of a rule.
pub(crate) struct Check<'a> {
    state: &'a State,
    earlier: Option<&'a State>,
    rule: &'static Rule,
    area: Area,
    /// That of the rule, unless the rule finds a lesser fault of another component.
    cause: Option<Cause>,
    findings: Vec<Finding>,
    skipped: Option<String>,
    signs: Signs,
}

/// Returns the whole catalogue.
pub fn rules() -> impl Iterator<Item = (Area, &'static Rule)> {
    AREAS.iter().flat_map(|(area, rules)| rules.iter().map(|rule| (*area, rule)))
}

/// Returns the names of all rules.
pub fn rule_names() -> impl Iterator<Item = &'static str> {
    rules().map(|(_, rule)| rule.name)
}

/// Applies all rules. Those about changes need an `earlier` state of the same user, [`INTERVAL_MIN`] before `state`.
#[must_use]
pub fn advise(state: &State, earlier: Option<&State>) -> Advice {
    let earlier = earlier.filter(|earlier| state.began.saturating_sub(earlier.ended) >= INTERVAL_MIN);
    apply(rules(), state, earlier)
}

/// Applies the rules that have an alert, in the areas that a running process knows about.
#[must_use]
pub fn monitor(state: &State, is_known: impl Fn(Area) -> bool) -> Advice {
    apply(rules().filter(|(area, rule)| is_known(*area) && !rule.alerts.is_empty()), state, None)
}

fn apply(
    rules: impl Iterator<Item = (Area, &'static Rule)>,
    state: &State,
    earlier: Option<&State>,
) -> Advice {
    let mut advice = Advice::default();
    let mut causes = Vec::new();
    let mut findings = Vec::new();

    for (area, rule) in rules {
        let mut check = Check {
            state,
            earlier,
            rule,
            area,
            cause: rule.cause,
            findings: Vec::new(),
            skipped: None,
            signs: Signs::default(),
        };
        (rule.check)(&mut check);

        advice.outcomes.push((rule.name, check.outcome()));
        advice.failing_groups.extend(check.signs.groups.drain(..).take(GROUPS_MAX).map(|id| (rule.name, id)));
        check.signs.topics.sort();
        advice.failing_topics.extend(check.signs.topics.drain(..).take(TOPICS_MAX));
        match check.skipped {
            Some(reason) => advice.skipped.push(Skipped { rule: rule.name, reason }),
            None if check.findings.is_empty() => advice.passed.push(rule.name),
            None => {}
        }

        let rank =
            check.cause.filter(|_| check.signs.severity.is_some()).map_or(u16::MAX, |cause| cause.rank);
        findings.extend(shortened(check.findings).into_iter().map(|finding| (rank, finding)));
        causes.extend(check.cause.map(|cause| (cause, check.signs)));
    }

    causes.sort_by_key(|(cause, _)| cause.rank);
    advice.health = Health::of(&causes);

    findings.sort_by_key(|(rank, finding)| (*rank, finding.severity));
    advice.findings = findings.into_iter().map(|(_, finding)| finding).collect();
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
    /// A rule that is part of the status fails with a fault. Any other fails with a finding that is more than a hint.
    fn outcome(&self) -> Outcome {
        let severity = match self.rule.cause {
            Some(_) => self.signs.severity,
            None => self.findings.iter().map(|finding| finding.severity).min(),
        };

        match severity {
            Some(Severity::Critical) => Outcome::Critical,
            Some(Severity::Warning) => Outcome::Warning,
            _ if self.signs.missing.is_some() || self.signs.doubt.is_some() => Outcome::Unknown,
            _ => Outcome::Passed,
        }
    }

    fn report(&mut self, severity: Severity, subject: Subject, evidence: String, change: impl Into<String>) {
        let Rule { name: rule, title, effect, .. } = *self.rule;
        let (area, change) = (self.area, change.into());
        self.findings.push(Finding { rule, severity, area, subject, title, evidence, effect, change });
    }

    /// Notes a fault for the health, with its sentence in the summary and the things that are wrong.
    fn fault(&mut self, severity: Severity, sentence: String, problems: impl IntoIterator<Item = String>) {
        self.signs.sentences.push(sentence);
        self.effect(severity, problems);
    }

    /// Like [`Check::fault`], for a problem that is its own sentence.
    fn fail(&mut self, severity: Severity, problem: String) {
        self.fault(severity, format!("{}.", capital(&problem)), [problem]);
    }

    /// Like [`Check::fault`], for one that the sentence of its cause already tells.
    fn effect(&mut self, severity: Severity, problems: impl IntoIterator<Item = String>) {
        self.signs.severity = Some(self.signs.severity.map_or(severity, |other| other.min(severity)));
        self.signs.problems.extend(problems);
    }

    /// Gives the alert of a fault its labels.
    fn fail_topic(&mut self, severity: Severity, subject: &Subject, topic: &str, cause: &'static str) {
        let topics = &mut self.signs.topics;
        if !topics.iter().any(|one| (one.severity, one.cause) == (severity, cause) && one.topic == topic) {
            let subject = subject.clone();
            topics.push(FailingTopic {
                check: self.rule.name,
                severity,
                topic: topic.to_owned(),
                cause,
                subject,
            });
        }
    }

    fn doubt(&mut self, sentence: String) {
        self.signs.doubt.get_or_insert(sentence);
    }

    fn unused(&mut self, reason: &str) {
        self.signs.unused = Some(reason.to_owned());
    }

    /// Notes that evidence is missing, so that the health is unknown too. The first reason counts.
    fn skip(&mut self, reason: &str) {
        self.signs.missing.get_or_insert_with(|| reason.to_owned());
        self.skip_advice(reason);
    }

    /// Like [`Check::skip`], for evidence without which the health can still be judged.
    fn skip_advice(&mut self, reason: &str) {
        self.skipped.get_or_insert_with(|| reason.to_owned());
    }

    fn needs_current_metadata(&mut self) {
        if self.state.is_stale() {
            self.skip("no controller answers, so the metadata may be out of date");
        }
    }

    /// No broker lists what a coordinator without a leader has stored.
    fn needs_leaders_of(&mut self, topic: &str) {
        let mut partitions = self.state.topics.get(topic).into_iter().flat_map(|one| one.partitions.values());
        if partitions.any(|partition| partition.leader.is_none()) {
            self.skip(&format!("partitions of {topic} have no leader"));
        }
    }

    fn seen<T>(&mut self, part: &'a Seen<T>) -> Option<&'a T> {
        part.as_ref().inspect_err(|reason| self.skip(reason)).ok()
    }

    /// Returns a part of each broker that has it.
    fn of_brokers<T>(&mut self, part: fn(&Broker) -> &Seen<T>) -> Vec<(i32, &'a T)> {
        let brokers = self.state.observed_brokers();
        brokers.filter_map(|(id, broker)| Some((*id, self.seen(part(broker))?))).collect()
    }

    /// The health of Apache Kafka and of older versions is judged without what they cannot report.
    fn skip_unsupported(&mut self) {
        self.skip_advice(NO_EVIDENCE);
        self.unused(NO_EVIDENCE);
    }

    fn evidence(&mut self) -> Vec<(i32, &'a Evidence)> {
        let mut all = Vec::new();
        for (id, broker) in self.state.observed_brokers() {
            match &broker.evidence {
                Ok(evidence) => all.push((*id, evidence)),
                Err(reason) if reason == NO_EVIDENCE => self.skip_unsupported(),
                Err(reason) => self.skip(reason),
            }
        }
        all
    }

    fn vitals(&mut self) -> Vec<(i32, &'a Vitals)> {
        let mut all = Vec::new();
        for (id, evidence) in self.evidence() {
            match evidence.vitals.as_deref() {
                Some(vitals) if vitals.is_off => {
                    self.skip(&format!("broker {id} has klamm.health.interval.ms=0"))
                }
                Some(vitals) => all.push((id, vitals)),
                None => self.skip_unsupported(),
            }
        }
        all
    }

    /// Returns the brokers at which a number has reached `least`.
    fn counts(&mut self, least: u64, number: fn(&Vitals) -> u64) -> Vec<(i32, usize)> {
        let reached = self.vitals().into_iter().filter(|(_, vitals)| number(vitals) >= least);
        reached.map(|(id, vitals)| (id, number(vitals) as usize)).collect()
    }

    fn coordinators(&mut self) -> Vec<(i32, Coordinators)> {
        let mut all = Vec::new();
        for (id, vitals) in self.vitals() {
            match vitals.coordinators {
                Some(coordinators) => all.push((id, coordinators)),
                None => self.skip(&format!("the coordinators of broker {id} do not respond")),
            }
        }
        all
    }

    /// Returns the earlier state, and the least time that has passed since.
    fn earlier(&mut self) -> Option<(&'a State, Duration)> {
        if self.earlier.is_none() {
            self.skip_advice(&format!("an observation of at least {} s is needed", INTERVAL_MIN.as_secs()));
        }
        self.earlier.map(|earlier| (earlier, self.state.began.saturating_sub(earlier.ended)))
    }
}
