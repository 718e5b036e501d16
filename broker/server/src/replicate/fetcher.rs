//! The task that fetches from one leader.

use super::{
    assignment::FetcherPartitions,
    schedule::{BACKOFF_MIN, FetchSchedule},
    session::partition_id,
};
use crate::{
    state::Broker,
    transit::download::{self, Downloader},
};
use klamm_client::{ClientError, Connection};
use klamm_partition::{ByShard, FetchPosition, FetchedPartition};
use klamm_protocol::{
    ErrorCode, FetchRequest, FetchResponse, ListOffsetsRequest,
    fetch_request::ReplicaState,
    fetch_response::PartitionData,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use klamm_replication::{DAMAGED_LOG_START, EpochEnd, ThrottleEffect};
use klamm_settings::keys;
use klamm_types::{Backoff, BrokerEpoch, LeaderEpoch, Mono, Offset, TopicIdPartition};
use smallvec::SmallVec;
use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

/// The longest wait between two attempts to reach a leader: it may be back at any time, and everybody waits for it.
const CONNECT_BACKOFF_MAX: Duration = Duration::from_millis(250);

/// Timestamps that mean ends of the log in ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// The reason why a fetcher closes its connection.
enum FetchStop {
    /// The assignment has changed. The new partitions must not wait for the response under way.
    AssignmentChanged,
    /// The leader or the connection has failed.
    Failed(ClientError),
}

impl From<ClientError> for FetchStop {
    fn from(error: ClientError) -> Self {
        FetchStop::Failed(error)
    }
}

pub(super) struct Fetcher {
    broker: Arc<Broker>,
    partitions: Arc<FetcherPartitions>,
    schedule: FetchSchedule,
    wait_max: Duration,
    template: FetchRequest,
    partition_bytes_max: i32,
    /// Set if the topics are replicated through the bucket.
    downloader: Option<Downloader>,
    /// The partitions that were damaged before the last request.
    damaged: BTreeSet<TopicIdPartition>,
    /// The demoted replicas before the last request.
    withdrawn: Arc<BTreeSet<TopicIdPartition>>,
    /// Changes of the assignment wait for the response under way. Until then the positions stay those of its request,
    /// so a log thread that has another epoch by now ignores the response.
    has_waiting_changes: bool,
}

impl Fetcher {
    pub(super) fn new(broker: Arc<Broker>, partitions: Arc<FetcherPartitions>) -> Self {
        let settings = &broker.node.settings;
        let bytes = |key| i32::try_from(settings.read::<u32>(key)).unwrap_or(i32::MAX);
        let template = FetchRequest {
            min_bytes: bytes(keys::REPLICA_FETCH_MIN_BYTES),
            max_bytes: bytes(keys::REPLICA_FETCH_RESPONSE_MAX_BYTES),
            ..Default::default()
        };
        let backoff_max = settings.read(keys::REPLICA_FETCH_BACKOFF_MS);
        let downloader = partitions.key.through_bucket.then(|| Downloader::new(&broker));
        let at_least = if downloader.is_some() { download::PARTITION_BYTES_MAX } else { 0 };

        Self {
            schedule: FetchSchedule::new(partitions.key.leader, backoff_max),
            wait_max: settings.read(keys::REPLICA_FETCH_WAIT_MAX_MS),
            partition_bytes_max: bytes(keys::REPLICA_FETCH_MAX_BYTES).max(at_least),
            downloader,
            template,
            damaged: BTreeSet::new(),
            withdrawn: Arc::default(),
            has_waiting_changes: false,
            broker,
            partitions,
        }
    }

    /// Fetches until the task is dropped.
    pub(super) async fn run(mut self) {
        let mut backoff = Backoff::new(BACKOFF_MIN, CONNECT_BACKOFF_MAX);
        let mut was_unreachable = false;
        loop {
            self.apply_assignment().await;
            if self.schedule.is_empty() {
                self.partitions.changed().await;
                continue;
            }
            match self.fetch(&mut backoff).await {
                FetchStop::AssignmentChanged => {}
                FetchStop::Failed(error) => {
                    let leader = self.partitions.key.leader;
                    if matches!(error, ClientError::Io { .. }) {
                        self.broker.unreachable_leaders.insert(leader, self.now());
                    }
                    if was_unreachable {
                        tracing::debug!(%leader, %error, "a leader still cannot be fetched from");
                    } else {
                        tracing::info!(%leader, %error, "a leader cannot be fetched from");
                    }
                    let wait = backoff.next_pause();
                    let deadline = self.now().plus(wait);
                    let _ = self.broker.node.world.deadline(deadline, self.partitions.changed()).await;
                    was_unreachable = wait > BACKOFF_MIN;
                }
            }
        }
    }

    /// Fetches over one connection. Resets `backoff` when the leader answers.
    async fn fetch(&mut self, backoff: &mut Backoff) -> FetchStop {
        let mut connection = match self.broker.connect_to(self.partitions.key.leader).await {
            Ok(connection) => connection,
            Err(error) => return FetchStop::Failed(error),
        };
        if self.broker.unreachable_leaders.remove(self.partitions.key.leader) {
            self.broker.metadata.recheck_waiters();
        }
        self.schedule.session.restart();
        loop {
            if let Err(stop) = self.fetch_once(&mut connection).await {
                return stop;
            }
            backoff.reset();
            if self.schedule.is_empty() {
                return FetchStop::AssignmentChanged;
            }
        }
    }

    /// Sends one request and processes its response.
    async fn fetch_once(&mut self, connection: &mut Connection) -> Result<(), FetchStop> {
        if std::mem::take(&mut self.has_waiting_changes) {
            self.apply_assignment().await;
        }
        self.wait_for_flush().await;
        self.resume_after_errors().await;
        self.report_fitness().await;
        self.apply_throttle().await;
        if self.schedule.session.is_empty() {
            let until = self.next_retry();
            let _ = self.broker.node.world.deadline(until, self.partitions.changed()).await;
            self.apply_assignment().await;
            return Ok(());
        }
        let epoch = self.broker.session.epoch().ok_or_else(|| ClientError::Refused {
            what: "a fetch before this broker is registered".to_owned(),
            code: ErrorCode::BrokerIdNotRegistered,
            message: None,
        })?;
        let wait = self.next_retry().since(self.now());
        let request = self.request(epoch, wait);
        let mut response = {
            let mut call = pin!(connection.call_with_max_version(&request, i16::MAX, wait));
            loop {
                let partitions = Arc::clone(&self.partitions);
                tokio::select! {
                    biased;
                    response = &mut call => break response?,
                    () = partitions.changed() => if !self.schedule.session.is_worth_restart(partitions.change_count()) {
                        self.has_waiting_changes = true;
                    } else if self.apply_assignment().await {
                        return Err(FetchStop::AssignmentChanged);
                    },
                }
            }
        };
        match self.schedule.session.handle_response(&response) {
            Ok(()) => {}
            // the leader has evicted the session, or has restarted: the next request begins a new one
            Err(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch) => return Ok(()),
            Err(code) => {
                let what = format!("a fetch from broker {}", self.partitions.key.leader);
                return Err(ClientError::Refused { what, code, message: None }.into());
            }
        }
        if let Some(downloader) = &mut self.downloader {
            Box::pin(downloader.restore(&self.broker, &mut response)).await;
        }
        self.process_response(connection, response).await
    }

    fn request(&mut self, epoch: BrokerEpoch, wait: Duration) -> FetchRequest {
        let mut request = FetchRequest {
            replica_state: ReplicaState { replica_id: self.broker.node.id.0, replica_epoch: epoch.0 },
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            ..self.template.clone()
        };
        let throttled_bytes_max =
            self.broker.throttles.follower.fetch_bytes_max().min(self.partition_bytes_max);
        self.schedule.session.fill_request(&mut request, self.partition_bytes_max, throttled_bytes_max);
        if let Some(downloader) = &mut self.downloader {
            downloader.prepare(&self.broker, self.partitions.key.leader, &mut request);
        }
        request
    }

    /// Passes the fetched records to the log threads, and sets the next positions.
    async fn process_response(
        &mut self,
        connection: &mut Connection,
        response: FetchResponse,
    ) -> Result<(), FetchStop> {
        let mut fetched = ByShard::default();
        let mut throttled_bytes = 0;
        let mut out_of_range = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let id = partition_id(topic.topic_id, data.partition_index);
                let Some(position) = self.schedule.session.position(id) else { continue };
                match ErrorCode::from_code(data.error_code) {
                    Some(ErrorCode::None) => {
                        let data = fetched_partition(position, data);
                        if position.throttled != ThrottleEffect::No {
                            throttled_bytes += data.records.len() as u64;
                        }
                        fetched.push(self.broker.shards.index_of(id), (id, data));
                    }
                    Some(ErrorCode::OffsetOutOfRange) => out_of_range.push((id, position)),
                    error => {
                        if error == Some(ErrorCode::OffsetMovedToTieredStorage) {
                            self.broker.bucket.add_late_follower(id, position);
                        }
                        tracing::debug!(topic = %id.topic, partition = %id.partition, ?error, "a partition cannot be fetched");
                        self.schedule.back_off(self.now(), id, position);
                    }
                }
            }
        }
        if throttled_bytes > 0 {
            self.broker.throttles.follower.record(self.now(), throttled_bytes);
        }
        self.append(fetched).await;
        if !out_of_range.is_empty() {
            self.find_log_bounds(connection, out_of_range).await?;
        }
        Ok(())
    }

    async fn append(&mut self, fetched: ByShard<(TopicIdPartition, FetchedPartition)>) {
        let shards = &self.broker.shards;
        let mut with_changes = SmallVec::<TopicIdPartition, 8>::new();
        let appends = fetched.into_iter().map(|(shard, fetched)| {
            let changes_log = |one: &FetchedPartition| !one.records.is_empty() || one.diverging.is_some();
            with_changes.extend(fetched.iter().filter(|(_, one)| changes_log(one)).map(|(id, _)| *id));

            let truncates = fetched.iter().any(|(_, one)| one.diverging.is_some());
            let bytes = fetched.iter().map(|(_, one)| one.records.len()).sum();
            let append = move |shard: &mut klamm_partition::Shard| shard.append_fetched(fetched);
            shards.get(shard).ask_short((!truncates).then_some(bytes), append)
        });
        let positions = futures::future::join_all(appends).await;
        with_changes.sort_unstable();

        let now = self.now();
        for (id, position) in positions.into_iter().flatten().flatten() {
            // The session still has the positions of the request.
            let Some(before) = self.schedule.session.position(id) else { continue };
            let is_unchanged = position
                .is_some_and(|now| (now.offset, now.last_epoch) == (before.offset, before.last_epoch));
            if is_unchanged && with_changes.binary_search(&id).is_ok() {
                self.schedule.back_off(now, id, before); // the log thread has logged the reason
            } else {
                self.schedule.succeeded(now, id, self.mark_withdrawn(id, position));
            }
        }
    }

    /// Asks the leader for the start and the end of its logs, after it had no records at the position of the follower.
    async fn find_log_bounds(
        &mut self,
        connection: &mut Connection,
        partitions: Vec<(TopicIdPartition, FetchPosition)>,
    ) -> Result<(), FetchStop> {
        for (id, before) in partitions {
            let start = self.list_offset(connection, id, before, EARLIEST).await?;
            let end = self.list_offset(connection, id, before, LATEST).await?;
            let (Some(start), Some(end)) = (start, end) else {
                self.schedule.back_off(self.now(), id, before);
                continue;
            };
            let shard = self.broker.shards.get(self.broker.shards.index_of(id));
            let position = shard
                .ask(move |shard| shard.handle_out_of_range(id, before.epoch, (start, end)))
                .await
                .flatten();
            if position.is_some_and(|now| now.offset == before.offset) {
                self.schedule.back_off(self.now(), id, before); // the leader's log has changed in between
            } else {
                self.schedule.set_position(self.now(), id, self.mark_withdrawn(id, position));
            }
        }
        Ok(())
    }

    async fn list_offset(
        &self,
        connection: &mut Connection,
        id: TopicIdPartition,
        position: FetchPosition,
        timestamp: i64,
    ) -> Result<Option<Offset>, ClientError> {
        let image = self.broker.metadata.image();
        let Some(topic) = image.topic_by_id(id.topic) else { return Ok(None) };
        let request = ListOffsetsRequest {
            replica_id: self.broker.node.id.0,
            topics: vec![ListOffsetsTopic {
                name: topic.name.clone(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: id.partition.0,
                    current_leader_epoch: position.epoch.0,
                    timestamp,
                }],
            }],
            ..Default::default()
        };
        let response = connection.call(&request).await?;
        let found = response.topics.iter().flat_map(|topic| &topic.partitions).next();
        let good = |one: &&klamm_protocol::list_offsets_response::ListOffsetsPartitionResponse| {
            one.error_code == ErrorCode::None.code() && one.offset >= 0
        };
        Ok(found.filter(good).map(|one| Offset(one.offset)))
    }

    /// Applies the changes of the assignment. Returns true if a partition must be fetched that the request under way does not contain.
    async fn apply_assignment(&mut self) -> bool {
        let changes = self.partitions.take_changes();
        changes.removed.into_iter().for_each(|id| self.schedule.remove(id));
        let mut has_new = false;
        for (id, position) in self.positions(changes.assigned).await {
            has_new |= self.schedule.assign(self.now(), id, position);
        }
        has_new
    }

    /// Asks the log threads for the positions from which partitions must be fetched.
    async fn positions(&self, ids: Vec<TopicIdPartition>) -> Vec<(TopicIdPartition, Option<FetchPosition>)> {
        let mut by_shard = ByShard::default();
        for id in ids {
            by_shard.push(self.broker.shards.index_of(id), id);
        }
        let positions = by_shard
            .into_iter()
            .map(|(shard, ids)| self.broker.shards.get(shard).ask(move |shard| shard.positions(&ids)));
        let positions = futures::future::join_all(positions).await.into_iter().flatten().flatten();

        positions.map(|(id, position)| (id, self.mark_withdrawn(id, position))).collect()
    }

    /// A demoted replica goes on fetching, so that it can join the ISR at once when it is needed or has recovered.
    fn mark_withdrawn(&self, id: TopicIdPartition, position: Option<FetchPosition>) -> Option<FetchPosition> {
        let mut position = position?;
        if self.withdrawn.contains(&id) {
            position.log_start = DAMAGED_LOG_START;
        }
        Some(position)
    }

    async fn refresh_positions(&mut self, ids: Vec<TopicIdPartition>) {
        if ids.is_empty() {
            return;
        }

        for (id, position) in self.positions(ids).await {
            self.schedule.set_position(self.now(), id, position);
        }
    }

    /// Pauses throttled partitions while the throttle is exceeded, and resumes them afterwards (KIP-73).
    async fn apply_throttle(&mut self) {
        if self.broker.throttles.follower.is_exceeded(self.now()) {
            self.schedule.pause_throttled();
        } else {
            self.refresh_positions(self.schedule.throttled()).await;
        }
    }

    async fn resume_after_errors(&mut self) {
        self.refresh_positions(self.schedule.backoffs_over(self.now())).await;
        self.refresh_positions(self.schedule.session.full()).await; // there may be disk space again
    }

    /// Sends the positions of partitions again that have become fit or unfit for the ISR: their log start tells the
    /// leader.
    async fn report_fitness(&mut self) {
        let damaged = self.broker.shards.outbox().damaged();
        let mut changed: Vec<_> = damaged.symmetric_difference(&self.damaged).copied().collect();
        self.damaged = damaged;

        let withdrawn = Arc::clone(&self.broker.demotions.withdrawn.lock());
        if !Arc::ptr_eq(&withdrawn, &self.withdrawn) {
            changed.extend(withdrawn.symmetric_difference(&self.withdrawn));
            self.withdrawn = withdrawn;
        }

        changed.retain(|id| self.schedule.session.position(*id).is_some());
        self.refresh_positions(changed).await;
    }

    /// Waits for the disk if the leader may count flushed records only, so that the next request reports them.
    async fn wait_for_flush(&mut self) {
        if self.schedule.awaiting_flush.is_empty() {
            return;
        }

        let started = self.now();
        while !self.schedule.awaiting_flush.is_empty() {
            let broker = Arc::clone(&self.broker);
            let mut synced = pin!(broker.shards.outbox().synced());
            synced.as_mut().enable(); // before the positions are read, so that no flush is missed
            self.refresh_positions(self.schedule.awaiting_flush.ids()).await;
            let others = !self.schedule.session.is_empty();
            let deadline = self.schedule.awaiting_flush.wait_until(started, self.wait_max, others);
            let fsync = self.partitions.key.fsync;
            if !fsync || self.schedule.awaiting_flush.is_empty() || self.now() >= deadline {
                return;
            }
            let partitions = Arc::clone(&self.partitions);
            let assignment_changed = async {
                tokio::select! {
                    biased;
                    () = synced => false,
                    () = partitions.changed() => true,
                }
            };
            if broker.node.world.deadline(deadline, assignment_changed).await == Ok(true) {
                self.apply_assignment().await;
            }
        }
    }

    /// The time at which the first paused partition resumes, at most `replica.fetch.wait.max.ms` from now.
    fn next_retry(&self) -> Mono {
        let mut next = self.now().plus(self.wait_max);
        if !self.schedule.throttled().is_empty() {
            next = next.min(self.broker.throttles.follower.free_at());
        }
        self.schedule.next_backoff_end().map_or(next, |end| next.min(end))
    }

    fn now(&self) -> Mono {
        self.broker.node.now()
    }
}

fn fetched_partition(position: FetchPosition, data: PartitionData) -> FetchedPartition {
    let diverging = data.diverging_epoch;
    let diverging = (diverging.end_offset >= 0 || diverging.epoch >= 0)
        .then_some(EpochEnd { epoch: LeaderEpoch(diverging.epoch), end: Offset(diverging.end_offset) });
    FetchedPartition {
        epoch: position.epoch,
        offset: position.offset,
        high_watermark: Offset(data.high_watermark),
        log_start: Offset(data.log_start_offset),
        diverging,
        records: data.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default(),
        late_appends: data.late_appends,
    }
}
