//! `klamm connect list` and `klamm connect status`.

use super::{
    Query, spelling,
    tasks::{HEADERS, Metrics, rows},
    worker::WorkerFolder,
};
use crate::output;
use klamm_connect_client::{Client, Connector, Error, Expand};
use serde_json::Value;

pub async fn list(query: &Query) -> anyhow::Result<()> {
    let (workers, errors) = query.workers(Expand::Status).await?;

    let mut rows = Vec::new();
    for (name, Connector { status, .. }) in workers.into_iter().flat_map(|worker| worker.connectors) {
        let failed = status.tasks.iter().filter(|task| task.state == "FAILED").count();
        rows.push(vec![
            name.into(),
            status.kind.into(),
            status.connector.state.into(),
            status.tasks.len().into(),
            failed.into(),
        ]);
    }
    print(query, &["CONNECTOR", "TYPE", "STATE", "TASKS", "FAILED"], rows, errors)
}

pub async fn run(query: &Query) -> anyhow::Result<()> {
    let (workers, errors) = query.workers(Expand::Status).await?;

    let mut all = Vec::new();
    for worker in workers {
        spelling::report(&worker.client).await;
        all.extend(rows(&worker.connectors, &metrics(&worker.client, &worker.url).await.unwrap_or_default()));
    }
    print(query, &HEADERS, all, errors)
}

/// Fails afterwards if the rows of a worker are missing.
fn print(
    query: &Query,
    headers: &[&str],
    mut rows: Vec<Vec<Value>>,
    errors: Vec<anyhow::Error>,
) -> anyhow::Result<()> {
    rows.sort_by(|one, other| one[0].as_str().cmp(&other[0].as_str()));
    output::rows(query.output, headers, &rows)?;

    errors.into_iter().next().map_or(Ok(()), Err)
}

/// The native worker has its metrics at its REST API. Java's has some if `klamm connect` runs it on this machine.
async fn metrics(worker: &Client, url: &str) -> Result<Metrics, Error> {
    let text = match (worker.metrics().await, WorkerFolder::metrics_port(url)) {
        (Err(_), Some(port)) => Client::at(&format!("http://127.0.0.1:{port}"))?.metrics().await?,
        (own, _) => own?,
    };
    Ok(Metrics::parse(&text))
}
