//! Prepares the partitions that this broker copies, and hands them to the fetcher of their leader in the source.
//!
//! A partition belongs to this task, or to one fetcher, as its [`Phase`] says. Only its owner changes it. A new leader
//! epoch replaces the whole entry, so an answer is applied only if the epoch is still that of its question.

use super::{fetcher, source::SourceError};
use crate::state::{Broker, RequiredRole};
use klamm_metadata::{
    Image,
    decide::standby::{Mirror, Role, Stage, Stop},
};
use klamm_net::ShutdownSignal;
use klamm_partition::{MirrorPosition, Shard};
use klamm_protocol::ErrorCode;
use klamm_records::BatchHeader;
use klamm_replication::Throttle;
use klamm_sdk::{Metadata, PartitionKey, Watermarks};
use klamm_standby::{Cursor, Pace};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, Str, TopicId, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

const TICK: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The position of the log is not known.
    Closed,
    NeedsBounds,
    NeedsLeader,
    Fetching {
        leader: BrokerId,
        epoch: i32,
    },
    Stopped(Stop),
}

/// The facts of a topic that its partitions need.
pub(super) struct CopiedTopic {
    pub name: Str,
    pub mirror: Mirror,
    /// `delete.retention.ms`, if it is compacted.
    pub tombstones_stay: Option<Duration>,
    /// `retention.ms`, if records expire.
    pub retention_ms: Option<i64>,
    pub is_held: bool,
}

pub(super) struct CopiedPartition {
    pub topic: Arc<CopiedTopic>,
    pub epoch: LeaderEpoch,
    pub phase: Phase,
    pub cursor: Cursor,
    pub pace: Pace,
    retry_at: Mono,
    /// Since when it fails, and the last cause.
    pub trouble: Option<(Mono, String)>,
}

impl CopiedPartition {
    pub(super) fn fail(&mut self, phase: Phase, cause: String, now: Mono) {
        let since = self.trouble.as_ref().map_or(now, |(since, _)| *since);
        self.trouble = Some((since, cause));
        self.retry_at = now.plus((now.since(since) / 4).min(RETRY_MAX));
        self.phase = phase;
        self.cursor.doubt();
    }
}

pub(super) struct Copies {
    pub partitions: BTreeMap<TopicIdPartition, CopiedPartition>,
    /// The brokers of the source for which a fetcher runs.
    pub fetchers: BTreeSet<BrokerId>,
    /// The offsets up to which held topics may be copied.
    pub limits: BTreeMap<TopicId, Vec<i64>>,
    /// The log starts that the barrier has released.
    pub starts: BTreeMap<TopicId, Vec<i64>>,
    pub throttle: Throttle,
}

impl Copies {
    pub(super) fn new(now: Mono) -> Self {
        Self {
            partitions: BTreeMap::new(),
            fetchers: BTreeSet::new(),
            limits: BTreeMap::new(),
            starts: BTreeMap::new(),
            throttle: Throttle::new(now, Throttle::UNLIMITED),
        }
    }

    /// `None` if the topic is not held.
    pub(super) fn limit(&self, id: TopicIdPartition) -> Option<Offset> {
        self.partitions.get(&id)?.topic.is_held.then(|| released(&self.limits, id))
    }

    pub(super) fn released_start(&self, id: TopicIdPartition) -> Offset {
        released(&self.starts, id)
    }

    pub(super) fn get(&mut self, id: TopicIdPartition, epoch: LeaderEpoch) -> Option<&mut CopiedPartition> {
        self.partitions.get_mut(&id).filter(|one| one.epoch == epoch)
    }

    fn due(&self, phase: Phase, now: Mono) -> Vec<Due> {
        let due = self.partitions.iter().filter(|(_, one)| one.phase == phase && one.retry_at <= now);
        due.map(|(id, one)| Due {
            id: *id,
            epoch: one.epoch,
            key: (one.topic.name.clone(), id.partition),
            end: one.cursor.end(),
        })
        .collect()
    }
}

fn released(offsets: &BTreeMap<TopicId, Vec<i64>>, id: TopicIdPartition) -> Offset {
    Offset(offsets.get(&id.topic).and_then(|all| all.get(id.partition.0 as usize)).copied().unwrap_or(0))
}

struct Due {
    id: TopicIdPartition,
    epoch: LeaderEpoch,
    key: PartitionKey,
    end: Offset,
}

pub(super) async fn run(broker: Arc<Broker>, shutdown: ShutdownSignal) {
    let mut seen = None;
    loop {
        let image = broker.metadata.image();
        if seen.replace(image.position) != Some(image.position) {
            follow_image(&broker, &image);
        }
        let is_standby = Role::is_standby(&image);
        drop(image);
        if !is_standby {
            super::wait_for(&broker, Role::is_standby).await;
            continue;
        }

        open_logs(&broker).await;
        find_leaders(&broker, &shutdown).await;
        broker.node.world.sleep(TICK).await;
    }
}

fn follow_image(broker: &Broker, image: &Image) {
    let standby = &broker.standby;
    let mut copies = standby.copies.lock();
    let mut before = std::mem::take(&mut copies.partitions);

    for (topic, mirror) in Mirror::all(image).filter(|(_, mirror)| mirror.stage == Stage::Following) {
        let stops = Stop::all(image, &topic.name);
        let settings = broker.node.topic_settings(image, topic);
        let copied = Arc::new(CopiedTopic {
            name: topic.name.clone(),
            mirror,
            tombstones_stay: settings
                .compact
                .then(|| Duration::from_millis(settings.delete_retention_ms.unsigned_abs())),
            retention_ms: Some(settings.retention_ms).filter(|millis| settings.delete && *millis >= 0),
            is_held: standby.selection.holds(&topic.name),
        });

        for (index, partition) in topic.indexed() {
            if partition.leader != broker.node.id || stops.contains_key(&index) {
                continue;
            }
            let id = TopicIdPartition { topic: topic.id, partition: index };
            let epoch = partition.leader_epoch;
            let topic = Arc::clone(&copied);

            let entry = match before.remove(&id).filter(|known| known.epoch == epoch) {
                Some(known) => CopiedPartition { topic, ..known },
                None => CopiedPartition {
                    topic,
                    epoch,
                    phase: Phase::Closed,
                    cursor: Cursor::default(),
                    pace: Pace::default(),
                    retry_at: Mono(0),
                    trouble: None,
                },
            };
            copies.partitions.insert(id, entry);
        }
    }
}

pub(super) fn position_of(
    shard: &mut Shard,
    id: TopicIdPartition,
    epoch: LeaderEpoch,
) -> Result<MirrorPosition, ErrorCode> {
    let now = shard.now();
    shard.leader(id, epoch)?.mirror_position(now)
}

/// The reason why the log of a copy takes no batches.
pub(super) fn local_trouble(code: ErrorCode) -> String {
    match code {
        ErrorCode::NotEnoughReplicas => "too few of its replicas on this cluster are in sync".to_owned(),
        ErrorCode::KafkaStorageError => {
            "its disk on this cluster is full or fails, or a batch is damaged".to_owned()
        }
        _ => format!("its leader on this cluster answers {}", code.name()),
    }
}

async fn open_logs(broker: &Broker) {
    let due = broker.standby.copies.lock().due(Phase::Closed, broker.node.now());
    if due.is_empty() {
        return;
    }

    let mut items = Vec::new();
    for one in &due {
        items.push((
            broker.partition_by_id(one.id.topic.0, one.id.partition, RequiredRole::Leader),
            one.epoch,
        ));
    }
    let positions = broker.shards.run_on_partitions(items, position_of).await;
    let opened = broker.node.world.blocking(move || read_last_headers(positions)).await;

    let mut copies = broker.standby.copies.lock();
    for (one, opened) in due.iter().zip(opened) {
        let Some(partition) = copies.get(one.id, one.epoch) else { continue };
        match opened {
            Ok((position, last)) => {
                partition.cursor.open(position.start, position.end, last, position.aborts);
                partition.phase = Phase::NeedsLeader;
            }
            Err(code) => partition.fail(Phase::Closed, local_trouble(code), broker.node.now()),
        }
    }
}

/// Blocks.
fn read_last_headers(
    positions: Vec<Result<MirrorPosition, ErrorCode>>,
) -> Vec<Result<(MirrorPosition, Option<BatchHeader>), ErrorCode>> {
    let read = |position: MirrorPosition| {
        let Some(slice) = &position.last else { return Ok((position, None)) };
        let header = klamm_storage::read_slice(slice).ok().and_then(|bytes| BatchHeader::parse(&bytes).ok());
        Ok((position, Some(header.ok_or(ErrorCode::KafkaStorageError)?)))
    };
    positions.into_iter().map(|position| position.and_then(read)).collect()
}

async fn find_leaders(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    let standby = &broker.standby;
    let doubted = standby.copies.lock().due(Phase::NeedsBounds, broker.node.now());
    let leaderless = standby.copies.lock().due(Phase::NeedsLeader, broker.node.now());
    if doubted.is_empty() && leaderless.is_empty() {
        return;
    }

    // Only the partitions that need bounds wait for them.
    let bounds = ask_bounds(broker, &doubted).await;
    let names = BTreeSet::from_iter(doubted.iter().chain(&leaderless).map(|one| one.key.0.clone()));
    let metadata = ask_metadata(broker, Vec::from_iter(names)).await;

    let now = broker.node.now();
    if metadata.is_err() {
        standby.source.note_failure(now);
    }

    let mut copies = standby.copies.lock();
    for one in doubted.iter().chain(&leaderless) {
        let Some(partition) = copies.get(one.id, one.epoch) else { continue };
        let phase = partition.phase;

        // The id in this later answer shows that the bounds are those of the copied topic.
        let found = metadata
            .as_ref()
            .map_err(ToString::to_string)
            .and_then(|all| leader_in(all, partition, one).map_err(|error| error.to_string()));
        let range = bounds.as_ref().map(|all| all.get(&one.key));
        match (found, range) {
            (Err(cause), _) => partition.fail(phase, cause, now),
            (Ok((leader, epoch)), _) if phase == Phase::NeedsLeader => {
                partition.phase = Phase::Fetching { leader, epoch };
                if copies.fetchers.insert(leader) {
                    broker.spawn_until("standby fetcher", shutdown, |broker| fetcher::run(broker, leader));
                }
            }
            (_, Ok(Some(range))) => {
                let stop = partition.cursor.check_bounds(range.start, range.end);
                partition.phase = stop.map_or(Phase::Closed, Phase::Stopped);
            }
            (_, Ok(None)) => {
                partition.fail(phase, "its leader in the source does not tell its end".to_owned(), now)
            }
            (_, Err(error)) => partition.fail(phase, error.to_string(), now),
        }
    }
}

async fn ask_metadata(broker: &Broker, names: Vec<Str>) -> Result<Metadata, SourceError> {
    let client = broker.standby.source.client(broker).await?;
    Ok(client.metadata(Some(&names)).await?)
}

async fn ask_bounds(broker: &Broker, due: &[Due]) -> Result<BTreeMap<PartitionKey, Watermarks>, SourceError> {
    if due.is_empty() {
        return Ok(BTreeMap::new());
    }
    let client = broker.standby.source.client(broker).await?;
    let keys = Vec::from_iter(due.iter().map(|one| one.key.clone()));

    let bounds = client.watermarks(&keys).await?;
    if due.iter().all(|one| bounds.get(&one.key).is_none_or(|range| range.end >= one.end)) {
        return Ok(bounds);
    }

    // A deposed leader lacks the records of its successor, and a stop is for ever.
    client.confirm_leaders(&keys).await?;
    Ok(client.watermarks(&keys).await?)
}

#[derive(Debug, thiserror::Error)]
enum LeaderError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error("the source answers {}", .0.name())]
    Refused(ErrorCode),
    #[error("it has no leader in the source")]
    Offline,
}

fn leader_in(
    metadata: &Metadata,
    partition: &CopiedPartition,
    due: &Due,
) -> Result<(BrokerId, i32), LeaderError> {
    let CopiedTopic { name, mirror, .. } = &*partition.topic;
    let found = metadata.cluster_id.clone().unwrap_or_default();
    if found != mirror.source_cluster {
        return Err(SourceError::OtherCluster { found, expected: mirror.source_cluster.clone() }.into());
    }

    let place = metadata.topics.binary_search_by(|topic| topic.name.cmp(name)).ok();
    let Some(topic) = place.map(|at| &metadata.topics[at]).filter(|topic| topic.id == mirror.source_topic)
    else {
        let code = metadata.refused.get(name).copied().unwrap_or(ErrorCode::UnknownTopicId);
        return Err(LeaderError::Refused(code));
    };

    let theirs = topic.partition(due.id.partition).and_then(|one| Some((one.leader?, one.leader_epoch)));
    theirs.ok_or(LeaderError::Offline)
}
