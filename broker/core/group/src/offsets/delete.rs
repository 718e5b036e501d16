//! OffsetDelete (KIP-496), and the deletion of offsets of deleted topics.

use super::OffsetChange;
use crate::{
    event::{Caller, Response},
    group::Group,
    in_flight::Turn,
};
use klamm_protocol::{
    ErrorCode,
    offset_delete_request::OffsetDeleteRequest,
    offset_delete_response::{
        OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
    },
};
use klamm_types::Str;

impl Group {
    pub(crate) fn delete_offsets(
        &mut self,
        turn: &mut Turn<'_>,
        caller: Caller,
        request: &OffsetDeleteRequest,
    ) {
        let allowed = if self.is_being_deleted {
            Err(ErrorCode::GroupIdNotFound)
        } else {
            self.kind.check_delete_offsets()
        };
        if let Err(error) = allowed {
            return turn.answer(caller, error_response(error));
        }
        let mut changes = Vec::new();
        let mut response = OffsetDeleteResponse::default();
        for topic in &request.topics {
            let subscribed = self.kind.is_subscribed_to(&topic.name);
            let mut partitions = Vec::new();
            for partition in &topic.partitions {
                let partition_index = partition.partition_index;
                if !subscribed && self.offsets.knows(&topic.name, partition_index) {
                    changes.push(forget(&topic.name, partition_index));
                }
                let error = if subscribed { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
                partitions.push(OffsetDeleteResponsePartition { partition_index, error_code: error.code() });
            }
            response.topics.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions });
        }
        if changes.is_empty() {
            turn.answer(caller, Response::DeleteOffsets(response));
        } else {
            self.change_offsets(turn, changes, Some((caller, Response::DeleteOffsets(response))));
        }
    }

    /// Deletes the offsets of deleted topics. A broker that is behind may learn of a deletion after the restore, so
    /// those of the topic that has the name now stay.
    pub(crate) fn forget_topics(&mut self, turn: &mut Turn<'_>, topics: &[Str]) {
        let is_live = |topic: &Str, partition| {
            self.offsets
                .get(topic, partition)
                .is_some_and(|one| turn.cluster.topic_by_id(one.topic_id).is_some())
        };
        let gone = self
            .offsets
            .partitions()
            .filter(|(topic, partition)| topics.contains(topic) && !is_live(topic, *partition));
        let changes: Vec<OffsetChange> = gone.map(|(topic, partition)| forget(topic, partition)).collect();
        if !changes.is_empty() && !self.is_being_deleted {
            self.change_offsets(turn, changes, None);
        }
    }
}

pub(super) fn forget(topic: &Str, partition: i32) -> OffsetChange {
    OffsetChange { topic: topic.detached(), partition, offset: None }
}

pub(crate) fn error_response(error: ErrorCode) -> Response {
    Response::DeleteOffsets(OffsetDeleteResponse { error_code: error.code(), ..Default::default() })
}
