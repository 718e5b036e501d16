//! The tasks of a worker, from its REST API and its metrics.

use klamm_connect_client::{Connector, State, Status};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Values of the metrics.
#[derive(Debug, Default, PartialEq)]
pub struct Metrics(BTreeMap<Series, f64>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    name: String,
    connector: String,
    task: String,
    /// Topic and partition. Kafka reports a topic `a.b` also as `a_b`, so both are the same here.
    partition: Option<(String, String)>,
}

impl Metrics {
    /// Parses Prometheus' text format. Metrics without a task and values that are no number are left out.
    pub fn parse(text: &str) -> Self {
        Self(text.lines().filter_map(sample).collect())
    }

    /// Returns the value of a task, as the sum over its partitions.
    fn get(&self, name: &str, connector: &str, task: &str) -> Option<f64> {
        let is_wanted =
            |series: &Series| series.name == name && series.connector == connector && series.task == task;
        let values = self.0.iter().filter(|(series, _)| is_wanted(series)).map(|(_, value)| *value);
        values.reduce(|sum, value| sum + value)
    }
}

/// Reads `name{connector="a",task="0",…} 1.5`.
fn sample(line: &str) -> Option<(Series, f64)> {
    let (name, rest) = line.split_once('{')?;
    let (labels, value) = rest.rsplit_once("} ")?;
    let label = |name: &str| {
        let is_label = |at: &usize| *at == 0 || labels.as_bytes()[at - 1] == b',';
        let start = labels.match_indices(&format!("{name}=\"")).map(|(at, _)| at).find(is_label)?;
        let value = &labels[start + name.len() + 2..];
        Some(value[..value.find('"')?].to_owned())
    };
    let series = Series {
        name: name.to_owned(),
        connector: label("connector")?,
        task: label("task")?,
        partition: label("topic").map(|topic| topic.replace('.', "_")).zip(label("partition")),
    };
    let value: f64 = value.trim().parse().ok().filter(|value: &f64| value.is_finite())?;
    Some((series, value))
}

pub const HEADERS: [&str; 7] = ["CONNECTOR", "TASK", "STATE", "RECORDS/S", "LAG", "ERRORS", "MESSAGE"];

/// Returns a row for each task, and for each connector that has failed, waits or has no tasks.
pub fn rows(connectors: &BTreeMap<String, Connector>, metrics: &Metrics) -> Vec<Vec<Value>> {
    connectors.iter().flat_map(|(name, connector)| rows_of(name, &connector.status, metrics)).collect()
}

fn rows_of(name: &str, status: &Status, metrics: &Metrics) -> Vec<Vec<Value>> {
    let Status { connector, tasks, .. } = status;
    let own = (tasks.is_empty() || connector.state == "FAILED" || connector.trace.is_some()).then(|| {
        let state = connector.state.as_str();
        [name, "-", state, "-", "-", "-", cause(connector)].map(Value::from).to_vec()
    });
    let row = |task: &State| {
        let id = task.id.to_string();
        let value = |metric: &str| metrics.get(metric, name, &id);
        let speed = value("kafka_connect_source_task_source_record_write_rate")
            .or_else(|| value("kafka_connect_sink_task_sink_record_send_rate"));
        let errors = value("kafka_connect_task_error_total_record_failures");
        let lag = value("kafka_connect_sink_task_lag")
            .or_else(|| value("kafka_connect_source_task_source_record_active_count"));
        let number =
            |value: Option<f64>| value.map_or(json!("-"), |value| json!((value * 10.0).round() / 10.0));
        let count = |value: Option<f64>| value.map_or(json!("-"), |value| json!(value as u64));
        vec![
            json!(name),
            json!(id),
            json!(task.state),
            number(speed),
            count(lag),
            count(errors),
            json!(cause(task)),
        ]
    };
    own.into_iter().chain(tasks.iter().map(row)).collect()
}

fn cause(state: &State) -> &str {
    klamm_plan::connector::root_cause(state.trace.as_deref().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    const METRICS: &str = "# TYPE kafka_connect_sink_task_lag untyped
kafka_connect_sink_task_lag{connector=\"files\",partition=\"0\",task=\"0\",topic=\"lines\",} 4.0
kafka_connect_sink_task_lag{connector=\"files\",partition=\"0\",task=\"0\",topic=\"a.b\",} 3.0
kafka_connect_sink_task_lag{connector=\"files\",partition=\"0\",task=\"0\",topic=\"a_b\",} 3.0
kafka_connect_sink_task_sink_record_send_rate{connector=\"files\",task=\"0\",} 12.34
kafka_connect_task_error_total_record_failures{connector=\"files\",task=\"0\"} NaN
jvm_threads_current 31.0
";

    #[test]
    fn tasks_have_their_figures() {
        let status = json!({
            "files": {"status": {"connector": {"state": "RUNNING"}, "tasks": [
                {"id": 0, "state": "RUNNING"},
                {"id": 1, "state": "FAILED", "trace": "org.Outer: a\n\tat x\nCaused by: org.Inner: no such table\n\tat y"},
            ]}},
            "new": {"status": {"connector": {"state": "FAILED", "trace": "org.Outer: b\n\tat x"}, "tasks": []}},
            "old": {"status": {"connector": {"state": "FAILED"}, "tasks": [{"id": 0, "state": "RUNNING"}]}},
        });
        let status = serde_json::from_value(status).unwrap();
        let rows: Vec<String> =
            rows(&status, &Metrics::parse(METRICS)).iter().map(|row| json!(row).to_string()).collect();
        assert_eq!(
            rows,
            [
                r#"["files","0","RUNNING",12.3,7,"-",""]"#,
                r#"["files","1","FAILED","-","-","-","org.Inner: no such table"]"#,
                r#"["new","-","FAILED","-","-","-","org.Outer: b"]"#,
                r#"["old","-","FAILED","-","-","-",""]"#,
                r#"["old","0","RUNNING","-","-","-",""]"#,
            ]
        );
    }
}
