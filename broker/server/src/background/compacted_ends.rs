//! Replicas ask each other how far they have compacted their logs (ADR 63).

use crate::state::{Broker, Peer, RequiredRole};
use klamm_log::ReplicaProgress;
use klamm_metadata::{Image, Partition};
use klamm_partition::{BackupEnd, CompactedLog, Shard};
use klamm_private::{CompactedEnd, Failure};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Offset, TopicIdPartition};
use std::{collections::BTreeMap, time::Duration};

/// Compaction goes on without the answer after this time.
const ANSWER_MAX: Duration = Duration::from_secs(5);

enum Answer {
    Reported(BTreeMap<TopicIdPartition, CompactedEnd>),
    /// The broker does not know the question.
    Unsupported,
}

/// The answers of the brokers that have given one.
pub(super) struct CompactedEnds(BTreeMap<BrokerId, Answer>);

impl CompactedEnds {
    /// Asks the other replicas of these partitions, with one request for each broker.
    pub(super) async fn ask(broker: &Broker, logs: &[TopicIdPartition]) -> Self {
        let image = broker.metadata.image();
        let mut questions = BTreeMap::<BrokerId, Vec<TopicIdPartition>>::new();
        for id in logs {
            for replica in partition_of(&image, *id).iter().flat_map(|partition| &partition.replicas) {
                if *replica != broker.node.id && image.broker(*replica).is_some_and(|one| !one.fenced) {
                    questions.entry(*replica).or_default().push(*id);
                }
            }
        }

        let asked = questions.into_iter().map(|(peer, ids)| ask_broker(broker, peer, ids));
        Self(futures::future::join_all(asked).await.into_iter().flatten().collect())
    }

    /// `partition` must be from an image that was read after the answers had arrived.
    pub(super) fn progress(
        &self,
        replica: BrokerId,
        id: TopicIdPartition,
        partition: &Partition,
    ) -> ReplicaProgress {
        match self.0.get(&replica) {
            Some(Answer::Reported(ends)) => match ends.get(&id) {
                // with later metadata, it may have served a new replica that this broker has not asked
                Some(end) if end.partition_epoch <= partition.partition_epoch => {
                    ReplicaProgress::Compacted(end.offset)
                }
                _ => ReplicaProgress::Unknown,
            },
            Some(Answer::Unsupported) if partition.isr.contains(&replica) => ReplicaProgress::InSync,
            _ => ReplicaProgress::Unknown,
        }
    }

    /// The end of the backup according to the present leader, which may be this broker. An earlier leader does not know
    /// whether its successor uploads the log again.
    pub(super) fn backup_end(&self, own: &CompactedLog, partition: &Partition) -> Option<Offset> {
        let reported = match self.0.get(&partition.leader) {
            Some(Answer::Reported(ends)) => {
                ends.get(&own.id)?.backup.map(|(offset, epoch)| BackupEnd { offset, epoch })
            }
            Some(Answer::Unsupported) | None => own.backup_end,
        };

        reported.filter(|end| end.epoch == partition.leader_epoch).map(|end| end.offset)
    }
}

async fn ask_broker(
    broker: &Broker,
    peer: BrokerId,
    ids: Vec<TopicIdPartition>,
) -> Option<(BrokerId, Answer)> {
    let request = klamm_private::CompactedEnds(ids);
    match Peer::Broker(peer).call(broker, &request, broker.node.now().plus(ANSWER_MAX)).await? {
        Ok(ends) => Some((peer, Answer::Reported(ends.into_iter().map(|end| (end.id, end)).collect()))),
        Err(Failure::Malformed) => None,
        // A broker refuses only if it takes the request for a setting. Then only the ISR speaks for this replica, and
        // without a session the known one may be old.
        Err(Failure::Unsupported | Failure::Refused(..)) => {
            (!broker.session.has_expired(broker.node.now())).then_some((peer, Answer::Unsupported))
        }
    }
}

pub async fn answer(broker: &Broker, ids: &[TopicIdPartition]) -> Vec<CompactedEnd> {
    let local =
        ids.iter().map(|id| (broker.partition_by_id(id.topic.0, id.partition, RequiredRole::Replica), ()));
    let local: Vec<_> = local.collect();
    let ends = broker.shards.run_on_partitions(local, read_compacted_end).await;

    let image = broker.metadata.image();
    let known = ends.into_iter().flatten().filter_map(|(id, offset, backup)| {
        let partition = partition_of(&image, id)?;
        let backup =
            backup.filter(|end| end.epoch == partition.leader_epoch).map(|end| (end.offset, end.epoch));
        Some(CompactedEnd { id, offset, partition_epoch: partition.partition_epoch, backup })
    });
    known.collect()
}

fn read_compacted_end(
    shard: &mut Shard,
    id: TopicIdPartition,
    (): (),
) -> Result<(TopicIdPartition, Offset, Option<BackupEnd>), ErrorCode> {
    let (end, backup) = shard.compacted_end(id).ok_or(ErrorCode::KafkaStorageError)?;
    Ok((id, end, backup))
}

pub(super) fn partition_of(image: &Image, id: TopicIdPartition) -> Option<&Partition> {
    Some(image.topic_by_id(id.topic)?.partition(id.partition)?)
}
