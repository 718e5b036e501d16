//! Consumers of both protocols that follow the rules of their clients, with one request at a time.

use super::rig::{GROUP, Rig};
use crate::{Caller, Cluster, ConsumerHeartbeat, Request, Response, TopicFilter};
use klamm_protocol::{
    ConsumerGroupHeartbeatRequest, ErrorCode, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, Message,
    SyncGroupRequest,
    consumer_group_heartbeat_request::TopicPartitions,
    consumer_protocol_assignment::{ConsumerProtocolAssignment, TopicPartition},
    consumer_protocol_subscription::ConsumerProtocolSubscription,
    join_group_request::JoinGroupRequestProtocol,
    sync_group_request::SyncGroupRequestAssignment,
};
use klamm_types::{Bytes, Mono, Str, Uuid};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

const SESSION_MS: i32 = 45_000;
const REBALANCE_MS: i32 = 300_000;

/// The next request of a classic consumer.
#[derive(Clone, Debug)]
pub(super) enum Classic {
    Join,
    Sync(Vec<SyncGroupRequestAssignment>),
    Beat,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    pub(super) id: Str,
    pub(super) instance: Option<Str>,
    pub(super) epoch: i32,
    pub(super) topics: Vec<Str>,
    pub(super) pattern: Str,
    pub(super) owned: BTreeSet<(Uuid, i32)>,
    pub(super) classic: Option<Classic>,
    /// The request in progress, and its time.
    pub(super) asked: Option<(Caller, Mono)>,
    /// The end of its session, as far as it knows.
    pub(super) lease: Option<Mono>,
    pub(super) interval_ms: i32,
}

pub(super) fn heartbeat(request: ConsumerGroupHeartbeatRequest) -> Request {
    let may_describe = TopicFilter(Arc::new(|topic| !topic.contains("secret")));
    Request::ConsumerHeartbeat(ConsumerHeartbeat {
        request,
        fresh: Uuid([7; 16]),
        may_describe,
        patience: Default::default(),
    })
}

fn embed(message: &impl Message) -> Bytes {
    Bytes::from([&[0, 0][..], &message.to_bytes(0).unwrap()].concat())
}

fn extract<M: Message>(bytes: &Bytes) -> M {
    M::from_bytes(bytes.slice(2..), 0).unwrap()
}

impl Reader {
    pub(super) fn new(id: &str) -> Self {
        Self { id: id.into(), topics: vec!["t".into()], ..Self::default() }
    }

    pub(super) fn classic() -> Self {
        Self { classic: Some(Classic::Join), ..Self::new("") }
    }

    pub(super) fn indexes(&self) -> Vec<i32> {
        self.owned.iter().map(|(_, index)| *index).collect()
    }

    /// The partitions that it reads now.
    pub(super) fn reading(&self, now: Mono) -> impl Iterator<Item = &(Uuid, i32)> {
        self.owned.iter().filter(move |_| self.lease.is_some_and(|end| now < end))
    }

    pub(super) fn request(&self) -> ConsumerGroupHeartbeatRequest {
        let owned =
            self.owned.iter().map(|(id, index)| TopicPartitions { topic_id: *id, partitions: vec![*index] });
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP,
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: REBALANCE_MS,
            subscribed_topic_names: Some(self.topics.clone()),
            subscribed_topic_regex: Some(self.pattern.clone()),
            topic_partitions: Some(owned.collect()),
            ..Default::default()
        }
    }

    pub(super) fn send(&mut self, rig: &mut Rig) {
        let (member_id, generation_id, group_instance_id) =
            (self.id.clone(), self.epoch, self.instance.clone());
        let request = match self.classic.clone() {
            None => heartbeat(self.request()),
            Some(Classic::Join) => {
                self.owned.clear();
                let metadata = embed(&ConsumerProtocolSubscription {
                    topics: self.topics.clone(),
                    ..Default::default()
                });
                let join = JoinGroupRequest {
                    group_id: GROUP,
                    session_timeout_ms: SESSION_MS,
                    rebalance_timeout_ms: REBALANCE_MS,
                    member_id,
                    group_instance_id,
                    protocol_type: "consumer".into(),
                    protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata }],
                    ..Default::default()
                };
                Request::Join(join, Uuid(u128::from(rig.next_caller()).to_be_bytes()))
            }
            Some(Classic::Sync(assignments)) => Request::Sync(SyncGroupRequest {
                group_id: GROUP,
                generation_id,
                member_id,
                group_instance_id,
                assignments,
                ..Default::default()
            }),
            Some(Classic::Beat) => Request::Heartbeat(HeartbeatRequest {
                group_id: GROUP,
                generation_id,
                member_id,
                group_instance_id,
            }),
        };
        self.asked = Some((rig.send(if self.classic.is_some() { 5 } else { 1 }, request), rig.now.mono));
    }

    /// Handles the response, if there is one by now, and returns its error.
    pub(super) fn receive(&mut self, rig: &mut Rig) -> Option<ErrorCode> {
        let (caller, sent) = self.asked?;
        let response = rig.responses.remove(&caller)?;
        self.asked = None;
        let code = match &response {
            Response::ConsumerHeartbeat(response) => response.error_code,
            Response::Join(response) => response.error_code,
            Response::Sync(response) => response.error_code,
            Response::Heartbeat(error) => error.code(),
            other => panic!("{other:?}"),
        };
        let error = ErrorCode::from_code(code).unwrap();
        match (error, response) {
            (ErrorCode::None, response) => {
                self.lease = Some(sent.plus(Duration::from_millis(SESSION_MS as u64)));
                self.accept(rig, response);
            }
            (ErrorCode::MemberIdRequired, Response::Join(response)) => self.id = response.member_id,
            (
                ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator,
                Response::ConsumerHeartbeat(_),
            ) => {}
            _ if self.classic.is_some() => {
                self.classic = Some(Classic::Join);
                if matches!(error, ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId) {
                    self.id = Str::default();
                }
            }
            _ => (self.epoch, self.owned) = (0, BTreeSet::new()),
        }
        Some(error)
    }

    fn accept(&mut self, rig: &Rig, response: Response) {
        match response {
            Response::ConsumerHeartbeat(response) => {
                (self.epoch, self.interval_ms) = (response.member_epoch, response.heartbeat_interval_ms);
                let topics = response.assignment.expect("the request was full").topic_partitions;
                self.owned = topics
                    .iter()
                    .flat_map(|one| one.partitions.iter().map(|index| (one.topic_id, *index)))
                    .collect();
            }
            Response::Join(response) => {
                self.classic = Some(Classic::Sync(lead(rig, &response)));
                (self.id, self.epoch) = (response.member_id, response.generation_id);
            }
            Response::Sync(response) => {
                let assignment: ConsumerProtocolAssignment = extract(&response.assignment);
                for topic in assignment.assigned_partitions {
                    let id = rig.cluster.topic(&topic.topic).unwrap().id;
                    self.owned.extend(topic.partitions.iter().map(|index| (id, *index)));
                }
                self.classic = Some(Classic::Beat);
            }
            _ => {}
        }
    }

    /// Sends a request unless one is in progress, and handles the response if there is one.
    pub(super) fn step(&mut self, rig: &mut Rig) -> Option<ErrorCode> {
        if self.asked.is_none() {
            self.send(rig);
        }
        self.receive(rig)
    }
}

/// The assignment of a classic leader. All classic members subscribe to `t` alone.
fn lead(rig: &Rig, response: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
    let count = rig.cluster.topic("t").unwrap().partitions;
    let assign = |(place, member): (usize, &klamm_protocol::join_group_response::JoinGroupResponseMember)| {
        let partitions = (0..count).skip(place).step_by(response.members.len()).collect();
        let assigned_partitions = vec![TopicPartition { topic: "t".into(), partitions }];
        let assignment = embed(&ConsumerProtocolAssignment { assigned_partitions, user_data: None });
        SyncGroupRequestAssignment { member_id: member.member_id.clone(), assignment }
    };
    response.members.iter().enumerate().map(assign).collect()
}

/// Lets the readers run for some rounds of a second.
pub(super) fn settle(rig: &mut Rig, readers: &mut [&mut Reader], rounds: usize) {
    for _ in 0..rounds {
        for reader in readers.iter_mut() {
            reader.step(rig);
        }
        rig.wait(1000);
    }
}
