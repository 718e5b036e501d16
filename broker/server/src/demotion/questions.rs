//! The questions of a node that doubts itself, and the answers of its peers.
//!
//! A question is the only key of a DescribeConfigs request, so a broker that does not know it answers without a value.

use crate::{mutants, state::Broker};
use klamm_metadata::ResourceKind;
use klamm_partition::ANY_REPLICA;
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode, FetchRequest,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
};
use klamm_replication::{EpochEnd, demotion::DiskLatency};
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, Str, TopicId, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The value is the typical and the worst latency of the peer's slowest disk, in microseconds.
const DISK_LATENCY: &str = "klamm.disk.latency";

/// Followed by the id of a broker. The value says whether the peer can connect to it.
const CONNECT_TO: &str = "klamm.connect.to.";

/// Both are lengthened by [`time_limit`].
const CONNECT_MAX: Duration = Duration::from_millis(1500);
const ANSWER_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Question {
    DiskLatency,
    ConnectTo(BrokerId),
}

impl Question {
    pub(crate) fn of(request: &DescribeConfigsRequest) -> Option<Self> {
        let [resource] = &request.resources[..] else { return None };
        let [key] = resource.configuration_keys.as_deref()? else { return None };

        match key.as_str() {
            _ if resource.resource_type != ResourceKind::Broker.wire() => None,
            DISK_LATENCY => Some(Self::DiskLatency),
            key => Some(Self::ConnectTo(BrokerId(key.strip_prefix(CONNECT_TO)?.parse().ok()?))),
        }
    }

    fn key(self) -> Str {
        match self {
            Self::DiskLatency => Str::from_static(DISK_LATENCY),
            Self::ConnectTo(id) => format!("{CONNECT_TO}{id}").into(),
        }
    }

    /// The caller checks the permission.
    pub(crate) async fn answer(self, broker: &Broker) -> DescribeConfigsResponse {
        let value = match self {
            Self::DiskLatency => slowest_disk(broker)
                .map(|latency| format!("{} {}", latency.typical.as_micros(), latency.worst.as_micros())),
            Self::ConnectTo(id) => {
                let deadline = broker.node.now().plus(time_limit(broker, CONNECT_MAX));
                let connected = broker.node.world.deadline(deadline, broker.connect_to(id)).await;
                Some(matches!(connected, Ok(Ok(_))).to_string())
            }
        };

        let entry = DescribeConfigsResourceResult {
            name: self.key(),
            value: value.map(Str::from),
            ..Default::default()
        };
        let resource_type = ResourceKind::Broker.wire();
        let result = DescribeConfigsResult { resource_type, configs: vec![entry], ..Default::default() };
        DescribeConfigsResponse { results: vec![result], ..Default::default() }
    }

    /// `None` if there is no response. The text is empty if the peer does not know the answer.
    async fn ask(self, broker: &Broker, peer: BrokerId, limit: Duration) -> Option<Str> {
        let resource = DescribeConfigsResource {
            resource_type: ResourceKind::Broker.wire(),
            resource_name: Str::default(),
            configuration_keys: Some(vec![self.key()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let deadline = broker.node.now().plus(limit);

        let response = if broker.node.settings.is_broker() {
            broker.links.request(broker, peer, &request, deadline).await.ok()?
        } else {
            broker.node.world.deadline(deadline, ask_controller(broker, peer, &request)).await.ok()??
        };

        let mut entries = response.results.into_iter().flat_map(|result| result.configs);
        Some(entries.find(|entry| entry.name == self.key()).and_then(|entry| entry.value).unwrap_or_default())
    }
}

/// Lengthens a limit on a slow cluster. A past outage must not, because producers wait for the demotion.
pub(crate) fn time_limit(broker: &Broker, on_fast_cluster: Duration) -> Duration {
    if mutants::WaitLongerAfterStall.active() {
        return broker.controller.stretch(on_fast_cluster);
    }

    broker.controller.stretch_by_lasting_delay(on_fast_cluster)
}

async fn ask_controller(
    broker: &Broker,
    id: BrokerId,
    request: &DescribeConfigsRequest,
) -> Option<DescribeConfigsResponse> {
    let endpoint = broker.controller.quorum().endpoints_of(id).first()?.clone();
    let mut connection =
        broker.node.peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await.ok()?;

    connection.call(request).await.ok()
}

/// Demoted disks count only if the node has no other one for partitions, because they take over no work.
fn slowest_disk(broker: &Broker) -> Option<DiskLatency> {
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
    let answer = Question::DiskLatency.ask(broker, peer, time_limit(broker, ANSWER_MAX)).await?;
    let mut values = answer.split(' ').map_while(|micros| micros.parse().ok()).map(Duration::from_micros);

    Some(DiskLatency { typical: values.next()?, worst: values.next()? })
}

/// Returns false if the peer cannot connect to this broker, and `None` if it does not respond.
pub(super) async fn ask_to_connect(broker: &Broker, peer: BrokerId) -> Option<bool> {
    let limit = time_limit(broker, CONNECT_MAX) + time_limit(broker, ANSWER_MAX);
    let answer = Question::ConnectTo(broker.node.id).ask(broker, peer, limit).await?;

    Some(answer != "false")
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
    let deadline = broker.node.now().plus(time_limit(broker, ANSWER_MAX));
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
