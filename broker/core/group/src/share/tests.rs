use super::*;
use crate::{
    Caller, Context, Effect, Event, GroupConfig, GroupCoordinator, LogRecord, Notice, Request, Response,
    TopicInfo, tests::cluster::FakeCluster,
};
use klamm_coordinator::{Entry, Load, Machine};
use klamm_protocol::{ErrorCode, ShareGroupHeartbeatRequest};
use klamm_types::{Now, Uuid, Wall};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

const TOPIC: Uuid = Uuid([1; 16]);
const BOTH: [Partition; 2] = [(TOPIC, 0), (TOPIC, 1)];

/// A coordinator whose appends are committed at once, in a cluster with the topic `t` of two partitions.
struct Harness {
    coordinator: GroupCoordinator,
    cluster: FakeCluster,
    log: Vec<LogRecord>,
    now: Now,
}

impl Harness {
    fn new(log: Vec<LogRecord>) -> Self {
        let topics = vec![TopicInfo { name: "t".into(), id: TOPIC, partitions: 2 }];
        let coordinator = GroupCoordinator::new(GroupConfig { share_max_size: 3, ..GroupConfig::default() });
        let now = Now { wall: Wall(1_000_000), ..Now::default() };
        let mut harness =
            Self { coordinator, cluster: FakeCluster { topics, ..FakeCluster::default() }, log, now };
        harness.reload();
        harness
    }

    fn reload(&mut self) {
        self.coordinator.load(self.now, Load::Begin, &mut Vec::new());
        self.announce_cluster();
        for step in [Load::Entries(vec![Entry::Records(self.log.clone())]), Load::Done] {
            self.coordinator.load(self.now, step, &mut Vec::new());
        }
    }

    fn announce_cluster(&mut self) {
        self.event(Event::Notice(Notice::Cluster(Arc::new(self.cluster.clone()))));
    }

    fn event(&mut self, event: Event) -> Option<Response> {
        let (mut effects, mut answer) = (Vec::new(), None);
        self.coordinator.on_event(self.now, event, &mut effects);
        for effect in effects {
            if let Effect::Append { id, records } = effect {
                self.log.extend(records);
                answer = self.event(Event::Committed(id)).or(answer);
            } else if let Effect::Answer { response, .. } = effect {
                answer = Some(response);
            }
        }
        answer
    }

    fn wait(&mut self, seconds: u32) {
        self.now.mono = self.now.mono.plus(Duration::from_secs(seconds.into()));
        self.now.wall.0 += i64::from(seconds) * 1000;
        self.event(Event::Tick);
    }

    fn request(&mut self, request: Request) -> Response {
        let request = (Context::default(), Box::new(request));
        self.event(Event::Request { caller: Caller(0), request }).unwrap()
    }

    fn ask(&mut self, request: ShareRequest) -> Result<ShareAnswer, ErrorCode> {
        let response = ShareResponse::try_from(self.request(Request::Share("g".into(), request))).unwrap();
        response.0.map_err(|refused| refused.code)
    }

    fn beat(&mut self, member: &str, member_epoch: i32) -> Result<ShareAnswer, ErrorCode> {
        self.ask(ShareRequest::Heartbeat(ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: member.into(),
            member_epoch,
            rack_id: None,
            subscribed_topic_names: (member_epoch == 0).then(|| vec!["t".into()]),
        }))
    }

    /// Sends a heartbeat, and initializes what it asks for. Returns the epoch, and the partitions if they are sent.
    fn step(&mut self, member: &str, epoch: i32) -> (i32, Option<Vec<i32>>) {
        let ShareAnswer { heartbeat, state_epoch, partitions, .. } = self.beat(member, epoch).unwrap();
        if !partitions.is_empty() {
            self.ask(ShareRequest::Initialized { state_epoch, partitions }).unwrap();
            return self.step(member, epoch);
        }
        let response = heartbeat.unwrap();
        let topics = response.assignment.map(|assignment| assignment.topic_partitions);
        (
            response.member_epoch,
            topics.map(|topics| topics.into_iter().flat_map(|one| one.partitions).collect()),
        )
    }
}

#[test]
fn members_share_the_partitions_and_survive_a_reload() {
    let mut harness = Harness::new(Vec::new());
    assert_eq!(harness.beat("a", 1).err(), Some(ErrorCode::GroupIdNotFound));
    assert_eq!(harness.step("a", 0), (3, Some(vec![0, 1])));
    harness.wait(1);
    assert_eq!(harness.step("b", 0), (4, Some(vec![1])));
    let before = harness.ask(ShareRequest::Describe);
    harness.reload();
    assert_eq!(harness.ask(ShareRequest::Describe), before);
    assert_eq!(harness.step("a", 3), (4, Some(vec![0])));
    assert_eq!(harness.step("a", 3), (4, Some(vec![0])), "the answer was lost");
    assert_eq!(harness.step("a", 4), (4, None));
    assert_eq!(harness.beat("a", 2).err(), Some(ErrorCode::FencedMemberEpoch));
    assert_eq!(harness.beat("x", 4).err(), Some(ErrorCode::UnknownMemberId));
    harness.wait(30);
    assert_eq!(harness.step("c", 0).1.map(|partitions| partitions.len()), Some(1));
    assert_eq!(harness.beat("d", 0).err(), Some(ErrorCode::GroupMaxSizeReached));
    harness.wait(20);
    harness.cluster.set("t", 3);
    harness.announce_cluster();
    assert_eq!(harness.step("c", 5).1, Some(vec![0, 1, 2]), "the others have expired");
}

#[test]
fn only_the_last_initialization_counts() {
    let mut harness = Harness::new(Vec::new());
    let first = harness.beat("a", 0).unwrap();
    assert_eq!((first.partitions, harness.beat("a", 2).unwrap().partitions), (BOTH.into(), vec![]));
    harness.reload();
    let second = harness.beat("a", 2).unwrap();
    for (state_epoch, expected) in [(first.state_epoch, &[][..]), (second.state_epoch, &BOTH[..1])] {
        harness.ask(ShareRequest::Initialized { state_epoch, partitions: BOTH[..1].into() }).unwrap();
        assert_eq!(harness.ask(ShareRequest::ListPartitions).unwrap().partitions, expected);
    }
    assert_eq!(harness.beat("a", 2).unwrap().partitions, BOTH[1..], "the rest is tried again");
}

#[test]
fn a_group_is_deleted_after_its_state() {
    let mut harness = Harness::new(Vec::new());
    harness.step("a", 0);
    assert_eq!(harness.ask(ShareRequest::BeginDeletion(None)).err(), Some(ErrorCode::NonEmptyGroup));
    assert_eq!(harness.ask(ShareRequest::BeginAlteration(BOTH.into())).err(), Some(ErrorCode::NonEmptyGroup));
    harness.beat("a", -1).unwrap();
    assert_eq!(harness.ask(ShareRequest::BeginDeletion(None)).unwrap().partitions, BOTH);
    harness.reload();
    assert_eq!(harness.beat("b", 0).unwrap().partitions, [], "the deletion may still arrive");
    harness.beat("b", -1).unwrap();
    let delete = Request::Delete("g".into());
    assert_eq!(harness.request(delete.clone()), Response::Delete(ErrorCode::CoordinatorNotAvailable));
    harness.ask(ShareRequest::Deleted(BTreeSet::from([TOPIC]))).unwrap();
    assert_eq!(harness.request(delete), Response::Delete(ErrorCode::None));
    let mut seen = BTreeSet::new();
    assert!(harness.log.iter().rev().all(|record| !seen.insert(&record.key) || record.value.is_none()));
}

/// The file has a group with one member, as Apache Kafka 4.3.1 encodes it.
#[test]
fn the_records_of_kafka_are_loaded() {
    let bytes = |hex: &str| {
        (0..hex.len() / 2).map(|at| u8::from_str_radix(&hex[at * 2..][..2], 16).unwrap()).collect()
    };
    let records = include_str!("records.txt").lines().map(|line| line.split_once(' ').unwrap());
    let log = records.map(|(key, value)| LogRecord { key: bytes(key), value: Some(bytes(value)) });
    let mut harness = Harness::new(log.collect());
    let group = harness.ask(ShareRequest::Describe).unwrap().described.unwrap();
    let member = &group.members[0];
    assert_eq!((group.group_epoch, group.assignment_epoch, member.member_epoch), (3, 3, 3));
    assert_eq!((&*member.member_id, &*member.client_id, &*member.client_host), ("m", "c", "/h"));
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1]);
    assert_eq!(harness.beat("m", 3).unwrap().partitions, [], "they are initialized");
}

#[test]
fn only_added_partitions_start_at_their_first_record() {
    let mut harness = Harness::new(Vec::new());
    let check = |harness: &mut Harness, added: &[Partition], succeeding: &[Partition]| {
        let answer = harness.beat("a", 0).unwrap();
        assert_eq!(Vec::from_iter(answer.added), added);
        harness
            .ask(ShareRequest::Initialized {
                state_epoch: answer.state_epoch,
                partitions: succeeding.to_vec(),
            })
            .unwrap();
    };
    check(&mut harness, &[], &BOTH[..1]);
    check(&mut harness, &[], &BOTH[1..]);

    harness.cluster.topics[0].partitions = 3;
    harness.cluster.version += 1;
    harness.announce_cluster();
    check(&mut harness, &[(TOPIC, 2)], &[]);
    check(&mut harness, &[(TOPIC, 2)], &[(TOPIC, 2)]);
}
