//! DescribeGroups: the state, members and assignments of groups.

use crate::api::{call::Call, limits::remove_repeated};
use klamm_group::Request;
use klamm_protocol::{
    DescribeGroupsRequest, DescribeGroupsResponse, ErrorCode, describe_groups_response::DescribedGroup,
};
use klamm_security::acl::{Operation, ResourceType};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, mut request: DescribeGroupsRequest) -> DescribeGroupsResponse {
    remove_repeated(&mut request.groups, Clone::clone);

    // ListGroups shows all groups to this client, which now asks which of them it may describe. That is no denial.
    let asks_for_permissions =
        request.include_authorized_operations && call.may_on_cluster(Operation::Describe);
    let check = if asks_for_permissions { Call::may } else { Call::check };

    let mut groups = Vec::with_capacity(request.groups.len());
    for group in &request.groups {
        if !check(&call, Operation::Describe, ResourceType::Group, group) {
            let error = ErrorCode::GroupAuthorizationFailed;
            let group_id = group.clone();
            groups.push(DescribedGroup { error_code: error.code(), group_id, ..Default::default() });
            continue;
        }
        let mut described: DescribedGroup = call.ask_group(group, Request::Describe(group.clone())).await;
        if described.error_code == 0 {
            let requested = request.include_authorized_operations;
            described.authorized_operations =
                call.authorized_operations(requested, ResourceType::Group, group);
        }
        groups.push(described);
    }
    DescribeGroupsResponse { groups, ..Default::default() }
}
