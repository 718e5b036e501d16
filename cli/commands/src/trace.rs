//! `klamm trace`: records the slowest produced batches on all brokers, and shows the time of each stage.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{bail, ensure};
use clap::{Args, value_parser};
use klamm_private::{Failure, PrivateRequest};
use klamm_protocol::ErrorCode;
use klamm_trace::{BatchTrace, Stage, TraceQuery, TraceReport};
use klamm_types::BrokerId;
use serde_json::Value;
use std::{cmp::Reverse, time::Duration};

#[derive(Args)]
pub struct Arguments {
    /// Record only this topic
    topic: Option<String>,
    /// Duration of the recording
    #[arg(long, default_value_t = 10, value_parser = crate::duration::seconds_in(1..=TraceQuery::SECONDS_MAX))]
    seconds: u64,
    /// Number of batches to show
    #[arg(long, default_value_t = 20, value_name = "COUNT", value_parser = value_parser!(u64).range(1..=TraceQuery::SLOWEST_MAX))]
    slowest: u64,
    /// Count no time before a request reaches the broker; for producers with own timestamps or a wrong clock
    #[arg(long)]
    without_client: bool,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { topic, seconds, slowest, without_client, connection, output: format } = arguments;
    let query = TraceQuery { seconds, slowest, topic, without_client };
    let metadata = connection.cluster()?.metadata(Some(&[])).await?;
    let brokers: Vec<_> = metadata.brokers.iter().map(|broker| broker.id).collect();
    output::progress(format_args!("Recording for {seconds} s."));
    let reports = futures::future::join_all(brokers.iter().map(|id| record(&connection, *id, &query))).await;
    let (mut count, mut batches, mut failures) = (0, Vec::new(), Vec::new());
    for (id, report) in brokers.iter().zip(reports) {
        match report {
            Ok(report) => {
                count += report.batches;
                batches.extend(report.slowest.into_iter().map(|batch| (*id, batch)));
            }
            Err(error) => failures.push(format!("broker {id}: {error:#}")),
        }
    }
    if failures.len() < brokers.len() {
        batches.sort_by_key(|(_, batch)| Reverse(batch.total_micros()));
        batches.truncate(slowest as usize);
        print_batches(format, &batches)?;
        output::progress(summary(count, &batches));
    }
    ensure!(failures.is_empty(), failures.join("; "));
    Ok(())
}

async fn record(
    connection: &Connection,
    broker: BrokerId,
    query: &TraceQuery,
) -> anyhow::Result<TraceReport> {
    let request = query.to_carrier();
    let wait = Duration::from_secs(query.seconds);
    let response =
        connection.cluster()?.ask_broker_with_max_version(broker, &request, i16::MAX, wait).await?;
    match TraceQuery::read_response(response) {
        Ok(report) => Ok(report),
        Err(Failure::Unsupported) => {
            bail!("it has no traces; Apache Kafka lacks them")
        }
        Err(Failure::Malformed) => bail!("the report is malformed"),
        Err(Failure::Refused(code, message)) => {
            bail!("{} ({})", code.name(), message.as_deref().unwrap_or(code.message()))
        }
    }
}

fn print_batches(format: Format, batches: &[(BrokerId, BatchTrace)]) -> anyhow::Result<()> {
    let stages = Stage::ALL.map(|stage| stage.name().to_uppercase());
    let mut headers = vec!["TIME", "BROKER", "TOPIC", "PARTITION", "OFFSET", "RECORDS", "TOTAL"];
    headers.extend(stages.iter().map(String::as_str).chain(["ERROR"]));
    let rows: Vec<_> = batches.iter().map(|(broker, batch)| row(*broker, batch)).collect();
    output::rows(format, &headers, &rows)
}

fn row(broker: BrokerId, batch: &BatchTrace) -> Vec<Value> {
    let millis = |micros: u64| Value::from((micros as f64 / 10.0).round() / 100.0);
    let time = jiff::Timestamp::from_millisecond(batch.start_unix_millis).unwrap_or_default();
    let error = ErrorCode::from_code(batch.error_code).filter(|code| code.is_error());
    let mut cells = vec![
        format!("{time:.3}").into(),
        broker.0.into(),
        batch.topic.as_str().into(),
        batch.partition.into(),
        batch.offset.into(),
        batch.records.into(),
        millis(batch.total_micros()),
    ];
    cells.extend(batch.stage_micros.map(millis));
    cells.push(error.map_or("", ErrorCode::name).into());
    cells
}

fn summary(count: u64, batches: &[(BrokerId, BatchTrace)]) -> String {
    if batches.is_empty() {
        return "No batch was produced during the recording.".to_owned();
    }
    let sum = |stage: Stage| {
        batches.iter().map(|(_, batch)| batch.stage_micros[stage as usize] as f64).sum::<f64>()
    };
    let total = Stage::ALL.into_iter().map(sum).sum::<f64>().max(1.0);
    let shares = Stage::ALL.map(|stage| format!("{} {:.0} %", stage.name(), 100.0 * sum(stage) / total));
    format!("Times are in ms. The slowest {} of {count} batches: {}.", batches.len(), shares.join(", "))
}
