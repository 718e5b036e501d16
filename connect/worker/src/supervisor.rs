//! Starts and stops jobs until those run that the configurations and this worker's share call for.

use crate::{job, worker::Worker};
use klamm_connect_state::{Configs, Job, Jobs, Restarts, Spec, State};
use std::{collections::BTreeMap, sync::Arc};
use tokio::{sync::watch, task::JoinSet};
use tokio_util::sync::CancellationToken;

pub enum Share {
    All,
    Only(Jobs),
}

impl Share {
    pub fn none() -> Self {
        Self::Only(Jobs::new())
    }

    pub fn jobs(&self, configs: &Configs) -> Jobs {
        match self {
            Self::All => configs.jobs(),
            Self::Only(jobs) => jobs.clone(),
        }
    }
}

struct Started {
    spec: Spec,
    restarts: Restarts,
    stop: CancellationToken,
}

/// Returns when `stop` is cancelled and all jobs have ended. `running` has the jobs that have not ended.
pub async fn supervise(
    worker: &Arc<Worker>,
    mut share: watch::Receiver<Share>,
    running: &watch::Sender<Jobs>,
    stop: &CancellationToken,
) {
    let (mut configs, mut started, mut ends) = (worker.configs.watch(), BTreeMap::new(), JoinSet::new());
    while !(stop.is_cancelled() && started.is_empty()) {
        // One borrow serves both steps. A second one would mark a change as seen that `jobs` lacks.
        let jobs = {
            let configs = configs.borrow_and_update();
            let jobs =
                if stop.is_cancelled() { Jobs::new() } else { share.borrow_and_update().jobs(&configs) };
            reconcile(worker, &configs, &jobs, &mut started, &mut ends);
            jobs
        };

        running.send_replace(started.keys().cloned().collect());
        tokio::select! {
            _ = configs.changed() => {}
            _ = share.changed() => {}
            () = stop.cancelled(), if !jobs.is_empty() || started.is_empty() => {}
            Some(Ok(job)) = ends.join_next() => drop(started.remove(&job)),
        }
    }
}

fn reconcile(
    worker: &Arc<Worker>,
    configs: &Configs,
    jobs: &Jobs,
    started: &mut BTreeMap<Job, Started>,
    ends: &mut JoinSet<Job>,
) {
    for (job, current) in started.iter_mut() {
        let (seen, restarts) = (current.restarts, configs.restarts(job));
        let has_failed =
            worker.reports.borrow().jobs.get(job).is_some_and(|status| status.state == State::Failed);
        let must_restart =
            restarts.always != seen.always || (has_failed && restarts.if_failed != seen.if_failed);
        current.restarts = restarts;
        if must_restart || !jobs.contains(job) || configs.spec(job).as_ref() != Some(&current.spec) {
            current.stop.cancel();
        }
    }
    for job in jobs {
        // New tasks can take over work of old ones, whose offsets must be stored first.
        let is_stopping = |(other, current): (&Job, &Started)| {
            other.connector == job.connector && other.task.is_some() && current.stop.is_cancelled()
        };
        if started.contains_key(job) || started.iter().any(is_stopping) {
            continue;
        }
        let Some(spec) = configs.spec(job) else { continue };
        let stop = CancellationToken::new();
        ends.spawn(job::run(worker.clone(), job.clone(), spec.clone(), stop.clone()));
        started.insert(job.clone(), Started { spec, restarts: configs.restarts(job), stop });
    }
}
