//! Rules about the traffic between racks, for which clouds charge.

use super::{Check, Rule, cross_zone, producers::user_note};
use crate::{
    Alert, BENCH_CLIENT_ID, Component,
    Severity::{Hint, Warning},
    Subject,
};
use klamm_evidence::{ClientActivity, ClientName};
use std::collections::BTreeMap;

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
                  would save, or a topic with too little traffic for its replication bucket. Klamm only.",
        cause: None,
        alerts: &[],
        check: cross_zone::traffic,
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

const FULL_BATCHES_MIN: u64 = 100;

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
            let change = "Set spec.replicationBucket of the Cluster, or klamm.replication.bucket.url on all brokers. \
                          Or set the transport to direct.";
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

pub(super) fn sum_of_brokers<'a>(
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
