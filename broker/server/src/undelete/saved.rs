//! Reads the offsets of one restored topic from its restore point. The saved logs are loaded into coordinators of their
//! own, which know transactions, tombstones and all versions of the records.

use super::RestoreError;
use crate::state::Broker;
use klamm_coordinator::{Load, LogCursor, Machine};
use klamm_group::{GroupConfig, GroupCoordinator, SavedOffsets, partition_for};
use klamm_metadata::{
    Image, Resource, Topic,
    decide::{CONSUMER_OFFSETS, RestoredPartition, SHARE_GROUP_STATE},
};
use klamm_share::{CoordinatorConfig, Progress, ShareCoordinator, ShareKey};
use klamm_tiering::SavedLogs;
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicIdPartition};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};
use tokio::sync::{OnceCell, Semaphore};

/// The number of saved logs of groups that are in memory at once.
const LOADS_MAX: usize = 8;

const RETRY_AFTER: Duration = Duration::from_secs(1);

/// What the groups of one coordinator get.
pub(super) struct SavedGroups {
    pub offsets: Arc<SavedOffsets>,
    /// By share group and partition.
    pub shares: BTreeMap<Str, BTreeMap<i32, Progress>>,
}

/// Its calls repeat a step that fails, and keep what they have read. They end when their future is dropped.
pub(super) struct SavedTopic<'a> {
    broker: &'a Broker,
    pub topic: Arc<Topic>,
    bounds: Vec<Range<Offset>>,
    logs: OnceCell<SavedLogs>,
    /// By partition of `__share_group_state`.
    share_states: tokio::sync::Mutex<BTreeMap<PartitionIndex, BTreeMap<ShareKey, Progress>>>,
    loads: Semaphore,
    pub last_error: Mutex<Option<RestoreError>>,
}

impl<'a> SavedTopic<'a> {
    pub fn new(broker: &'a Broker, image: &Image, topic: Arc<Topic>) -> Self {
        let settings = image.config(&Resource::topic(topic.name.clone()));
        let bounds = |index| {
            RestoredPartition::of(settings, index).map_or(Offset(0)..Offset(0), |one| one.start..one.tail_end)
        };
        Self {
            broker,
            bounds: topic.indexed().map(|(index, _)| bounds(index)).collect(),
            topic,
            logs: OnceCell::new(),
            share_states: Default::default(),
            loads: Semaphore::new(LOADS_MAX),
            last_error: Mutex::default(),
        }
    }

    pub async fn groups(&self, partition: PartitionIndex) -> SavedGroups {
        let _permit = self.loads.acquire().await;
        let open = || async { Ok(SavedLogs::open(self.broker, self.topic.id).await?) };
        let logs = self.logs.get_or_init(|| self.insist(open)).await;

        let mut coordinator = GroupCoordinator::new(GroupConfig::default());
        if let Some(log) = logs.topic(CONSUMER_OFFSETS) {
            self.load(logs, TopicIdPartition { topic: log.id, partition }, &mut coordinator).await;
        }

        let mut shares: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for shared in coordinator.shared_topics() {
            for (_, index) in shared.partitions.into_iter().filter(|(id, _)| *id == logs.former.0) {
                if let Some(progress) = self.share_progress(logs, &shared.group, index).await {
                    shares.entry(shared.group.clone()).or_default().insert(index, progress);
                }
            }
        }

        let offsets =
            coordinator.saved_offsets(&self.topic.name, logs.former.0, self.topic.id.0, &self.bounds);
        SavedGroups { offsets: Arc::new(offsets), shares }
    }

    async fn share_progress(&self, logs: &SavedLogs, group: &Str, index: i32) -> Option<Progress> {
        let former = TopicIdPartition { topic: logs.former, partition: PartitionIndex(index) };
        let key = ShareKey { group: group.clone(), partition: former };
        let log = logs.topic(SHARE_GROUP_STATE)?;
        let partition = partition_for(&key.to_string(), log.partitions.cast_signed());

        let mut states = self.share_states.lock().await;
        if let std::collections::btree_map::Entry::Vacant(slot) = states.entry(partition) {
            let id = TopicIdPartition { topic: log.id, partition };
            let mut coordinator =
                ShareCoordinator::new(CoordinatorConfig::default(), (id, LeaderEpoch::NONE));
            self.load(logs, id, &mut coordinator).await;
            slot.insert(
                coordinator.progress_in(logs.former).map(|(key, one)| (key.clone(), one.clone())).collect(),
            );
        }

        let mut progress = states[&partition].get(&key)?.clone();
        progress.cut(self.bounds.get(usize::try_from(index).ok()?)?.end);
        Some(progress)
    }

    /// The effects of the machine are dropped, so it writes nothing.
    async fn load(&self, logs: &SavedLogs, id: TopicIdPartition, machine: &mut impl Machine) {
        let now = self.broker.node.world.clock.now();
        let read = |offset| async move {
            Ok(match logs.read(self.broker, id, offset).await? {
                None => None,
                Some((bytes, next)) if bytes.is_empty() => Some((Vec::new(), next)),
                Some((bytes, next)) => Some((LogCursor::new(offset, next).advance(bytes)?, next)),
            })
        };

        machine.load(now, Load::Begin, &mut Vec::new());
        let mut offset = Offset(0);
        while let Some((entries, next)) = self.insist(move || read(offset)).await {
            machine.load(now, Load::Entries(entries), &mut Vec::new());
            offset = next;
        }
        machine.load(now, Load::Done, &mut Vec::new());
    }

    async fn insist<T, F: Future<Output = Result<T, RestoreError>>>(&self, attempt: impl Fn() -> F) -> T {
        loop {
            match attempt().await {
                Ok(value) => return value,
                Err(error) => *self.last_error.lock() = Some(error),
            }
            self.broker.node.world.sleep(RETRY_AFTER).await;
        }
    }
}
