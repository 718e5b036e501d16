//! The source as the active controller reads it.

use crate::{Position, Selection, TopicOffsets};
use klamm_metadata::{
    Image,
    decide::standby::{Mirror, Stage, TopicPattern},
};
use klamm_types::{Lineage, Mono, Offset, PartitionIndex, Str, TopicId};
use std::collections::{BTreeMap, BTreeSet};

/// No such group or topic exists. The permission for it stands for that for all, or for consent to copy only some.
pub const PROBED_NAME: &str = "klamm-standby";

pub(crate) const HIDES_GROUPS: &str =
    "the standby may not describe all groups of the source, and may lack offsets";
pub(crate) const HIDES_TOPICS: &str =
    "the standby may not describe all topics of the source, and may lack some";

#[derive(Clone, Debug, Default)]
pub struct Listing {
    pub cluster: Str,
    /// The source is a standby too, or its promotion has not ended.
    pub is_standby: bool,
    /// Zero for Apache Kafka, and for a cluster that was never promoted.
    pub term: u64,
    /// The standby may not describe the topic [`PROBED_NAME`], so the list may lack any topic.
    pub hides_topics: bool,
    pub topics: BTreeMap<Str, SourceTopic>,
}

#[derive(Clone, Debug, Default)]
pub struct SourceTopic {
    pub id: TopicId,
    pub partitions: usize,
    pub replicas: usize,
    /// `None` if they were not read in this round.
    pub settings: Option<Vec<SourceSetting>>,
    pub lineage: Lineage,
}

#[derive(Clone, Debug)]
pub struct SourceSetting {
    pub name: Str,
    pub value: Str,
    /// It is set on the topic, and no default of the brokers.
    pub is_own: bool,
}

/// The log starts, then the offsets of groups and connectors, and the ends that the other topics had afterwards.
///
/// Each topic with offsets had its id from before they were read until after that. The ends are those of all topics,
/// partitions and leaders that any broker knew then.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    pub began: Mono,
    pub ended: Mono,
    /// It also tells of offsets in open transactions.
    pub is_strict: bool,
    pub share_groups: BTreeSet<Str>,
    /// The other groups for which a coordinator has answered, also that they have no offsets.
    pub read_groups: BTreeSet<Str>,
    /// The groups whose offsets the standby may not read.
    pub hidden_groups: BTreeSet<Str>,
    /// The standby may not describe [`PROBED_NAME`], so the source's list may lack any group.
    pub hides_groups: bool,
    /// The producers whose transaction had not begun to commit after the offsets were read, and before the ends.
    pub undecided: BTreeSet<i64>,
    pub topics: BTreeMap<Str, TopicSample>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicSample {
    pub id: TopicId,
    /// It was found after the offsets were read, so only its ends are known.
    pub is_new: bool,
    /// The log starts. A partition that was added meanwhile has none.
    pub starts: Vec<Offset>,
    /// The high watermarks.
    pub ends: Vec<Offset>,
    pub groups: BTreeMap<Str, TopicOffsets>,
    /// Those of the groups that have members, or offsets in an open transaction.
    pub active_groups: BTreeSet<Str>,
}

impl TopicSample {
    pub(crate) fn indexed_ends(&self) -> impl Iterator<Item = (PartitionIndex, Offset)> {
        (0..).map(PartitionIndex).zip(self.ends.iter().copied())
    }

    /// Ignores the answer for a partition in which the group has no offset.
    pub fn add(&mut self, group: &Str, partition: i32, position: Position) {
        if position.offset >= 0 {
            self.groups.entry(group.clone()).or_default().insert(partition, position);
        }
    }
}

/// The relation of a topic of the source to this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Excluded,
    /// Its copy is not created yet.
    Missing,
    /// The copy has this id.
    Copied(TopicId),
    /// The copy belongs to an earlier topic of the name.
    Recreated,
    /// An ordinary topic has the name.
    NameTaken,
    /// The topic of the name is demoted, and does not follow yet.
    Demoted,
    /// The topic of the name is frozen, and follows next.
    Rejoining,
    /// The copy is promoted or about to be, or a promoted pattern matches the name.
    Promoted,
}

impl Standing {
    #[must_use]
    pub fn of(image: &Image, selection: &Selection, name: &Str, id: TopicId) -> Self {
        let local = image.topic(name);
        let Some((local, mirror)) = local.zip(Mirror::of(image, name)) else {
            return match local {
                _ if selection.excludes(name) => Self::Excluded,
                _ if TopicPattern::is_promoted(image, name) => Self::Promoted,
                Some(_) => Self::NameTaken,
                None => Self::Missing,
            };
        };

        match mirror.stage {
            Stage::Following if mirror.source_topic == id => Self::Copied(local.id),
            Stage::Following => Self::Recreated,
            Stage::Demoted => Self::Demoted,
            Stage::Rejoining => Self::Rejoining,
            Stage::Saving | Stage::Saved => Self::Excluded,
            Stage::Promoting | Stage::FailingOver | Stage::Aborting | Stage::Promoted => Self::Promoted,
        }
    }
}
