//! The ways to reach another node. The callers choose the peers, and own all time limits.

use crate::state::Broker;
use klamm_broker_controller::wire::endpoint_on;
use klamm_client::{ClientError, Connection};
use klamm_private::{Outcome, PrivateRequest};
use klamm_protocol::Request;
use klamm_quorum::Voter;
use klamm_settings::{elements, keys};
use klamm_types::{BrokerId, Mono};
use std::io;

pub(crate) enum Peer {
    /// On the inter-broker listener, for which a dedicated controller has no credentials.
    Broker(BrokerId),
    /// On the controller listener, which each node can reach, also before it is unfenced.
    Voter(Voter),
}

impl Peer {
    pub(crate) fn id(&self) -> BrokerId {
        match self {
            Self::Broker(id) => *id,
            Self::Voter(voter) => voter.key.id,
        }
    }

    /// Opens a new connection, and authenticates.
    pub(crate) async fn connect(&self, broker: &Broker) -> Result<Connection, ClientError> {
        let Self::Voter(voter) = self else { return broker.connect_to(self.id()).await };

        let names = broker.node.settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let listener = elements(&names).next().unwrap_or_default();
        let endpoint = endpoint_on(&voter.endpoints, listener).ok_or_else(|| ClientError::Io {
            broker: format!("node {}", self.id()),
            error: io::Error::other("it has no address"),
        })?;
        broker.node.peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await
    }

    /// Returns `None` without a response. Connections to brokers are used again, and the request may arrive twice.
    pub(crate) async fn ask<R: Request>(
        &self,
        broker: &Broker,
        request: &R,
        deadline: Mono,
    ) -> Option<R::Response> {
        let result = match self {
            Self::Broker(id) => broker.links.request(broker, *id, request, deadline).await,
            Self::Voter(_) => {
                let asking = async { self.connect(broker).await?.call(request).await };
                broker.node.world.deadline(deadline, asking).await.ok()?
            }
        };
        result.inspect_err(|error| tracing::debug!(peer = %self.id(), %error, "a node does not answer")).ok()
    }

    /// Like [`Peer::ask`].
    pub(crate) async fn call<R: PrivateRequest>(
        &self,
        broker: &Broker,
        request: &R,
        deadline: Mono,
    ) -> Option<Outcome<R::Response>> {
        self.ask(broker, &request.to_carrier(), deadline).await.map(R::read_response)
    }
}

impl Broker {
    pub(crate) fn other_voters(&self) -> Vec<Peer> {
        let quorum = self.controller.quorum();
        quorum
            .voters()
            .iter()
            .filter(|voter| voter.key.id != self.node.id)
            .cloned()
            .map(Peer::Voter)
            .collect()
    }

    /// Makes one attempt at the active controller. Returns `None` after any failure.
    pub(crate) async fn call_controller<R: PrivateRequest>(
        &self,
        request: &R,
        deadline: Mono,
    ) -> Option<R::Response> {
        let response = self.channel.ask(&self.controller.leadership(), &request.to_carrier(), deadline).await;
        R::read_response(response.ok()?).ok()
    }
}
