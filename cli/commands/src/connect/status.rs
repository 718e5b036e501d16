//! `klamm connect list` and `klamm connect status`.

use super::{
    client,
    login::complete_url,
    spelling,
    tasks::{HEADERS, Metrics, rows},
    worker::WorkerFolder,
};
use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::Context;
use klamm_connect_client::{Client, Connector, Error, Expand};
use std::collections::BTreeMap;

pub async fn list(url: &str, connection: &Connection, format: Format) -> anyhow::Result<()> {
    let worker = client(url, connection)?;

    let mut rows = Vec::new();
    for (name, Connector { status, .. }) in fetch_connectors(&worker).await? {
        let failed = status.tasks.iter().filter(|task| task.state == "FAILED").count();
        rows.push(vec![
            name.into(),
            status.kind.into(),
            status.connector.state.into(),
            status.tasks.len().into(),
            failed.into(),
        ]);
    }
    output::rows(format, &["CONNECTOR", "TYPE", "STATE", "TASKS", "FAILED"], &rows)
}

pub async fn run(url: &str, connection: &Connection, format: Format) -> anyhow::Result<()> {
    let url = &complete_url(url);
    let worker = client(url, connection)?;

    let connectors = fetch_connectors(&worker).await?;
    spelling::report(&worker).await;
    output::rows(format, &HEADERS, &rows(&connectors, &metrics(&worker, url).await.unwrap_or_default()))
}

async fn fetch_connectors(worker: &Client) -> anyhow::Result<BTreeMap<String, Connector>> {
    match worker.list(Expand::Status).await {
        Err(
            error
            @ (Error::Foreign { .. } | Error::Login(_) | Error::Refused { status: 401 | 403 | 503, .. }),
        ) => Err(error.into()),
        listed => listed
            .context("no worker answers; `klamm connect WORKER.properties CONNECTOR.properties` starts one"),
    }
}

/// The native worker has its metrics at its REST API. Java's has some if `klamm connect` runs it on this machine.
async fn metrics(worker: &Client, url: &str) -> Result<Metrics, Error> {
    let text = match (worker.metrics().await, WorkerFolder::metrics_port(url)) {
        (Err(_), Some(port)) => Client::at(&format!("http://127.0.0.1:{port}"))?.metrics().await?,
        (own, _) => own?,
    };
    Ok(Metrics::parse(&text))
}
