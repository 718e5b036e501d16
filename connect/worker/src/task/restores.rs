//! Protects connectors from a restore of their cluster. `consumer/forks.rs` has the part of the sinks.
//!
//! A source's offset says nothing about its topics. So a note beside the offsets names the log of each topic that the
//! source has written to. If a restore has replaced that log, the offsets can be ahead of the topic.

use super::{clients::Topics, lineage};
use crate::{
    job::Run,
    settings::clients::error,
    worker::{Resolved, Worker},
};
use klamm_connect_api::{DriftKind, Error, LogId, Notes, Position, Result};
use klamm_connect_core::{Settings, common::RUNS_IN_DRILL};
use klamm_private::DescribeOrigin;
use klamm_sdk::Cluster;
use klamm_types::Str;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::timeout;

const CONNECTOR: &str = "log of";
const TOPIC: &str = "topic";
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The worker's cluster, as it was when the worker started.
pub struct ClusterOrigin {
    /// The cluster's id and the time of its restore, because a restored cluster can be given its former id.
    id: String,
    is_drill: bool,
}

#[derive(Serialize, Deserialize)]
struct LogNote {
    cluster: String,
    topic_id: String,
    generation: Option<i64>,
    /// The [`ClusterOrigin::id`] of the worker, which has the offsets.
    origin: Option<String>,
    task: Option<u64>,
}

impl LogNote {
    fn read(note: &Position) -> Option<Self> {
        serde_json::from_value(json!(note)).ok()
    }

    fn log(&self) -> LogId {
        LogId { cluster: self.cluster.clone(), topic: self.topic_id.clone(), generation: self.generation }
    }
}

impl Worker {
    /// A standby has the connectors of its source in its topics, and they would write everything a second time.
    pub async fn check_is_no_standby(&self) -> Result<()> {
        match self.cluster.call(None, &DescribeOrigin).await.map_err(error)? {
            Ok(origin) if origin.is_standby => Err(Error::Retriable(
                "the cluster is a standby, so the worker starts after its promotion".to_owned(),
            )),
            _ => Ok(()),
        }
    }

    /// Follows the opening of the stores.
    pub async fn learn_of_restore(&self) -> Result<()> {
        // Apache Kafka and earlier versions do not know the request.
        let restore = self.cluster.call(None, &DescribeOrigin).await.map_err(error)?.unwrap_or_default();
        let cluster_id = self.cluster_id.get().map_or("", String::as_str);
        let origin = self.origin.get_or_init(|| ClusterOrigin {
            id: format!("{cluster_id}@{}", restore.restored_millis.unwrap_or(0)),
            is_drill: restore.is_drill,
        });

        if self.offsets.has_read_file() {
            return Ok(());
        }
        // These notes were restored together with their offsets and their topics.
        self.remove_log_notes(|_, note| note.origin.as_ref() != Some(&origin.id)).await
    }

    /// For a source whose offsets are reset.
    pub async fn forget_logs(&self, connector: &str) -> Result<()> {
        self.remove_log_notes(|owner, _| owner == connector).await
    }

    /// In a drill, a sink would write old values to production, and a source would move production's replication slot.
    pub fn check_drill(&self, connector: &Settings) -> Result<()> {
        let chosen =
            if connector.given(&RUNS_IN_DRILL).is_some() { connector } else { &self.settings.values };
        if self.origin.get().is_none_or(|origin| !origin.is_drill) || chosen.flag(&RUNS_IN_DRILL) {
            return Ok(());
        }

        Err(Error::Retriable(format!(
            "the cluster was restored without a bucket of its own, as for a drill, so the task does not start. If no \
             other cluster uses this connector's database, bucket or table, set {}=true",
            RUNS_IN_DRILL.name
        )))
    }

    async fn remove_log_notes(&self, is_obsolete: impl Fn(&str, &LogNote) -> bool) -> Result<()> {
        let mut removals = Vec::new();
        for (key, note) in self.offsets.table.read().of(Notes::OWNER) {
            if let Some(owner) = key.get(CONNECTOR).and_then(|owner| owner.as_str())
                && LogNote::read(note).is_some_and(|note| is_obsolete(owner, &note))
            {
                removals.push((Arc::new(key.clone()), None));
            }
        }
        self.offsets.put(Notes::OWNER, &removals).await?;
        self.offsets.table.catch_up().await
    }
}

/// Runs beside a source task, and never ends.
pub async fn watch_logs(run: &Run, resolved: &Resolved) -> Result<()> {
    let mut written = run.written_topics.subscribe();
    let mut known = Topics::new();

    loop {
        let _ = check_logs(run, &resolved.context.cluster, &mut known).await; // the next round tries again
        let _ = timeout(CHECK_INTERVAL, written.changed()).await;
    }
}

/// Returns the task's topics with their noted logs. The first task also has those of tasks that no longer exist.
fn noted_logs(run: &Run) -> BTreeMap<Arc<str>, Option<LogId>> {
    let own = run.job.task.map(u64::from);
    let tasks = run.worker.configs.read().tasks(&run.job.connector).len() as u64;
    let mut logs: BTreeMap<_, _> =
        run.written_topics.borrow().iter().map(|topic| (topic.clone(), None)).collect();

    for (key, note) in run.worker.offsets.table.read().of(Notes::OWNER) {
        if key.get(CONNECTOR).is_some_and(|owner| *owner == run.job.connector)
            && let Some(topic) = key.get(TOPIC).and_then(|topic| topic.as_str())
            && let Some(note) = LogNote::read(note)
            && (note.task == own || (own == Some(0) && note.task >= Some(tasks)) || logs.contains_key(topic))
        {
            logs.insert(topic.into(), Some(note.log()));
        }
    }
    logs
}

async fn check_logs(run: &Run, cluster: &Cluster, known: &mut Topics) -> Result<()> {
    let noted = noted_logs(run);
    if noted.is_empty() {
        return Ok(());
    }

    let names: Vec<_> = noted.keys().map(|topic| Str::from(&**topic)).collect();
    let metadata = cluster.metadata(Some(&names)).await.map_err(error)?;
    let cluster_id = metadata.cluster_id.unwrap_or_default().to_string();
    *known = lineage::describe(cluster, &cluster_id, metadata.topics, known).await?;

    let mut notes = Vec::new();
    for (name, before) in noted {
        let topic = known.get(&name);
        let absent = || LogId { cluster: cluster_id.clone(), ..LogId::default() };
        let log = topic.map_or_else(absent, |topic| LogId::clone(&topic.log));

        match before {
            // A deleted topic keeps its note for an undelete.
            Some(before) if before == log || (topic.is_none() && before.matches(&log)) => continue,
            Some(before) if !before.matches(&log) => {
                // Users recreate a topic to empty it.
                let is_restored =
                    topic.is_some_and(|topic| !topic.leaders.is_empty() && topic.log_of(0).is_restored());
                if is_restored || before.cluster != log.cluster {
                    report(run, &name);
                }
            }
            _ => {}
        }

        let key = [(CONNECTOR.to_owned(), json!(run.job.connector)), (TOPIC.to_owned(), json!(&*name))];
        let note = LogNote {
            cluster: log.cluster,
            topic_id: log.topic,
            generation: log.generation,
            origin: run.worker.origin.get().map(|origin| origin.id.clone()),
            task: run.job.task.map(u64::from),
        };
        notes.push((Arc::new(Position::from_iter(key)), json!(note).as_object().cloned()));
    }

    run.remarks().save_news().await?;
    run.worker.offsets.put(Notes::OWNER, &notes).await
}

fn report(run: &Run, topic: &str) {
    run.remarks().record_drift(
        topic,
        Some(DriftKind::Gap),
        "restore",
        format!("{topic} was restored or its cluster replaced, so it may lack records that the source's offsets pass"),
        format!(
            "For a table, send its rows again with `klamm connect resync {} TABLE --execute`. Otherwise set the \
             source's offsets back.",
            run.job.connector
        ),
    );
}
