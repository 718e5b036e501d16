//! The rule `cross-zone-traffic`: who sends bytes between racks, and which setting would save them.

use super::{Check, producers::user_note, racks::sum_of_brokers, topics::alter};
use crate::{Counters, Severity::Hint, State, Subject, text::list};
use klamm_evidence::CrossRackBytes;
use std::collections::{BTreeMap, BTreeSet};

/// About 13 USD a month on AWS.
const RATE_MIN: f64 = (256 << 10) as f64;

/// Between two brokers, smaller responses are not worth a put and a get.
const BUCKET_RATE_MIN: f64 = (2 << 20) as f64;

/// A shorter read is a look at a topic, and says nothing about a month.
const READING_MILLIS_MIN: u64 = 10_000;

const MONTH_SECONDS: f64 = 730.0 * 3600.0;

const SET_RACK: &str = "Set client.rack to the zone in which each consumer runs.";
const CHECK_RACK: &str = "Check that client.rack is the name of a rack in `klamm cluster brokers`, and that each rack has a replica.";
const SET_SELECTOR: &str = "Give all brokers replica.selector.class=org.apache.kafka.common.replica.\
                            RackAwareReplicaSelector; the operator's get it with their next restart.";

/// A leader, and a follower in another rack.
type Link = (i32, i32);

/// The rate, the subject, the evidence and the change.
type Saving = (f64, Subject, String, String);

/// Bytes per second between racks.
#[derive(Default)]
struct Flows {
    /// Over the network.
    to_followers: f64,
    too_few_for_bucket: f64,
    through_bucket: f64,
    /// All replication, on either way.
    by_link: BTreeMap<Link, f64>,
    to_consumers: f64,
    /// The share of them that crosses racks, if such consumers are spread evenly.
    to_consumers_without_rack: f64,
}

impl Flows {
    fn consumed(&self) -> f64 {
        self.to_consumers + self.to_consumers_without_rack
    }

    fn has_opted_in(&self) -> bool {
        self.through_bucket + self.too_few_for_bucket > 0.0
    }
}

/// The facts about the brokers that decide an advice.
struct Racks {
    /// The share of the bytes of a consumer without a rack that come from another one.
    crossing_share: f64,
    lack_selector: bool,
    /// Then the rule `replication-bucket` says what to do.
    have_bucket_trouble: bool,
}

impl Racks {
    fn remedy_for_consumers(&self, flows: &Flows) -> String {
        match (flows.to_consumers_without_rack >= flows.to_consumers, self.lack_selector) {
            (true, true) => format!("{SET_RACK} {SET_SELECTOR}"),
            (true, false) => SET_RACK.to_owned(),
            (false, true) => SET_SELECTOR.to_owned(),
            (false, false) => CHECK_RACK.to_owned(),
        }
    }
}

pub(super) fn traffic(check: &mut Check<'_>) {
    let names: BTreeSet<_> = check.state.places.values().filter_map(|place| place.rack.as_ref()).collect();
    if names.len() < 2 {
        return;
    }

    let vitals = check.vitals();
    let racks = Racks {
        crossing_share: 1.0 - 1.0 / names.len() as f64,
        lack_selector: vitals.iter().any(|(_, one)| one.lacks_replica_selector),
        have_bucket_trouble: vitals.iter().any(|(_, one)| one.replication_bucket != Default::default()),
    };

    let topics = check.earlier().map(|(earlier, _)| flows_by_topic(check.state, earlier, &racks));
    let mut findings = topics.map(|topics| of_topics(&topics, &racks)).unwrap_or_default();
    findings.extend(of_consumers(check, &racks));

    findings.sort_by(|one, other| other.0.total_cmp(&one.0));
    for (_, subject, evidence, change) in findings {
        check.report(Hint, subject, evidence, change);
    }
}

fn of_topics(topics: &BTreeMap<&String, Flows>, racks: &Racks) -> Vec<Saving> {
    // All topics that opt in share their objects.
    let present = load_by_link(topics.values().filter(|flows| flows.has_opted_in()));
    let possible =
        load_by_link(topics.values().filter(|flows| flows.has_opted_in() || flows.to_followers >= RATE_MIN));

    let mut savings = Vec::new();
    for (name, flows) in topics {
        let for_consumers = (flows.consumed() >= RATE_MIN).then(|| racks.remedy_for_consumers(flows));
        let for_followers = remedy_for_followers(name, flows, &present, &possible);
        let for_followers = for_followers.filter(|_| !racks.have_bucket_trouble);

        let changes = Vec::from_iter(for_consumers.into_iter().chain(for_followers));
        if !changes.is_empty() {
            let evidence = format!(
                "At the present rate, {} a month cross zones for its followers, and {} for its consumers.",
                monthly(flows.to_followers),
                monthly(flows.consumed())
            );
            let rate = flows.to_followers + flows.consumed();
            savings.push((rate, Subject::Topic((*name).clone()), evidence, changes.join(" ")));
        }
    }
    savings
}

/// `present` has the topics that have opted in, and `possible` also the other busy ones.
fn remedy_for_followers(
    name: &str,
    flows: &Flows,
    present: &BTreeMap<Link, f64>,
    possible: &BTreeMap<Link, f64>,
) -> Option<String> {
    if flows.too_few_for_bucket > flows.through_bucket {
        return Some(format!(
            "It waits for the replication bucket, but most of its records take the network, because the bucket pays \
             only from 2 MiB/s between two brokers. Let busier topics use it too, or switch back: {}.",
            alter(name, "klamm.replication.transport=direct")
        ));
    }
    if flows.has_opted_in() || flows.to_followers < RATE_MIN {
        return None;
    }

    let saves_half = |load: &dyn Fn(&Link, f64) -> f64| {
        let paying = flows.by_link.iter().filter(|(link, own)| load(link, **own) >= BUCKET_RATE_MIN);
        paying.map(|(_, own)| own).sum::<f64>() >= flows.to_followers / 2.0
    };
    let command = alter(name, "klamm.replication.transport=bucket");
    let advice = format!("If its producers can wait a second, replicate it through a bucket: {command}.");

    if saves_half(&|link, own| own + present.get(link).unwrap_or(&0.0)) {
        Some(advice)
    } else if saves_half(&|link, _| possible[link]) {
        Some(format!("{advice} That pays only if the other topics with this advice do so too."))
    } else {
        None
    }
}

fn load_by_link<'a>(topics: impl Iterator<Item = &'a Flows>) -> BTreeMap<Link, f64> {
    let mut load = BTreeMap::new();
    for (link, rate) in topics.flat_map(|flows| &flows.by_link) {
        *load.entry(*link).or_default() += rate;
    }
    load
}

/// Returns a link for each follower in another rack, of each partition of a topic that this broker leads.
fn links_of(state: &State, topic: &str, leader: i32) -> Vec<Link> {
    let rack = |id: &i32| state.places.get(id).and_then(|place| place.rack.as_ref());
    let partitions = state.topics.get(topic).into_iter().flat_map(|topic| topic.partitions.values());
    let replicas = partitions.filter(|one| one.leader == Some(leader)).flat_map(|one| &one.replicas);

    replicas.filter(|id| rack(id) != rack(&leader)).map(|id| (leader, *id)).collect()
}

fn flows_by_topic<'a>(state: &'a State, earlier: &State, racks: &Racks) -> BTreeMap<&'a String, Flows> {
    let mut topics: BTreeMap<&String, Flows> = BTreeMap::new();

    for (id, now) in &state.traffic.brokers {
        let Some(before) = earlier.traffic.brokers.get(id).filter(|before| before.at < now.at) else {
            continue;
        };
        let (Counters::Topics(counters), Counters::Topics(old)) = (&now.counters, &before.counters) else {
            continue;
        };
        let seconds = (now.at - before.at).as_secs_f64();

        for (name, traffic) in counters {
            let old = old.get(name).map(|one| one.cross_rack).unwrap_or_default();
            let rate = |part: fn(CrossRackBytes) -> u64| {
                part(traffic.cross_rack).saturating_sub(part(old)) as f64 / seconds
            };

            let flows = topics.entry(name).or_default();
            flows.to_followers += rate(|bytes| bytes.follower);
            flows.too_few_for_bucket += rate(|bytes| bytes.too_few_for_bucket);
            flows.through_bucket += rate(|bytes| bytes.bucket);
            flows.to_consumers += rate(|bytes| bytes.consumer);
            flows.to_consumers_without_rack +=
                rate(|bytes| bytes.consumer_without_rack) * racks.crossing_share;

            let replicated = rate(|bytes| bytes.follower + bytes.bucket);
            let links = if replicated > 0.0 { links_of(state, name, *id) } else { Vec::new() };
            for link in &links {
                *flows.by_link.entry(*link).or_default() += replicated / links.len() as f64;
            }
        }
    }
    topics
}

/// A fetch names no group. Its bytes count for a group only if no other has a member with that `client.id`.
fn of_consumers(check: &mut Check<'_>, racks: &Racks) -> Vec<Saving> {
    let mut groups_by_client: BTreeMap<&str, BTreeSet<&String>> = BTreeMap::new();
    for (id, group) in &check.state.groups {
        for member in &group.members {
            groups_by_client.entry(&member.client_id).or_default().insert(id);
        }
    }

    let mut consumers: BTreeMap<Subject, (Flows, String)> = BTreeMap::new();
    for (name, activity) in sum_of_brokers(check, |evidence| &evidence.readers) {
        if activity.active_millis < READING_MILLIS_MIN {
            continue;
        }

        let groups = Vec::from_iter(groups_by_client.get(name.id.as_str()).into_iter().flatten());
        let (subject, note) = match groups[..] {
            [] => (Subject::Client(name.id.clone()), user_note(name)),
            [group] => (Subject::Group((*group).clone()), String::new()),
            _ => (
                Subject::Client(name.id.clone()),
                format!(" The {} share this client.id.", list("group", &groups)),
            ),
        };

        let seconds = activity.active_millis as f64 / 1000.0;
        let (flows, _) = consumers.entry(subject).or_insert((Flows::default(), note));
        flows.to_consumers += activity.bytes_from_other_racks as f64 / seconds;
        flows.to_consumers_without_rack +=
            activity.bytes_without_rack as f64 / seconds * racks.crossing_share;
    }

    let costly = consumers.into_iter().filter(|(_, (flows, _))| flows.consumed() >= RATE_MIN);
    let describe = |(subject, (flows, note)): (Subject, (Flows, String))| {
        let evidence = format!(
            "At its rate of the last minutes, it reads {} a month from other zones.{note}",
            monthly(flows.consumed())
        );
        (flows.consumed(), subject, evidence, racks.remedy_for_consumers(&flows))
    };
    costly.map(describe).collect()
}

/// Clouds bill in units of 2^30 bytes, and call them GB.
fn monthly(bytes_per_second: f64) -> String {
    format!("{:.0} GB", bytes_per_second * MONTH_SECONDS / f64::from(1 << 30))
}
