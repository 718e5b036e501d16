//! A member of the share group. It reads one of its partitions at a time, in a session of a few fetches.

use super::{GROUP, RETRY, admin::Admin, ledger::Ledger};
use crate::broker::{client::Client, workload::TOPIC};
use klamm_protocol::{
    ErrorCode, ShareFetchRequest, ShareGroupHeartbeatRequest,
    share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic},
    share_fetch_response::PartitionData,
};
use klamm_records::Batches;
use klamm_types::{Str, Uuid};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
/// The epoch of the request that closes a session.
const CLOSES: i32 = -1;

/// The default waits after each delivery, less a tenth for clocks that drift.
const WAITS_MS: [u64; 5] = [0, 0, 1285, 2571, 5142];
const DELIVERIES_MAX: i16 = 5;

/// The confirmed releases of a session: the time at which each was sent, and the delivery that it has ended.
type Releases = BTreeMap<i64, (Duration, i16)>;

pub(super) struct Member {
    admin: Admin,
    ledger: Arc<Ledger>,
    id: Str,
    /// It releases some records each time, until the faults have ended.
    has_poison_pills: bool,
    epoch: i32,
    assigned: Vec<(Uuid, i32)>,
}

impl Member {
    pub(super) fn new(admin: &Admin, ledger: &Arc<Ledger>, number: u32, has_poison_pills: bool) -> Self {
        let id = format!("member-{number}").into();
        Self {
            admin: admin.clone(),
            ledger: Arc::clone(ledger),
            id,
            has_poison_pills,
            epoch: 0,
            assigned: Vec::new(),
        }
    }

    pub(super) async fn run(mut self) {
        loop {
            self.heartbeat().await; // without an answer it keeps its partitions
            if !self.assigned.is_empty() {
                self.read(self.assigned[self.random(self.assigned.len() as u64) as usize]).await;
            }
            self.admin.world.sleep(RETRY).await;
        }
    }

    fn random(&self, below: u64) -> u64 {
        self.admin.world.random_u64() % below
    }

    async fn heartbeat(&mut self) -> Option<()> {
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            rack_id: None,
            subscribed_topic_names: (self.epoch == 0).then(|| vec![TOPIC.into()]),
        };
        let response = self.admin.coordinator().await?.call(1, &request).await.ok()?;
        match ErrorCode::from_code(response.error_code)? {
            ErrorCode::None => self.epoch = response.member_epoch,
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch => self.epoch = 0,
            _ => {}
        }
        let topics = response.assignment?.topic_partitions;
        self.assigned =
            topics.iter().flat_map(|one| one.partitions.iter().map(|index| (one.topic_id, *index))).collect();
        Some(())
    }

    /// Each fetch acknowledges the records of the previous one. A session ends with a request, or with its connection.
    async fn read(&self, (topic_id, partition): (Uuid, i32)) -> Option<()> {
        let Admin { world, shared } = &self.admin;
        let (mut client, _) = Client::connect_to_leader(world, &shared.brokers, partition).await.ok()?;
        let (mut verdicts, fetches) = (BTreeMap::new(), 2 + self.random(20) as i32);
        let leader_epoch = client.known_leader_epoch(partition).await?;
        let (mut releases, mut deliveries) = (Releases::new(), BTreeMap::new());
        let closes = self.ledger.is_calm() || self.random(2) == 0;
        for epoch in (0..fetches).chain(closes.then_some(CLOSES)) {
            verdicts
                .iter()
                .filter(|(_, kind)| **kind == ACCEPT)
                .for_each(|(offset, _)| self.ledger.accept((partition, *offset)));
            let asked = self.ledger.now();
            let response =
                client.call(2, &self.request((topic_id, partition), epoch, &verdicts)).await.ok()?;
            (response.error_code == 0).then_some(())?;
            let Some(data) = response.responses.first().and_then(|topic| topic.partitions.first()) else {
                continue;
            };
            if !verdicts.is_empty() {
                let code = ErrorCode::from_code(data.acknowledge_error_code)?;
                shared.count_reached(&format!("share acknowledgement: {}", code.name()));
                let settled =
                    verdicts.iter().filter(|(_, kind)| code == ErrorCode::None && **kind != RELEASE);
                settled.for_each(|(offset, _)| self.ledger.confirm((partition, *offset)));

                let released =
                    verdicts.iter().filter(|(_, kind)| code == ErrorCode::None && **kind == RELEASE);
                releases.extend(released.map(|(offset, _)| (*offset, (asked, deliveries[offset]))));
            }
            (data.error_code == 0).then_some(())?;

            deliveries = delivery_counts(data).collect();
            // A new leader epoch ends all waits.
            if let Some(offset) = self.find_early(&releases, &deliveries)
                && client.known_leader_epoch(partition).await? == leader_epoch
            {
                shared
                    .report_violation(&format!("the shared record {:?} has not waited", (partition, offset)));
            }
            verdicts = self.process(data, asked);
            if !self.ledger.is_calm() {
                world.sleep(Duration::from_millis(self.random(60))).await;
            }
        }
        Some(())
    }

    /// Finds a record that has returned before the end of its wait.
    fn find_early(&self, releases: &Releases, deliveries: &BTreeMap<i64, i16>) -> Option<i64> {
        deliveries.iter().find_map(|(offset, count)| {
            let (at, released) = releases.get(offset).filter(|(_, released)| released + 1 == *count)?;
            let wait = Duration::from_millis(*WAITS_MS.get(*released as usize)?);
            (self.ledger.now() < *at + wait).then_some(*offset)
        })
    }

    fn request(
        &self,
        (topic_id, partition_index): (Uuid, i32),
        epoch: i32,
        verdicts: &BTreeMap<i64, i8>,
    ) -> ShareFetchRequest {
        let batch = |(offset, kind): (&i64, &i8)| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![*kind],
        };
        let partitions = vec![FetchPartition {
            partition_index,
            acknowledgement_batches: verdicts.iter().map(batch).collect(),
        }];
        ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.clone()),
            share_session_epoch: epoch,
            max_wait_ms: 200,
            min_bytes: 1,
            max_records: if self.ledger.is_calm() { 500 } else { 1 + self.random(100) as i32 },
            batch_size: 50,
            share_acquire_mode: self.random(2) as i8,
            topics: vec![FetchTopic { topic_id, partitions }],
            ..Default::default()
        }
    }

    /// Checks the records of a response, and decides about each.
    fn process(&self, data: &PartitionData, asked: Duration) -> BTreeMap<i64, i8> {
        let batches = Batches::new(data.records.bytes().cloned().unwrap_or_default()).map_while(Result::ok);
        let sent: Vec<_> =
            batches.map(|batch| batch.header().base_offset.0..batch.header().next_offset().0).collect();
        let mut verdicts = BTreeMap::new();
        for (offset, deliveries) in delivery_counts(data) {
            let place = (data.partition_index, offset);
            if !sent.iter().any(|batch| batch.contains(&offset)) {
                self.admin
                    .shared
                    .report_violation(&format!("the shared record {place:?} is acquired but not sent"));
            }
            self.ledger.deliver(place, asked);
            let kind = match self.random(100) {
                _ if self.ledger.is_calm() => ACCEPT,
                _ if self.has_poison_pills && offset % 97 == 0 => RELEASE,
                0 => REJECT,
                1..10 => RELEASE,
                _ => ACCEPT,
            };
            // The next delivery may be the last, and its response may be lost.
            if kind == REJECT || deliveries >= DELIVERIES_MAX - 1 {
                self.ledger.allow_discard(place);
            }
            verdicts.insert(offset, kind);
        }
        if !self.ledger.is_calm() && self.random(200) == 0 {
            verdicts.pop_first(); // its lock ends with the session, or expires
        }
        verdicts
    }
}

fn delivery_counts(data: &PartitionData) -> impl Iterator<Item = (i64, i16)> {
    let ranges = data.acquired_records.iter();
    ranges.flat_map(|range| {
        (range.first_offset..=range.last_offset).map(|offset| (offset, range.delivery_count))
    })
}
