//! The bytes and records that clients write and read, by topic.

use klamm_types::{Str, TopicId};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

/// The counters that the partitions of a topic on this broker share. They do not fall when one of them leaves.
#[derive(Debug, Default)]
pub struct TopicCounters {
    pub topic: Str,
    pub bytes_in: AtomicU64,
    pub batches_in: AtomicU64,
    pub records_in: AtomicU64,
    pub bytes_out: AtomicU64,
    pub records_out: AtomicU64,
}

impl TopicCounters {
    pub(super) fn count_batch(&self, bytes: u64, records: u64) {
        self.bytes_in.fetch_add(bytes, Relaxed);
        self.batches_in.fetch_add(1, Relaxed);
        self.records_in.fetch_add(records, Relaxed);
    }

    pub fn count_sent(&self, bytes: u64, records: u64) {
        self.bytes_out.fetch_add(bytes, Relaxed);
        self.records_out.fetch_add(records, Relaxed);
    }
}

/// The counters of all topics. Those of a topic end with its last partition.
#[derive(Default)]
pub struct TopicTraffic(Mutex<BTreeMap<TopicId, Weak<TopicCounters>>>);

impl TopicTraffic {
    pub(super) fn counters(&self, id: TopicId, name: &Str) -> Arc<TopicCounters> {
        let mut all = self.0.lock();
        if let Some(counters) = all.get(&id).and_then(Weak::upgrade) {
            return counters;
        }
        // A broker that nobody scrapes must forget deleted topics too, without a search for each new topic.
        if all.len().is_multiple_of(64) {
            all.retain(|_, counters| counters.strong_count() > 0);
        }
        let counters = Arc::new(TopicCounters { topic: name.detached(), ..TopicCounters::default() });
        all.insert(id, Arc::downgrade(&counters));
        counters
    }

    /// Returns the topics that have had traffic.
    #[must_use]
    pub fn active(&self) -> Vec<Arc<TopicCounters>> {
        let is_active =
            |one: &Arc<TopicCounters>| one.bytes_in.load(Relaxed) > 0 || one.bytes_out.load(Relaxed) > 0;
        self.0.lock().values().filter_map(Weak::upgrade).filter(is_active).collect()
    }
}
