//! The registry's access to this broker: metadata, ACLs, and the log of `_schemas-0`.

use crate::{group::confirm_leadership, state::Broker};
use klamm_audit::AuditLog;
use klamm_auth::session::Client;
use klamm_client::{ClientError, Connection};
use klamm_coordinator_runtime::{CoordinatorLog, outcome_of};
use klamm_metadata::{
    Topic,
    decide::{
        RestoreRequest, SCHEMAS, keeps_schemas, lineage,
        standby::{Mirror, Stage},
    },
};
use klamm_partition::Partition;
use klamm_protocol::ErrorCode;
use klamm_records::Batch;
use klamm_registry_server::{Host, Leader, LogChunk, Position};
use klamm_security::acl::{self, Operation, Resource};
use klamm_storage::{Limit, read_slice};
use klamm_types::{
    BrokerId, Bytes, CutTopic, FileSlice, LeaderEpoch, Offset, PartitionIndex, TopicIdPartition,
};
use klamm_world::BoxFuture;
use std::sync::Arc;

const PARTITION: PartitionIndex = PartitionIndex(0);

const READ_BYTES: u32 = 1 << 20;

impl Host for Broker {
    fn id(&self) -> BrokerId {
        self.node.id
    }

    fn cluster_id(&self) -> &str {
        &self.node.cluster_id
    }

    fn leader(&self) -> Option<Leader> {
        leader_of(self.metadata.image().topic(SCHEMAS)?)
    }

    fn leaders_of_cuts(&self) -> Vec<(u64, Leader)> {
        let image = self.metadata.image();
        let saved = image.topics().filter_map(|topic| {
            let cut = CutTopic::parse(&topic.name).filter(|cut| cut.origin == SCHEMAS)?;
            let is_saving =
                Mirror::of(&image, &topic.name).is_some_and(|mirror| mirror.stage == Stage::Saving);
            Some((cut.rejoin, leader_of(topic).filter(|_| !is_saving)?))
        });
        saved.collect()
    }

    fn keeps_records(&self) -> bool {
        let image = self.metadata.image();
        image.topic(SCHEMAS).is_none_or(|topic| keeps_schemas(&self.node.topic_settings(&image, topic)))
    }

    fn restored_ends(&self) -> Vec<Offset> {
        let image = self.metadata.image();
        let forks = lineage(image.config(&klamm_metadata::Resource::topic(SCHEMAS.into()))).forks;

        // The source may have registered its first schema after the restore point.
        if forks.is_empty() && RestoreRequest::began(&image).is_some() {
            return vec![Offset(0)];
        }
        forks.iter().map(|fork| fork.end(PARTITION)).collect()
    }

    fn learn_topic(self: Arc<Self>) -> BoxFuture<'static, bool> {
        self.own_topics.learn_schemas(self)
    }

    fn create_topic(self: Arc<Self>) -> BoxFuture<'static, Result<(), ErrorCode>> {
        self.own_topics.create_internal(self, SCHEMAS)
    }

    fn committed_end(&self, leader: Leader) -> BoxFuture<'_, Result<Offset, ErrorCode>> {
        Box::pin(async move {
            let log = log_of(self, leader);
            let (end, committed) =
                log.ask(|partition| (partition.log().end(), partition.log().high_watermark())).await?;
            if committed < end {
                log.wait_for_commit(self.node.world.clock.now(), end).await?;
            }
            confirm_leadership(self, &log).await.then_some(end).ok_or(ErrorCode::NotLeaderOrFollower)
        })
    }

    fn read(&self, leader: Leader, from: Position) -> BoxFuture<'_, Result<LogChunk, ErrorCode>> {
        Box::pin(async move {
            if from.epoch > leader.epoch {
                return Err(ErrorCode::FencedLeaderEpoch);
            }
            let Some((start, slice)) =
                log_of(self, leader).ask(move |partition| find(partition, from)).await??
            else {
                return Ok(LogChunk::Diverged);
            };
            let bytes = match slice {
                Some(slice) => self.node.world.blocking(move || read_slice(&slice)).await,
                None => Ok(Bytes::new()),
            };
            Ok(LogChunk::Batches { start, bytes: bytes.map_err(|_| ErrorCode::KafkaStorageError)? })
        })
    }

    fn append(&self, leader: Leader, batch: Batch) -> BoxFuture<'_, Result<(), ErrorCode>> {
        let pending = log_of(self, leader).append(batch);
        Box::pin(async move {
            pending.clone().await;
            outcome_of(&pending)
        })
    }

    fn connect(&self, broker: BrokerId) -> BoxFuture<'_, Result<Connection, ClientError>> {
        Box::pin(self.connect_to(broker))
    }

    fn audit(&self) -> &AuditLog {
        &self.audit
    }

    fn permits(&self, client: &Client, operation: Operation, resource: Resource<'_>) -> bool {
        self.authorizer.as_ref().filter(|_| !client.is_member()).is_none_or(|authorizer| {
            let client = acl::Client { principal: &client.principal, host: &client.host };
            authorizer
                .authorize(self.metadata.image().security().acls(), client, operation, resource)
                .is_allowed
        })
    }
}

impl Broker {
    /// Also true on a separate controller with the setting, which serves no registry itself.
    pub(crate) fn has_registry(&self) -> bool {
        self.node.settings.read(klamm_settings::keys::KLAMM_REGISTRY_LISTENER).is_some()
    }
}

fn leader_of(topic: &Topic) -> Option<Leader> {
    let partition = topic.partition(PARTITION)?;
    Some(Leader { topic: topic.id, id: partition.leader, epoch: partition.leader_epoch })
}

fn log_of(broker: &Broker, leader: Leader) -> CoordinatorLog {
    let id = TopicIdPartition { topic: leader.topic, partition: PARTITION };
    CoordinatorLog { shard: broker.shards.get(broker.shards.index_of(id)).clone(), id, epoch: leader.epoch }
}

/// Finds the committed batches after a reader's position, and their start. Returns `None` if the reader has diverged.
fn find(partition: &mut Partition, from: Position) -> Result<Option<(Offset, Option<FileSlice>)>, ErrorCode> {
    let start = partition.log().start().max(from.next);
    let (epoch, end) = partition.end_of_epoch(from.epoch);
    if from.epoch != LeaderEpoch::NONE
        && from.next > partition.log().start()
        && (epoch != from.epoch || end < from.next)
    {
        return Ok(None);
    }
    if start >= partition.log().high_watermark() {
        return Ok(Some((start, None)));
    }
    let read = partition.log_mut().read(start, Limit::HighWatermark, READ_BYTES, true);
    let read = read.inspect_err(|_| partition.suspect(start)).map_err(|_| ErrorCode::KafkaStorageError)?;
    Ok(Some((start, read.records)))
}
