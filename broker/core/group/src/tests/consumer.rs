//! Consumer groups (KIP-848), one rule at a time.

use super::{
    readers::{Reader, heartbeat, settle},
    rig::{GROUP, Rig},
};
use crate::{Cluster, Event, GroupConfig, Notice, Patience, Request};
use klamm_protocol::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ErrorCode, OffsetCommitRequest,
    OffsetCommitResponse,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_types::{Offset, PartitionIndex, TopicId, TopicIdPartition};
use std::{sync::Arc, time::Duration};

const OK: Option<ErrorCode> = Some(ErrorCode::None);

fn rig() -> Rig {
    Rig::new(GroupConfig::default())
}

/// A stable group of two members with two partitions each.
fn pair(rig: &mut Rig, instance: Option<&str>) -> (Reader, Reader) {
    let (mut a, mut b) = (Reader::new("a"), Reader::new("b"));
    a.instance = instance.map(Into::into);
    settle(rig, &mut [&mut a, &mut b], 4);
    assert_eq!(
        (a.indexes(), b.indexes(), rig.listed().as_str()),
        (vec![0, 1], vec![2, 3], "consumer Stable")
    );
    (a, b)
}

fn error_of(rig: &mut Rig, request: ConsumerGroupHeartbeatRequest) -> ErrorCode {
    ErrorCode::from_code(rig.ask::<ConsumerGroupHeartbeatResponse>(1, heartbeat(request)).error_code).unwrap()
}

pub(super) fn commit_request(
    rig: &Rig,
    member: &str,
    epoch: i32,
    partition_index: i32,
) -> OffsetCommitRequest {
    let partitions =
        vec![OffsetCommitRequestPartition { partition_index, committed_offset: 5, ..Default::default() }];
    let topic_id = rig.cluster.topic("t").unwrap().id;
    OffsetCommitRequest {
        group_id: GROUP,
        member_id: member.into(),
        generation_id_or_member_epoch: epoch,
        topics: vec![OffsetCommitRequestTopic { name: "t".into(), topic_id, partitions }],
        ..Default::default()
    }
}

pub(super) fn commit(rig: &mut Rig, member: &str, epoch: i32, partition: i32) -> ErrorCode {
    let request = commit_request(rig, member, epoch, partition);
    let response: OffsetCommitResponse = rig.ask(9, Request::CommitOffsets(request));
    ErrorCode::from_code(response.topics[0].partitions[0].error_code).unwrap()
}

#[test]
fn a_partition_moves_after_its_owner_has_given_it_up() {
    let (rig, mut a, mut b) = (&mut rig(), Reader::new("a"), Reader::new("b"));
    let mut check = |reader: &mut Reader, epoch, partitions: &[i32], interval| {
        assert_eq!(reader.step(rig), OK);
        assert_eq!((reader.epoch, &reader.indexes()[..], reader.interval_ms), (epoch, partitions, interval));
    };
    check(&mut a, 2, &[0, 1, 2, 3], 200);
    check(&mut b, 3, &[], 100);
    check(&mut a, 2, &[0, 1], 100);
    check(&mut b, 3, &[], 100);
    check(&mut a, 3, &[0, 1], 200);
    check(&mut b, 3, &[2, 3], 200);
    rig.wait(40_000);
    assert_eq!((a.step(rig), a.interval_ms), (OK, 5000));
}

#[test]
fn a_member_that_does_not_give_up_its_partitions_is_removed() {
    let (rig, mut a, mut b) = (&mut rig(), Reader::new("a"), Reader::new("b"));
    a.step(rig);
    let stubborn = ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: 2000, ..a.request() };
    for expected in [ErrorCode::None, ErrorCode::None, ErrorCode::UnknownMemberId] {
        b.step(rig);
        assert_eq!(error_of(rig, stubborn.clone()), expected);
        rig.wait(1000);
    }
    assert_eq!(b.indexes(), [0, 1, 2, 3]);
}

#[test]
fn invalid_heartbeats_are_refused_and_leave_no_group() {
    let rig = &mut rig();
    let mut check = |change: fn(&mut ConsumerGroupHeartbeatRequest), expected| {
        let mut request = Reader::new("a").request();
        change(&mut request);
        assert_eq!((error_of(rig, request), rig.listed()), (expected, String::new()));
    };
    check(|request| request.member_id = "".into(), ErrorCode::InvalidRequest);
    check(|request| request.member_id = "a".repeat(40_000).into(), ErrorCode::InvalidRequest);
    check(|request| request.topic_partitions = None, ErrorCode::FencedMemberEpoch);
    check(|request| request.member_epoch = -2, ErrorCode::InvalidRequest);
    check(|request| request.member_epoch = 1, ErrorCode::GroupIdNotFound);
    check(|request| request.server_assignor = Some("sticky".into()), ErrorCode::UnsupportedAssignor);
    check(|request| request.subscribed_topic_regex = Some("(".into()), ErrorCode::InvalidRegularExpression);
}

#[test]
fn epochs_and_the_size_of_the_group_are_checked() {
    let rig = &mut Rig::new(GroupConfig { consumer_max_size: 2, ..GroupConfig::default() });
    let (a, b) = pair(rig, None);
    let at = |member_epoch, owner: &Reader| ConsumerGroupHeartbeatRequest {
        member_epoch,
        member_id: "a".into(),
        ..owner.request()
    };
    assert_eq!(error_of(rig, at(2, &a)), ErrorCode::None);
    assert_eq!(error_of(rig, at(2, &b)), ErrorCode::FencedMemberEpoch);
    assert_eq!(error_of(rig, at(1, &a)), ErrorCode::FencedMemberEpoch);
    assert_eq!(error_of(rig, at(4, &a)), ErrorCode::FencedMemberEpoch);
    assert_eq!(Reader::new("c").step(rig), Some(ErrorCode::GroupMaxSizeReached));
}

#[test]
fn an_older_epoch_commits_the_partitions_that_it_had() {
    let rig = &mut rig();
    pair(rig, None);
    assert_eq!(commit(rig, "a", 2, 0), ErrorCode::None);
    assert_eq!(commit(rig, "a", 2, 2), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(rig, "b", 2, 2), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(rig, "b", 4, 2), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(rig, "", -1, 2), ErrorCode::UnknownMemberId);
    assert!(rig.coordinator.topic_offsets()[0].has_members);
}

#[test]
fn a_static_member_returns_without_a_new_epoch() {
    let rig = &mut rig();
    let (a, mut b) = pair(rig, Some("x"));
    let mut next = Reader::new("c");
    next.instance = a.instance.clone();
    assert_eq!(next.step(rig), Some(ErrorCode::UnreleasedInstanceId));
    assert_eq!(
        error_of(rig, ConsumerGroupHeartbeatRequest { member_epoch: -2, ..a.request() }),
        ErrorCode::None
    );
    rig.fail_over();
    settle(rig, &mut [&mut b, &mut next], 1);
    assert_eq!((next.epoch, next.indexes(), b.epoch, b.indexes()), (3, vec![0, 1], 3, vec![2, 3]));
    assert_eq!(error_of(rig, a.request()), ErrorCode::FencedInstanceId);
}

#[test]
fn a_pattern_follows_the_topics_that_the_member_may_describe() {
    let (rig, mut a) = (&mut rig(), Reader::new("a"));
    (a.topics, a.pattern) = (Vec::new(), "u.*".into());
    for (topic, partitions, expected) in
        [("u", 1, 1), ("u-secret", 5, 1), ("u", 3, 3), ("u2", 1, 4), ("u", 0, 1)]
    {
        rig.change_cluster(|cluster| cluster.set(topic, partitions));
        settle(rig, &mut [&mut a], 2);
        assert_eq!(a.owned.len(), expected, "after {topic}");
    }
}

#[test]
fn an_answer_waits_for_the_log_and_failed_records_are_written_again() {
    let (rig, mut a) = (&mut rig(), Reader::new("a"));
    rig.holds = true;
    assert_eq!(a.step(rig), None);
    rig.fail(false);
    assert_eq!(a.step(rig), Some(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(a.step(rig), None);
    rig.wait(250);
    rig.commit();
    assert_eq!(a.step(rig), OK);
    rig.fail_over();
    assert_eq!((a.step(rig), a.epoch, a.owned.len()), (OK, 2, 4));
}

#[test]
fn a_group_migrates_in_both_directions_while_it_has_members() {
    let (rig, mut old, mut new) = (&mut rig(), Reader::classic(), Reader::new("new"));
    settle(rig, &mut [&mut old], 8);
    assert_eq!(commit(rig, &old.id, old.epoch, 0), ErrorCode::None);
    assert_eq!((new.step(rig), new.owned.len(), rig.listed().as_str()), (OK, 0, "consumer Reconciling"));
    settle(rig, &mut [&mut old, &mut new], 5);
    assert_eq!((old.owned.len(), new.owned.len(), rig.listed().as_str()), (2, 2, "consumer Stable"));

    assert_eq!(
        error_of(rig, ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() }),
        ErrorCode::None
    );
    assert_eq!(rig.listed(), "classic PreparingRebalance");
    rig.fail_over();
    assert_eq!(commit(rig, &old.id, old.epoch, 1), ErrorCode::None);
    settle(rig, &mut [&mut old], 4);
    assert_eq!((old.owned.len(), rig.listed().as_str()), (4, "classic Stable"));
    assert_eq!(rig.coordinator.topic_offsets()[0].offsets.len(), 2);
}

#[test]
fn without_migration_a_group_changes_its_protocol_only_when_it_is_empty() {
    let rig = &mut Rig::new(GroupConfig { upgrades: false, downgrades: false, ..GroupConfig::default() });
    let (mut old, mut new) = (Reader::classic(), Reader::new("new"));
    settle(rig, &mut [&mut old], 8);
    assert_eq!(new.step(rig), Some(ErrorCode::GroupIdNotFound));
    rig.wait(46_000);
    assert_eq!(new.step(rig), OK);
    old = Reader::classic();
    assert_eq!(old.step(rig), Some(ErrorCode::InconsistentGroupProtocol));
    rig.wait(46_000);
    settle(rig, &mut [&mut old], 8);
    assert_eq!((old.owned.len(), rig.listed().as_str()), (4, "classic Stable"));
}

#[test]
fn slow_writes_lengthen_the_interval_until_they_are_quick_again() {
    let rig = &mut rig();
    let (mut a, _) = pair(rig, None);

    rig.holds = true;
    rig.send(9, Request::CommitOffsets(commit_request(rig, "a", a.epoch, 0)));
    rig.wait(300);
    assert_eq!((a.step(rig), a.interval_ms), (OK, 1800));
    rig.wait(700);
    rig.commit();
    assert_eq!((a.step(rig), a.interval_ms), (OK, 5000));

    rig.holds = false;
    for _ in 0..5 {
        commit(rig, "a", a.epoch, 0);
    }
    assert_eq!((a.step(rig), a.interval_ms), (OK, 375), "an eighth of the time since the last change");
}

#[test]
fn librdkafka_gets_a_short_interval_only_while_it_waits() {
    for (software, of_settled) in
        [("librdkafka", 2000), ("confluent-kafka-go", 2000), ("apache-kafka-java", 200)]
    {
        let rig = &mut rig();
        for (member, expected) in [("first", of_settled), ("waiting", 100)] {
            let Request::ConsumerHeartbeat(mut beat) = heartbeat(Reader::new(member).request()) else {
                unreachable!()
            };
            beat.patience = Patience::of_software(software, "2.0");
            let response: ConsumerGroupHeartbeatResponse = rig.ask(1, Request::ConsumerHeartbeat(beat));
            assert_eq!(response.heartbeat_interval_ms, expected);
        }
    }
}

#[test]
fn a_member_that_has_missed_an_answer_gets_the_configured_interval() {
    let rig = &mut rig();
    let (mut a, mut b) = pair(rig, None);

    a.epoch -= 1;
    settle(rig, &mut [&mut a, &mut b], 2);
    assert_eq!(a.interval_ms, 5000);
    assert!(b.interval_ms < 1000);
}

#[test]
fn a_static_member_restarts_in_a_full_group() {
    for mut next in [Reader::new("c"), Reader::classic()] {
        let rig = &mut Rig::new(GroupConfig { consumer_max_size: 2, ..GroupConfig::default() });
        let (a, _) = pair(rig, Some("x"));
        let leave = ConsumerGroupHeartbeatRequest { member_epoch: -2, ..a.request() };
        assert_eq!(error_of(rig, leave), ErrorCode::None);

        next.instance = Some("y".into());
        assert_eq!(next.clone().step(rig), Some(ErrorCode::GroupMaxSizeReached));
        next.instance = a.instance;
        assert_eq!(next.step(rig), OK);
    }
}

/// The member `a` commits once, stays for twice the retention, and falls silent. `beat` returns its epoch.
pub(super) fn check_retention(rig: &mut Rig, fails_over: bool, mut beat: impl FnMut(&mut Rig) -> i32) {
    rig.config.offsets_retention = Duration::from_secs(300);
    rig.config.offsets_retention_check_interval = Duration::from_secs(10);
    rig.fail_over();
    let epoch = beat(rig);
    assert_eq!(commit(rig, "a", epoch, 0), ErrorCode::None);
    for _ in 0..20 {
        rig.wait(30_000);
        beat(rig);
    }

    rig.wait(45_000 + 200_000);
    if fails_over {
        rig.compact(usize::MAX);
        rig.fail_over();
    }
    rig.wait(90_000);
    assert_eq!(rig.coordinator.topic_offsets().len(), 1);
    rig.wait(20_000);
    assert_eq!(rig.listed(), "");
}

#[test]
fn an_empty_group_keeps_the_offsets_that_point_into_their_logs() {
    let rig = &mut Rig::new(GroupConfig {
        offsets_retention: Duration::from_secs(300),
        offsets_retention_max: Duration::from_secs(900),
        offsets_retention_check_interval: Duration::from_secs(10),
        ..GroupConfig::default()
    });
    for partition in 0..3 {
        assert_eq!(commit(rig, "", -1, partition), ErrorCode::None);
    }
    let partitions = |rig: &Rig| -> Vec<i32> {
        let topics = rig.coordinator.topic_offsets().into_iter();
        topics.flat_map(|topic| topic.offsets).map(|(partition, _)| partition).collect()
    };

    // All offsets are 5. The leader of the last partition does not answer.
    let topic = TopicId(rig.cluster.topic("t").unwrap().id);
    let start =
        |(index, start)| (TopicIdPartition { topic, partition: PartitionIndex(index) }, Offset(start));
    rig.handle(Event::Notice(Notice::LogStarts(Arc::new([(0, 6), (1, 5)].map(start).into()))));

    for (millis, kept) in [(280_000, &[0, 1, 2][..]), (40_000, &[1, 2]), (560_000, &[1, 2]), (40_000, &[])] {
        rig.wait(millis);
        assert_eq!(partitions(rig), kept);
    }
    assert_eq!(rig.listed(), "");
}

#[test]
fn the_retention_of_offsets_begins_when_the_group_is_empty() {
    for fails_over in [false, true] {
        let mut a = Reader::new("a");
        check_retention(&mut rig(), fails_over, |rig| {
            assert_eq!(a.step(rig), OK);
            a.epoch
        });
    }
}

#[test]
fn the_consumers_of_an_idle_group_can_return_one_after_the_other() {
    let rig = &mut Rig::new(GroupConfig {
        offsets_retention: Duration::from_secs(300),
        offsets_retention_max: Duration::from_secs(9000),
        offsets_retention_check_interval: Duration::from_secs(10),
        ..GroupConfig::default()
    });
    assert_eq!(commit(rig, "", -1, 0), ErrorCode::None);
    rig.wait(600_000);

    let mut other = Reader { topics: vec!["u".into()], ..Reader::new("a") };
    for (rounds, topics) in [(9, 1), (2, 0)] {
        for _ in 0..rounds {
            assert_eq!(other.step(rig), OK);
            rig.wait(30_000);
        }
        assert_eq!(rig.coordinator.topic_offsets().len(), topics);
    }
}
