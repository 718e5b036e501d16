//! The report of a node about itself. Readiness, the metrics, the health checks and the operator are views of it.
//!
//! Its parts differ in what they wait for. A view collects only those that it may wait for, with its own time limit:
//!
//! | Part | Waits for |
//! |---|---|
//! | [`Report`] | nothing; it walks the partitions once |
//! | [`LogReport`] | the log threads, except those whose disk hangs |
//! | [`CoordinatorReport`] | the coordinators |

mod partitions;

pub use partitions::{PartitionCounts, PartitionReport};

use crate::state::Broker;
use klamm_broker_controller::Leadership;
use klamm_evidence::{BucketRepairs, ClockSkew, Demotion};
use klamm_group::GroupStats;
use klamm_metadata::Image;
use klamm_net::Counters;
use klamm_partition::{LogDirs, LogSize};
use klamm_storage::Device;
use klamm_tiering::BucketReport;
use klamm_types::{Str, TopicIdPartition};
use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

/// The facts that a node has in memory.
#[derive(Default)]
pub struct Report {
    pub image: Arc<Image>,
    pub leadership: Leadership,
    pub partitions: PartitionReport,
    pub damaged: BTreeSet<TopicIdPartition>,
    pub directories: Vec<DirectoryReport>,
    /// The cause and the remedy, if the broker is isolated.
    pub isolation: Option<&'static str>,
    pub demotion: Demotion,
    /// `None` if the broker neither has a bucket nor needs one.
    pub bucket: Option<BucketReport>,
    pub bucket_repairs: BucketRepairs,
    pub clock: ClockSkew,
    /// Their ids, and the milliseconds by which they are ahead.
    pub skewed_controllers: Vec<(i32, i64)>,
    pub request_memory_bytes: usize,
    pub free_request_memory_bytes: usize,
    /// Work items in the queues of the log threads.
    pub queued: u64,
    pub listeners: Vec<(Str, Arc<Counters>)>,
    pub share_sessions: usize,
    pub share_partitions: usize,
}

pub struct DirectoryReport {
    pub path: PathBuf,
    pub is_offline: bool,
    pub is_cordoned: bool,
    pub refuses_producers: bool,
    /// As of the last check of the space.
    pub free_bytes: Option<u64>,
    pub total_bytes: Option<u64>,
}

impl DirectoryReport {
    pub fn new(dirs: &LogDirs, device: &Arc<Device>) -> Self {
        let space = device.last_space();
        Self {
            path: device.path().to_owned(),
            is_offline: device.failure().is_some(),
            is_cordoned: dirs.is_cordoned(device),
            refuses_producers: device.is_low(),
            free_bytes: space.map(|space| space.free),
            total_bytes: space.map(|space| space.total),
        }
    }
}

#[derive(Default)]
pub(crate) struct LogReport {
    pub sizes: Vec<LogSize>,
    /// The largest number of committed records that a follower on this broker lacks.
    pub replica_lag_max: u64,
    pub oldest_transaction: Duration,
    pub name_clashes: usize,
}

impl LogReport {
    pub async fn collect(broker: &Broker) -> Self {
        let threads = broker.ask_for_report(|shard| Self {
            sizes: shard.log_sizes(),
            replica_lag_max: shard.lag_max(),
            oldest_transaction: shard.oldest_transaction_age(),
            name_clashes: shard.name_clashes(),
        });

        let mut all = Self::default();
        for one in threads.await {
            all.sizes.extend(one.sizes);
            all.replica_lag_max = all.replica_lag_max.max(one.replica_lag_max);
            all.oldest_transaction = all.oldest_transaction.max(one.oldest_transaction);
            all.name_clashes += one.name_clashes;
        }
        all
    }
}

/// The statistics of each coordinator.
#[derive(Default)]
pub struct CoordinatorReport {
    pub groups: Vec<GroupStats>,
    pub transactions: Vec<klamm_transaction::Stats>,
}

impl Broker {
    pub(crate) fn report(&self) -> Report {
        Report { bucket: self.bucket_report(), ..self.report_without_bucket() }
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
            bucket_repairs: klamm_tiering::report_repairs(self),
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

    pub(crate) async fn report_coordinators(&self) -> CoordinatorReport {
        let (groups, transactions) =
            futures::future::join(self.groups.group_stats(), self.transactions.stats()).await;
        CoordinatorReport { groups, transactions }
    }
}
