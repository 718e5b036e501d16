//! Days and nights of one group, played through its history and the rules of a broker.

mod incidents;
mod ordinary;

use super::{CoordinatorFacts, GroupHistories, GroupStatus, TopicFacts};
use crate::{Advice, Area, Broker, Group, Member, Progress, State, monitor};
use klamm_evidence::{Evidence, ExitCause, MemberExit, ThrottledClient, Trend};
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

const TICK: i64 = 10;
const MINUTE: i64 = 60;
const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

fn seconds(count: i64) -> Duration {
    Duration::from_secs(count as u64)
}

/// A partition of the topic `t`, with the group's offset in it.
#[derive(Clone, Default)]
struct Log {
    /// The second of each append, and the end after it.
    appends: VecDeque<(i64, i64)>,
    start: i64,
    end: i64,
    /// The first offset of an open transaction.
    open_from: Option<i64>,
    committed: Option<i64>,
}

impl Log {
    fn stable(&self) -> i64 {
        self.open_from.unwrap_or(self.end)
    }

    fn first_unread(&self) -> i64 {
        self.committed.unwrap_or(0).max(self.start)
    }

    fn end_at(&self, second: i64) -> i64 {
        let count = self.appends.partition_point(|(at, _)| *at <= second);
        count.checked_sub(1).map_or(self.start, |last| self.appends[last].1)
    }

    fn appended_at(&self, offset: i64) -> Option<i64> {
        self.appends.get(self.appends.partition_point(|(_, end)| *end <= offset)).map(|(at, _)| *at)
    }
}

#[derive(Default)]
struct Site {
    second: i64,
    logs: Vec<Log>,
    retention: i64,
    /// The age of each record's timestamp at its append.
    timestamp_delay: i64,
    /// The records that `retention.bytes` keeps. It deletes half as many at once.
    size_limit: Option<i64>,
    members: usize,
    committed_at: Option<i64>,
    /// The first join or commit, until the coordinator restarts.
    created_at: Option<i64>,
    exists: bool,
    throttled: Vec<ThrottledClient>,
    facts: CoordinatorFacts<'static>,
    topic: TopicFacts,
    histories: GroupHistories,
    /// The rules that have failed since the last check, so that their alerts were pending.
    raised: BTreeSet<&'static str>,
    /// The label of any trouble since then.
    trouble: Option<&'static str>,
}

impl Site {
    fn new(partitions: usize) -> Self {
        Self { logs: vec![Log::default(); partitions], retention: 7 * DAY, ..Self::default() }
    }

    /// It has kept up for ten minutes.
    fn service(partitions: usize, members: usize) -> Self {
        let mut site = Self::new(partitions);
        site.join(members);
        site.run(10 * MINUTE, Self::keep_up).check_quiet()
    }

    fn with_limit(mut self, limit: i64) -> Self {
        self.facts.max_lag = Some(seconds(limit));
        self
    }

    fn with_retention(self, retention: i64) -> Self {
        Self { retention, ..self }
    }

    fn every(&self, period: i64) -> bool {
        self.second % period == 0
    }

    fn time_of_day(&self) -> i64 {
        self.second % DAY
    }

    fn produce_to(&mut self, index: usize, records: i64) {
        let log = &mut self.logs[index];
        if records > 0 {
            log.end += records;
            log.appends.push_back((self.second, log.end));
        }
    }

    fn produce(&mut self, records: i64) {
        (0..self.logs.len()).for_each(|index| self.produce_to(index, records));
    }

    /// Nothing in the small hours, and eight times the usual traffic at noon.
    fn produce_as_a_shop(&mut self) {
        self.produce(match self.time_of_day() / HOUR {
            3 => 0,
            0..7 => 3,
            12 => 400,
            _ => 50,
        });
    }

    fn create(&mut self) {
        if !std::mem::replace(&mut self.exists, true) {
            self.created_at = Some(self.second);
        }
    }

    fn commit(&mut self, index: usize, offset: i64) {
        let log = &mut self.logs[index];
        let offset = offset.min(log.stable());
        if offset > log.committed.unwrap_or(0) {
            log.committed = Some(offset);
            self.committed_at = Some(self.second);
            self.create();
        }
    }

    fn commit_older_than(&mut self, age: i64) {
        (0..self.logs.len()).for_each(|index| self.commit(index, self.logs[index].end_at(self.second - age)));
    }

    /// Commits at most this many more records of each partition.
    fn consume(&mut self, records: i64) {
        (0..self.logs.len()).for_each(|index| self.commit(index, self.logs[index].first_unread() + records));
    }

    fn keep_up(&mut self) {
        self.commit_older_than(0);
        self.produce(50);
    }

    fn only_produce(&mut self) {
        self.produce(50);
    }

    fn lag(&self) -> i64 {
        self.logs.iter().map(|log| log.stable() - log.first_unread()).sum()
    }

    fn join(&mut self, count: usize) {
        self.create();
        self.members += count;
        self.facts.joins += count as u32;
        self.facts.rebalances += 1;
        self.topic.was_assigned = true;
    }

    fn leave(&mut self, count: usize, cause: ExitCause) {
        self.members -= count;
        self.facts.leaves += count as u32;
        self.facts.rebalances += u32::from(self.members > 0);

        let exit = MemberExit {
            client_id: "app".into(),
            host: "/10.0.0.7".into(),
            cause,
            poll_interval: seconds(300),
        };
        if matches!(cause, ExitCause::LatePoll | ExitCause::LateHeartbeat) {
            self.facts.exits.overruns += 1;
            self.facts.exits.last_overrun = Some(exit.clone());
        }
        self.facts.exits.last = Some(exit);
    }

    fn replace_member(&mut self, cause: ExitCause) {
        self.leave(1, cause);
        self.join(1);
    }

    fn stop(mut self, cause: ExitCause) -> Self {
        self.leave(self.members, cause);
        self
    }

    /// Only the offsets, their times and the members are stored.
    fn restart_broker(&mut self) {
        let CoordinatorFacts { incarnation, max_lag, .. } = self.facts;
        self.facts =
            CoordinatorFacts { incarnation: incarnation + 1, max_lag, ..CoordinatorFacts::default() };
        self.topic.was_assigned = self.members > 0;
        self.created_at = None;
    }

    fn group(&self) -> Group {
        let member = Member { client_id: "app".into(), ..Member::default() };
        let state = if self.members > 0 { "Stable" } else { "Empty" };
        let mut group =
            Group { state: state.into(), members: vec![member; self.members], ..Group::default() };

        for (index, log) in self.logs.iter().enumerate() {
            let name = ("t".to_owned(), index as i32);
            if self.members > 0 {
                group.members[index % self.members].partitions.insert(name.clone());
            }

            let Some(committed) = log.committed else {
                group.uncommitted.insert(name, log.start..log.stable());
                continue;
            };
            // The leader is asked for the age only now and then.
            let age = log.appended_at(log.first_unread()).map(|at| seconds(self.second - at));
            let progress = Progress {
                committed,
                start: Some(log.start),
                end: log.end,
                lag: log.stable() - log.first_unread(),
                held: log.end - log.stable(),
                age: age.filter(|age| !age.is_zero() && self.every(2 * TICK)),
                timestamp_delay: seconds(self.timestamp_delay),
                ..Progress::default()
            };
            group.progress.insert(name, progress);
        }
        group
    }

    fn apply_retention(&mut self) {
        for log in &mut self.logs {
            log.start = log.start.max(log.end_at(self.second + self.timestamp_delay - self.retention));
            if let Some(limit) = self.size_limit.filter(|limit| log.end - log.start >= limit / 2 * 3) {
                log.start += limit / 2;
            }
            while log.appends.front().is_some_and(|(_, end)| *end <= log.start) {
                log.appends.pop_front();
            }
        }
    }

    fn trend(&self) -> Trend {
        self.histories.trends().next().map(|(_, trend)| trend).unwrap_or_default()
    }

    /// With the members and the evidence, as `klamm doctor` sees them.
    fn advice(&self) -> Advice {
        let evidence = Ok(Evidence { throttled: self.throttled.clone(), ..Evidence::default() });
        let broker = Broker { address: String::new(), unreachable: None, disks: Ok(Vec::new()), evidence };
        let group = Group { trend: Some(self.trend()), ..self.group() };

        let state =
            State { brokers: [(1, broker)].into(), groups: [("g".into(), group)].into(), ..State::default() };
        monitor(&state, |area| area == Area::Groups)
    }

    fn failing(&self) -> Vec<&'static str> {
        self.advice().failing_groups.into_iter().map(|(rule, _)| rule).collect()
    }

    fn run(mut self, duration: i64, mut step: impl FnMut(&mut Self)) -> Self {
        for _ in 0..duration / TICK {
            self.second += TICK;
            step(&mut self);
            self.apply_retention();
            if self.exists {
                self.sample();
            }
        }
        self
    }

    fn sample(&mut self) {
        let since = |second| seconds(self.second - second);
        let topic = TopicFacts {
            commit_age: self.committed_at.map(since),
            retention: Some(seconds(self.retention)),
            is_limited_by_size: self.size_limit.is_some(),
            ..self.topic
        };
        self.facts.age = self.created_at.map(since);
        self.facts.topics.insert("t", topic);
        self.histories.record(seconds(self.second), "g", &self.group(), &self.facts);

        // The rules take most of the time, so they run less often while the status is calm. The period is no divisor
        // of those of the workloads.
        let status = GroupStatus::of(&self.trend());
        if status.is_trouble {
            self.trouble.get_or_insert(status.label);
        }
        if status.is_trouble && self.raised.is_empty() || self.every(7 * TICK) {
            self.raised.extend(self.failing());
        }
    }

    /// No alert has been pending since the last check.
    #[track_caller]
    fn check_no_alert(mut self) -> Self {
        self.raised.extend(self.failing());
        assert_eq!(self.raised, BTreeSet::new(), "after {} s: {:#?}", self.second, self.trend());
        self
    }

    /// The lists of groups have shown no trouble either.
    #[track_caller]
    fn check_quiet(self) -> Self {
        let site = self.check_no_alert();
        assert_eq!(site.trouble, None, "after {} s: {:#?}", site.second, site.trend());
        site
    }

    /// The rule fails now, and its finding has these texts.
    #[track_caller]
    fn check_alert(self, rule: &str, texts: &[&str]) -> Self {
        assert!(
            self.failing().contains(&rule),
            "{:?} after {} s: {:#?}",
            self.failing(),
            self.second,
            self.trend()
        );

        let advice = self.advice();
        let finding = advice.findings.iter().find(|finding| finding.rule == rule).unwrap();
        let text = format!("{} {}", finding.evidence, finding.change);
        for expected in texts {
            assert!(text.contains(expected), "{text}");
        }
        assert!(!text.contains("groups delete") && !text.contains("transactions abort"), "{text}");
        self.forgive()
    }

    fn forgive(self) -> Self {
        Self { raised: BTreeSet::new(), trouble: None, ..self }
    }
}
