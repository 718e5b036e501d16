//! Copies the records that a rejoin will cut into the topic that saves them, with their offsets and transactions.
//!
//! Their log is frozen, and committed up to the end of the cut. So any replica that leads has the same records, and
//! nothing must be compared. The task keeps no state: each step begins at the end of the saving log.

use super::{
    copier::position_of,
    fetcher::{answer_of, append_to_log},
};
use crate::state::{Broker, Peer, RequiredRole};
use futures::future::join_all;
use klamm_metadata::{
    Image,
    decide::standby::{Cut, Mirror, Stage},
};
use klamm_partition::{ANY_REPLICA, MirrorAppend, MirrorPosition};
use klamm_protocol::{
    FetchRequest,
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
};
use klamm_records::BatchHeader;
use klamm_standby::{Answer, CopyRules, Cursor, Step};
use klamm_types::{Bytes, LeaderEpoch, Offset, TopicIdPartition};
use std::{sync::Arc, time::Duration};

const FETCH_BYTES: i32 = 4 << 20;
/// With `FETCH_BYTES`, this limits the memory.
const CONCURRENT_PARTITIONS: usize = 16;
const STEP_MAX: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(100);

struct Saving {
    id: TopicIdPartition,
    epoch: LeaderEpoch,
    origin: TopicIdPartition,
    cut: Cut,
}

pub(super) async fn run(broker: Arc<Broker>) {
    loop {
        super::wait_for(&broker, |image| {
            Mirror::of_cuts(image).any(|(_, mirror)| mirror.stage == Stage::Saving)
        })
        .await;

        let mut has_advanced = false;
        let led = led_by(&broker, &broker.metadata.image());
        for some in led.chunks(CONCURRENT_PARTITIONS) {
            let deadline = broker.node.now().plus(STEP_MAX);
            let steps = some.iter().map(|one| broker.node.world.deadline(deadline, one.step(&broker)));
            has_advanced |= join_all(steps).await.into_iter().flatten().flatten().count() > 0;
        }
        if !has_advanced {
            broker.node.world.sleep(PAUSE).await;
        }
    }
}

fn led_by(broker: &Broker, image: &Image) -> Vec<Saving> {
    let mut led = Vec::new();
    for (topic, mirror) in Mirror::of_cuts(image).filter(|(_, mirror)| mirror.stage == Stage::Saving) {
        for (index, partition) in topic.indexed().filter(|(_, partition)| partition.leader == broker.node.id)
        {
            let id = TopicIdPartition { topic: topic.id, partition: index };
            let origin = TopicIdPartition { topic: mirror.source_topic, partition: index };
            let cut = Cut::of(image, &topic.name, index);
            led.extend(cut.map(|cut| Saving { id, epoch: partition.leader_epoch, origin, cut }));
        }
    }
    led
}

impl Saving {
    /// Returns `None` if it has changed nothing. The status of the rejoin shows a partition that does not advance.
    async fn step(&self, broker: &Broker) -> Option<()> {
        let local = || broker.partition_by_id(self.id.topic.0, self.id.partition, RequiredRole::Leader);
        let position =
            broker.shards.run_on_partitions(vec![(local(), self.epoch)], position_of).await.pop()?.ok()?;

        let records = if position.end < self.cut.end {
            self.fetch(broker, &position).await?
        } else {
            self.aborts(&position)
        };
        if records.is_empty() && position.start >= self.cut.from {
            return None;
        }

        let append = MirrorAppend {
            epoch: self.epoch,
            end: position.end,
            records,
            late_appends: Bytes::new(),
            log_start: self.cut.from,
            expiry: None,
        };
        let (start, end, commit) =
            broker.shards.run_on_partitions(vec![(local(), append)], append_to_log).await.pop()?.ok()?;
        commit.await;
        ((start, end) != (position.start, position.end)).then_some(())
    }

    /// The cursor fills the offsets before the cut.
    async fn fetch(&self, broker: &Broker, position: &MirrorPosition) -> Option<Bytes> {
        let image = broker.metadata.image();
        let leader = image.topic_by_id(self.origin.topic)?.partition(self.origin.partition)?.leader;
        drop(image);

        let partition = FetchPartition {
            partition: self.origin.partition.0,
            fetch_offset: position.end.max(self.cut.from).0,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let request = FetchRequest {
            replica_state: ReplicaState { replica_id: ANY_REPLICA, replica_epoch: -1 },
            max_bytes: FETCH_BYTES,
            topics: vec![FetchTopic {
                topic_id: self.origin.topic.0,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        let now = broker.node.now();
        let mut response = Peer::Broker(leader).ask(broker, &request, now.plus(STEP_MAX)).await?;
        let answer = answer_of(response.responses.pop()?.partitions.pop()?, now).ok()?;

        let mut cursor = Cursor::default();
        cursor.open(position.start, position.end, None, Vec::new());
        let rules = CopyRules {
            epoch: self.epoch,
            tombstones_stay: None,
            stored_age: Duration::ZERO,
            limit: Some(self.cut.end),
            released_start: Offset(0),
        };
        match cursor.receive(
            &Answer { log_start: self.cut.from, high_watermark: self.cut.end, ..answer },
            rules,
            now,
        ) {
            Step::Append { records, .. } => Some(records),
            _ => None,
        }
    }

    /// No marker will end the transactions that are open at the end of the cut.
    fn aborts(&self, position: &MirrorPosition) -> Bytes {
        let mut records = Vec::new();
        for (count, marker) in (0..).zip(&position.aborts) {
            let header = BatchHeader {
                base_offset: position.end.plus(count),
                leader_epoch: self.epoch,
                ..*marker.header()
            };
            records.extend_from_slice(&header.to_bytes());
            records.extend_from_slice(&marker.body());
        }
        records.into()
    }
}
