//! The service of a connection: it decodes the header of each request, and starts its handler.

use super::{
    call::{BrokerRef, Call, Scope, close},
    cluster,
    connection::ConnectionState,
    dispatch, dispatch_quorum, isolation, memory, sasl, serves_quorum,
    throttling::Throttling,
};
use crate::state::Broker;
use klamm_auth::session::Session;
use klamm_net::{Answer, Peer, PendingAnswer, Reservation, Service, ShutdownSignal};
use klamm_partition::trace::FirstByte;
use klamm_protocol::{ApiKey, RequestFrame};
use klamm_security::acl::Operation;
use klamm_types::{Bytes, Mono, Str};
use klamm_world::BoxFuture;
use std::{sync::Arc, time::Duration};

/// Serves the requests of one connection.
pub struct ClientService {
    broker: BrokerRef,
    peer: Arc<Peer>,
    session: Session,
    scope: Scope,
    connection: Arc<ConnectionState>,
    first_byte: FirstByte,
    /// The signal that the client's certificate is revoked.
    certificate: Option<Arc<ShutdownSignal>>,
    /// That of the last request, without the request's buffer.
    client_id: Str,
    /// The arrival of the first request, and the time until the second one.
    opening: Option<(Mono, Option<Duration>)>,
}

/// Closes the connection at the first request, for a reason.
pub struct RefusalService(String);

impl RefusalService {
    #[must_use]
    pub fn new(reason: String) -> Self {
        Self(reason)
    }

    /// Refuses a client that is not a member of the cluster, on a listener for members.
    #[must_use]
    pub fn non_member(peer: &Peer) -> Self {
        let client = peer.identity.as_deref().unwrap_or("a client without an identity");
        Self(format!("{client} is not a member of this cluster, and {} is for members only", peer.listener))
    }
}

impl Service for RefusalService {
    fn start(&mut self, _: Bytes, _: Reservation) -> PendingAnswer {
        close(self.0.clone())
    }
}

impl ClientService {
    /// Creates the service for a client's connection.
    #[must_use]
    pub fn new(broker: Arc<Broker>, peer: Peer, session: Session, scope: Scope) -> Self {
        Self {
            broker: broker.into(),
            peer: Arc::new(peer),
            session,
            scope,
            connection: Arc::default(),
            first_byte: FirstByte::default(),
            certificate: None,
            client_id: Str::default(),
            opening: None,
        }
    }

    #[must_use]
    pub fn with_first_byte(self, first_byte: FirstByte) -> Self {
        Self { first_byte, ..self }
    }

    #[must_use]
    pub fn with_certificate(self, certificate: Option<Arc<ShutdownSignal>>) -> Self {
        Self { certificate, ..self }
    }

    /// Returns the call of a request of which only the API is known.
    fn call(&self, key: ApiKey) -> Call {
        let arrived = self.broker.node.now();
        Call {
            broker: self.broker.clone(),
            peer: Arc::clone(&self.peer),
            client: self.session.client().clone(),
            scope: self.scope,
            version: 0,
            arrived,
            first_byte: arrived,
            round_trip: Duration::ZERO,
            frame_bytes: 0,
            key,
            client_id: Str::default(),
            connection: Arc::clone(&self.connection),
            correlation_id: 0,
            throttling: None,
        }
    }

    /// Decodes the header of a request. The error is the answer to a request that this listener does not serve.
    fn decode(&mut self, frame: Bytes) -> Result<(Call, RequestFrame), PendingAnswer> {
        let frame_bytes = frame.len();
        let frame =
            RequestFrame::decode(frame).map_err(|error| close(format!("malformed request: {error}")))?;
        let key = frame.key;
        let call = self.call(key);
        let round_trip = match &mut self.opening {
            Some((first, gap)) => *gap.get_or_insert_with(|| call.arrived.since(*first)),
            None => self.opening.insert((call.arrived, None)).1.unwrap_or_default(),
        };
        match &frame.client_id {
            Some(id) if *id == self.client_id => {}
            other => self.client_id = other.as_ref().map(Str::detached).unwrap_or_default(),
        }
        let call = Call {
            round_trip,
            version: frame.version,
            first_byte: self.first_byte.take().unwrap_or(call.arrived),
            frame_bytes,
            client_id: self.client_id.clone(),
            correlation_id: frame.correlation_id,
            ..call
        };
        match self.scope.versions(self.broker.node.settings.release, key) {
            Some(versions) if versions.contains(&call.version) => Ok((call, frame)),
            Some(_) if key == ApiKey::ApiVersions => Err(cluster::api_versions::unsupported(call)),
            Some(versions) => Err(close(format!(
                "{} version {} is not served, only {} to {}",
                key.name(),
                call.version,
                versions.start(),
                versions.end()
            ))),
            None => Err(close(format!("the API {} is not served", key.name()))),
        }
    }
}

/// Starts a request, and counts it for the client's quotas.
pub(super) fn start_throttled(call: Call, frame: &RequestFrame, reservation: Reservation) -> PendingAnswer {
    let Some(throttling) = Throttling::of(&call, call.frame_bytes) else {
        return dispatch(call, frame, reservation);
    };
    let broker = call.broker.clone();
    let call = Call { throttling: Some(Arc::clone(&throttling)), ..call };
    throttling.measure(broker, dispatch(call, frame, reservation))
}

/// A change of the nodes' user must not stop a cluster, which then could not repair it. Clients often share
/// the nodes' listener, so the client id tells them apart. Whoever has `ClusterAction` could pose as a node anyway.
fn is_between_nodes(call: &Call) -> bool {
    let has_node_id_after = |prefix: &str| {
        call.client_id
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
    };
    let looks_like_node = match call.scope {
        // The last two are Kafka's, during a migration.
        Scope::Controller => ["broker-", "raft-client-", ""].into_iter().any(has_node_id_after),
        Scope::Broker => {
            has_node_id_after("broker-")
                && call.peer.listener.eq_ignore_ascii_case(&call.broker.node.peers.inter_broker_listener())
        }
    };
    looks_like_node && call.may_on_cluster(Operation::ClusterAction)
}

impl Service for ClientService {
    fn revocation(&self) -> Option<ShutdownSignal> {
        self.certificate.as_deref().cloned().or_else(|| self.session.revocation())
    }

    fn is_authenticated(&self) -> bool {
        self.session.is_authenticated()
    }

    fn is_from_node(&self, head: [u8; 2]) -> bool {
        ApiKey::from_code(i16::from_be_bytes(head))
            .is_some_and(|key| memory::may_be_from_node(&self.call(key)))
    }

    fn log_in(&mut self, frame: &Bytes) -> Option<BoxFuture<'_, Answer>> {
        if self.session.expects_raw_message() {
            self.first_byte.take();
            return Some(Box::pin(sasl::raw_message(&mut self.session, &self.broker, frame.clone())));
        }
        let key = ApiKey::from_code(i16::from_be_bytes(*frame.first_chunk()?))?;
        if !matches!(key, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate) {
            return None;
        }
        Some(match self.decode(frame.clone()) {
            Ok((call, frame)) if key == ApiKey::SaslHandshake => {
                Box::pin(sasl::handshake(&mut self.session, call, frame))
            }
            Ok((call, frame)) => Box::pin(sasl::authenticate(&mut self.session, call, frame)),
            Err(answer) => answer,
        })
    }

    fn start(&mut self, frame: Bytes, reservation: Reservation) -> PendingAnswer {
        let (call, frame) = match self.decode(frame) {
            Ok(decoded) => decoded,
            Err(answer) => return answer,
        };
        if call.key != ApiKey::ApiVersions && !self.session.permits_requests(call.arrived) {
            return close(format!("{} needs an authenticated client", call.key.name()));
        }
        self.session.exempt_from_revocation(|| is_between_nodes(&call));
        // A new token would outlast the session. A client that has the present password connects again, and gets it.
        if call.key == ApiKey::CreateDelegationToken && self.session.is_outdated(&*call.broker) {
            return close("a delegation token needs a login with the present password".to_owned());
        }
        let reservation = match memory::keep(&call, &frame, reservation) {
            Ok(kept) => kept,
            Err(reason) => return close(reason),
        };
        match self.scope {
            Scope::Controller if serves_quorum(call.key) => dispatch_quorum(call, &frame, reservation),
            Scope::Controller => start_throttled(call, &frame, reservation),
            Scope::Broker => {
                isolation::guard(call, &frame, |call| start_throttled(call, &frame, reservation))
            }
        }
    }
}
