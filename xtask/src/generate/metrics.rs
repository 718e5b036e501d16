//! `docs/reference/metrics.md`, from the broker's definitions of its metrics.

use std::path::PathBuf;

use anyhow::Result;

use super::Generated;
use crate::shell;

const HEAD: &str = "<!-- Generated from broker/server/src/metrics by `cargo xtask gen metrics`. -->
# Metrics of a broker

`GET /metrics` on the HTTP port returns OpenMetrics text for Prometheus. The operator opens port 9644; a broker that is configured by hand uses `klamm.http.listener`.

- Counters start at 0 with each process.
- The last column names the closest metric of Apache Kafka.
- [autoscaling.md](../guides/autoscaling.md#lag) defines the lag of consumer groups.

| Name | Type | Labels | Meaning | Apache Kafka |
|---|---|---|---|---|
";

pub fn generate() -> Result<Generated> {
    let rows = shell::run_example("metrics")?;
    Ok(Generated {
        files: vec![(PathBuf::from("docs/reference/metrics.md"), format!("{HEAD}{rows}"))],
        folder: None,
    })
}
