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
use klamm_records::{Batch, ValidatedBatch};
use klamm_settings::keys;
use klamm_share::{DeadLetterSource, DeadLetters};
use klamm_storage::{Limit, Origin, ReadError, read_slice};
use klamm_types::{Backoff, BrokerId, Bytes, LeaderEpoch, Offset, PartitionIndex, Str, TopicIdPartition};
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
}

pub(super) async fn copy_all(broker: &Arc<dyn Host>, share: &LedShare) {
    let (mut retries, mut reported) = (RETRIES, None);
    loop {
        let Ok(Some(Some(letters))) = share.change(|partition, _| partition.dead_letters()) else {
            share.to_copy.notified().await;
            continue;
        };
        // boxed, so that the tasks of groups without dead letters stay small
        match Box::pin(copy(broker, share, &letters)).await {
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
async fn copy(broker: &Arc<dyn Host>, share: &LedShare, letters: &DeadLetters) -> Result<Offset, Refused> {
    let settings = share.group.settings.read().clone();
    let Some(name) = settings.dead_letter_topic else { return Ok(letters.offsets.end) };
    let target = target(broker, name, share.local.id).await?;
    let log = match settings.dead_letter_copies_record {
        true => read(&**broker, share, letters.offsets.start).await.map_err(refusal)?,
        false => Bytes::new(),
    };
    let topic = broker.image().topic_by_id(share.local.id.topic).map(|topic| topic.name.clone());
    let source = DeadLetterSource {
        group: share.group.id.clone(),
        topic: topic.ok_or_else(|| refusal(ErrorCode::UnknownTopicId))?,
        partition: share.local.id.partition,
    };
    let (now, all, bytes_max) = (broker.world().clock.now().wall, letters.clone(), target.bytes_max);
    let batch = broker.world().blocking(move || source.batch(now, &all, log, bytes_max)).await;
    let records = batch.header().record_count;
    produce(&**broker, &target, batch).await.map_err(refusal)?;
    share.counters.dead_letters.inc_by(records.unsigned_abs().into());
    Ok(letters.offsets.start.plus(records.into()))
}

async fn target(broker: &Arc<dyn Host>, name: Str, source: TopicIdPartition) -> Result<Target, Refused> {
    let refuse =
        |problem: &str| Refused::new(ErrorCode::InvalidConfig, format!("the topic {name} {problem}"));
    let settings = broker.settings();
    let prefix = settings.read(keys::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    if !name.starts_with(&*prefix) || name.starts_with("__") {
        return Err(refuse("does not begin with errors.deadletterqueue.topic.name.prefix"));
    }
    let is_missing = broker.image().topic(&name).is_none();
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
        name: name.clone(),
    })
}

/// The batch with an offset. Nothing if the log does not have it any more.
async fn read(broker: &dyn Host, share: &LedShare, offset: Offset) -> Result<Bytes, ErrorCode> {
    let (id, epoch) = (share.local.id, share.epoch);
    let read = broker.shards().get(share.local.shard).ask(move |shard| {
        let leader = shard.leader(id, epoch)?;
        match leader.log_mut().read(offset, Limit::End, 1, true) {
            Ok(read) => Ok((read.records, None)),
            Err(ReadError::OutOfRange { .. }) => Ok((None, leader.archived())),
            Err(_) => Err(ErrorCode::KafkaStorageError),
        }
    });
    let slice = match read.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))? {
        (Some(slice), _) => slice,
        (None, Some(range)) if range.offsets.contains(&offset) => {
            let found = broker.read_archived(&range, offset, 1, 0).await?;
            return found.records.into_iter().next().ok_or(ErrorCode::KafkaStorageError);
        }
        (None, _) => return Ok(Bytes::new()),
    };
    broker.world().blocking(move || read_slice(&slice)).await.map_err(|_| ErrorCode::KafkaStorageError)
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
            cut_off: broker.session_has_expired(now),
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
