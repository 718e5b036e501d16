//! Rules about the traffic between racks, for which clouds charge.

use super::{Check, Rule, producers::user_note, topics::alter};
use crate::{
    Alert, BENCH_CLIENT_ID, Component, Counters,
    Severity::{Hint, Warning},
    State, Subject,
    text::list,
};
use klamm_evidence::{ClientActivity, ClientName, CrossRackBytes};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "replication-bucket",
        title: "Replication does not use its bucket",
        effect: "Records reach the followers over the network, which costs cross-zone traffic. None is at risk.",
        reports: "Three of the last 16 puts, gets, deletes or listings of a broker that have failed or were late, or \
                  a topic with `klamm.replication.transport=bucket` and a broker without such a bucket. Klamm only.",
        cause: Some(Component::Capacity.rank(129)),
        alerts: &[Alert {
            name: "ReplicationBucketUnused",
            severity: Warning,
            minutes: 10,
            query: None,
            runbook: "`klamm doctor` shows the error. Check the bucket's [URL, keys, permissions and \
                      region](../guides/cross-zone.md#replicate-through-a-bucket). Brokers return to it by themselves.",
        }],
        check: replication_bucket,
    },
    Rule {
        name: "cross-zone-traffic",
        title: "Records cross availability zones",
        effect: "Clouds charge for each GB, and this is often most of the cost of a cluster.",
        reports: "A topic, group or consumer with 256 KiB/s between racks that a [setting](../guides/cross-zone.md) \
                  would save. Klamm only.",
        cause: None,
        alerts: &[],
        check: cross_zone_traffic,
    },
    Rule {
        name: "batches-too-small-for-bucket",
        title: "A producer's batches are too small for replication through a bucket",
        effect: "With five requests in flight and half a second for each, a partition takes only about 160 KiB/s.",
        reports: "100 batches of about 16 KiB with `acks=all`, to topics with `klamm.replication.transport=bucket`. \
                  Klamm only.",
        cause: None,
        alerts: &[],
        check: batches_too_small,
    },
];

/// About 13 USD a month on AWS.
const RATE_MIN: f64 = (256 << 10) as f64;

/// Between two brokers, smaller responses are not worth a put and a get.
const BUCKET_RATE_MIN: f64 = (2 << 20) as f64;

/// A shorter read is a look at a topic, and says nothing about a month.
const READING_MILLIS_MIN: u64 = 10_000;

const FULL_BATCHES_MIN: u64 = 100;
const MONTH_SECONDS: f64 = 730.0 * 3600.0;

const SET_RACK: &str = "Set client.rack to the zone in which each consumer runs.";
const CHECK_RACK: &str = "Check that client.rack is the name of a rack in `klamm brokers`, that each rack has a replica, \
                          and that the brokers have replica.selector.class.";

fn replication_bucket(check: &mut Check<'_>) {
    for (id, vitals) in check.vitals() {
        let state = &vitals.replication_bucket;
        let subject = Subject::Broker(id);

        if state.lacks_rack {
            let evidence =
                "A topic has klamm.replication.transport=bucket, but the broker has no rack.".to_owned();
            check.report(Hint, subject, evidence, "Set broker.rack. Without zones there is nothing to save.");
        } else if state.lacks_url {
            let evidence =
                "A topic has klamm.replication.transport=bucket, but the broker has no such bucket."
                    .to_owned();
            let change =
                "Set spec.replicationBucket of the Cluster, or klamm.replication.bucket.url on all brokers.";
            check.report(Warning, subject, evidence, change);
            check.fail(Warning, format!("broker {id} has no replication bucket"));
        } else if !state.errors.is_empty() {
            let change = "Check that all brokers have the same bucket, in their region, and may put, get, list and \
                          delete its objects.";
            check.report(Warning, subject, format!("{}.", state.errors.join(". ")), change);
            check.fail(Warning, format!("the replication bucket fails for broker {id}"));
        }
    }
}

fn batches_too_small(check: &mut Check<'_>) {
    for (name, activity) in sum_of_brokers(check, |evidence| &evidence.clients) {
        let full = activity.full_batches_through_bucket;
        if full >= FULL_BATCHES_MIN && full >= activity.batches / 2 {
            let evidence =
                format!("{full} of its {} batches had about 16 KiB.{}", activity.batches, user_note(name));
            check.report(
                Hint,
                Subject::Client(name.id.clone()),
                evidence,
                "Set batch.size=1048576 and linger.ms=100.",
            );
        }
    }
}

fn sum_of_brokers<'a>(
    check: &mut Check<'a>,
    table: fn(&klamm_evidence::Evidence) -> &BTreeMap<ClientName, ClientActivity>,
) -> BTreeMap<&'a ClientName, ClientActivity> {
    let mut clients: BTreeMap<&ClientName, ClientActivity> = BTreeMap::new();
    for (_, evidence) in check.evidence() {
        for (name, activity) in table(evidence).iter().filter(|(name, _)| name.id != BENCH_CLIENT_ID) {
            clients.entry(name).or_default().add(activity);
        }
    }
    clients
}

/// Bytes per second between racks.
#[derive(Clone, Copy, Default)]
struct Flows {
    to_followers: f64,
    to_consumers: f64,
    /// The share of them that crosses racks, if such consumers are spread evenly.
    to_consumers_without_rack: f64,
}

impl Flows {
    fn consumed(self) -> f64 {
        self.to_consumers + self.to_consumers_without_rack
    }

    fn remedy_for_consumers(self) -> &'static str {
        if self.to_consumers_without_rack >= self.to_consumers { SET_RACK } else { CHECK_RACK }
    }
}

fn cross_zone_traffic(check: &mut Check<'_>) {
    let racks: BTreeSet<_> = check.state.places.values().filter_map(|place| place.rack.as_ref()).collect();
    if racks.len() < 2 {
        return;
    }
    let crossing_share = 1.0 - 1.0 / racks.len() as f64;

    let mut findings = Vec::new();
    if let Some((earlier, _)) = check.earlier() {
        findings.extend(of_topics(check.state, earlier, crossing_share));
    }
    findings.extend(of_consumers(check, crossing_share));

    findings.sort_by(|one, other| other.0.total_cmp(&one.0));
    for (_, subject, evidence, change) in findings {
        check.report(Hint, subject, evidence, change);
    }
}

/// The rate, the subject, the evidence and the change.
type Saving = (f64, Subject, String, String);

fn of_topics(state: &State, earlier: &State, crossing_share: f64) -> Vec<Saving> {
    let topics = flows_by_topic(state, earlier, crossing_share);

    // All topics that opt in share their objects.
    let replicated: f64 = topics.values().map(|flows| flows.to_followers).sum();
    let bucket_pays = replicated >= BUCKET_RATE_MIN * links_between_racks(state) as f64;

    let mut savings = Vec::new();
    for (name, flows) in topics {
        let mut changes = Vec::new();
        if flows.consumed() >= RATE_MIN {
            changes.push(flows.remedy_for_consumers().to_owned());
        }

        // If such a topic is still sent directly, the rule replication-bucket says why.
        let settings = state.topics.get(name).and_then(|topic| topic.settings.as_ref().ok());
        let is_direct = settings.is_some_and(|settings| !settings.replicates_through_bucket);
        if is_direct && bucket_pays && flows.to_followers >= RATE_MIN {
            let command = alter(name, "klamm.replication.transport=bucket");
            changes.push(format!(
                "If its producers can wait a second, replicate it through a bucket: {command}."
            ));
        }

        if !changes.is_empty() {
            let evidence = format!(
                "At the present rate, {} a month cross zones for its followers, and {} for its consumers.",
                monthly(flows.to_followers),
                monthly(flows.consumed())
            );
            savings.push((
                flows.to_followers + flows.consumed(),
                Subject::Topic(name.clone()),
                evidence,
                changes.join(" "),
            ));
        }
    }
    savings
}

/// The pairs of a leader and a follower in another rack.
fn links_between_racks(state: &State) -> usize {
    let rack = |id: &i32| state.places.get(id).and_then(|place| place.rack.as_ref());
    let links = state.partitions().flat_map(|partition| {
        partition.replicas.iter().filter_map(|follower| Some((partition.leader?, *follower)))
    });

    links.filter(|(leader, follower)| rack(leader) != rack(follower)).collect::<BTreeSet<_>>().len()
}

fn flows_by_topic<'a>(state: &'a State, earlier: &State, crossing_share: f64) -> BTreeMap<&'a String, Flows> {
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
            flows.to_consumers += rate(|bytes| bytes.consumer);
            flows.to_consumers_without_rack += rate(|bytes| bytes.consumer_without_rack) * crossing_share;
        }
    }
    topics
}

/// A fetch names no group. Its bytes count for a group only if no other has a member with that `client.id`.
fn of_consumers(check: &mut Check<'_>, crossing_share: f64) -> Vec<Saving> {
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
        flows.to_consumers_without_rack += activity.bytes_without_rack as f64 / seconds * crossing_share;
    }

    let costly = consumers.into_iter().filter(|(_, (flows, _))| flows.consumed() >= RATE_MIN);
    let describe = |(subject, (flows, note)): (Subject, (Flows, String))| {
        let evidence = format!(
            "At the present rate, it reads {} a month from other zones.{note}",
            monthly(flows.consumed())
        );
        (flows.consumed(), subject, evidence, flows.remedy_for_consumers().to_owned())
    };
    costly.map(describe).collect()
}

/// Clouds bill in units of 2^30 bytes, and call them GB.
fn monthly(bytes_per_second: f64) -> String {
    format!("{:.0} GB", bytes_per_second * MONTH_SECONDS / f64::from(1 << 30))
}
