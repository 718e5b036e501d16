//! The broker's part of produce over HTTP; `registry/server/src/produce` has the routes.
//!
//! The records reach their leader as a Produce request of the caller (`transport.rs`). So ACLs, quotas, the checks of
//! records, metrics and the audit log are those of a Kafka client, on whichever broker leads.

mod delivery;
mod idle;
pub mod transport;

use crate::{
    api::{
        call::{BrokerRef, Call, Scope},
        connection::ConnectionState,
        forward::wait_for_metadata,
        topics::metadata,
    },
    state::{Broker, Links},
};
use idle::IdleMap;
use klamm_client::SOFTWARE_NAME;
use klamm_metadata::{Topic, decide::is_legal};
use klamm_protocol::{ApiKey, ErrorCode, MetadataRequest, Refused, metadata_request::MetadataRequestTopic};
use klamm_records::Producer;
use klamm_registry_server::produce::{BatchOutcome, Caller, ProduceHost, Round, Target};
use klamm_security::acl::Operation;
use klamm_types::{Mono, PartitionIndex, Str, TopicId, TopicIdPartition};
use klamm_world::BoxFuture;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The `client.id` of all callers, for quotas and metrics.
const CLIENT_ID: &str = "klamm-http";

const METADATA_VERSION: i16 = 12;

pub struct HttpProducer {
    broker: BrokerRef,
    /// Not those of the broker: requests that wait for replicas would take all connections of its probes.
    links: Links,
    users: Mutex<IdleMap<Str, UserState>>,
    /// The producer ids that no request uses, each with its next sequence number in that partition.
    producers: Mutex<IdleMap<TopicIdPartition, Vec<Producer>>>,
}

/// All requests of a user count as one Kafka connection.
struct UserState {
    connection: Arc<ConnectionState>,
    paused_until: Mono,
}

impl Default for UserState {
    fn default() -> Self {
        // Only Klamm's client is told which batches were certainly not appended.
        let software = (Str::from_static(SOFTWARE_NAME), Str::from_static(env!("CARGO_PKG_VERSION")));
        let connection = ConnectionState { software: software.into(), ..ConnectionState::default() };
        Self { connection: Arc::new(connection), paused_until: Mono::default() }
    }
}

impl HttpProducer {
    #[must_use]
    pub fn new(broker: Arc<Broker>) -> Self {
        Self {
            broker: broker.into(),
            links: Links::default(),
            users: Mutex::default(),
            producers: Mutex::default(),
        }
    }

    fn with_user<T>(&self, caller: &Caller, change: impl FnOnce(&mut UserState) -> T) -> T {
        let name = Str::from(caller.client.principal.name());
        change(self.users.lock().entry(name, self.broker.node.now()))
    }

    fn call(&self, caller: &Caller, key: ApiKey, version: i16) -> Call {
        let arrived = self.broker.node.now();
        Call {
            broker: self.broker.clone(),
            peer: Arc::clone(&caller.peer),
            client: caller.client.clone(),
            scope: Scope::Broker,
            version,
            arrived,
            first_byte: arrived,
            round_trip: Duration::ZERO,
            frame_bytes: 0,
            key,
            client_id: Str::from_static(CLIENT_ID),
            connection: self.with_user(caller, |user| Arc::clone(&user.connection)),
            correlation_id: 0,
            throttling: None,
        }
    }

    /// The leader checks the permission again. This check keeps the topic's existence from others.
    async fn find_writable(&self, caller: &Caller, name: &str) -> Result<Target, Refused> {
        let call = self.call(caller, ApiKey::Produce, transport::PRODUCE_VERSION);
        if !is_legal(name) {
            return Err(Refused::with_detail(ErrorCode::InvalidTopicException, "The name is not legal."));
        }
        call.check_topic(Operation::Write, name)
            .map_err(|code| Refused::with_detail(code, format!("It needs Write on the topic {name}.")))?;

        if self.broker.metadata.image().topic(name).is_none() {
            Box::pin(self.learn_topic(caller, name)).await?;
        }

        let image = self.broker.metadata.image();
        let unknown =
            || Refused::new(ErrorCode::UnknownTopicOrPartition, format!("There is no topic {name}."));
        let topic = image.topic(name).filter(|topic| !topic.partitions.is_empty()).ok_or_else(unknown)?;
        let rules = call.connection.produces.rules(&self.broker, topic.id, call.client.principal.name());
        Ok(Target {
            id: topic.id,
            partition_count: topic.partitions.len(),
            keyless: choose_keyless(topic, self.broker.node.world.random_u64()),
            batch_bytes_max: rules.ok_or_else(unknown)?.records.batch_bytes_max as usize,
        })
    }

    /// Another broker may have just created the topic. If not, the Metadata request of a producer may do so.
    async fn learn_topic(&self, caller: &Caller, name: &str) -> Result<(), Refused> {
        if let Some(reason) = self.broker.isolation_reason() {
            return Err(Refused::new(
                ErrorCode::NetworkException,
                format!("The topic cannot be found: {reason}."),
            ));
        }

        let call = self.call(caller, ApiKey::Metadata, METADATA_VERSION);
        wait_for_metadata(&call).await;

        let topics = Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        metadata::handle(Arc::new(call), request).await;
        Ok(())
    }
}

/// Like Java's producer, this avoids partitions without a leader.
fn choose_keyless(topic: &Topic, random: u64) -> PartitionIndex {
    let count = topic.partitions.len();
    let first = (random % count as u64) as usize;
    let led = (first..count).chain(0..first).find(|index| topic.partitions[*index].has_leader());

    PartitionIndex(led.unwrap_or(first) as i32)
}

impl ProduceHost for HttpProducer {
    fn paused_until(&self, caller: &Caller) -> Mono {
        self.with_user(caller, |user| user.paused_until)
    }

    fn find_topic<'a>(&'a self, caller: &'a Caller, name: &'a str) -> BoxFuture<'a, Result<Target, Refused>> {
        Box::pin(self.find_writable(caller, name))
    }

    fn deliver<'a>(
        &'a self,
        caller: &'a Caller,
        topic: TopicId,
        round: Round,
        deadline: Mono,
    ) -> BoxFuture<'a, Vec<BatchOutcome>> {
        Box::pin(self.deliver_round(caller, topic, round, deadline))
    }
}
