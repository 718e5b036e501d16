//! The access of `broker/tiering` to this broker, and the status of its bucket.

use crate::{partition_txn::aborted_of, state::Broker};
use klamm_broker_controller::Controller;
use klamm_metadata::Image;
use klamm_partition::{AbortedRange, LocalPartition, ReadResult, Shards};
use klamm_protocol::ErrorCode;
use klamm_settings::Settings;
use klamm_tiering::{Bucket, BucketReport, Host};
use klamm_types::{BrokerId, Mono, Str};
use klamm_world::{BoxFuture, World};
use std::sync::Arc;
use tokio::sync::futures::Notified;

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

    fn aborted_of<'a>(
        &'a self,
        partition: LocalPartition,
        read: &'a ReadResult,
    ) -> BoxFuture<'a, Result<Option<Vec<AbortedRange>>, ErrorCode>> {
        Box::pin(aborted_of(self, partition, read))
    }
}

impl Broker {
    /// `None` if the broker neither has a bucket nor needs one.
    #[must_use]
    pub fn bucket_report(&self) -> Option<BucketReport> {
        klamm_tiering::report(self)
    }

    /// Copies the report to the metrics, before a scrape. A backup that has never succeeded is as old as the process,
    /// so that its alert fires.
    pub(crate) fn update_bucket_metrics(&self) {
        let report = self.bucket_report().unwrap_or_default();
        let uptime = self.bucket.backup_due_since().map(|start| self.node.now().since(start));
        self.node.metrics.bucket().update(&report, report.backup_age.or(uptime).unwrap_or_default());
    }
}
