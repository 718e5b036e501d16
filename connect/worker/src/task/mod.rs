//! The job of a task: it moves records between a plug-in and the brokers.

mod carried;
mod clients;
mod consumer;
mod errors;
mod incarnations;
mod intervals;
mod lineage;
mod member;
mod output;
mod pipeline;
mod positions;
mod restores;
pub mod resync;
mod retention;
mod sink;
mod source;
mod topics;

pub use clients::{Clients, KafkaClients};
use pipeline::Pipeline;
pub use pipeline::{ConverterSchemas, expectations};
pub use restores::ClusterOrigin;
pub use topics::{Subscription, TopicRules};
#[cfg(test)]
pub use {
    clients::{Bookmarks, Chunk, Input, Leader, Output, Reading, SourcePositions, Topic, Topics},
    pipeline::Encoded,
};

use crate::{
    job::Run,
    retry::{BROKERS, CONNECTOR, retry},
};
use klamm_connect_api::{Result, Task};
use klamm_connect_state::{State, Target};

pub async fn run(run: &Run) -> Result<()> {
    let is_paused = run.spec.target == Target::Paused;
    run.report(if is_paused { State::Paused } else { State::Restarting });

    let recall = async { retry!(run, BROKERS, run.recall_damage()) };
    if run.stop.run_until_cancelled(recall).await.transpose()?.is_none() || is_paused {
        return Ok(());
    }

    let mut resolved = run.worker.resolve(&run.job.connector, &run.job.to_string(), &run.spec.config)?;
    resolved.context.remarks = run.remarks();
    run.ledger.lock().hide_secrets_of(&resolved.settings);
    run.worker.metrics.of(&run.job).lock().ledger = run.ledger.clone();

    run.worker.check_drill(&resolved.settings)?;

    let about = resolved.plugin.about();
    run.worker.metrics.of(&run.job).lock().direction = Some(about.direction);
    let mut pipeline = Pipeline::new(&run.worker.settings.values, &resolved.settings, about.takes_bytes)?;
    pipeline.report_to(&resolved.context.remarks);

    let start =
        async { retry!(run, CONNECTOR, resolved.plugin.start(&resolved.settings, &resolved.context)) };
    let Some(task) = run.stop.run_until_cancelled(start).await.transpose()? else { return Ok(()) };

    tracing::info!("the task has started");
    run.report(State::Running);
    klamm_world::real::panics::test_point(&format!("task of {}", run.job.connector));
    match task {
        Task::Source(task) => tokio::select! {
            biased;
            outcome = source::run(run, &resolved, task, pipeline) => outcome,
            outcome = restores::watch_logs(run, &resolved) => outcome,
        },
        Task::Sink(task) => sink::run(run, &resolved, task, pipeline.serving(&*resolved.plugin)).await,
    }
}
