//! The five requests to a share coordinator (keys 83 to 87) as lists of operations, for both of their ends.

use crate::{Answer, Discard, Operation, Progress, ShareState};
use klamm_protocol::{ErrorCode, Refused, Request};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Uuid};

/// A request with one kind of [`Operation`] for partitions of one group.
pub trait StateRequest: Request {
    /// Leaves out operations of another kind.
    fn new(group: Str, operations: &[(TopicIdPartition, Operation)]) -> Self;

    /// `None` for a request with an empty group id or an empty list, to which Kafka returns no results.
    fn group(&self) -> Option<&Str>;

    fn operations(&self) -> Vec<(TopicIdPartition, Operation)>;

    fn response(answers: &[(TopicIdPartition, Answer)]) -> Self::Response;

    fn answers(response: &Self::Response) -> Vec<(TopicIdPartition, Answer)>;
}

fn id(topic: Uuid, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) }
}

/// Joins consecutive partitions of a topic.
fn by_topic<T, P>(
    items: &[(TopicIdPartition, T)],
    convert: impl Fn(i32, &T) -> Option<P>,
) -> impl Iterator<Item = (Uuid, Vec<P>)> {
    items.chunk_by(|a, b| a.0.topic == b.0.topic).map(move |items| {
        let partitions = items.iter().filter_map(|(id, item)| convert(id.partition.0, item));
        (items[0].0.topic.0, partitions.collect())
    })
}

fn check(code: i16, message: Option<&Str>) -> Result<(), Refused> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(Refused::new(code, message.map_or(code.message(), Str::as_str))),
    }
}

/// The four rules give the fields of an operation, the operation of these fields, and the same two for a state.
macro_rules! state_request {
    (
        $request_module:ident::{$request:ident, $topic:ident}, $response_module:ident::{$response:ident, $result:ident};
        $operation:pat => { $($field:ident: $value:expr),* },
        $data:pat => $decoded:expr;
        $state:pat => { $($result_field:ident: $result_value:expr),* },
        $found:pat => $decoded_state:expr;
    ) => {
        impl StateRequest for klamm_protocol::$request {
            fn new(group_id: Str, operations: &[(TopicIdPartition, Operation)]) -> Self {
                use klamm_protocol::$request_module::{$topic, PartitionData};
                let topics = by_topic(operations, |partition, operation| match operation {
                    $operation => Some(PartitionData { partition, $($field: $value),* }),
                    _ => None,
                });
                let topics = topics.map(|(topic_id, partitions)| $topic { topic_id, partitions });
                Self { group_id, topics: topics.collect() }
            }

            fn group(&self) -> Option<&Str> {
                let is_whole = !self.topics.is_empty() && self.topics.iter().all(|topic| !topic.partitions.is_empty());
                (is_whole && !self.group_id.is_empty()).then_some(&self.group_id)
            }

            fn operations(&self) -> Vec<(TopicIdPartition, Operation)> {
                let mut operations = Vec::new();
                for topic in &self.topics {
                    for partition in &topic.partitions {
                        let $data = partition;
                        operations.push((id(topic.topic_id, partition.partition), $decoded));
                    }
                }
                operations
            }

            fn response(answers: &[(TopicIdPartition, Answer)]) -> Self::Response {
                use klamm_protocol::$response_module::{$response, $result, PartitionResult};
                let topics = by_topic(answers, |partition, answer| {
                    Some(match answer {
                        Ok($state) => {
                            PartitionResult { partition, $($result_field: $result_value,)* ..Default::default() }
                        }
                        Err(refused) => {
                            let mut result = PartitionResult { partition, ..Default::default() };
                            result.error_code = refused.code.code();
                            result.error_message = Some(refused.message.as_str().into());
                            result
                        }
                    })
                });
                $response { results: topics.map(|(topic_id, partitions)| $result { topic_id, partitions }).collect() }
            }

            fn answers(response: &Self::Response) -> Vec<(TopicIdPartition, Answer)> {
                let mut answers = Vec::new();
                for topic in &response.results {
                    for partition in &topic.partitions {
                        let $found = partition;
                        let checked = check(partition.error_code, partition.error_message.as_ref());
                        answers.push((id(topic.topic_id, partition.partition), checked.map(|()| $decoded_state)));
                    }
                }
                answers
            }
        }
    };
}

state_request! {
    initialize_share_group_state_request::{InitializeShareGroupStateRequest, InitializeStateData},
    initialize_share_group_state_response::{InitializeShareGroupStateResponse, InitializeStateResult};
    Operation::Initialize { state_epoch, start } => { state_epoch: *state_epoch, start_offset: start.0 },
    data => Operation::Initialize { state_epoch: data.state_epoch, start: Offset(data.start_offset) };
    _ => {},
    _ => ShareState::default();
}

state_request! {
    read_share_group_state_request::{ReadShareGroupStateRequest, ReadStateData},
    read_share_group_state_response::{ReadShareGroupStateResponse, ReadStateResult};
    Operation::Read { leader_epoch } => { leader_epoch: leader_epoch.0 },
    data => Operation::Read { leader_epoch: LeaderEpoch(data.leader_epoch) };
    state => {
        state_epoch: state.state_epoch,
        start_offset: state.progress.start.0,
        state_batches: state.progress.batches.iter().map(Into::into).collect(),
        generation: state.progress.generation,
        discards: state.progress.discards.iter().map(Into::into).collect()
    },
    found => ShareState {
        state_epoch: found.state_epoch,
        leader_epoch: LeaderEpoch::NONE,
        progress: Progress {
            start: Offset(found.start_offset),
            finished: -1,
            batches: found.state_batches.iter().map(Into::into).collect(),
            discards: found.discards.iter().map(Discard::from).collect(),
            generation: found.generation,
            is_whole: false,
        },
    };
}

state_request! {
    write_share_group_state_request::{WriteShareGroupStateRequest, WriteStateData},
    write_share_group_state_response::{WriteShareGroupStateResponse, WriteStateResult};
    Operation::Write { state_epoch, leader_epoch, change } => {
        state_epoch: *state_epoch,
        leader_epoch: leader_epoch.0,
        start_offset: change.start.0,
        delivery_complete_count: change.finished,
        state_batches: change.batches.iter().map(Into::into).collect(),
        generation: change.generation,
        discards: change.discards.iter().map(Into::into).collect(),
        is_whole: change.is_whole
    },
    data => Operation::Write {
        state_epoch: data.state_epoch,
        leader_epoch: LeaderEpoch(data.leader_epoch),
        change: Progress {
            start: Offset(data.start_offset),
            finished: data.delivery_complete_count,
            batches: data.state_batches.iter().map(Into::into).collect(),
            discards: data.discards.iter().map(Discard::from).collect(),
            generation: data.generation,
            is_whole: data.is_whole,
        },
    };
    _ => {},
    _ => ShareState::default();
}

state_request! {
    delete_share_group_state_request::{DeleteShareGroupStateRequest, DeleteStateData},
    delete_share_group_state_response::{DeleteShareGroupStateResponse, DeleteStateResult};
    Operation::Delete => {},
    _ => Operation::Delete;
    _ => {},
    _ => ShareState::default();
}

state_request! {
    read_share_group_state_summary_request::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData},
    read_share_group_state_summary_response::{ReadShareGroupStateSummaryResponse, ReadStateSummaryResult};
    Operation::Summarize => { leader_epoch: 0 },
    _ => Operation::Summarize;
    state => {
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch.0,
        start_offset: state.progress.start.0,
        delivery_complete_count: state.progress.finished,
        generation: state.progress.generation,
        discards: state.progress.discards.iter().map(Into::into).collect()
    },
    found => ShareState {
        state_epoch: found.state_epoch,
        leader_epoch: LeaderEpoch(found.leader_epoch),
        progress: Progress {
            finished: found.delivery_complete_count,
            discards: found.discards.iter().map(Discard::from).collect(),
            generation: found.generation,
            ..Progress::at(Offset(found.start_offset))
        },
    };
}
