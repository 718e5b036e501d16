//! DescribeTransactions (KIP-664): the state and the partitions of transactional ids.

use crate::{
    api::{call::Call, limits::remove_repeated},
    transaction,
};
use klamm_protocol::{
    DescribeTransactionsRequest, DescribeTransactionsResponse,
    describe_transactions_response::TransactionState,
};
use klamm_security::acl::Operation;
use klamm_types::Str;
use std::sync::Arc;

pub async fn handle(
    call: Arc<Call>,
    mut request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    remove_repeated(&mut request.transactional_ids, Str::clone);
    let mut transaction_states = Vec::with_capacity(request.transactional_ids.len());
    for id in request.transactional_ids {
        transaction_states.push(describe(&call, id).await);
    }
    DescribeTransactionsResponse { transaction_states, ..Default::default() }
}

async fn describe(call: &Call, id: Str) -> TransactionState {
    if super::sees_all_transactions(call) {
        return transaction::describe(&call.broker, &id).await;
    }
    if let Err(error) = call.check_transactional_id(Operation::Describe, &id) {
        return TransactionState { error_code: error.code(), transactional_id: id, ..Default::default() };
    }
    let mut described = transaction::describe(&call.broker, &id).await;
    described.topics.retain(|one| call.may_describe_topic(&one.topic));
    described
}
