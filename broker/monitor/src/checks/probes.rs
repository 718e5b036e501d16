//! Probes this node's listeners, log threads, followers and peers. No probe writes a record.

use super::listeners;
use crate::{Host, Process, mutants};
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use klamm_evidence::{ProbeResult, ProbeTarget};
use klamm_metadata::Image;
use klamm_settings::keys;
use klamm_types::BrokerId;
use std::{collections::BTreeSet, time::Duration};

/// New targets, and those that have not passed, are probed this often.
const TICK: Duration = Duration::from_secs(1);

pub(super) const PROBE_MAX: Duration = Duration::from_secs(5);

/// Each broker probes those with the next ids, so its cost does not grow with the cluster.
const PEERS_MAX: usize = 4;

pub(super) async fn run(broker: &dyn Host, status: &dyn Process, interval: Duration) {
    let mut running = BTreeSet::new();
    let mut jobs = FuturesUnordered::new();

    loop {
        let targets = find_targets(broker);
        broker.monitor().probes.lock().retain(|target, _| targets.contains(target));

        for target in targets {
            if running.insert(target.clone()) {
                broker.monitor().probes.lock().entry(target.clone()).or_default();
                jobs.push(probe_and_rest(broker, status, target, interval).boxed());
            }
        }

        let mut tick = broker.world().sleep(TICK);
        loop {
            tokio::select! {
                biased;
                Some(target) = jobs.next() => {
                    running.remove(&target);
                }
                () = &mut tick => break,
            }
        }
    }
}

fn find_targets(broker: &dyn Host) -> BTreeSet<ProbeTarget> {
    let mut targets: BTreeSet<_> =
        listeners::open_names(broker).into_iter().map(ProbeTarget::Listener).collect();

    // A dedicated controller has no replicas, and no credentials for the inter-broker listener.
    if !broker.settings().is_broker() {
        return targets;
    }

    let me = broker.id();
    let image = broker.image();
    let led = image.topics().flat_map(|topic| &topic.partitions).filter(|partition| partition.leader == me);
    let followers: BTreeSet<BrokerId> = led.flat_map(|partition| partition.isr.iter().copied()).collect();

    let mut peers: Vec<_> =
        image.brokers().filter(|one| one.id != me && one.is_active()).map(|one| one.id).collect();
    peers.sort_by_key(|id| (*id < me, *id));

    targets.extend((0..broker.shards().all().count()).map(ProbeTarget::LogThread));
    targets.extend(peers.iter().take(PEERS_MAX).map(|id| ProbeTarget::Peer(id.0)));
    targets.extend(peers.iter().filter(|id| followers.contains(id)).map(|id| ProbeTarget::Follower(id.0)));
    targets
}

async fn probe_and_rest(
    broker: &dyn Host,
    status: &dyn Process,
    target: ProbeTarget,
    interval: Duration,
) -> ProbeTarget {
    let result = match &target {
        ProbeTarget::Listener(name) => listeners::probe(broker, status, name).await,
        ProbeTarget::Peer(id) => probe_peer(broker, BrokerId(*id)).await,
        ProbeTarget::LogThread(index) => probe_log_thread(broker, *index).await,
        ProbeTarget::Follower(id) => check_follower(broker, BrokerId(*id)),
    };

    let has_passed = result == ProbeResult::Passed;
    if let Some(attempts) = broker.monitor().probes.lock().get_mut(&target) {
        attempts.record(Duration::from_nanos(broker.now().0), result);
    }

    if has_passed {
        broker.world().sleep(interval.saturating_sub(TICK)).await;
    }
    target
}

/// Opens a new connection, because an old one outlives a closed port, an expired certificate and a changed password.
async fn probe_peer(broker: &dyn Host, peer: BrokerId) -> ProbeResult {
    if mutants::TrustUnfencedPeers.active() {
        return ProbeResult::Passed;
    }

    let deadline = broker.now().plus(broker.controller().stretch(PROBE_MAX));
    let error = match broker.world().deadline(deadline, broker.connect_to_broker(peer)).await {
        Ok(Ok(_)) => return ProbeResult::Passed,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the connection timed out".to_owned(),
    };

    if has_handed_over(&broker.image(), peer) {
        ProbeResult::Bypassed(error)
    } else {
        ProbeResult::Failed(error)
    }
}

fn has_handed_over(image: &Image, peer: BrokerId) -> bool {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    let mut replicated =
        partitions.filter(|one| one.replicas.len() > 1 && one.replicas.contains(&peer)).peekable();

    replicated.peek().is_some() && replicated.all(|one| !one.isr.contains(&peer))
}

async fn probe_log_thread(broker: &dyn Host, index: usize) -> ProbeResult {
    let deadline = broker.now().plus(PROBE_MAX);

    match broker.world().deadline(deadline, broker.shards().get(index).try_ask(|_| ())).await {
        Ok(Some(())) => ProbeResult::Passed,
        Ok(None) if broker.shards().get(index).is_stalled() => {
            ProbeResult::Bypassed("a log thread waits for a demoted disk".to_owned())
        }
        Ok(None) | Err(_) => ProbeResult::Failed("a log thread does not respond".to_owned()),
    }
}

/// Followers fetch also while there are no records. One that has stopped stays in the ISR until the next record.
fn check_follower(broker: &dyn Host, follower: BrokerId) -> ProbeResult {
    let now = broker.now();
    let fetch_wait: Duration = broker.settings().read(keys::REPLICA_FETCH_WAIT_MAX_MS);
    let last_fetch = *broker.monitor().fetches.lock().entry(follower).or_insert(now);

    if now.since(last_fetch) <= fetch_wait + PROBE_MAX {
        return ProbeResult::Passed;
    }
    ProbeResult::Failed(format!("it is in the ISR, but does not fetch from broker {}", broker.id()))
}
