//! Copies rejected and exhausted records to the dead-letter topic of their group (KIP-1191). A record is archived only
//! after that topic has it. So it may be copied twice, and a topic that cannot be written holds the start offset.

use super::{LedShare, state::refusal};
use crate::Host;
use klamm_metadata::decide::NewTopic;
use klamm_partition::{PendingProduce, ProduceItem, ProduceWork};
use klamm_protocol::{
    ErrorCode, ProduceRequest, Refused,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::{Batch, Compression, ValidatedBatch};
use klamm_settings::keys;
use klamm_share::{DeadLetterBatch, DeadLetterWriter, DeadLetters, LogExcerpt};
use klamm_storage::{Limit, Origin, ReadError, read_slice};
use klamm_types::{Backoff, BrokerId, LeaderEpoch, Offset, PartitionIndex, Str, TopicIdPartition};
use std::{sync::Arc, time::Duration};

/// The setting with which a topic consents. Without it, a client that may change the settings of a group could write
/// to topics for which it has no permission.
const CONSENT: &str = "errors.deadletterqueue.group.enable";

const PRODUCE_MAX: Duration = Duration::from_secs(30);
const RETRIES: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
/// The time between two errors in the log about the same failure.
const REPORT_INTERVAL: Duration = Duration::from_secs(300);

/// A partition of a dead-letter topic.
struct Target {
    name: Str,
    id: TopicIdPartition,
    leader: BrokerId,
    bytes_max: usize,
    /// `None` if the topic keeps that of its producers.
    compression: Option<Compression>,
}

pub(super) async fn copy_all(broker: &Arc<dyn Host>, share: &LedShare) {
    let (mut retries, mut reported) = (RETRIES, None);
    loop {
        let Ok(Some(Some(letters))) = share.change(|partition, _| partition.dead_letters()) else {
            share.to_copy.notified().await;
            continue;
        };
        let settings = share.group.settings.read().clone();
        let Some(name) = settings.dead_letter_topic else {
            let _ = share.change(|partition, _| partition.discard_letters(&letters));
            continue;
        };

        // boxed, so that the tasks of groups without dead letters stay small
        match Box::pin(copy(broker, share, &letters, name, settings.dead_letter_copies_record)).await {
            Ok(end) => {
                let _ = share.change(|partition, _| partition.archive(letters.offsets.start..end));
                (retries, reported) = (RETRIES, None);
            }
            Err(error) => {
                share.counters.dead_letter_failures.inc();
                let (now, pause) = (broker.now(), retries.next_pause());
                let is_lasting = retries.clone().next_pause() == pause;
                if is_lasting && reported.is_none_or(|at| now.since(at) >= REPORT_INTERVAL) {
                    tracing::error!(
                        target: "klamm_server::share::dead_letters",
                        key = %share.key, %error, "records wait for the dead-letter topic of their group"
                    );
                    reported = Some(now);
                }
                broker.world().sleep(pause).await;
            }
        }
    }
}

/// Copies the first letters, and returns the offset after them.
async fn copy(
    broker: &Arc<dyn Host>,
    share: &LedShare,
    letters: &DeadLetters,
    name: Str,
    copies: bool,
) -> Result<Offset, Refused> {
    let target = target(broker, name, share.local.id).await?;
    let log = read(&**broker, share, letters.offsets.start).await.map_err(refusal)?;

    let topic = broker.image().topic_by_id(share.local.id.topic).map(|topic| topic.name.clone());
    let writer = DeadLetterWriter {
        group: share.group.id.clone(),
        topic: topic.ok_or_else(|| refusal(ErrorCode::UnknownTopicId))?,
        partition: share.local.id.partition,
        letters: letters.clone(),
        now: broker.world().clock.now().wall,
        copies,
        bytes_max: target.bytes_max,
        compression: target.compression,
    };
    let DeadLetterBatch { batch, end, incomplete } =
        broker.world().blocking(move || writer.next_batch(&log)).await;

    if let Some(batch) = batch {
        let records = batch.header().record_count;
        produce(&**broker, &target, batch).await.map_err(refusal)?;
        share.counters.dead_letters.inc_by(records.unsigned_abs().into());
        share.counters.incomplete_dead_letters.inc_by(incomplete);
    }
    Ok(end)
}

async fn target(broker: &Arc<dyn Host>, name: Str, source: TopicIdPartition) -> Result<Target, Refused> {
    let refuse =
        |problem: &str| Refused::new(ErrorCode::InvalidConfig, format!("the topic {name} {problem}"));
    let image = broker.image();
    let settings = image.layers(broker.id(), broker.settings().values());
    let prefix = settings.read(keys::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    if !name.starts_with(&*prefix) || name.starts_with("__") {
        return Err(refuse("does not begin with errors.deadletterqueue.topic.name.prefix"));
    }
    let is_missing = image.topic(&name).is_none();
    if is_missing && settings.read(keys::ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE) {
        let configs = vec![(CONSENT.into(), Some("true".into()))];
        let new = NewTopic {
            name: name.clone(),
            partitions: -1,
            replication_factor: -1,
            configs,
            ..NewTopic::default()
        };
        Arc::clone(broker).create_topic(new).await?;
    }
    let image = broker.image();
    let topic = image.topic(&name).ok_or_else(|| refuse("does not exist"))?;
    let own = broker.topic_settings(&image, topic);
    if !own.takes_dead_letters {
        return Err(refuse(&format!("does not have {CONSENT}=true")));
    }
    if own.compact || topic.id == source.topic {
        return Err(refuse("is compacted, or is the topic of the records"));
    }
    let partition =
        PartitionIndex(source.partition.0 % i32::try_from(topic.partitions.len()).unwrap_or(1).max(1));
    Ok(Target {
        id: TopicIdPartition { topic: topic.id, partition },
        leader: topic.partition(partition).map_or(BrokerId::NONE, |partition| partition.leader),
        bytes_max: own.max_message_bytes.min(own.segment_bytes).unsigned_abs() as usize,
        compression: match &*own.compression_type {
            "uncompressed" => Some(Compression::None),
            other => Compression::ALL.into_iter().find(|compression| compression.name() == other),
        },
        name: name.clone(),
    })
}

/// Reads the batch with an offset, from the disk or from the bucket.
async fn read(broker: &dyn Host, share: &LedShare, offset: Offset) -> Result<LogExcerpt, ErrorCode> {
    let (id, epoch) = (share.local.id, share.epoch);
    let read = broker.shards().get(share.local.shard).ask(move |shard| {
        let leader = shard.leader(id, epoch)?;
        let read = leader.log_mut().read(offset, Limit::End, 1, true).map(|read| read.records);
        Ok((read, leader.archived(), leader.log().earliest()))
    });
    let (read, archived, log_start) = read.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))?;

    let batch = match (read, archived.filter(|range| range.offsets.contains(&offset))) {
        (Ok(Some(slice)), _) => broker.world().blocking(move || read_slice(&slice)).await.ok(),
        (Ok(None), _) => return Ok(LogExcerpt::Compacted),
        (Err(ReadError::OutOfRange { .. }), Some(range)) => {
            broker.read_archived(&range, offset, 1, 0).await?.records.into_iter().next()
        }
        (Err(ReadError::OutOfRange { .. }), None) => return Ok(LogExcerpt::DeletedBefore(log_start)),
        (Err(_), _) => None,
    };
    batch.map(LogExcerpt::Batch).ok_or(ErrorCode::KafkaStorageError)
}

/// Appends with `acks=all`.
async fn produce(broker: &dyn Host, target: &Target, batch: Batch) -> Result<(), ErrorCode> {
    let (TopicIdPartition { topic, partition }, now) = (target.id, broker.now());
    if target.leader == broker.id() {
        let local = broker.led_partition(target.id)?;
        let (pending, batch) = (PendingProduce::new(1), ValidatedBatch::own(batch));
        broker.shards().get(local.shard).append(ProduceWork {
            items: vec![ProduceItem {
                slot: 0,
                partition: local.id,
                epoch: LeaderEpoch::NONE,
                batch,
                guard: None,
            }],
            origin: Origin::Client,
            wait_for_all: true,
            cut_off: !broker.has_lease(now),
            pending: pending.clone(),
            reservation: None,
        });
        pending.clone().await;
        let mut outcomes = pending.outcomes_or(ErrorCode::RequestTimedOut).into_iter();
        return outcomes.try_for_each(|outcome| outcome.map(drop).map_err(|error| error.code));
    }
    let data = PartitionProduceData { index: partition.0, records: Some(batch.bytes().clone().into()) };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: PRODUCE_MAX.as_millis() as i32,
        topic_data: vec![TopicProduceData {
            name: target.name.clone(),
            topic_id: topic.0,
            partition_data: vec![data],
        }],
    };
    let deadline = now.plus(2 * broker.stretch(PRODUCE_MAX));
    let response = broker.produce_at(target.leader, &request, deadline).await;
    let response = response.map_err(|_| ErrorCode::NetworkException)?;
    let result = response.responses.first().and_then(|topic| topic.partition_responses.first());
    match result.and_then(|result| ErrorCode::from_code(result.error_code)) {
        Some(ErrorCode::None) => Ok(()),
        code => Err(code.unwrap_or(ErrorCode::UnknownServerError)),
    }
}
