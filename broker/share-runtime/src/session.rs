//! A share session: the partitions that one member reads from this broker, and the epoch of its next request.

use super::{coordinator::key_of, registry::LocalGroup};
use crate::Host;
use klamm_partition::{Interest, Reader, Watch};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::{Mono, Str, TopicIdPartition};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The most partitions of a session that this broker does not know. It keeps them, since its metadata may be behind.
const UNKNOWN_PARTITIONS_MAX: usize = 1000;

pub struct Session {
    pub group: Arc<LocalGroup>,
    pub member: Str,
    /// Wakes the fetch that waits.
    pub watch: Arc<Watch>,
    /// Set before its locks are released, so that a fetch in progress acquires nothing afterwards.
    is_closed: AtomicBool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    next_epoch: i32,
    partitions: BTreeMap<TopicIdPartition, Arc<Interest>>,
    /// The partitions that may have records. The others are marked in the watch when they change.
    due: BTreeSet<TopicIdPartition>,
    /// The last partition that has given records. The next fetch begins after it, so that all get their turn.
    last: Option<TopicIdPartition>,
    /// The end of the last fetch.
    fetched_at: Mono,
}

impl Session {
    pub(super) fn new(group: Arc<LocalGroup>, member: Str) -> Self {
        let state = Mutex::new(State { next_epoch: 1, ..State::default() });
        Self { group, member, watch: Arc::default(), is_closed: AtomicBool::new(false), state }
    }

    /// Checks the epoch of a request.
    pub fn advance(&self, epoch: i32) -> Result<(), Refused> {
        let next = &mut self.state.lock().next_epoch;
        if epoch != *next {
            let message = format!("the next epoch of the share session is {next}, not {epoch}");
            return Err(Refused::new(ErrorCode::InvalidShareSessionEpoch, message));
        }
        *next = next.checked_add(1).unwrap_or(1);
        Ok(())
    }

    /// Adds and removes partitions. Returns those that are new.
    pub fn update(
        &self,
        broker: &dyn Host,
        named: &[TopicIdPartition],
        forgotten: &[TopicIdPartition],
    ) -> Result<Vec<TopicIdPartition>, Refused> {
        let State { partitions, due, .. } = &mut *self.state.lock();
        let mut added = Vec::new();
        for id in named {
            partitions.entry(*id).or_insert_with(|| {
                added.push(*id);
                due.insert(*id);
                Interest::new(&self.watch, key_of(*id), Reader::Consumer)
            });
        }
        for id in forgotten {
            partitions.remove(id);
            due.remove(id);
        }
        added.retain(|id| partitions.contains_key(id));
        if !added.is_empty() {
            let image = broker.image();
            let find = |id: &TopicIdPartition| image.topic_by_id(id.topic)?.partition(id.partition);
            if partitions.keys().filter(|id| find(id).is_none()).count() > UNKNOWN_PARTITIONS_MAX {
                let message = format!("a share session may have {UNKNOWN_PARTITIONS_MAX} unknown partitions");
                return Err(Refused::new(ErrorCode::ShareSessionLimitReached, message));
            }
        }
        Ok(added)
    }

    pub fn note_fetch(&self, now: Mono) {
        self.state.lock().fetched_at = now;
    }

    /// All partitions, if the last fetch ended at least `pause` ago.
    pub(super) fn partitions_after_pause(&self, now: Mono, pause: Duration) -> Option<Vec<TopicIdPartition>> {
        let state = self.state.lock();
        (now.since(state.fetched_at) >= pause).then(|| state.partitions.keys().copied().collect())
    }

    pub fn partition_count(&self) -> usize {
        self.state.lock().partitions.len()
    }

    /// The partitions to read, in their turn. They stay due until [`Session::rest`].
    pub fn due(&self) -> Vec<(TopicIdPartition, Arc<Interest>)> {
        let State { partitions, due, last, .. } = &mut *self.state.lock();
        for key in self.watch.take_marked() {
            let id = TopicIdPartition { topic: key.id, partition: key.partition };
            if let Some(interest) = partitions.get(&id) {
                interest.unmark();
                due.insert(id);
            }
        }
        let mut all: Vec<_> =
            due.iter().filter_map(|id| Some((*id, Arc::clone(partitions.get(id)?)))).collect();
        let served = all.partition_point(|(id, _)| Some(*id) <= *last);
        all.rotate_left(served);
        all
    }

    /// The partition has nothing for this session until it is marked.
    pub fn rest(&self, id: TopicIdPartition) {
        self.state.lock().due.remove(&id);
    }

    /// Returns true for the first delivery of the session.
    pub fn note_delivery(&self, id: TopicIdPartition) -> bool {
        self.state.lock().last.replace(id).is_none()
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    pub(super) fn mark_closed(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
    }
}

/// The sessions that a connection has opened. They end with it, so that the records of a consumer that has crashed go
/// to others at once.
#[derive(Default)]
pub struct ShareConnection(Mutex<Option<Opened>>);

struct Opened {
    broker: Arc<dyn Host>,
    sessions: Vec<Weak<Session>>,
}

impl ShareConnection {
    pub fn add(&self, broker: Arc<dyn Host>, session: &Arc<Session>) {
        let mut opened = self.0.lock();
        let opened = opened.get_or_insert_with(|| Opened { broker, sessions: Vec::new() });
        opened.sessions.retain(|session| session.strong_count() > 0);
        opened.sessions.push(Arc::downgrade(session));
    }
}

impl Drop for ShareConnection {
    fn drop(&mut self) {
        if let Some(Opened { broker, sessions }) = self.0.get_mut() {
            sessions
                .iter()
                .filter_map(Weak::upgrade)
                .for_each(|session| broker.shares().close_session(&session));
        }
    }
}
