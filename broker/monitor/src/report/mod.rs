//! The report of a node about itself. Readiness, the metrics, the health checks and the operator are views of it.
//!
//! Its parts differ in what they wait for. A view collects only those that it may wait for, with its own time limit:
//!
//! | Part | Waits for |
//! |---|---|
//! | [`Report`] | nothing; it walks the partitions once |
//! | `LogReport` | the log threads, except those whose disk hangs |
//! | [`CoordinatorReport`] | the coordinators |

mod partitions;

pub use partitions::{PartitionCounts, PartitionReport};

use crate::Host;
use klamm_broker_controller::Leadership;
use klamm_evidence::{BucketRepairs, ClockSkew, Demotion, Standby};
use klamm_group::GroupStats;
use klamm_metadata::Image;
use klamm_net::Counters;
use klamm_partition::{LogDirs, LogSize};
use klamm_storage::Device;
use klamm_tiering::BucketReport;
use klamm_types::{Str, TopicIdPartition};
use std::{collections::BTreeSet, path::PathBuf, pin::pin, sync::Arc, time::Duration};

/// The longest wait of a report for a part that may need a hanging disk.
const REPORT_WAIT: Duration = Duration::from_millis(250);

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
    /// `None` if the cluster has never been a standby.
    pub standby: Option<Standby>,
    /// The kinds of requests to the replication bucket that keep failing, each with its last error.
    pub transit_troubles: Vec<String>,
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
    pub async fn collect(broker: &dyn Host) -> Self {
        let threads = ask_for_report(broker, |shard| Self {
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

/// Gives up on a part of a report if it is late while a disk or a log thread hangs. The rest is needed most then.
pub async fn unless_disk_hangs<T>(broker: &dyn Host, part: impl Future<Output = T>) -> Option<T> {
    let mut part = pin!(part);
    loop {
        if let Ok(done) = broker.world().deadline(broker.now().plus(REPORT_WAIT), &mut part).await {
            return Some(done);
        }

        if broker.any_disk_hangs(broker.now()) || broker.monitor().has_silent_log_thread() {
            return None;
        }
    }
}

/// Runs `work` on all log threads at once, for a report. Those that wait for a hanging disk are left out.
pub async fn ask_for_report<T: Send + 'static>(
    broker: &dyn Host,
    work: fn(&mut klamm_partition::Shard) -> T,
) -> Vec<T> {
    let mut answers = Vec::new();
    for shard in broker.shards().all() {
        answers.push(unless_disk_hangs(broker, shard.try_ask(work)));
    }

    futures::future::join_all(answers).await.into_iter().flatten().flatten().collect()
}
