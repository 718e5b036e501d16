//! Compares the converters of a sink with records of its topics, for `--check` and for the validation over REST.
//!
//! 1. It reads the first and the last records of some partitions.
//! 2. A topic has a mismatch if all those keys, or all those values, are in one format that the converter rejects.
//!    So has one whose values the sink cannot use as the converter gives them.
//! 3. That is an error only if the sink can never write the topic. Otherwise it is a warning.
//!
//! What cannot be read in time proves nothing, and is not reported.

use crate::{
    Plugins,
    settings::{
        WorkerSettings,
        clients::{self, ConsumerSettings, Reset},
    },
    task::{Subscription, expectations},
};
use futures::future::try_join_all;
use klamm_client::ClientError;
use klamm_connect_api::{Direction, Plugin, Tolerance, Trace};
use klamm_connect_converters::{Expectation, Mismatch, json::VALUE_TYPES_HEADER};
use klamm_connect_core::{Problem, Settings, common};
use klamm_records::Record;
use klamm_registry_formats::framing::Part;
use klamm_sdk::{Cluster, PartitionKey, Topic, Watermarks};
use klamm_types::Offset;
use std::time::Duration;
use tokio::time::timeout;

const TIME_MAX: Duration = Duration::from_secs(3);
const TOPICS_MAX: usize = 20;
const PARTITIONS_MAX: usize = 3;
/// At each end of a partition.
const RECORDS_MAX: usize = 200;

/// The settings must have no other error, because it connects with their `consumer.override.` settings.
pub async fn check_converters(
    worker: &WorkerSettings,
    plugins: &Plugins,
    connector: &Settings,
) -> Vec<Problem> {
    let Some(plugin) = plugins.of(&connector.0).ok().filter(|one| one.about().direction == Direction::Sink)
    else {
        return Vec::new();
    };
    let expected = expectations(&worker.values, connector, plugin.about().takes_bytes);
    let reads_all = |one: &Expectation| matches!(one, Expectation::Scalar | Expectation::Unknown);
    if expected.iter().all(reads_all) && !plugin.needs_fields() {
        return Vec::new();
    }

    let consumer = clients::of(&worker.values, connector, clients::CONSUMER);
    let mut problems = Vec::new();
    let outcome =
        timeout(TIME_MAX, inspect(plugin.as_ref(), connector, &consumer, expected, &mut problems)).await;
    if let Ok(Err(cause)) = outcome {
        tracing::debug!(%cause, "the converters are not compared with the topics");
    }
    problems
}

/// Adds the problems of the first topic that has some.
async fn inspect(
    plugin: &dyn Plugin,
    connector: &Settings,
    consumer: &Settings,
    expected: [Expectation; 2],
    problems: &mut Vec<Problem>,
) -> Result<(), ClientError> {
    let (Ok(subscription), Ok(cluster)) =
        (Subscription::of(connector), clients::connect(consumer, "connect-check"))
    else {
        return Ok(());
    };
    let mut topics = cluster.metadata(subscription.names()).await?.topics;
    topics.retain(|topic| subscription.includes(&topic.name, topic.internal) == Ok(true));

    for topic in topics.iter().take(TOPICS_MAX) {
        let sample = Sample::read(&cluster, topic).await?;
        let unreadable = |part: Part| {
            let mismatch = sample.mismatch(part, expected[part as usize])?;
            let (name, format, remedy) = (&topic.name, mismatch.format(), mismatch.remedy());
            Some(format!("cannot read the topic {name}, whose {}s are {format}. Set {remedy}", part.name()))
        };
        let of_values = match unreadable(Part::Value) {
            None => unusable(plugin, connector, &topic.name, &sample, expected[Part::Value as usize]).await,
            found => found,
        };
        let found = [(Part::Key, unreadable(Part::Key)), (Part::Value, of_values)];
        if found.iter().all(|(_, message)| message.is_none()) {
            continue;
        }

        // A sink that has run must not be stopped, and one that begins at the end reads none of these records. Without
        // a tolerance, the first record fails the task. With one, each record that was not seen might be written.
        let group = clients::group_of(connector.text(&common::NAME), consumer);
        let has_run = cluster.committed_offsets(&group).await?.values().any(|offset| offset.0 > 0);
        let is_proven = !has_run
            && ConsumerSettings::of(consumer).reset == Reset::Earliest
            && (!Tolerance::of(connector).skips(Trace::Count) || (sample.is_whole && topics.len() == 1));

        for (part, message) in found {
            let (key, Some(message)) = (format!("{}.converter", part.name()), message) else { continue };
            problems.push(if is_proven {
                Problem::error(key, message)
            } else {
                Problem::warning(key, message)
            });
        }
        break;
    }
    Ok(())
}

/// Returns the reason why the sink cannot write what the converter makes of the values. A transformation may mend that.
async fn unusable(
    plugin: &dyn Plugin,
    connector: &Settings,
    topic: &str,
    sample: &Sample,
    expected: Expectation,
) -> Option<String> {
    let given = |name: &str| connector.0.get(name).is_some_and(|text| !text.trim().is_empty());
    // Each format differs from one of these two.
    let format = |other| sample.mismatch(Part::Value, other);
    let found = format(Expectation::Envelope).or_else(|| format(Expectation::SchemaId))?;

    match expected {
        _ if given("transforms") || given("value.converter.schema.content") => None,
        Expectation::Scalar if plugin.needs_fields() && !found.is_text() => Some(format!(
            "gives no fields, which this sink needs. The values of {topic} are {}. Set {}",
            found.format(),
            found.remedy()
        )),
        Expectation::Json if found.is_plain_json() && !sample.has_types() => {
            plugin.probe_plain_json(connector, topic).await
        }
        _ => None,
    }
}

struct Sample {
    records: Vec<Record>,
    /// It has all records of the topic.
    is_whole: bool,
}

impl Sample {
    async fn read(cluster: &Cluster, topic: &Topic) -> Result<Self, ClientError> {
        let partitions: Vec<_> = topic.partitions.iter().map(|one| (topic.name.clone(), one.index)).collect();
        let mut filled = cluster.all_watermarks(&partitions).await?;
        filled.retain(|_, marks| marks.start < marks.end);

        let parts = filled.iter().take(PARTITIONS_MAX);
        let parts =
            try_join_all(parts.map(|(partition, marks)| Self::of_partition(cluster, partition, *marks)))
                .await?;
        Ok(Self {
            is_whole: filled.len() <= PARTITIONS_MAX && parts.iter().all(|part| part.is_whole),
            records: parts.into_iter().flat_map(|part| part.records).collect(),
        })
    }

    async fn of_partition(
        cluster: &Cluster,
        (topic, index): &PartitionKey,
        Watermarks { start, end }: Watermarks,
    ) -> Result<Self, ClientError> {
        let head = cluster.fetch(topic, *index, start, Duration::ZERO).await?;
        let mut records = head.records;
        let is_whole = head.next >= end && records.len() <= RECORDS_MAX;
        records.truncate(RECORDS_MAX);

        if !is_whole {
            let from = start.max(Offset(end.0 - RECORDS_MAX as i64));
            let tail = cluster.fetch(topic, *index, from, Duration::ZERO).await?;
            records.extend(tail.records.into_iter().take(RECORDS_MAX));
        }
        Ok(Self { records, is_whole })
    }

    /// The header gives plain JSON the schema that its source had.
    fn has_types(&self) -> bool {
        let mut headers = self.records.iter().flat_map(|record| &record.headers);
        headers.any(|header| header.key[..] == *VALUE_TYPES_HEADER.as_bytes())
    }

    /// A tombstone has no format. A record without a key can be written whatever the converter of keys is.
    fn mismatch(&self, part: Part, expected: Expectation) -> Option<Mismatch> {
        let relevant = self.records.iter().filter(|record| part == Part::Key || record.value.is_some());
        let mut all = relevant.map(|record| expected.mismatch(part, record));
        let first = all.next()??;
        all.all(|other| other == Some(first)).then_some(first)
    }
}
