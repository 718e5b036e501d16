//! Joins the snapshot of a group with the offsets of its logs.

use super::{
    leaders::Commit,
    sample::{Sample, ShareStarts, ShareSummary},
};
use crate::Host;
use klamm_advice::{
    CoordinatorFacts, ExitFacts, Group, GroupSize, Member, Progress, ShareProgress, TopicFacts,
};
use klamm_evidence::{ExitCause, MemberExit};
use klamm_group::{Exit, Exits, GroupSnapshot, TopicOffsets};
use klamm_metadata::{Image, Resource};
use klamm_settings::TopicSettings;
use klamm_share::{Cause, Discards};
use klamm_types::{Mono, Now, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Wall};
use std::{collections::BTreeMap, time::Duration};

/// Clients choose their ids, and each history keeps two.
const CLIENT_ID_BYTES_MAX: usize = 128;

#[derive(Clone, Copy, Debug)]
pub(super) struct LogOffsets {
    pub start: i64,
    pub stable: i64,
    pub end: i64,
}

impl LogOffsets {
    /// A consumer that is past the last stable offset reads uncommitted records.
    pub fn readable_end(self, committed: i64) -> i64 {
        if committed <= self.stable { self.stable } else { self.end }
    }

    /// The first offset that a consumer would get.
    pub fn first_unread(self, committed: i64) -> i64 {
        committed.max(self.start)
    }

    pub fn offsets_after(self, committed: i64) -> i64 {
        (self.readable_end(committed) - self.first_unread(committed)).max(0)
    }
}

pub(super) struct Logs {
    /// Without the partitions whose leader has not answered.
    pub offsets: BTreeMap<TopicIdPartition, LogOffsets>,
    pub retentions: BTreeMap<TopicId, Retention>,
    /// By the first unread offset, where the leader was asked.
    pub backlogs: BTreeMap<Commit, BacklogFacts>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BacklogFacts {
    /// The markers and aborted records.
    pub markers: i64,
    pub age: Option<Duration>,
    pub timestamp_delay: Duration,
}

/// The ways in which a topic loses records. A compacted one has none that a consumer misses.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Retention {
    is_compacted: bool,
    time: Option<Duration>,
    has_size: bool,
}

impl Retention {
    pub fn of(settings: &TopicSettings) -> Self {
        let deletes = settings.delete && !settings.compact;
        let millis = u64::try_from(settings.retention_ms).ok().filter(|_| deletes);

        Self {
            is_compacted: settings.compact,
            time: millis.map(Duration::from_millis),
            has_size: deletes && settings.retention_bytes >= 0,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Position {
    /// A share group may have `finished` records after its offset.
    At {
        offset: i64,
        finished: i64,
    },
    Uncommitted,
    /// The share coordinator has not answered.
    Unknown,
}

impl Position {
    pub fn committed(self) -> Option<i64> {
        if let Position::At { offset, .. } = self { Some(offset) } else { None }
    }
}

pub(super) struct GroupSample {
    pub snapshot: GroupSnapshot,
    pub max_lag: Option<Duration>,
    /// Only topics and partitions that exist.
    topics: BTreeMap<Str, (TopicId, BTreeMap<i32, Position>)>,
    /// Only partitions in which a share group has discarded records.
    pub discards: BTreeMap<TopicIdPartition, Discards>,
}

impl GroupSample {
    /// Splits a sample with snapshots by group.
    pub fn split(broker: &dyn Host, sample: Sample, shares: Vec<ShareStarts>) -> Vec<Self> {
        let image = &*broker.image();
        let groups = sample.snapshots.into_iter().map(|one| (one.id.clone(), Self::new(image, one)));
        let mut groups: BTreeMap<_, _> = groups.collect();

        let commits = sample.commits.into_iter().map(|one| (one, Some(Vec::new())));
        for (offsets, summaries) in commits.chain(shares) {
            if let Some(group) = groups.get_mut(&offsets.group) {
                group.add_offsets(image, &offsets, summaries);
            }
        }

        let now = broker.world().clock.now().wall;
        for (id, group) in &mut groups {
            if group.snapshot.dormant_from.is_some_and(|from| from <= now) {
                group.forget_past();
            } else if !image.config(&Resource::group(id.clone())).is_empty() {
                group.max_lag = image.group_settings(broker.id(), broker.settings().values(), id).max_lag;
            }
        }
        groups.into_values().collect()
    }

    fn new(image: &Image, mut snapshot: GroupSnapshot) -> Self {
        let assigned = &mut snapshot.turnover.topics;
        assigned.extend(snapshot.assignments.iter().flatten().map(|(topic, _)| topic.clone()));
        assigned.sort();
        assigned.dedup();
        assigned.shrink_to_fit();

        // Consumers with manual assignment show their topics only by their commits.
        let topics = snapshot.turnover.topics.iter().chain(snapshot.commit_times.keys());
        let topics: Vec<Str> = topics.filter(|_| snapshot.kind != "share").cloned().collect();

        let mut sample = Self { snapshot, max_lag: None, topics: BTreeMap::new(), discards: BTreeMap::new() };
        for topic in topics {
            sample.set_all(image, &topic, Position::Uncommitted);
        }
        sample
    }

    /// Makes the group look new and without offsets, so that no rule finds a fault in it.
    fn forget_past(&mut self) {
        self.topics.clear();
        self.snapshot.exits = Exits::default();
        self.snapshot.turnover.since = Mono(u64::MAX); // another incarnation
    }

    fn add_offsets(&mut self, image: &Image, starts: &TopicOffsets, summaries: Option<Vec<ShareSummary>>) {
        let Some(summaries) = summaries else { return self.set_all(image, &starts.topic, Position::Unknown) };

        let summaries = summaries.into_iter().chain(std::iter::repeat(ShareSummary::default()));
        for ((index, offset), ShareSummary { finished, discards }) in starts.offsets.iter().zip(summaries) {
            self.set(image, &starts.topic, *index, Position::At { offset: offset.0, finished });
            if !discards.is_empty()
                && let Some(topic) = image.topic(&starts.topic)
            {
                self.discards.insert(
                    TopicIdPartition { topic: topic.id, partition: PartitionIndex(*index) },
                    discards,
                );
            }
        }
    }

    fn set_all(&mut self, image: &Image, name: &str, position: Position) {
        if let Some(topic) = image.topic(name) {
            let positions = (0..topic.partitions.len() as i32).map(|index| (index, position));
            self.topics.insert(topic.name.clone(), (topic.id, positions.collect()));
        }
    }

    fn set(&mut self, image: &Image, name: &str, index: i32, position: Position) {
        if let Some(topic) =
            image.topic(name).filter(|topic| topic.partition(PartitionIndex(index)).is_some())
        {
            let (_, positions) = self.topics.entry(topic.name.clone()).or_insert((topic.id, BTreeMap::new()));
            positions.insert(index, position);
        }
    }

    fn partitions(&self) -> impl Iterator<Item = (&Str, TopicIdPartition, Position)> {
        self.topics.iter().flat_map(|(name, (topic, positions))| {
            positions.iter().map(move |(index, position)| {
                (name, TopicIdPartition { topic: *topic, partition: PartitionIndex(*index) }, *position)
            })
        })
    }

    pub fn positions(&self) -> impl Iterator<Item = (TopicIdPartition, Position)> {
        self.partitions().map(|(_, id, position)| (id, position))
    }

    pub fn size(&self) -> GroupSize {
        let names = || self.partitions().map(|(name, ..)| name.len());
        GroupSize { partitions: names().count(), name_bytes: names().sum() }
    }

    pub fn facts(&self, now: Now, logs: &Logs) -> CoordinatorFacts<'_> {
        let GroupSnapshot { turnover, exits, commit_times, client_id, .. } = &self.snapshot;
        let since = |time: &Wall| {
            Duration::from_millis(u64::try_from(now.wall.0.saturating_sub(time.0)).unwrap_or(0))
        };

        let topics = self.topics.iter().map(|(name, (id, _))| {
            let retention = logs.retentions.get(id).copied().unwrap_or_default();
            let facts = TopicFacts {
                id: id.0.0,
                was_assigned: turnover.topics.binary_search(name).is_ok(),
                commit_age: commit_times.get(name).map(since),
                retention: retention.time,
                is_limited_by_size: retention.has_size,
            };
            (name.as_str(), facts)
        });

        CoordinatorFacts {
            incarnation: turnover.since.0,
            joins: turnover.joins,
            leaves: turnover.leaves,
            rebalances: turnover.rebalances,
            exits: ExitFacts {
                last: exits.last.as_ref().map(describe_exit),
                overruns: exits.overruns,
                last_overrun: exits.last_overrun.as_ref().map(describe_exit),
            },
            age: self.snapshot.created_at.as_ref().map(since),
            client_id: client_id.as_ref().map(shorten),
            offsets_expiry: self.snapshot.offsets_expiry.map(|(start, retention)| (since(&start), retention)),
            max_lag: self.max_lag,
            topics: topics.collect(),
        }
    }

    /// The leader forgets deleted records only with the next fetch of the group.
    fn share_progress(&self, id: TopicIdPartition, finished: i64, log_start: i64) -> ShareProgress {
        let mut discards = self.discards.get(&id).cloned().unwrap_or_default();
        discards.retain(Offset(log_start)..Offset(i64::MAX));

        let [exhausted, rejected] = [Cause::Exhausted, Cause::Rejected].map(|cause| discards.records(cause));
        ShareProgress { finished, exhausted, rejected }
    }

    pub fn to_group(&self, logs: &Logs) -> Group {
        let member = |assigned: &Vec<(Str, i32)>| Member {
            partitions: assigned.iter().map(|(topic, index)| (topic.as_str().to_owned(), *index)).collect(),
            ..Member::default()
        };
        let mut group = Group {
            kind: self.snapshot.kind.to_owned(),
            state: self.snapshot.state.to_owned(),
            members: self.snapshot.assignments.iter().map(member).collect(),
            ..Group::default()
        };

        for (topic, id, position) in self.partitions() {
            let name = (topic.as_str().to_owned(), id.partition.0);
            match (position, logs.offsets.get(&id)) {
                (Position::At { offset, finished }, Some(log)) => {
                    let backlog = logs.backlogs.get(&(id, log.first_unread(offset)));
                    let BacklogFacts { markers, age, timestamp_delay } = backlog.copied().unwrap_or_default();
                    let is_compacted = logs.retentions.get(&id.topic).is_some_and(|one| one.is_compacted);
                    let progress = Progress {
                        committed: offset,
                        start: (!is_compacted).then_some(log.start),
                        end: log.end,
                        lag: (log.offsets_after(offset) - markers - finished).max(0),
                        held: log.end - log.readable_end(offset),
                        age,
                        timestamp_delay,
                        share: self.share_progress(id, finished, log.start),
                    };
                    group.progress.insert(name, progress);
                }
                (Position::Uncommitted, Some(log)) => {
                    group.uncommitted.insert(name, log.start..log.stable);
                }
                (Position::Unknown, _) | (_, None) => {
                    group.unknown.insert(name);
                }
            }
        }
        group
    }
}

fn shorten(client_id: &Str) -> String {
    client_id.as_str()[..client_id.floor_char_boundary(CLIENT_ID_BYTES_MAX)].to_owned()
}

fn describe_exit(exit: &Exit) -> MemberExit {
    MemberExit {
        client_id: shorten(&exit.client_id),
        host: exit.client_host.to_string(),
        cause: match exit.cause {
            klamm_group::ExitCause::Left => ExitCause::Left,
            klamm_group::ExitCause::SessionExpired => ExitCause::SessionExpired,
            klamm_group::ExitCause::LateHeartbeat => ExitCause::LateHeartbeat,
            klamm_group::ExitCause::LatePoll => ExitCause::LatePoll,
        },
        poll_interval: exit.poll_interval.unwrap_or_default(),
    }
}
