//! The access of `broker/tiering` to this broker, and the status of its bucket.

use crate::{background::write_checkpoint, partition_txn::aborted_of, state::Broker, transaction};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_broker_controller::Controller;
use klamm_metadata::Image;
use klamm_partition::{AbortedRange, LocalPartition, ReadResult, Shards};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode, ListTransactionsRequest,
    describe_configs_request::DescribeConfigsResource, describe_configs_response::DescribeConfigsResult,
};
use klamm_settings::Settings;
use klamm_storage::{Checkpoint, Device};
use klamm_tiering::{Bucket, BucketReport, Host};
use klamm_transaction::State;
use klamm_types::{BrokerId, Bytes, Mono, PartitionIndex, Str};
use klamm_world::{BoxFuture, World};
use std::sync::Arc;
use tokio::sync::futures::Notified;

/// Polls for restore points travel in DescribeConfigs, with a resource type that Kafka does not use. The keys have the
/// poll, and the name of the result has the notice, both in Base64.
pub(crate) const POLL_RESOURCE_TYPE: i8 = 90;

/// Its Base64 fits into a string of the protocol.
const PIECE_BYTES: usize = 24_000;

impl Host for Broker {
    fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    fn world(&self) -> &World {
        &self.node.world
    }

    fn id(&self) -> BrokerId {
        self.node.id
    }

    fn cluster_id(&self) -> Str {
        self.node.cluster_id.clone()
    }

    fn settings(&self) -> &Settings {
        &self.node.settings
    }

    fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    fn metadata_changed(&self) -> Notified<'_> {
        self.metadata.changed()
    }

    fn wait_for_image<'a>(
        &'a self,
        deadline: Mono,
        condition: &'a (dyn Fn(&Image) -> bool + Sync),
    ) -> BoxFuture<'a, bool> {
        Box::pin(self.metadata.wait_until(deadline, condition))
    }

    fn controller(&self) -> &Controller {
        &self.controller
    }

    fn shards(&self) -> &Shards {
        &self.shards
    }

    fn checkpoint_log_starts<'a>(&'a self, device: &'a Arc<Device>) -> BoxFuture<'a, Result<(), ErrorCode>> {
        Box::pin(async move {
            write_checkpoint(self, device, Checkpoint::LogStarts)
                .await
                .map_err(|_| ErrorCode::KafkaStorageError)
        })
    }

    fn aborted_of<'a>(
        &'a self,
        partition: LocalPartition,
        read: &'a ReadResult,
    ) -> BoxFuture<'a, Result<Option<Vec<AbortedRange>>, ErrorCode>> {
        Box::pin(aborted_of(self, partition, read))
    }

    fn poll_controller(&self, poll: Bytes, deadline: Mono) -> BoxFuture<'_, Option<Bytes>> {
        let pieces = poll.chunks(PIECE_BYTES).map(|piece| BASE64_STANDARD.encode(piece).into());
        let resource = DescribeConfigsResource {
            resource_type: POLL_RESOURCE_TYPE,
            resource_name: Str::default(),
            configuration_keys: Some(pieces.collect()),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        Box::pin(async move {
            let response = self.channel.ask(&self.controller.leadership(), &request, deadline).await.ok()?;
            Some(BASE64_STANDARD.decode(response.results.first()?.resource_name.as_bytes()).ok()?.into())
        })
    }

    fn committing_ids(&self) -> BoxFuture<'_, Option<Vec<Str>>> {
        let state_filters = vec![State::PrepareCommit.name().into()];
        let request = ListTransactionsRequest { state_filters, ..Default::default() };
        Box::pin(async move {
            let response = transaction::list(self, &request).await;
            let ids = response.transaction_states.into_iter().map(|one| one.transactional_id);
            (response.error_code == 0).then(|| ids.collect())
        })
    }

    fn unmarked_partitions<'a>(&'a self, id: &'a Str) -> BoxFuture<'a, Option<Vec<(Str, PartitionIndex)>>> {
        Box::pin(async move {
            let partitions = transaction::unmarked(self, id).await?;
            Some(partitions.iter().map(|(topic, index)| (topic.clone(), index)).collect())
        })
    }
}

impl Broker {
    /// `None` if the broker neither has a bucket nor needs one.
    #[must_use]
    pub fn bucket_report(&self) -> Option<BucketReport> {
        klamm_tiering::report(self)
    }

    /// Copies the report to the metrics, before a scrape.
    pub(crate) fn update_bucket_metrics(&self) {
        let report = self.bucket_report().unwrap_or_default();
        self.node.metrics.bucket().update(&report, report.estimated_age);
    }

    pub(crate) async fn serve_poll(&self, resource: &DescribeConfigsResource) -> DescribeConfigsResponse {
        // the checksum of the poll finds a piece that is left out
        let pieces = resource.configuration_keys.iter().flatten();
        let poll: Vec<_> = pieces.filter_map(|piece| BASE64_STANDARD.decode(piece.as_bytes()).ok()).collect();

        let mut result = DescribeConfigsResult { resource_type: POLL_RESOURCE_TYPE, ..Default::default() };
        match klamm_tiering::serve_poll(self, poll.concat().into()).await {
            Some(notice) => result.resource_name = BASE64_STANDARD.encode(notice).into(),
            None => result.error_code = ErrorCode::NotController.code(),
        }
        DescribeConfigsResponse { results: vec![result], ..Default::default() }
    }
}
