//! DescribeCluster: the brokers (KIP-700), or on a controller listener the controllers (KIP-919).

use crate::api::call::{Call, Scope};
use klamm_broker_controller::wire::endpoint_on;
use klamm_protocol::{
    DescribeClusterRequest, DescribeClusterResponse, ErrorCode,
    describe_cluster_response::DescribeClusterBroker,
};
use klamm_security::acl::Operation;
use klamm_types::Str;
use std::sync::Arc;

/// The endpoint types of Kafka.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub async fn handle(call: Arc<Call>, request: DescribeClusterRequest) -> DescribeClusterResponse {
    if call.scope == Scope::Controller
        && let Err(error) = call.check_cluster(Operation::Alter)
    {
        return DescribeClusterResponse { error_code: error.code(), ..Default::default() };
    }
    let mut response = describe(&call, &request);
    let includes_operations = request.include_cluster_authorized_operations && response.error_code == 0;
    response.cluster_authorized_operations = call.authorized_cluster_operations(includes_operations);
    response
}

fn describe(call: &Call, request: &DescribeClusterRequest) -> DescribeClusterResponse {
    let requested = if call.version == 0 { BROKERS } else { request.endpoint_type };
    match call.scope {
        _ if ![BROKERS, CONTROLLERS].contains(&requested) => DescribeClusterResponse {
            error_code: ErrorCode::UnsupportedEndpointType.code(),
            error_message: Some(Str::from_static("there are brokers (endpoint type 1) and controllers (2)")),
            ..Default::default()
        },
        Scope::Broker if requested == BROKERS => brokers(call, request.include_fenced_brokers),
        Scope::Broker => mismatched("a client listener describes only brokers (endpoint type 1)", BROKERS),
        Scope::Controller if requested == CONTROLLERS => controllers(call),
        Scope::Controller => {
            mismatched("a controller listener describes only controllers (endpoint type 2)", CONTROLLERS)
        }
    }
}

fn mismatched(text: &'static str, endpoint_type: i8) -> DescribeClusterResponse {
    DescribeClusterResponse {
        error_code: ErrorCode::MismatchedEndpointType.code(),
        error_message: Some(Str::from_static(text)),
        endpoint_type,
        ..Default::default()
    }
}

fn brokers(call: &Call, include_fenced: bool) -> DescribeClusterResponse {
    let image = call.broker.metadata.image();
    let endpoints = call.broker.metadata.broker_addresses(&call.peer.listener);
    // As with Kafka, this may be any broker: it forwards the requests to the active controller.
    let controller_id = endpoints.iter().map(|one| one.id.0).min().unwrap_or(-1);
    let fenced = image.brokers().filter(|broker| broker.fenced && include_fenced).filter_map(|broker| {
        let endpoint = broker.endpoint(&call.peer.listener)?;
        Some(DescribeClusterBroker {
            broker_id: broker.id.0,
            is_fenced: true,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: broker.rack.clone(),
        })
    });
    let active = endpoints.into_iter().map(|one| DescribeClusterBroker {
        broker_id: one.id.0,
        is_fenced: false,
        host: one.host,
        port: one.port,
        rack: one.rack,
    });
    let mut brokers: Vec<_> = active.chain(fenced).collect();
    brokers.sort_by_key(|broker| broker.broker_id);
    response(call, BROKERS, controller_id, brokers)
}

fn controllers(call: &Call) -> DescribeClusterResponse {
    let quorum = call.broker.controller.quorum();
    let leader = call.broker.controller.leadership().leader.map_or(-1, |leader| leader.0);
    let node = |voter: &klamm_quorum::Voter| {
        let endpoint = endpoint_on(&voter.endpoints, &call.peer.listener)?;
        Some(DescribeClusterBroker {
            broker_id: voter.key.id.0,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            ..Default::default()
        })
    };
    response(call, CONTROLLERS, leader, quorum.voters().iter().filter_map(node).collect())
}

fn response(
    call: &Call,
    endpoint_type: i8,
    controller_id: i32,
    brokers: Vec<DescribeClusterBroker>,
) -> DescribeClusterResponse {
    DescribeClusterResponse {
        endpoint_type,
        cluster_id: call.broker.node.cluster_id.clone(),
        controller_id,
        brokers,
        ..Default::default()
    }
}
