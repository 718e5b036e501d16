//! `klamm produce`: sends each line of standard input as a record. Values are bytes in any encoding.

mod lines;
mod partitions;

use crate::{connection::Connection, output};
use anyhow::{Context, anyhow};
use clap::Args;
use klamm_client::{Client, Record};
use klamm_records::Compression;
use klamm_types::{PartitionIndex, Str};
use lines::Lines;
use std::time::Duration;
use tokio::{
    io::{AsyncBufRead, BufReader},
    time::timeout,
};

/// A batch is sent at this size,
const BATCH_BYTES: usize = 512 * 1024;

/// at this number of records,
const BATCH_RECORDS: usize = 10_000;

/// or when no other line has arrived for this time.
const LINGER: Duration = Duration::from_millis(20);

#[derive(Args)]
pub struct Arguments {
    /// Name of the topic
    topic: String,
    /// Partition of all records [default: chosen by the key, else in turn]
    #[arg(long, short)]
    partition: Option<i32>,
    /// Text between key and value; without it the whole line is the value
    #[arg(long, short = 'k', value_name = "TEXT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    #[command(flatten)]
    connection: Connection,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut producer = Producer {
        client: arguments.connection.client()?,
        topic: Str::from(arguments.topic),
        partition: arguments.partition,
        key_separator: arguments.key_separator,
        partition_count: None,
        batches: 0,
        written: 0,
    };
    let result = producer.produce(BufReader::new(tokio::io::stdin())).await;
    let noun = if producer.written == 1 { "record" } else { "records" };
    let summary = format!("{} {noun} produced to {}", producer.written, producer.topic);
    result.with_context(|| format!("stopped after {summary}"))?;
    output::progress(summary);
    Ok(())
}

struct Producer {
    client: Client,
    topic: Str,
    partition: Option<i32>,
    key_separator: Option<String>,
    /// Known after the first batch: until then the topic may not exist.
    partition_count: Option<i32>,
    batches: i32,
    /// Number of records that the cluster has acknowledged.
    written: u64,
}

/// Consecutive lines.
#[derive(Default)]
struct Batch {
    records: Vec<Record>,
    bytes: usize,
    last_line: u64,
}

impl Producer {
    async fn produce(&mut self, input: impl AsyncBufRead + Unpin) -> anyhow::Result<()> {
        let mut lines = Lines::new(input);
        let mut batch = Batch::default();
        loop {
            let line = if batch.records.is_empty() {
                lines.next().await
            } else {
                match timeout(LINGER, lines.next()).await {
                    Ok(line) => line,
                    Err(_) => {
                        self.send(&mut batch).await?;
                        continue;
                    }
                }
            };
            let record = line.and_then(|line| line.map(|line| self.record(line)).transpose());
            match record.with_context(|| format!("line {}", lines.number)) {
                Ok(Some((record, bytes))) => {
                    if batch.records.len() == BATCH_RECORDS || batch.bytes + bytes > BATCH_BYTES {
                        self.send(&mut batch).await?;
                    }
                    batch.records.push(record);
                    batch.bytes += bytes;
                    batch.last_line = lines.number;
                }
                end => {
                    self.send(&mut batch).await?;
                    return end.map(drop);
                }
            }
        }
    }

    /// The record of a line, and the size of the line.
    fn record(&self, line: Vec<u8>) -> anyhow::Result<(Record, usize)> {
        let bytes = line.len();
        let Some(separator) = &self.key_separator else {
            return Ok((Record { value: Some(line), ..Record::default() }, bytes));
        };
        let at = line.windows(separator.len()).position(|window| window == separator.as_bytes());
        let at = at.ok_or_else(|| anyhow!("there is no {separator:?} between key and value"))?;
        let (key, value) = (line[..at].to_vec(), line[at + separator.len()..].to_vec());
        Ok((Record { key: Some(key), value: Some(value), ..Record::default() }, bytes))
    }

    /// Sends the records of a batch and empties it.
    async fn send(&mut self, batch: &mut Batch) -> anyhow::Result<()> {
        let Batch { records, last_line, .. } = std::mem::take(batch);
        if records.is_empty() {
            return Ok(());
        }
        let first_line = last_line + 1 - records.len() as u64;
        let sent = self.send_records(records).await;
        sent.with_context(|| match first_line == last_line {
            true => format!("line {last_line}"),
            false => format!("lines {first_line} to {last_line}"),
        })
    }

    async fn send_records(&mut self, records: Vec<Record>) -> anyhow::Result<()> {
        let count = match self.partition_count {
            Some(count) => count,
            None => *self.partition_count.insert(find_partition_count(&mut self.client, &self.topic).await?),
        };
        self.batches = self.batches.wrapping_add(1);
        for (partition, records) in partitions::split(records, self.partition, count, self.batches) {
            let now = klamm_world::real::world().clock.now().wall;
            let batch = Record::batch(&records, now, Compression::None);
            self.client.produce(&self.topic, PartitionIndex(partition), &batch).await?;
            self.written += records.len() as u64;
        }
        Ok(())
    }
}

/// The request also creates the topic, if the cluster has `auto.create.topics.enable=true`.
async fn find_partition_count(client: &mut Client, topic: &Str) -> anyhow::Result<i32> {
    let info = client.topic_or_auto_created(topic).await?;
    let info = info
        .ok_or_else(|| anyhow!("topic {topic} does not exist; `klamm topics create {topic}` creates it"))?;
    Ok(info.partitions)
}
