//! The group coordinators of this broker: the machine of `core/group` on the partitions of `__consumer_offsets`.

mod cluster;
mod witness;

pub use witness::confirm_leadership;

use cluster::ClusterView;
use klamm_coordinator_runtime::{CoordinatorLog, Coordinators, Service};
use klamm_group::{
    Assignor, Cluster, Context, GroupConfig, GroupCoordinator, GroupStats, Notice, Request, Response,
    partition_for,
};
use klamm_metadata::{
    Delta, Image,
    decide::{CONSUMER_OFFSETS, GroupRestore},
};
use klamm_monitor::metrics::GroupCounters;
use klamm_partition::Shards;
use klamm_protocol::ErrorCode;
use klamm_settings::{GroupSettings, Settings, Values, elements, keys};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::World;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

const OFFSETS_RETENTION_MAX: Duration = Duration::from_hours(90 * 24);

pub struct GroupService {
    config: GroupConfig,
    counters: GroupCounters,
    cluster: Arc<Mutex<Arc<ClusterView>>>,
}

impl Service for GroupService {
    type Machine = GroupCoordinator;
    const TOPIC: &'static str = CONSUMER_OFFSETS;

    fn create_machine(&self, _: &CoordinatorLog) -> GroupCoordinator {
        let cluster = Arc::clone(&self.cluster.lock());
        GroupCoordinator::new(self.config.clone()).in_cluster(cluster)
    }

    fn send(&self, _: Infallible) -> impl Future<Output = Infallible> + Send + 'static {
        std::future::pending()
    }

    fn observe_event(&self, machine: &mut GroupCoordinator) {
        self.counters.add(machine.take_tally());
    }

    fn observe_load(&self, log: &CoordinatorLog, machine: &GroupCoordinator, took: Duration) {
        self.counters.record_load(took);
        let (partition, unreadable) = (log.id.partition, machine.unreadable_records());
        if unreadable > 0 {
            tracing::warn!(%partition, unreadable, "unreadable records of __consumer_offsets are ignored");
        }
    }

    fn observe_failed_load(&self) {
        self.counters.count_load_failure();
    }
}

/// The groups that this broker coordinates.
pub struct Groups {
    pub coordinators: Coordinators<GroupService>,
    /// A new coordinator starts with it.
    cluster: Arc<Mutex<Arc<ClusterView>>>,
    file: Values,
    /// The topics whose offsets are being restored. Each fetch reads the flag, which needs no lock.
    restoring: Mutex<BTreeSet<Str>>,
    has_restores: AtomicBool,
}

impl Groups {
    /// Creates the state of a broker that coordinates no groups.
    #[must_use]
    pub fn new(world: World, settings: &Settings, counters: GroupCounters) -> Self {
        let cluster = Arc::default();
        let service = GroupService { config: config(settings), counters, cluster: Arc::clone(&cluster) };
        let load_bytes = settings.read(keys::OFFSETS_LOAD_BUFFER_SIZE);
        Self {
            coordinators: Coordinators::new(world, service, load_bytes),
            cluster,
            file: settings.values().clone(),
            restoring: Mutex::default(),
            has_restores: AtomicBool::new(false),
        }
    }

    /// See [`Coordinators::apply_metadata`]. Also tells the coordinators of changed topics and settings, before
    /// a client can name them.
    pub fn apply_metadata(&self, me: BrokerId, shards: &Shards, image: &Image, delta: &Delta) {
        self.follow_restores(image, delta);

        let next = self.cluster.lock().next(me, &self.file, image, delta).map(Arc::new);
        if let Some(cluster) = next {
            *self.cluster.lock() = Arc::clone(&cluster);
            self.coordinators.notify_all(&Notice::Cluster(cluster));
        }
        self.coordinators.apply_metadata(me, shards, image);
        let deleted: Vec<Str> = delta.deleted.values().map(|topic| topic.name.clone()).collect();
        if !deleted.is_empty() {
            self.coordinators.notify_all(&Notice::TopicsDeleted(deleted));
        }
    }

    fn follow_restores(&self, image: &Image, delta: &Delta) {
        let mut restoring = self.restoring.lock();
        restoring.extend(delta.configs.iter().map(|resource| resource.name.clone()));
        restoring.retain(|topic| GroupRestore::of(image, topic).is_some());
        self.has_restores.store(!restoring.is_empty(), Ordering::Release);
    }

    pub(crate) fn has_restores(&self) -> bool {
        self.has_restores.load(Ordering::Acquire)
    }

    /// The settings in force for a group.
    #[must_use]
    pub fn settings(&self, group: &str) -> GroupSettings {
        self.cluster.lock().settings(group)
    }

    /// Stops all coordinators. Members that wait in a rebalance get an error at once.
    pub fn stop(&self) {
        self.coordinators.stop();
    }

    /// The partition of `__consumer_offsets` to which a group belongs. `None` if the image lacks the topic: its
    /// coordinators start before the image is published.
    #[must_use]
    pub fn partition_of(image: &Image, group: &str) -> Option<PartitionIndex> {
        let partitions = image.topic(CONSUMER_OFFSETS)?.partitions.len();
        Some(partition_for(group, i32::try_from(partitions).ok()?))
    }

    /// Asks the coordinator of a partition. Answers `NOT_COORDINATOR` if this broker does not coordinate it.
    pub async fn ask_partition<A>(&self, index: PartitionIndex, context: Context, request: Request) -> A
    where
        A: TryFrom<Response, Error = Response>,
    {
        let refusal = request.error_response(&context, ErrorCode::NotCoordinator);
        let response = self.coordinators.ask(index, (context, Box::new(request))).await;
        A::try_from(response.unwrap_or(refusal)).expect("each kind of request has its own kind of answer")
    }

    /// The statistics of each coordinator.
    pub async fn group_stats(&self) -> Vec<GroupStats> {
        let stats = |index| self.coordinators.inspect(index, GroupCoordinator::stats);
        // coordinators that have stopped meanwhile do not reply
        futures::future::join_all(self.partitions().into_iter().map(stats))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// The partitions of `__consumer_offsets` that this broker coordinates.
    #[must_use]
    pub fn partitions(&self) -> Vec<PartitionIndex> {
        self.coordinators.partitions()
    }
}

/// An explicit `offsets.retention.minutes` has Kafka's meaning.
pub(crate) fn extends_retention(settings: &Settings) -> bool {
    !settings.values().contains_key(keys::OFFSETS_RETENTION_MINUTES.name)
}

fn config(settings: &Settings) -> GroupConfig {
    let policy = settings.read(keys::GROUP_CONSUMER_MIGRATION_POLICY);
    let allows =
        |direction: &str| [direction, "bidirectional"].iter().any(|one| policy.eq_ignore_ascii_case(one));
    GroupConfig {
        consumer_max_size: settings.read(keys::GROUP_CONSUMER_MAX_SIZE) as usize,
        streams_max_size: settings.read(keys::GROUP_STREAMS_MAX_SIZE) as usize,
        assignors: elements(&settings.read(keys::GROUP_CONSUMER_ASSIGNORS))
            .filter_map(Assignor::of_setting)
            .collect(),
        pattern_refresh_interval: settings.read(keys::GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS),
        upgrades: allows("upgrade"),
        downgrades: allows("downgrade"),
        min_session_timeout: settings.read(keys::GROUP_MIN_SESSION_TIMEOUT_MS),
        max_session_timeout: settings.read(keys::GROUP_MAX_SESSION_TIMEOUT_MS),
        initial_rebalance_delay: settings.read(keys::GROUP_INITIAL_REBALANCE_DELAY_MS),
        max_size: settings.read(keys::GROUP_MAX_SIZE) as usize,
        offset_metadata_max_size: settings.read(keys::OFFSET_METADATA_MAX_BYTES) as usize,
        offsets_retention: Duration::from_secs(
            60 * u64::from(settings.read(keys::OFFSETS_RETENTION_MINUTES)),
        ),
        offsets_retention_max: if extends_retention(settings) {
            OFFSETS_RETENTION_MAX
        } else {
            Duration::ZERO
        },
        offsets_retention_check_interval: settings.read(keys::OFFSETS_RETENTION_CHECK_INTERVAL_MS),
        share_max_size: settings.read(keys::GROUP_SHARE_MAX_SIZE) as usize,
        share_retry_interval: settings.read(keys::GROUP_SHARE_INITIALIZE_RETRY_INTERVAL_MS),
        commit_timeout: settings.read(keys::OFFSETS_COMMIT_TIMEOUT_MS),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_no_partition_before_the_topic_is_published() {
        assert_eq!(Groups::partition_of(&Image::default(), "group"), None);
    }
}
