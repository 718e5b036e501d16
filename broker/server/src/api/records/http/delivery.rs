//! Brings batches to their leaders, and retries them as an idempotent producer does.
//!
//! 1. Each batch takes a producer id that no other request uses in its partition. So only one batch of that id is in
//!    flight there, and the leader recognises its repetition, also a new leader.
//! 2. All attempts send the same bytes, until a leader acknowledges or finally refuses them, or the time is over.
//! 3. After a success the id is returned with the next sequence number. After a failure the log may have the batch, and
//!    would take another one with its numbers for a repetition. So the id is returned with a new epoch, which also
//!    fences an attempt that is still on its way. The id of an abandoned request is not returned.

use super::{
    HttpProducer,
    transport::{ATTEMPT_MAX, unanswered, unwritten},
};
use futures::future::join_all;
use klamm_protocol::{
    ErrorCode, ProduceRequest, Refused,
    produce_request::{PartitionProduceData, TopicProduceData},
    produce_response::PartitionProduceResponse,
};
use klamm_records::{Batch, Producer};
use klamm_registry_server::produce::{BatchOutcome, Caller, Round, Undelivered};
use klamm_types::{
    Backoff, BrokerId, Mono, Offset, ProducerEpoch, ProducerId, Sequence, TopicId, TopicIdPartition,
};
use std::{collections::BTreeMap, time::Duration};

const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(500));

struct Delivery {
    id: TopicIdPartition,
    producer: Producer,
    batch: Batch,
    /// `None` before the first attempt.
    outcome: Option<BatchOutcome>,
    is_settled: bool,
}

impl HttpProducer {
    pub(super) async fn deliver_round(
        &self,
        caller: &Caller,
        topic: TopicId,
        round: Round,
        deadline: Mono,
    ) -> Vec<BatchOutcome> {
        let (node, count) = (&self.broker.node, round.len());
        let mut deliveries = match self.prepare(topic, round, deadline).await {
            Ok(deliveries) => deliveries,
            Err(code) => {
                return vec![Err(unwritten(Refused::with_detail(code, "There is no producer id."))); count];
            }
        };

        let mut backoff = RETRY_BACKOFF;
        while node.now() < deadline {
            let changed = self.broker.metadata.changed();
            let mut attempts = Vec::new();
            for (leader, batches) in self.group_by_leader(&mut deliveries) {
                attempts.push(self.attempt(caller, leader, batches, deadline));
            }
            join_all(attempts).await;

            if deliveries.iter().all(|delivery| delivery.is_settled) {
                break;
            }
            let _ = node.world.deadline(node.now().plus(backoff.next_pause()), changed).await;
        }

        let (mut idle, now) = (self.producers.lock(), node.now());
        let mut outcomes = Vec::with_capacity(count);
        for delivery in deliveries {
            idle.entry(delivery.id, now).extend(delivery.next_producer());
            outcomes.push(
                delivery.outcome.unwrap_or_else(|| Err(unwritten(refused(ErrorCode::RequestTimedOut)))),
            );
        }
        outcomes
    }

    /// Sequence numbers belong to a partition, so all batches that need a new id share one.
    async fn prepare(
        &self,
        topic: TopicId,
        round: Round,
        deadline: Mono,
    ) -> Result<Vec<Delivery>, ErrorCode> {
        let mut deliveries = Vec::with_capacity(round.len());
        let mut new = None;
        for (partition, builder) in round {
            let id = TopicIdPartition { topic, partition };
            let idle = self.producers.lock().entry(id, self.broker.node.now()).pop();
            let producer = match idle.or(new) {
                Some(producer) => producer,
                None => *new.insert(first_of_epoch(self.new_producer_id(deadline).await?, ProducerEpoch(0))),
            };

            let batch = builder.producer(producer).build();
            deliveries.push(Delivery { id, producer, batch, outcome: None, is_settled: false });
        }
        Ok(deliveries)
    }

    async fn new_producer_id(&self, deadline: Mono) -> Result<ProducerId, ErrorCode> {
        let (world, mut backoff) = (&self.broker.node.world, RETRY_BACKOFF);
        let asking = async {
            loop {
                match self.broker.next_producer_id().await {
                    Err(code) if code.is_retriable() => world.sleep(backoff.next_pause()).await,
                    outcome => return outcome,
                }
            }
        };
        world.deadline(deadline, Box::pin(asking)).await.unwrap_or(Err(ErrorCode::RequestTimedOut))
    }

    fn group_by_leader<'a>(
        &self,
        deliveries: &'a mut [Delivery],
    ) -> BTreeMap<BrokerId, Vec<&'a mut Delivery>> {
        let image = self.broker.metadata.image();
        let mut groups: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for delivery in deliveries.iter_mut().filter(|delivery| !delivery.is_settled) {
            match image
                .topic_by_id(delivery.id.topic)
                .and_then(|topic| topic.partition(delivery.id.partition))
            {
                Some(partition) if partition.has_leader() => {
                    groups.entry(partition.leader).or_default().push(delivery)
                }
                Some(_) => delivery.fail(unwritten(refused(ErrorCode::LeaderNotAvailable))),
                None => {
                    delivery
                        .fail(unwritten(Refused::new(ErrorCode::UnknownTopicId, "The topic was deleted.")));
                    delivery.is_settled = true;
                }
            }
        }
        groups
    }

    async fn attempt(
        &self,
        caller: &Caller,
        leader: BrokerId,
        mut batches: Vec<&mut Delivery>,
        deadline: Mono,
    ) {
        let partition_data = Vec::from_iter(batches.iter().map(|one| one.partition_data()));
        let topic_id = batches[0].id.topic.0;
        let timeout = deadline.since(self.broker.node.now()).min(ATTEMPT_MAX);
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: timeout.as_millis() as i32,
            topic_data: vec![TopicProduceData { topic_id, partition_data, ..Default::default() }],
        };

        let response = match self.send(caller, leader, &request, timeout).await {
            Ok(response) => response,
            Err(failure) => return batches.iter_mut().for_each(|delivery| delivery.fail(failure.clone())),
        };
        if let Ok(millis @ 1..) = u64::try_from(response.throttle_time_ms) {
            let end = self.broker.node.now().plus(Duration::from_millis(millis));
            self.with_user(caller, |user| user.paused_until = user.paused_until.max(end));
        }

        // A response has the order of its request.
        let mut results = response.responses.into_iter().flat_map(|topic| topic.partition_responses);
        for delivery in batches {
            match results.next().filter(|result| result.index == delivery.id.partition.0) {
                Some(result) => delivery.receive(result),
                None => delivery.fail(unanswered("its response lacks the partition")),
            }
        }
    }
}

impl Delivery {
    fn partition_data(&self) -> PartitionProduceData {
        PartitionProduceData { index: self.id.partition.0, records: Some(self.batch.bytes().clone().into()) }
    }

    fn receive(&mut self, result: PartitionProduceResponse) {
        let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if code == ErrorCode::None {
            self.outcome = Some(Ok(Offset(result.base_offset)));
            self.is_settled = true;
            return;
        }

        let invalid = result.record_errors.into_iter();
        self.fail(Undelivered {
            cause: Refused::new(code, result.error_message.as_deref().unwrap_or(code.message())),
            invalid_records: invalid
                .filter_map(|one| Some((one.batch_index, one.batch_index_error_message?)))
                .collect(),
            may_be_written: !result.is_unappended
                && (code.is_retriable() || code == ErrorCode::UnknownServerError),
        });
    }

    fn fail(&mut self, mut failure: Undelivered) {
        debug_assert!(!self.is_settled, "a settled batch is not sent again");
        failure.may_be_written |= matches!(&self.outcome, Some(Err(earlier)) if earlier.may_be_written);
        self.is_settled = !failure.cause.code.is_retriable();
        self.outcome = Some(Err(failure));
    }

    /// Returns `None` if the id has no further epoch.
    fn next_producer(&self) -> Option<Producer> {
        let Producer { id, epoch, .. } = self.producer;
        match self.outcome {
            Some(Ok(_)) => {
                Some(Producer { base_sequence: self.batch.header().last_sequence().plus(1), ..self.producer })
            }
            _ => Some(first_of_epoch(id, ProducerEpoch(epoch.0.checked_add(1)?))),
        }
    }
}

fn first_of_epoch(id: ProducerId, epoch: ProducerEpoch) -> Producer {
    Producer { id, epoch, base_sequence: Sequence(0), transactional: false }
}

fn refused(code: ErrorCode) -> Refused {
    Refused::new(code, code.message())
}
