//! Reports that compaction may have removed tombstones before a sink that deletes rows has read them.
//!
//! A tombstone stays for at least `delete.retention.ms`. The timestamps of records are their producers', so the sink
//! records by its own clock how current it is:
//!
//! 1. A few times in each such period it asks for the ends of its compacted partitions.
//! 2. When it has stored all records before an end, a note gets the time of that question.
//! 3. A missing offset can have been a tombstone only if that time is longer ago than the period.

use super::{Consumer, LOOK_UP_MAX};
use crate::{settings::clients::error, worker::now_ms};
use klamm_connect_api::{DriftKind, Notes, Offsets, Position, Result, Starts, TopicPartition};
use klamm_sdk::ConfigEntry;
use klamm_types::Str;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::time::timeout;

const POLICY: &str = "cleanup.policy";
const RETENTION: &str = "delete.retention.ms";
const CURRENT_AT: &str = "current_at";
const QUESTIONS_PER_PERIOD: i64 = 10;

pub type TombstoneWatches = BTreeMap<TopicPartition, TombstoneWatch>;

/// Times are milliseconds since 1970.
pub struct TombstoneWatch {
    note_key: Arc<Position>,
    retention_ms: i64,
    /// The sink has all records from before this time. `None` while it is new, and after a report.
    current_at: Option<i64>,
    asked_at: i64,
    /// The end at `asked_at`, until the sink has reached it.
    goal: Option<i64>,
    next_offset: i64,
}

impl TombstoneWatch {
    fn note(&self, time: i64) -> (Arc<Position>, Option<Position>) {
        (self.note_key.clone(), Some(Position::from_iter([(CURRENT_AT.to_owned(), json!(time))])))
    }
}

/// `None` for a topic that is not compacted.
fn retention_ms(config: &[ConfigEntry]) -> Option<i64> {
    let value = |name: &str| config.iter().find(|entry| entry.name == name)?.value.as_deref();
    value(POLICY).filter(|policy| policy.contains("compact")).and(value(RETENTION))?.parse().ok()
}

impl Consumer<'_> {
    pub(super) async fn watch_tombstones(&mut self, starts: &Starts) -> Result<()> {
        self.tombstones.clear();
        if !self.deletes_rows {
            return Ok(());
        }

        let names = BTreeSet::from_iter(starts.keys().map(|(topic, _)| Str::from(&**topic)));
        let names = Vec::from_iter(names);
        let configs = self.cluster.topic_configs(&names, Some(&[POLICY, RETENTION])).await.map_err(error)?;
        let store = &self.run.worker.offsets;
        store.table.catch_up().await?;

        let mut first_notes = Vec::new();
        for (partition, start) in starts {
            let Some(retention_ms) = configs.get(&*partition.0).and_then(|config| retention_ms(config))
            else {
                continue;
            };
            let note_key = Arc::new(Position::from_iter([
                ("tombstones of".to_owned(), json!(self.run.job.connector)),
                ("topic_id".to_owned(), json!(start.at.log.topic)),
                ("partition".to_owned(), json!(partition.1)),
            ]));
            let current_at = store
                .table
                .read()
                .get(Notes::OWNER, &note_key)
                .and_then(|note| note.get(CURRENT_AT)?.as_i64());

            let next_offset = start.at.offset;
            let watch =
                TombstoneWatch { note_key, retention_ms, current_at, asked_at: 0, goal: None, next_offset };
            // A new sink has no rows that an earlier tombstone could delete.
            first_notes.extend(current_at.is_none().then(|| watch.note(now_ms())));
            self.tombstones.insert(partition.clone(), watch);
        }
        store.put(Notes::OWNER, &first_notes).await
    }

    /// The reader has passed all offsets before `offset`, and continues at `next`.
    pub(super) fn pass(&mut self, partition: &TopicPartition, offset: i64, next: i64) {
        let Some(watch) = self.tombstones.get_mut(partition) else { return };
        let has_hole = offset > std::mem::replace(&mut watch.next_offset, next);

        if has_hole && watch.current_at.take_if(|time| now_ms() - *time > watch.retention_ms).is_some() {
            let topic = &partition.0;
            self.run.remarks().record_drift(
                topic,
                Some(DriftKind::Gap),
                "tombstones",
                format!(
                    "the sink was behind {topic} for longer than {RETENTION}, so it may have missed tombstones and \
                     keep deleted rows"
                ),
                self.remedy("fill a new destination from the topic"),
            );
        }
    }

    /// A failure only leaves an earlier time, which hides no loss.
    pub(super) async fn note_progress(&mut self, stored: &Offsets) {
        let now = now_ms();
        let mut due = Vec::new();
        for (partition, watch) in &mut self.tombstones {
            if watch.goal.is_none() && now - watch.asked_at >= watch.retention_ms / QUESTIONS_PER_PERIOD {
                watch.asked_at = now;
                due.push(partition.clone());
            }
        }

        let mut bounds = BTreeMap::new();
        if !due.is_empty()
            && let Ok(Ok(found)) = timeout(LOOK_UP_MAX, self.input.bounds(&due)).await
        {
            bounds = found;
        }

        let mut notes = Vec::new();
        for (partition, watch) in &mut self.tombstones {
            watch.goal = watch.goal.or(bounds.get(partition).map(|bounds| bounds.end));
            if watch
                .goal
                .take_if(|goal| stored.get(partition).is_some_and(|offset| *offset >= *goal))
                .is_some()
            {
                watch.current_at = Some(watch.asked_at);
                notes.push(watch.note(watch.asked_at));
            }
        }
        let _ = self.run.worker.offsets.put(Notes::OWNER, &notes).await;
    }
}
