//! Fetch sessions (KIP-227): a client names its partitions once, then only changes. Responses leave out unchanged partitions.
//!
//! A session knows which of its partitions are due, that is, may have something new. So the cost of a fetch grows with the changes, and not
//! with the size of the session.
//!
//! Each session has its own lock. The lock of all sessions is needed only for a connection's first request in one.

#[cfg(test)]
mod tests;

use super::sweep::Sweep;
use klamm_partition::{Interest, PartitionFetch, PartitionKey, Reader, Watch};
use klamm_protocol::ErrorCode;
use klamm_storage::Limit;
use klamm_types::{Mono, Offset};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

/// A session may be evicted for a new one after this time without a request (Kafka's `min.incremental.fetch.session.eviction.ms`).
const EVICTABLE_AFTER: Duration = Duration::from_secs(120);

/// The longest time in which all partitions of a follower are read, unless `replica.lag.time.max.ms` is short.
const ROUND_MAX: Duration = Duration::from_secs(5);

/// The session epoch of a request without a session.
const FINAL_EPOCH: i32 = -1;

/// The session epoch of a request for a new session.
const INITIAL_EPOCH: i32 = 0;

/// The offsets in the last response for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportedOffsets {
    pub high_watermark: Offset,
    pub log_start: Offset,
}

/// The kind of result that a read of a partition had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// The client has all records. The partition is due again after a change.
    Empty,
    /// Records, or the end of the last common epoch. The client continues from another offset, or repeats the request.
    Records,
    /// The response had no room for the records.
    NoRoom,
    /// The id of another replica that the consumer should read from (KIP-392).
    PreferredReplica,
    Error,
}

#[derive(Clone, Debug)]
struct SessionPartition {
    fetch: PartitionFetch,
    reported: Option<ReportedOffsets>,
    /// The position in the order of reads. Partitions that return records move to the end, so that all get their turn. It is unique.
    turn: u64,
    interest: Arc<Interest>,
}

/// Invariant: the last read of a partition that is neither due nor marked was [`ReadOutcome::Empty`], and its log thread has the interest.
#[derive(Debug)]
struct Session {
    by_id: bool,
    reader: Reader,
    next_epoch: i32,
    used: Mono,
    turns: u64,
    partitions: BTreeMap<PartitionKey, SessionPartition>,
    /// The partitions to read, by turn.
    due: BTreeMap<u64, PartitionKey>,
    sweep: Sweep,
    watch: Arc<Watch>,
}

/// A partition to read.
#[derive(Clone, Debug)]
pub struct DuePartition {
    pub key: PartitionKey,
    pub fetch: PartitionFetch,
    /// Passed to the log thread, which notifies it of changes.
    pub interest: Arc<Interest>,
    reported: Option<ReportedOffsets>,
    turn: u64,
}

impl DuePartition {
    /// Returns true if the client's session has not received this high watermark.
    pub fn lacks_high_watermark(&self, high_watermark: Offset) -> bool {
        self.reported.is_none_or(|reported| reported.high_watermark != high_watermark)
    }

    /// Returns true if a follower's log starts before `log_start`, and its session has not received that.
    pub fn lacks_log_start(&self, log_start: Offset) -> bool {
        self.fetch.log_start < log_start
            && self.reported.is_none_or(|reported| reported.log_start != log_start)
    }
}

/// Refers to a session for as long as the broker keeps it. The default refers to none.
#[derive(Clone, Debug, Default)]
pub struct SessionHandle {
    /// 0 without a session.
    pub id: i32,
    session: Weak<Mutex<Session>>,
}

/// The partitions to read for one request.
#[derive(Debug)]
pub struct SessionFetch {
    pub session: SessionHandle,
    /// True if the response leaves out unchanged partitions.
    pub incremental: bool,
    /// The partitions to read, by turn.
    pub due: Vec<DuePartition>,
    /// Notified when a partition changes.
    pub watch: Arc<Watch>,
}

/// All fetch sessions of this broker.
#[derive(Debug)]
pub struct FetchSessions {
    slots_max: usize,
    round_max: Duration,
    sessions: Mutex<BTreeMap<i32, Arc<Mutex<Session>>>>,
}

/// The fields of a fetch request that concern its session.
#[derive(Debug)]
pub struct SessionRequest {
    /// The session id. 0 without a session.
    pub session: i32,
    /// The session epoch. 0 for a new session, −1 without a session.
    pub epoch: i32,
    /// True if topics are named by id.
    pub by_id: bool,
    /// The kind of client.
    pub reader: Reader,
    /// The end of the records that the client may read.
    pub limit: Limit,
    /// New and changed partitions.
    pub partitions: Vec<(PartitionKey, PartitionFetch)>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionKey>,
}

impl FetchSessions {
    /// Creates a cache for `slots_max` sessions (`max.incremental.fetch.session.cache.slots`).
    #[must_use]
    pub fn new(slots_max: usize) -> Self {
        Self { slots_max, round_max: ROUND_MAX, sessions: Mutex::default() }
    }

    /// Reads each partition of a follower long before `replica.lag.time.max.ms` is over.
    #[must_use]
    pub fn with_lag_max(self, lag_max: Duration) -> Self {
        Self { round_max: ROUND_MAX.min(lag_max / 4), ..self }
    }

    /// Finds or creates the session of a request. `previous` is that of the connection's last request, and `random`
    /// returns the id of a new session.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH`, `FETCH_SESSION_TOPIC_ID_ERROR`.
    pub fn resolve(
        &self,
        now: Mono,
        request: SessionRequest,
        previous: &SessionHandle,
        random: impl FnOnce() -> u64,
    ) -> Result<SessionFetch, ErrorCode> {
        let id = request.session;
        if request.epoch == FINAL_EPOCH || request.epoch == INITIAL_EPOCH {
            if id != 0 {
                self.sessions.lock().remove(&id);
            }
            return Ok(self.begin(now, request, random));
        }

        let known = previous.session.upgrade().filter(|_| previous.id == id);
        let shared = known.or_else(|| self.sessions.lock().get(&id).cloned());
        let shared = shared.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut session = shared.lock();
        session.apply(now, request)?;

        Ok(SessionFetch {
            session: SessionHandle { id, session: Arc::downgrade(&shared) },
            incremental: true,
            due: session.due(),
            watch: Arc::clone(&session.watch),
        })
    }

    /// Makes all partitions of all sessions due, also for the requests that wait.
    pub fn read_all_again(&self) {
        self.sessions.lock().values().for_each(|session| session.lock().make_all_due());
    }

    /// The same for the sessions of consumers.
    pub fn read_consumers_again(&self) {
        for session in self.sessions.lock().values() {
            let mut session = session.lock();
            if session.reader == Reader::Consumer {
                session.make_all_due();
            }
        }
    }

    fn begin(&self, now: Mono, request: SessionRequest, random: impl FnOnce() -> u64) -> SessionFetch {
        let watch = Arc::default();
        if request.epoch == FINAL_EPOCH {
            let due = without_repetitions(request.partitions).into_iter().map(|(key, fetch)| {
                let interest = Interest::new(&watch, key.clone(), request.reader);
                DuePartition { key, fetch, interest, reported: None, turn: 0 }
            });
            let session = SessionHandle::default();
            return SessionFetch { session, incremental: false, due: due.collect(), watch };
        }
        let mut session = Session {
            by_id: request.by_id,
            reader: request.reader,
            next_epoch: 1,
            used: now,
            turns: 0,
            partitions: BTreeMap::new(),
            due: BTreeMap::new(),
            sweep: Sweep::new(now, request.limit, self.round_max),
            watch: Arc::clone(&watch),
        };
        for (key, fetch) in request.partitions {
            session.set_partition(key, fetch);
        }
        let due = session.due();
        SessionFetch { session: self.insert(now, session, random()), incremental: false, due, watch }
    }

    /// Stores a session under a new id. If there is no room, the client goes on without a session, as with Kafka.
    fn insert(&self, now: Mono, session: Session, random: u64) -> SessionHandle {
        let mut sessions = self.sessions.lock();
        if sessions.len() >= self.slots_max {
            let oldest = sessions.iter().map(|(id, session)| (session.lock().used, *id)).min();
            let Some((_, id)) = oldest.filter(|(used, _)| now.since(*used) >= EVICTABLE_AFTER) else {
                return SessionHandle::default();
            };
            sessions.remove(&id);
        }

        let mut id = (random & 0x7fff_ffff) as i32;
        while id == 0 || sessions.contains_key(&id) {
            id = id.wrapping_add(1) & i32::MAX;
        }
        let session = sessions.entry(id).or_insert(Arc::new(Mutex::new(session)));
        SessionHandle { id, session: Arc::downgrade(session) }
    }
}

impl SessionHandle {
    /// The partitions that a waiting request reads after a change. `None` if there is no session.
    ///
    /// `at_end` has those whose last read found the client at the end, with the offsets of that read. They are left
    /// out until they change, unless the offsets are news for the response.
    pub fn due_again<'a>(
        &self,
        at_end: impl Iterator<Item = (&'a DuePartition, ReportedOffsets)>,
    ) -> Option<Vec<DuePartition>> {
        let shared = self.session.upgrade()?;
        let mut session = shared.lock();
        for (partition, _) in at_end.filter(|(partition, offsets)| partition.reported == Some(*offsets)) {
            session.due.remove(&partition.turn);
        }

        Some(session.due())
    }

    /// Records the result of a read. Returns true if an incremental response must contain the partition.
    pub fn record_result(&self, key: &PartitionKey, reported: ReportedOffsets, outcome: ReadOutcome) -> bool {
        let Some(shared) = self.session.upgrade() else { return true };
        let session = &mut *shared.lock();
        let Some(partition) = session.partitions.get_mut(key) else { return true };
        let changed = partition.reported != Some(reported)
            || matches!(outcome, ReadOutcome::Records | ReadOutcome::PreferredReplica | ReadOutcome::Error);
        // after an error the client repeats the request, and needs the offsets again
        partition.reported = (outcome != ReadOutcome::Error).then_some(reported);
        match outcome {
            ReadOutcome::Empty => drop(session.due.remove(&partition.turn)),
            ReadOutcome::Records => {
                session.due.remove(&partition.turn);
                session.turns += 1;
                partition.turn = session.turns;
                session.due.insert(partition.turn, key.clone());
            }
            ReadOutcome::NoRoom | ReadOutcome::PreferredReplica | ReadOutcome::Error => {
                drop(session.due.insert(partition.turn, key.clone()))
            }
        }
        changed
    }
}

/// If a request contains a partition several times, the last entry applies, as in Kafka.
fn without_repetitions(
    partitions: Vec<(PartitionKey, PartitionFetch)>,
) -> Vec<(PartitionKey, PartitionFetch)> {
    if partitions.len() < 2 {
        return partitions;
    }

    let mut places: BTreeMap<PartitionKey, usize> = BTreeMap::new();
    let mut unique: Vec<(PartitionKey, PartitionFetch)> = Vec::with_capacity(partitions.len());
    for (key, fetch) in partitions {
        match places.get(&key) {
            Some(place) => unique[*place].1 = fetch,
            None => {
                places.insert(key.clone(), unique.len());
                unique.push((key, fetch));
            }
        }
    }
    unique
}

impl Session {
    fn apply(&mut self, now: Mono, request: SessionRequest) -> Result<(), ErrorCode> {
        if self.next_epoch != request.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if self.by_id != request.by_id && !(request.partitions.is_empty() && request.forgotten.is_empty()) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        self.next_epoch = if request.epoch == i32::MAX { 1 } else { request.epoch + 1 };
        self.used = now;
        for key in &request.forgotten {
            self.forget(key);
        }
        for (key, fetch) in request.partitions {
            self.set_partition(key, fetch);
        }
        let swept = self.sweep.step(now, request.limit, &self.partitions);
        self.due.extend(swept.into_iter().map(|(key, partition)| (partition.turn, key.clone())));
        Ok(())
    }

    fn set_partition(&mut self, key: PartitionKey, fetch: PartitionFetch) {
        if let Some(partition) = self.partitions.get_mut(&key) {
            // A follower whose log still starts earlier has not applied the log start of the last response. It must be sent again.
            let unheard =
                |reported: &ReportedOffsets| (Offset(0)..reported.log_start).contains(&fetch.log_start);
            partition.reported = partition.reported.filter(|reported| !unheard(reported));
            partition.fetch = fetch;
            self.due.insert(partition.turn, key);
            return;
        }
        let key = PartitionKey { name: key.name.detached(), ..key };
        let interest = Interest::new(&self.watch, key.clone(), self.reader);
        self.turns += 1;
        self.due.insert(self.turns, key.clone());
        self.partitions.insert(key, SessionPartition { fetch, reported: None, turn: self.turns, interest });
    }

    fn make_all_due(&mut self) {
        self.due.extend(self.partitions.iter().map(|(key, partition)| (partition.turn, key.clone())));
        self.watch.wake();
    }

    fn forget(&mut self, key: &PartitionKey) {
        if let Some(partition) = self.partitions.remove(key) {
            self.due.remove(&partition.turn);
        }
    }

    fn due(&mut self) -> Vec<DuePartition> {
        for key in self.watch.take_marked() {
            if let Some(partition) = self.partitions.get(&key) {
                partition.interest.unmark();
                self.due.insert(partition.turn, key);
            }
        }
        let partitions = self.due.values().filter_map(|key| self.partitions.get_key_value(key));
        partitions
            .map(|(key, partition)| DuePartition {
                key: key.clone(),
                fetch: partition.fetch.clone(),
                interest: Arc::clone(&partition.interest),
                reported: partition.reported,
                turn: partition.turn,
            })
            .collect()
    }
}
