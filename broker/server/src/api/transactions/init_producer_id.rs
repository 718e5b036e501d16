//! InitProducerId: the id of an idempotent producer, or the next epoch of a transactional id (KIP-98, KIP-360).

use super::{error_in_version, record_error};
use crate::{api::call::Call, transaction};
use klamm_metadata::decide::serves_transactions;
use klamm_protocol::{ErrorCode, InitProducerIdRequest, InitProducerIdResponse};
use klamm_security::acl::{Operation, ResourceType};
use klamm_transaction::{Answer, Change, Producer};
use klamm_types::{ProducerEpoch, Str};
use std::sync::Arc;

const PRODUCER_FENCED_FROM: i16 = 4;

pub async fn handle(call: Arc<Call>, request: InitProducerIdRequest) -> InitProducerIdResponse {
    let result = match &request.transactional_id {
        Some(id) => init_transactional(&call, id, &request).await,
        None => init_idempotent(&call, &request).await,
    };
    record_error(&call, &result);

    let producer = result.unwrap_or(Producer::NONE);
    let error = result.err().unwrap_or(ErrorCode::None);
    InitProducerIdResponse {
        error_code: error_in_version(Some(error), call.version >= PRODUCER_FENCED_FROM).code(),
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0,
        ..Default::default()
    }
}

async fn init_idempotent(call: &Call, request: &InitProducerIdRequest) -> Result<Producer, ErrorCode> {
    let may_write = || call.may_on_some(Operation::Write, ResourceType::Topic);
    if !(call.may_on_cluster(Operation::IdempotentWrite) || may_write()) {
        call.deny_on_cluster(Operation::IdempotentWrite);
        return Err(ErrorCode::ClusterAuthorizationFailed);
    }
    expected_producer(request)?;
    Ok(Producer { id: call.broker.next_producer_id().await?, epoch: ProducerEpoch(0) })
}

async fn init_transactional(
    call: &Call,
    id: &Str,
    request: &InitProducerIdRequest,
) -> Result<Producer, ErrorCode> {
    call.check_transactional_id(Operation::Write, id)?;
    let init =
        Change::Init { timeout_ms: request.transaction_timeout_ms, expected: expected_producer(request)? };
    if !serves_transactions(&call.broker.metadata.image()) {
        tracing::warn!(
            transactional_id = %id,
            client_id = %call.client_id,
            "a transactional producer is refused, because transaction.version is 0: upgrade all nodes, and run \
             `klamm cluster finalize-upgrade`"
        );
        // this error is fatal for all clients; with another one they would wait for a coordinator forever
        return Err(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    match transaction::change(&call.broker, id, init).await {
        Ok(Answer::Producer(producer)) => {
            if request.producer_id < 0 && call.connection.is_librdkafka() {
                call.broker.coordinator_caches.note_start(producer.id);
            }
            Ok(producer)
        }
        Err(ErrorCode::PolicyViolation) => {
            let limit = "klamm.transaction.state.max.bytes";
            tracing::warn!(transactional_id = %id, limit, "a new transactional id is refused: its coordinator is full");
            Err(ErrorCode::PolicyViolation)
        }
        other => Err(other.err().unwrap_or(ErrorCode::UnknownServerError)),
    }
}

fn expected_producer(request: &InitProducerIdRequest) -> Result<Option<Producer>, ErrorCode> {
    match (request.producer_id < 0, request.producer_epoch < 0) {
        (true, true) => Ok(None),
        (false, false) => {
            Ok(Some(Producer { id: request.producer_id.into(), epoch: request.producer_epoch.into() }))
        }
        _ => Err(ErrorCode::InvalidRequest),
    }
}
