//! The messages of the control service for restarts, upgrades, scaling and balancing.

use crate::state::Broker;
use klamm_control::{
    Damage, DamagedPartition, Disruption, MetadataState, PartitionTraffic, Ticket, TrafficResponse,
    operate_request::Operation,
};
use klamm_metadata::decide::{
    Refused, RestartTicket, elect_surviving_replicas, newer_features, unregister_node, update_features,
};
use klamm_monitor::report::{Report, ask_for_report};
use klamm_partition::Shard;
use klamm_types::{BrokerId, TopicIdPartition};
use std::{collections::BTreeSet, time::Duration};

/// The operator waits two seconds for the whole answer.
const LOG_THREADS_MAX: Duration = Duration::from_millis(500);

/// Number of damaged partitions that a broker names, and of offsets for each.
const EXAMPLES_MAX: usize = 5;

pub(super) async fn carry_out(broker: &Broker, operation: Operation) -> Result<(), Refused> {
    let (controller, release) = (&broker.controller, broker.node.settings.release);
    match operation {
        Operation::AcquireTicket(ticket) => controller.acquire_ticket(decode(&ticket)).await,
        Operation::ReleaseTicket(ticket) => {
            controller.commit_decision(move |rules| Ok(decode(&ticket).release(rules.image))).await
        }
        Operation::FinalizeFeatures(_) => {
            controller
                .commit_decision(move |rules| {
                    update_features(rules.image, rules.file, &newer_features(rules.image, release))
                })
                .await
        }
        Operation::Unregister(id) => {
            controller.commit_decision(move |rules| unregister_node(rules, BrokerId(id))).await
        }
        Operation::BecomeOnlyVoter(_) => Ok(controller.become_only_voter()?),
        Operation::ElectSurvivingReplicas(lost) => {
            let lost: Vec<BrokerId> = lost.ids.into_iter().map(BrokerId).collect();
            controller.commit_decision(move |rules| elect_surviving_replicas(rules, &lost)).await
        }
    }
}

fn decode(ticket: &Ticket) -> RestartTicket {
    RestartTicket(ticket.pods.iter().map(|(id, pod)| (BrokerId(*id), pod.clone())).collect())
}

pub(super) fn metadata_state(broker: &Broker) -> MetadataState {
    let (image, quorum) = (broker.metadata.image(), broker.controller.quorum());
    MetadataState {
        log_epoch: quorum.epoch_before(quorum.end()).0,
        log_end: quorum.end().0,
        ticket: Some(Ticket {
            pods: RestartTicket::of(&image).0.into_iter().map(|(id, pod)| (id.0, pod)).collect(),
        }),
        has_handed_over: broker.controller.has_handed_over(&image),
        has_newer_features: !newer_features(&image, broker.node.settings.release).is_empty(),
        feature_levels: broker
            .node
            .settings
            .release
            .features
            .iter()
            .map(|one| u32::from(one.initial.unsigned_abs()))
            .sum(),
    }
}

pub(super) fn disruption(broker: &Broker) -> Option<Disruption> {
    let results = &broker.node.metrics.produce_results;
    let (retriable_errors, fatal_errors) = (results.retriable.get(), results.fatal.get());
    Some(Disruption {
        incarnation: broker.metadata.image().broker(broker.node.id)?.incarnation.to_string(),
        gap_millis: broker.shards.outbox().produce_gaps.all(),
        batches: results.successes.get() + retriable_errors + fatal_errors,
        retriable_errors,
        fatal_errors,
        redirects: results.redirects.get(),
        recent_p99_micros: broker.node.metrics.produce_latency.p99_micros(broker.node.now()),
    })
}

/// Returns the sum of the log end offsets of the replicas outside of the ISR, or 0 if the log threads do not answer.
/// By it the operator tells a slow change from one that cannot end.
pub(super) async fn catch_up_position(broker: &Broker, report: &Report) -> u64 {
    let lagging: BTreeSet<_> = report.partitions.lagging.iter().copied().collect();
    if lagging.is_empty() {
        return 0;
    }

    let deadline = broker.node.now().plus(LOG_THREADS_MAX);
    let answers = ask_for_report(broker, |shard| shard.log_bounds());
    let answers = broker.node.world.deadline(deadline, answers).await.unwrap_or_default();

    let logs = answers.into_iter().flatten().filter(|(id, _)| lagging.contains(id));
    logs.map(|(_, bounds)| bounds.end.0.unsigned_abs()).fold(0, u64::wrapping_add)
}

pub(super) fn damage(broker: &Broker, Report { image, damaged, .. }: &Report) -> Damage {
    let metrics = &broker.node.metrics.damage;
    let unavailable = metrics.unavailable.lock();
    let describe = |id: &TopicIdPartition| {
        let ranges = unavailable.get(id).into_iter().flatten().take(EXAMPLES_MAX);
        Some(DamagedPartition {
            topic: image.topic_by_id(id.topic)?.name.to_string(),
            index: id.partition.0,
            unavailable_offsets: ranges.map(|range| range.start.0).collect(),
        })
    };
    let mut examples: Vec<_> = damaged.iter().filter_map(describe).collect();
    examples.sort_by_key(|partition| partition.unavailable_offsets.is_empty());
    examples.truncate(EXAMPLES_MAX);
    Damage { partitions: damaged.len() as u64, examples, repaired_segments: metrics.repairs.get() }
}

pub(super) async fn traffic(broker: &Broker) -> TrafficResponse {
    let mut partitions = Vec::new();
    for traffic in ask_for_report(broker, Shard::traffic).await {
        for (name, rates) in traffic {
            let (topic, index) = (name.topic.to_string(), name.partition.0);
            partitions.push(PartitionTraffic {
                topic,
                index,
                produced: rates.produced,
                consumed: rates.consumed,
            });
        }
    }
    TrafficResponse { partitions }
}
