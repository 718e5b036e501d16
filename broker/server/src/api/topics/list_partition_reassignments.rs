//! ListPartitionReassignments (KIP-455): the partitions that are being reassigned, as the active controller knows them.

use crate::api::call::Call;
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::{
    Image,
    decide::{Refused, list_reassignments},
};
use klamm_protocol::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    list_partition_reassignments_response::{OngoingPartitionReassignment, OngoingTopicReassignment},
};
use klamm_types::{BrokerId, PartitionIndex, Str};
use std::{collections::BTreeMap, sync::Arc};

pub async fn decide(
    call: Arc<Call>,
    request: ListPartitionReassignmentsRequest,
) -> Result<ListPartitionReassignmentsResponse, NotController> {
    let partitions: Option<Vec<(Str, Vec<PartitionIndex>)>> = request.topics.as_ref().map(|topics| {
        let indexes = |all: &[i32]| all.iter().copied().map(PartitionIndex).collect();
        topics.iter().map(|one| (one.name.detached(), indexes(&one.partition_indexes))).collect()
    });
    let listed = call.broker.controller.decide(move |image| {
        let answer = ongoing(image, partitions.as_deref());
        Decision { records: Vec::new(), answer }
    });
    Ok(ListPartitionReassignmentsResponse { topics: listed.await?, ..Default::default() })
}

pub fn error_response(
    request: &ListPartitionReassignmentsRequest,
    error: &Refused,
) -> ListPartitionReassignmentsResponse {
    let partition =
        |index: &i32| OngoingPartitionReassignment { partition_index: *index, ..Default::default() };
    let topics = request.topics.iter().flatten().map(|topic| OngoingTopicReassignment {
        name: topic.name.clone(),
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    });
    ListPartitionReassignmentsResponse {
        topics: topics.collect(),
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
        ..Default::default()
    }
}

fn ongoing(image: &Image, requested: Option<&[(Str, Vec<PartitionIndex>)]>) -> Vec<OngoingTopicReassignment> {
    let ids = |all: &[BrokerId]| all.iter().map(|id| id.0).collect::<Vec<_>>();
    let mut topics: BTreeMap<Str, Vec<OngoingPartitionReassignment>> = BTreeMap::new();
    for one in list_reassignments(image, requested) {
        topics.entry(one.topic.clone()).or_default().push(OngoingPartitionReassignment {
            partition_index: one.index.0,
            replicas: ids(&one.partition.replicas),
            adding_replicas: ids(&one.partition.adding),
            removing_replicas: ids(&one.partition.removing),
        });
    }
    topics.into_iter().map(|(name, partitions)| OngoingTopicReassignment { name, partitions }).collect()
}
