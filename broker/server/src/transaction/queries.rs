//! Descriptions and lists of the transactions that this broker coordinates. The callers check permissions.

use super::{ask, partition_of};
use crate::state::Broker;
use futures::future::join_all;
use klamm_protocol::{
    ErrorCode, ListTransactionsRequest, ListTransactionsResponse,
    describe_transactions_response::{TopicData, TransactionState},
};
use klamm_transaction::{Answer, Filter, Partitions, Request};
use klamm_types::Str;
use std::sync::Arc;

pub async fn describe(broker: &Broker, id: &Str) -> TransactionState {
    let blank = TransactionState { transactional_id: id.clone(), ..Default::default() };
    let asking = async { ask(broker, partition_of(broker, id)?, Request::Describe(id.clone())).await };
    match asking.await {
        Ok(Answer::Described(one)) => TransactionState {
            transaction_state: Str::from_static(one.state.name()),
            transaction_timeout_ms: one.timeout_ms,
            transaction_start_time_ms: one.started.0,
            producer_id: one.producer.id.0,
            producer_epoch: one.producer.epoch.0,
            topics: one
                .partitions
                .by_topic()
                .map(|(topic, partitions)| TopicData { topic, partitions })
                .collect(),
            ..blank
        },
        other => TransactionState {
            error_code: other.err().unwrap_or(ErrorCode::UnknownServerError).code(),
            ..blank
        },
    }
}

/// The partitions that may lack the marker of a decided commit. `None` if the coordinator does not answer.
pub async fn unmarked(broker: &Broker, id: &Str) -> Option<Partitions> {
    match ask(broker, partition_of(broker, id).ok()?, Request::Unmarked(id.clone())).await {
        Ok(Answer::Unmarked(partitions)) => Some(partitions),
        _ => None,
    }
}

/// The list is whole, or an error: a missing transaction would look like one that hangs.
pub async fn list(broker: &Broker, request: &ListTransactionsRequest) -> ListTransactionsResponse {
    let refusal =
        |error: ErrorCode| ListTransactionsResponse { error_code: error.code(), ..Default::default() };
    let filter = match Filter::new(request) {
        Ok(filter) => Arc::new(filter),
        Err(error) => return refusal(error),
    };
    let asked = broker.transactions.coordinators.partitions().into_iter();
    let mut transaction_states = Vec::new();
    for response in join_all(asked.map(|index| ask(broker, index, Request::List(Arc::clone(&filter))))).await
    {
        let Ok(Answer::Listed(listed)) = response else {
            return refusal(ErrorCode::CoordinatorLoadInProgress);
        };
        transaction_states.extend(listed);
    }
    ListTransactionsResponse {
        unknown_state_filters: filter.unknown_states.clone(),
        transaction_states,
        ..Default::default()
    }
}
