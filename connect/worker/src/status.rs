//! Keeps the stored statuses equal to the state of this worker's jobs.
//!
//! The last record of a job's previous worker can arrive after the first one of its new worker. No order is needed:
//! the worker that runs a job writes its status again whenever the stored one differs.

use crate::{
    retry::BACKOFF,
    settings::TOPIC_TRACKING,
    worker::{Health, Worker, now_ms},
};
use klamm_connect_api::Result;
use klamm_connect_state::{Entry, Job, Jobs, Status, Statuses};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{sleep, timeout};

const CORRECTION_DELAY: Duration = Duration::from_millis(500);

/// The reports of this worker's jobs.
#[derive(Default)]
pub struct Reports {
    pub jobs: BTreeMap<Job, Status>,
    new_topics: BTreeSet<(Job, String)>,
}

#[derive(Default)]
pub struct Publisher {
    /// The jobs whose stored status can be from this worker.
    published: Jobs,
}

impl Publisher {
    pub async fn run(&mut self, worker: &Worker) {
        let (mut reports, mut stored) = (worker.reports.subscribe(), worker.statuses.watch());
        let mut backoff = BACKOFF;
        loop {
            if let Err(error) = self.publish(worker).await {
                tracing::warn!(%error, "the statuses cannot be stored");
                sleep(worker.next_pause(&mut backoff)).await;
                continue;
            }
            backoff.reset();
            tokio::select! {
                _ = reports.changed() => {}
                _ = async { sleep(CORRECTION_DELAY).await; stored.changed().await } => {}
            }
        }
    }

    pub async fn publish(&mut self, worker: &Worker) -> Result<()> {
        let (jobs, topics) = {
            let reports = worker.reports.borrow();
            (reports.jobs.clone(), reports.new_topics.clone())
        };
        self.published.extend(jobs.keys().cloned());
        let mut entries = self.differences(&worker.id, &jobs, &worker.statuses.read());
        entries.extend(topics.iter().map(|(job, topic)| Statuses::put_topic(job, topic, now_ms())));
        if !entries.is_empty() {
            worker.statuses.write(&entries).await?;
        }
        self.published = jobs.into_keys().collect();
        worker.reports.send_if_modified(|reports| {
            reports.new_topics.retain(|topic| !topics.contains(topic));
            false
        });
        Ok(())
    }

    fn differences(&self, id: &str, jobs: &BTreeMap<Job, Status>, stored: &Statuses) -> Vec<Entry> {
        let differs = |job: &&Job| match (jobs.get(job), stored.jobs.get(job)) {
            (None, stored) => stored.is_some_and(|status| status.worker_id == id),
            (own, stored) => own != stored,
        };
        self.published.iter().filter(differs).map(|job| Statuses::put(job, jobs.get(job))).collect()
    }
}

pub fn track_topic(worker: &Worker, job: &Job, topic: &str) {
    let is_known =
        worker.statuses.read().topics.get(&job.connector).is_some_and(|topics| topics.contains(topic));
    if !is_known && worker.settings.values.read(&TOPIC_TRACKING) {
        worker.reports.send_if_modified(|reports| reports.new_topics.insert((job.clone(), topic.to_owned())));
    }
}

/// Waits until the tasks of a connector have ended on all workers, except those of one generation. A status that
/// outlasts the time for a stop is from a dead worker, and is removed.
pub async fn await_tasks(worker: &Worker, connector: &str, except: Option<i32>) {
    let awaited = |stored: &Statuses| -> Vec<Entry> {
        let tasks = stored.running_tasks(connector).filter(|(_, status)| Some(status.generation) != except);
        tasks.map(|(job, _)| Statuses::put(job, None)).collect()
    };
    let mut stored = worker.statuses.watch();
    let ended = async {
        let _ = worker.statuses.catch_up().await; // the caller meets the same outage
        let _ = stored.wait_for(|stored| awaited(stored).is_empty()).await;
    };
    if timeout(worker.settings.grace() + Duration::from_secs(5), ended).await.is_err() {
        let stale = awaited(&worker.statuses.read());
        let _ = worker.statuses.append(&stale).await; // the next caller tries again
    }
}

pub fn set_health(worker: &Worker, health: Health) {
    if worker.health.send_replace(health) == Health::Starting {
        tracing::info!(id = worker.id, group = worker.settings.group(), "the worker is ready");
    }
}
