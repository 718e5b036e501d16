//! Nodes sample each other's system clocks (`docs/internals/clocks.md`).

use crate::state::{Broker, Peer};
use klamm_client::ClientError;
use klamm_log::ClusterTime;
use klamm_net::ShutdownSignal;
use klamm_private::Clock;
use klamm_types::Wall;
use std::{sync::Arc, time::Duration};

/// With the own clock these are five, so one can be wrong while two others have never responded.
const PEERS_MIN: usize = 4;

/// The pause before new peers are sampled, and those that have not responded.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The longest delay of a start. The broker may already lead partitions, and their clients wait.
const START_DELAY_MAX: Duration = Duration::from_millis(500);

/// Starts the sampling. It ends with the shutdown signal.
pub fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    broker.spawn_until("peer clocks", shutdown, |broker| async move { run(&broker).await });
}

/// Samples the peers before the first client gets a timestamp, unless they have already confirmed the own clock.
pub async fn check_before_serving(broker: &Broker) {
    let node = &broker.node;
    let due = refresh_peers(broker);

    let skew = node.clock.skew();
    if skew.is_expiry_paused || skew.is_excessive() {
        // after a timeout the task takes over
        let _ = node.world.deadline(node.now().plus(START_DELAY_MAX), sample_all(broker, &due)).await;
    }
}

async fn run(broker: &Broker) {
    let node = &broker.node;
    loop {
        sample_all(broker, &refresh_peers(broker)).await;
        let _ = node.world.deadline(node.now().plus(RETRY_INTERVAL), node.clock.jumped.notified()).await;
    }
}

/// Tells the clock its current peers. Returns those whose sample is due.
fn refresh_peers(broker: &Broker) -> Vec<Peer> {
    let Some(mut peers) = choose_peers(broker) else { return Vec::new() };

    broker.node.clock.update(|time, now| {
        time.set_peers(now, peers.iter().map(Peer::id));
        peers.retain(|peer| time.is_due(now, peer.id()));
    });
    peers
}

/// Voters come first, because each node can reach them, also before it is unfenced. `None` until they are known.
fn choose_peers(broker: &Broker) -> Option<Vec<Peer>> {
    let node = &broker.node;
    let image = broker.metadata.image();
    let quorum = broker.controller.quorum();
    let voters: Vec<_> = quorum.voters().iter().collect();
    if voters.is_empty() {
        return None;
    }

    let mut peers = Vec::new();
    for voter in voters.iter().copied().filter(|voter| !image.is_kafka_controller(voter.key.id)) {
        let has_address = !voter.endpoints.is_empty();
        peers.push(if has_address { Peer::Voter(voter.clone()) } else { Peer::Broker(voter.key.id) });
    }

    // a dedicated controller has no credentials for the inter-broker listener
    if node.settings.is_broker() {
        let brokers = image.brokers().filter(|one| !one.fenced && !one.program().is_kafka());
        let others = brokers.filter(|one| voters.iter().all(|voter| voter.key.id != one.id));
        peers.extend(others.map(|one| Peer::Broker(one.id)));
    }

    peers.retain(|peer| peer.id() != node.id);

    // Dedicated controllers often share their time source, so enough brokers are asked to outvote them.
    let dedicated = voters.iter().filter(|voter| image.broker(voter.key.id).is_none()).count();
    peers.truncate(PEERS_MIN.max(2 * dedicated + 1));
    Some(peers)
}

async fn sample_all(broker: &Broker, peers: &[Peer]) {
    let results = futures::future::join_all(peers.iter().map(|peer| sample(broker, peer))).await;

    for (peer, result) in peers.iter().zip(results) {
        if let Err(error) = result {
            tracing::debug!(peer = %peer.id(), %error, "the clock of a node cannot be sampled");
        }
    }
}

async fn sample(broker: &Broker, peer: &Peer) -> Result<(), ClientError> {
    let node = &broker.node;
    let mut connection = peer.connect(broker).await?.with_timeout(ClusterTime::ROUND_TRIP_MAX);

    let sent = node.clock.system_now();
    let reported = connection.call_private(&Clock).await?.ok().map(Wall);
    node.clock.update(|time, now| time.record(now, peer.id(), sent, reported));
    Ok(())
}
