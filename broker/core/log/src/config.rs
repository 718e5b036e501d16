//! Settings of a log, with Kafka's names.

use crate::{RestoredLog, Tiering};
use klamm_records::TimestampType;
use klamm_types::{Mono, Wall};

/// Validated settings of one log.
///
/// `compression.type` is applied before a batch reaches the log.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`
    pub segment_bytes: u32,
    /// `segment.ms`
    pub segment_ms: i64,
    /// `segment.jitter.ms`, randomized per log. Segments roll earlier by this time.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`
    pub index_interval_bytes: u32,
    /// `flush.messages`
    pub flush_messages: Option<i64>,
    /// `flush.ms`
    pub flush_ms: Option<i64>,
    /// `retention.ms`. −1 means no limit.
    pub retention_ms: i64,
    /// `klamm.retention.from`
    pub retention_from: RetentionFrom,
    /// `retention.bytes`. −1 means no limit.
    pub retention_bytes: i64,
    /// `max.message.bytes`
    pub max_message_bytes: u32,
    /// `message.timestamp.type`
    pub message_timestamp_type: TimestampType,
    /// `cleanup.policy`
    pub cleanup_policy: CleanupPolicy,
    /// `min.cleanable.dirty.ratio`
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`
    pub delete_retention_ms: i64,
    /// The broker's `producer.id.expiration.ms`
    pub producer_id_expiration_ms: i64,
    /// The broker's `klamm.max.producers.per.partition`
    pub producers_max: usize,
    /// The broker's `klamm.check.reads`
    pub checks_reads: bool,
    pub tiering: Tiering,
    pub restored: Option<RestoredLog>,
    pub restored_at: Option<Wall>,
    pub mirroring: Mirroring,
    pub cut: Option<LogCut>,
}

/// The last rejoin has removed the records from `from` on. All later ones have a leader epoch after `epoch`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogCut {
    pub from: klamm_types::Offset,
    pub epoch: klamm_types::LeaderEpoch,
}

/// The batches that a leader appends on a standby cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mirroring {
    /// An ordinary log.
    Off,
    /// Those of the source.
    Following,
    /// None.
    Frozen,
    /// Its own markers, which abort the open transactions.
    Aborting,
    /// The markers with which coordinators end the open transactions.
    Demoted,
}

/// The time from which `retention.ms` counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetentionFrom {
    Append,
    Timestamp,
}

/// `cleanup.policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Deletes old segments.
    pub delete: bool,
    /// Keeps the last record of each key. Every record needs a key.
    pub compact: bool,
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            flush_messages: None,
            flush_ms: None,
            retention_ms: 7 * DAY_MS,
            retention_from: RetentionFrom::Timestamp,
            retention_bytes: -1,
            max_message_bytes: 1_048_588,
            message_timestamp_type: TimestampType::CreateTime,
            cleanup_policy: CleanupPolicy { delete: true, compact: false },
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: DAY_MS,
            producer_id_expiration_ms: DAY_MS,
            producers_max: 1000,
            checks_reads: false,
            tiering: Tiering::default(),
            restored: None,
            restored_at: None,
            mirroring: Mirroring::Off,
            cut: None,
        }
    }
}

impl LogConfig {
    /// Kafka Streams lets the old windows of a compacted changelog expire on purpose.
    #[must_use]
    pub fn retains_from_append(&self) -> bool {
        self.retention_from == RetentionFrom::Append && !self.cleanup_policy.compact
    }

    /// The time at which `flush.ms` flushes a record that is appended now. It is the next multiple of the interval, so
    /// that all logs with the same interval share one round.
    #[must_use]
    pub fn next_flush(&self, now: Mono) -> Option<Mono> {
        let interval = self.flush_ms?.max(1).unsigned_abs().checked_mul(1_000_000)?;
        now.0.checked_next_multiple_of(interval).map(Mono)
    }

    /// Age at which the active segment is rolled. Compaction needs rolled segments, so `max.compaction.lag.ms` limits it.
    #[must_use]
    pub fn segment_ms_max(&self) -> i64 {
        if self.cleanup_policy.compact {
            self.segment_ms.min(self.max_compaction_lag_ms)
        } else {
            self.segment_ms
        }
    }
}
