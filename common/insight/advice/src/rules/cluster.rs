//! Rules about the brokers, the metadata quorum and the balance between brokers.

use super::{Check, Rule};
use crate::{
    Partition,
    Severity::{Critical, Hint, Warning},
    State, Subject, Voter,
    text::{bytes, count, list},
};
use std::{collections::BTreeMap, time::Duration};

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "broker-down",
        title: "A broker is down",
        effect: "Its replicas fall behind, and the other brokers carry its load.",
        check: broker_down,
    },
    Rule {
        name: "short-history",
        title: "The backup cannot undo a mistake",
        effect: "A deleted topic, or a wrong retention, is in all restore points after some minutes.",
        check: short_history,
    },
    Rule {
        name: "broker-unreachable",
        title: "A broker does not answer at its advertised address",
        effect: "Clients on this machine cannot use the partitions and groups of this broker.",
        check: broker_unreachable,
    },
    Rule {
        name: "fragile-quorum",
        title: "The metadata quorum tolerates no failure",
        effect: "If one more voter fails, no leader can be elected and no topic can be changed.",
        check: fragile_quorum,
    },
    Rule {
        name: "uneven-leaders",
        title: "One broker leads too many partitions",
        effect: "Producers and consumers talk to leaders, so this broker reaches its limit before the others.",
        check: uneven_leaders,
    },
    Rule {
        name: "uneven-disks",
        title: "One broker stores much more than another",
        effect: "Its disk is full while the others still have room.",
        check: uneven_disks,
    },
    Rule {
        name: "uneven-traffic",
        title: "One broker has most of the traffic",
        effect: "This broker limits the throughput, and more brokers do not raise it.",
        check: uneven_traffic,
    },
];

/// A voter that has lacked records for longer is taken to have failed.
const VOTER_BEHIND_MAX: Duration = Duration::from_secs(5);

/// Smaller differences between the largest share and the mean are no imbalance.
const EXCESS_LEADERS_MIN: u64 = 4;
const EXCESS_BYTES_MIN: u64 = 32 << 20;
const EXCESS_BYTES_PER_SECOND_MIN: u64 = 512 << 10;

fn partitions(state: &State) -> impl Iterator<Item = &Partition> {
    state.topics.values().flat_map(|topic| topic.partitions.values())
}

fn short_history(check: &mut Check<'_>) {
    if check.of_brokers(|broker| &broker.evidence).iter().any(|(_, evidence)| evidence.has_short_history) {
        let evidence =
            "An earlier version has claimed the bucket, so it keeps ten minutes of history.".to_owned();
        let change = "Set spec.bucket.history to 24h, or klamm.backup.history.ms=86400000 on all nodes.";
        check.report(Hint, Subject::Cluster, evidence, change);
    }
}

fn broker_down(check: &mut Check<'_>) {
    let state = check.state;
    let mut down: BTreeMap<i32, usize> = state.fenced.iter().map(|id| (*id, 0)).collect();
    for id in partitions(state).flat_map(|partition| &partition.replicas) {
        *down.entry(*id).or_default() += 1;
    }
    for (id, replicas) in down.into_iter().filter(|(id, _)| !state.brokers.contains_key(id)) {
        let evidence = format!("It is not among the live brokers, and has {}.", count(replicas, "replica"));
        let (severity, change) = match replicas {
            0 => (Hint, "Start it, or unregister it if it is gone for good."),
            _ => (
                Warning,
                "Start it; its log says why it stopped. If it is gone for good, reassign its partitions.",
            ),
        };
        check.report(severity, Subject::Broker(id), evidence, change);
    }
}

fn broker_unreachable(check: &mut Check<'_>) {
    for (id, broker) in &check.state.brokers {
        if let Some(error) = &broker.unreachable {
            let evidence =
                format!("The cluster lists it at {}, and a request failed: {error}.", broker.address);
            let change = "Set its advertised.listeners to an address that clients can reach, or open the way to that \
                          one. If it has just stopped, look again.";
            check.report(Critical, Subject::Broker(*id), evidence, change);
        }
    }
}

fn fragile_quorum(check: &mut Check<'_>) {
    let Some(voters) = check.seen(&check.state.voters) else { return };
    let has_failed = |voter: &&Voter| voter.behind.is_none_or(|behind| behind > VOTER_BEHIND_MAX);
    let failed: Vec<_> = voters.iter().filter(has_failed).map(|voter| voter.id).collect();
    if voters.len() - failed.len() > voters.len() / 2 + 1 {
        return;
    }
    let size = count(voters.len(), "voter");
    if failed.is_empty() {
        // Whoever runs fewer than three brokers has not planned for a failure.
        let severity = if check.state.brokers.len() >= 3 { Warning } else { Hint };
        let change = "In production, run at least three brokers, and make three or five nodes voters.";
        check.report(severity, Subject::Cluster, format!("It has {size}, and needs a majority."), change);
    } else {
        let evidence = format!("It has {size}. Not up to date: {}.", list("node", &failed));
        check.report(Warning, Subject::Cluster, evidence, "Start these nodes before you stop any other.");
    }
}

/// The broker with the largest share, if that is half as much again as the mean.
struct Excess {
    broker: i32,
    share: u64,
    mean: u64,
}

impl Excess {
    fn of(shares: &BTreeMap<i32, u64>, excess_min: u64) -> Option<Self> {
        let (broker, share) =
            shares.iter().max_by_key(|(_, share)| **share).map(|(id, share)| (*id, *share))?;
        let mean = shares.values().fold(0, |sum, share| share.saturating_add(sum)) / shares.len() as u64;
        (share - mean >= excess_min.max(mean / 2)).then_some(Self { broker, share, mean })
    }
}

fn uneven_leaders(check: &mut Check<'_>) {
    let state = check.state;
    let mut led: BTreeMap<i32, u64> = state.brokers.keys().map(|id| (*id, 0)).collect();
    for leader in partitions(state).filter_map(|partition| partition.leader) {
        led.entry(leader).and_modify(|count| *count += 1);
    }
    let Some(Excess { broker, share, mean }) = Excess::of(&led, EXCESS_LEADERS_MIN) else { return };
    let can_return = |partition: &Partition| {
        let preferred = partition.replicas.first().filter(|first| partition.in_sync.contains(first));
        partition.leader == Some(broker) && preferred.is_some_and(|preferred| *preferred != broker)
    };
    let change = match partitions(state).any(can_return) {
        true => "Return partitions to their preferred leaders: `klamm cluster elect`.",
        false => "Give some of its partitions another preferred leader: `klamm cluster reassign --balance`.",
    };
    let evidence = format!("It leads {share} partitions; the mean of all brokers is {mean}.");
    check.report(Hint, Subject::Broker(broker), evidence, change);
}

fn uneven_disks(check: &mut Check<'_>) {
    let brokers = check.of_brokers(|broker| &broker.disks).into_iter();
    let stored = brokers.map(|(id, disks)| (id, disks.iter().map(|disk| disk.log_bytes).sum())).collect();
    if let Some(Excess { broker, share, mean }) = Excess::of(&stored, EXCESS_BYTES_MIN) {
        let evidence = format!("Its logs take {}; the mean of all brokers is {}.", bytes(share), bytes(mean));
        let change = "Move partitions to other brokers: `klamm cluster reassign --balance`.";
        check.report(Hint, Subject::Broker(broker), evidence, change);
    }
}

fn uneven_traffic(check: &mut Check<'_>) {
    let Some((earlier, _)) = check.earlier() else { return };
    let rates = check.state.traffic.rates_since(&earlier.traffic);
    if !rates.complete {
        return check.skip(crate::NO_EVIDENCE);
    }
    let moved =
        rates.by_broker.iter().map(|(id, rate)| (*id, (rate.bytes_in + rate.bytes_out) as u64)).collect();
    if let Some(Excess { broker, share, mean }) = Excess::of(&moved, EXCESS_BYTES_PER_SECOND_MIN) {
        let evidence =
            format!("Clients write and read {}/s here; the mean is {}/s.", bytes(share), bytes(mean));
        let change =
            "Give the busiest topics at least one partition for each broker, and keys that spread over them.";
        check.report(Hint, Subject::Broker(broker), evidence, change);
    }
}
