//! Rules about the brokers and the balance between them.

use super::{Check, Rule};
use crate::{
    Alert, Component, Condition, Partition,
    Severity::{Critical, Hint, Warning},
    Subject,
    text::{bytes, capital, count, list, verb},
};
use std::collections::BTreeMap;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "broker-down",
        title: "A broker is down",
        effect: "Its replicas fall behind, and the other brokers carry its load.",
        reports: "A broker that is fenced, that has replicas and is not listed, or that is unresponsive while no \
                  controller can fence it.",
        cause: Some(Component::Brokers.rank(70)),
        alerts: &[
            Alert {
                name: "BrokerDown",
                severity: Warning,
                minutes: 5,
                query: Some("up == 0 and on (job) last_over_time(klamm_partitions_hosted[1d])"),
                runbook: "Read the Cluster's conditions and the broker's last log. If it runs, check the network path \
                          to port 9644.",
            },
            Alert {
                name: "AllBrokersDown",
                severity: Critical,
                minutes: 1,
                query: Some(
                    "count by (job) ((up == 0 and on (job) last_over_time(klamm_partitions_hosted[1d])) \
                     or last_over_time(klamm_partitions_hosted[1h])) unless on (job) up == 1",
                ),
                runbook: "No node is left to report. Start them, or repair the network path from Prometheus. Pending \
                          pods look like deleted ones, so silence it for an hour when you delete a cluster.",
            },
            Alert {
                name: "BrokerFenced",
                severity: Warning,
                minutes: 10,
                query: None,
                runbook: "Start the broker. If it runs, its `/readyz` says why it is fenced. If it is gone for good, \
                          remove it with `klamm cluster remove`, or from its Cluster under the operator.",
            },
        ],
        check: broker_down,
    },
    Rule {
        name: "broker-unreachable",
        title: "A broker does not answer at its advertised address",
        effect: "Clients on this machine cannot use the partitions and groups of this broker.",
        reports: "A listed broker that does not answer at its advertised address.",
        cause: Some(Component::Brokers.rank(20)),
        alerts: &[],
        check: broker_unreachable,
    },
    Rule {
        name: "uneven-leaders",
        title: "One broker leads too many partitions",
        effect: "Producers and consumers talk to leaders, so this broker reaches its limit before the others.",
        reports: "A broker with 1.5 times the average number of leaders, and at least four more.",
        cause: None,
        alerts: &[],
        check: uneven_leaders,
    },
    Rule {
        name: "uneven-disks",
        title: "One broker stores much more than another",
        effect: "Its disk is full while the others still have room.",
        reports: "A broker with 1.5 times the average stored bytes, and at least 32 MiB more.",
        cause: None,
        alerts: &[],
        check: uneven_disks,
    },
    Rule {
        name: "uneven-traffic",
        title: "One broker has most of the traffic",
        effect: "This broker limits the throughput, and more brokers do not raise it.",
        reports: "A broker with 1.5 times the average client traffic, and at least 512 KiB/s more. Klamm only; needs \
                  two samples.",
        cause: None,
        alerts: &[],
        check: uneven_traffic,
    },
];

/// Smaller differences between the largest share and the mean are no imbalance.
const EXCESS_LEADERS_MIN: u64 = 4;
const EXCESS_BYTES_MIN: u64 = 32 << 20;
const EXCESS_BYTES_PER_SECOND_MIN: u64 = 512 << 10;

/// Without a controller nobody fences a broker that has stopped, so there a silent one counts as down.
fn broker_down(check: &mut Check<'_>) {
    let state = check.state;
    let mut replicas: BTreeMap<i32, usize> = state.places.keys().map(|id| (*id, 0)).collect();
    for id in state.partitions().flat_map(|partition| &partition.replicas) {
        *replicas.entry(*id).or_default() += 1;
    }

    let mut down = Vec::new();
    let mut problems = Vec::new();
    for (id, replicas) in replicas {
        let (sign, problem) = match state.condition(id) {
            Condition::Fenced if state.is_demoted(id) => continue,
            Condition::Fenced => ("is not among the live brokers", "is fenced"),
            Condition::Silent if state.is_stale() => ("does not answer", "does not answer"),
            _ => continue,
        };
        down.push(id);
        problems.push(format!("broker {id} {problem}"));

        let evidence = format!("It {sign}, and has {}.", count(replicas, "replica"));
        let removal = format!(
            "If it is gone for good, run `klamm cluster remove {id}`, or remove it from its Cluster."
        );
        let (severity, change) = match replicas {
            0 if !state.is_stale() => (Hint, "Start it."),
            _ => (
                Warning,
                "Start it; its log says why it stopped. If it runs, its /readyz says why it is fenced: its metadata \
                 disk may be full or hang, or its link to the controllers is cut.",
            ),
        };
        check.report(severity, Subject::Broker(id), evidence, format!("{change} {removal}"));
    }

    if !down.is_empty() {
        let sentence = format!("{} {} down.", capital(&list("broker", &down)), verb(down.len()));
        check.fault(Warning, sentence, problems);
    }
}

fn broker_unreachable(check: &mut Check<'_>) {
    let state = check.state;
    for (id, broker) in state.brokers.iter().filter(|_| !state.is_stale()) {
        let Some(error) = &broker.unreachable else { continue };
        let sentence = format!("Broker {id} does not answer at its advertised address {}.", broker.address);
        check.fault(Critical, sentence, [format!("broker {id} does not answer")]);

        let evidence = format!("The cluster lists it at {}, and a request failed: {error}.", broker.address);
        let change = "Set its advertised.listeners to an address that clients can reach, or open the way to that \
                      one. If it has just stopped, look again.";
        check.report(Critical, Subject::Broker(*id), evidence, change);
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
    let mut led: BTreeMap<i32, u64> =
        state.brokers.keys().filter(|id| !state.is_demoted(**id)).map(|id| (*id, 0)).collect();
    for leader in state.partitions().filter_map(|partition| partition.leader) {
        led.entry(leader).and_modify(|count| *count += 1);
    }
    let Some(Excess { broker, share, mean }) = Excess::of(&led, EXCESS_LEADERS_MIN) else { return };
    let can_return = |partition: &Partition| {
        let preferred = partition.replicas.first().filter(|first| partition.in_sync.contains(first));
        partition.leader == Some(broker) && preferred.is_some_and(|preferred| *preferred != broker)
    };
    let change = match state.partitions().any(can_return) {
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
