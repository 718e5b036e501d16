//! The questions of a node that doubts itself, and the answers of its peers.
//!
//! A question is the only key of a DescribeConfigs request, so a broker that does not know it answers without a value.

use crate::{mutants, state::Broker};
use klamm_broker_controller::wire::endpoint_on;
use klamm_metadata::ResourceKind;
use klamm_partition::ANY_REPLICA;
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode, FetchRequest, Request,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
};
use klamm_quorum::Role;
use klamm_replication::{EpochEnd, demotion::DiskLatency};
use klamm_settings::{elements, keys};
use klamm_types::{BrokerId, LeaderEpoch, Mono, PartitionIndex, Str, TopicId, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The value is the typical and the worst latency of the peer's slowest disk, in microseconds.
const DISK_LATENCY: &str = "klamm.disk.latency";

/// Followed by the id of a broker. The value says whether the peer can connect to it.
const CONNECT_TO: &str = "klamm.connect.to.";

/// Followed by the id of a node. The value is the time of its last fetch of the metadata log, in nanoseconds of the
/// active controller's monotonic clock.
const LAST_FETCH_OF: &str = "klamm.last.fetch.of.";

/// Followed by the id of the sender, which tells the active controller that it is demoted. There is no value.
const DEMOTED: &str = "klamm.demoted.";

/// Both are lengthened by [`time_limit`].
const CONNECT_MAX: Duration = Duration::from_millis(1500);
const ANSWER_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Question {
    DiskLatency,
    ConnectTo(BrokerId),
    LastFetchOf(BrokerId),
    Demoted(BrokerId),
}

impl Question {
    pub(crate) fn of(request: &DescribeConfigsRequest) -> Option<Self> {
        let [resource] = &request.resources[..] else { return None };
        let [key] = resource.configuration_keys.as_deref()? else { return None };
        let id_after = |prefix: &str| key.as_str().strip_prefix(prefix)?.parse().ok().map(BrokerId);

        match key.as_str() {
            _ if resource.resource_type != ResourceKind::Broker.wire() => None,
            DISK_LATENCY => Some(Self::DiskLatency),
            _ => id_after(CONNECT_TO)
                .map(Self::ConnectTo)
                .or_else(|| id_after(LAST_FETCH_OF).map(Self::LastFetchOf))
                .or_else(|| id_after(DEMOTED).map(Self::Demoted)),
        }
    }

    fn key(self) -> Str {
        match self {
            Self::DiskLatency => Str::from_static(DISK_LATENCY),
            Self::ConnectTo(id) => format!("{CONNECT_TO}{id}").into(),
            Self::LastFetchOf(id) => format!("{LAST_FETCH_OF}{id}").into(),
            Self::Demoted(id) => format!("{DEMOTED}{id}").into(),
        }
    }

    /// The caller checks the permission.
    pub(crate) async fn answer(self, broker: &Broker) -> DescribeConfigsResponse {
        let value = match self {
            Self::DiskLatency => slowest_disk(broker)
                .map(|latency| format!("{} {}", latency.typical.as_micros(), latency.worst.as_micros())),
            Self::ConnectTo(id) => can_connect(broker, id).await.map(|can| can.to_string()),
            Self::LastFetchOf(id) => last_metadata_fetch(broker, id).map(|time| time.0.to_string()),
            Self::Demoted(id) => {
                broker.controller.note_demoted(id);
                None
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

    fn request(self) -> DescribeConfigsRequest {
        let resource = DescribeConfigsResource {
            resource_type: ResourceKind::Broker.wire(),
            resource_name: Str::default(),
            configuration_keys: Some(vec![self.key()]),
        };
        DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
    }

    fn value_in(self, response: DescribeConfigsResponse) -> Option<Str> {
        let mut entries = response.results.into_iter().flat_map(|result| result.configs);
        entries.find(|entry| entry.name == self.key())?.value
    }

    /// `None` if there is no response. The text is empty if the peer does not know the answer.
    async fn ask(self, broker: &Broker, peer: BrokerId, limit: Duration) -> Option<Str> {
        let request = self.request();
        let deadline = broker.node.now().plus(limit);

        let response = if broker.node.settings.is_broker() {
            broker.links.request(broker, peer, &request, deadline).await.ok()?
        } else {
            ask_voter(broker, peer, &request, deadline).await?
        };
        Some(self.value_in(response).unwrap_or_default())
    }

    async fn ask_active_controller(self, broker: &Broker) -> Option<Str> {
        let leadership = broker.controller.leadership();
        let deadline = broker.node.now().plus(time_limit(broker, ANSWER_MAX));

        let response = if leadership.active {
            self.answer(broker).await
        } else {
            broker.channel.ask(&leadership, &self.request(), deadline).await.ok()?
        };
        self.value_in(response)
    }
}

/// Lengthens a limit on a slow cluster. A past outage must not, because producers wait for the demotion.
pub(crate) fn time_limit(broker: &Broker, on_fast_cluster: Duration) -> Duration {
    if mutants::WaitLongerAfterStall.active() {
        return broker.controller.stretch(on_fast_cluster);
    }

    broker.controller.stretch_by_lasting_delay(on_fast_cluster)
}

pub(super) async fn ask_voter<R: Request>(
    broker: &Broker,
    id: BrokerId,
    request: &R,
    deadline: Mono,
) -> Option<R::Response> {
    let names = broker.node.settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let listener = elements(&names).next().unwrap_or_default();
    let endpoint = endpoint_on(&broker.controller.quorum().voters().get(id)?.endpoints, listener)?.clone();

    let asking = async {
        let mut connection =
            broker.node.peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await?;
        connection.call(request).await
    };
    broker.node.world.deadline(deadline, asking).await.ok()?.ok()
}

/// `None` if a pause of this process has used up the time.
async fn can_connect(broker: &Broker, id: BrokerId) -> Option<bool> {
    let began = broker.node.now();
    let deadline = began.plus(time_limit(broker, CONNECT_MAX));

    match broker.node.world.deadline(deadline, broker.connect_to(id)).await {
        Ok(Ok(_)) => Some(true),
        _ if broker.demotions.has_paused_since(began, broker.node.now()) => None,
        _ => Some(false),
    }
}

/// `None` unless this node leads the quorum. It does not fetch itself, but its answer shows that it runs.
fn last_metadata_fetch(broker: &Broker, id: BrokerId) -> Option<Mono> {
    let quorum = broker.controller.quorum();
    let Role::Leader(leader) = quorum.role() else { return None };
    if id == broker.node.id {
        return Some(broker.node.now());
    }

    let replicas = leader.voters.iter().chain(&leader.observers);
    replicas.filter(|(key, _)| key.id == id).filter_map(|(_, progress)| progress.last_fetch).max()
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

/// The time is by the clock of the active controller, so it only shows whether there was another fetch.
pub(super) async fn ask_last_fetch(broker: &Broker, peer: BrokerId) -> Option<Mono> {
    Question::LastFetchOf(peer).ask_active_controller(broker).await?.parse().ok().map(Mono)
}

pub(super) async fn report_demotion(broker: &Broker) {
    Question::Demoted(broker.node.id).ask_active_controller(broker).await;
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
