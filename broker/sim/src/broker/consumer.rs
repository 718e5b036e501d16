//! Reads partitions: the newest records while the workload is running, from the replica that the leader prefers (KIP-392), and the
//! complete log from the leader for the verification.

use super::{
    client::{Client, ClientError},
    history::{Era, PartitionLog, Value},
    shared_state::SharedState,
    workload::TOPIC,
};
use klamm_protocol::{
    ErrorCode, FetchRequest, ListOffsetsRequest,
    fetch_request::{FetchPartition, FetchTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use klamm_records::Batches;
use klamm_types::Bytes;
use klamm_world::World;
use std::time::Duration;

const FETCH_VERSION: i16 = 12;
const LIST_VERSION: i16 = 6;
pub(super) const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
const RETRY: Duration = Duration::from_millis(100);
const RECORDS_BYTES_MAX: usize = 1 << 20;

pub struct FetchResult {
    /// Offsets and values, in order.
    pub records: Vec<(i64, Value)>,
    /// Offset of the next fetch.
    pub next: i64,
    pub high_watermark: i64,
    /// Broker that the consumer should read from.
    pub preferred_replica: Option<i32>,
}

pub enum FetchError {
    /// A temporary error.
    Retry,
    /// The offset is before the start of the log, or not committed yet.
    OutOfRange,
    /// The response is invalid.
    Invalid(String),
}

impl From<ClientError> for FetchError {
    fn from(_: ClientError) -> Self {
        FetchError::Retry
    }
}

/// Consumes a partition until the workload stops, and checks all records against the history. With a rack, it reads from the replica
/// that the leader prefers for this rack.
pub async fn run(world: World, shared: SharedState, (partition, rack): (i32, String), deletes: bool) {
    let mut next = 0;
    let mut has_rewound = false;
    while !shared.stopping() {
        let connected = Client::connect_to_leader(&world, &shared.brokers, partition).await;
        let era = shared.history().era(); // after the connect, which may take longer than a loss
        if let Ok((mut client, leader)) = connected {
            while !shared.stopping() {
                let deleted = shared.history().partition(partition).deletions().min_start(leader.epoch);

                // A consumer that keeps up would hardly ever ask the leader for a deleted record.
                if deleted > 0 && rack.is_empty() && !has_rewound {
                    has_rewound = true;
                    next = 0;
                }

                match fetch(&mut client, (partition, leader.epoch), next, (&rack, 500), shared.compacted())
                    .await
                {
                    Ok(FetchResult { preferred_replica: Some(id), .. }) => {
                        let Some(host) = shared.brokers.get(id as usize - 1) else {
                            shared.report_violation(&format!(
                                "partition {partition}: unknown preferred replica {id}"
                            ));
                            return;
                        };
                        let Ok(connected) = Client::connect(&world, host).await else { break };
                        client = connected;
                    }
                    Ok(fetched) => {
                        if let Some((offset, value)) = fetched.records.iter().find(|(at, _)| *at < deleted) {
                            let what = format!(
                                "read {value} at offset {offset}, below the deletion up to {deleted}"
                            );
                            shared.report_violation(&format!("partition {partition}: {what}"));
                        }
                        observe(&shared, partition, &fetched.records, era);
                        next = fetched.next;
                    }
                    Err(FetchError::Retry) => break,
                    Err(FetchError::OutOfRange) if !deletes => break,
                    Err(FetchError::OutOfRange) => {
                        let Ok(start) = log_start(&mut client, &shared, (partition, leader.epoch)).await
                        else {
                            break;
                        };
                        if start <= next {
                            break; // beyond the high watermark, which a new leader may not know yet
                        }
                        shared.count_reached("consumer sent to the start of the log");
                        next = start;
                    }
                    Err(FetchError::Invalid(what)) => {
                        shared.report_corruption(&format!("partition {partition}: {what}"));
                        break;
                    }
                }
            }
        }
        world.sleep(RETRY).await;
        if shared.history().era() != era {
            next = 0; // the loss may have truncated the log
        }
    }
}

/// Checks the log start offset of a partition again and again, until the workload stops.
pub async fn watch_log_start(world: World, shared: SharedState, partition: i32) {
    while !shared.stopping() {
        if let Ok((mut client, leader)) = Client::connect_to_leader(&world, &shared.brokers, partition).await
        {
            while !shared.stopping()
                && log_start(&mut client, &shared, (partition, leader.epoch)).await.is_ok()
            {
                world.sleep(Duration::from_millis(world.random_u64() % 500)).await;
            }
        }
        world.sleep(RETRY).await;
    }
}

fn observe(shared: &SharedState, partition: i32, records: &[(i64, Value)], era: Era) {
    for (offset, value) in records {
        let result = shared.history().partition(partition).observe(*offset, *value, era);
        if let Err(what) = result {
            shared.report_violation(&format!("partition {partition}: consumer: {what}"));
        }
    }
}

/// Reads a partition from its start to its high watermark.
///
/// # Errors
/// Fails if a response is invalid, or if the partition cannot be read.
pub async fn read_all(
    world: &World,
    shared: &SharedState,
    partition: i32,
    checks_start: bool,
) -> Result<PartitionLog, FetchError> {
    let (mut client, leader) = Client::connect_to_leader(world, &shared.brokers, partition).await?;
    // All faults are over, so the leader knows the deletions of all epochs.
    let start = match checks_start {
        true => check_log_start(&mut client, shared, (partition, leader.epoch), i32::MAX).await?,
        false => list_offset(&mut client, (partition, leader.epoch), EARLIEST).await?,
    };
    if shared.has_bucket() {
        high_watermark(&mut client, (partition, leader.epoch)).await?; // a restored leader may not know it yet
    }
    let mut log = PartitionLog { start, ..PartitionLog::default() };
    let (mut next, wait_ms) = (start, if shared.has_bucket() { 5000 } else { 0 });
    loop {
        let fetched =
            fetch(&mut client, (partition, leader.epoch), next, ("", wait_ms), shared.compacted()).await?;
        log.values.extend(fetched.records);
        log.end = fetched.high_watermark;
        if fetched.next >= fetched.high_watermark {
            return Ok(log);
        }
        if fetched.next == next && shared.has_bucket() {
            return Err(FetchError::Retry);
        }
        if fetched.next == next {
            let what =
                format!("no record at offset {next}, below the high watermark {}", fetched.high_watermark);
            return Err(FetchError::Invalid(what));
        }
        next = fetched.next;
    }
}

/// Requests the log start offset from the leader of `epoch`, and reports a violation if it is wrong.
///
/// # Errors
/// Fails if the leader does not answer, or if the offset is wrong.
pub(super) async fn log_start(
    client: &mut Client,
    shared: &SharedState,
    (partition, epoch): (i32, i32),
) -> Result<i64, FetchError> {
    let start = check_log_start(client, shared, (partition, epoch), epoch).await;
    if let Err(FetchError::Invalid(what)) = &start {
        shared.report_violation(&format!("partition {partition}: {what}"));
    }
    start
}

/// Requests the log start offset. All deletions that leaders confirmed up to `confirmed_epoch` must be in effect.
async fn check_log_start(
    client: &mut Client,
    shared: &SharedState,
    (partition, epoch): (i32, i32),
    confirmed_epoch: i32,
) -> Result<i64, FetchError> {
    let min_start = shared.history().partition(partition).deletions().min_start(confirmed_epoch);
    let start = list_offset(client, (partition, epoch), EARLIEST).await?;
    let result = shared.history().partition(partition).deletions().check_start(start, min_start);
    result.map_err(|what| FetchError::Invalid(format!("epoch {epoch}: {what}")))?;
    Ok(start)
}

/// Requests the high watermark from the leader of an epoch.
pub(super) async fn high_watermark(client: &mut Client, of: (i32, i32)) -> Result<i64, FetchError> {
    list_offset(client, of, LATEST).await
}

pub(super) async fn list_offset(
    client: &mut Client,
    (index, epoch): (i32, i32),
    timestamp: i64,
) -> Result<i64, FetchError> {
    let partition = ListOffsetsPartition { partition_index: index, current_leader_epoch: epoch, timestamp };
    let topic = ListOffsetsTopic { name: TOPIC.into(), partitions: vec![partition] };
    let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..ListOffsetsRequest::default() };
    let response = client.call(LIST_VERSION, &request).await?;
    let partition = response.topics.first().and_then(|topic| topic.partitions.first());
    partition.filter(|one| one.error_code == 0).map(|one| one.offset).ok_or(FetchError::Retry)
}

/// Fetches once, without a fetch session.
pub(super) async fn fetch(
    client: &mut Client,
    (index, epoch): (i32, i32),
    offset: i64,
    (rack, wait_ms): (&str, i32),
    compacted: bool,
) -> Result<FetchResult, FetchError> {
    let partition = FetchPartition {
        partition: index,
        current_leader_epoch: epoch,
        fetch_offset: offset,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        partition_max_bytes: 64 << 10,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic: TOPIC.into(), partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest {
        replica_id: -1,
        max_wait_ms: wait_ms,
        min_bytes: 1,
        max_bytes: 1 << 20,
        session_epoch: -1,
        rack_id: rack.into(),
        topics: vec![topic],
        ..FetchRequest::default()
    };
    let response = client.call(FETCH_VERSION, &request).await?;
    let partition = response.responses.first().and_then(|topic| topic.partitions.first());
    let Some(partition) = partition.filter(|_| response.error_code == 0) else {
        return Err(FetchError::Retry);
    };
    match ErrorCode::from_code(partition.error_code) {
        Some(ErrorCode::None) => {}
        Some(ErrorCode::OffsetOutOfRange) => return Err(FetchError::OutOfRange),
        _ => return Err(FetchError::Retry),
    }
    let bytes = partition.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
    let (records, next) = parse(bytes, offset, compacted).map_err(FetchError::Invalid)?;
    let preferred_replica = Some(partition.preferred_read_replica).filter(|id| *id >= 0);
    Ok(FetchResult { records, next, high_watermark: partition.high_watermark, preferred_replica })
}

/// Decodes the records from `offset` on, and returns the next offset. The batches must be complete, intact and, unless the topic is
/// compacted, consecutive.
pub(super) fn parse(bytes: Bytes, offset: i64, compacted: bool) -> Result<(Vec<(i64, Value)>, i64), String> {
    let mut records = Vec::new();
    let mut next = None;
    for batch in Batches::new(bytes) {
        let batch = batch.map_err(|error| format!("invalid batch in a fetch at offset {offset}: {error}"))?;
        let (first, last) = (batch.header().base_offset.0, batch.header().last_offset().0);
        if !batch.crc_matches() {
            return Err(format!("wrong CRC of the batch at offset {first}"));
        }
        let has_gap = next.map_or(first > offset, |next| first > next);
        if has_gap && !compacted || next.map_or(last < offset, |next| first < next) {
            return Err(format!(
                "a fetch at offset {offset} returned the batch {first} to {last} where {next:?} was next"
            ));
        }
        next = Some(last + 1);
        for record in batch.records(RECORDS_BYTES_MAX).map_err(|error| error.to_string())? {
            let record = record.map_err(|error| error.to_string())?;
            let header = record.headers.first().and_then(|header| header.value.as_ref()); // of a tombstone
            let value = record.value.as_ref().or(header).and_then(|bytes| Value::of(bytes));
            let value = value.ok_or_else(|| {
                format!("the record at offset {} was not sent by a producer", record.offset)
            })?;
            if record.offset.0 >= offset {
                records.push((record.offset.0, value));
            }
        }
    }
    Ok((records, next.unwrap_or(offset)))
}
