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

/// The native worker has its metrics at its REST API. Java's has some if `klamm connect` runs it on this machine.
async fn metrics(http: &Http, url: &str) -> Metrics {
    let agent = WorkerFolder::metrics_port(url).map(|port| format!("http://127.0.0.1:{port}"));
    let text = match (http.get(&format!("{url}/metrics")).await, agent) {
        (Err(_), Some(agent)) => http.get(&format!("{agent}/metrics")).await.unwrap_or_default(),
        (own, _) => own.unwrap_or_default(),
    };
    Metrics::parse(&String::from_utf8_lossy(&text))
}
