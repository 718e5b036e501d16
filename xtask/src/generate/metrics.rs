//! The reference pages of metrics, from the programs' definitions.

use std::path::PathBuf;

use anyhow::Result;

use super::Generated;
use crate::shell;

const HEAD: &str = "<!-- Generated from broker/monitor/src/metrics by `cargo xtask gen metrics`. -->
# Metrics of a broker

`GET /metrics` on the HTTP port returns OpenMetrics text, or Prometheus' older text format if `Accept` prefers
`text/plain`. The operator opens port 9644; a broker that is configured by hand uses `klamm.http.listener`.

- Counters start at 0 with each process.
- The last column names the closest metric of Apache Kafka.
- [autoscaling.md](../guides/autoscaling.md#lag) defines the lag of consumer groups.

| Name | Type | Labels | Meaning | Apache Kafka |
|---|---|---|---|---|
";

const KAFKA_HEAD: &str = "<!-- Generated from broker/monitor/src/metrics/kafka_names by `cargo xtask gen metrics`. -->
# Kafka's metric names

With `klamm.metrics.kafka.names=true`, `/metrics` also has these metrics of Strimzi's example JMX exporter rules and of
kafka_exporter. The [monitoring guide](../guides/monitoring.md#keep-your-kafka-dashboards-and-alerts) has the steps. For
other MBeans, [Klamm's own metrics](metrics.md) name their closest equivalent. The OTLP export has only Klamm's names.

- Names that end in `_total` are counters, and the others are gauges.
- `kafka_server_brokertopicmetrics_*` also have a series without `topic`, for all topics.
- Listeners have no `networkProcessor` label.
- Each series of kafka_exporter comes from one broker, and moves with the leader or coordinator. The *first broker* is
  the unfenced one with the lowest id; it also reports offline partitions. An isolated broker has none of these series,
  and neither has a cluster in which a broker still runs Apache Kafka.

`klamm_kafka_names_omitted` counts what a broker leaves out:

| `reason` | Missing series | Fix |
|---|---|---|
| `limit` | beyond 10,000 groups or 50,000 pairs of group and partition on one coordinator, empty groups first; group ids above 255 bytes | Delete unused groups. |
| `leader` | the lag in a partition that is offline, or whose leader does not respond within 2 s | Run `klamm doctor`. |
| `disk` | size and offsets of a replica whose log is not open, or whose disk hangs | Run `klamm doctor`. |

## Exported metrics

";

const OPERATOR_HEAD: &str = "<!-- Generated from operator/controller by `cargo xtask gen metrics`. -->
# Metrics of the operator

`GET /metrics` on port 9644 of the operator's pod returns OpenMetrics text for Prometheus.
[autoscaling.md](../guides/autoscaling.md#horizontalpodautoscaler) has the metrics that it serves to autoscalers.

- Reconciliations are counted by `kind`, such as `Cluster` or `Topic`, and by `outcome`: `done` or `failed`. A batch of
  Topics, Users or Schemas counts once.
- Requests are counted by `purpose`: `lease`, `watch`, `read` or `write`. An idle operator makes only the first two.
- The figures of a [rollout](../guides/restarts.md#effect-on-clients) have the labels `cluster_namespace` and
  `cluster_name`.

| Name | Type | Meaning |
|---|---|---|
";

pub fn generate() -> Result<Generated> {
    let broker = shell::run_example("metrics")?;
    let kafka = shell::read(shell::example("metrics")?.arg("kafka-names"))?;
    // The operator's column of labels is empty.
    let operator = shell::run_example("operator_metrics")?.replace("|  |", "|");
    let files = vec![
        (PathBuf::from("docs/reference/metrics.md"), format!("{HEAD}{broker}")),
        (PathBuf::from("docs/reference/kafka-metrics.md"), format!("{KAFKA_HEAD}{kafka}")),
        (PathBuf::from("docs/reference/operator-metrics.md"), format!("{OPERATOR_HEAD}{operator}")),
    ];
    Ok(Generated { files, folder: None })
}
