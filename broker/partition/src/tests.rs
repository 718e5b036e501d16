//! Replicas of one partition on real logs. The test takes the place of the network and of the controller.

use super::*;
use futures::FutureExt;
use klamm_records::{BatchBuilder, Compression};
use klamm_replication::{EpochEnd, Leadership, Member, PartitionEpoch, ReplicaSettings};
use klamm_storage::{Limit, LogConfig, LogDir, MetaProperties};
use klamm_types::{Chunk, DirectoryId, PartitionIndex, TopicId, TopicPartition, Wall};
use klamm_world::real;
use std::path::PathBuf;

struct Node {
    id: BrokerId,
    shard: Shard,
    path: PathBuf,
    settings: ReplicaSettings,
    /// True if the leader throttle is exceeded.
    holdback: Holdback,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

const TOPIC: TopicId = TopicId(klamm_types::Uuid([7; 16]));
const PARTITION: TopicIdPartition = TopicIdPartition { topic: TOPIC, partition: PartitionIndex(0) };

impl Node {
    fn new(test: &str, id: i32) -> Self {
        let world = real::world();
        let path = std::env::temp_dir().join(format!("klamm-{test}-{id}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let directory_id = DirectoryId(world.uuid());
        let meta = MetaProperties { cluster_id: "c".to_owned(), node_id: BrokerId(id), directory_id };
        LogDir::format(world.disk.as_ref(), &path, &meta).expect("it is new");
        let dir = LogDir::open(Arc::clone(&world.disk), &path).expect("it is formatted");
        let outbox = Arc::new(Outbox::new(world.clone()));
        let shard = Shard::new(world, BrokerId(id), Arc::new(LogDirs::new(vec![dir])), outbox);
        let settings = ReplicaSettings { min_in_sync: 1, ..ReplicaSettings::default() };
        Self { id: BrokerId(id), shard, path, settings, holdback: Holdback::None }
    }

    fn host(&mut self, role: Role) {
        let name = TopicPartition { topic: "t".into(), partition: PARTITION.partition };
        let (settings, config) = (self.settings, Arc::new(LogConfig::default()));
        let replica =
            ReplicaSpec { id: PARTITION, name, role, assignment: Default::default(), settings, config };
        self.shard.host(replica).expect("the directory works");
    }

    fn lead(&mut self, epoch: i32, partition_epoch: i32, in_sync: &[i32]) {
        let member =
            |id| Member { id: BrokerId(id), epoch: None, eligible: true, adding: false, may_lead: false };
        self.host(Role::Leader(Leadership {
            epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(partition_epoch),
            replicas: [1, 2].map(member).to_vec(),
            in_sync: in_sync.iter().copied().map(BrokerId).collect(),
        }));
    }

    fn follow(&mut self, epoch: i32, leader: &Node) {
        self.host(Role::Follower { epoch: LeaderEpoch(epoch), leader: Some(leader.id) });
    }

    /// Produces one record with acks=all.
    fn produce(&mut self, text: &str) -> PendingProduce {
        self.produce_in(LeaderEpoch::NONE, &[text])
    }

    /// Produces one batch with acks=all and a required leader epoch.
    fn produce_in(&mut self, epoch: LeaderEpoch, texts: &[&str]) -> PendingProduce {
        let pending = self.enqueue(epoch, texts);
        self.shard.write_queued();
        pending
    }

    fn enqueue(&mut self, epoch: LeaderEpoch, texts: &[&str]) -> PendingProduce {
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        for text in texts {
            batch.push(Wall(0), None, Some(text.as_bytes()), &[]);
        }
        let pending = PendingProduce::new(1);
        self.shard.enqueue(ProduceWork {
            items: vec![ProduceItem {
                slot: 0,
                partition: PARTITION,
                epoch,
                batch: ValidatedBatch::own(batch.build()),
                guard: None,
            }],
            origin: Origin::Broker,
            wait_for_all: true,
            cut_off: false,
            pending: pending.clone(),
            reservation: None,
        });
        pending
    }

    /// Fetches once from a leader, as a follower.
    fn fetch_from(&mut self, leader: &mut Node) {
        let at = self.shard.positions(&[PARTITION])[0].1.expect("it follows");
        assert_eq!(at.leader, leader.id);
        let fetch = PartitionFetch {
            offset: at.offset,
            bytes_max: if at.is_full { 0 } else { 1 << 20 },
            current_leader_epoch: at.epoch,
            last_fetched_epoch: at.last_epoch,
            log_start: at.log_start,
            has_consumers: false,
        };
        let client = FetchClient::Follower(FollowerId { id: self.id, epoch: None });
        let item = ReadRequest {
            partition: PARTITION,
            fetch,
            limit: Limit::End,
            client,
            holdback: leader.holdback,
            interest: None,
            waits: true,
            takes_bytes: true,
        };
        let room = ResponseRoom::new(1 << 20);
        let read = leader.shard.read_all(vec![(0, item)], room).remove(0).1.expect("in range");
        let bytes_of = |chunk: &Chunk| match chunk {
            Chunk::File(slice) => klamm_storage::read_slice(slice).expect("it can be read"),
            Chunk::Bytes(bytes) => bytes.clone(),
        };
        let records = read.records.iter().flat_map(bytes_of).collect();
        let diverging = read
            .diverging
            .map(|found| EpochEnd { epoch: LeaderEpoch(found.epoch), end: Offset(found.end_offset) });
        let sent = FetchedPartition {
            epoch: at.epoch,
            offset: at.offset,
            high_watermark: read.high_watermark,
            log_start: read.log_start,
            diverging,
            records,
            late_appends: read.late_appends,
        };
        self.shard.append_fetched(vec![(PARTITION, sent)]);
    }

    /// Fetches once as a consumer that knows `epoch`. Returns the preferred replica, whether there are records, and the high watermark.
    fn consume(
        &mut self,
        same_rack: &[i32],
        epoch: i32,
        offset: i64,
    ) -> Result<(Option<BrokerId>, bool, i64), ErrorCode> {
        let fetch = PartitionFetch {
            offset: Offset(offset),
            bytes_max: 1 << 20,
            current_leader_epoch: LeaderEpoch(epoch),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start: Offset::NONE,
            has_consumers: false,
        };
        let same_rack = same_rack.iter().copied().map(BrokerId).collect();
        let item = ReadRequest {
            partition: PARTITION,
            fetch,
            limit: Limit::HighWatermark,
            client: FetchClient::Consumer { same_rack, is_standby: false },
            holdback: Holdback::None,
            interest: None,
            waits: true,
            takes_bytes: false,
        };
        let room = ResponseRoom::new(1 << 20);
        let read = self.shard.read_all(vec![(0, item)], room).remove(0).1?;
        assert!(read.records.iter().all(|chunk| matches!(chunk, Chunk::File(_))), "it takes no bytes");
        Ok((read.preferred, read.bytes() > 0, read.high_watermark.0))
    }

    fn ends(&self) -> (i64, i64) {
        let log = self.shard.partitions[&PARTITION].log();
        (log.end().0, log.high_watermark().0)
    }
}

fn acknowledged(pending: &PendingProduce) -> bool {
    pending.clone().now_or_never().is_some()
        && pending.outcomes_or(ErrorCode::RequestTimedOut).iter().all(Result::is_ok)
}

#[tokio::test]
async fn the_timeout_of_a_batch_begins_after_its_write() {
    let mut one = Node::new("timeout", 1);
    one.lead(0, 0, &[1, 2]);
    let pending = one.enqueue(LeaderEpoch::NONE, &["a"]);

    let before = one.shard.world.clock.now();
    one.shard.partitions.get_mut(&PARTITION).unwrap().write_queued(before);
    assert!(pending.written_at() > Some(before.mono));
}

#[tokio::test]
async fn the_leader_reports_its_wait_for_a_follower_as_a_produce_gap() {
    let (mut one, mut two) = (Node::new("gap", 1), Node::new("gap", 2));
    one.lead(0, 0, &[1, 2]);
    two.follow(0, &one);
    for delay in [0; 12].into_iter().chain([300]) {
        let pending = one.produce("a");
        std::thread::sleep(std::time::Duration::from_millis(delay));
        two.fetch_from(&mut one);
        two.fetch_from(&mut one);
        assert!(acknowledged(&pending));
    }
    let longest = |node: &Node| node.shard.outbox.produce_gaps.all().into_values().max();
    assert!(longest(&one) >= Some(300), "{:?}", longest(&one));
    assert_eq!(longest(&two), None);
}

#[tokio::test]
async fn a_follower_takes_over_and_the_old_leader_truncates() {
    let (mut one, mut two) = (Node::new("takeover", 1), Node::new("takeover", 2));
    one.lead(0, 0, &[1, 2]);
    two.follow(0, &one);
    let first = one.produce("a");
    two.fetch_from(&mut one);
    assert!(!acknowledged(&first), "the leader does not know yet that the follower has it");
    assert_eq!((one.ends(), two.ends()), ((1, 0), (1, 0)));
    two.fetch_from(&mut one);
    assert!(acknowledged(&first));
    let lost = one.produce("never acknowledged");
    assert_eq!((one.ends(), two.ends()), ((2, 1), (1, 1)));

    two.lead(1, 1, &[2]);
    let second = two.produce("b");
    assert!(acknowledged(&second), "no other replica is in sync");
    one.follow(1, &two);
    assert!(!acknowledged(&lost), "its leader was deposed");
    one.fetch_from(&mut two); // learns where the logs differ
    assert_eq!(one.ends(), (1, 1));
    one.fetch_from(&mut two);
    assert_eq!(one.ends(), (2, 2));
    one.fetch_from(&mut two);
    let change = two.shard.outbox.take_isr_changes().and_then(|mut change| change.try_recv().ok());
    let change = change.expect("it has all records and should rejoin the ISR");
    assert_eq!(change.proposal.in_sync.len(), 2);
    let taken = ProposalResult::Accepted {
        partition_epoch: PartitionEpoch(2),
        in_sync: vec![BrokerId(1), BrokerId(2)],
    };
    two.shard.apply_isr_result(&change, taken);
    let third = two.produce("c");
    assert!(!acknowledged(&third), "the other in-sync replica lacks it");
    one.fetch_from(&mut two);
    one.fetch_from(&mut two);
    assert!(acknowledged(&third));
    let epochs = |node: &Node| {
        let log = node.shard.partitions[&PARTITION].log();
        (0..3).map(|at| log.epoch_of(Offset(at)).map(|epoch| epoch.0)).collect::<Vec<_>>()
    };
    assert_eq!(epochs(&one), [Some(0), Some(1), Some(1)]);
    assert_eq!(epochs(&one), epochs(&two));
}

#[tokio::test]
async fn a_hand_over_holds_new_batches_and_waits_for_the_isr() {
    let (mut one, mut two) = (Node::new("drain", 1), Node::new("drain", 2));
    one.lead(0, 0, &[1, 2]);
    two.follow(0, &one);
    let before = one.produce("a");
    let until = one.shard.world.clock.now().mono.plus(std::time::Duration::from_secs(3600));
    let mut drained = one.shard.drain(|_| true, until).remove(0);
    let held = one.produce("b");
    two.fetch_from(&mut one);
    let mut asked_again = one.shard.drain(|_| true, until).remove(0);
    assert!(drained.try_recv().is_err());
    two.fetch_from(&mut one);
    assert!(acknowledged(&before));
    assert_eq!((drained.try_recv(), asked_again.try_recv()), (Ok(()), Ok(())));
    assert_eq!(one.ends(), (1, 1), "nothing was appended since");
    two.lead(1, 1, &[1, 2]);
    one.follow(1, &two);
    let outcome = held.outcomes_or(ErrorCode::RequestTimedOut).remove(0);
    assert_eq!(outcome.map_err(|error| error.code), Err(ErrorCode::NotLeaderOrFollower));
}

#[tokio::test]
async fn a_closed_shard_appends_no_held_batch_when_its_hand_over_ends() {
    let mut one = Node::new("closed", 1);
    one.lead(0, 0, &[1, 2]);
    let mut later = one.shard.world.clock.now();
    later.mono = later.mono.plus(std::time::Duration::from_secs(3600));
    one.shard.drain(|_| true, later.mono);
    let held = one.produce("held");
    assert_eq!(one.ends(), (0, 0));

    one.shard.close();
    let partition = one.shard.leader(PARTITION, LeaderEpoch::NONE).expect("it leads");
    partition.apply_event(later, Event::Tick);
    partition.execute_effects(later);

    assert_eq!(one.ends(), (0, 0));
    let outcome = held.outcomes_or(ErrorCode::RequestTimedOut).remove(0);
    assert_eq!(outcome.map_err(|error| error.code), Err(ErrorCode::NotLeaderOrFollower));
}

#[tokio::test]
async fn a_search_by_time_fails_until_the_high_watermark_is_known() {
    let (mut one, mut two) = (Node::new("times", 1), Node::new("times", 2));
    one.lead(0, 0, &[1, 2]);
    two.follow(0, &one);
    one.produce("a");
    two.fetch_from(&mut one);
    two.lead(1, 1, &[1, 2]);
    one.follow(1, &two);
    let find = |node: &mut Node, time| {
        let leader = node.shard.leader(PARTITION, LeaderEpoch::NONE).expect("it leads");
        leader.find_offset(Wall(time), Limit::HighWatermark).map(|found| found.offset.0)
    };
    assert_eq!(find(&mut two, 0), Err(ErrorCode::OffsetNotAvailable), "consumers may have read it");
    assert_eq!(find(&mut two, 1), Ok(-1), "no record has this time");
    one.fetch_from(&mut two);
    assert_eq!(find(&mut two, 0), Ok(0));
}

#[tokio::test]
async fn a_batch_is_appended_only_in_the_required_epoch() {
    let mut one = Node::new("meant", 1);
    let refused = |pending: PendingProduce| {
        let outcome = pending.outcomes_or(ErrorCode::RequestTimedOut).remove(0);
        assert_eq!(outcome.map_err(|error| error.code), Err(ErrorCode::NotLeaderOrFollower));
    };
    one.lead(1, 0, &[1]);
    assert!(acknowledged(&one.produce_in(LeaderEpoch(1), &["a"])));
    let until = one.shard.world.clock.now().mono.plus(std::time::Duration::from_secs(3600));
    one.shard.drain(|_| true, until);
    let held = one.produce_in(LeaderEpoch(1), &["held"]);
    one.lead(3, 2, &[1]); // another broker led in epoch 2 and appended nothing
    refused(held);
    refused(one.produce_in(LeaderEpoch(1), &["of a coordinator that has not heard"]));
    refused(one.produce_in(LeaderEpoch(4), &["too early"]));
    assert_eq!(one.ends(), (1, 1));
    assert!(acknowledged(&one.produce_in(LeaderEpoch(3), &["b"])));
    assert!(acknowledged(&one.produce("c")));
    assert_eq!(one.ends(), (3, 3));
}

#[tokio::test]
async fn consumers_read_committed_records_from_a_follower() {
    let (mut one, mut two) = (Node::new("near", 1), Node::new("near", 2));
    one.lead(3, 0, &[1, 2]);
    two.follow(3, &one);
    one.produce("a");
    two.fetch_from(&mut one);
    let here = BrokerId(2);
    assert_eq!(one.consume(&[2], 3, 0), Ok((Some(here), false, 0)), "the follower has this offset");
    assert_eq!(one.consume(&[2], 3, 1), Ok((None, false, 0)), "the follower has not fetched from here");
    assert_eq!(two.consume(&[2], 3, 0), Ok((None, false, 0)), "it does not know the new high watermark");
    two.fetch_from(&mut one);
    assert_eq!((one.ends(), two.ends()), ((1, 1), (1, 1)));
    assert_eq!(one.consume(&[2], 3, 1), Ok((Some(here), false, 1)));
    assert_eq!(one.consume(&[1, 2], 3, 0), Ok((None, true, 1)));
    assert_eq!(one.consume(&[], 3, 0), Ok((None, true, 1)));
    assert_eq!(two.consume(&[2], 3, 0), Ok((None, true, 1)));
    assert_eq!(two.consume(&[1], -1, 1), Ok((None, false, 1)), "a follower names no preferred replica");
    assert_eq!(two.consume(&[], 3, 2), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(two.consume(&[], 2, 0), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(two.consume(&[], 4, 0), Err(ErrorCode::UnknownLeaderEpoch));
}

#[tokio::test]
async fn a_follower_with_an_emptied_log_does_not_wait_for_a_flush() {
    let (mut one, mut two) = (Node::new("anew", 1), Node::new("anew", 2));
    two.settings.durability = klamm_replication::Durability::Fsync;
    one.lead(0, 0, &[1]);
    two.follow(0, &one);
    one.produce("a");
    two.fetch_from(&mut one);
    assert_eq!(two.shard.positions(&[PARTITION])[0].1, None, "its records are not flushed");
    for text in ["b", "c"] {
        one.produce(text);
    }
    let position = two.shard.handle_out_of_range(PARTITION, LeaderEpoch(0), (Offset(3), Offset(3)));
    assert_eq!(position.map(|at| (at.offset, at.log_start)), Some((Offset(3), Offset(3))));
    assert_eq!(two.shard.unsynced_logs(&two.path), [], "there is nothing to flush");
    two.fetch_from(&mut one);
    one.produce("d");
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (4, 3));
}

#[tokio::test]
async fn both_replicas_flush_at_the_limits_and_no_producer_waits() {
    let by_count = LogConfig { flush_messages: Some(2), ..LogConfig::default() };
    let by_time = LogConfig { flush_ms: Some(20), ..LogConfig::default() };
    for config in [by_count, by_time].map(Arc::new) {
        let mut one = Node::new("periodic", 1);
        let mut two = Node::new("periodic", 2);
        one.lead(0, 0, &[1]);
        two.follow(0, &one);
        let requests = [&mut one, &mut two].map(|node| {
            node.shard.partitions.get_mut(&PARTITION).unwrap().log.set_config(Arc::clone(&config));
            node.shard.outbox.subscribe_to_flushes()
        });

        for end in [2, 4] {
            let _ = requests.each_ref().map(|earlier| earlier.notified().now_or_never());
            one.produce("a");
            assert!(config.flush_ms.is_some() || one.shard.unsynced_logs(&one.path).is_empty());
            one.produce("b");
            two.fetch_from(&mut one);
            assert_eq!(one.ends(), (end, end));

            for (node, requests) in [&mut one, &mut two].into_iter().zip(&requests) {
                let due = async {
                    requests.notified().await;
                    while node.shard.unsynced_logs(&node.path).is_empty() {
                        requests.notified().await;
                    }
                };
                tokio::time::timeout(std::time::Duration::from_secs(60), due).await.unwrap();

                let (_, work) =
                    node.shard.begin_flush(&[PARTITION], klamm_storage::FlushDepth::Log).remove(0);
                let done = klamm_storage::flush_round(&node.shard.world, vec![work]).await.remove(0);
                node.shard.finish_flushes(&[(PARTITION, done)]);
            }
        }
    }
}

#[tokio::test]
async fn a_follower_does_not_use_the_reserved_disk_space() {
    let (mut one, mut two) = (Node::new("reserve", 1), Node::new("reserve", 2));
    one.lead(0, 0, &[1]);
    two.follow(0, &one);
    one.produce("a");
    let space = |node: &Node, reserve| {
        node.shard.partitions[&PARTITION].log().device().check_space(reserve, 0).expect("it is there")
    };
    assert!(space(&two, u64::MAX).low);
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (0, 0));
    assert!(!space(&two, 0).low);
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (1, 1));
}

#[tokio::test]
async fn producers_get_a_storage_error_if_a_needed_follower_has_no_disk_space() {
    let (mut one, mut two) = (Node::new("full", 1), Node::new("full", 2));
    one.settings.min_in_sync = 2;
    one.lead(0, 0, &[1, 2]);
    two.follow(0, &one);
    let set_reserve = |node: &Node, bytes| {
        let device = Arc::clone(node.shard.partitions[&PARTITION].log().device());
        device.check_space(bytes, 0).expect("it is there");
    };
    let outcome = |pending: &PendingProduce| {
        pending.clone().now_or_never()?;
        pending.outcomes_or(ErrorCode::RequestTimedOut).remove(0).map_err(|error| error.code).err()
    };
    set_reserve(&two, u64::MAX);
    let first = one.produce("a");
    assert_eq!(outcome(&first), None, "the leader does not know yet that the disk is full");
    two.fetch_from(&mut one);
    assert_eq!(outcome(&first), Some(ErrorCode::NotEnoughReplicasAfterAppend), "it is in the leader's log");
    assert_eq!(outcome(&one.produce("b")), Some(ErrorCode::KafkaStorageError));
    assert_eq!(one.ends().0, 1, "the second batch is not appended");

    set_reserve(&two, 0);
    two.fetch_from(&mut one);
    two.fetch_from(&mut one);
    let third = one.produce("c");
    two.fetch_from(&mut one);
    two.fetch_from(&mut one);
    assert!(acknowledged(&third));
}

#[tokio::test]
async fn a_log_that_starts_within_a_batch_contains_the_whole_batch() {
    let (mut one, mut two) = (Node::new("within", 1), Node::new("within", 2));
    one.lead(0, 0, &[1]);
    two.follow(0, &one);
    one.produce_in(LeaderEpoch::NONE, &["a", "b", "c"]);
    let leader = one.shard.partitions.get_mut(&PARTITION).expect("it leads");
    leader.advance_log_start(Offset(2));
    two.shard.handle_out_of_range(PARTITION, LeaderEpoch(0), (Offset(2), Offset(3)));
    two.fetch_from(&mut one);
    one.produce("d");
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (4, 4));
    assert_eq!(two.shard.partitions[&PARTITION].log().start(), Offset(2));
}

#[tokio::test]
async fn a_throttled_follower_waits_unless_it_is_in_sync() {
    let (mut one, mut two) = (Node::new("throttled", 1), Node::new("throttled", 2));
    one.settings.throttled_leader = true;
    one.holdback = Holdback::Throttled;
    one.lead(0, 0, &[1]);
    two.follow(0, &one);
    one.produce("a");
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (0, 0), "it is throttled");
    one.holdback = Holdback::None;
    two.fetch_from(&mut one);
    assert_eq!(two.ends(), (1, 1));
    one.holdback = Holdback::Throttled;
    one.lead(0, 1, &[1, 2]);
    let second = one.produce("b");
    two.fetch_from(&mut one);
    two.fetch_from(&mut one);
    assert!(acknowledged(&second), "an in-sync replica never waits");
    one.settings.throttled_leader = false;
    one.lead(0, 2, &[1]);
    one.produce("c");
    two.fetch_from(&mut one);
    assert_eq!(two.ends().0, 3, "neither does a replica that is not named in the setting");
}

#[tokio::test]
async fn an_idle_follower_is_read_again_as_soon_as_it_may_join() {
    let mut leader = Node::new("may-join", 1);
    leader.lead(0, 0, &[1, 2]);

    let watch = Arc::<Watch>::default();
    let key = PartitionKey { id: TOPIC, name: "".into(), partition: PARTITION.partition };
    let interest = Interest::new(&watch, key, Reader::Follower);
    leader.shard.leader(PARTITION, LeaderEpoch(0)).expect("it leads").watch(&interest);

    leader.lead(0, 1, &[1]);
    assert!(watch.wait().now_or_never().is_none(), "the controller has just removed the follower");

    leader.lead(0, 1, &[1]); // its broker has changed
    assert!(watch.wait().now_or_never().is_some());
}
