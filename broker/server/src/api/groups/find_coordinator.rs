//! FindCoordinator: the broker that coordinates a group or a transactional id. The first request creates the
//! coordinator's topic.

use crate::{
    api::{call::Call, topics::auto_create::create_internal_topic},
    state::metadata_view::BrokerAddress,
};
use klamm_group::partition_for;
use klamm_metadata::decide::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, FindCoordinatorResponse, find_coordinator_response::Coordinator,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_share::ShareKey;
use klamm_types::Str;
use std::sync::Arc;

/// Kafka's types of coordinators.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// The first version with several keys (KIP-699).
const BATCHED_FROM: i16 = 4;

/// The first version with share coordinators (KIP-932).
const SHARE_FROM: i16 = 6;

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
    let record = |kind| move |_: &ErrorCode| call.record_denial(Operation::Describe, kind, key);
    let allowed = match key_type {
        GROUP => call.check_group(Operation::Describe, key).inspect_err(record(ResourceType::Group)),
        TRANSACTION => call
            .check_transactional_id(Operation::Describe, key)
            .inspect_err(record(ResourceType::TransactionalId)),
        SHARE => call.check_cluster(Operation::ClusterAction),
        _ => Ok(()),
    };
    let result = match key_type {
        _ if let Err(error) = allowed => Err((error, error.message())),
        GROUP => coordinator_of(call, CONSUMER_OFFSETS, key).await,
        TRANSACTION if has_transactions(call) => coordinator_of(call, TRANSACTION_STATE, key).await,
        // InitProducerId refuses the producer, which ends all clients at once. Some retry after an error here.
        TRANSACTION => this_broker(call),
        SHARE => match ShareKey::parse(key).filter(|_| call.version >= SHARE_FROM) {
            Some(key) => coordinator_of(call, SHARE_GROUP_STATE, &key.to_string()).await,
            None => {
                Err((ErrorCode::InvalidRequest, "the key of a share partition is group:topic id:partition"))
            }
        },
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

/// Producers that have their id keep their coordinator at level 0, so that they can end their transactions.
fn has_transactions(call: &Call) -> bool {
    let image = call.broker.metadata.image();
    klamm_metadata::decide::serves_transactions(&image) || image.topic(TRANSACTION_STATE).is_some()
}

async fn coordinator_of(
    call: &Call,
    topic: &str,
    key: &str,
) -> Result<BrokerAddress, (ErrorCode, &'static str)> {
    let unavailable = |message| (ErrorCode::CoordinatorNotAvailable, message);
    let broker = &call.broker;
    if broker.metadata.image().topic(topic).is_none()
        && let Err(error) = create_internal_topic(broker.shared(), topic).await
    {
        tracing::error!(topic, %error, "an internal topic cannot be created, so its coordinators are unavailable");
    }
    let image = broker.metadata.image();
    let topic =
        image.topic(topic).ok_or_else(|| unavailable("the coordinator's topic cannot be created now"))?;
    let index = partition_for(key, i32::try_from(topic.partitions.len()).unwrap_or(0));
    let leader = topic.partition(index).map(|partition| partition.leader);
    let mut nodes = broker.metadata.broker_addresses(&call.peer.listener).into_iter();
    nodes
        .find(|node| Some(node.id) == leader)
        .ok_or_else(|| unavailable("the coordinator's partition has no leader"))
}
