//! Consumes one partition from an offset on, without a consumer group.

use crate::{Client, ClientError, admin::no_result, connection::check_error_code};
use klamm_protocol::{
    ErrorCode, FetchRequest, ListOffsetsRequest,
    fetch_request::{FetchPartition, FetchTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use klamm_records::{Batches, Record};
use klamm_types::{Offset, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::time::Duration;

/// Last version of Fetch that has topic names instead of ids.
const BY_NAME: i16 = 12;

/// Maximum size of a fetch.
const FETCH_BYTES_MAX: i32 = 8 << 20;

/// Maximum decompressed size of a batch.
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;

/// Position in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Position {
    /// The first record that the partition still has.
    Start,
    /// The next record to be produced.
    End,
    /// The first record with at least this timestamp, in milliseconds since the Unix epoch.
    Since(i64),
}

/// Result of a fetch.
#[derive(Clone, Debug)]
pub struct FetchResult {
    /// Records from the requested offset on.
    pub records: Vec<Record>,
    /// Offset for the next fetch.
    pub next: Offset,
    pub high_watermark: Offset,
}

impl Client {
    /// Returns the offset of a position, or the end if the time is after all records. Retries until the timeout.
    pub fn offset<'a>(
        &'a mut self,
        topic: &'a Str,
        partition: PartitionIndex,
        position: Position,
    ) -> BoxFuture<'a, Result<Offset, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                match self.request_offset(topic, partition, position).await {
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    async fn request_offset(
        &mut self,
        topic: &Str,
        partition: PartitionIndex,
        position: Position,
    ) -> Result<Offset, ClientError> {
        let timestamp = match position {
            Position::Start => -2,
            Position::End => -1,
            Position::Since(time) => time,
        };
        let leader = self.leader(topic, partition).await?;
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![ListOffsetsTopic {
                name: topic.clone(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: partition.0,
                    current_leader_epoch: -1,
                    timestamp,
                }],
            }],
            ..Default::default()
        };
        let response = self.ask_broker(leader, &request, Duration::ZERO).await?;
        let what = || format!("an offset of {topic}-{partition}");
        let answer = response
            .topics
            .first()
            .and_then(|topic| topic.partitions.first())
            .ok_or_else(|| no_result(what()))?;
        check_error_code(answer.error_code, None, what)?;
        match answer.offset {
            -1 => Box::pin(self.request_offset(topic, partition, Position::End)).await,
            offset => Ok(Offset(offset)),
        }
    }

    /// Fetches records from `offset` on. Waits up to `wait` for the first one. Retries until the timeout.
    pub fn fetch<'a>(
        &'a mut self,
        topic: &'a Str,
        partition: PartitionIndex,
        offset: Offset,
        wait: Duration,
    ) -> BoxFuture<'a, Result<FetchResult, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                match self.request_records(topic, partition, offset, wait).await {
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    async fn request_records(
        &mut self,
        topic: &Str,
        partition: PartitionIndex,
        offset: Offset,
        wait: Duration,
    ) -> Result<FetchResult, ClientError> {
        let leader = self.leader(topic, partition).await?;
        let request = FetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: FETCH_BYTES_MAX,
            topics: vec![FetchTopic {
                topic: topic.clone(),
                partitions: vec![FetchPartition {
                    partition: partition.0,
                    fetch_offset: offset.0,
                    partition_max_bytes: FETCH_BYTES_MAX,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = self.ask_broker_with_max_version(leader, &request, BY_NAME, wait).await?;
        let what = || format!("fetch of {topic}-{partition} at {offset}");
        check_error_code(response.error_code, None, what)?;
        let answer = response
            .responses
            .first()
            .and_then(|topic| topic.partitions.first())
            .ok_or_else(|| no_result(what()))?;
        check_error_code(answer.error_code, None, what)?;
        let bytes = answer.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
        let corrupt = |error: &dyn std::fmt::Display| ClientError::Refused {
            what: what(),
            code: ErrorCode::CorruptMessage,
            message: Some(error.to_string()),
        };
        let (mut records, mut next) = (Vec::new(), offset);
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|error| corrupt(&error))?;
            next = batch.header().next_offset();
            if batch.header().attributes.is_control() {
                continue;
            }
            for record in batch.records(DECOMPRESSED_BYTES_MAX).map_err(|error| corrupt(&error))? {
                let record = record.map_err(|error| corrupt(&error))?;
                if record.offset >= offset {
                    records.push(record);
                }
            }
        }
        Ok(FetchResult { records, next, high_watermark: Offset(answer.high_watermark) })
    }
}
