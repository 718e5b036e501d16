//! The common parts of all jobs: restarts, and a time limit for the stop.

use crate::{
    connector,
    ledger::Ledger,
    progress::{Progress, Subject},
    retry::BACKOFF,
    status, task,
    worker::Worker,
};
use klamm_connect_api::{Error, Result, panics};
use klamm_connect_state::{Job, Spec, State};
use parking_lot::Mutex;
use std::{collections::BTreeSet, sync::Arc};
use tokio::{sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

/// This many errors of the kind [`Error::Unexpected`] without progress fail a job.
const UNEXPECTED_MAX: u32 = 5;

/// A job from its start to its stop.
pub struct Run {
    pub worker: Arc<Worker>,
    pub job: Job,
    pub spec: Spec,
    pub stop: CancellationToken,
    pub written_topics: watch::Sender<BTreeSet<Arc<str>>>,
    pub progress: Mutex<Progress>,
    pub ledger: Arc<Mutex<Ledger>>,
}

/// Returns after `stop` is cancelled, even if the job fails before.
pub async fn run(worker: Arc<Worker>, job: Job, spec: Spec, stop: CancellationToken) -> Job {
    let span = tracing::error_span!("job", connector = job.connector, task = job.task);
    let run = Run {
        worker,
        job,
        spec,
        stop,
        written_topics: watch::Sender::default(),
        progress: Mutex::default(),
        ledger: Arc::default(),
    };
    // It also runs while the connector has failed.
    let keep_offsets = async {
        run.worker.clients.keep_offsets(&run).await;
        std::future::pending().await
    };
    tokio::select! {
        biased;
        () = run.supervised().instrument(span.clone()) => {}
        () = keep_offsets.instrument(span), if run.job.task.is_none() => {}
        () = run.keep_publishing_losses(), if run.job.task.is_some() => {}
        () = run.keep_saving_counts(), if run.job.task.is_some() => {}
    }
    run.close_ledger().await;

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
            self.publish(State::Failed, Some(error.to_string()));
        }
        self.stop.cancelled().await;
        tracing::info!("the job has stopped");
    }

    async fn restarting(&self) -> Result<()> {
        if self.job.task.is_some() {
            let earlier = status::await_tasks(&self.worker, &self.job.connector, Some(self.spec.generation));
            self.stop.run_until_cancelled(earlier).await;
        }

        let mut backoff = BACKOFF;
        let mut unexpected = 0;
        while !self.stop.is_cancelled() {
            let outcome =
                if self.job.task.is_some() { task::run(self).await } else { connector::run(self).await };
            let Err(error) = outcome else { break };

            // Only progress removes the cause of the last restart.
            if self.cause(Subject::Restart).is_none() {
                backoff.reset();
                unexpected = 0;
            }
            unexpected += u32::from(matches!(error, Error::Unexpected(_)));
            if unexpected == UNEXPECTED_MAX {
                return Err(error.during(format_args!("{UNEXPECTED_MAX} attempts have failed")));
            }
            let (Error::Restart(cause) | Error::Retriable(cause) | Error::Unexpected(cause)) = error else {
                return Err(error);
            };

            // A task that has only lost its partitions need not prove that it can store records.
            if self.cause(Subject::Assignment).as_ref() != Some(&cause) {
                self.show(Subject::Restart, Some(&cause));
            }
            self.back_off(&mut backoff).await;
        }
        Ok(())
    }
}
