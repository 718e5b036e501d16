//! ListGroups: the groups that this broker coordinates.

use crate::api::call::Call;
use klamm_group::Request;
use klamm_protocol::{ErrorCode, ListGroupsRequest, ListGroupsResponse, list_groups_response::ListedGroup};
use klamm_security::acl::{Operation, ResourceType};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: ListGroupsRequest) -> ListGroupsResponse {
    let mut response = ListGroupsResponse::default();
    for partition in call.broker.groups.partitions() {
        let list =
            Request::List { states: request.states_filter.clone(), types: request.types_filter.clone() };
        let listed: Result<Vec<ListedGroup>, ErrorCode> =
            call.broker.groups.ask_partition(partition, call.group_context(), list).await;
        match listed {
            Ok(groups) => response.groups.extend(groups),
            // another broker coordinates the partition by now, and lists its groups
            Err(ErrorCode::NotCoordinator) => {}
            Err(error) => return ListGroupsResponse { error_code: error.code(), ..Default::default() },
        }
    }
    if !call.may_on_cluster(Operation::Describe) {
        response.groups.retain(|group| call.may(Operation::Describe, ResourceType::Group, &group.group_id));
    }
    response
}
