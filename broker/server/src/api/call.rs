//! A request with its context, and the encoding of its response.

use super::{
    audit::{Audited, Pending},
    connection::ConnectionState,
    throttling::Throttling,
};
use crate::{group::Groups, state::Broker};
use klamm_auth::session::Client;
use klamm_coordinator_runtime::{Confirmation, confirm_leadership};
use klamm_net::{Answer, Peer, PendingAnswer, Reservation};
use klamm_protocol::{ApiKey, ErrorCode, Request, RequestFrame, encode_response};
use klamm_security::acl::Operation;
use klamm_settings::{elements, keys};
use klamm_types::{Mono, Str};
use std::{
    future::Future,
    ops::Deref,
    sync::{Arc, Once},
    time::Duration,
};

/// A request and its context.
#[derive(Clone)]
pub struct Call {
    pub broker: BrokerRef,
    pub peer: Arc<Peer>,
    /// The client, with its principal.
    pub client: Client,
    /// The kind of listener. It determines the APIs that are served.
    pub scope: Scope,
    /// The version of the request and of its response.
    pub version: i16,
    /// The time of arrival.
    pub arrived: Mono,
    /// The time at which the request began to arrive. It equals `arrived` while tracing is off.
    pub first_byte: Mono,
    /// The time between the first two requests of the connection. Clients wait for the response to the first one.
    pub round_trip: Duration,
    pub frame_bytes: usize,
    pub key: ApiKey,
    /// The client id in the request header.
    pub client_id: Str,
    pub connection: Arc<ConnectionState>,
    /// The correlation id of the request and of its response.
    pub correlation_id: i32,
    /// The use of the client's quotas, if it has any.
    pub throttling: Option<Arc<Throttling>>,
}

/// A connection's reference to the broker. Its clones have their own count, which other connections do not write.
#[derive(Clone)]
#[expect(clippy::redundant_allocation, reason = "the outer count is the purpose")]
pub struct BrokerRef(Arc<Arc<Broker>>);

impl BrokerRef {
    /// The reference for work that outlives the request.
    pub fn shared(&self) -> &Arc<Broker> {
        &self.0
    }
}

impl From<Arc<Broker>> for BrokerRef {
    fn from(broker: Arc<Broker>) -> Self {
        Self(Arc::new(broker))
    }
}

impl Deref for BrokerRef {
    type Target = Broker;

    fn deref(&self) -> &Broker {
        &self.0
    }
}

impl Call {
    /// Returns true if the client may act as a follower, which reads uncommitted records and moves high watermarks. Outside of the listeners
    /// for brokers it needs an explicit permission. Followers come through another listener while the inter-broker listener is changed.
    pub fn is_between_brokers(&self) -> bool {
        /// Any client can cause the warning, so it appears once.
        static WARNING: Once = Once::new();
        let node = &self.broker.node;
        let is_allowed = self.may_act_as_follower();
        if !is_allowed {
            node.metrics.replicas_refused.inc();
            self.deny_on_cluster(Operation::ClusterAction);
            WARNING.call_once(|| {
                tracing::warn!(
                    listener = %self.peer.listener,
                    client = %self.peer.address,
                    "a follower was refused outside of the inter-broker listener; if it is a broker, add the listener to klamm.replica.listener.names"
                );
            });
        }
        is_allowed
    }

    /// Like [`Call::is_between_brokers`], without reporting a refusal.
    pub fn may_act_as_follower(&self) -> bool {
        let node = &self.broker.node;
        let is_used = |name: &str| self.peer.listener.eq_ignore_ascii_case(name);
        is_used(&node.peers.inter_broker_listener())
            || elements(&node.settings.read(keys::KLAMM_REPLICA_LISTENER_NAMES)).any(is_used)
            || self.is_granted_on_cluster(Operation::ClusterAction)
    }

    /// Closes the connection in place of the response. Consumers retry after that.
    pub fn hang_up(&self, reason: &'static str) {
        self.connection.hang_up.get_or_init(|| reason);
    }

    /// Sends a request to the coordinator of a group.
    pub async fn ask_group<A>(&self, group: &str, request: klamm_group::Request) -> A
    where
        A: TryFrom<klamm_group::Response, Error = klamm_group::Response>,
    {
        let (broker, context) = (&self.broker, self.group_context());
        let not_coordinator = || {
            let refusal = request.error_response(&context, ErrorCode::NotCoordinator);
            A::try_from(refusal).expect("each kind of request has its own kind of answer")
        };
        let Some(index) = Groups::partition_of(&broker.metadata.image(), group) else {
            return not_coordinator();
        };
        if request.needs_confirmed_leadership()
            && let Some(log) = broker.groups.coordinators.log(index)
        {
            match confirm_leadership(&broker.node.world, &**broker, &log).await {
                Confirmation::Leads => {}
                Confirmation::Deposed => return not_coordinator(),
                Confirmation::Unproven => {
                    self.hang_up("the coordinator cannot prove that it still leads");
                    return not_coordinator();
                }
            }
        }
        broker.groups.ask_partition(index, context, request).await
    }

    /// The client's data for the group coordinator. The address has the format of Java.
    pub fn group_context(&self) -> klamm_group::Context {
        klamm_group::Context {
            api_version: self.version,
            client_id: self.client_id.clone(),
            client_host: format!("/{}", self.peer.address.ip()).into(),
        }
    }
}

/// The kinds of listeners. Controller listeners serve other APIs than client listeners, as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// A listener for clients and brokers.
    Broker,
    /// A listener for controllers, brokers that send requests to them, and tools.
    Controller,
}

pub fn close(reason: String) -> PendingAnswer {
    Box::pin(async move { Answer::Close(reason) })
}

/// Decodes the body of a request. A malformed body closes the connection, as with Kafka.
pub fn body<R: Request>(frame: &RequestFrame) -> Result<R, PendingAnswer> {
    frame.body().map_err(|error| close(format!("{} version {}: {error}", frame.key.name(), frame.version)))
}

/// Decodes a request. The reply runs `handler` and encodes the response.
pub fn serve<R, F, W>(call: Call, frame: &RequestFrame, reservation: Reservation, handler: F) -> PendingAnswer
where
    R: Audited,
    F: FnOnce(Arc<Call>, R) -> W + Send + 'static,
    W: Future<Output = R::Response> + Send + 'static,
{
    let request = match body(frame) {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    Box::pin(async move {
        let call = Arc::new(call);
        let audit = Pending::begin(&call, &request);
        let response = handler(Arc::clone(&call), request).await;
        audit.finish::<R>(&response);
        drop(reservation);

        // The handlers of a connection run in turn, so the reason is this one's.
        match (call.connection.hang_up.get(), call.connection.last_response.get()) {
            (Some(reason), _) => Answer::SendAndClose(Vec::new(), (*reason).to_owned()),
            (None, Some(reason)) => close_after(answer::<R>(&call, response), reason),
            (None, None) => answer::<R>(&call, response),
        }
    })
}

fn close_after(answer: Answer, reason: &str) -> Answer {
    match answer {
        Answer::Send(chunks) => Answer::SendAndClose(chunks, reason.to_owned()),
        Answer::Throttled(answer, _) => close_after(*answer, reason),
        other => other,
    }
}

/// Like [`serve`], for requests that need a permission on the cluster.
pub fn serve_on_cluster<R, F, W>(
    call: Call,
    frame: &RequestFrame,
    reservation: Reservation,
    operation: Operation,
    handler: F,
) -> PendingAnswer
where
    R: Audited,
    R::Response: ErrorResponse,
    F: FnOnce(Arc<Call>, R) -> W + Send + 'static,
    W: Future<Output = R::Response> + Send + 'static,
{
    match call.check_cluster(operation) {
        Ok(()) => serve(call, frame, reservation, handler),
        Err(error) => Box::pin(async move { answer::<R>(&call, R::Response::of(error)) }),
    }
}

/// A response that can consist of an error only.
pub trait ErrorResponse {
    fn of(error: ErrorCode) -> Self;
}

macro_rules! error_responses {
    ($($response:ident),*) => {$(
        impl ErrorResponse for klamm_protocol::$response {
            fn of(error: ErrorCode) -> Self {
                Self { error_code: error.code(), ..Default::default() }
            }
        }
    )*};
}

error_responses! {
    AllocateProducerIdsResponse, AlterPartitionResponse, AssignReplicasToDirsResponse, BeginQuorumEpochResponse,
    BrokerHeartbeatResponse, BrokerRegistrationResponse, ControllerRegistrationResponse, DescribeAclsResponse,
    DescribeClientQuotasResponse, DescribeLogDirsResponse, DescribeUserScramCredentialsResponse, EndQuorumEpochResponse,
    EnvelopeResponse, FetchResponse, FetchSnapshotResponse, ListConfigResourcesResponse, UpdateRaftVoterResponse, VoteResponse
}

/// Encodes a response, and records the metrics of the request. A client that exceeds a quota must pause.
pub fn answer<R: Request>(call: &Call, mut response: R::Response) -> Answer {
    let pause = call.throttle(&mut response);
    let elapsed = call.broker.node.now().since(call.arrived);
    if let Some(metrics) = call.broker.node.metrics.api(call.key) {
        if call.key == ApiKey::Produce && call.connection.produces.waits_for_bucket() {
            call.broker.node.metrics.transit.record_produce(metrics, elapsed);
        } else {
            metrics.record(elapsed);
        }
    }
    match encode_response(call.correlation_id, call.version, &response) {
        Ok(chunks) if pause.is_zero() => Answer::Send(chunks),
        Ok(chunks) => Answer::Throttled(Box::new(Answer::Send(chunks)), pause),
        Err(error) => {
            tracing::error!(api = call.key.name(), version = call.version, %error, "a response cannot be encoded");
            Answer::Close(format!("the response to {} cannot be encoded: {error}", call.key.name()))
        }
    }
}
