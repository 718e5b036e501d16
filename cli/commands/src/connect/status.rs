//! `klamm connect status`.

use super::{
    spelling,
    tasks::{HEADERS, Metrics, rows},
    worker::WorkerFolder,
};
use crate::output::{self, Format};
use anyhow::Context;
use klamm_connect_client::{Client, Error, Expand};

pub async fn run(url: &str, format: Format) -> anyhow::Result<()> {
    let url = url.trim_end_matches('/');
    let url = &if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
    let worker = Client::at(url).context("--url")?;

    let connectors = match worker.list(Expand::Status).await {
        Err(error @ Error::Foreign { .. }) => return Err(error.into()),
        listed => listed.context(
            "no worker answers; `klamm connect WORKER.properties CONNECTOR.properties` starts one",
        )?,
    };
    spelling::report(&worker).await;
    output::rows(format, &HEADERS, &rows(&connectors, &metrics(&worker, url).await.unwrap_or_default()))
}

/// The native worker has its metrics at its REST API. Java's has some if `klamm connect` runs it on this machine.
async fn metrics(worker: &Client, url: &str) -> Result<Metrics, Error> {
    let text = match (worker.metrics().await, WorkerFolder::metrics_port(url)) {
        (Err(_), Some(port)) => Client::at(&format!("http://127.0.0.1:{port}"))?.metrics().await?,
        (own, _) => own?,
    };
    Ok(Metrics::parse(&text))
}
