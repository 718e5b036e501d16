//! Reads many partitions, with one fetch in flight for each broker.
//!
//! A response moves the positions and starts the next fetch before the caller gets its records, so the broker works
//! while the caller does. The next response is taken only when the caller has all records of the last one, which
//! limits the memory to two responses for each broker.
//!
//! A leader can send a reader with a rack to a follower in that rack (KIP-392). The reader returns to the leader after
//! any error, and every few minutes.

mod fetched;

pub use fetched::Fetched;

use crate::{Cluster, PartitionKey, Result, by_topic, leaders::leader_of, mutants, refused};
use klamm_client::{ClientError, RETRY_AFTER, check_error_code};
use klamm_protocol::{
    ErrorCode, FetchRequest, FetchResponse,
    fetch_request::{FetchPartition, FetchTopic},
    fetch_response::PartitionData,
};
use klamm_types::{BrokerId, Mono, Offset, PartitionIndex, Str, TopicId};
use klamm_world::BoxFuture;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Last version of Fetch that has topic names instead of ids.
const BY_NAME: i16 = 12;
const BY_ID: i16 = 13;
/// A response has at least one batch, which by default can have 1 MiB. With less memory than two need, none is fetched
/// ahead.
const PREFETCH_BYTES: usize = 2 << 20;

/// The leader then chooses a replica again. Java's consumer has the same interval.
const FOLLOWER_TIME_MAX: Duration = Duration::from_secs(300);
/// After a follower has failed, the leaders serve all partitions for this long. They may not know of the failure, for
/// example if only this client cannot reach it, and would send the reader back there.
const LEADERS_ONLY_TIME: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub struct ReaderSettings {
    /// Leaves out the records of aborted transactions, and waits for open ones.
    pub read_committed: bool,
    /// Maximum size of a response. A larger batch still arrives.
    pub fetch_bytes: i32,
    /// The same for each partition in it.
    pub partition_bytes: i32,
    /// Time for which a broker waits for records.
    pub wait: Duration,
    /// An offset after the end of its partition moves to the start, not to the end.
    pub rewind_past_end: bool,
    /// `client.rack`, or empty. A follower may lack the last committed records, so a reader with a rack can count as
    /// caught up without them.
    pub rack: Str,
}

impl Default for ReaderSettings {
    fn default() -> Self {
        Self {
            read_committed: false,
            fetch_bytes: 8 << 20,
            partition_bytes: 4 << 20,
            wait: Duration::from_millis(500),
            rewind_past_end: false,
            rack: Str::default(),
        }
    }
}

struct Cursor {
    next: Offset,
    until: Offset,
    state: State,
    /// A leader that has become a follower answers a fetch without this (KIP-392), however far behind it is.
    leader_epoch: i32,
    /// The last response had nothing after `next`.
    is_at_end: bool,
    /// When it last got records. A fetch names the longest waiting partitions first, because a broker fills the
    /// response in that order, and exceeds its limits only for the first batch.
    turn: u64,
    failing_since: Option<Mono>,
    /// Set while its broker is a follower.
    at_follower_until: Option<Mono>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    NeedsLeader { at: Mono },
    Ready(BrokerId),
    Fetching(BrokerId),
    OutOfRange,
}

type Reply = (BrokerId, Result<FetchResponse>);

pub struct Reader {
    cluster: Cluster,
    settings: ReaderSettings,
    /// The partitions that are not finished.
    cursors: BTreeMap<PartitionKey, Cursor>,
    pinned: BTreeMap<Str, TopicId>,
    busy: BTreeSet<BrokerId>,
    replies: (UnboundedSender<Reply>, UnboundedReceiver<Reply>),
    ready: VecDeque<Fetched>,
    turn: u64,
    /// A cursor has changed since the last fetches were started.
    is_changed: bool,
    memory_bytes: usize,
    leaders_only_until: Mono,
}

impl Reader {
    #[must_use]
    pub fn new(cluster: &Cluster, settings: ReaderSettings) -> Self {
        Self {
            cluster: cluster.clone(),
            settings,
            cursors: BTreeMap::new(),
            pinned: BTreeMap::new(),
            busy: BTreeSet::new(),
            replies: unbounded_channel(),
            ready: VecDeque::new(),
            turn: 0,
            is_changed: false,
            memory_bytes: usize::MAX,
            leaders_only_until: Mono(0),
        }
    }

    /// Reads a partition from an offset on. `until` is the first offset that is not read.
    pub fn assign(&mut self, partition: PartitionKey, from: Offset, until: Option<Offset>) {
        self.ready.retain(|fetched| fetched.partition != partition);
        let (until, state) = (until.unwrap_or(Offset(i64::MAX)), State::NeedsLeader { at: Mono(0) });
        let cursor = Cursor {
            next: from,
            until,
            state,
            leader_epoch: -1,
            is_at_end: false,
            turn: 0,
            failing_since: None,
            at_follower_until: None,
        };
        match from < until {
            true => self.cursors.insert(partition, cursor),
            false => self.cursors.remove(&partition),
        };
    }

    /// Reads only the topic with this id, and fails with `UNKNOWN_TOPIC_ID` if it is created again. It takes effect if
    /// all assigned topics are pinned, and the brokers have Kafka's protocol of 3.1 or later.
    pub fn pin(&mut self, topic: Str, id: TopicId) {
        self.pinned.insert(topic, id);
    }

    /// Makes the next fetches so small that the responses of all brokers fit into `bytes`, unless a batch is larger.
    pub fn limit_memory(&mut self, bytes: usize) {
        self.memory_bytes = bytes;
    }

    /// Gives up all partitions.
    pub fn clear(&mut self) {
        *self = Self::new(&self.cluster, self.settings.clone());
    }

    /// All partitions have reached their `until`, and the caller has all records.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.ready.is_empty() && self.cursors.is_empty()
    }

    /// The caller has all records that the brokers had at their last responses.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.ready.is_empty() && self.cursors.values().all(|cursor| cursor.is_at_end)
    }

    /// The last attempt to read a partition has failed.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.cursors.values().any(|cursor| cursor.failing_since.is_some())
    }

    /// Returns records of one partition. Returns `None` when finished, and if a response or the time `wait` brought
    /// none. Fails if a partition cannot be read for the timeout. A call that is cancelled loses no record.
    pub async fn next(&mut self) -> Result<Option<Fetched>> {
        if self.ready.is_empty() && !self.cursors.is_empty() {
            self.fetch().await?;
        }
        Ok(self.ready.pop_front())
    }

    fn fetch(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.move_lost_offsets().await?;
            let retry_at = self.find_leaders().await?;
            self.start_fetches();
            let idle_at = self.cluster.now().plus(self.settings.wait.max(RETRY_AFTER));
            let deadline = retry_at.map_or(idle_at, |at| at.min(idle_at));
            if self.ready.is_empty()
                && let Ok(Some((broker, response))) =
                    self.cluster.world().deadline(deadline, self.replies.1.recv()).await
            {
                self.receive(broker, response)?;
                if self.memory_bytes >= PREFETCH_BYTES {
                    self.start_fetches();
                }
            }
            Ok(())
        })
    }

    fn keys_in(&self, is_wanted: impl Fn(State) -> bool) -> Vec<PartitionKey> {
        self.cursors
            .iter()
            .filter(|(_, cursor)| is_wanted(cursor.state))
            .map(|(key, _)| key.clone())
            .collect()
    }

    async fn move_lost_offsets(&mut self) -> Result<()> {
        let keys = self.keys_in(|state| state == State::OutOfRange);
        if keys.is_empty() {
            return Ok(());
        }

        // A deposed leader lacks the records of its successor. To go back to its end would repeat them.
        let mut ranges = self.cluster.all_watermarks(&keys).await?;
        let goes_back = ranges.iter().any(|(key, range)| self.cursors[key].next > range.end);
        if goes_back && !mutants::RewindToDeposedLeader.active() {
            if let Err(error) = self.cluster.confirm_leaders(&keys).await {
                return self.fail(&keys, error);
            }
            ranges = self.cluster.all_watermarks(&keys).await?;
        }

        for (key, range) in ranges {
            let Some(&Cursor { next: lost, until, .. }) = self.cursors.get(&key) else { continue };
            let next = match lost > range.end && self.settings.rewind_past_end {
                true => range.start,
                false => lost.min(range.end).max(range.start),
            };
            // The records up to the old `until` may never come again.
            self.assign(key.clone(), next, (until.0 < i64::MAX).then(|| until.min(range.end)));
            if next != lost {
                self.ready.push_back(Fetched::moved(key, lost..next, range.end));
            }
        }
        Ok(())
    }

    /// Returns the time of the next attempt, if a partition is still without a leader.
    async fn find_leaders(&mut self) -> Result<Option<Mono>> {
        let now = self.cluster.now();
        let keys = self.keys_in(|state| matches!(state, State::NeedsLeader { at } if at <= now));
        if !keys.is_empty() {
            let names = keys.iter().map(|(topic, _)| topic.clone()).collect();
            match self.cluster.look_up(names).await {
                Ok(topics) => {
                    for key in keys {
                        match leader_of(&topics, &key) {
                            Ok((leader, epoch)) => self.set_leader(&key, leader, epoch),
                            Err(error) => self.fail(&[key], error)?,
                        }
                    }
                }
                Err(error) => self.fail(&keys, error)?,
            }
        }
        let retry =
            |cursor: &Cursor| if let State::NeedsLeader { at } = cursor.state { Some(at) } else { None };
        Ok(self.cursors.values().filter_map(retry).min())
    }

    fn set_leader(&mut self, key: &PartitionKey, leader: BrokerId, epoch: i32) {
        self.is_changed = true;
        if let Some(cursor) = self.cursors.get_mut(key) {
            cursor.state = State::Ready(leader);
            cursor.leader_epoch = epoch;
            cursor.at_follower_until = None;
        }
    }

    /// Plans another attempt, or returns the error.
    fn fail(&mut self, keys: &[PartitionKey], error: ClientError) -> Result<()> {
        let (now, mut may_retry) = (self.cluster.now(), error.is_retriable());
        for key in keys {
            let Some(cursor) = self.cursors.get_mut(key) else { continue };
            // A follower learns of a new leader epoch at another moment than this reader.
            let is_new_epoch =
                matches!(error.code(), Some(ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch));
            if cursor.at_follower_until.take().is_some() && !is_new_epoch {
                self.leaders_only_until = now.plus(LEADERS_ONLY_TIME);
            }

            let failing = now.since(*cursor.failing_since.get_or_insert(now));
            cursor.state = State::NeedsLeader { at: now.plus(RETRY_AFTER.max(failing / 10)) };
            may_retry &= failing < self.cluster.timeout();
            self.cluster.forget(&key.0);
        }
        if may_retry { Ok(()) } else { Err(error) }
    }

    fn start_fetches(&mut self) {
        if !std::mem::take(&mut self.is_changed) {
            return;
        }
        let mut by_leader: BTreeMap<BrokerId, Vec<(&PartitionKey, &Cursor)>> = BTreeMap::new();
        for (key, cursor) in &mut self.cursors {
            if let State::Ready(leader) = cursor.state
                && !self.busy.contains(&leader)
            {
                cursor.state = State::Fetching(leader);
                by_leader.entry(leader).or_default().push((key, cursor));
            }
        }
        let responses = 2 * (self.busy.len() + by_leader.len());
        for (leader, mut cursors) in by_leader {
            cursors.sort_by_key(|(_, cursor)| cursor.turn);
            let mut request = request(&self.settings, &self.pinned, &cursors);
            if self.cluster.now() >= self.leaders_only_until {
                request.rack_id = self.settings.rack.clone();
            }
            let share = i32::try_from(self.memory_bytes / responses).unwrap_or(i32::MAX);
            request.max_bytes = request.max_bytes.min(share.max(1));
            let version =
                if request.topics.iter().any(|one| one.topic_id.is_zero()) { BY_NAME } else { BY_ID };
            let (cluster, replies, wait) = (self.cluster.clone(), self.replies.0.clone(), self.settings.wait);
            self.busy.insert(leader);
            let fetch = async move {
                let response = cluster.pool.exchange(Some(leader), &request, version, wait).await;
                let response = response.map(|response| with_names(response, &request));
                // A broker that enforces a quota reads no request for this time.
                if let Ok(FetchResponse { throttle_time_ms: pause @ 1.., .. }) = &response {
                    cluster.world().sleep(Duration::from_millis(*pause as u64)).await;
                }
                let _ = replies.send((leader, response));
            };
            self.cluster.world().spawn.spawn("fetch", Box::pin(fetch));
        }
    }

    fn receive(&mut self, broker: BrokerId, response: Result<FetchResponse>) -> Result<()> {
        self.busy.remove(&broker);
        self.is_changed = true;
        let checked = response.and_then(|response| {
            check_error_code(response.error_code, None, || format!("fetch from broker {broker}"))?;
            Ok(response.responses)
        });
        let topics = match checked {
            Ok(topics) => topics,
            Err(error) => return self.fail(&self.keys_in(|state| state == State::Fetching(broker)), error),
        };
        let mut outcome = Ok(());
        for topic in topics {
            for data in topic.partitions {
                let key = (topic.topic.clone(), PartitionIndex(data.partition_index));
                outcome = outcome.and(self.receive_partition(broker, key, data));
            }
        }
        // A throttled response leaves partitions out.
        let now = self.cluster.now();
        for cursor in self.cursors.values_mut().filter(|cursor| cursor.state == State::Fetching(broker)) {
            let is_over = cursor.at_follower_until.is_some_and(|until| now >= until);
            cursor.state = if is_over { State::NeedsLeader { at: now } } else { State::Ready(broker) };
        }
        outcome
    }

    fn receive_partition(&mut self, broker: BrokerId, key: PartitionKey, data: PartitionData) -> Result<()> {
        // A partition in another state was assigned again in the meantime.
        let cursor = self.cursors.get_mut(&key).filter(|cursor| cursor.state == State::Fetching(broker));
        let Some(cursor) = cursor else { return Ok(()) };
        let what = || format!("fetch of {}-{} at {}", key.0, key.1, cursor.next);
        match check_error_code(data.error_code, None, what) {
            // Only the leader's answer moves a position.
            Err(error)
                if error.code() == Some(ErrorCode::OffsetOutOfRange)
                    && cursor.at_follower_until.is_some() =>
            {
                let now = self.cluster.now();
                cursor.state = State::NeedsLeader { at: now };
                self.leaders_only_until = now.plus(LEADERS_ONLY_TIME);
                return Ok(());
            }
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                (cursor.state, cursor.is_at_end) = (State::OutOfRange, false);
                return Ok(());
            }
            Err(error) => return self.fail(&[key], error),
            Ok(()) => {}
        }
        if data.preferred_read_replica >= 0 {
            // A follower that cannot serve names the leader, which may not know of that yet.
            if cursor.at_follower_until.is_some() {
                let error = refused(what(), ErrorCode::NotLeaderOrFollower, None);
                return self.fail(&[key], error);
            }

            cursor.state = State::Ready(BrokerId(data.preferred_read_replica));
            cursor.at_follower_until = Some(self.cluster.now().plus(FOLLOWER_TIME_MAX));
            return Ok(());
        }

        let end = if self.settings.read_committed { data.last_stable_offset } else { data.high_watermark };
        let fetched = Fetched::new(key, cursor.next, cursor.until, data)?;
        (cursor.is_at_end, cursor.failing_since) = (fetched.next.0 >= end, None);
        if fetched.next > cursor.next {
            self.turn += 1;
            (cursor.next, cursor.turn) = (fetched.next, self.turn);
            if cursor.next >= cursor.until {
                self.cursors.remove(&fetched.partition);
            }
            self.ready.push_back(fetched);
        }
        Ok(())
    }
}

/// A response has either the names of its topics or their ids.
fn with_names(mut response: FetchResponse, request: &FetchRequest) -> FetchResponse {
    let names: BTreeMap<_, _> = request.topics.iter().map(|one| (one.topic_id, &one.topic)).collect();

    for topic in response.responses.iter_mut().filter(|one| one.topic.is_empty()) {
        topic.topic = names.get(&topic.topic_id).copied().cloned().unwrap_or_default();
    }
    response
}

fn request(
    settings: &ReaderSettings,
    pinned: &BTreeMap<Str, TopicId>,
    cursors: &[(&PartitionKey, &Cursor)],
) -> FetchRequest {
    let partitions = cursors.iter().map(|((topic, index), cursor)| {
        let partition = FetchPartition {
            partition: index.0,
            current_leader_epoch: if mutants::FetchWithoutEpoch.active() { -1 } else { cursor.leader_epoch },
            fetch_offset: cursor.next.0,
            partition_max_bytes: settings.partition_bytes,
            ..Default::default()
        };
        (topic, partition)
    });
    FetchRequest {
        max_wait_ms: i32::try_from(settings.wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes: settings.fetch_bytes,
        isolation_level: settings.read_committed.into(),
        topics: by_topic(partitions, |topic, partitions| FetchTopic {
            topic_id: pinned.get(&topic).copied().unwrap_or_default().0,
            topic,
            partitions,
        }),
        ..Default::default()
    }
}
