//! The voters of the metadata quorum. A node that has lost its volume must get its vote back by itself.

use super::{client::Client, cluster::Cluster};
use klamm_protocol::{DescribeQuorumRequest, DescribeQuorumResponse, describe_quorum_request};
use klamm_types::Uuid;
use klamm_world::World;

const DESCRIBE_VERSION: i16 = 2;

/// Returns true if the quorum has a leader, and the expected voters with their present directories.
pub(super) async fn are_complete(world: &World, cluster: &Cluster) -> bool {
    let Ok(mut client) = Client::connect_to_any(world, &cluster.names()).await else { return false };
    let response = client.call(DESCRIBE_VERSION, &question()).await;

    response.is_ok_and(|response| Some(voters(&response)) == cluster.voters())
}

pub(super) fn question() -> DescribeQuorumRequest {
    let partition = describe_quorum_request::PartitionData { partition_index: 0 };
    let topic = describe_quorum_request::TopicData {
        topic_name: "__cluster_metadata".into(),
        partitions: vec![partition],
    };
    DescribeQuorumRequest { topics: vec![topic] }
}

fn voters(response: &DescribeQuorumResponse) -> Vec<(i32, Uuid)> {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let valid = partitions.filter(|one| response.error_code == 0 && one.error_code == 0);
    let voters = valid.flat_map(|one| &one.current_voters);
    voters.map(|voter| (voter.replica_id, voter.replica_directory_id)).collect()
}
