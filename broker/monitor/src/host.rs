//! The parts of a broker that its monitoring needs.

use crate::{
    Monitor,
    history::History,
    lag::{ReadSample, Sample},
    metrics::Metrics,
    report::{CoordinatorReport, Report},
};
use klamm_broker_controller::Controller;
use klamm_client::{ClientError, Connection};
use klamm_evidence::Demotion;
use klamm_metadata::{Image, Topic};
use klamm_net::ShutdownSignal;
use klamm_partition::{LocalPartition, Shards};
use klamm_protocol::{
    ErrorCode, ListOffsetsRequest, ListOffsetsResponse, ListTransactionsRequest,
    describe_transactions_response::TransactionState,
};
use klamm_quorum::Voter;
use klamm_settings::{Settings, TopicSettings};
use klamm_share::{Answer, Operation};
use klamm_types::{BrokerId, Mono, PartitionIndex, Str, TopicIdPartition};
use klamm_world::{BoxFuture, World};
use std::sync::Arc;

/// The broker that is monitored.
pub trait Host: Send + Sync {
    /// The state of this crate, which the broker owns.
    fn monitor(&self) -> &Monitor;

    fn history(&self) -> &Arc<History>;

    fn metrics(&self) -> &Metrics;

    fn world(&self) -> &World;

    fn id(&self) -> BrokerId;

    /// The settings of the configuration file.
    fn settings(&self) -> &Settings;

    fn image(&self) -> Arc<Image>;

    fn topic_settings(&self, image: &Image, topic: &Topic) -> TopicSettings;

    fn controller(&self) -> &Controller;

    fn shards(&self) -> &Shards;

    fn led_partition(&self, id: TopicIdPartition) -> Result<LocalPartition, ErrorCode>;

    /// Never waits.
    fn report(&self) -> Report;

    fn demotion_report(&self) -> Demotion;

    fn any_disk_hangs(&self, now: Mono) -> bool;

    fn metadata_disk_hangs(&self, now: Mono) -> bool;

    fn has_session_expired(&self, now: Mono) -> bool;

    fn report_coordinators(&self) -> BoxFuture<'_, CoordinatorReport>;

    /// The partitions of `__consumer_offsets` that this broker coordinates.
    fn group_coordinators(&self) -> Vec<PartitionIndex>;

    /// `None` if the coordinator has stopped.
    fn sample_groups(&self, index: PartitionIndex, read: ReadSample) -> BoxFuture<'_, Option<Sample>>;

    /// Asks the share coordinators.
    fn ask_share_states(
        self: Arc<Self>,
        group: Str,
        items: Vec<(TopicIdPartition, Operation)>,
        deadline: Mono,
    ) -> BoxFuture<'static, Vec<Answer>>;

    /// `None` if a coordinator is loading.
    fn describe_transactions(
        &self,
        filter: ListTransactionsRequest,
    ) -> BoxFuture<'_, Option<Vec<TransactionState>>>;

    fn list_offsets_at(
        &self,
        leader: BrokerId,
        request: ListOffsetsRequest,
        deadline: Mono,
    ) -> BoxFuture<'_, Result<ListOffsetsResponse, ClientError>>;

    /// Opens a new connection to its inter-broker listener.
    fn connect_to_broker(&self, id: BrokerId) -> BoxFuture<'_, Result<Connection, ClientError>>;

    /// Opens a new connection to its controller listener.
    fn connect_to_voter(&self, voter: Voter) -> BoxFuture<'_, Result<Connection, ClientError>>;

    fn now(&self) -> Mono {
        self.world().clock.now().mono
    }
}

/// The process around the broker.
pub trait Process: Send + Sync {
    fn stage(&self) -> Stage;

    /// The certificates of its listeners and of the node, with their CAs, in DER.
    fn certificates(&self) -> Vec<Vec<u8>>;
}

/// The stages of a broker process, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The log directory is empty. The operator must format it.
    Unformatted,
    /// The broker opens its logs, recovers them after a crash, and registers.
    Starting,
    /// The broker is unfenced and serves clients.
    Serving,
    /// The broker shuts down.
    Stopping,
}

impl Stage {
    /// A description for people.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Stage::Unformatted => "the log directory is empty; waiting for the operator to format it",
            Stage::Starting => "starting, logs are being opened",
            Stage::Serving => "serving",
            Stage::Stopping => "stopping",
        }
    }
}

/// Runs a task until it ends, or until the shutdown.
pub(crate) fn spawn_until<F: Future<Output = ()> + Send + 'static>(
    host: &Arc<dyn Host>,
    name: &'static str,
    shutdown: &ShutdownSignal,
    task: impl FnOnce(Arc<dyn Host>) -> F,
) {
    shutdown.spawn(host.world(), name, task(Arc::clone(host)));
}
