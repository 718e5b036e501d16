//! Errors of failed appends, as Kafka's coordinators report them: clients react by looking up the coordinator again.

use crate::{consumer, event::Response, streams};
use klamm_protocol::{ErrorCode, Refused};

/// Converts the error of an append to the one for clients.
pub(crate) fn client_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::NotEnoughReplicasAfterAppend
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize => {
            ErrorCode::UnknownServerError
        }
        other => other,
    }
}

/// An error with its standard text.
pub(crate) fn refusal(error: ErrorCode) -> Refused {
    Refused::new(error, error.message())
}

impl Response {
    /// Turns a prepared success response into a failure. Parts that already contain an error keep it.
    pub(crate) fn failed(mut self, error: ErrorCode) -> Self {
        match &mut self {
            Response::Join(response) => response.error_code = error.code(),
            Response::Sync(response) => {
                (response.error_code, response.assignment) = (error.code(), Default::default())
            }
            Response::Heartbeat(code) | Response::Delete(code) => *code = error,
            Response::Leave(response) => {
                response.error_code = error.code();
                response.members.clear();
            }
            Response::Describe(group) => group.error_code = error.code(),
            Response::ConsumerHeartbeat(response) => *response = consumer::heartbeat_error(refusal(error)),
            Response::DescribeConsumer(group) => {
                *group = consumer::describe_error(&group.group_id, refusal(error))
            }
            Response::StreamsHeartbeat(answer) => *answer = streams::heartbeat_error(refusal(error)),
            Response::DescribeStreams(group) => {
                *group = streams::describe_error(&group.group_id, refusal(error))
            }
            Response::Share(response) => response.0 = Err(refusal(error)),
            Response::RestoreOffsets(groups) => groups.0 = Err(error),
            Response::CopyOffsets(response) => response.0 = Err(error),
            Response::DropOwnOffsets(response) => response.0 = Err(error),
            Response::List(list) => *list = Err(error),
            Response::FetchOffsets(group) => group.error_code = error.code(),
            Response::DeleteOffsets(response) => {
                response.error_code = error.code();
                response.topics.clear();
            }
            Response::CommitOffsets(response) => {
                let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
                for partition in partitions.filter(|partition| partition.error_code == ErrorCode::None.code())
                {
                    partition.error_code = error.code();
                }
            }
        }
        self
    }
}
