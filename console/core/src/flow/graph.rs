//! Builds the graph from what one user has observed. The brokers have left out what that user may not describe, and a
//! link exists only to a topic that is left, so the names in a connector's settings reveal nothing more.

use super::{Figures, Graph, Kind, Level, Mark, Node};
use crate::amount::Amount;
use klamm_advice::{
    Activity, Advice, Condition, Connector, Group, INTERVAL_MIN, PartitionName, Rates, Severity, State,
    Subject, Topic, is_internal,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Rules of the doctor about groups, with their marks.
const GROUP_MARKS: [(&str, &str); 11] = [
    ("expiring-records", "Records expire"),
    ("lag-limit", "Over its limit"),
    ("blocked-group", "Behind a transaction"),
    ("crash-looping-group", "Crash loop"),
    ("rebalancing", "Rebalancing"),
    ("uncommitted-group", "Never committed"),
    ("stalled-group", "Does not commit"),
    ("growing-lag", "Falls behind"),
    ("lost-records", "Lost records"),
    ("discarded-records", "Discarded records"),
    ("offset-beyond-end", "Beyond the log end"),
];

/// A group whose records have waited this long is behind, even if one look cannot tell why.
const BEHIND: Duration = Duration::from_secs(60);

impl Graph {
    /// `earlier` has states of the same user, the oldest first. Without one all rates are unknown.
    pub fn of(state: &State, earlier: &[&State], advice: &Advice) -> Self {
        let rates =
            earlier.first().map(|before| state.traffic.rates_since(&before.traffic)).unwrap_or_default();
        let mut graph = Graph { gaps: gaps(state), ..Graph::default() };

        for (name, topic) in &state.topics {
            if !topic.is_internal && !is_internal(name) {
                graph.topics.insert(name.clone(), topic_node(state, name, topic, &rates));
            }
        }
        graph.add_writers(state, earlier);
        graph.add_readers(state, earlier.first().copied(), advice);

        for (name, link) in graph.readers.iter().flat_map(|reader| &reader.links) {
            if let Some(topic) = graph.topics.get_mut(name) {
                topic.figures.lag = topic.figures.lag.max(link.lag);
            }
        }
        graph
    }

    fn add_writers(&mut self, state: &State, earlier: &[&State]) {
        let mut producers = producers(state, earlier);

        for (name, connector) in state.connect.connectors.iter().filter(|(_, one)| one.is_source) {
            let mut rate = Amount::Absent;
            producers.retain(|id, of_task| {
                let is_task = is_task_of(id, name);
                if is_task {
                    rate = rate.plus(*of_task);
                }
                !is_task
            });

            // Its tasks can have other client ids, so their absence does not show that it is idle.
            let rate = if rate == Amount::Absent { Amount::Unknown } else { rate };
            let mut node = node(Kind::Source, name, rate, connector_mark(connector));
            let is_shared = connector.topics.len() > 1 && rate != Amount::Exact(0.0);
            let link = Figures { rate: if is_shared { Amount::Unknown } else { rate }, ..Figures::default() };
            node.links = self.links_to(&connector.topics, link);
            self.writers.push(node);
        }

        self.writers.extend(producers.into_iter().map(|(id, rate)| node(Kind::Producer, id, rate, None)));
    }

    fn add_readers(&mut self, state: &State, earlier: Option<&State>, advice: &Advice) {
        let mut sinks = BTreeMap::new();
        for (name, connector) in state.connect.connectors.iter().filter(|(_, one)| !one.is_source) {
            let kind = if connector.is_table { Kind::Table } else { Kind::Sink };
            let mut node = node(kind, name, Amount::Unknown, connector_mark(connector));
            node.links = self.links_to(&connector.topics, Figures::UNKNOWN);
            sinks.insert(format!("connect-{name}"), node);
        }

        for (id, group) in &state.groups {
            let before = earlier.and_then(|earlier| {
                let interval = state.began.saturating_sub(earlier.began);
                (interval >= INTERVAL_MIN).then_some((earlier.groups.get(id)?, interval))
            });
            let mut links = links_of(state, group, before);
            links.retain(|topic, _| self.topics.contains_key(topic));

            if let Some(sink) = sinks.get_mut(id) {
                sink.links.extend(links);
            } else if !links.is_empty() {
                let figures = total(links.values().copied());
                let mark = group_mark(id, group, &figures, advice);
                self.readers.push(Node { kind: Kind::Group, name: id.clone(), figures, mark, links });
            }
        }

        for mut sink in sinks.into_values() {
            sink.figures =
                if sink.links.is_empty() { Figures::UNKNOWN } else { total(sink.links.values().copied()) };
            self.readers.push(sink);
        }
    }

    fn links_to(&self, topics: &BTreeSet<String>, figures: Figures) -> BTreeMap<String, Figures> {
        let visible = topics.iter().filter(|topic| self.topics.contains_key(*topic));
        visible.map(|topic| (topic.clone(), figures)).collect()
    }
}

pub(super) fn node(kind: Kind, name: &str, rate: Amount, mark: Option<Mark>) -> Node {
    let figures = Figures { rate, ..Figures::default() };
    Node { kind, name: name.to_owned(), figures, mark, links: BTreeMap::new() }
}

fn mark(level: Level, text: &'static str) -> Option<Mark> {
    Some(Mark { level, text })
}

fn total(parts: impl Iterator<Item = Figures>) -> Figures {
    let nothing = Figures { age: Some(Duration::ZERO), ..Figures::default() };
    parts.fold(nothing, |sum, part| Figures {
        rate: sum.rate.plus(part.rate),
        lag: sum.lag.plus(part.lag),
        age: sum.age.zip(part.age).map(|(one, other)| one.max(other)),
    })
}

fn gaps(state: &State) -> Vec<String> {
    let producers = state.brokers.values().find_map(|broker| broker.evidence.as_ref().err());
    let connectors = state.connect.hidden.as_ref().or(state.connect.silent_workers.first());

    let reasons =
        [("Producers", producers), ("Groups", state.groups_missing.as_ref()), ("Connectors", connectors)];
    let sentences = reasons.into_iter().filter_map(|(what, reason)| {
        Some(format!("{what} may be missing: {}.", reason?.trim_end_matches('.')))
    });
    sentences.collect()
}

fn topic_node(state: &State, name: &str, topic: &Topic, rates: &Rates) -> Node {
    let partitions = || topic.partitions.values();
    let mark = if partitions().any(|one| one.leader.is_none()) {
        mark(Level::Bad, "Offline")
    } else if state.is_stale() {
        mark(Level::Plain, "Unknown")
    } else if partitions().any(|one| one.lagging().next().is_some()) {
        mark(Level::Warn, "Under-replicated")
    } else {
        None
    };

    let rate = rates.of_topic(name, partitions().map(|one| one.leader)).map(|rate| rate.records_in);
    let mut node = node(Kind::Topic, name, rate.into(), mark);
    if state.groups_missing.is_some() {
        node.figures.lag = Amount::Unknown;
    }
    node
}

fn connector_mark(connector: &Connector) -> Option<Mark> {
    match connector.activity {
        Activity::Failed => mark(Level::Bad, "Failed"),
        Activity::Retrying => mark(Level::Bad, "No progress"),
        Activity::Starting => mark(Level::Plain, "Starting"),
        Activity::Stopped => mark(Level::Plain, "Stopped"),
        Activity::Paused => mark(Level::Plain, "Paused"),
        Activity::Running => None,
    }
}

fn group_mark(id: &str, group: &Group, figures: &Figures, advice: &Advice) -> Option<Mark> {
    let warnings = advice.findings.iter().filter(|finding| finding.severity <= Severity::Warning);
    let mut own = warnings.filter(|finding| matches!(&finding.subject, Subject::Group(name) if name == id));

    match own.find_map(|finding| GROUP_MARKS.iter().find(|(rule, _)| *rule == finding.rule)) {
        Some((_, text)) => mark(Level::Warn, text),
        None if group.state == "Empty" => mark(Level::Plain, "No consumers"),
        None if figures.age.is_some_and(|age| age >= BEHIND) => mark(Level::Warn, "Behind"),
        None => None,
    }
}

/// `before` is the group in an earlier state, with the time since then.
fn links_of(state: &State, group: &Group, before: Option<(&Group, Duration)>) -> BTreeMap<String, Figures> {
    let partitions = Vec::from_iter(group.partitions());

    let mut links = BTreeMap::new();
    for of_topic in partitions.chunk_by(|one, next| one.0 == next.0) {
        let mut link = total(of_topic.iter().map(|name| progress(state, group, name, before)));

        // A consumer that commits once a minute reads all the time.
        if link.rate == Amount::Exact(0.0) && link.lag != Amount::Exact(0.0) {
            link.rate = Amount::Unknown;
        }
        if group.state == "Empty" && link.rate == Amount::Unknown {
            link.rate = Amount::Exact(0.0);
        }
        links.insert(of_topic[0].0.clone(), link);
    }
    links
}

fn progress(
    state: &State,
    group: &Group,
    name: &PartitionName,
    before: Option<(&Group, Duration)>,
) -> Figures {
    let Some(now) = group.progress.get(name) else {
        // Without an offset the lag is known only in an empty log, and a silent leader's log looks empty too.
        let leader = state.topics.get(&name.0).and_then(|topic| topic.partitions.get(&name.1)?.leader);
        let is_answering = leader.is_some_and(|id| state.condition(id) == Condition::Running);
        let is_empty = is_answering && group.uncommitted.get(name).is_some_and(|offsets| offsets.is_empty());

        let idle = Figures { rate: Amount::Exact(0.0), lag: Amount::Exact(0.0), age: Some(Duration::ZERO) };
        return if is_empty { idle } else { Figures::UNKNOWN };
    };

    // After a reset the offset goes back.
    let rate = before.and_then(|(before, interval)| {
        let committed = now.committed - before.progress.get(name)?.committed;
        (committed >= 0).then(|| committed as f64 / interval.as_secs_f64())
    });
    Figures { rate: rate.into(), lag: Amount::Exact((now.lag + now.held) as f64), age: now.age }
}

/// Returns the client ids that have produced in the last minutes, with their present rates.
fn producers<'a>(state: &'a State, earlier: &[&State]) -> BTreeMap<&'a str, Amount> {
    let is_partial = state.brokers.values().any(|broker| broker.evidence.is_err());
    let unseen = if is_partial { Amount::Unknown } else { Amount::Absent };

    let mut rates = BTreeMap::new();
    for (id, broker) in &state.brokers {
        let clients = broker.evidence.iter().flat_map(|evidence| &evidence.clients);
        for (client, activity) in clients.filter(|(_, activity)| activity.batches > 0) {
            // A broker forgets the older half of its counts from time to time. Only a later state compares then.
            let rate = earlier.iter().find_map(|before| {
                let evidence = before.brokers.get(id)?.evidence.as_ref().ok()?;
                let counted = evidence.clients.get(client).map_or(0, |activity| activity.records);
                let interval = state.began.saturating_sub(before.began);
                Some(activity.records.checked_sub(counted)? as f64 / interval.as_secs_f64())
            });

            let sum = rates.entry(client.id.as_str()).or_insert(unseen);
            *sum = sum.plus(rate.into());
        }
    }
    rates
}

/// Both workers give the producer of a task the client id `connector-producer-NAME-TASK`.
pub(super) fn is_task_of(client_id: &str, connector: &str) -> bool {
    let job = client_id.strip_prefix("connector-producer-").and_then(|job| job.rsplit_once('-'));
    job.is_some_and(|(name, task)| name == connector && task.parse::<u32>().is_ok())
}
