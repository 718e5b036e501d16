//! The common parts of all jobs: the status, retries, and a time limit for the stop.

use crate::{
    connector, status, task,
    worker::{VERSION, Worker},
};
use klamm_connect_api::{Error, Result, panics};
use klamm_connect_state::{Job, Spec, State, Status};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

const FIRST_DELAY: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(5);

/// A job from its start to its stop.
pub struct Run {
    pub worker: Arc<Worker>,
    pub job: Job,
    pub spec: Spec,
    pub stop: CancellationToken,
}

/// Repeats a call while it gives [`Error::Retriable`], and returns that error if the job must stop.
macro_rules! retry {
    ($run:expr, $call:expr) => {{
        let mut failures = 0;
        loop {
            let outcome = $call.await;
            let cause = match outcome {
                Err(klamm_connect_api::Error::Retriable(cause)) => cause,
                outcome => {
                    if failures > 0 {
                        $run.report_cause(None);
                    }
                    break outcome;
                }
            };
            if !$run.back_off(&cause, &mut failures).await {
                break Err(klamm_connect_api::Error::Retriable(cause));
            }
        }
    }};
}
pub(crate) use retry;

/// Returns after `stop` is cancelled, even if the job fails before.
pub async fn run(worker: Arc<Worker>, job: Job, spec: Spec, stop: CancellationToken) -> Job {
    let span = tracing::error_span!("job", connector = job.connector, task = job.task);
    let run = Run { worker, job, spec, stop };
    run.supervised().instrument(span).await;
    run.worker.metrics.remove(&run.job);
    run.worker.reports.send_modify(|reports| drop(reports.jobs.remove(&run.job)));
    run.job
}

impl Run {
    async fn supervised(&self) {
        let deadline = async {
            self.stop.cancelled().await;
            sleep(self.worker.settings.grace()).await;
        };
        let outcome = tokio::select! {
            outcome = panics::catch(self.restarting()) => outcome,
            () = deadline => return tracing::warn!("the job has not stopped in time; its last records can be repeated"),
        };
        if let Err(error) = outcome.unwrap_or_else(|panicked| Err(panicked.into())) {
            tracing::error!(%error, "the job has failed");
            self.report(State::Failed, Some(error.to_string()));
        }
        self.stop.cancelled().await;
        tracing::info!("the job has stopped");
    }

    async fn restarting(&self) -> Result<()> {
        if self.job.task.is_some() {
            let earlier = status::await_tasks(&self.worker, &self.job.connector, Some(self.spec.generation));
            self.stop.run_until_cancelled(earlier).await;
        }
        let mut failures = 0;
        while !self.stop.is_cancelled() {
            let began = Instant::now();
            let outcome =
                if self.job.task.is_some() { task::run(self).await } else { connector::run(self).await };
            let Err(Error::Restart(cause) | Error::Retriable(cause)) = outcome else { return outcome };
            failures = if began.elapsed() > 2 * DELAY_MAX { 0 } else { failures };
            self.back_off(&cause, &mut failures).await;
        }
        Ok(())
    }

    pub fn report(&self, state: State, trace: Option<String>) {
        let (worker_id, version) = (self.worker.id.clone(), Some(VERSION.to_owned()));
        let status = Status { state, trace, worker_id, generation: self.spec.generation, version };
        self.worker.reports.send_if_modified(|reports| {
            reports.jobs.insert(self.job.clone(), status.clone()) != Some(status)
        });
    }

    /// Shows why the job makes no progress, and logs each new cause.
    pub fn report_cause(&self, cause: Option<&str>) {
        let old = self.worker.reports.borrow().jobs.get(&self.job).and_then(|status| status.trace.clone());
        match cause {
            _ if old.as_deref() == cause => {}
            Some(cause) => tracing::warn!(cause, "the job waits and tries again"),
            None => tracing::info!("the job continues"),
        }
        self.report(State::Running, cause.map(str::to_owned));
    }

    /// Waits longer after each failure. Returns false if the job must stop.
    pub async fn back_off(&self, cause: &str, failures: &mut u32) -> bool {
        self.report_cause(Some(cause));
        if self.job.task.is_some() {
            self.worker.metrics.of(&self.job).lock().retries += 1;
        }
        let delay = DELAY_MAX.min(FIRST_DELAY * (1 << (*failures).min(10)));
        *failures = failures.saturating_add(1);
        self.stop.run_until_cancelled(sleep(delay)).await.is_some()
    }
}
