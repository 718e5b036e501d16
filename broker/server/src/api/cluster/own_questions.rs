//! The requests that only Klamm knows. They travel as DescribeConfigs with one resource, whose type or keys Kafka does
//! not use. So they need no port or login of their own, and Kafka answers them without closing the connection.

use super::{call_registry, evidence, group_history, history, migration, record_traces, topic_restores};
use crate::{
    api::{Scope, call::Call},
    background::{compacted_ends, peer_clocks},
    demotion::questions::Question,
    tiering_host::POLL_RESOURCE_TYPE,
    undelete::report,
};
use klamm_broker_controller::hand_over_orders;
use klamm_client::RegistryCall;
use klamm_protocol::{DescribeConfigsRequest, DescribeConfigsResponse};
use klamm_security::acl::Operation;
use klamm_trace::TraceQuery;
use std::sync::Arc;

/// Returns `None` for a request that asks for settings.
pub(super) async fn answer(
    call: &Arc<Call>,
    request: &DescribeConfigsRequest,
) -> Option<DescribeConfigsResponse> {
    if let Some(response) = super::lineage::answer(call, request) {
        return Some(response);
    }

    let [only] = &request.resources[..] else { return None };

    let is_from_node = || call.scope == Scope::Controller && call.may_on_cluster(Operation::ClusterAction);

    match only.resource_type {
        TraceQuery::RESOURCE_TYPE => Some(record_traces::handle(call, &only.resource_name).await),
        RegistryCall::RESOURCE_TYPE => Some(call_registry::handle(call, only).await),
        POLL_RESOURCE_TYPE if is_from_node() => Some(call.broker.serve_poll(only).await),
        report::RESOURCE_TYPE if is_from_node() => Some(report::serve(&call.broker, only).await),
        hand_over_orders::RESOURCE_TYPE if is_from_node() => {
            Some(call.broker.controller.hand_over_orders().serve(only))
        }
        _ => answer_by_keys(call, request).await,
    }
}

async fn answer_by_keys(
    call: &Arc<Call>,
    request: &DescribeConfigsRequest,
) -> Option<DescribeConfigsResponse> {
    if let Some(keys) = compacted_ends::question_of(request) {
        let allowed = if call.may_on_cluster(Operation::ClusterAction) { keys } else { &[] };
        return Some(compacted_ends::answer(&call.broker, allowed).await);
    }

    if let Some(response) = group_history::answer(call, request) {
        return Some(response);
    }

    if let Some(response) = topic_restores::answer(call, request) {
        return Some(response);
    }

    if peer_clocks::is_query(request) && call.may_on_cluster(Operation::ClusterAction) {
        return Some(peer_clocks::answer(&call.broker));
    }

    if let Some(query) = evidence::query_of(request) {
        return Some(evidence::handle(call, query).await);
    }

    if let Some(question) = Question::of(request).filter(|_| call.may_on_cluster(Operation::ClusterAction)) {
        return Some(question.answer(&call.broker).await);
    }

    if let Some(query) = history::query_of(request) {
        return Some(history::handle(call, query).await);
    }

    migration::is_query(request).then(|| migration::describe(call))
}
