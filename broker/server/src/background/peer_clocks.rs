//! Nodes sample each other's system clocks (`docs/internals/clocks.md`).
//!
//! The request is DescribeConfigs for the defaults of all brokers, with [`KEY`] as its only key. The value in the
//! response is the Unix time in milliseconds. Apache Kafka and earlier versions respond without a value.

use crate::state::Broker;
use klamm_broker_controller::wire::endpoint_on;
use klamm_client::ClientError;
use klamm_log::ClusterTime;
use klamm_metadata::ResourceKind;
use klamm_net::ShutdownSignal;
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_quorum::Endpoint;
use klamm_settings::{elements, keys};
use klamm_types::{BrokerId, Str, Wall};
use std::{sync::Arc, time::Duration};

const KEY: &str = "klamm.clock";

/// With the own clock these are five, so one can be wrong while two others have never responded.
const PEERS_MIN: usize = 4;

/// The pause before new peers are sampled, and those that have not responded.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The longest delay of a start. The broker may already lead partitions, and their clients wait.
const START_DELAY_MAX: Duration = Duration::from_millis(500);

struct Peer {
    id: BrokerId,
    /// The controller listener of a voter. Other peers are reached on the inter-broker listener.
    controller: Option<Endpoint>,
}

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
        time.set_peers(now, peers.iter().map(|peer| peer.id));
        peers.retain(|peer| time.is_due(now, peer.id));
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

    let listeners = node.settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let listener = elements(&listeners).next().unwrap_or_default();
    let mut peers = Vec::new();
    for voter in voters.iter().filter(|voter| !image.is_kafka_controller(voter.key.id)) {
        let endpoint = endpoint_on(&voter.endpoints, listener);
        peers.push(Peer { id: voter.key.id, controller: endpoint.cloned() });
    }

    // a dedicated controller has no credentials for the inter-broker listener
    if node.settings.is_broker() {
        let brokers = image.brokers().filter(|one| !one.fenced && !one.program().is_kafka());
        let others = brokers.filter(|one| voters.iter().all(|voter| voter.key.id != one.id));
        peers.extend(others.map(|one| Peer { id: one.id, controller: None }));
    }

    peers.retain(|peer| peer.id != node.id);

    // Dedicated controllers often share their time source, so enough brokers are asked to outvote them.
    let dedicated = voters.iter().filter(|voter| image.broker(voter.key.id).is_none()).count();
    peers.truncate(PEERS_MIN.max(2 * dedicated + 1));
    Some(peers)
}

async fn sample_all(broker: &Broker, peers: &[Peer]) {
    let results = futures::future::join_all(peers.iter().map(|peer| sample(broker, peer))).await;

    for (peer, result) in peers.iter().zip(results) {
        if let Err(error) = result {
            tracing::debug!(peer = %peer.id, %error, "the clock of a node cannot be sampled");
        }
    }
}

async fn sample(broker: &Broker, peer: &Peer) -> Result<(), ClientError> {
    let node = &broker.node;
    let connection = match &peer.controller {
        Some(endpoint) => node.peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await?,
        None => broker.connect_to(peer.id).await?,
    };
    let resource = DescribeConfigsResource {
        resource_type: ResourceKind::Broker.wire(),
        resource_name: Str::default(),
        configuration_keys: Some(vec![KEY.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };

    let sent = node.clock.system_now();
    let response = connection.with_timeout(ClusterTime::ROUND_TRIP_MAX).call(&request).await?;
    node.clock.update(|time, now| time.record(now, peer.id, sent, parse_time(&response)));
    Ok(())
}

fn parse_time(response: &DescribeConfigsResponse) -> Option<Wall> {
    let entry = response.results.first()?.configs.iter().find(|entry| entry.name == KEY)?;
    entry.value.as_deref()?.parse().ok().map(Wall)
}

pub fn is_query(request: &DescribeConfigsRequest) -> bool {
    let [resource] = &request.resources[..] else { return false };

    resource.resource_type == ResourceKind::Broker.wire()
        && matches!(resource.configuration_keys.as_deref(), Some([key]) if *key == KEY)
}

/// Reports the uncorrected time, so that no clock counts twice. The caller checks the permission.
pub fn answer(broker: &Broker) -> DescribeConfigsResponse {
    let value = Some(broker.node.world.clock.system_time().0.to_string().into());
    let configs = vec![DescribeConfigsResourceResult { name: KEY.into(), value, ..Default::default() }];

    let result =
        DescribeConfigsResult { resource_type: ResourceKind::Broker.wire(), configs, ..Default::default() };
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}
