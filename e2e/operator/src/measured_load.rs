//! 5,000 records of 1 KiB per second from Kafka's Java client, with the figures that this client sees (`clients/load/MeasuredLoad.java`).

use std::{fs::File, path::PathBuf, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout};
use tokio::time::timeout;

use crate::{Space, inside, load::EVENTS};

const WITHIN: Duration = Duration::from_secs(120);

pub struct MeasuredLoad {
    process: Child,
    reports: Lines<BufReader<ChildStdout>>,
    log: PathBuf,
    retries: usize,
}

#[derive(Debug, serde::Deserialize)]
pub struct Figures {
    pub records: u64,
    pub p99_millis: f64,
    /// Longest time between two acknowledgements of a partition.
    pub gap_millis: f64,
    /// Batches that a broker has refused and that the client has sent again.
    #[serde(skip)]
    pub retries: usize,
}

impl MeasuredLoad {
    /// Creates the topic in the Cluster `orders`, and returns after the warm-up.
    pub async fn start(space: &Space) -> Result<Self> {
        space
            .apply(&EVENTS.replace(
                "replicas: 3",
                "config: {retention.bytes: 30000000, segment.bytes: 10000000, file.delete.delay.ms: 0}",
            ))
            .await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let log = std::env::temp_dir().join(format!("klamm-{}.log", space.name()));
        let mut java = inside::command("java-measured-load");
        java.arg(format!("orders-bootstrap.{}.svc:9092", space.name()));
        let mut process =
            java.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&log)?).spawn()?;
        let reports = BufReader::new(process.stdout.take().context("no output")?).lines();
        let mut load = Self { process, reports, log, retries: 0 };
        load.next_report().await?;
        Ok(load)
    }

    /// Returns the figures since the last call.
    pub async fn figures(&mut self) -> Result<Figures> {
        let _ = self.process.stdin.as_mut().context("no input")?.write_all(b"\n").await; // the log of a failed client has the reason
        self.next_report().await
    }

    async fn next_report(&mut self) -> Result<Figures> {
        let line = timeout(WITHIN, self.reports.next_line()).await??;
        let log = std::fs::read_to_string(&self.log)?;
        let figures = serde_json::from_str(&line.with_context(|| format!("the client has failed: {log}"))?)?;
        let all = log.matches("Got error produce response").count();
        Ok(Figures { retries: all - std::mem::replace(&mut self.retries, all), ..figures })
    }

    /// Waits until the group has read every record once.
    pub async fn finish(mut self) -> Result<()> {
        let status =
            timeout(WITHIN, self.process.wait()).await.context("the group has not read all records")??;
        ensure!(status.success(), "the client has failed: {}", std::fs::read_to_string(&self.log)?);
        Ok(std::fs::remove_file(&self.log)?)
    }
}
