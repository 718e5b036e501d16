//! StreamsGroupDescribe (KIP-1071): the topology, members and tasks of streams groups.

use super::{protocols, streams_group_heartbeat::PROTOCOL, streams_topology_description::NOT_STORED};
use crate::api::{call::Call, limits::remove_repeated};
use klamm_group::{Request, streams_describe_error};
use klamm_protocol::{
    Refused, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    streams_group_describe_response::DescribedGroup,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_types::Str;
use std::sync::Arc;

pub async fn handle(
    call: Arc<Call>,
    mut request: StreamsGroupDescribeRequest,
) -> StreamsGroupDescribeResponse {
    remove_repeated(&mut request.group_ids, Clone::clone);
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for id in &request.group_ids {
        let described = describe(&call, id, &request).await;
        groups.push(described.unwrap_or_else(|refused| streams_describe_error(id, refused)));
    }
    StreamsGroupDescribeResponse { groups, ..Default::default() }
}

async fn describe(
    call: &Call,
    id: &Str,
    request: &StreamsGroupDescribeRequest,
) -> Result<DescribedGroup, Refused> {
    protocols::check(call, PROTOCOL, Operation::Describe, id)?;
    let mut group: DescribedGroup = call.ask_group(id, Request::DescribeStreams(id.clone())).await;
    for one in group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()) {
        let internal =
            one.repartition_source_topics.iter().chain(&one.state_changelog_topics).map(|topic| &topic.name);
        protocols::check_topics(
            call,
            one.source_topics.iter().chain(&one.repartition_sink_topics).chain(internal),
        )?;
    }
    if group.error_code == 0 {
        group.authorized_operations =
            call.authorized_operations(request.include_authorized_operations, ResourceType::Group, id);
        if request.include_topology_description {
            group.topology_description_status = NOT_STORED;
        }
    }
    Ok(group)
}
