//! `klamm connect pause`, `resume`, `stop`, `delete`, `restart` and `accept`.

use super::Query;
use crate::output;
use anyhow::{bail, ensure};
use clap::Args;
use klamm_connect_client::{AcceptRequest, Client, Status, Target, optional};
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args)]
#[group(id = "connector")]
pub struct Arguments {
    /// Name of the connector
    name: String,
    #[command(flatten)]
    query: Query,
}

#[derive(Args)]
pub struct Restart {
    #[command(flatten)]
    connector: Arguments,
    /// Restart only this task
    #[arg(long, value_name = "ID")]
    task: Option<u32>,
    /// Restart only what has failed
    #[arg(long, conflicts_with = "task")]
    only_failed: bool,
}

#[derive(Args)]
pub struct Accept {
    #[command(flatten)]
    connector: Arguments,
    /// Clear only the notices with this text, such as the name of a table
    notice: Option<String>,
}

pub async fn pause(arguments: &Arguments) -> anyhow::Result<()> {
    set_target(arguments, Target::Paused, "PAUSED").await
}

pub async fn resume(arguments: &Arguments) -> anyhow::Result<()> {
    set_target(arguments, Target::Running, "RUNNING").await
}

pub async fn stop(arguments: &Arguments) -> anyhow::Result<()> {
    set_target(arguments, Target::Stopped, "STOPPED").await
}

pub async fn delete(Arguments { name, query }: &Arguments) -> anyhow::Result<()> {
    query.worker_of(name).await?.client.delete(name).await?;

    let text = format!("connector {name} deleted; its offsets and its data stay");
    output::done(query.output, text, &json!({"connector": name, "deleted": true}))?;
    output::progress(
        "If a Connector resource declares it, remove that too. The operator creates the connector again within \
         seconds, and `klamm up` when it runs again.",
    );
    Ok(())
}

/// A worker does not know which of its connectors have a resource, so the note is for all.
async fn set_target(
    Arguments { name, query }: &Arguments,
    target: Target,
    state: &str,
) -> anyhow::Result<()> {
    let worker = query.worker_of(name).await?.client;
    worker.set_target(name, target).await?;
    await_state(&worker, name, state, query.connection.timeout()).await?;

    let text = format!("connector {name} is {}", state.to_lowercase());
    output::done(query.output, text, &json!({"connector": name, "state": state}))?;
    output::progress(
        "If a Connector resource declares it, set spec.state there too. The operator restores that state within \
         seconds, and `klamm up -f` when it runs again.",
    );
    Ok(())
}

/// The worker accepts the request before the tasks follow it.
async fn await_state(worker: &Client, name: &str, state: &str, patience: Duration) -> anyhow::Result<()> {
    let deadline = Instant::now() + patience;
    loop {
        // a new connector has no status yet
        let Status { connector, tasks, .. } = optional(worker.status(name).await)?.unwrap_or_default();
        let mut others: Vec<&str> = tasks.iter().chain([&connector]).map(|job| job.state.as_str()).collect();
        others.retain(|other| *other != state);

        match others.iter().find(|other| **other != "FAILED") {
            None if others.is_empty() => return Ok(()),
            None => bail!(
                "the worker has accepted the request, but connector {name} or one of its tasks has failed; `klamm \
                 connect status` shows why, and `klamm connect restart` starts it again"
            ),
            Some(other) => ensure!(
                Instant::now() < deadline,
                "the worker has accepted the request, but connector {name} or one of its tasks is still {other}; \
                 if a Connector resource declares it, set spec.state there"
            ),
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub async fn restart(Restart { connector, task, only_failed }: &Restart) -> anyhow::Result<()> {
    let Arguments { name, query } = connector;
    let worker = query.worker_of(name).await?.client;
    match task {
        Some(task) => worker.restart_task(name, *task).await?,
        None => worker.restart(name, *only_failed).await?,
    }

    let text = format!("restart of connector {name} requested; `klamm connect status` shows the result");
    output::done(query.output, text, &json!({"connector": name, "task": task, "requested": true}))
}

pub async fn accept(Accept { connector: Arguments { name, query }, notice }: &Accept) -> anyhow::Result<()> {
    let worker = query.worker_of(name).await?.client;

    let accepted = worker.accept(name, &AcceptRequest { notice: notice.clone().unwrap_or_default() }).await?;
    ensure!(
        !accepted.is_empty(),
        "connector {name} has no such notice about a past event; `klamm connect status` shows its notices, each with \
         its remedy"
    );

    let lines =
        Vec::from_iter(accepted.iter().map(|problem| format!("accepted: {}", output::escape(problem))));
    output::done(query.output, lines.join("\n"), &json!({"connector": name, "notices": accepted}))
}
