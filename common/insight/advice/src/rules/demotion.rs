//! Rules about grey failures: disks that hang, and brokers that their followers cannot reach.

use super::{Check, Rule};
use crate::{
    Alert, Component,
    Severity::{self, Critical, Warning},
    Subject,
    text::{capital, count, list, time},
};
use klamm_evidence::{Demotion, DiskCondition, DiskTrouble};
use std::time::Duration;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "disk-demoted",
        title: "A disk hangs, or is far slower than those of other brokers",
        effect: "Its partitions have one replica less until it works again. Those that cannot move to another broker \
                 wait for the disk.",
        reports: "A disk that hangs, or is [demoted](../guides/high-availability.md#grey-failures). Critical if \
                  partitions still wait for a hanging one. Klamm only.",
        cause: Some(Component::Disks.rank(50)),
        alerts: &[
            Alert {
                name: "DiskHanging",
                severity: Critical,
                minutes: 1,
                query: Some("klamm_disks_hanging > 0"),
                runbook: "Check the volume and the kernel log. `klamm doctor` says whether other brokers [have taken \
                          over](../guides/high-availability.md#grey-failures).",
            },
            Alert {
                name: "DiskDemoted",
                severity: Warning,
                minutes: 5,
                query: Some("klamm_disks_demoted > 0"),
                runbook: "Check its IOPS and throughput limits, or replace it. It returns by itself.",
            },
            Alert {
                name: "DemotionBlocked",
                severity: Warning,
                minutes: 2,
                query: Some("klamm_demotion_blocked_replicas > 0"),
                runbook: "Bring their other replicas back, or repair the link. `klamm doctor` has the reason.",
            },
        ],
        check: disk_demoted,
    },
    Rule {
        name: "replication-link",
        title: "Followers cannot reach a broker",
        effect: "Its partitions have one replica less. Those that cannot move to another broker refuse acks=all.",
        reports: "Followers that cannot connect to a broker's inter-broker listener. Klamm only.",
        cause: Some(Component::Brokers.rank(60)),
        alerts: &[Alert {
            name: "FollowersCutOff",
            severity: Warning,
            minutes: 2,
            query: Some("klamm_peers_cut_off > 0"),
            runbook: "Check the advertised address of its inter-broker listener, firewalls and certificates.",
        }],
        check: replication_link,
    },
];

/// Apache Kafka reports none of this. Its health is judged without it.
fn reports<'a>(check: &mut Check<'a>) -> Vec<(i32, &'a Demotion)> {
    let mut reports = Vec::new();
    for (id, broker) in check.state.observed_brokers() {
        match &broker.evidence {
            Ok(evidence) => reports.push((*id, &evidence.demotion)),
            Err(reason) => check.skip_advice(reason),
        }
    }

    reports.extend(check.state.places.iter().filter_map(|(id, place)| Some((*id, place.demotion.as_ref()?))));
    reports
}

/// What the broker has done, and what a person must do about the rest.
fn consequences(demotion: &Demotion) -> (String, &'static str) {
    let Demotion { withdrawn_replicas, needed_replicas, unreplicated_partitions, .. } = *demotion;
    let mut text = String::new();

    if withdrawn_replicas > unreplicated_partitions {
        let replicas = count((withdrawn_replicas - unreplicated_partitions) as usize, "replica");
        text += &format!(" The broker withdraws {replicas} from the ISR.");
    }
    if needed_replicas > 0 {
        text +=
            &format!(" min.insync.replicas needs it for {}.", count(needed_replicas as usize, "partition"));
    }
    if unreplicated_partitions == 0 && needed_replicas > 0 {
        return (text, "Start the brokers that are down. If partitions still wait for this one, stop it.");
    }
    if unreplicated_partitions == 0 {
        return (text, "The replicas and leaderships return by themselves.");
    }

    let partitions = count(unreplicated_partitions as usize, "partition");
    text += &format!(" It still leads {partitions} with acks=1 records that only it has.");
    (text, "To fail over at the price of those records, kill the broker.")
}

fn severity(is_outage: bool) -> Severity {
    if is_outage { Critical } else { Warning }
}

fn disk_demoted(check: &mut Check<'_>) {
    for (id, demotion) in reports(check) {
        let keeps_replicas = demotion.needed_replicas + demotion.unreplicated_partitions > 0;

        for DiskTrouble { path, condition, millis, is_demoted } in &demotion.disks {
            let time = time(Duration::from_millis(*millis));
            let (state, sign) = match condition {
                DiskCondition::Hanging => {
                    ("hangs", format!("A small write to {path} has not ended for {time}."))
                }
                DiskCondition::Slow => {
                    ("is slow and demoted", format!("A small write to {path} takes {time}."))
                }
                DiskCondition::Recovering => (
                    "is still demoted",
                    format!("{path} works again, and its probation ends in {time} if that lasts."),
                ),
            };

            let severity = severity(*condition == DiskCondition::Hanging && (keeps_replicas || !is_demoted));
            let sentence = format!("The disk {path} of broker {id} {state}.");
            check.fault(severity, sentence, [format!("{path} of broker {id} {state}")]);

            let (done, next) = if *is_demoted {
                consequences(demotion)
            } else {
                let reason =
                    " It is not demoted: too few other brokers have faster disks, or demotion is off.";
                (reason.to_owned(), "If other brokers can take over, kill this one.")
            };
            let change = format!("Check the volume, its IOPS limit and the kernel log. {next}");
            check.report(severity, Subject::Broker(id), sign + &done, change);
        }
    }
}

fn replication_link(check: &mut Check<'_>) {
    for (id, demotion) in reports(check) {
        let (peers, state) = match (&demotion.cut_off_peers[..], &demotion.recovering_peers[..]) {
            ([], []) => continue,
            ([], peers) => (peers, "recently could not reach"),
            (peers, _) => (peers, "cannot reach"),
        };

        let problem = format!("{} {state} broker {id}", list("broker", peers));
        let sentence = format!("{}.", capital(&problem));
        let severity = severity(demotion.unreplicated_partitions > 0);
        check.fault(severity, sentence.clone(), [problem]);

        let (done, next) = consequences(demotion);
        let change = format!(
            "Check the advertised address of its inter-broker listener, firewalls, network policies and certificates. \
             {next}"
        );
        check.report(severity, Subject::Broker(id), sentence + &done, change);
    }
}
