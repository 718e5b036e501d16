//! Produce: validates the batches and passes them to the log threads. The response is sent when the condition of `acks`
//! is met. An idle log thread lends its partitions to the connection's task, which then appends by itself.

use super::{
    produce_activity::ProduceActivity,
    produce_checks::{Submission, UncheckedBatch},
    produce_connection::TopicRules,
    produce_forward::KeptBatches,
    produce_trace::ProduceTrace,
    produce_transaction::{ProduceTransaction, error_for_version},
};
use crate::{
    api::call::{Call, answer, body},
    state::RequiredRole,
};
use klamm_metadata::{Image, decide::is_closed};
use klamm_monitor::metrics::kafka_names::count_produce_error;
use klamm_net::{Answer, PendingAnswer, Reservation};
use klamm_partition::{AppendInfo, LocalPartition, PendingProduce, ProduceError, ProduceResult};
use klamm_protocol::{
    ErrorCode, ProduceRequest, ProduceResponse, RequestFrame,
    produce_request::{PartitionProduceData, TopicProduceData},
    produce_response::{
        BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
        TopicProduceResponse,
    },
};
use klamm_records::ValidatedBatch;
use klamm_security::acl::Operation;
use klamm_types::{Offset, PartitionIndex, TopicId};
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// The first version with zstd compression (KIP-110).
const ZSTD_FROM: i16 = 7;

/// The first version with topic ids (KIP-516).
const TOPIC_IDS_FROM: i16 = 13;

/// The first version whose response names the new leader to a client with old metadata (KIP-951).
const LEADER_FROM: i16 = 10;

/// Kafka ignores the timeout of `acks=1`, so a client may send one that is too short for a leader without a lease.
const GATE_WAIT_MIN: Duration = Duration::from_secs(5);

/// The requests of one connection are appended in the order of these calls.
pub fn start(call: Call, frame: &RequestFrame, reservation: Reservation) -> PendingAnswer {
    let mut request: ProduceRequest = match body(frame) {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    let mut trace = ProduceTrace::start(&call, &request);
    let mut activity = ProduceActivity::start(&call);
    let validated_at = call.broker.metadata.peek().position;
    let reservation = Arc::new(reservation);
    let kept = KeptBatches::of(&call, &request, &reservation);
    let pending = submit(&call, &request, reservation, trace.as_deref_mut(), &mut activity);
    // the batches are passed on, and the waiting request must not keep their memory
    for topic in &mut request.topic_data {
        topic.name = topic.name.detached();
        topic.partition_data.iter_mut().for_each(|data| data.records = None);
    }
    Box::pin(async move {
        // As in Kafka, the timeout applies only to the wait for followers. A producer that got it for a batch in the log would write the batch
        // twice.
        let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
        let timeout = if request.acks == -1 { timeout } else { timeout.max(GATE_WAIT_MIN) };
        pending.wait(&call.broker.node.world, timeout).await;
        let outcomes = pending.outcomes_or(ErrorCode::RequestTimedOut).into_iter();
        let mut outcomes: Vec<_> =
            outcomes.map(|one| one.map_err(|error| error_for_version(error, call.version))).collect();
        if let Some(kept) = kept {
            Box::pin(kept.forward(&call, &pending, &mut outcomes)).await;
        }

        let image = call.broker.metadata.peek();
        if image.position != validated_at {
            refuse_closed(&image, &request, &mut outcomes);
        }

        for (slot, ((topic, _), outcome)) in partitions(&request).zip(&outcomes).enumerate() {
            if let Err(error) = outcome {
                activity.record_error(&call, slot, topic, error);
                count_produce_error(&*call.broker, topic, error.code);
            }
            call.broker.node.metrics.produce_results.count(outcome.as_ref().err().map(|error| error.code));
        }
        activity.finish(&call, &outcomes);
        if !call.connection.produces.waits_for_bucket() {
            let now = call.broker.node.now();
            call.broker.node.metrics.produce_latency.record(now, now.since(call.arrived));
        }
        if let Some(trace) = trace {
            trace.finish(&call, &outcomes);
        }
        let reply = match request.acks {
            0 => end_without_response(&call, outcomes),
            _ => answer::<ProduceRequest>(&call, respond(&call, &request, &pending, outcomes)),
        };
        if matches!(reply, Answer::Throttled(..)) {
            activity.record_throttled(&call);
        }
        reply
    })
}

/// Requests with acks=0 have no response. A closed connection makes the client refresh its metadata, as with Kafka.
fn end_without_response(call: &Call, outcomes: Vec<ProduceResult>) -> Answer {
    match outcomes.into_iter().find_map(Result::err) {
        None => match call.delay_without_response() {
            pause if pause.is_zero() => Answer::Nothing,
            pause => Answer::Throttled(Box::new(Answer::Nothing), pause),
        },
        Some(error) => Answer::Close(format!("a produce request with acks=0 failed: {:?}", error.code)),
    }
}

/// Validates every batch and passes it to its log thread.
fn submit(
    call: &Call,
    request: &ProduceRequest,
    reservation: Arc<Reservation>,
    mut trace: Option<&mut ProduceTrace>,
    activity: &mut ProduceActivity,
) -> PendingProduce {
    let timeline = trace.as_ref().map(|trace| Arc::clone(&trace.timeline));
    let count = partitions(request).count();
    let pending = PendingProduce::new(count).with_timeline(timeline);
    let mut batches = VecDeque::with_capacity(count);
    let transaction = match ProduceTransaction::of(call, request) {
        Ok(transaction) => transaction,
        Err(code) => {
            (0..count).for_each(|slot| pending.complete(slot, Err(code.into())));
            return pending;
        }
    };
    for (slot, (topic, data)) in partitions(request).enumerate() {
        match validate(call, request, topic, data) {
            Ok((local, batch, rules)) => {
                if let Some(trace) = &mut trace {
                    trace.add(slot, local.id, batch.batch());
                }
                activity.add(call, request.acks, slot, local.id.topic, batch.batch(), &rules);
                batches.push_back(UncheckedBatch { slot, local, batch, rules, guard: None });
            }
            Err(error) => {
                activity.add_refused(slot, data);
                pending.refuse(slot, error);
            }
        }
    }
    let wait_for_all = request.acks == -1;
    Submission { batches, transaction, wait_for_all, pending: pending.clone(), reservation }
        .start(call.broker.shared(), &call.connection.produces);
    pending
}

fn partitions(request: &ProduceRequest) -> impl Iterator<Item = (&TopicProduceData, &PartitionProduceData)> {
    request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |data| (topic, data)))
}

fn validate(
    call: &Call,
    request: &ProduceRequest,
    topic: &TopicProduceData,
    data: &PartitionProduceData,
) -> Result<(LocalPartition, ValidatedBatch, TopicRules), ProduceError> {
    let refused = |code, message: &str| {
        Err(ProduceError { code, message: Some(message.to_owned()), records: Vec::new() })
    };
    let index = PartitionIndex(data.index);
    let local = if call.version >= TOPIC_IDS_FROM {
        call.check_topic_id(Operation::Write, topic.topic_id)?;
        call.broker.partition_by_id(topic.topic_id, index, RequiredRole::Leader)
    } else {
        call.check_topic(Operation::Write, &topic.name)?;
        call.broker.partition_by_name(&topic.name, index, RequiredRole::Leader)
    }?;
    // Kafka, too, first looks for the partition.
    if !(-1..=1).contains(&request.acks) {
        return Err(ErrorCode::InvalidRequiredAcks.into());
    }
    if local.internal {
        return refused(ErrorCode::InvalidTopicException, "clients cannot write to internal topics");
    }
    let records = data.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
    let batch =
        ValidatedBatch::from_client(&records, call.version >= ZSTD_FROM).map_err(ProduceError::from)?;
    if batch.batch().header().attributes.is_transactional() && request.transactional_id.is_none() {
        const WITHOUT_ID: &str = "a request with a transactional batch needs a transactional id";
        return refused(ErrorCode::TransactionalIdAuthorizationFailed, WITHOUT_ID);
    }
    let rules = call
        .connection
        .produces
        .rules(&call.broker, local.id.topic, call.client.principal.name())
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if rules.is_closed {
        return refused(ErrorCode::NotLeaderOrFollower, "the topic is being deleted");
    }
    Ok((local, batch, rules))
}

/// The last restore point of a topic may lack a batch that was still on its way when the topic was closed.
fn refuse_closed(image: &Image, request: &ProduceRequest, outcomes: &mut [ProduceResult]) {
    for ((topic, _), outcome) in partitions(request).zip(outcomes) {
        let found = image.topic(&topic.name).or_else(|| image.topic_by_id(TopicId(topic.topic_id)));
        if outcome.is_ok() && found.is_some_and(|found| is_closed(image, found)) {
            *outcome = Err(ErrorCode::NotLeaderOrFollower.into());
        }
    }
}

fn respond(
    call: &Call,
    request: &ProduceRequest,
    pending: &PendingProduce,
    outcomes: Vec<ProduceResult>,
) -> ProduceResponse {
    let mut outcomes = outcomes.into_iter().enumerate();
    let mut names_leader = false;
    let mut topic_response = |topic: &TopicProduceData| {
        let partitions = topic.partition_data.iter().zip(outcomes.by_ref()).map(|(data, (slot, outcome))| {
            // Only a broker that forwards batches has a use for it.
            let is_unappended = outcome.is_err() && call.connection.is_klamm() && pending.is_unappended(slot);
            let response = PartitionProduceResponse {
                is_unappended,
                ..partition_response(call, topic, data.index, outcome)
            };
            names_leader |= response.current_leader.leader_id >= 0;
            response
        });
        TopicProduceResponse {
            partition_responses: partitions.collect(),
            name: topic.name.clone(),
            topic_id: topic.topic_id,
        }
    };
    let responses = request.topic_data.iter().map(&mut topic_response).collect();
    let node_endpoints =
        if names_leader { call.broker.metadata.broker_addresses(&call.peer.listener) } else { Vec::new() };
    let endpoint = |node: crate::state::metadata_view::BrokerAddress| NodeEndpoint {
        node_id: node.id.0,
        host: node.host,
        port: node.port,
        rack: node.rack,
    };
    ProduceResponse {
        responses,
        node_endpoints: node_endpoints.into_iter().map(endpoint).collect(),
        ..Default::default()
    }
}

fn partition_response(
    call: &Call,
    topic: &TopicProduceData,
    index: i32,
    outcome: ProduceResult,
) -> PartitionProduceResponse {
    let blank = PartitionProduceResponse { index, ..Default::default() };
    let error = match outcome {
        Ok(AppendInfo { base_offset, append_time, log_start, .. }) => {
            return PartitionProduceResponse {
                base_offset: base_offset.0,
                log_append_time_ms: append_time.0,
                log_start_offset: log_start.0,
                ..blank
            };
        }
        Err(error) => error,
    };
    let stale = matches!(error.code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch)
        && call.version >= LEADER_FROM;
    let leader = stale
        .then(|| call.broker.metadata.leader_of(topic.topic_id, &topic.name, PartitionIndex(index)))
        .flatten();
    let current_leader = leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
        leader_id: leader.0,
        leader_epoch: epoch.0,
    });
    PartitionProduceResponse {
        error_code: error.code.code(),
        record_errors: error.records.into_iter().map(record_error).collect(),
        error_message: error.message.map(Into::into),
        base_offset: Offset::NONE.0,
        log_append_time_ms: -1,
        log_start_offset: Offset::NONE.0,
        current_leader,
        ..blank
    }
}

fn record_error((index, message): (usize, Option<String>)) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage {
        batch_index: i32::try_from(index).unwrap_or(i32::MAX),
        batch_index_error_message: message.map(Into::into),
    }
}
