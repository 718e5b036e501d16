//! The questions of a node that doubts itself, and the answers of its peers.

use crate::{
    mutants,
    state::{Broker, Peer},
};
use klamm_partition::ANY_REPLICA;
use klamm_private::{ConnectTo, Demoted, LastFetchOf, Outcome, PrivateRequest};
use klamm_protocol::{
    ErrorCode, FetchRequest,
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
};
use klamm_quorum::Role;
use klamm_replication::{EpochEnd, demotion::DiskLatency};
use klamm_types::{BrokerId, LeaderEpoch, Mono, PartitionIndex, TopicId, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Both are lengthened by [`time_limit`].
const CONNECT_MAX: Duration = Duration::from_millis(1500);
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// Lengthens a limit on a slow cluster. A past outage must not, because producers wait for the demotion.
pub(crate) fn time_limit(broker: &Broker, on_fast_cluster: Duration) -> Duration {
    if mutants::WaitLongerAfterStall.active() {
        return broker.controller.stretch(on_fast_cluster);
    }

    broker.controller.stretch_by_lasting_delay(on_fast_cluster)
}

/// `None` if there is no response.
async fn ask<R: PrivateRequest>(
    broker: &Broker,
    id: BrokerId,
    request: &R,
    limit: Duration,
) -> Option<Outcome<R::Response>> {
    let peer = if broker.node.settings.is_broker() {
        Peer::Broker(id)
    } else {
        Peer::Voter(broker.controller.quorum().voters().get(id)?.clone())
    };
    peer.call(broker, request, broker.node.now().plus(limit)).await
}

fn answer_deadline(broker: &Broker) -> Mono {
    broker.node.now().plus(time_limit(broker, ANSWER_MAX))
}

/// `None` if a pause of this process has used up the time.
pub(crate) async fn can_connect(broker: &Broker, id: BrokerId) -> Option<bool> {
    let began = broker.node.now();
    let deadline = began.plus(time_limit(broker, CONNECT_MAX));

    match broker.node.world.deadline(deadline, Peer::Broker(id).connect(broker)).await {
        Ok(Ok(_)) => Some(true),
        _ if broker.demotions.has_paused_since(began, broker.node.now()) => None,
        _ => Some(false),
    }
}

/// `None` unless this node leads the quorum. It does not fetch itself, but its answer shows that it runs.
pub(crate) fn last_metadata_fetch(broker: &Broker, id: BrokerId) -> Option<Mono> {
    let quorum = broker.controller.quorum();
    let Role::Leader(leader) = quorum.role() else { return None };
    if id == broker.node.id {
        return Some(broker.node.now());
    }

    let replicas = leader.voters.iter().chain(&leader.observers);
    replicas.filter(|(key, _)| key.id == id).filter_map(|(_, progress)| progress.last_fetch).max()
}

/// Demoted disks count only if the node has no other one for partitions, because they take over no work.
pub(crate) fn slowest_disk(broker: &Broker) -> Option<DiskLatency> {
    let now = broker.node.now();
    let disks = broker.demotions.disks.lock();
    let for_partitions = broker.shards.dirs().for_partitions().len();
    let has_good_one = disks[..for_partitions].iter().any(|disk| !disk.is_demoted(now));

    let mut slowest = DiskLatency::default();
    for disk in disks.iter().filter(|disk| !(has_good_one && disk.is_demoted(now))) {
        let latency = disk.latency(now)?;
        slowest.typical = slowest.typical.max(latency.typical);
        slowest.worst = slowest.worst.max(latency.worst);
    }
    Some(slowest)
}

pub(super) async fn ask_disk_latency(broker: &Broker, peer: BrokerId) -> Option<DiskLatency> {
    let limit = time_limit(broker, ANSWER_MAX);
    let (typical, worst) = ask(broker, peer, &klamm_private::DiskLatency, limit).await?.ok()??;

    Some(DiskLatency { typical, worst })
}

/// Returns false if the peer cannot connect to this broker, and `None` if it does not respond.
pub(super) async fn ask_to_connect(broker: &Broker, peer: BrokerId) -> Option<bool> {
    let limit = time_limit(broker, CONNECT_MAX) + time_limit(broker, ANSWER_MAX);
    let answer = ask(broker, peer, &ConnectTo(broker.node.id.0), limit).await?;

    Some(answer != Ok(Some(false)))
}

/// The time is by the clock of the active controller, so it only shows whether there was another fetch.
pub(super) async fn ask_last_fetch(broker: &Broker, peer: BrokerId) -> Option<Mono> {
    if broker.controller.leadership().active {
        return last_metadata_fetch(broker, peer);
    }
    broker.call_controller(&LastFetchOf(peer.0), answer_deadline(broker)).await?.map(Mono)
}

pub(super) async fn report_demotion(broker: &Broker) {
    if broker.controller.leadership().active {
        broker.controller.note_demoted(broker.node.id);
    } else {
        broker.call_controller(&Demoted(broker.node.id.0), answer_deadline(broker)).await;
    }
}

/// Returns the partitions that `follower` has up to the given end, in the given leader epoch.
pub(super) async fn ask_for_log_ends(
    broker: &Broker,
    follower: BrokerId,
    wanted: Vec<(TopicIdPartition, LeaderEpoch, EpochEnd)>,
) -> BTreeSet<TopicIdPartition> {
    let mut topics: BTreeMap<TopicId, Vec<FetchPartition>> = BTreeMap::new();
    for (id, leader_epoch, last) in wanted {
        topics.entry(id.topic).or_default().push(FetchPartition {
            partition: id.partition.0,
            current_leader_epoch: leader_epoch.0,
            fetch_offset: last.end.0,
            last_fetched_epoch: last.epoch.0,
            ..Default::default()
        });
    }

    let topic =
        |(id, partitions): (TopicId, _)| FetchTopic { topic_id: id.0, partitions, ..Default::default() };
    let request = FetchRequest {
        replica_state: ReplicaState { replica_id: ANY_REPLICA, replica_epoch: -1 },
        max_bytes: 0,
        topics: topics.into_iter().map(topic).collect(),
        ..Default::default()
    };
    let deadline = answer_deadline(broker);
    let response = broker.links.request(broker, follower, &request, deadline).await.unwrap_or_default();

    // A shorter log answers with an error, or with the end of the last common epoch.
    let mut confirmed = BTreeSet::new();
    for topic in &response.responses {
        for one in &topic.partitions {
            if one.error_code == ErrorCode::None.code() && one.diverging_epoch.end_offset < 0 {
                let partition = PartitionIndex(one.partition_index);
                confirmed.insert(TopicIdPartition { topic: TopicId(topic.topic_id), partition });
            }
        }
    }
    confirmed
}
