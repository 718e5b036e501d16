//! Fetch: finds the client and its session, and builds the response from the reads of its partitions.

use super::{
    empty_batches::omit_empty_batches,
    fetch_check::check_reads,
    fetch_racks::{CrossRackRecords, way_back},
    fetch_read::{Outcome, local_partition, read_enough, summary_of},
    fetch_records::load_records,
    fetch_topics::ResponseTopics,
};
use crate::{
    api::call::Call,
    fetch::{DuePartition, SessionRequest},
    partition_txn::aborted_of,
};
use klamm_partition::{
    ANY_REPLICA, AbortedRange, FetchClient, FollowerId, PartitionFetch, PartitionKey, ReadResult, Reader,
};
use klamm_protocol::{
    ErrorCode, FetchRequest, FetchResponse, Records,
    fetch_response::{
        AbortedTransaction, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
    },
};
use klamm_replication::ThrottleEffect;
use klamm_security::acl::Operation;
use klamm_storage::Limit;
use klamm_types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};
use std::sync::Arc;

/// The first version with the consumer's rack. Such consumers may read from any replica (KIP-392).
const ANY_REPLICA_FROM: i16 = 11;

/// The first version with topic ids (KIP-516).
pub(super) const TOPIC_IDS_FROM: i16 = 13;

/// The first version with the follower's broker epoch (KIP-903).
const REPLICA_STATE_FROM: i16 = 15;

/// The first version whose response names the new leader to a client with old metadata (KIP-951).
const LEADER_FROM: i16 = 16;

/// Kafka's number for the isolation level `read_committed` (KIP-98).
const READ_COMMITTED: i8 = 1;

pub async fn handle(call: Arc<Call>, request: FetchRequest) -> FetchResponse {
    let is_replica = || call.is_between_brokers() && call.check_cluster(Operation::ClusterAction).is_ok();
    if let Some(follower) = follower_of(&call, &request) {
        if !is_replica() {
            return authorization_error(&request);
        }
        call.exempt_from_quotas();
        call.broker.demotions.record_fetch(follower.id, call.arrived);
        call.broker.monitor.fetches.lock().insert(follower.id, call.arrived);
    }
    if is_peer(&call, &request) {
        call.exempt_from_quotas();
    }
    let session_request = session_request(&call, &request);
    let now = call.broker.node.now();
    let random = || call.broker.node.world.random_u64();
    let previous = std::mem::take(&mut *call.connection.fetch_session.lock());
    let fetch = match call.broker.fetches.sessions.resolve(now, session_request, &previous, random) {
        Ok(fetch) => fetch,
        Err(error) => return FetchResponse { error_code: error.code(), ..Default::default() },
    };
    let bytes_max = u32::try_from(request.max_bytes).unwrap_or(0).min(call.broker.fetches.bytes_max);
    let bytes_max = call.limit_fetched_bytes(bytes_max);
    let session = fetch.session.clone();
    let incremental = fetch.incremental;
    let client = client_of(&call, &request);
    let (due, mut outcomes) = read_enough(&call, &request, &client, fetch, bytes_max).await;
    check_reads(&call, &client, &due, &mut outcomes).await;
    if call.broker.linger.has_begun() {
        // KafkaJS deadlocks when it gets records from a broker that its metadata no longer lists.
        call.hang_up("the broker is stopping");
    }
    count_throttled(&call, &outcomes);
    record_use(&call, &request, &outcomes);
    let mut response = FetchResponse { session_id: session.id, ..Default::default() };
    let mut topics = ResponseTopics::default();
    let mut names_leader = false;
    let mut cross_rack = CrossRackRecords::begin(&call, &request, &client);
    for (DuePartition { key, .. }, outcome) in due.into_iter().zip(outcomes) {
        let (outcome, aborted) = match request.isolation_level {
            READ_COMMITTED => with_aborted(&call, &client, &key, outcome).await,
            _ => (outcome, None),
        };
        let outcome = match outcome {
            Ok(read) => omit_empty_batches(&call.broker.node.world, read).await,
            error => error,
        };
        outcome.iter().for_each(ReadResult::count_sent);
        if let (Some(cross_rack), Ok(read)) = (&mut cross_rack, &outcome) {
            cross_rack.add(read);
        }
        let (offsets, kind) = summary_of(&outcome);
        let is_reported = session.record_result(&key, offsets, kind);
        if incremental && !is_reported {
            continue;
        }
        let mut data = partition_data(&call, &key, outcome, aborted);
        if data.error_code == ErrorCode::NotLeaderOrFollower.code()
            && let Some(leader) = way_back(&call, &request, &key)
        {
            data.error_code = ErrorCode::None.code();
            data.current_leader = LeaderIdAndEpoch::default();
            data.preferred_read_replica = leader.0;
        }
        names_leader |= data.current_leader.leader_id >= 0;
        topics.push(key, data);
    }
    *call.connection.fetch_session.lock() = session;
    response.responses = topics.finish();
    load_records(&call.broker.node.world, &mut response).await;
    if let Some(cross_rack) = cross_rack {
        cross_rack.finish(&call, &request, &mut response).await;
    }
    if names_leader {
        let nodes = call.broker.metadata.broker_addresses(&call.peer.listener).into_iter();
        response.node_endpoints = nodes
            .map(|node| NodeEndpoint {
                node_id: node.id.0,
                host: node.host,
                port: node.port,
                rack: node.rack,
            })
            .collect();
    }
    response
}

/// Counts the bytes for throttled replicas. As in Kafka, this includes replicas that are in sync.
fn count_throttled(call: &Call, outcomes: &[Outcome]) {
    let read = outcomes.iter().flatten();
    let bytes =
        read.filter(|read| read.throttled != ThrottleEffect::No).map(|read| u64::from(read.bytes())).sum();
    if bytes > 0 {
        call.broker.throttles.leader.record(call.broker.node.now(), bytes);
    }
}

/// A session reads its quiet partitions too, at each step of its sweep. A standby copies topics whether or not anybody
/// needs them.
fn record_use(call: &Call, request: &FetchRequest, outcomes: &[Outcome]) {
    let is_broker = follower_of(call, request).is_some() || is_peer(call, request);
    if is_broker || is_standby(call) {
        return;
    }

    for counters in outcomes.iter().flatten().filter_map(|read| read.fetched.as_ref()) {
        counters.record_use(call.arrived);
        counters.record_user(call.client.principal.name());
    }
}

/// The response to a fetch of a client that may not act as a follower. Kafka has the same one.
fn authorization_error(request: &FetchRequest) -> FetchResponse {
    let partition = |one: &klamm_protocol::fetch_request::FetchPartition| PartitionData {
        partition_index: one.partition,
        error_code: ErrorCode::TopicAuthorizationFailed.code(),
        high_watermark: Offset::NONE.0,
        records: Some(Records::default()),
        ..Default::default()
    };
    let topics = request.topics.iter().map(|topic| FetchableTopicResponse {
        topic: topic.topic.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(partition).collect(),
    });
    FetchResponse { responses: topics.collect(), ..Default::default() }
}

fn session_request(call: &Call, request: &FetchRequest) -> SessionRequest {
    let by_id = call.version >= TOPIC_IDS_FROM;
    let reader = reader_of(call, request);
    let may_have_consumers = reader == Reader::Follower && call.broker.fetches.rack_aware;
    let key = |id, name: &klamm_types::Str, partition| PartitionKey {
        id: klamm_types::TopicId(id),
        name: name.clone(),
        partition: PartitionIndex(partition),
    };
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |partition| {
            let fetch = PartitionFetch {
                offset: Offset(partition.fetch_offset),
                bytes_max: u32::try_from(partition.partition_max_bytes).unwrap_or(0),
                current_leader_epoch: LeaderEpoch(partition.current_leader_epoch),
                last_fetched_epoch: LeaderEpoch(partition.last_fetched_epoch),
                log_start: Offset(partition.log_start_offset),
                has_consumers: may_have_consumers && !partition.has_no_consumers,
            };
            (key(topic.topic_id, &topic.topic, partition.partition), fetch)
        })
    });
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |partition| key(topic.topic_id, &topic.topic, *partition))
    });
    SessionRequest {
        session: request.session_id,
        epoch: request.session_epoch,
        by_id,
        reader,
        limit: limit_of(call, request),
        partitions: partitions.collect(),
        forgotten: forgotten.collect(),
    }
}

/// The follower that sent the request. `None` for consumers.
pub fn follower_of(call: &Call, request: &FetchRequest) -> Option<FollowerId> {
    let (id, epoch) = if call.version >= REPLICA_STATE_FROM {
        (request.replica_state.replica_id, request.replica_state.replica_epoch)
    } else {
        (request.replica_id, -1)
    };
    (id >= 0).then_some(FollowerId { id: BrokerId(id), epoch: (epoch >= 0).then_some(BrokerEpoch(epoch)) })
}

/// Returns true if another broker repairs its log.
fn is_peer(call: &Call, request: &FetchRequest) -> bool {
    request.replica_state.replica_id == ANY_REPLICA
        && call.is_between_brokers()
        && call.may_on_cluster(Operation::ClusterAction)
}

fn client_of(call: &Call, request: &FetchRequest) -> FetchClient {
    match follower_of(call, request) {
        Some(follower) => FetchClient::Follower(follower),
        None if is_peer(call, request) => FetchClient::Peer,
        None if call.version < ANY_REPLICA_FROM => FetchClient::LeaderOnlyConsumer,
        None => FetchClient::Consumer {
            same_rack: brokers_in_rack(call, &request.rack_id),
            is_standby: is_standby(call),
        },
    }
}

fn is_standby(call: &Call) -> bool {
    call.client_id.starts_with(crate::standby::CLIENT_ID_PREFIX)
}

/// The brokers to which a consumer in `rack` may be sent. Empty if consumers read from leaders only.
fn brokers_in_rack(call: &Call, rack: &str) -> Arc<[BrokerId]> {
    if rack.is_empty() || !call.broker.fetches.rack_aware {
        return Arc::default();
    }
    let in_rack = |one: &klamm_metadata::Broker| !one.fenced && one.rack.as_deref() == Some(rack);
    let addresses = call.broker.metadata.broker_addresses_where(&call.peer.listener, in_rack);
    addresses.iter().map(|one| one.id).collect()
}

fn reader_of(call: &Call, request: &FetchRequest) -> Reader {
    if follower_of(call, request).is_some() { Reader::Follower } else { Reader::Consumer }
}

/// The end of the records that the client may read.
pub(super) fn limit_of(call: &Call, request: &FetchRequest) -> Limit {
    match request.isolation_level {
        _ if follower_of(call, request).is_some() || is_peer(call, request) => Limit::End,
        READ_COMMITTED => Limit::LastStable,
        _ => Limit::HighWatermark,
    }
}

/// Adds the aborted transactions to a read for a read-committed consumer. If they are unknown, the response has no records, and the consumer
/// asks again.
async fn with_aborted(
    call: &Call,
    client: &FetchClient,
    key: &PartitionKey,
    outcome: Outcome,
) -> (Outcome, Option<Vec<AbortedTransaction>>) {
    let Ok(mut read) = outcome else { return (outcome, Some(Vec::new())) };
    let found = match read.aborted.take() {
        Some(indexed) => Ok(Some(indexed)),
        None => async { aborted_of(&call.broker, local_partition(call, key, client)?, &read).await }.await,
    };
    let listed =
        |one: &AbortedRange| AbortedTransaction { producer_id: one.producer.0, first_offset: one.first.0 };
    match found {
        Ok(Some(aborted)) => (Ok(read), Some(aborted.iter().map(listed).collect())),
        Ok(None) => (Ok(ReadResult { records: Vec::new(), ..read }), Some(Vec::new())),
        Err(error) => (Err(error), None),
    }
}

fn partition_data(
    call: &Call,
    key: &PartitionKey,
    outcome: Outcome,
    aborted_transactions: Option<Vec<AbortedTransaction>>,
) -> PartitionData {
    let blank = PartitionData { partition_index: key.partition.0, ..Default::default() };
    match outcome {
        Ok(read) => {
            let (high_watermark, last_stable) = read.reported_ends();
            PartitionData {
                high_watermark: high_watermark.0,
                last_stable_offset: last_stable.0,
                log_start_offset: read.log_start.0,
                diverging_epoch: read.diverging.unwrap_or_default(),
                preferred_read_replica: read.preferred.unwrap_or(BrokerId::NONE).0,
                aborted_transactions,
                records: Some(Records::from(read.records)),
                late_appends: read.late_appends,
                ..blank
            }
        }
        Err(error) => {
            let stale = matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch)
                && call.version >= LEADER_FROM;
            let leader =
                stale.then(|| call.broker.metadata.leader_of(key.id.0, &key.name, key.partition)).flatten();
            PartitionData {
                error_code: error.code(),
                high_watermark: Offset::NONE.0,
                records: Some(Records::default()),
                current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| {
                    LeaderIdAndEpoch { leader_id: leader.0, leader_epoch: epoch.0 }
                }),
                ..blank
            }
        }
    }
}
