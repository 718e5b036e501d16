//! Forwards batches with `acks=0` that have reached a former leader.
//!
//! Kafka drops them and closes the connection, so that the client refreshes its metadata. kafka-go, whose default is
//! `acks=0`, does that only on a timer, and until then loses every record. It is recognised by not naming its software
//! (KIP-511). Other such clients are disconnected as in Kafka, but only after [`STALE_METADATA_MAX`].
//!
//! No batch is stored twice: this broker has refused it before the append, and sends it again only if the receiver says
//! that it has done the same. The receiver forwards it no further, because it arrives with `acks=1`.
//!
//! A connection awaits its answers in turn, so forwarded batches keep their order. But if this broker leads again, it
//! appends new batches before those that still wait.

use crate::{
    api::call::Call,
    mutants,
    state::{Broker, linger::STALE_METADATA_MAX},
};
use klamm_client::Connection;
use klamm_net::Reservation;
use klamm_partition::{AppendInfo, PendingProduce, ProduceResult};
use klamm_protocol::{
    ErrorCode, OffsetForLeaderEpochRequest, ProduceRequest, Request,
    offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    produce_request::{PartitionProduceData, TopicProduceData},
    produce_response::PartitionProduceResponse,
};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, PartitionIndex, Str, Uuid, Wall};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const FORWARD_MAX: Duration = Duration::from_secs(2);
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(20);

/// The last version of Produce with topic names.
const PRODUCE_VERSION: i16 = 12;

/// The forwarding of one client connection.
#[derive(Default)]
pub struct Routes {
    /// For each partition, the epoch that its leader has confirmed, and the end of the forwarding in that epoch.
    confirmed: BTreeMap<(Str, i32), (LeaderEpoch, Mono)>,
    last_end: Mono,
    /// Not those of `Links`, which may send a request twice.
    connections: BTreeMap<BrokerId, Connection>,
}

/// The batches of a request, kept until it is known whether this broker takes them.
pub(super) struct KeptBatches {
    topics: Vec<TopicProduceData>,
    _reservation: Arc<Reservation>,
}

impl KeptBatches {
    pub(super) fn of(
        call: &Call,
        request: &ProduceRequest,
        reservation: &Arc<Reservation>,
    ) -> Option<Box<Self>> {
        let is_forwarded = request.acks == 0
            && request.transactional_id.is_none()
            && call.connection.software.get().is_none();

        is_forwarded.then(|| {
            Box::new(Self { topics: request.topic_data.clone(), _reservation: Arc::clone(reservation) })
        })
    }

    /// Replaces the outcome of each batch that its leader has taken. The client's permission is checked before the
    /// leadership, and the leader checks everything else.
    pub(super) async fn forward(self, call: &Call, pending: &PendingProduce, outcomes: &mut [ProduceResult]) {
        let broker = &call.broker;
        let mut routes = call.connection.routes.lock().await;
        if call.arrived > routes.last_end {
            routes.connections.clear();
        }

        let deadline = broker.node.now().plus(FORWARD_MAX);
        let batches =
            self.topics.iter().flat_map(|topic| topic.partition_data.iter().map(|data| (&topic.name, data)));
        let batches: Vec<_> = batches.collect();

        for (slot, (topic, data)) in batches.into_iter().enumerate() {
            let has_moved =
                outcomes[slot].as_ref().is_err_and(|error| error.code == ErrorCode::NotLeaderOrFollower);
            if has_moved && pending.is_unappended(slot) {
                let sending = Box::pin(routes.send(broker, topic, data));
                let Ok(Some(appended)) = broker.node.world.deadline(deadline, sending).await else { break };
                outcomes[slot] = Ok(appended);
            }
        }

        if outcomes.iter().any(Result::is_ok) {
            broker.linger.note_write(call.arrived);
        }
    }
}

impl Routes {
    async fn send(
        &mut self,
        broker: &Broker,
        topic: &Str,
        data: &PartitionProduceData,
    ) -> Option<AppendInfo> {
        let topic_data = vec![TopicProduceData {
            name: topic.clone(),
            partition_data: vec![data.clone()],
            ..Default::default()
        }];
        let request = ProduceRequest { acks: 1, topic_data, ..Default::default() };

        loop {
            let leader = self.find_leader(broker, topic, data.index).await?;
            let result = self.produce(broker, leader, &request).await?;
            if result.error_code == 0 {
                return Some(AppendInfo {
                    base_offset: Offset(result.base_offset),
                    append_time: Wall(result.log_append_time_ms),
                    log_start: Offset(result.log_start_offset),
                    newest_timestamp: None,
                });
            }

            let has_moved = result.error_code == ErrorCode::NotLeaderOrFollower.code();
            let gives_up = mutants::ForwardBatchOnce.active() || mutants::ForwardToUnawareLeader.active();
            if !has_moved || !result.is_unappended || gives_up {
                return None;
            }
            broker.node.world.sleep(ASK_AGAIN_AFTER).await;
        }
    }

    async fn produce(
        &mut self,
        broker: &Broker,
        leader: BrokerId,
        request: &ProduceRequest,
    ) -> Option<PartitionProduceResponse> {
        let mut response = self.call(broker, leader, request, PRODUCE_VERSION).await?;
        response.responses.pop()?.partition_responses.pop()
    }

    /// The leader may learn of its election later than this broker, and an older one does not say that it has not
    /// appended a batch. So this waits until it confirms its epoch. It can be this broker again.
    async fn find_leader(&mut self, broker: &Broker, topic: &Str, index: i32) -> Option<BrokerId> {
        let key = (topic.detached(), index);
        loop {
            let (leader, epoch) = broker.metadata.leader_of(Uuid::ZERO, topic, PartitionIndex(index))?;
            if leader.0 < 0 {
                return None;
            }

            if let Some((_, end)) = self.confirmed.get(&key).filter(|(confirmed, _)| *confirmed == epoch) {
                return (broker.node.now() < *end).then_some(leader);
            }

            if mutants::ForwardToUnawareLeader.active()
                || self.leads(broker, leader, &key, epoch).await == Some(true)
            {
                self.last_end = broker.node.now().plus(STALE_METADATA_MAX);
                self.confirmed.insert(key, (epoch, self.last_end));
                return Some(leader);
            }
            broker.node.world.sleep(ASK_AGAIN_AFTER).await;
        }
    }

    async fn leads(
        &mut self,
        broker: &Broker,
        leader: BrokerId,
        (topic, index): &(Str, i32),
        epoch: LeaderEpoch,
    ) -> Option<bool> {
        let partition = OffsetForLeaderPartition {
            partition: *index,
            current_leader_epoch: epoch.0,
            leader_epoch: epoch.0,
        };
        let topics = vec![OffsetForLeaderTopic { topic: topic.clone(), partitions: vec![partition] }];
        let request = OffsetForLeaderEpochRequest { topics, ..Default::default() };

        let response = self.call(broker, leader, &request, i16::MAX).await?;
        Some(response.topics.first()?.partitions.first()?.error_code == 0)
    }

    /// A connection is put back only after its response, so that none is left in the middle of a request.
    async fn call<R: Request>(
        &mut self,
        broker: &Broker,
        leader: BrokerId,
        request: &R,
        max_version: i16,
    ) -> Option<R::Response> {
        let mut connection = match self.connections.remove(&leader) {
            Some(connection) => connection,
            None => broker.connect_to(leader).await.ok()?,
        };
        let response = connection.call_with_max_version(request, max_version, FORWARD_MAX).await.ok()?;
        self.connections.insert(leader, connection);

        Some(response)
    }
}
