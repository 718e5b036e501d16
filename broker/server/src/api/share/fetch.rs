//! ShareFetch: applies acknowledgements, and then acquires records. It waits for some if the client asks for that.

use super::{
    acknowledge::{CLOSES, Leaders, OPENS, Outcomes, acknowledge, continue_session, lock_millis},
    admit_member, error_fields, partition_id, refusal,
};
use crate::{api::call::Call, state::metadata_view::BrokerAddress};
use klamm_partition::{Interest, ResponseRoom};
use klamm_protocol::{
    ErrorCode, Records, Refused, ShareFetchRequest, ShareFetchResponse,
    share_fetch_response::{
        AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
    },
};
use klamm_security::acl::Operation;
use klamm_share::{Acknowledgement, Acquired, Demand};
use klamm_share_runtime::{Acquisition, Delivery, Session, acquire, notice_resets};
use klamm_types::{Mono, TopicIdPartition, chunks_len};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Kafka's number for the mode `record_limit` (KIP-1206).
const RECORD_LIMIT: i8 = 1;

type Deliveries = BTreeMap<TopicIdPartition, Result<Delivery, Refused>>;

pub async fn handle(call: Arc<Call>, request: ShareFetchRequest) -> ShareFetchResponse {
    let served = serve(&call, &request).await;
    if served.as_ref().is_err_and(|refused| refused.code == ErrorCode::ShareSessionLimitReached) {
        call.broker.node.world.clock.sleep_until(deadline(&call, &request)).await; // the client asks again at once
    }
    let (error_code, error_message) = error_fields(&served);
    ShareFetchResponse { error_code, error_message, ..served.unwrap_or_default() }
}

fn deadline(call: &Call, request: &ShareFetchRequest) -> Mono {
    call.arrived.plus(Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)))
}

async fn serve(call: &Call, request: &ShareFetchRequest) -> Result<ShareFetchResponse, Refused> {
    let invalid = |message| Err(Refused::new(ErrorCode::InvalidRequest, message));
    let (group, member) = admit_member(call, request.group_id.as_ref(), request.member_id.as_ref())?;
    let limits = [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms];
    if request.is_renew_ack && limits != [0; 4] {
        return invalid("a request that renews locks must not ask for records");
    }
    let (mut named, mut parsed, epoch) = (Vec::new(), BTreeMap::new(), request.share_session_epoch);
    for topic in &request.topics {
        for partition in &topic.partitions {
            let (id, batches) =
                (partition_id(topic.topic_id, partition.partition_index), &partition.acknowledgement_batches);
            named.push(id);
            if !batches.is_empty() {
                let batches =
                    batches.iter().map(|one| (one.first_offset, one.last_offset, &one.acknowledge_types[..]));
                parsed.insert(id, Acknowledgement::parse(batches, request.is_renew_ack));
            }
        }
    }
    let session = match epoch {
        OPENS if !parsed.is_empty() => {
            return invalid("a request that opens a session must not acknowledge records");
        }
        OPENS => {
            let session = call.broker.shares.open_session(&*call.broker, group, member)?;
            call.connection.shares.add(call.broker.shared().clone(), &session);
            session
        }
        _ => continue_session(call, group, member, epoch)?,
    };
    let forgotten = request.forgotten_topics_data.iter().filter(|_| epoch != OPENS);
    let forgotten: Vec<_> = forgotten
        .flat_map(|topic| topic.partitions.iter().map(|index| partition_id(topic.topic_id, *index)))
        .collect();
    let added = match epoch {
        CLOSES => Vec::new(),
        _ => session
            .update(&*call.broker, &named, &forgotten)
            .inspect_err(|_| call.broker.shares.close_session(&session))?,
    };
    let outcomes = acknowledge(call, &session, parsed, epoch).await;
    let mut deliveries = Deliveries::new();
    if epoch != CLOSES && !request.is_renew_ack {
        notice_resets(call.broker.shared().clone(), &session, &added).await;
        deliveries = Fetch::new(call, request, &session).acquire_enough().await;
        session.note_fetch(call.broker.node.now());
        added.into_iter().for_each(|id| _ = deliveries.entry(id).or_insert_with(|| Ok(Delivery::default())));
    }
    Ok(ShareFetchResponse {
        acquisition_lock_timeout_ms: lock_millis(&session),
        ..respond(call, deliveries, &outcomes)
    })
}

/// The part of a request that acquires records.
struct Fetch<'a> {
    call: &'a Call,
    session: &'a Arc<Session>,
    demand: Demand,
    bytes_min: u32,
    bytes_max: u32,
    deadline: Mono,
}

impl<'a> Fetch<'a> {
    fn new(call: &'a Call, request: &ShareFetchRequest, session: &'a Arc<Session>) -> Self {
        let unsigned = |number: i32| u32::try_from(number).unwrap_or(0);
        let bytes_max =
            call.limit_fetched_bytes(unsigned(request.max_bytes).min(call.broker.fetches.bytes_max));
        let demand = Demand {
            member: session.member.clone(),
            records_max: if request.max_bytes > 0 { unsigned(request.max_records) } else { 0 },
            is_strict: request.share_acquire_mode == RECORD_LIMIT,
            range_records: unsigned(request.batch_size),
        };
        let bytes_min = unsigned(request.min_bytes).min(bytes_max);
        Self { call, session, demand, bytes_min, bytes_max, deadline: deadline(call, request) }
    }

    /// Locks begin when the records are acquired. So a fetch with a minimum of bytes first only counts them.
    async fn acquire_enough(&self) -> Deliveries {
        let (world, watch) = (&self.call.broker.node.world, &self.session.watch);
        let mut is_last = self.bytes_min == 0;
        loop {
            is_last |= self.call.broker.node.now() >= self.deadline;
            let mut acquires = is_last || self.bytes_min == 1;
            let mut deliveries = Deliveries::new();
            if !acquires {
                deliveries = self.pass(0).await;
                let bytes: u64 =
                    deliveries.values().flatten().map(|one| u64::from(one.available_bytes)).sum();
                acquires =
                    bytes >= self.bytes_min.into() || deliveries.values().flatten().any(|one| one.is_full);
            }
            if acquires {
                deliveries.extend(self.pass(self.demand.records_max).await);
            }
            deliveries.retain(|_, delivery| !delivery.as_ref().is_ok_and(|one| one.acquired.is_empty()));
            // An error that the client cannot mend must not make it ask without a pause for its other partitions.
            let is_urgent = |delivery: &Result<Delivery, Refused>| match delivery {
                Ok(_) => true,
                Err(refused) => refused.code == ErrorCode::NotLeaderOrFollower,
            };
            if is_last
                || deliveries.values().any(is_urgent)
                || deliveries.len() == self.session.partition_count()
                || self.session.is_closed()
            {
                return deliveries;
            }
            let _ = world.deadline(self.deadline, watch.wait()).await; // the next pass sees the time
        }
    }

    /// Goes through the due partitions until it has `records_max` records. With 0 it only counts their bytes.
    async fn pass(&self, records_max: u32) -> Deliveries {
        let (mut deliveries, mut room) = (Deliveries::new(), ResponseRoom::new(self.bytes_max));
        let mut demand = Demand { records_max, ..self.demand.clone() };
        for (id, interest) in self.session.due() {
            let delivery = self.acquire(id, interest, demand.clone(), room).await;
            let (mut records, mut is_first) = (0, false);
            match &delivery {
                Ok(delivery) if delivery.is_drained => self.session.rest(id),
                Ok(delivery) if !delivery.acquired.is_empty() => {
                    records =
                        delivery.acquired.iter().map(|one| one.offsets.end.0 - one.offsets.start.0).sum();
                    room.take(chunks_len(&delivery.records) as u32);
                    is_first = self.session.note_delivery(id);
                }
                _ => {}
            }
            deliveries.insert(id, delivery);
            demand.records_max =
                demand.records_max.saturating_sub(u32::try_from(records).unwrap_or(u32::MAX));
            // Kafka answers a new session as soon as one partition is loaded, and tests of clients rely on that.
            if is_first || records > 0 && demand.records_max == 0 {
                break;
            }
        }
        deliveries
    }

    async fn acquire(
        &self,
        id: TopicIdPartition,
        interest: Arc<Interest>,
        demand: Demand,
        room: ResponseRoom,
    ) -> Result<Delivery, Refused> {
        let broker = &self.call.broker;
        self.call.check_topic_id(Operation::Read, id.topic.0).map_err(refusal)?;
        let share = broker.shares.find_or_load(broker.shared().clone(), self.session, id)?;
        acquire(&**broker, Acquisition { share, session: Arc::clone(self.session), interest, demand, room })
            .await
    }
}

fn respond(call: &Call, mut deliveries: Deliveries, outcomes: &Outcomes) -> ShareFetchResponse {
    outcomes.keys().for_each(|id| _ = deliveries.entry(*id).or_insert_with(|| Ok(Delivery::default())));
    let (mut response, mut leaders) = (ShareFetchResponse::default(), Leaders::default());
    for (id, delivery) in deliveries {
        let (error_code, error_message) = error_fields(&delivery);
        let (acknowledge_error_code, acknowledge_error_message) =
            outcomes.get(&id).map(error_fields).unwrap_or_default();
        let (leader_id, leader_epoch) = leaders.name(call, id, &delivery);
        let Delivery { acquired, records, .. } = delivery.unwrap_or_default();
        let range = |Acquired { offsets, deliveries }| AcquiredRecords {
            first_offset: offsets.start.0,
            last_offset: offsets.end.0 - 1,
            delivery_count: deliveries,
        };
        let data = PartitionData {
            partition_index: id.partition.0,
            error_code,
            error_message,
            acknowledge_error_code,
            acknowledge_error_message,
            current_leader: LeaderIdAndEpoch { leader_id, leader_epoch },
            records: Records::from(records),
            acquired_records: acquired.into_iter().map(range).collect(),
        };
        match response.responses.last_mut() {
            Some(topic) if topic.topic_id == id.topic.0 => topic.partitions.push(data),
            _ => response
                .responses
                .push(ShareFetchableTopicResponse { topic_id: id.topic.0, partitions: vec![data] }),
        }
    }
    let endpoint = |BrokerAddress { id, host, port, rack }| NodeEndpoint { node_id: id.0, host, port, rack };
    response.node_endpoints = leaders.addresses(call).into_iter().map(endpoint).collect();
    response
}
