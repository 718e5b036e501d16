//! AddOffsetsToTxn: adds a group's partition of `__consumer_offsets` to a transaction (KIP-98).

use super::error_in_version;
use crate::{
    api::{call::Call, topics::auto_create::create_internal_topic},
    group::Groups,
    transaction::{Enlist, Writer, enlist},
};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_protocol::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, ErrorCode};
use klamm_security::acl::Operation;
use klamm_settings::keys;
use klamm_transaction::Protocol;
use klamm_types::Str;
use std::sync::Arc;

const PRODUCER_FENCED_FROM: i16 = 2;

pub async fn handle(call: Arc<Call>, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
    let error = add(&call, &request).await.err().unwrap_or(ErrorCode::None);
    if error == ErrorCode::None && may_hang(&call, &request) {
        call.connection.last_response.get_or_init(|| "librdkafka must look up its group coordinator again");
    }

    let error_code = error_in_version(Some(error), call.version >= PRODUCER_FENCED_FROM).code();
    AddOffsetsToTxnResponse { error_code, ..Default::default() }
}

/// See `state/coordinator_caches.rs`.
fn may_hang(call: &Call, request: &AddOffsetsToTxnRequest) -> bool {
    call.connection.is_librdkafka()
        && call.broker.node.settings.read(keys::KLAMM_TRANSACTION_RECONNECT_ENABLE)
        && call.broker.coordinator_caches.take_stale(request.producer_id.into(), &request.group_id)
}

async fn add(call: &Call, request: &AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    call.check_transactional_id(Operation::Write, &request.transactional_id)?;
    call.check_group(Operation::Read, &request.group_id)?;
    let broker = &call.broker;
    if broker.metadata.image().topic(CONSUMER_OFFSETS).is_none() {
        // A failure is logged, and the client asks again.
        let _ = create_internal_topic(broker.shared(), CONSUMER_OFFSETS).await;
    }
    let index = Groups::partition_of(&broker.metadata.image(), &request.group_id);
    let partition = (Str::from_static(CONSUMER_OFFSETS), index.ok_or(ErrorCode::CoordinatorNotAvailable)?);
    let writer = Writer {
        transactional_id: request.transactional_id.clone(),
        producer: request.producer_id.into(),
        epoch: request.producer_epoch.into(),
    };
    enlist(broker, &writer, &[partition], Enlist::Add, Protocol::SameEpoch).await.into_iter().collect()
}
