//! ListTransactions (KIP-664): the transactional ids that this broker coordinates.

use crate::{api::call::Call, transaction};
use klamm_protocol::{ListTransactionsRequest, ListTransactionsResponse};
use klamm_security::acl::{Operation, ResourceType};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: ListTransactionsRequest) -> ListTransactionsResponse {
    let mut response = transaction::list(&call.broker, &request).await;
    if super::sees_all_transactions(&call) {
        transaction::confirm_complete(&mut response);
    } else {
        let listed = &mut response.transaction_states;
        listed.retain(|one| {
            call.may(Operation::Describe, ResourceType::TransactionalId, &one.transactional_id)
        });
    }
    response
}
