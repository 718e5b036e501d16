//! The state that the produce requests of one connection share.

use crate::state::Broker;
use klamm_metadata::{Image, decide::is_closed};
use klamm_records::{Compression, Encoding, RecordRules};
use klamm_registry_server::BatchContract;
use klamm_settings::{TimestampType, TopicSettings};
use klamm_types::{Mono, TopicId, Wall};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::sync::oneshot::{self, error::TryRecvError};

/// The broker compresses a sample of a connection's uncompressed records this often, to learn what it would save.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct ProduceConnection {
    state: Mutex<State>,
    waits_for_bucket: AtomicBool,
}

#[derive(Default)]
struct State {
    /// Closes when the last request that left the connection's task has passed on all its batches.
    unfinished: Option<oneshot::Receiver<()>>,
    /// The metadata from which `rules` were computed. That takes longer than the check of a small batch.
    image: Weak<Image>,
    rules: BTreeMap<TopicId, TopicRules>,
    has_begun: bool,
    next_sample: Mono,
}

/// The settings of a topic that apply to a produced batch.
#[derive(Clone)]
pub struct TopicRules {
    pub records: RecordRules,
    pub contract: Option<BatchContract>,
    /// The topic is about to be deleted.
    pub is_closed: bool,
    /// `None` if retention does not look at the producer's timestamps.
    pub expiry: Option<Expiry>,
    /// The topic is replicated through the bucket.
    pub through_bucket: bool,
}

#[derive(Clone, Copy)]
pub struct Expiry {
    pub retention_ms: i64,
    /// Earlier timestamps had expired when the rules were computed. So a batch costs a comparison, and no clock.
    pub before: Wall,
}

impl ProduceConnection {
    /// Returns true if the connection writes to a topic that is replicated through the bucket. Responses keep their
    /// order, so all its requests are slow by design.
    pub fn waits_for_bucket(&self) -> bool {
        self.waits_for_bucket.load(Ordering::Relaxed)
    }

    /// Returns true for the first produce request of the connection.
    pub(super) fn begin(&self) -> bool {
        !std::mem::replace(&mut self.state.lock().has_begun, true)
    }

    pub(super) fn is_sample_due(&self, now: Mono) -> bool {
        let mut state = self.state.lock();
        let is_due = now >= state.next_sample;
        if is_due {
            state.next_sample = now.plus(SAMPLE_INTERVAL);
        }
        is_due
    }

    /// Returns the end of an earlier request that still has batches to check.
    pub(super) fn take_unfinished(&self) -> Option<oneshot::Receiver<()>> {
        let mut end = self.state.lock().unfinished.take()?;
        (end.try_recv() == Err(TryRecvError::Empty)).then_some(end)
    }

    /// Makes the next request wait until the result is dropped.
    pub(super) fn begin_unfinished(&self) -> oneshot::Sender<()> {
        let (finished, end) = oneshot::channel();
        self.state.lock().unfinished = Some(end);
        finished
    }

    /// Returns `None` if the topic was deleted.
    pub(super) fn rules(&self, broker: &Broker, topic: TopicId, user: &str) -> Option<TopicRules> {
        let image = broker.metadata.peek();
        let mut state = self.state.lock();
        if state.image.as_ptr() != Arc::as_ptr(&image) {
            state.image = Arc::downgrade(&image);
            state.rules.clear();
            self.waits_for_bucket.store(false, Ordering::Relaxed);
        }
        if let Some(rules) = state.rules.get(&topic) {
            return Some(rules.clone());
        }
        let found = image.topic_by_id(topic)?;
        broker.shards.outbox().topic_traffic.record_user(topic, user);

        let settings = broker.node.topic_settings(&image, found);
        let contract = BatchContract::of(broker.registry.as_ref(), &found.name, &settings);
        let expiry = expiry_of(&settings, broker.node.world.clock.now().wall);
        let rules = TopicRules {
            records: rules_of(&settings),
            contract,
            is_closed: is_closed(&image, found),
            expiry,
            through_bucket: crate::transit::applies_to(&broker.node.settings, &found.name, &settings),
        };
        self.waits_for_bucket.fetch_or(rules.through_bucket, Ordering::Relaxed);
        state.rules.insert(topic, rules.clone());
        Some(rules)
    }
}

/// Kafka Streams lets the old windows of a compacted changelog expire on purpose.
fn expiry_of(settings: &TopicSettings, now: Wall) -> Option<Expiry> {
    let retention_ms = settings.retention_ms;
    let has_own_times =
        settings.retains_from_timestamp && settings.timestamp_type == TimestampType::CreateTime;
    let applies = settings.delete && !settings.compact && retention_ms >= 0 && has_own_times;

    applies.then(|| Expiry { retention_ms, before: Wall(now.0.saturating_sub(retention_ms)) })
}

fn rules_of(settings: &TopicSettings) -> RecordRules {
    let limit = |ms| if settings.timestamp_type == TimestampType::CreateTime { ms } else { i64::MAX };
    let encoding = |compression, level| Some(Encoding { compression, level });
    RecordRules {
        checks_records: settings.checks_records,
        needs_keys: settings.compact,
        before_max_ms: limit(settings.timestamp_before_max_ms),
        after_max_ms: limit(settings.timestamp_after_max_ms),
        batch_bytes_max: u32::try_from(settings.max_message_bytes).unwrap_or(0),
        decompressed_record_bytes_max: settings.max_decompressed_message_bytes,
        encoding: match &*settings.compression_type {
            "uncompressed" => encoding(Compression::None, None),
            "gzip" => encoding(Compression::Gzip, Some(settings.compression_gzip_level)),
            "snappy" => encoding(Compression::Snappy, None),
            "lz4" => encoding(Compression::Lz4, None),
            "zstd" => encoding(Compression::Zstd, Some(settings.compression_zstd_level)),
            _ => None,
        },
    }
}
