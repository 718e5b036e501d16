//! Joins the snapshot of a group with the offsets of its logs.

use super::sample::{Sample, ShareStarts};
use klamm_advice::{CoordinatorFacts, Group, GroupSize, Member, Progress, TopicFacts};
use klamm_group::{GroupSnapshot, TopicOffsets};
use klamm_metadata::Image;
use klamm_types::{PartitionIndex, Str, TopicId, TopicIdPartition};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
pub(super) struct LogOffsets {
    pub start: i64,
    pub stable: i64,
    pub end: i64,
    /// A group may be before the start, and the topic is not compacted.
    pub has_expired_unread: bool,
}

impl LogOffsets {
    /// A consumer that is past the last stable offset reads uncommitted records.
    pub fn readable_end(self, committed: i64) -> i64 {
        if committed <= self.stable { self.stable } else { self.end }
    }

    pub fn offsets_after(self, committed: i64) -> i64 {
        (self.readable_end(committed) - committed.max(self.start)).max(0)
    }
}

pub(super) struct Logs {
    /// Without the partitions whose leader has not answered.
    pub offsets: BTreeMap<TopicIdPartition, LogOffsets>,
    /// The markers and aborted records after a committed offset, where they were counted.
    pub markers: BTreeMap<(TopicIdPartition, i64), i64>,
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
    /// Only topics and partitions that exist.
    topics: BTreeMap<Str, (TopicId, BTreeMap<i32, Position>)>,
}

impl GroupSample {
    /// Splits a sample with snapshots by group.
    pub fn split(image: &Image, sample: Sample, shares: Vec<ShareStarts>) -> Vec<Self> {
        let groups = sample.snapshots.into_iter().map(|one| (one.id.clone(), Self::new(image, one)));
        let mut groups: BTreeMap<_, _> = groups.collect();

        let commits = sample.commits.into_iter().map(|one| (one, Some(Vec::new())));
        for (offsets, finished) in commits.chain(shares) {
            if let Some(group) = groups.get_mut(&offsets.group) {
                group.add_offsets(image, &offsets, finished);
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

        let mut sample = Self { snapshot, topics: BTreeMap::new() };
        if sample.snapshot.kind != "share" {
            for topic in sample.snapshot.turnover.topics.clone() {
                sample.set_all(image, &topic, Position::Uncommitted);
            }
        }
        sample
    }

    fn add_offsets(&mut self, image: &Image, starts: &TopicOffsets, finished: Option<Vec<i64>>) {
        let Some(finished) = finished else { return self.set_all(image, &starts.topic, Position::Unknown) };

        let finished = finished.into_iter().chain(std::iter::repeat(0));
        for ((index, offset), finished) in starts.offsets.iter().zip(finished) {
            self.set(image, &starts.topic, *index, Position::At { offset: offset.0, finished });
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

    pub fn facts(&self) -> CoordinatorFacts<'_> {
        let turnover = &self.snapshot.turnover;
        let topics = self.topics.iter().map(|(name, (id, _))| {
            (
                name.as_str(),
                TopicFacts { id: id.0.0, was_assigned: turnover.topics.binary_search(name).is_ok() },
            )
        });

        CoordinatorFacts {
            incarnation: turnover.since.0,
            joins: turnover.joins,
            leaves: turnover.leaves,
            rebalances: turnover.rebalances,
            topics: topics.collect(),
        }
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
        if let (Some(member), Some(client_id)) = (group.members.first_mut(), &self.snapshot.client_id) {
            member.client_id = client_id.as_str().to_owned();
        }

        for (topic, id, position) in self.partitions() {
            let name = (topic.as_str().to_owned(), id.partition.0);
            match (position, logs.offsets.get(&id)) {
                (Position::At { offset, finished }, Some(log)) => {
                    let markers = logs.markers.get(&(id, offset)).unwrap_or(&0);
                    let progress = Progress {
                        committed: offset,
                        start: log.has_expired_unread.then_some(log.start),
                        end: log.end,
                        lag: (log.offsets_after(offset) - markers - finished).max(0),
                        held: log.end - log.readable_end(offset),
                        age: None,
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
