//! `klamm connect status`.

use super::{
    http::Http,
    spelling,
    tasks::{HEADERS, Metrics, rows},
    worker::WorkerFolder,
};
use crate::output::{self, Format};
use anyhow::Context;

pub async fn run(url: &str, format: Format) -> anyhow::Result<()> {
    let http = Http::new();
    let url = url.trim_end_matches('/');
    let url = &if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
    let status = http.get(&format!("{url}/connectors?expand=status")).await;
    let status = status
        .context("no worker answers; `klamm connect WORKER.properties CONNECTOR.properties` starts one")?;
    let status =
        serde_json::from_slice(&status).with_context(|| format!("{url} is not the REST API of a worker"))?;
    spelling::report(&http, url).await;
    output::rows(format, &HEADERS, &rows(&status, &metrics(&http, url).await))
}

/// Returns the metrics of a worker that `klamm connect` runs on this machine. Other workers have none here.
async fn metrics(http: &Http, url: &str) -> Metrics {
    let Some(port) = WorkerFolder::metrics_port(url) else { return Metrics::default() };
    let text = http.get(&format!("http://127.0.0.1:{port}/metrics")).await.unwrap_or_default();
    Metrics::parse(&String::from_utf8_lossy(&text))
}
