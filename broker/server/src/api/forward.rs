//! Requests that the active controller decides. Clients may send them to any broker. A broker that is not the active controller forwards
//! them in an Envelope with the client's principal and address (KIP-590). During an election the client waits; it does not get
//! `NOT_CONTROLLER`.

use crate::{
    api::{
        audit::{Audited, Pending},
        authorization::decide_allowed,
        call::{Call, Scope, answer, body},
        controller::envelope::{octets, principal, unframed},
        topics::repeated,
    },
    mutants,
    state::Broker,
};
use klamm_auth::session::Client;
use klamm_broker_controller::{AttemptError, Leadership, NotController};
use klamm_metadata::decide::{METADATA_TOPIC, Refused};
use klamm_net::{Peer, PendingAnswer, Reservation};
use klamm_protocol::{
    ApiKey, DescribeQuorumRequest, EnvelopeRequest, EnvelopeResponse, ErrorCode, Request, RequestFrame,
    decode_response,
    describe_quorum_request::{PartitionData, TopicData},
    encode_request,
};
use klamm_security::Principal;
use klamm_types::{Mono, SecurityProtocol, Str};
use std::{
    future::Future,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

/// The maximum time for forwarding a request. It is a little shorter than the default request timeout of clients.
const FORWARD_MAX: Duration = Duration::from_secs(25);

/// The maximum wait until this broker's metadata contains the result of a forwarded request. The metadata of a connected broker lags less.
const METADATA_WAIT_MAX: Duration = Duration::from_secs(1);

/// The forwarded requests that do not change the metadata.
const READ_ONLY: &[ApiKey] = &[ApiKey::DescribeQuorum, ApiKey::ListPartitionReassignments];

/// Decodes a request. The reply has it decided by the active controller.
pub fn serve<R, D, W>(
    call: Call,
    frame: &RequestFrame,
    reservation: Reservation,
    decide: D,
    error_response: fn(&R, &Refused) -> R::Response,
) -> PendingAnswer
where
    R: Audited,
    D: Fn(Arc<Call>, R) -> W + Send + Sync + 'static,
    W: Future<Output = Result<R::Response, NotController>> + Send + 'static,
{
    let request: R = match body(frame) {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    Box::pin(async move {
        let call = Arc::new(call);
        let audit = Pending::begin(&call, &request);
        let response = forward_and_wait(&call, &request, decide, error_response).await;
        audit.finish::<R>(&response);
        drop(reservation);
        answer::<R>(&call, response)
    })
}

/// Like [`forward`]. Returns when this broker's metadata contains the result. A controller listener forwards
/// nothing: its clients look for the active controller themselves (KIP-919).
pub async fn forward_and_wait<R, D, W>(
    call: &Arc<Call>,
    request: &R,
    decide: D,
    error_response: fn(&R, &Refused) -> R::Response,
) -> R::Response
where
    R: Request,
    D: Fn(Arc<Call>, R) -> W,
    W: Future<Output = Result<R::Response, NotController>>,
{
    if call.scope == Scope::Controller {
        let decided = decide_allowed(call, request.clone(), &decide, error_response).await;
        return decided.unwrap_or_else(|error| error_response(request, &error.into()));
    }
    let response = forward(call, request, decide, error_response).await;
    if !READ_ONLY.contains(&R::KEY) {
        wait_for_metadata(call).await;
    }
    response
}

/// Decides a request on this node if it is the active controller, else forwards it. Retries until there is a response.
pub async fn forward<R, D, W>(
    call: &Arc<Call>,
    request: &R,
    decide: D,
    error_response: fn(&R, &Refused) -> R::Response,
) -> R::Response
where
    R: Request,
    D: Fn(Arc<Call>, R) -> W,
    W: Future<Output = Result<R::Response, NotController>>,
{
    let (controller, channel) = (&call.broker.controller, &call.broker.channel);
    let deadline = call.broker.node.now().plus(FORWARD_MAX);
    let before = call.broker.metadata.image();
    let is_change = !READ_ONLY.contains(&R::KEY);
    let mut is_repeated_change = false;
    loop {
        let seen = controller.leadership();
        let decided = match seen.active {
            true => {
                let decided = decide_allowed(call, request.clone(), &decide, error_response).await;
                decided.map_err(|NotController| {
                    let text = "this node is not the active controller any more";
                    Refused::new(ErrorCode::NotController, text)
                })
            }
            false if is_own_request_to_kafka(call, &seen) => {
                channel.ask(&seen, request, deadline).await.map_err(Refused::from)
            }
            false => send_envelope(call, &seen, request, deadline).await,
        };
        let refused = match decided {
            Ok(mut response) if is_repeated_change => {
                wait_for_metadata(call).await;
                repeated::correct(call, &before, request, &mut response);
                return response;
            }
            Ok(response) => return response,
            Err(refused) => refused,
        };
        if refused.code != ErrorCode::NotController {
            return error_response(request, &refused);
        }
        is_repeated_change |= is_change && seen.leader.is_some() && !mutants::RefuseRepeatedRequest.active();
        if !channel.pause(&seen, deadline).await {
            let mut text = format!("no active controller has answered within {FORWARD_MAX:?}: {refused}");

            // What was sent can arrive after its connection is closed here.
            if is_repeated_change {
                text += "; the request may still take effect";
            }
            return error_response(request, &Refused::new(ErrorCode::RequestTimedOut, text));
        }
    }
}

/// Kafka's authorizer does not know the principals of Klamm's nodes. So a broker creates its topics as Kafka's brokers
/// do: without an Envelope, with the login of its connection.
fn is_own_request_to_kafka(call: &Call, seen: &Leadership) -> bool {
    let is_own = call.key == ApiKey::CreateTopics && call.client.is_member();
    is_own && seen.leader.is_some_and(|leader| call.broker.metadata.image().is_kafka_controller(leader))
}

/// Waits until this broker has applied all metadata that the active controller has committed by now. A client that has created a topic
/// must find it when it sends its next request to the same broker.
pub(super) async fn wait_for_metadata(call: &Call) {
    let seen = call.broker.controller.leadership();
    if seen.active {
        return; // this broker has decided the request, and applied the result
    }
    let until = call.broker.node.now().plus(call.broker.controller.stretch(METADATA_WAIT_MAX));
    let partitions = vec![PartitionData { partition_index: 0 }];
    let topics = vec![TopicData { topic_name: Str::from_static(METADATA_TOPIC), partitions }];
    // an error is ignored here: the client's request has its response already
    let Ok(response) = call.broker.channel.ask(&seen, &DescribeQuorumRequest { topics }, until).await else {
        return;
    };
    let committed = response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.high_watermark);
    let committed = committed.max().unwrap_or_default();
    call.broker.metadata.wait_until(until, |image| image.position.end.0 >= committed).await;
}

/// Forwards a request once, in the newest version that both the client and the active controller support. During an upgrade the active
/// controller may be older than this broker.
async fn send_envelope<R: Request>(
    call: &Call,
    seen: &Leadership,
    request: &R,
    deadline: Mono,
) -> Result<R::Response, Refused> {
    let fault = |error: &dyn std::fmt::Display| {
        tracing::error!(api = R::KEY.name(), %error, "a request cannot be forwarded");
        Refused::new(ErrorCode::UnknownServerError, format!("{} cannot be forwarded: {error}", R::KEY.name()))
    };
    let principal = principal(&call.client).map_err(|e| fault(&e))?;
    let decided = call.broker.channel.ask_over(seen, deadline, async |connection| {
        let version = connection.version::<R>(call.version).map_err(AttemptError::from)?;
        let client_id = Some(call.client_id.clone());
        let frame = encode_request(call.correlation_id, client_id, version, request).map_err(|error| {
            let text =
                format!("the active controller serves {} up to version {version}: {error}", R::KEY.name());
            Refused::new(ErrorCode::UnsupportedVersion, text)
        })?;
        let envelope = EnvelopeRequest {
            request_data: unframed(&frame),
            request_principal: Some(principal.clone()),
            client_host_address: octets(call.peer.address.ip()),
        };
        Ok::<_, Refused>((version, connection.call(&envelope).await.map_err(AttemptError::from)?))
    });
    let (version, response): (i16, EnvelopeResponse) = decided.await?;
    match (ErrorCode::from_code(response.error_code), response.response_data) {
        (Some(ErrorCode::None), Some(data)) => {
            decode_response(data, version).map(|(_, response)| response).map_err(|e| fault(&e))
        }
        (Some(ErrorCode::NotController), _) => Err(Refused::new(
            ErrorCode::NotController,
            "the node that was asked is not the active controller",
        )),
        (code, _) => {
            let code = code.unwrap_or(ErrorCode::UnknownServerError);
            Err(Refused::new(code, format!("the active controller has refused {}", R::KEY.name())))
        }
    }
}

/// Creates the call for a request of the broker itself, such as the creation of `__consumer_offsets`.
pub fn own_call(broker: &Arc<Broker>, key: ApiKey, version: i16) -> Arc<Call> {
    let peer = Peer {
        address: SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 0),
        listener: Str::default(),
        protocol: SecurityProtocol::Plaintext,
        identity: None,
        subject: None,
        certificate_start_seconds: 0,
    };
    let arrived = broker.node.now();
    Arc::new(Call {
        broker: Arc::clone(broker).into(),
        peer: Arc::new(peer),
        client: Client::new(
            Principal::member(&format!("broker-{}", broker.node.id)),
            Ipv4Addr::LOCALHOST.into(),
        ),
        scope: Scope::Broker,
        version,
        arrived,
        first_byte: arrived,
        frame_bytes: 0,
        key,
        client_id: Str::from(format!("broker-{}", broker.node.id).as_str()),
        connection: Arc::default(),
        round_trip: std::time::Duration::ZERO,
        correlation_id: 0,
        throttling: None,
    })
}
