//! Fetches from one broker of the source as a consumer does, and appends the batches.
//!
//! It does not use the `Reader` of the SDK. That one moves an offset that is out of range, hides a change of the leader
//! and has no fetch session, and here each of these matters.

use super::{
    copier::{Copies, Phase, local_trouble},
    source::SourceError,
};
use crate::state::{Broker, RequiredRole};
use futures::future::join_all;
use klamm_client::{ClientError, check_error_code};
use klamm_partition::{MirrorAppend, PendingProduce, Shard};
use klamm_protocol::{ErrorCode, FetchRequest, FetchResponse, fetch_response::PartitionData};
use klamm_settings::keys;
use klamm_standby::{Answer, CopyRules, FetchSession, Step, Wanted};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, PartitionIndex, TopicId, TopicIdPartition, Wall};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The first version with topic ids (KIP-516).
const VERSION: i16 = 13;
const WAIT: Duration = Duration::from_millis(500);

/// One response in each round trip of 100 ms makes 160 MiB/s. A link that is too slow for it gets smaller ones.
const RESPONSE_BYTES_MAX: i32 = 16 << 20;
const RESPONSE_BYTES_MIN: i32 = 64 << 10;

/// A partition that needs longer leaves the fetcher at its next append, so that it does not hold up the others.
const COMMIT_WAIT_MAX: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(100);

/// The copy and its leader epoch, by the partition of the source.
type Asked = BTreeMap<TopicIdPartition, (TopicIdPartition, LeaderEpoch)>;

/// The facts of a whole response.
#[derive(Clone, Copy)]
struct Reception {
    /// The source made it at this time or later.
    made: Mono,
    omits_unchanged: bool,
    /// Its size is no reason for a partition to have no records.
    had_room: bool,
    was_slow: bool,
}

struct Fetcher {
    broker: Arc<Broker>,
    leader: BrokerId,
    session: FetchSession,
    response_bytes: i32,
}

/// Ends when it has no partitions.
pub(super) async fn run(broker: Arc<Broker>, leader: BrokerId) {
    let session = FetchSession::default();
    let mut fetcher = Fetcher { broker, leader, session, response_bytes: RESPONSE_BYTES_MAX };

    loop {
        let rate = fetcher.wait_for_throttle().await;
        let Some((asked, wanted)) = fetcher.select_partitions() else { return };
        if asked.is_empty() {
            fetcher.broker.node.world.sleep(PAUSE).await;
            continue;
        }

        if let Err(error) = fetcher.copy(&asked, wanted, rate).await {
            fetcher.fail(&asked, &error);
            fetcher.broker.node.world.sleep(PAUSE).await;
        }
    }
}

impl Fetcher {
    /// Returns the rate.
    async fn wait_for_throttle(&self) -> u64 {
        let node = &self.broker.node;
        loop {
            let rate = self
                .broker
                .metadata
                .image()
                .layers(node.id, node.settings.values())
                .read(keys::KLAMM_STANDBY_THROTTLED_RATE);
            let is_exceeded = {
                let throttle = &mut self.broker.standby.copies.lock().throttle;
                throttle.set_rate(node.now(), rate);
                throttle.is_exceeded(node.now())
            };
            if !is_exceeded {
                return rate;
            }
            node.world.sleep(PAUSE).await;
        }
    }

    /// `None` if the fetcher has no partition any more.
    fn select_partitions(&self) -> Option<(Asked, Wanted)> {
        let mut copies = self.broker.standby.copies.lock();
        let mut selected = None;

        for (id, partition) in &copies.partitions {
            let Phase::Fetching { leader, epoch } = partition.phase else { continue };
            if leader != self.leader {
                continue;
            }

            let (asked, wanted): &mut (Asked, Wanted) = selected.get_or_insert_default();
            if let Some(offset) = partition.cursor.fetch_offset(copies.limit(*id)) {
                let theirs = TopicIdPartition { topic: partition.topic.mirror.source_topic, ..*id };
                asked.insert(theirs, (*id, partition.epoch));
                wanted.insert(theirs, (offset, epoch, partition.pace.bytes()));
            }
        }

        if selected.is_none() {
            copies.fetchers.remove(&self.leader);
        }
        selected
    }

    fn fail(&mut self, asked: &Asked, error: &SourceError) {
        self.session.reset();
        if let SourceError::Client(ClientError::TimedOut { .. }) = error {
            self.response_bytes = (self.response_bytes / 4).max(RESPONSE_BYTES_MIN);
        }

        let now = self.broker.node.now();
        self.broker.standby.source.note_failure(now);
        let mut copies = self.broker.standby.copies.lock();
        for (id, epoch) in asked.values() {
            if let Some(partition) = copies.get(*id, *epoch) {
                partition.fail(Phase::NeedsLeader, error.to_string(), now);
            }
        }
    }

    async fn copy(&mut self, asked: &Asked, wanted: Wanted, rate: u64) -> Result<(), SourceError> {
        let broker = Arc::clone(&self.broker);
        let node = &broker.node;
        let client = broker.standby.source.client(&broker).await?;

        let is_incremental = self.session.is_incremental();
        let request = FetchRequest {
            max_wait_ms: WAIT.as_millis() as i32,
            min_bytes: 1,
            max_bytes: self.response_bytes.min(i32::try_from(rate).unwrap_or(i32::MAX)),
            ..self.session.request(wanted)
        };
        let sent = node.now();
        let response = client.ask_broker_with_max_version(self.leader, &request, VERSION, WAIT).await?;
        let took = node.now().since(sent);

        if let Some(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch) =
            ErrorCode::from_code(response.error_code)
            && is_incremental
        {
            self.session.reset();
            return Ok(());
        }
        check_error_code(response.error_code, None, || format!("fetch from broker {}", self.leader))?;
        self.session.advance(response.session_id);
        if took < 2 * WAIT {
            self.response_bytes = (self.response_bytes + RESPONSE_BYTES_MIN).min(RESPONSE_BYTES_MAX);
        }

        // A throttled response leaves out partitions that have changed, and an empty one has waited for changes.
        let throttled = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
        let omits_unchanged = is_incremental && throttled.is_zero();
        let has_waited = omits_unchanged && response.responses.is_empty();
        let made = if has_waited { sent.plus(WAIT.min(took)) } else { sent };

        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let bytes: usize = partitions.filter_map(|data| Some(data.records.as_ref()?.bytes()?.len())).sum();
        self.broker.standby.copies.lock().throttle.record(node.now(), bytes as u64);

        let had_room = bytes <= request.max_bytes as usize / 2;
        let reception = Reception { made, omits_unchanged, had_room, was_slow: took >= WAIT };
        let appends = self.receive(asked, response, reception);
        let commits = self.append(appends).await;
        let _ = node.world.deadline(node.now().plus(COMMIT_WAIT_MAX), join_all(commits)).await;
        if !throttled.is_zero() {
            node.world.sleep(throttled).await;
        }
        Ok(())
    }

    fn receive(
        &mut self,
        asked: &Asked,
        response: FetchResponse,
        Reception { made, omits_unchanged, had_room, was_slow }: Reception,
    ) -> Vec<(TopicIdPartition, MirrorAppend)> {
        let mut answers = BTreeMap::new();
        for topic in response.responses {
            for data in topic.partitions {
                let partition = PartitionIndex(data.partition_index);
                answers.insert(TopicIdPartition { topic: TopicId(topic.topic_id), partition }, data);
            }
        }

        let now = self.broker.node.world.clock.now().mono;
        let wall = self.broker.node.world.clock.majority_time();
        let copies: &mut Copies = &mut self.broker.standby.copies.lock();
        let mut appends = Vec::new();

        for (theirs, &(id, epoch)) in asked {
            let (limit, released_start) = (copies.limit(id), copies.released_start(id));
            let Some(partition) = copies.get(id, epoch) else { continue };
            let late_appends = answers.get(theirs).map(|data| data.late_appends.clone()).unwrap_or_default();
            let answer = match answers.remove(theirs).map(|data| answer_of(data, made)) {
                Some(Ok(answer)) => answer,
                Some(Err(code)) => {
                    let phase = if code == ErrorCode::OffsetOutOfRange {
                        Phase::NeedsBounds
                    } else {
                        Phase::NeedsLeader
                    };
                    partition.fail(phase, format!("the source answers {}", code.name()), now);
                    continue;
                }
                None if !omits_unchanged => continue,
                None => match partition.cursor.unchanged(made) {
                    Some(answer) => answer,
                    None => {
                        self.session.reset(); // the partition has left and come back between two requests
                        continue;
                    }
                },
            };

            let is_behind = partition.cursor.fetch_offset(limit).is_some_and(|at| at < answer.high_watermark);
            if !answer.records.is_empty() || !is_behind {
                partition.pace.served(!answer.records.is_empty());
            } else if had_room {
                partition.pace.withheld(was_slow, now);
            }

            let topic = &partition.topic;
            let stored_age =
                Duration::from_millis(u64::try_from(wall.0 - topic.mirror.synced.0).unwrap_or(0));
            let rules = CopyRules {
                epoch,
                tombstones_stay: topic.tombstones_stay,
                stored_age,
                limit,
                released_start,
            };
            let end = partition.cursor.end();

            match partition.cursor.receive(&answer, rules, now) {
                Step::Nothing => partition.trouble = None,
                Step::Append { records, log_start, source_start } => {
                    let expiry = source_start.zip(topic.retention_ms.map(|millis| Wall(wall.0 - millis)));
                    appends.push((id, MirrorAppend { epoch, end, records, late_appends, log_start, expiry }));
                }
                Step::CheckBounds => {
                    partition.fail(Phase::NeedsBounds, "the source ends before the copy".to_owned(), now)
                }
                Step::Reopen => partition.phase = Phase::Closed,
                Step::Stop(stop) => partition.phase = Phase::Stopped(stop),
            }
        }
        appends
    }

    /// Returns the commits of the appended batches.
    async fn append(&self, appends: Vec<(TopicIdPartition, MirrorAppend)>) -> Vec<PendingProduce> {
        let broker = &self.broker;
        let mut places = Vec::new();
        let mut items = Vec::new();
        for (id, append) in appends {
            places.push((id, append.epoch));
            items.push((broker.partition_by_id(id.topic.0, id.partition, RequiredRole::Leader), append));
        }
        let results = broker.shards.run_on_partitions(items, append_to_log).await;

        let mut commits = Vec::new();
        let mut copies = broker.standby.copies.lock();
        for ((id, epoch), result) in places.into_iter().zip(results) {
            let Some(partition) = copies.get(id, epoch) else { continue };
            match result {
                Ok((start, end, commit)) => {
                    if !partition.cursor.appended(start, end) {
                        partition.phase = Phase::Closed;
                    }
                    partition.trouble = None;
                    commits.push(commit);
                }
                Err(code) => partition.fail(Phase::Closed, local_trouble(code), broker.node.now()),
            }
        }
        commits
    }
}

pub(super) fn answer_of(data: PartitionData, made: Mono) -> Result<Answer, ErrorCode> {
    match ErrorCode::from_code(data.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(Answer {
            records: data.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default(),
            log_start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
            made,
        }),
        code => Err(code),
    }
}

pub(super) fn append_to_log(
    shard: &mut Shard,
    id: TopicIdPartition,
    append: MirrorAppend,
) -> Result<(Offset, Offset, PendingProduce), ErrorCode> {
    let now = shard.now();
    let partition = shard.leader(id, append.epoch)?;

    let (start, end) = partition.append_mirrored(now, &append)?;
    Ok((start, end, partition.wait_for_commit(now, end)))
}
