//! The producer of a task.

use super::pipeline::Encoded;
use crate::{
    job::{Run, retry},
    settings::clients,
};
use futures::TryFutureExt;
use klamm_client::ClientError;
use klamm_connect_api::{Error, Result};
use klamm_connect_core::Settings;
use klamm_protocol::ErrorCode;
use klamm_records::Compression;
use klamm_sdk::{Cluster, NewRecord, Producer, ProducerSettings, TopicHandle};
use klamm_types::{Offset, PartitionIndex, Str, Wall};
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// After this time without an acknowledgement, the status says so.
const PATIENCE: Duration = Duration::from_secs(10);

pub struct Output {
    cluster: Cluster,
    settings: ProducerSettings,
    producer: Producer,
    /// The topic of the last record.
    current: Option<(Arc<str>, TopicHandle)>,
    /// The offsets that a replaced producer has reported.
    offsets: Vec<(u64, Offset)>,
    metadata_age: Duration,
    checked_at: Instant,
}

impl Output {
    pub fn new(cluster: &Cluster, client: &Settings) -> Self {
        let compression =
            Compression::ALL.into_iter().find(|one| one.name() == client.choice(&clients::COMPRESSION));
        let settings = ProducerSettings {
            compression: compression.unwrap_or_default(),
            batch_bytes: client.number(&clients::BATCH_BYTES) as usize,
            create_topics: true,
            ..ProducerSettings::default()
        };
        let (producer, metadata_age) = (producer(cluster, &settings), client.millis(&clients::METADATA_AGE));
        Self {
            cluster: cluster.clone(),
            settings,
            producer,
            current: None,
            offsets: Vec::new(),
            metadata_age,
            checked_at: Instant::now(),
        }
    }

    pub async fn push(&mut self, run: &Run, record: &Encoded, number: u64) -> Result<()> {
        let mut topic = self.topic(run, &record.topic).await?;
        if record.partition.is_some_and(|index| index as usize >= self.producer.partition_count(topic)) {
            self.replace_producer(run).await?;
            topic = self.topic(run, &record.topic).await?;
        }
        let headers: Vec<_> =
            record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
        let (partition, timestamp) = (record.partition.map(PartitionIndex), record.timestamp.map(Wall));
        let record = NewRecord {
            partition,
            timestamp,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
        };
        self.producer.push_numbered(topic, &record, number).map(drop).map_err(error)
    }

    async fn topic(&mut self, run: &Run, name: &Arc<str>) -> Result<TopicHandle> {
        if let Some((_, handle)) = self.current.as_ref().filter(|(current, _)| current == name) {
            return Ok(*handle);
        }
        let text = Str::from(&**name);
        let handle = retry!(run, self.producer.topic(&text).map_err(clients::error))?;
        self.current = Some((name.clone(), handle));
        Ok(handle)
    }

    /// Returns when all records are acknowledged, with the number and the offset of each.
    pub async fn flush(&mut self, run: &Run) -> Result<Vec<(u64, Offset)>> {
        self.deliver(run).await?;
        if !self.offsets.is_empty()
            && self.checked_at.elapsed() >= self.metadata_age
            && self.has_new_partitions().await
        {
            self.replace_producer(run).await?;
        }
        Ok(std::mem::take(&mut self.offsets))
    }

    async fn deliver(&mut self, run: &Run) -> Result<()> {
        {
            let mut flush = pin!(self.producer.flush());
            if let Ok(outcome) = timeout(PATIENCE, &mut flush).await {
                outcome.map_err(error)?;
            } else {
                run.report_cause(Some("the brokers do not acknowledge the records"));
                flush.await.map_err(error)?;
                run.report_cause(None);
            }
        }
        self.offsets.extend(self.producer.take_offsets());
        Ok(())
    }

    async fn has_new_partitions(&mut self) -> bool {
        self.checked_at = Instant::now();
        let names: Vec<Str> = self.producer.topics().cloned().collect();
        // The offsets of the source wait for this, and the next check makes up for a missed one.
        let Ok(Ok(metadata)) = timeout(Duration::from_secs(1), self.cluster.metadata(Some(&names))).await
        else {
            return false;
        };
        for topic in metadata.topics {
            if self
                .producer
                .topic(&topic.name)
                .await
                .is_ok_and(|handle| self.producer.partition_count(handle) != topic.partitions.len())
            {
                return true;
            }
        }
        false
    }

    /// A producer learns the partitions of a topic only once.
    async fn replace_producer(&mut self, run: &Run) -> Result<()> {
        self.deliver(run).await?;
        (self.producer, self.current) = (producer(&self.cluster, &self.settings), None);
        Ok(())
    }
}

fn producer(cluster: &Cluster, settings: &ProducerSettings) -> Producer {
    Producer::new(cluster, settings.clone()).retrying_forever().keeping_offsets()
}

/// The producer is unusable after an error. A new one helps if the brokers have forgotten the old one.
fn error(cause: ClientError) -> Error {
    use ErrorCode::{InvalidProducerEpoch, OutOfOrderSequenceNumber, UnknownProducerId};
    match cause.code() {
        Some(InvalidProducerEpoch | OutOfOrderSequenceNumber | UnknownProducerId) => {
            Error::Restart(cause.to_string())
        }
        _ => Error::Fatal(cause.to_string()),
    }
}
