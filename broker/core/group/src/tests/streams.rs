//! Streams groups (KIP-1071).

use super::{
    consumer::{check_retention, commit},
    readers::{Reader, settle},
    rig::{GROUP, Rig},
};
use crate::{GroupConfig, Request, StreamsHeartbeatAnswer};
use klamm_protocol::{
    ErrorCode, StreamsGroupHeartbeatRequest,
    streams_group_describe_response::DescribedGroup,
    streams_group_heartbeat_request::{
        CopartitionGroup, Endpoint, Subtopology, TaskIds, TopicInfo, Topology,
    },
    streams_group_heartbeat_response as response,
};
use klamm_types::Str;
use std::time::Duration;

/// Reads `t`, and joins its repartitioned records with `u` in a store.
fn topology() -> Topology {
    let topic = |name: &str| vec![TopicInfo { name: name.into(), ..Default::default() }];
    let first = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into()],
        repartition_sink_topics: vec!["r".into()],
        ..Default::default()
    };
    let joined =
        CopartitionGroup { source_topics: vec![0], repartition_source_topics: vec![0], ..Default::default() };
    let second = Subtopology {
        subtopology_id: "1".into(),
        source_topics: vec!["u".into()],
        repartition_source_topics: topic("r"),
        state_changelog_topics: topic("c"),
        copartition_groups: vec![joined],
        ..Default::default()
    };
    Topology { epoch: 0, subtopologies: vec![first, second] }
}

/// A stream thread, as its next heartbeat.
pub(super) struct Thread(pub(super) StreamsGroupHeartbeatRequest);

impl Thread {
    pub(super) fn new(id: &str, process: &str) -> Self {
        Self(StreamsGroupHeartbeatRequest {
            group_id: GROUP,
            member_id: id.into(),
            process_id: Some(process.into()),
            user_endpoint: Some(Endpoint { host: process.into(), port: 80 }),
            rebalance_timeout_ms: 60_000,
            topology: Some(topology()),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        })
    }

    fn beat(&mut self, rig: &mut Rig) -> StreamsHeartbeatAnswer {
        let answer: StreamsHeartbeatAnswer = rig.ask(0, Request::StreamsHeartbeat(self.0.clone()));
        let owned = |tasks: &Option<Vec<response::TaskIds>>| {
            let tasks = tasks.clone()?.into_iter();
            Some(
                tasks
                    .map(|one| TaskIds { subtopology_id: one.subtopology_id, partitions: one.partitions })
                    .collect(),
            )
        };
        if answer.response.error_code == 0 {
            (self.0.member_epoch, self.0.topology) = (answer.response.member_epoch, None);
            self.0.endpoint_information_epoch = answer.response.endpoint_information_epoch;
            self.0.active_tasks = owned(&answer.response.active_tasks).or(self.0.active_tasks.take());
            self.0.standby_tasks = owned(&answer.response.standby_tasks).or(self.0.standby_tasks.take());
        }
        answer
    }

    fn error(&mut self, rig: &mut Rig) -> ErrorCode {
        ErrorCode::from_code(self.beat(rig).response.error_code).unwrap()
    }

    fn statuses(&mut self, rig: &mut Rig) -> Vec<i8> {
        self.beat(rig).response.status.unwrap().iter().map(|status| status.status_code).collect()
    }

    /// Its active tasks and its standbys.
    fn tasks(&self) -> [Vec<String>; 2] {
        [&self.0.active_tasks, &self.0.standby_tasks].map(|tasks| {
            let names = |one: &TaskIds| {
                one.partitions.iter().map(|at| format!("{}_{at}", one.subtopology_id)).collect::<Vec<_>>()
            };
            tasks.iter().flatten().flat_map(names).collect()
        })
    }
}

/// A cluster with all topics of the topology.
fn ready() -> Rig {
    let mut rig = Rig::new(GroupConfig::default());
    rig.change_cluster(|cluster| ["u", "r", "c"].into_iter().for_each(|name| cluster.set(name, 2)));
    rig
}

#[test]
fn a_full_group_refuses_only_new_members() {
    let rig = &mut Rig::new(GroupConfig { streams_max_size: 1, ..GroupConfig::default() });
    let (mut a, mut b) = (Thread::new("a", "p"), Thread::new("b", "q"));
    assert_eq!(
        [a.error(rig), b.error(rig), a.error(rig)],
        [ErrorCode::None, ErrorCode::GroupMaxSizeReached, ErrorCode::None]
    );
}

#[test]
fn a_group_is_ready_when_its_topics_fit() {
    let (rig, mut a) = (&mut Rig::new(GroupConfig::default()), Thread::new("a", "p"));
    let mut check = |topic, partitions, statuses: &[i8], missing: &[(&str, i32)], state: &str, tasks| {
        rig.change_cluster(|cluster| cluster.set(topic, partitions));
        let found = a.beat(rig).missing;
        assert_eq!(
            found.iter().map(|one| (one.name.as_str(), one.num_partitions)).collect::<Vec<_>>(),
            missing
        );
        assert_eq!(
            (&a.statuses(rig)[..], rig.listed().as_str(), a.tasks()[0].len()),
            (statuses, state, tasks)
        );
    };
    check("u", 0, &[1], &[], "streams NotReady", 0);
    check("u", 2, &[3], &[("c", 2), ("r", 2)], "streams NotReady", 0);
    check("r", 2, &[3], &[("c", 2)], "streams NotReady", 0);
    check("c", 2, &[], &[], "streams Stable", 6);
    check("t", 5, &[], &[], "streams Stable", 7);
    check("u", 3, &[2], &[], "streams NotReady", 0);
}

#[test]
fn invalid_topologies_are_refused() {
    let rig = &mut ready();
    let mut check = |change: fn(&mut Vec<Subtopology>), expected| {
        let mut thread = Thread::new("a", "p");
        change(&mut thread.0.topology.as_mut().unwrap().subtopologies);
        assert_eq!((thread.error(rig), rig.listed()), (expected, String::new()));
    };
    let invalid = ErrorCode::StreamsInvalidTopology;
    check(|all| all[0].repartition_sink_topics.clear(), invalid);
    check(|all| all[0].source_topics.clear(), invalid);
    check(|all| all[1].subtopology_id = "0".into(), invalid);
    check(|all| all[1].copartition_groups[0].source_topics = vec![-1], invalid);
    check(|all| all[1].state_changelog_topics[0].partitions = 2, invalid);
    check(|all| all[0].source_topic_regex = vec![".*".into()], ErrorCode::InvalidRequest);
}

#[test]
fn tasks_and_standbys_move_without_two_owners_and_survive_a_new_coordinator() {
    let rig = &mut ready();
    rig.change_cluster(|cluster| cluster.settings.streams_standby_replicas = 1);
    let mut threads = [Thread::new("a", "p"), Thread::new("b", "q"), Thread::new("c", "q")];
    for turn in 0..15 {
        assert_eq!(threads[turn % 3].error(rig), ErrorCode::None);
        let [a, b, c] = threads.each_ref().map(Thread::tasks);
        assert!(a[0].iter().all(|task| !b[0].contains(task) && !c[0].contains(task)));
        assert!(b.concat().iter().all(|task| !c.concat().contains(task)), "a process has a task once");
        rig.compact(usize::MAX);
        rig.fail_over();
    }
    let tasks = threads.each_ref().map(Thread::tasks);
    assert_eq!(tasks.each_ref().map(|[active, _]| active.len()), [2, 2, 2]);
    assert_eq!(tasks.iter().map(|[_, standbys]| standbys.len()).sum::<usize>(), 2);
    let described: DescribedGroup = rig.ask(0, Request::DescribeStreams(GROUP));
    assert_eq!(described.group_state, "Stable");
    assert_eq!(described.topology.unwrap().subtopologies.unwrap()[1].state_changelog_topics[0].partitions, 2);

    assert_eq!(tasks[0][0], ["0_0", "1_0"]);
    assert_eq!(commit(rig, "a", 2, 0), ErrorCode::None);
    assert_eq!(commit(rig, "a", 2, 1), ErrorCode::StaleMemberEpoch);

    threads[0].beat(rig);
    assert_eq!(threads[0].beat(rig).response.partitions_by_user_endpoint, None);
    threads[2].0.member_epoch = -1;
    threads[2].beat(rig);
    let endpoints = threads[0].beat(rig).response.partitions_by_user_endpoint.unwrap();
    assert_eq!(endpoints.iter().map(|one| one.user_endpoint.host.clone()).collect::<Vec<Str>>(), ["p", "q"]);
}

#[test]
fn a_new_group_waits_for_more_members_and_one_can_stop_all() {
    let (rig, mut a, mut b) = (&mut ready(), Thread::new("a", "p"), Thread::new("b", "q"));
    rig.change_cluster(|cluster| cluster.settings.streams_initial_rebalance_delay = Duration::from_secs(3));
    assert_eq!((a.statuses(rig), b.statuses(rig)), (vec![5], vec![5]));
    rig.wait(1000);
    assert_eq!(a.beat(rig).response.heartbeat_interval_ms, 2000);
    rig.wait(2000);
    assert_eq!(
        (a.statuses(rig), b.statuses(rig), a.tasks()[0].len(), b.tasks()[0].len()),
        (vec![], vec![], 3, 3)
    );
    (a.0.member_epoch, a.0.shutdown_application) = (-1, true);
    a.beat(rig);
    assert_eq!(b.statuses(rig), [4]);
    rig.wait(46_000);
    assert_eq!(Thread::new("c", "p").statuses(rig), [5]);
}

#[test]
fn the_protocol_and_the_topology_change_while_the_application_is_stopped() {
    let (rig, mut old) = (&mut ready(), Reader::classic());
    settle(rig, &mut [&mut old], 8);
    assert_eq!(commit(rig, &old.id, old.epoch, 0), ErrorCode::None);
    assert_eq!(Thread::new("a", "p").error(rig), ErrorCode::GroupIdNotFound);
    rig.wait(46_000);
    assert_eq!(Thread::new("a", "p").error(rig), ErrorCode::None);
    assert_eq!(Reader::classic().step(rig), Some(ErrorCode::InconsistentGroupProtocol));

    let mut changed = Thread::new("b", "p");
    changed.0.topology.as_mut().unwrap().subtopologies.pop();
    assert_eq!(changed.error(rig), ErrorCode::InvalidRequest);
    rig.wait(46_000);
    assert_eq!((changed.error(rig), changed.tasks()[0].len()), (ErrorCode::None, 4));
    rig.wait(46_000);
    settle(rig, &mut [&mut Reader::classic()], 8);
    rig.fail_over();
    assert_eq!((rig.listed().as_str(), rig.coordinator.topic_offsets().len()), ("classic Stable", 1));
    rig.compact(usize::MAX);
    assert_eq!(rig.log.len(), 2, "the offset and the classic group are left");
}

#[test]
fn an_existing_repartition_topic_keeps_its_size_unless_the_topology_forbids_it() {
    let check = |change: fn(&mut Subtopology), statuses: &[i8], tasks| {
        let rig = &mut ready();
        rig.change_cluster(|cluster| ["r", "c"].into_iter().for_each(|name| cluster.set(name, 3)));
        let mut a = Thread::new("a", "p");
        change(&mut a.0.topology.as_mut().unwrap().subtopologies[1]);
        assert_eq!((&a.statuses(rig)[..], a.tasks()[0].len()), (statuses, tasks));
    };
    check(|reader| reader.copartition_groups.clear(), &[], 7);
    check(|_| {}, &[2], 0);
    check(
        |reader| {
            reader.copartition_groups.clear();
            reader.repartition_source_topics[0].partitions = 4;
        },
        &[2],
        0,
    );
}

#[test]
fn the_retention_of_offsets_begins_when_the_group_is_empty() {
    let mut a = Thread::new("a", "p");
    check_retention(&mut ready(), true, |rig| a.beat(rig).response.member_epoch);
}

#[test]
fn a_static_member_keeps_its_tasks_across_a_restart_and_a_new_coordinator() {
    let instance = |id| {
        let mut thread = Thread::new(id, "p");
        thread.0.instance_id = Some("i".into());
        thread.0.user_endpoint = Some(Endpoint { host: id.into(), port: 80 });
        thread
    };
    let rig = &mut ready();
    let mut old = instance("old");
    let mut new = instance("new");
    let mut other = Thread::new("other", "q");
    for _ in 0..4 {
        assert_eq!([old.error(rig), other.error(rig)], [ErrorCode::None; 2]);
    }
    let epoch = old.0.member_epoch;
    assert_eq!(new.error(rig), ErrorCode::UnreleasedInstanceId);

    old.0.member_epoch = -2;
    assert_eq!(old.error(rig), ErrorCode::None);
    rig.compact(usize::MAX);
    rig.fail_over();
    assert_eq!([other.error(rig), new.error(rig)], [ErrorCode::None; 2]);
    assert_eq!((new.0.member_epoch, new.tasks()), (epoch, old.tasks()));
    assert_eq!(old.error(rig), ErrorCode::FencedInstanceId);

    let endpoints = other.beat(rig).response.partitions_by_user_endpoint.unwrap();
    assert_eq!(endpoints[0].user_endpoint.host, "new");
    assert_eq!((other.0.member_epoch, other.tasks()[0].len()), (epoch, 3));

    // an instance that does not return loses its tasks with its session
    new.0.member_epoch = -2;
    new.beat(rig);
    for tasks in [3, 6] {
        rig.wait(30_000);
        assert_eq!((other.error(rig), other.tasks()[0].len()), (ErrorCode::None, tasks));
    }
}
