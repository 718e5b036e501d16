//! The positions of a member's tasks in their changelogs. StreamsGroupDescribe shows them, and no record has them.

use klamm_protocol::{
    StreamsGroupHeartbeatRequest, streams_group_describe_response::TaskOffset,
    streams_group_heartbeat_request as request,
};

#[derive(Clone, Debug, Default)]
pub(super) struct TaskOffsets {
    pub(super) positions: Vec<TaskOffset>,
    pub(super) ends: Vec<TaskOffset>,
}

impl TaskOffsets {
    pub(super) fn update(&mut self, request: &StreamsGroupHeartbeatRequest) {
        if let Some(reported) = &request.task_offsets {
            self.positions = describe(reported);
        }
        if let Some(reported) = &request.task_end_offsets {
            self.ends = describe(reported);
        }
    }
}

fn describe(reported: &[request::TaskOffset]) -> Vec<TaskOffset> {
    let copy = |one: &request::TaskOffset| TaskOffset {
        subtopology_id: one.subtopology_id.detached(),
        partition: one.partition,
        offset: one.offset,
    };

    let mut offsets: Vec<_> = reported.iter().map(copy).collect();
    offsets.sort_by_key(|one| (one.subtopology_id.clone(), one.partition));
    offsets
}
