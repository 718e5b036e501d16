//! The state that all tasks of a broker share.

use crate::transit::Transit;
use crate::{
    fetch::FetchContext,
    group::Groups,
    state::{
        Node, OwnTopics, broker_session::BrokerSession, client_quotas::ClientQuotas, links::Links,
        metadata_view::MetadataView, producer_ids::ProducerIds, throttle::Throttles,
        unreachable_leaders::UnreachableLeaders,
    },
    transaction::Transactions,
};
use klamm_audit::AuditLog;
use klamm_auth::tls::{
    SslSettings,
    reload::{self, ListenerCertificates},
};
use klamm_broker_controller::{Controller, ControllerChannel, Peers};
use klamm_client::{ClientError, Connection};
use klamm_metadata::decide::{SCHEMAS, is_internal};
use klamm_metadata::isolation::Contact;
use klamm_monitor::{Monitor, history::History};
use klamm_net::{Budget, ListenerContext, ShutdownSignal};
use klamm_partition::{LocalPartition, Shards};
use klamm_protocol::ErrorCode;
use klamm_security::acl::Authorizer;
use klamm_settings::{Settings, keys};
use klamm_share_runtime::Shares;
use klamm_tiering::{Bucket, Stores};
use klamm_types::{BrokerId, PartitionIndex, ProducerId, TopicId, TopicIdPartition, Uuid};
use std::sync::Arc;
use tokio::sync::{Notify, Semaphore, watch};

/// The most requests of clients that the active controller decides or commits at a time. Its queue also has the votes
/// and fetches of the quorum, which must not wait for a long line of them.
const CLIENT_DECISIONS_MAX: usize = 8;

/// The state of a running broker.
pub struct Broker {
    /// Identity, settings and connections.
    pub node: Node,
    /// The applied metadata.
    pub metadata: MetadataView,
    /// Registration and session with the active controller.
    pub session: BrokerSession,
    pub history: Arc<History>,
    pub audit: AuditLog,
    /// The log threads.
    pub shards: Shards,
    pub demotions: super::demotions::Demotions,
    pub monitor: Monitor,
    /// The controller of this node.
    pub controller: Controller,
    /// Requests to the active controller.
    pub channel: ControllerChannel,
    /// The group coordinators.
    pub groups: Groups,
    pub(crate) shares: Shares,
    /// The transaction coordinators.
    pub transactions: Transactions,
    /// Requests to other brokers.
    pub(crate) links: Links,
    pub(crate) own_topics: &'static dyn OwnTopics,
    /// The memory for requests.
    pub budget: Budget,
    /// The listeners of the configuration file.
    pub listeners: Vec<Arc<ListenerContext>>,
    pub(crate) added_listeners: watch::Sender<Vec<Arc<ListenerContext>>>,
    pub(crate) listener_settings_changed: Notify,
    pub(crate) certificates: ListenerCertificates,
    pub(crate) check_memory: super::CheckMemory,
    pub(crate) client_decisions: Semaphore,
    pub(crate) fetches: FetchContext,
    pub(crate) coordinator_caches: super::coordinator_caches::CoordinatorCaches,
    pub(crate) linger: super::linger::Linger,
    pub(crate) throttles: Throttles,
    pub(crate) log_moves: super::log_moves::LogMoves,
    pub(crate) unreachable_leaders: UnreachableLeaders,
    producer_ids: ProducerIds,
    /// The rules for clients, if `authorizer.class.name` is set.
    pub authorizer: Option<Authorizer>,
    pub(crate) quotas: ClientQuotas,
    pub(crate) bucket: Bucket,
    pub(crate) transit: Transit,
    pub(crate) standby: crate::standby::Standby,
    pub(crate) registry: Option<Arc<klamm_registry_server::State>>,
}

/// The role that a broker must have for a partition to serve a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredRole {
    /// The leader.
    Leader,
    /// The leader or a member of the ISR.
    InSync,
    /// The leader or a follower.
    Replica,
}

/// `budget` has two thirds of `klamm.memory.budget.bytes`, and the bucket gets an additional half.
fn new_bucket(node: &Node, stores: Stores, budget: &Budget) -> Bucket {
    Bucket::new(&node.world, &node.settings, stores, &node.metrics.bucket, budget.total_bytes() / 4 * 3)
}

/// The rules of `authorizer.class.name`.
fn authorizer(settings: &Settings) -> Option<Authorizer> {
    let super_users = settings.read(keys::SUPER_USERS);
    let is_set = !settings.read(keys::AUTHORIZER_CLASS_NAME).is_empty();
    // the settings were validated
    Authorizer::new(&super_users, settings.read(keys::ALLOW_EVERYONE_IF_NO_ACL_FOUND)).ok().filter(|_| is_set)
}

/// The certificates of the listeners with Kafka's `ssl.*` settings, so that they can be replaced.
pub(crate) fn listener_certificates(
    settings: &Settings,
    listeners: &[Arc<ListenerContext>],
    peers: &Peers,
) -> ListenerCertificates {
    let replaceable = |context: &Arc<ListenerContext>| {
        SslSettings::own(settings, &context.name)?;
        let connector = peers.tls(&context.name).cloned();
        Some(reload::Listener::new(context.name.clone(), context.tls.clone()?, connector))
    };
    ListenerCertificates::new(listeners.iter().filter_map(replaceable).collect())
}

impl Broker {
    /// Creates the state of a broker without metadata or registration.
    #[must_use]
    pub fn new(
        node: Node,
        controller: Controller,
        shards: Shards,
        budget: Budget,
        listeners: Vec<Arc<ListenerContext>>,
        own_topics: &'static dyn OwnTopics,
    ) -> Self {
        let (world, settings) = (&node.world, &node.settings);
        let history = Arc::new(History::new(world, settings));

        Self {
            metadata: MetadataView::new(world.clone()),
            session: BrokerSession::default(),
            coordinator_caches: Default::default(),
            linger: super::linger::Linger::default(),
            channel: ControllerChannel::new(world.clone(), settings, controller.clone(), node.peers.clone()),
            groups: Groups::new(world.clone(), settings, node.metrics.groups.clone()),
            transactions: Transactions::new(world.clone(), settings, node.metrics.transactions.clone()),
            shares: Shares::new(world.clone(), settings, node.metrics.shares.clone()),
            audit: audit_log(world, Arc::clone(&history)),
            history,
            links: Links::default(),
            certificates: listener_certificates(settings, &listeners, &node.peers),
            added_listeners: watch::Sender::default(),
            listener_settings_changed: Notify::new(),
            check_memory: super::CheckMemory::new(budget.total_bytes(), world.spawn.cores()),
            fetches: FetchContext::new(settings),
            throttles: Throttles::new(node.now(), settings),
            monitor: Default::default(),
            log_moves: Default::default(),
            demotions: super::demotions::Demotions::new(settings, shards.dirs()),
            unreachable_leaders: UnreachableLeaders::default(),
            producer_ids: ProducerIds::default(),
            authorizer: authorizer(settings),
            quotas: ClientQuotas::new(settings),
            bucket: new_bucket(&node, Stores::default(), &budget),
            transit: Transit::new(None, budget.total_bytes()),
            standby: crate::standby::Standby::new(settings, node.now()),
            registry: crate::registry::new_state(&node),
            node,
            shards,
            controller,
            budget,
            client_decisions: Semaphore::new(CLIENT_DECISIONS_MAX),
            listeners,
            own_topics,
        }
    }

    pub(crate) fn with_stores(self, stores: Stores) -> Self {
        let transit = Transit::new(stores.transit.clone(), self.budget.total_bytes());
        Self { bucket: new_bucket(&self.node, stores, &self.budget), transit, ..self }
    }

    /// Runs a task until it ends, or until the shutdown.
    pub(crate) fn spawn_until<F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        name: &'static str,
        shutdown: &ShutdownSignal,
        task: impl FnOnce(Arc<Self>) -> F,
    ) {
        shutdown.spawn(&self.node.world, name, task(Arc::clone(self)));
    }

    /// See `ProducerIds::next`.
    ///
    /// # Errors
    /// See `ProducerIds::next`.
    pub async fn next_producer_id(&self) -> Result<ProducerId, ErrorCode> {
        self.producer_ids.next(&self.node, &self.session, &self.channel).await
    }

    /// Connects to another broker's listener for brokers.
    pub(crate) async fn connect_to(&self, broker: BrokerId) -> Result<Connection, ClientError> {
        let (listener, image) = (self.node.peers.inter_broker_listener(), self.metadata.image());
        let address = image.broker(broker).and_then(|one| one.endpoint(&listener));
        let address = address.ok_or_else(|| ClientError::Refused {
            what: format!("the address of broker {broker} for {listener}"),
            code: ErrorCode::BrokerNotAvailable,
            message: None,
        })?;
        self.node.peers.connect(&listener, &address.host, address.port).await
    }

    /// Returns the cause and the remedy if this broker is isolated.
    #[must_use]
    pub fn isolation_reason(&self) -> Option<&'static str> {
        let reason = if self.controller.waits_for_space() {
            "the disk of the metadata log is full"
        } else if self.demotions.metadata_disk_hangs(self.node.now()) {
            "the disk of the metadata log hangs"
        } else {
            "the broker is isolated from its cluster; check its network path to the controllers and the other brokers"
        };

        (self.session.contact() == Contact::Isolated).then_some(reason)
    }

    /// Finds a partition by its topic's name.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_OR_PARTITION`; `NOT_LEADER_OR_FOLLOWER` if this broker does not have the required role.
    pub fn partition_by_name(
        &self,
        topic: &str,
        partition: PartitionIndex,
        role: RequiredRole,
    ) -> Result<LocalPartition, ErrorCode> {
        let image = self.metadata.peek();
        let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        self.local_partition(topic, partition, role)
    }

    /// Finds a partition by its topic's id.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_ID`, and those of [`Broker::partition_by_name`].
    pub fn partition_by_id(
        &self,
        topic: Uuid,
        partition: PartitionIndex,
        role: RequiredRole,
    ) -> Result<LocalPartition, ErrorCode> {
        let image = self.metadata.peek();
        let topic = image.topic_by_id(TopicId(topic)).ok_or(ErrorCode::UnknownTopicId)?;
        self.local_partition(topic, partition, role)
    }

    fn local_partition(
        &self,
        topic: &klamm_metadata::Topic,
        partition: PartitionIndex,
        role: RequiredRole,
    ) -> Result<LocalPartition, ErrorCode> {
        let state = topic.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let has_role = match role {
            RequiredRole::Leader => state.leader == self.node.id,
            RequiredRole::InSync => state.leader == self.node.id || state.isr.contains(&self.node.id),
            RequiredRole::Replica => state.replicas.contains(&self.node.id),
        };
        if !has_role {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let id = TopicIdPartition { topic: topic.id, partition };
        let internal = topic.name.bytes().starts_with(b"_")
            && (is_internal(&topic.name) || self.registry.is_some() && topic.name == SCHEMAS);
        Ok(LocalPartition { id, shard: self.shards.index_of(id), internal })
    }
}

fn audit_log(world: &klamm_world::World, history: Arc<History>) -> AuditLog {
    AuditLog::new(world.clone()).with_sink(Arc::new(move |event| history.record(event.into())))
}
