//! FindCoordinator: the broker that coordinates a group. The first request creates `__consumer_offsets`.

use crate::{
    api::{call::Call, topics::auto_create::create_consumer_offsets},
    state::metadata_view::BrokerAddress,
};
use klamm_group::partition_for;
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, FindCoordinatorResponse, find_coordinator_response::Coordinator,
};
use klamm_security::acl::Operation;
use klamm_types::Str;
use std::sync::Arc;

/// Kafka's types of coordinators.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// The first version with several keys (KIP-699).
const BATCHED_FROM: i16 = 4;

pub async fn handle(call: Arc<Call>, request: FindCoordinatorRequest) -> FindCoordinatorResponse {
    call.broker.unreachable_leaders.wait_until_fenced(&call.broker.metadata).await;
    if call.version >= BATCHED_FROM {
        let mut coordinators = Vec::with_capacity(request.coordinator_keys.len());
        for key in &request.coordinator_keys {
            coordinators.push(find(&call, request.key_type, key).await);
        }
        return FindCoordinatorResponse { coordinators, ..Default::default() };
    }
    let coordinator = find(&call, request.key_type, &request.key).await;
    FindCoordinatorResponse {
        error_code: coordinator.error_code,
        error_message: coordinator.error_message,
        node_id: coordinator.node_id,
        host: coordinator.host,
        port: coordinator.port,
        ..Default::default()
    }
}

async fn find(call: &Call, key_type: i8, key: &Str) -> Coordinator {
    let allowed = match key_type {
        GROUP => call.check_group(Operation::Describe, key),
        TRANSACTION => call.check_transactional_id(Operation::Describe, key),
        SHARE => call.check_cluster(Operation::ClusterAction),
        _ => Ok(()),
    };
    let result = match key_type {
        _ if let Err(error) = allowed => Err((error, error.message())),
        GROUP => of_group(call, key).await,
        // InitProducerId refuses the producer, which ends all clients at once. Some retry after an error here.
        TRANSACTION => this_broker(call),
        SHARE => Err((ErrorCode::InvalidRequest, "share groups are not served yet")),
        _ => Err((ErrorCode::InvalidRequest, "this coordinator type is unknown")),
    };
    let blank = Coordinator { key: key.clone(), node_id: -1, port: -1, ..Default::default() };
    match result {
        Ok(node) => Coordinator { node_id: node.id.0, host: node.host, port: node.port, ..blank },
        Err((error, message)) => {
            Coordinator { error_code: error.code(), error_message: Some(Str::from_static(message)), ..blank }
        }
    }
}

fn this_broker(call: &Call) -> Result<BrokerAddress, (ErrorCode, &'static str)> {
    let mut nodes = call.broker.metadata.broker_addresses(&call.peer.listener).into_iter();
    let own = nodes.find(|node| node.id == call.broker.node.id);
    own.ok_or((ErrorCode::CoordinatorNotAvailable, "this broker is not registered yet"))
}

async fn of_group(call: &Call, group: &Str) -> Result<BrokerAddress, (ErrorCode, &'static str)> {
    let unavailable = |message| (ErrorCode::CoordinatorNotAvailable, message);
    let broker = &call.broker;
    if broker.metadata.image().topic(CONSUMER_OFFSETS).is_none()
        && let Err(error) = create_consumer_offsets(broker).await
    {
        tracing::error!(%error, "__consumer_offsets cannot be created, so consumer groups are unavailable");
    }
    let image = broker.metadata.image();
    let topic = image
        .topic(CONSUMER_OFFSETS)
        .ok_or_else(|| unavailable("__consumer_offsets cannot be created now"))?;
    let index = partition_for(group, i32::try_from(topic.partitions.len()).unwrap_or(0));
    let leader = topic.partition(index).map(|partition| partition.leader);
    let mut nodes = broker.metadata.broker_addresses(&call.peer.listener).into_iter();
    nodes
        .find(|node| Some(node.id) == leader)
        .ok_or_else(|| unavailable("the group's partition of __consumer_offsets has no leader"))
}
