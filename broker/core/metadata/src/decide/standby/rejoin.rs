//! The facts that a rejoin stores. `broker/core/standby/src/rejoin.rs` has its steps.

use super::{extend_lineage, settings_of};
use crate::{
    Image, Record, Resource,
    decide::{hidden, lineage, minimum::set},
};
use klamm_types::{Fork, LeaderEpoch, Lineage, Offset, PartitionIndex, Str};

/// The last `klamm standby rejoin --execute`. Until it is done, it is the consent to cut the rejoining topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rejoin {
    pub step: RejoinStep,
    /// See [`klamm_types::CutTopic::rejoin`].
    pub id: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejoinStep {
    /// The coordinators delete the offsets that clients have committed here. Nothing is cut yet.
    DroppingOffsets,
    /// The topics are cut, and the groups have not got the offsets of the source yet.
    CatchingUp,
    Done,
}

impl Rejoin {
    #[must_use]
    pub fn last(image: &Image) -> Option<Self> {
        hidden::REJOIN.of(image)
    }

    #[must_use]
    pub fn running(image: &Image) -> Option<Self> {
        Self::last(image).filter(|rejoin| rejoin.step != RejoinStep::Done)
    }

    #[must_use]
    pub fn record(self, step: RejoinStep) -> Record {
        hidden::REJOIN.set(Some(&Self { step, ..self }))
    }
}

/// The offsets that a rejoin removes from a partition. A topic that saves them has the same fact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut {
    pub from: Offset,
    pub end: Offset,
    /// The last leader epoch before the cut.
    pub epoch: LeaderEpoch,
}

impl Cut {
    #[must_use]
    pub fn of(image: &Image, topic: &Str, partition: PartitionIndex) -> Option<Self> {
        hidden::CUT.at(partition).get(settings_of(image, topic))
    }

    #[must_use]
    pub fn record(&self, topic: &Str, partition: PartitionIndex) -> Record {
        hidden::CUT.at(partition).set_on(topic, Some(self))
    }
}

/// The address of the source is that of the last rejoin, until somebody changes the setting in the file.
pub struct SourceAddress;

impl SourceAddress {
    /// `configured` is the setting, and empty if it is not set.
    #[must_use]
    pub fn of(image: &Image, configured: Str) -> Option<Str> {
        let is_unchanged = || hidden::REPLACED_SOURCE.of(image).unwrap_or_default() == configured;
        let stored = hidden::SOURCE.of(image).filter(|_| configured.is_empty() || is_unchanged());

        Some(stored.unwrap_or(configured)).filter(|address| !address.is_empty())
    }

    #[must_use]
    pub fn records(address: &Str, configured: &Str) -> [Record; 2] {
        let replaced = Some(configured).filter(|text| !text.is_empty());
        [hidden::SOURCE.set(Some(address)), hidden::REPLACED_SOURCE.set(replaced)]
    }
}

/// Gives the topic the forks of `other`, and no others.
#[must_use]
pub fn replace_lineage(image: &Image, topic: &Str, other: &Lineage) -> Vec<Record> {
    let resource = Resource::topic(topic.clone());
    let own = lineage(settings_of(image, topic));
    if other.forks.starts_with(&own.forks) {
        return extend_lineage(image, topic, other);
    }

    let removed = own.forks.iter().flat_map(Fork::encode).map(|(name, _)| set(&resource, &name, None));
    let added = other.forks.iter().flat_map(Fork::encode);
    removed.chain(added.map(|(name, value)| set(&resource, &name, Some(&value.into())))).collect()
}
