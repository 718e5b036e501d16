//! Completes the log of a new leader that has lost records at its end, before it leads.
//!
//! After a crash of all replicas the controller elects the last leader. Its log was the longest, but recovery may have cut
//! it at a wrong bit. So it first copies what the other replicas have beyond its end.

use super::{
    ask,
    peer_logs::{PeerLogs, PeerRead},
};
use crate::state::Broker;
use klamm_log::{BatchOrder, choose_continuation, trusted_batches};
use klamm_partition::ShortLog;
use klamm_records::Batches;
use klamm_types::{BrokerId, Mono, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The longest time without progress for which a leader waits for other replicas if it lacks committed records, and
/// otherwise. Replicas that return later set the records aside that the leader lacks.
const WAIT_FOR_COMMITTED: Duration = Duration::from_secs(30);
const WAIT_FOR_OTHERS: Duration = Duration::from_secs(5);

const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The number of partitions that are completed at the same time.
const LANES: usize = 8;

pub(super) async fn run(broker: Arc<Broker>) {
    let requests = &broker.shards.outbox().short_logs;
    // each with the time of its first attempt or last progress
    let mut waiting: BTreeMap<TopicIdPartition, Option<Mono>> = BTreeMap::new();
    loop {
        if waiting.is_empty() {
            requests.wait().await;
        }
        for id in requests.take() {
            waiting.entry(id).or_default();
        }
        let all: Vec<_> = std::mem::take(&mut waiting).into_iter().collect();
        let lanes = all.chunks(all.len().div_ceil(LANES).max(1)).map(|lane| attempt_all(&broker, lane));
        waiting.extend(futures::future::join_all(lanes).await.into_iter().flatten());
        if !waiting.is_empty() {
            broker.node.world.sleep(RETRY_AFTER).await;
        }
    }
}

/// Returns the partitions that still wait.
async fn attempt_all(
    broker: &Broker,
    lane: &[(TopicIdPartition, Option<Mono>)],
) -> Vec<(TopicIdPartition, Option<Mono>)> {
    let (mut peers, mut waiting) = (PeerLogs::new(broker), Vec::new());
    for (id, since) in lane.iter().copied() {
        let mut since = since.unwrap_or_else(|| broker.node.now());
        while let Some(short) = ask(broker, id, move |shard| shard.short_log(id)).await.flatten()
            && !short.waits_for_bucket
        {
            let Some(silent) = extend(broker, &mut peers, id, short).await else {
                since = broker.node.now();
                continue;
            };
            if must_wait(broker, &short, &silent, since) {
                waiting.push((id, Some(since)));
                break;
            }
            ask(broker, id, move |shard| shard.lead_short_log(id, &short)).await;
        }
    }
    waiting
}

fn must_wait(broker: &Broker, short: &ShortLog, silent: &[BrokerId], since: Mono) -> bool {
    let waited = broker.node.now().since(since);
    if short.end.next < short.committed {
        return !silent.is_empty() && waited < WAIT_FOR_COMMITTED;
    }
    let image = broker.metadata.image();
    silent.iter().any(|id| image.broker(*id).is_some_and(|one| !one.fenced)) && waited < WAIT_FOR_OTHERS
}

/// Asks all other replicas once. Returns `None` if the log has grown, and otherwise the replicas that did not answer.
async fn extend(
    broker: &Broker,
    peers: &mut PeerLogs<'_>,
    id: TopicIdPartition,
    short: ShortLog,
) -> Option<Vec<BrokerId>> {
    let (mut offers, mut starts, mut silent) = (Vec::new(), Vec::new(), Vec::new());
    for peer in peers.replicas(id) {
        match peers.read(peer, id, short.end.next, short.end.epoch).await {
            PeerRead::Records(records) => {
                // the log start may be within the first batch
                let first = Batches::new(records.clone()).next().and_then(Result::ok);
                let next =
                    first.map_or(short.end.next, |first| first.header().base_offset.min(short.end.next));
                offers.push(trusted_batches(&records, BatchOrder { next, ..short.end }, short.is_compacted));
            }
            PeerRead::OutOfRange => match peers.log_start(peer, id).await {
                Some(start) => starts.push(start),
                None => silent.push(peer),
            },
            PeerRead::Unknown => silent.push(peer),
        }
    }
    let batches = choose_continuation(&offers).to_vec();
    if !batches.is_empty() {
        let has_grown = ask(broker, id, move |shard| shard.extend_short_log(id, &short, &batches)).await;
        return (has_grown != Some(true)).then(|| peers.replicas(id));
    }
    let Some(start) = starts.into_iter().filter(|start| *start > short.end.next).min() else {
        return Some(silent);
    };
    let restarted = ask(broker, id, move |shard| {
        shard.restart_short_log(id, &short, start);
        shard.short_log(id).is_some_and(|now| now.end.next == start)
    });
    (restarted.await != Some(true)).then(|| peers.replicas(id))
}
