//! Produces batches to the leader of a partition.

use crate::{Client, ClientError, admin::no_result, connection::check_error_code};
use klamm_protocol::{
    ProduceRequest, Records,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::{Batch, BatchBuilder, Compression};
use klamm_types::{Offset, PartitionIndex, Str, Wall};
use klamm_world::BoxFuture;
use std::time::Duration;

/// Last version of Produce that has topic names instead of ids, which saves a lookup.
const BY_NAME: i16 = 12;

/// A record to produce.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    pub key: Option<Vec<u8>>,
    /// `None` makes a tombstone.
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Record {
    /// Creates a batch of these records, all with the same timestamp.
    #[must_use]
    pub fn batch(records: &[Record], timestamp: Wall, compression: Compression) -> Batch {
        let mut builder = BatchBuilder::new(Offset(0), compression);
        for record in records {
            let headers: Vec<_> =
                record.headers.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
            builder.push(timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
        }
        builder.build()
    }
}

impl Client {
    /// Produces `batch` with `acks=all`, and returns the offset of its first record. Retries until the timeout.
    /// Without a producer id in the batch, a retry may duplicate it.
    pub fn produce<'a>(
        &'a mut self,
        topic: &'a Str,
        partition: PartitionIndex,
        batch: &'a Batch,
    ) -> BoxFuture<'a, Result<Offset, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                match self.send_batch(topic, partition, batch).await {
                    Ok(offset) => return Ok(offset),
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    Err(error) => return Err(error),
                }
            }
        })
    }

    async fn send_batch(
        &mut self,
        topic: &Str,
        partition: PartitionIndex,
        batch: &Batch,
    ) -> Result<Offset, ClientError> {
        let leader = self.leader(topic, partition).await?;
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: self.pool.timeout_ms(),
            topic_data: vec![TopicProduceData {
                name: topic.clone(),
                partition_data: vec![PartitionProduceData {
                    index: partition.0,
                    records: Some(Records::from(batch.bytes().clone())),
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = self.ask_broker_with_max_version(leader, &request, BY_NAME, Duration::ZERO).await?;
        let what = || format!("produce to {topic}-{partition}");
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let answer = answer.ok_or_else(|| no_result(what()))?;
        check_error_code(answer.error_code, answer.error_message.as_ref(), what)?;
        Ok(Offset(answer.base_offset))
    }
}
