//! Simulated groups, sampled every five seconds and judged as in a broker.

use super::*;
use crate::{Area, Group, Member, Outcome, Progress, ShareProgress, State, monitor};
use klamm_evidence::{Pace, Trend};
use std::collections::BTreeSet;

const TICK: i64 = 5;

/// A group on the topic `t`.
#[derive(Default)]
struct World {
    second: i64,
    partitions: Vec<Progress>,
    members: usize,
    /// At the end of each partition. The sampler leaves them out of the lag.
    markers: i64,
    is_rebalancing: bool,
    is_leader_silent: bool,
    facts: CoordinatorFacts<'static>,
    histories: GroupHistories,
    /// The rules that have failed in any sample.
    faults: BTreeSet<&'static str>,
}

impl World {
    fn new(partitions: usize, backlog: i64, members: usize) -> Self {
        let partitions = vec![Progress { end: backlog, ..Progress::default() }; partitions];
        let mut world = Self { partitions, members, ..Self::default() };
        world.facts.topics.insert("t", TopicFacts { was_assigned: true, ..TopicFacts::default() });
        world
    }

    /// It has kept up for half a minute, and then got a backlog.
    fn with_past(backlog: i64) -> Self {
        let mut world = Self::new(1, 0, 1).run(30, |world| world.flow(50, 50));
        world.produce(backlog);
        world
    }

    fn produce(&mut self, records: i64) {
        self.partitions.iter_mut().for_each(|one| one.end += records);
    }

    /// Drains the partitions from `first` on, one after the other.
    fn consume(&mut self, first: usize, mut records: i64) {
        for one in &mut self.partitions[first..] {
            let taken = records.min(one.end - one.held - one.committed);
            one.committed += taken;
            records -= taken;
        }
    }

    fn flow(&mut self, produced: i64, consumed: i64) {
        self.produce(produced);
        self.consume(0, consumed);
    }

    fn restart_every(&mut self, seconds: i64) -> bool {
        let is_due = self.second % seconds == 0;
        for counter in [&mut self.facts.joins, &mut self.facts.leaves, &mut self.facts.rebalances] {
            *counter += u32::from(is_due);
        }
        is_due
    }

    fn group(&self) -> Group {
        let state = if self.is_rebalancing { "PreparingRebalance" } else { "Stable" };
        let mut group =
            Group { state: state.into(), members: vec![Member::default(); self.members], ..Group::default() };

        for (index, one) in self.partitions.iter().enumerate() {
            let name = ("t".to_owned(), index as i32);
            if self.members > 0 {
                group.members[index % self.members].partitions.insert(name.clone());
            }

            let first = one.committed.max(one.start.unwrap_or(0));
            let lag = (one.end - one.held - self.markers - one.share.finished - first).max(0);
            if self.is_leader_silent {
                group.unknown.insert(name);
            } else if one.committed < 0 {
                group.uncommitted.insert(name, 0..one.end);
            } else {
                group.progress.insert(name, Progress { lag, ..*one });
            }
        }
        group
    }

    fn now(&self) -> Duration {
        Duration::from_secs(self.second as u64)
    }

    fn trend(&self) -> Trend {
        self.histories.trends().next().unwrap().1
    }

    fn failing(&self) -> Vec<&'static str> {
        let group = Group { trend: Some(self.trend()), ..Group::default() };
        let state = State { groups: [("g".into(), group)].into(), ..State::default() };
        let outcomes = monitor(&state, |area| area == Area::Groups).outcomes;
        outcomes
            .into_iter()
            .filter(|(_, outcome)| *outcome == Outcome::Warning)
            .map(|(rule, _)| rule)
            .collect()
    }

    fn run(mut self, seconds: i64, mut step: impl FnMut(&mut Self)) -> Self {
        for _ in 0..seconds / TICK {
            self.second += TICK;
            step(&mut self);

            self.histories.record(self.now(), "g", &self.group(), &self.facts);
            self.faults.extend(self.failing());
        }
        self
    }

    /// These rules fail now, and no other has failed since the last check.
    #[track_caller]
    fn check(mut self, label: &str, rules: &[&str]) -> Self {
        let trend = self.trend();
        assert_eq!(Vec::from_iter(std::mem::take(&mut self.faults)), rules, "{trend:?}");
        assert_eq!((GroupStatus::of(&trend).label, &self.failing()[..]), (label, rules), "{trend:?}");
        self
    }

    fn forgive(mut self) -> Self {
        self.faults.clear();
        self
    }
}

fn idle(_: &mut World) {}

#[test]
fn a_client_that_drains_partitions_in_turn_is_catching_up() {
    let world = World::new(12, 20_000, 1).run(600, |world| world.consume(0, 500)).check("Catching up", &[]);
    assert_eq!(world.trend().pace, Pace::CatchingUp { time_left: Duration::from_secs(1800) });

    world.run(2000, |world| world.consume(0, 500)).check("Keeping up", &[]);
}

#[test]
fn two_states_also_show_a_client_that_drains_partitions_in_turn() {
    let mut world = World::new(12, 2000, 1);
    let before = world.group();
    world.consume(0, 500);

    let trend = compare_states(Some((&before, Duration::from_secs(10))), &world.group());
    assert_eq!((GroupStatus::of(&trend).label, trend.stalled.len()), ("Catching up", 0));
}

#[test]
fn one_stuck_partition_is_named_beside_working_ones() {
    for members in [1, 3] {
        let world = World::new(3, 0, members).run(30, |world| world.flow(50, 150)).run(900, |world| {
            world.consume(1, 100);
            world.produce(50);
        });

        let stalled: Vec<_> = world.trend().stalled.iter().map(describe_position).collect();
        assert_eq!(stalled, ["offset 300 of t-0"]);
        world.check("Stuck", &["stalled-group"]);
    }
}

#[test]
fn a_hung_consumer_stays_stuck_after_it_has_left_its_group() {
    let hung = World::with_past(500).run(300, idle);
    let left = hung.run(900, |world| world.members = 0).check("Stuck", &["stalled-group"]);

    left.run(5, |world| world.consume(0, 500)).check("Inactive", &[]);
}

#[test]
fn a_group_without_a_past_is_stuck_after_an_hour_and_a_half() {
    World::new(1, 500, 1)
        .run(5400, idle)
        .check("Behind", &[])
        .run(60, idle)
        .check("Stuck", &["stalled-group"]);
}

#[test]
fn a_crash_loop_is_found_although_no_sample_has_a_member() {
    for pause in [15, 300] {
        let crash = |world: &mut World| _ = world.restart_every(pause);
        let looping =
            || World::new(1, 3, 0).run(6 * pause, crash).check("Crash loop", &["crash-looping-group"]);

        looping().run(5, |world| world.consume(0, 3)).check("Inactive", &[]);
        looping().run(605, idle).forgive().check("Inactive", &[]);
    }
}

#[test]
fn a_crash_loop_is_found_at_the_last_record_and_suspected_before_the_first_commit() {
    for (committed, label, faults) in
        [(99, "Crash loop", &["crash-looping-group"][..]), (-1, "Inactive", &[])]
    {
        let mut world = World::new(1, 100, 0);
        world.partitions[0].committed = committed;

        let world = world.run(90, |world| _ = world.restart_every(15)).check(label, faults);
        assert_eq!(world.trend().crash_loops.len(), 1);
    }
}

#[test]
fn jobs_and_abandoned_groups_are_no_fault() {
    World::new(2, 500, 0).run(3600, |world| world.produce(9)).check("Inactive", &[]);

    for pause in [60, 300, 3600] {
        let job = |world: &mut World| {
            let runs = world.restart_every(pause);
            world.flow(20, if runs { i64::MAX } else { 0 });
        };
        assert_eq!(World::new(2, 0, 0).run(8 * pause, job).faults, [].into(), "{pause}");
    }
}

#[test]
fn restarts_are_no_fault() {
    let rolling = |world: &mut World| {
        world.is_rebalancing = world.restart_every(5);
        world.flow(20, if world.second % 50 == 0 { i64::MAX } else { 0 });
    };
    World::new(20, 0, 20).run(100, rolling).check("Keeping up", &[]);

    // Only a marker waits, so this is no crash loop, however long it lasts.
    World { markers: 1, ..World::new(1, 1, 1) }
        .run(75, |world| _ = world.restart_every(15))
        .check("Keeping up", &[])
        .run(600, |world| _ = world.restart_every(15))
        .check("Unstable", &["rebalancing"]);
    World::new(1, 500, 1).run(600, |world| world.is_leader_silent = world.second > 10).check("Unknown", &[]);
}

#[test]
fn a_deficit_fails_without_a_gap_until_the_backlog_shrinks() {
    for (members, consumed, seconds) in [(1, 500, 180), (0, 500, 180), (1, 970, 2400)] {
        let slow = |world: &mut World| world.flow(1000, consumed);
        let mut world = World::new(1, 0, members).run(seconds, slow);
        for _ in 0..300 {
            world = world.run(5, slow).check("Falling behind", &["growing-lag"]);
        }

        let fast = |world: &mut World| world.flow(1000, 1500);
        // The gain must first exceed the traffic of two commit intervals.
        world.run(20, fast).forgive().run(60, fast).check("Catching up", &[]);
    }
}

#[test]
fn a_group_that_commits_rarely_is_stuck_only_when_it_misses_its_commits() {
    let rarely = |world: &mut World| world.flow(50, if world.second % 300 == 0 { i64::MAX } else { 0 });
    let world = World::new(1, 0, 1).run(3600, rarely).check("Keeping up", &[]);

    world.run(700, |world| world.produce(50)).check("Stuck", &["stalled-group"]);
}

#[test]
fn each_kind_of_standstill_has_its_rule() {
    type Step = fn(&mut World);
    let transact: Step = |world| {
        world.partitions[0].held = 50;
        world.flow(50, 50);
    };
    let cases: [(Step, &str, &str); 4] = [
        (|world| world.partitions[0].held = 0, "Stuck", "stalled-group"),
        (|world| (world.is_rebalancing, world.partitions[0].held) = (true, 0), "Stuck", "rebalancing"),
        (idle, "Blocked", "blocked-group"),
        (
            |world| (world.partitions[0].committed, world.partitions[0].held) = (i64::MAX, 0),
            "Beyond the log end",
            "offset-beyond-end",
        ),
    ];

    for (step, label, rule) in cases {
        World::new(1, 0, 1).run(30, transact).run(75, step).check(label, &[rule]);
    }
}

#[test]
fn a_loss_is_remembered_after_the_jump() {
    let expire = |world: &mut World| world.partitions[0].start = Some(1000);
    let jump = |world: &mut World| {
        world.members = 1;
        world.consume(0, 1000);
    };

    let world = World::new(1, 1000, 0).run(10, expire).check("Lost records", &[]);
    let world = world.run(300, jump).check("Lost records", &["lost-records"]);
    assert_eq!(world.trend().losses[0].skipped, 1000);
    world.run(600, idle).forgive().check("Lost records", &[]).run(3000, idle).check("Keeping up", &[]);

    // a commit and a purge between the two reads of one sample
    World::new(1, 1000, 1).run(5, idle).run(5, expire).run(10, jump).check("Keeping up", &[]);
}

#[test]
fn discarded_records_are_a_fault_unless_they_were_rejected() {
    let discard = |exhausted, rejected| {
        move |world: &mut World| {
            world.partitions[0].share = ShareProgress { finished: 0, exhausted, rejected }
        }
    };

    let world = World::with_past(0).run(60, discard(0, 7)).check("Keeping up", &[]);
    let world = world.run(5, discard(1, 7)).check("Discarded records", &["discarded-records"]);
    world.run(5, discard(0, 0)).check("Keeping up", &[]);
}

#[test]
fn a_share_group_that_works_behind_a_waiting_record_is_not_stuck() {
    let work = |world: &mut World| {
        world.produce(50);
        world.partitions[0].share.finished += 50;
    };

    let world = World::with_past(20).run(600, work);
    assert_eq!(world.faults, BTreeSet::new());
    world.run(120, |world| world.produce(1)).check("Stuck", &["stalled-group"]);
}

#[test]
fn a_new_group_or_topic_or_a_rewind_starts_afresh() {
    let changes: [fn(&mut World); 3] = [
        |world| world.facts.incarnation += 1,
        |world| world.facts.topics.get_mut("t").unwrap().id = [1; 16],
        |world| world.partitions[0].committed = 0,
    ];

    for change in changes {
        let world = World::with_past(900).run(70, idle);
        let world = world.check("Stuck", &["stalled-group"]).run(5, change).run(40, idle);
        world.run(20, |world| world.consume(0, 100)).check("Catching up", &[]);
    }
}

/// Each group has enough capacity, and gets one large burst.
#[test]
fn working_groups_raise_no_fault() {
    for seed in 0..100_u64 {
        let mut state = seed;
        let mut random = |below: i64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as i64 % below
        };
        let partitions = 1 + random(12);
        let ticks_per_commit = 1 + random(6);
        let burst_at = TICK * random(100);

        let world = World::new(partitions as usize, random(5000), 1).run(1500, |world| {
            world.restart_every(400);
            if world.second % (TICK * ticks_per_commit) == 0 {
                world.consume(0, 150 * partitions * ticks_per_commit);
            }
            world.produce(if world.second == burst_at { 10_000 } else { random(100) });
        });
        assert_eq!(world.faults, [].into(), "seed {seed}");
    }
}

#[test]
fn a_history_covers_hours_and_stops_growing() {
    let world = World::new(1, 0, 1).run(8 * 3600, |world| _ = world.restart_every(60));
    let report = world.histories.report(world.now(), "g").unwrap();

    assert_eq!((report.samples.len(), report.changes.len()), (96, 16));
    assert_eq!(report.samples[0].age.as_secs() / 3600, 5);
    assert!(report.samples.is_sorted_by(|older, newer| older.age > newer.age));
}

#[test]
fn groups_beyond_the_memory_limit_are_refused_and_forgotten() {
    let mut histories = World::new(1, 0, 1).run(5, idle).histories;
    let ids: Vec<_> = (0..5000).map(|number| number.to_string()).chain(["g".to_owned()]).collect();
    let size = |partitions| GroupSize { partitions, name_bytes: 20 * partitions };

    let huge = [("huge", size(100_000))];
    let admitted = histories.admit(huge.into_iter().chain(ids.iter().map(|id| (id.as_str(), size(10)))));
    assert!((1400..2000).contains(&admitted.len()), "{}", admitted.len());
    assert!(admitted.contains("0") && !admitted.contains("huge"));
    assert_eq!(histories.trends().count(), 0);
}
