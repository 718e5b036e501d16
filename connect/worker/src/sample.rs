//! Compares the converters of a sink with records of its topics, for `--check` and for the validation over REST.
//!
//! 1. It reads the first and the last records of some partitions.
//! 2. A topic has a mismatch if all those keys, or all those values, are in one format that the converter rejects.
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
use klamm_connect_api::{Direction, Tolerance, Trace};
use klamm_connect_converters::{Expectation, Mismatch};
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
    let about = plugins.of(&connector.0).map(|plugin| plugin.about());
    let Some(about) = about.ok().filter(|about| about.direction == Direction::Sink) else {
        return Vec::new();
    };
    let expected = expectations(&worker.values, connector, about.takes_bytes);
    if expected == [Expectation::Unknown; 2] {
        return Vec::new();
    }

    let consumer = clients::of(&worker.values, connector, clients::CONSUMER);
    let mut problems = Vec::new();
    let outcome = timeout(TIME_MAX, inspect(connector, &consumer, expected, &mut problems)).await;
    if let Ok(Err(cause)) = outcome {
        tracing::debug!(%cause, "the converters are not compared with the topics");
    }
    problems
}

/// Adds the problems of the first topic that has some.
async fn inspect(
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
        let found = [Part::Key, Part::Value].map(|part| Some((part, sample.mismatch(part, expected)?)));
        if found == [None, None] {
            continue;
        }

        // A sink that has run must not be stopped, and one that begins at the end reads none of these records. Without
        // a tolerance, the first record fails the task. With one, each record that was not seen might be written.
        let group = clients::group_of(connector.text(&common::NAME), consumer);
        let has_run = cluster.committed_offsets(&group).await?.values().any(|offset| offset.0 > 0);
        let is_proven = !has_run
            && ConsumerSettings::of(consumer).reset == Reset::Earliest
            && (!Tolerance::of(connector).skips(Trace::Count) || (sample.is_whole && topics.len() == 1));

        for (part, mismatch) in found.into_iter().flatten() {
            let key = format!("{}.converter", part.name());
            let message = format!(
                "cannot read the topic {}, whose {}s are {}. Set {}",
                topic.name,
                part.name(),
                mismatch.format(),
                mismatch.remedy()
            );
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

    /// A tombstone has no format. A record without a key can be written whatever the converter of keys is.
    fn mismatch(&self, part: Part, expected: [Expectation; 2]) -> Option<Mismatch> {
        let relevant = self.records.iter().filter(|record| part == Part::Key || record.value.is_some());
        let mut all = relevant.map(|record| expected[part as usize].mismatch(part, record));
        let first = all.next()??;
        all.all(|other| other == Some(first)).then_some(first)
    }
}
