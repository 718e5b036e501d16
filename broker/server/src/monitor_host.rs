//! The access of `broker/monitor` to this broker.

use crate::{
    state::{Broker, Peer, RequiredRole},
    transaction,
};
use futures::future::join;
use klamm_broker_controller::Controller;
use klamm_client::{ClientError, Connection};
use klamm_evidence::Demotion;
use klamm_metadata::{Image, Topic};
use klamm_monitor::{
    Host, Monitor,
    history::History,
    lag::{ReadSample, Sample},
    metrics::Metrics,
    report::{CoordinatorReport, DirectoryReport, PartitionReport, Report},
};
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

impl Broker {
    pub(crate) fn report(&self) -> Report {
        let standby = crate::standby::summary(self, &self.metadata.image());
        Report { bucket: self.bucket_report(), standby, ..self.report_without_bucket() }
    }

    /// The bucket's report looks up settings of each topic, which is too much for each readiness probe.
    pub(crate) fn report_without_bucket(&self) -> Report {
        let image = self.metadata.image();
        let dirs = self.shards.dirs();
        let damaged = self.shards.outbox().damaged();
        let added_listeners = self.added_listeners.borrow().clone();
        let listeners = self.listeners.iter().chain(&added_listeners);
        let (share_sessions, share_partitions) = self.shares.sizes();

        // The log threads know no metrics.
        self.node.metrics.damage.cut_records.inc_by(self.shards.outbox().take_cut_records());

        Report {
            leadership: self.controller.leadership(),
            partitions: PartitionReport::new(&image, self.node.id, &damaged),
            directories: dirs.devices().map(|device| DirectoryReport::new(dirs, device)).collect(),
            isolation: self.isolation_reason(),
            demotion: self.demotion_report(),
            bucket: None,
            standby: None,
            bucket_repairs: klamm_tiering::report_repairs(self),
            transit_troubles: self.transit.troubles(self.node.now()),
            clock: self.node.clock.skew(),
            skewed_controllers: self.node.clock.skewed_controllers(&image),
            request_memory_bytes: self.budget.total_bytes(),
            free_request_memory_bytes: self.budget.free_bytes(),
            queued: self.shards.all().map(|shard| shard.queued()).sum(),
            listeners: listeners.map(|one| (one.name.clone(), Arc::clone(&one.counters))).collect(),
            share_sessions,
            share_partitions,
            damaged,
            image,
        }
    }
}

impl Host for Broker {
    fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    fn history(&self) -> &Arc<History> {
        &self.history
    }

    fn metrics(&self) -> &Metrics {
        &self.node.metrics
    }

    fn world(&self) -> &World {
        &self.node.world
    }

    fn id(&self) -> BrokerId {
        self.node.id
    }

    fn settings(&self) -> &Settings {
        &self.node.settings
    }

    fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    fn topic_settings(&self, image: &Image, topic: &Topic) -> TopicSettings {
        self.node.topic_settings(image, topic)
    }

    fn controller(&self) -> &Controller {
        &self.controller
    }

    fn shards(&self) -> &Shards {
        &self.shards
    }

    fn led_partition(&self, id: TopicIdPartition) -> Result<LocalPartition, ErrorCode> {
        self.partition_by_id(id.topic.0, id.partition, RequiredRole::Leader)
    }

    fn report(&self) -> Report {
        Broker::report(self)
    }

    fn demotion_report(&self) -> Demotion {
        Broker::demotion_report(self)
    }

    fn any_disk_hangs(&self, now: Mono) -> bool {
        self.demotions.disks.lock().iter().any(|disk| disk.is_hanging(now))
    }

    fn metadata_disk_hangs(&self, now: Mono) -> bool {
        self.demotions.metadata_disk_hangs(now)
    }

    fn has_session_expired(&self, now: Mono) -> bool {
        self.session.has_expired(now)
    }

    fn report_coordinators(&self) -> BoxFuture<'_, CoordinatorReport> {
        Box::pin(async move {
            let (groups, transactions) = join(self.groups.group_stats(), self.transactions.stats()).await;
            CoordinatorReport { groups, transactions }
        })
    }

    fn group_coordinators(&self) -> Vec<PartitionIndex> {
        self.groups.partitions()
    }

    fn sample_groups(&self, index: PartitionIndex, read: ReadSample) -> BoxFuture<'_, Option<Sample>> {
        Box::pin(self.groups.coordinators.inspect(index, read))
    }

    fn ask_share_states(
        self: Arc<Self>,
        group: Str,
        items: Vec<(TopicIdPartition, Operation)>,
        deadline: Mono,
    ) -> BoxFuture<'static, Vec<Answer>> {
        Box::pin(async move { klamm_share_runtime::ask_until(self, &group, items, deadline).await })
    }

    fn describe_transactions(
        &self,
        filter: ListTransactionsRequest,
    ) -> BoxFuture<'_, Option<Vec<TransactionState>>> {
        Box::pin(async move {
            let listed = transaction::list(self, &filter).await;
            let mut described = Vec::new();
            for one in &listed.transaction_states {
                described.push(transaction::describe(self, &one.transactional_id).await);
            }
            (listed.error_code == ErrorCode::None.code()).then_some(described)
        })
    }

    fn list_offsets_at(
        &self,
        leader: BrokerId,
        request: ListOffsetsRequest,
        deadline: Mono,
    ) -> BoxFuture<'_, Result<ListOffsetsResponse, ClientError>> {
        Box::pin(async move { self.links.request(self, leader, &request, deadline).await })
    }

    fn connect_to_broker(&self, id: BrokerId) -> BoxFuture<'_, Result<Connection, ClientError>> {
        Box::pin(self.connect_to(id))
    }

    fn connect_to_voter(&self, voter: Voter) -> BoxFuture<'_, Result<Connection, ClientError>> {
        Box::pin(async move { Peer::Voter(voter).connect(self).await })
    }
}
