//! Tells a lost disk from the first disk of a new cluster, before it is formatted as an initial voter.
//!
//! The initial voters have fixed directory ids. With its old id, an empty disk would help to elect a leader that lacks
//! committed records. It cannot know its past, so the other voters are asked.

use crate::{InitialVoters, Peers};
use futures::future::join_all;
use klamm_metadata::decide::{METADATA_TOPIC, join_feature};
use klamm_protocol::{DescribeQuorumRequest, VoteRequest, describe_quorum_request, vote_request};
use klamm_quorum::Voter;
use klamm_settings::Settings;
use klamm_types::{BrokerId, Str};
use klamm_world::World;
use std::time::Duration;

/// The other voters of a new cluster usually do not run yet.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// What another voter knows of this node's past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Past {
    /// The cluster has not held an election.
    NoElection,
    /// It has, and this node may have taken part.
    Elections,
    /// The first leader of the cluster still leads, and has never heard from this node. The node only starts late.
    NeverFetched,
}

/// Returns true if this node may have voted with another disk, and so must join without a vote. The active controller
/// then gives it one, which is right for a node that only starts late too.
pub async fn may_have_voted(
    world: &World,
    settings: &Settings,
    cluster_id: &str,
    initial: &InitialVoters,
) -> bool {
    // Of two voters, each has all committed records, and the other could not lead alone to give the vote back.
    let InitialVoters::Controllers(voters) = initial else { return false };
    if voters.len() < 3 || join_feature(settings).is_none() {
        return false;
    }
    // Key stores are often mounted only for the start.
    let Ok(peers) = Peers::new(world, settings) else { return false };

    let (me, deadline) = (settings.node_id(), world.clock.now().mono.plus(ANSWER_MAX));
    let others = voters.iter().filter(|voter| voter.key.id != me);
    let answers = join_all(others.map(|voter| world.deadline(deadline, ask(&peers, voter, me, cluster_id))));
    let known: Vec<Past> = answers.await.into_iter().flatten().flatten().collect();

    known.contains(&Past::Elections) && !known.contains(&Past::NeverFetched)
}

/// `None` if no node of this cluster answers at the voter's address.
async fn ask(peers: &Peers, voter: &Voter, me: BrokerId, cluster_id: &str) -> Option<Past> {
    let endpoint = voter.endpoints.first()?;
    let mut connection = peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await.ok()?;
    let topic_name = Str::from_static(METADATA_TOPIC);

    // A pre-vote in epoch 0 changes nothing. Also a voter without a leader answers it with its epoch.
    let partitions =
        vec![vote_request::PartitionData { replica_id: me.0, pre_vote: true, ..Default::default() }];
    let topics = vec![vote_request::TopicData { topic_name: topic_name.clone(), partitions }];
    let pre_vote = VoteRequest { cluster_id: Some(cluster_id.into()), voter_id: voter.key.id.0, topics };
    let response = connection.call(&pre_vote).await.ok()?;
    if response.topics.first()?.partitions.first()?.leader_epoch < 1 {
        return Some(Past::NoElection);
    }

    let topics =
        vec![describe_quorum_request::TopicData { topic_name, partitions: vec![Default::default()] }];
    let described = connection.call(&DescribeQuorumRequest { topics }).await.unwrap_or_default();
    let of_first_leader =
        described.topics.iter().flat_map(|topic| &topic.partitions).filter(|one| one.leader_epoch == 1);
    let mut progress = of_first_leader.flat_map(|one| &one.current_voters);
    let is_new = progress.any(|one| one.replica_id == me.0 && one.last_fetch_timestamp < 0);

    Some(if is_new { Past::NeverFetched } else { Past::Elections })
}
