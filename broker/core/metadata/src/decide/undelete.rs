//! The hidden settings with which a topic is deleted and restored under running clients. `docs/internals/undelete.md`
//! has the protocol. Their prefixes are those that earlier versions also keep out of backups.

use super::{
    CONSUMER_OFFSETS, DeletedTopic, Refused,
    hidden::{self, Fields, Value},
    restored_at,
};
use crate::{Image, Record, Resource, Topic};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, Str, TopicId};
use std::{collections::BTreeSet, fmt::Display};

/// A broker that has a bucket and knows these settings registers this feature. It is never finalized.
pub const UNDELETE_FEATURE: &str = "klamm.undelete";

/// Names the `restoreFrom` of a Topic resource that was carried out. Backups keep it, so that none is repeated.
pub const RESTORE_TOKEN: &str = "klamm.restored.token";

/// Says what the restore of a topic is known to lack.
pub const RESTORE_LOSS: &str = "klamm.restored.warnings";

#[must_use]
pub fn broker_without_undelete(image: &Image) -> Option<BrokerId> {
    let lacking =
        image.brokers().find(|broker| broker.features.iter().all(|one| one.name != UNDELETE_FEATURE));
    lacking.map(|broker| broker.id)
}

/// Closes a topic for producers while the controller of `epoch` is active. `None` opens it again.
#[must_use]
pub fn set_closed(topic: &Topic, epoch: Option<LeaderEpoch>) -> Record {
    hidden::CLOSED.set_on(&topic.name, epoch.as_ref())
}

/// The first record of the next controller opens the topic, because that one does not know of the deletion.
#[must_use]
pub fn is_closed(image: &Image, topic: &Topic) -> bool {
    let epoch = hidden::CLOSED.get(image.config(&Resource::topic(topic.name.clone())));
    epoch.is_some_and(|epoch| image.position.epoch <= epoch)
}

/// Returns the deleted topic that a restore without a time means. `None` means the latest state of the live one.
///
/// # Errors
/// `INVALID_REQUEST` if no deleted topic has the id, or if a replacement is probably a mistake.
pub fn select_deleted(
    image: &Image,
    name: &Str,
    id: Option<TopicId>,
    is_replacing: bool,
) -> Result<Option<DeletedTopic>, Refused> {
    let mut all = DeletedTopic::newest_first(image).into_iter();
    let found = all.find(|one| one.name == *name && id.is_none_or(|id| one.id == id));
    let is_restored = restored_at(image.config(&Resource::topic(name.clone()))).is_some();

    let problem = match (id, &found) {
        (Some(id), None) => format!("the backup has no deleted topic {name} with the id {id}"),
        // A command that is run twice must not swap the topics back.
        (None, _) if is_replacing && is_restored => {
            format!("{name} is a restored topic: to replace it, give a time or the id of a deleted topic")
        }
        (None, None) if is_replacing => format!("the backup has no deleted topic {name}: give a time"),
        _ => return Ok(found),
    };
    Err(Refused::new(ErrorCode::InvalidRequest, problem))
}

/// What is left to do until all groups have their offsets in a restored topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRestore {
    /// The partitions of `__consumer_offsets` whose groups lack them.
    pub coordinators: BTreeSet<PartitionIndex>,
    /// These may still serve the former topic. A restored offset is out of range there, and its consumer would reset.
    pub brokers: BTreeSet<BrokerId>,
}

impl GroupRestore {
    pub const SETTING: &str = "klamm.restored.groups";

    /// `None` if the cluster has never had a group.
    #[must_use]
    pub fn begin(image: &Image, topic: &Str) -> Option<Record> {
        let coordinators = image.topic(CONSUMER_OFFSETS)?.indexed().map(|(index, _)| index).collect();
        let brokers = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id).collect();
        Some(Self { coordinators, brokers }.record(topic))
    }

    #[must_use]
    pub fn of(image: &Image, topic: &Str) -> Option<Self> {
        let text = image.config(&Resource::topic(topic.clone())).get(Self::SETTING)?;

        // A malformed value holds all groups, which would otherwise reset their offsets and commit them.
        let held = || Self { coordinators: BTreeSet::new(), brokers: [BrokerId::NONE].into() };
        Some(Self::from_text(text).unwrap_or_else(held))
    }

    fn record(&self, topic: &Str) -> Record {
        let is_pending = !self.coordinators.is_empty() || !self.brokers.is_empty();
        hidden::GROUPS.set_on(topic, is_pending.then_some(self))
    }

    /// Returns true while the groups of a coordinator must neither fetch nor commit offsets of the topic.
    #[must_use]
    pub fn holds_groups_of(&self, coordinator: PartitionIndex) -> bool {
        !self.brokers.is_empty() || self.coordinators.contains(&coordinator)
    }

    /// Returns true while consumers must not read, because some have positions of the former topic. An offline
    /// coordinator holds nobody: its groups cannot commit, and go back to their offsets when it returns.
    #[must_use]
    pub fn holds_readers(&self, image: &Image) -> bool {
        let mut logs =
            self.coordinators.iter().filter_map(|index| image.topic(CONSUMER_OFFSETS)?.partition(*index));
        !self.brokers.is_empty() || logs.any(|log| log.leader != BrokerId::NONE)
    }

    #[must_use]
    pub fn waits_for(&self) -> String {
        match self.brokers.is_empty() {
            true => format!("the partitions {} of {CONSUMER_OFFSETS}", join(&self.coordinators)),
            false => format!("the brokers {}", join(&self.brokers)),
        }
    }

    /// Notes that a broker knows the topic, and that these coordinators are done. A deposed one does not count, because
    /// its groups may have other members by now. Returns `None` if nothing changes.
    #[must_use]
    pub fn advance(
        image: &Image,
        topic: TopicId,
        broker: BrokerId,
        done: &[(PartitionIndex, LeaderEpoch)],
    ) -> Option<Record> {
        let name = &image.topic_by_id(topic)?.name;
        let before = hidden::GROUPS.get(image.config(&Resource::topic(name.clone())))?;
        let epoch_of = |index| Some(image.topic(CONSUMER_OFFSETS)?.partition(index)?.leader_epoch);

        let mut after = before.clone();
        after.brokers.retain(|id| *id != broker && image.broker(*id).is_some_and(|other| !other.fenced));
        after
            .coordinators
            .retain(|index| epoch_of(*index).is_some_and(|epoch| !done.contains(&(*index, epoch))));
        (after != before).then(|| after.record(name))
    }
}

impl Value for GroupRestore {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let text = Str::read(fields)?;
        let (coordinators, brokers) = text.split_once(';')?;
        Some(Self { coordinators: numbers(coordinators)?, brokers: numbers(brokers)? })
    }

    fn text(&self) -> String {
        format!("{};{}", join(&self.coordinators), join(&self.brokers))
    }
}

fn numbers<T: Value + Ord>(list: &str) -> Option<BTreeSet<T>> {
    list.split_terminator(',').map(|number| T::from_text(number.trim())).collect()
}

fn join(numbers: &BTreeSet<impl Display>) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
