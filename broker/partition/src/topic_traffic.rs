//! The bytes and records that clients write and read, by topic.

use klamm_types::{Mono, Str, TopicId};
use parking_lot::{Mutex, RwLock};
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

/// Beyond these limits, a user is recorded as [`ANY_USER`].
const USERS_OF_TOPIC_MAX: usize = 16;
const DENIED_USERS_MAX: usize = 256;
const USER_BYTES_MAX: usize = 500;

/// Stands for a user whose name is not known.
pub const ANY_USER: &str = "";

/// The ways on which records leave the rack of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RackPath {
    Follower,
    FollowerThroughBucket,
    /// It would accept the bucket, but the records are not worth an object.
    FollowerWithTooFew,
    Consumer,
    /// It may be in any rack.
    ConsumerWithoutRack,
}

/// The counters that the partitions of a topic on this broker share. They do not fall when one of them leaves.
#[derive(Debug, Default)]
pub struct TopicCounters {
    pub topic: Str,
    pub bytes_in: AtomicU64,
    pub batches_in: AtomicU64,
    pub records_in: AtomicU64,
    pub bytes_out: AtomicU64,
    pub records_out: AtomicU64,
    /// The bytes of each [`RackPath`].
    cross_rack: [AtomicU64; 5],
    /// Batches that are not new records of clients: markers, those of coordinators, duplicates and rejected ones.
    other_batches: AtomicU64,
    other_bytes: AtomicU64,
    other_records: AtomicU64,
    failed_batches: AtomicU64,
    fetches: AtomicU64,
    failed_fetches: AtomicU64,
    /// The [`Mono`] of the last request of a client, or 0.
    last_use: AtomicU64,
    users: RwLock<Vec<Str>>,
}

impl TopicCounters {
    /// Records that a client writes or reads the topic, even if it gets no records.
    pub fn record_use(&self, now: Mono) {
        self.last_use.store(now.0, Relaxed);
    }

    /// Records who does so.
    pub fn record_user(&self, user: &str) {
        let is_known = |users: &[Str]| users.iter().any(|one| **one == *user || **one == *ANY_USER);
        if is_known(&self.users.read()) {
            return;
        }

        let mut users = self.users.write();
        if !is_known(&users) {
            let fits = users.len() < USERS_OF_TOPIC_MAX && user.len() <= USER_BYTES_MAX;
            users.push(Str::from(if fits { user } else { ANY_USER }));
        }
    }

    pub(super) fn count_batch(&self, bytes: u64, records: u64) {
        self.bytes_in.fetch_add(bytes, Relaxed);
        self.batches_in.fetch_add(1, Relaxed);
        self.records_in.fetch_add(records, Relaxed);
    }

    pub(super) fn count_other_batch(&self, bytes: u64, records: u64) {
        self.other_bytes.fetch_add(bytes, Relaxed);
        self.other_batches.fetch_add(1, Relaxed);
        self.other_records.fetch_add(records, Relaxed);
    }

    pub(super) fn count_fetch(&self, has_failed: bool) {
        self.fetches.fetch_add(1, Relaxed);
        if has_failed {
            self.failed_fetches.fetch_add(1, Relaxed);
        }
    }

    pub fn count_cross_rack(&self, path: RackPath, bytes: u64) {
        self.cross_rack[path as usize].fetch_add(bytes, Relaxed);
    }

    #[must_use]
    pub fn cross_rack_bytes(&self, path: RackPath) -> u64 {
        self.cross_rack[path as usize].load(Relaxed)
    }

    pub fn count_sent(&self, bytes: u64, records: u64) {
        self.bytes_out.fetch_add(bytes, Relaxed);
        self.records_out.fetch_add(records, Relaxed);
    }
}

/// The traffic as Kafka's `BrokerTopicMetrics` count it.
#[derive(Clone, Copy, Debug, Default)]
pub struct RequestTotals {
    pub bytes_in: u64,
    pub records_in: u64,
    pub bytes_out: u64,
    pub produces: u64,
    pub failed_produces: u64,
    pub fetches: u64,
    pub failed_fetches: u64,
}

impl RequestTotals {
    fn add(&mut self, topic: &TopicCounters) {
        self.bytes_in += topic.bytes_in.load(Relaxed) + topic.other_bytes.load(Relaxed);
        self.records_in += topic.records_in.load(Relaxed) + topic.other_records.load(Relaxed);
        self.bytes_out += topic.bytes_out.load(Relaxed);
        self.produces += topic.batches_in.load(Relaxed) + topic.other_batches.load(Relaxed);
        self.failed_produces += topic.failed_batches.load(Relaxed);
        self.fetches += topic.fetches.load(Relaxed);
        self.failed_fetches += topic.failed_fetches.load(Relaxed);
    }
}

#[derive(Default)]
struct Topics {
    by_id: BTreeMap<TopicId, Arc<TopicCounters>>,
    /// The totals of the topics that have left this broker.
    ended: RequestTotals,
    /// The last denial of each user.
    denials: BTreeMap<Str, Mono>,
}

impl Topics {
    fn remove_ended(&mut self) {
        self.by_id.retain(|_, counters| {
            // Without another owner nobody can count any more, and a new owner would need the lock.
            let Some(last) = Arc::get_mut(counters) else { return true };
            self.ended.add(last);
            false
        });
    }
}

/// The counters of all topics. Those of a topic end with its last partition.
#[derive(Default)]
pub struct TopicTraffic(Mutex<Topics>);

impl TopicTraffic {
    pub(super) fn counters(&self, id: TopicId, name: &Str) -> Arc<TopicCounters> {
        let mut all = self.0.lock();
        if let Some(counters) = all.by_id.get(&id) {
            return Arc::clone(counters);
        }
        // A broker that nobody scrapes must forget deleted topics too, without a search for each new topic.
        if all.by_id.len().is_multiple_of(64) {
            all.remove_ended();
        }
        let counters = Arc::new(TopicCounters { topic: name.detached(), ..TopicCounters::default() });
        all.by_id.insert(id, Arc::clone(&counters));
        counters
    }

    /// Returns the topics that have had traffic.
    #[must_use]
    pub fn active(&self) -> Vec<Arc<TopicCounters>> {
        let is_active =
            |one: &&Arc<TopicCounters>| one.bytes_in.load(Relaxed) > 0 || one.bytes_out.load(Relaxed) > 0;
        let mut all = self.0.lock();
        all.remove_ended();
        all.by_id.values().filter(is_active).cloned().collect()
    }

    pub fn count_rejected_batch(&self, topic: TopicId, is_failure: bool) {
        if let Some(counters) = self.0.lock().by_id.get(&topic) {
            counters.other_batches.fetch_add(1, Relaxed);
            counters.failed_batches.fetch_add(is_failure.into(), Relaxed);
        }
    }

    pub fn record_user(&self, topic: TopicId, user: &str) {
        if let Some(counters) = self.0.lock().by_id.get(&topic) {
            counters.record_user(user);
        }
    }

    /// Records that a client was denied its work or its login. One that has asked for a topic still uses it.
    pub fn record_denial(&self, now: Mono, user: &str, topic: Option<TopicId>) {
        let mut all = self.0.lock();
        let fits = all.denials.len() < DENIED_USERS_MAX || all.denials.contains_key(user);
        all.denials
            .insert(Str::from(if fits && user.len() <= USER_BYTES_MAX { user } else { ANY_USER }), now);

        if let Some(counters) = topic.and_then(|id| all.by_id.get(&id)) {
            counters.record_use(now);
            counters.record_user(user);
        }
    }

    #[must_use]
    pub fn denials(&self) -> BTreeMap<Str, Mono> {
        self.0.lock().denials.clone()
    }

    /// Returns the topics that clients have used, with the time of the last request and the users.
    #[must_use]
    pub fn last_uses(&self) -> Vec<(Str, Mono, Vec<Str>)> {
        let mut all = self.0.lock();
        all.remove_ended();

        let used = all.by_id.values().filter(|one| one.last_use.load(Relaxed) > 0);
        used.map(|one| (one.topic.clone(), Mono(one.last_use.load(Relaxed)), one.users.read().clone()))
            .collect()
    }

    /// Returns the totals of each topic, and under `None` their sum. The sum does not fall when a topic leaves.
    #[must_use]
    pub fn request_totals(&self) -> BTreeMap<Option<TopicId>, RequestTotals> {
        let mut all = self.0.lock();
        all.remove_ended();

        let mut totals = BTreeMap::from([(None, all.ended)]);
        for (id, counters) in &all.by_id {
            totals.entry(Some(*id)).or_default().add(counters);
            totals.entry(None).or_default().add(counters);
        }
        totals
    }
}
