//! Fetch: reads records on the log threads, and waits for more if the client asks for it.

use super::{
    archived::add_archived,
    empty_batches::omit_empty_batches,
    fetch_racks::{CrossRackRecords, held_until, wait_while_held, way_back},
    fetch_records::load_records,
    fetch_topics::ResponseTopics,
};
use crate::{
    api::call::Call,
    fetch::{DuePartition, ReadOutcome, ReportedOffsets, SessionFetch, SessionRequest},
    partition_txn::aborted_of,
    state::RequiredRole,
};
use klamm_partition::{
    ANY_REPLICA, AbortedRange, ByShard, FetchClient, FollowerId, Holdback, LocalPartition, PartitionFetch,
    PartitionKey, ReadRequest, ReadResult, Reader, ResponseRoom,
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
use std::{sync::Arc, time::Duration};

/// The first version with the consumer's rack. Such consumers may read from any replica (KIP-392).
const ANY_REPLICA_FROM: i16 = 11;

/// The first version with topic ids (KIP-516).
const TOPIC_IDS_FROM: i16 = 13;

/// The first version with the follower's broker epoch (KIP-903).
const REPLICA_STATE_FROM: i16 = 15;

/// The first version whose response names the new leader to a client with old metadata (KIP-951).
const LEADER_FROM: i16 = 16;

/// Kafka's number for the isolation level `read_committed` (KIP-98).
const READ_COMMITTED: i8 = 1;

/// The result of reading one partition.
type Outcome = Result<ReadResult, ErrorCode>;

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
    let fetch = match call.broker.fetches.sessions().resolve(now, session_request, random) {
        Ok(fetch) => fetch,
        Err(error) => return FetchResponse { error_code: error.code(), ..Default::default() },
    };
    let bytes_max = u32::try_from(request.max_bytes).unwrap_or(0).min(call.broker.fetches.bytes_max);
    let bytes_max = call.limit_fetched_bytes(bytes_max);
    let (session, incremental) = (fetch.session, fetch.incremental);
    let client = client_of(&call, &request);
    let (due, outcomes) = read_enough(&call, &request, &client, fetch, bytes_max).await;
    if call.broker.linger.has_begun() {
        // KafkaJS deadlocks when it gets records from a broker that its metadata no longer lists.
        call.hang_up("the broker is stopping");
    }
    count_throttled(&call, &outcomes);
    record_use(&call, &request, &outcomes);
    let mut response = FetchResponse { session_id: session, ..Default::default() };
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
        let is_reported = record_result(&call, session, &key, &outcome);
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
    if is_broker || call.client_id.starts_with(crate::standby::CLIENT_ID_PREFIX) {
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
        None => FetchClient::Consumer { same_rack: brokers_in_rack(call, &request.rack_id) },
    }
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
fn limit_of(call: &Call, request: &FetchRequest) -> Limit {
    match request.isolation_level {
        _ if follower_of(call, request).is_some() || is_peer(call, request) => Limit::End,
        READ_COMMITTED => Limit::LastStable,
        _ => Limit::HighWatermark,
    }
}

/// Reads the due partitions. While they have less than `min_bytes`, waits for changes and reads again, until `max_wait_ms` is over.
async fn read_enough(
    call: &Call,
    request: &FetchRequest,
    client: &FetchClient,
    fetch: SessionFetch,
    bytes_max: u32,
) -> (Vec<DuePartition>, Vec<Outcome>) {
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let deadline = call.arrived.plus(wait);
    let min_bytes = u32::try_from(request.min_bytes).unwrap_or(0).min(bytes_max);
    let limit = limit_of(call, request);
    let room = ResponseRoom::new(bytes_max);
    let reader = reader_of(call, request);
    let SessionFetch { session, mut due, watch, incremental } = fetch;
    let closes_session = !incremental && due.is_empty(); // a request without partitions only closes its session
    loop {
        let held_until = held_until(call, request, client);
        let holdback = if held_until.is_some() { Holdback::All } else { throttle_of(call, client) };
        let mut outcomes = read_warm(call, &due, (room, limit, client, holdback)).await;
        let (world, mut has_waited) = (&call.broker.node.world, false);
        if outcomes.iter().flatten().any(|read| read.archived.is_some()) {
            let give_up = async { world.deadline(deadline, watch.wait()).await.unwrap_or_default() };
            // boxed, so that other fetches do not pay for its size
            has_waited = Box::pin(add_archived(&call.broker, &due, &mut outcomes, room, give_up)).await;
        }
        let bytes: u64 = outcomes.iter().flatten().map(|read| u64::from(read.counted_bytes())).sum();
        let mut read =
            due.iter().zip(&outcomes).filter_map(|(due, outcome)| Some((due, outcome.as_ref().ok()?)));
        let enough = bytes >= u64::from(min_bytes)
            || wait.is_zero()
            || closes_session
            || read.any(|(due, read)| read.bytes() > 0 && read.counted_bytes() >= due.fetch.bytes_max)
            || outcomes.iter().any(Result::is_err)
            || outcomes.iter().flatten().any(|read| read.archived.is_some() && read.bytes() > 0)
            || has_waited && call.broker.node.now() >= deadline
            || outcomes.iter().flatten().any(|read| read.diverging.is_some() || read.preferred.is_some())
            || has_new_offsets(call, session, reader, &due, &outcomes);
        let change = async {
            match held_until {
                Some(until) => Box::pin(wait_while_held(call, &watch, until)).await,
                None => watch.wait().await,
            }
        };
        if enough || !has_waited && world.deadline(deadline, change).await.is_err() {
            return (due, outcomes);
        }
        // a fetch without a session reads all its partitions again
        due = due_again(call, session, &due, &outcomes).unwrap_or(due);
    }
}

fn throttle_of(call: &Call, client: &FetchClient) -> Holdback {
    let is_follower = matches!(client, FetchClient::Follower(_));
    if is_follower && call.broker.throttles.leader.is_exceeded(call.broker.node.now()) {
        Holdback::Throttled
    } else {
        Holdback::None
    }
}

/// The partitions that a session reads after a change. A step of the sweep has thousands, which need no second read.
fn due_again(
    call: &Call,
    session: i32,
    due: &[DuePartition],
    outcomes: &[Outcome],
) -> Option<Vec<DuePartition>> {
    let mut sessions = call.broker.fetches.sessions();
    for (due, outcome) in due.iter().zip(outcomes) {
        if let (offsets, ReadOutcome::Empty) = summary_of(outcome) {
            sessions.settle(session, &due.key, offsets);
        }
    }

    sessions.due(session)
}

/// Returns true if a follower must get a response at once because of a new offset:
///
/// - the log start, because a DeleteRecords request waits until the follower has deleted the records too
/// - the high watermark, if consumers read from the follower
fn has_new_offsets(
    call: &Call,
    session: i32,
    reader: Reader,
    due: &[DuePartition],
    outcomes: &[Outcome],
) -> bool {
    if reader != Reader::Follower {
        return false;
    }

    let sessions = call.broker.fetches.sessions();
    let mut read = due.iter().zip(outcomes).filter_map(|(due, outcome)| Some((due, outcome.as_ref().ok()?)));
    read.any(|(DuePartition { key, interest, .. }, read)| {
        sessions.lacks_log_start(session, key, read.log_start)
            || interest.has_consumers() && sessions.lacks_high_watermark(session, key, read.high_watermark)
    })
}

fn local_partition(
    call: &Call,
    key: &PartitionKey,
    client: &FetchClient,
) -> Result<LocalPartition, ErrorCode> {
    let (broker, PartitionKey { id, name, partition }) = (&call.broker, key);
    let role = match client {
        // Consumers return to the leader only every few minutes, and would fall behind with this replica until then.
        FetchClient::Consumer { .. } if broker.fetches.rack_aware => RequiredRole::InSync,
        FetchClient::Consumer { .. } | FetchClient::Peer => RequiredRole::Replica,
        FetchClient::LeaderOnlyConsumer | FetchClient::Follower(_) => RequiredRole::Leader,
    };
    let is_follower = matches!(client, FetchClient::Follower(_) | FetchClient::Peer); // its permission is checked once for the request
    let local = if call.version >= TOPIC_IDS_FROM {
        if !is_follower {
            call.check_topic_id(Operation::Read, id.0)?;
        }
        broker.partition_by_id(id.0, *partition, role)
    } else {
        if !is_follower {
            call.check_topic(Operation::Read, name)?;
        }
        broker.partition_by_name(name, *partition, role)
    }?;

    let is_held = !is_follower && crate::undelete::holds_readers(broker, local.id.topic);
    if is_held { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(local) }
}

/// Reads the partitions until their data is in the page cache, so that no log thread waits for the device. The
/// first pass may need the index of a segment, the second one the records near the offset,
/// and the third one the index of aborted transactions.
async fn read_warm(
    call: &Call,
    due: &[DuePartition],
    limits: (ResponseRoom, Limit, &FetchClient, Holdback),
) -> Vec<Outcome> {
    let world = &call.broker.node.world;
    let mut outcomes = Vec::new();
    for waits in [false, false, false, true] {
        outcomes = read(call, due, limits, waits).await;
        if outcomes.iter().flatten().all(|read| read.uncached.is_none()) {
            break;
        }
        let uncached: Vec<_> = outcomes.iter().flatten().filter_map(|read| read.uncached.clone()).collect();
        world.warm(uncached).await;
    }
    outcomes
}

/// Reads the partitions once, one log thread after the other. The first partition with records returns a whole batch, even if that is
/// larger than the limit (KIP-74).
async fn read(
    call: &Call,
    due: &[DuePartition],
    (mut room, limit, client, holdback): (ResponseRoom, Limit, &FetchClient, Holdback),
    waits: bool,
) -> Vec<Outcome> {
    let mut outcomes: Vec<Outcome> = Vec::with_capacity(due.len());
    let mut by_shard = ByShard::default();
    for (slot, DuePartition { key, fetch, interest }) in due.iter().enumerate() {
        let partition = local_partition(call, key, client);
        // The error of a local partition stays if its log thread does not answer.
        outcomes.push(Err(partition.err().unwrap_or(ErrorCode::NotLeaderOrFollower)));

        let Ok(partition) = partition else { continue };
        let (fetch, client, interest) = (fetch.clone(), client.clone(), Some(Arc::clone(interest)));
        let item = ReadRequest { partition: partition.id, fetch, limit, client, holdback, interest, waits };
        by_shard.push(partition.shard, (slot, item));
    }

    for (shard, items) in by_shard {
        if !matches!(client, FetchClient::Follower(_)) && call.broker.shards.is_opening() {
            let ids = items.iter().map(|(_, item)| item.partition).collect();
            Box::pin(call.broker.shards.open_in_steps(shard, ids)).await;
        }

        let results = call.broker.shards.get(shard).ask_quick(move |shard| shard.read_all(items, room)).await;
        let results = match (results, client) {
            (None, FetchClient::Follower(_)) => read_through_gates(call, due, client, shard, room),
            (results, _) => results.unwrap_or_default(),
        };

        for (slot, outcome) in results {
            match &outcome {
                Ok(read) => room.take(read.counted_bytes()),
                Err(ErrorCode::OffsetMovedToTieredStorage) => {
                    if let Ok(partition) = local_partition(call, &due[slot].key, client) {
                        call.broker.bucket.check_head_for_follower(partition.id);
                    }
                }
                Err(_) => {}
            }
            outcomes[slot] = outcome;
        }
    }
    outcomes
}

/// Gives a follower the acknowledged records of a stalled log thread, so that it can take over.
fn read_through_gates(
    call: &Call,
    due: &[DuePartition],
    client: &FetchClient,
    shard: usize,
    mut room: ResponseRoom,
) -> Vec<(usize, Outcome)> {
    let mut results = Vec::new();
    for (slot, DuePartition { key, fetch, .. }) in due.iter().enumerate() {
        if let Ok(partition) = local_partition(call, key, client)
            && partition.shard == shard
            && room.left_bytes() > 0
            && let Some((placement, _)) = call.broker.shards.dirs().placement(partition.id)
            && let Some(read) = placement.gate.read(call.broker.node.world.disk.as_ref(), fetch)
        {
            room.take(read.counted_bytes());
            results.push((slot, Ok(read)));
        }
    }
    results
}

fn record_result(call: &Call, session: i32, key: &PartitionKey, outcome: &Outcome) -> bool {
    let (offsets, kind) = summary_of(outcome);
    call.broker.fetches.sessions().record_result(session, key, offsets, kind)
}

fn summary_of(outcome: &Outcome) -> (ReportedOffsets, ReadOutcome) {
    match outcome {
        Ok(read) => {
            let kind = match read {
                _ if read.preferred.is_some() => ReadOutcome::PreferredReplica,
                _ if read.bytes() > 0 || read.diverging.is_some() => ReadOutcome::Records,
                _ if read.at_end => ReadOutcome::Empty,
                _ => ReadOutcome::NoRoom,
            };
            (ReportedOffsets { high_watermark: read.high_watermark, log_start: read.log_start }, kind)
        }
        Err(_) => {
            (ReportedOffsets { high_watermark: Offset::NONE, log_start: Offset::NONE }, ReadOutcome::Error)
        }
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
        Ok(read) => PartitionData {
            high_watermark: read.high_watermark.0,
            last_stable_offset: read.last_stable.0,
            log_start_offset: read.log_start.0,
            diverging_epoch: read.diverging.unwrap_or_default(),
            preferred_read_replica: read.preferred.unwrap_or(BrokerId::NONE).0,
            aborted_transactions,
            records: Some(Records::from(read.records)),
            ..blank
        },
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
