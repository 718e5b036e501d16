//! TxnOffsetCommit (KIP-98, KIP-447): commits offsets of a group in a transaction. They apply when it commits.

use super::offset_commit::{commit, refuse_all};
use crate::{
    api::call::Call,
    group::Groups,
    partition_txn::admit,
    state::RequiredRole,
    transaction::{Enlist, Writer},
};
use klamm_group::{Request, Transaction};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_protocol::{
    ErrorCode, OffsetCommitRequest, OffsetCommitResponse, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic},
};
use klamm_security::acl::Operation;
use klamm_types::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// Clients of earlier versions do not retry `COORDINATOR_LOAD_IN_PROGRESS`.
const KNOWS_LOADS_FROM: i16 = 2;
/// The first version with `TRANSACTION_ABORTABLE`.
const ABORTABLE_FROM: i16 = 4;
/// The first version without AddOffsetsToTxn before it (KIP-890).
const IMPLICIT_ADD_FROM: i16 = 5;
/// The first version with topic ids (KIP-1319).
const TOPIC_IDS_FROM: i16 = 6;

pub async fn handle(call: Arc<Call>, request: TxnOffsetCommitRequest) -> TxnOffsetCommitResponse {
    let writer = Writer {
        transactional_id: request.transactional_id.detached(),
        producer: ProducerId(request.producer_id),
        epoch: ProducerEpoch(request.producer_epoch),
    };
    let request = as_offset_commit(request);
    let by_id = call.version >= TOPIC_IDS_FROM;
    let response = match call.check_transactional_id(Operation::Write, &writer.transactional_id) {
        Ok(()) => commit(&call, request, by_id, |known| commit_in_transaction(&call, &writer, known)).await,
        Err(error) => refuse_all(&request, error),
    };
    let topics = response.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|one| TxnOffsetCommitResponsePartition {
            partition_index: one.partition_index,
            error_code: ErrorCode::from_code(one.error_code)
                .map_or(one.error_code, |error| for_version(call.version, error).code()),
        });
        TxnOffsetCommitResponseTopic {
            partitions: partitions.collect(),
            name: topic.name,
            topic_id: topic.topic_id,
        }
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

async fn commit_in_transaction(
    call: &Call,
    writer: &Writer,
    request: OffsetCommitRequest,
) -> OffsetCommitResponse {
    let group = request.group_id.clone();
    match enlist(call, writer, &group).await {
        Ok(transaction) => call.ask_group(&group, Request::CommitInTransaction(request, transaction)).await,
        Err(error) => refuse_all(&request, error),
    }
}

/// Makes sure that the group's partition of `__consumer_offsets` is in the transaction, so that it gets the marker.
async fn enlist(call: &Call, writer: &Writer, group: &str) -> Result<Transaction, ErrorCode> {
    if group.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    if writer.producer.0 < 0 || writer.epoch.0 < 0 {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let index =
        Groups::partition_of(&call.broker.metadata.image(), group).ok_or(ErrorCode::NotCoordinator)?;
    let local = call
        .broker
        .partition_by_name(CONSUMER_OFFSETS, index, RequiredRole::Leader)
        .or(Err(ErrorCode::NotCoordinator))?;
    let mode = if call.version >= IMPLICIT_ADD_FROM { Enlist::Add } else { Enlist::Verify };
    match admit(&call.broker, writer, &[local], mode)
        .await
        .pop()
        .unwrap_or(Err(ErrorCode::UnknownServerError))
    {
        Ok(guard) => Ok(Transaction { producer: writer.producer, epoch: writer.epoch, guard }),
        Err(ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError) => Err(ErrorCode::NotCoordinator),
        // These concern the transaction's coordinator. The client must only retry, and not look for that of its group.
        Err(ErrorCode::NetworkException | ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => {
            Err(ErrorCode::CoordinatorLoadInProgress)
        }
        Err(error) => Err(error),
    }
}

/// Replaces the errors that a client of this version does not handle.
fn for_version(version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ConcurrentTransactions => for_version(version, ErrorCode::CoordinatorLoadInProgress),
        ErrorCode::CoordinatorLoadInProgress if version < KNOWS_LOADS_FROM => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::TransactionAbortable if version < ABORTABLE_FROM => ErrorCode::InvalidTxnState,
        other => other,
    }
}

fn as_offset_commit(request: TxnOffsetCommitRequest) -> OffsetCommitRequest {
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|one| OffsetCommitRequestPartition {
            partition_index: one.partition_index,
            committed_offset: one.committed_offset,
            committed_leader_epoch: one.committed_leader_epoch,
            committed_metadata: one.committed_metadata,
        });
        OffsetCommitRequestTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
        }
    });
    OffsetCommitRequest {
        group_id: request.group_id,
        generation_id_or_member_epoch: request.generation_id_or_member_epoch,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        retention_time_ms: -1,
        topics: topics.collect(),
    }
}
