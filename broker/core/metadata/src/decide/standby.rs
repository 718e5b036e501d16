//! The facts that a standby stores, and the records that change them. `broker/core/standby` decides when
//! (docs/internals/standby.md).

mod copied_access;
mod patterns;
mod rejoin;
pub mod site;

pub use copied_access::CopiedAccess;
pub use patterns::TopicPattern;
pub use rejoin::{Cut, Rejoin, RejoinStep, SourceAddress, replace_lineage};

use super::{
    Refused,
    configs::changed_to,
    hidden::{self, Fields, Value, fields},
    is_internal, lineage,
    minimum::{MIN_IN_SYNC, set},
};
use crate::{Image, Record, Resource, Topic, mutants};
use klamm_protocol::{ErrorCode, PartitionChangeRecord, ProducerIdsRecord};
use klamm_settings::Values;
use klamm_types::{Fork, Lineage, Offset, PartitionIndex, Str, TopicId, Wall, invariant};
use std::collections::BTreeMap;

/// No cluster that counts from 0 gets this far.
const RESERVED_IDS_FROM: i64 = 1 << 40;
/// Clients in JavaScript lose digits beyond 2⁵³.
const RESERVED_IDS_UNTIL: i64 = 1 << 52;
const RESERVED_IDS_STEP: i64 = 1 << 32;

/// The settings of a topic that depend on the brokers of its own cluster.
const LOCAL_SETTINGS: [&str; 5] = [
    MIN_IN_SYNC,
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
    klamm_settings::SKIP_DAMAGED,
    klamm_settings::TRANSPORT,
];

/// Implements [`Value`] for an enum without fields. The words are the stored format.
macro_rules! words {
    ($name:ident { $($variant:ident = $word:literal),+ }) => {
        impl Value for $name {
            fn read(fields: &mut Fields<'_>) -> Option<Self> {
                match fields.next()? {
                    $($word => Some(Self::$variant),)+
                    _ => None,
                }
            }

            fn text(&self) -> String {
                match self {
                    $(Self::$variant => $word.to_owned(),)+
                }
            }
        }
    };
}

/// A cluster that is a standby, or was one. Once it is stored, only commands change it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    pub is_promoted: bool,
    /// Empty until the source has answered.
    pub source_cluster: Str,
}

/// A topic that is a copy, was one, or is to become one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mirror {
    pub stage: Stage,
    /// Zero while the topic is demoted.
    pub source_topic: TopicId,
    /// The copy lacks nothing that the source wrote before this time and still needs. A promotion sets 0 if it does not
    /// know such a time.
    pub synced: Wall,
    pub source_cluster: Str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Only batches of the source are appended.
    Following,
    /// Nothing is appended, and the leaders report their ends. The copy lacks nothing.
    Promoting,
    /// The same for a copy that may lack records.
    FailingOver,
    /// The fork is recorded, and the leaders abort the transactions that were open.
    Aborting,
    /// An ordinary topic.
    Promoted,
    /// Only the markers of open transactions are appended.
    Demoted,
    /// The other cluster is promoted. Nothing is appended, and the leaders report their ends.
    Rejoining,
    /// It gets the records that a rejoin is going to cut from the topic `source_topic` of this cluster.
    Saving,
    /// It has these records, and takes no others.
    Saved,
}

/// A partition that cannot follow its source any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    pub cause: StopCause,
    /// The first offset that the cause concerns.
    pub from: Offset,
    /// The end of the copy.
    pub end: Offset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopCause {
    Differs,
    /// The log of the source ends before the copy.
    Shorter,
    /// Compaction in the source may have removed tombstones that the copy lacks.
    Compacted,
    /// The source has records in a format from before Kafka 0.11.
    OldFormat,
    /// A former primary has records or partitions that the promoted cluster lacks, or has purged some that it needs.
    BeyondFork,
}

fields! {
    Role { is_promoted, source_cluster }
    Mirror { stage, source_topic, synced, source_cluster }
    Stop { cause, from, end }
    Rejoin { step, id }
    Cut { from, end, epoch }
}
words!(RejoinStep { DroppingOffsets = "dropping-offsets", CatchingUp = "catching-up", Done = "done" });
words!(Stage {
    Following = "following",
    Promoting = "promoting",
    FailingOver = "failing-over",
    Aborting = "aborting",
    Promoted = "promoted",
    Demoted = "demoted",
    Rejoining = "rejoining",
    Saving = "saving",
    Saved = "saved"
});
words!(StopCause {
    Differs = "differs",
    Shorter = "shorter",
    Compacted = "compacted",
    OldFormat = "old-format",
    BeyondFork = "beyond-fork"
});

impl Stage {
    fn may_become(self, next: Self) -> bool {
        use Stage::{
            Aborting, Demoted, FailingOver, Following, Promoted, Promoting, Rejoining, Saved, Saving,
        };
        self == next
            || matches!(
                (self, next),
                (Following, Promoting | FailingOver)
                    | (Promoting | FailingOver, Aborting | Promoted)
                    | (Aborting | Demoted | Rejoining, Promoted)
                    | (Promoted, Demoted)
                    | (Demoted | Following | Promoted, Rejoining)
                    | (Rejoining, Following | FailingOver)
                    | (Saving, Saved)
            )
    }
}

impl Role {
    /// `None` if the cluster has never been a standby.
    #[must_use]
    pub fn of(image: &Image) -> Option<Self> {
        hidden::STANDBY.of(image)
    }

    #[must_use]
    pub fn is_standby(image: &Image) -> bool {
        Self::of(image).is_some_and(|role| !role.is_promoted)
    }

    /// Returns true if the cluster is a standby, or its promotion has not ended.
    #[must_use]
    pub fn follows(image: &Image) -> bool {
        let is_unfinished = || Mirror::all(image).any(|(_, mirror)| mirror.stage != Stage::Promoted);
        Self::of(image).is_some_and(|role| !role.is_promoted || is_unfinished())
    }

    /// Returns true if nothing has happened in the cluster that a standby could contradict.
    #[must_use]
    pub fn may_begin(image: &Image) -> bool {
        hidden::STANDBY.stored(image).is_none() && image.topic_count() == 0 && image.next_producer_id().0 == 0
    }

    /// Makes the cluster a standby. Its producers get ids that the source does not use: one with a mirrored id would
    /// have its first batches acknowledged as duplicates.
    #[must_use]
    pub fn begin(image: &Image, random: u64) -> Vec<Record> {
        let mut records = vec![Self::default().record()];

        if image.next_producer_id().0 < RESERVED_IDS_FROM && !mutants::ReuseMirroredProducerIds.active() {
            let ranges = (RESERVED_IDS_UNTIL - RESERVED_IDS_FROM) / RESERVED_IDS_STEP;
            let range = (random % ranges.unsigned_abs()).cast_signed();
            let next_producer_id = RESERVED_IDS_FROM + range * RESERVED_IDS_STEP;
            records.push(ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id }.into());
        }
        records
    }

    #[must_use]
    pub fn record(&self) -> Record {
        hidden::STANDBY.set(Some(self))
    }
}

fn settings_of<'a>(image: &'a Image, topic: &Str) -> &'a Values {
    image.config(&Resource::topic(topic.clone()))
}

impl Mirror {
    /// It knows nothing of a source.
    #[must_use]
    pub fn demoted() -> Self {
        Self {
            stage: Stage::Demoted,
            source_topic: TopicId::default(),
            synced: Wall(0),
            source_cluster: Str::default(),
        }
    }

    #[must_use]
    pub fn of(image: &Image, topic: &Str) -> Option<Self> {
        hidden::MIRROR.get(settings_of(image, topic))
    }

    /// Returns true if the topic may be a copy although [`Mirror::of`] has none.
    #[must_use]
    pub fn is_malformed(image: &Image, topic: &Str) -> bool {
        settings_of(image, topic)
            .get(hidden::MIRROR.name())
            .is_some_and(|text| Self::from_text(text).is_none())
    }

    /// Leaves out the topics of [`Mirror::of_cuts`].
    pub fn all(image: &Image) -> impl Iterator<Item = (&Topic, Self)> {
        Self::stored(image).filter(|(_, mirror)| !matches!(mirror.stage, Stage::Saving | Stage::Saved))
    }

    /// The topics with the records that rejoins cut.
    pub fn of_cuts(image: &Image) -> impl Iterator<Item = (&Topic, Self)> {
        Self::stored(image).filter(|(_, mirror)| matches!(mirror.stage, Stage::Saving | Stage::Saved))
    }

    fn stored(image: &Image) -> impl Iterator<Item = (&Topic, Self)> {
        image.topics().filter_map(|topic| Some((&**topic, Self::of(image, &topic.name)?)))
    }

    /// A stage in which the leaders report their ends begins with new leader epochs, so that no earlier report counts.
    /// The promotion has them too, because Connect's workers then read the lineage again. So has the end of a
    /// rejoin, because a [`Cut`] tells its records from the later ones by their epoch.
    #[must_use]
    pub fn records(&self, image: &Image, topic: &Topic) -> Vec<Record> {
        let before = Self::of(image, &topic.name).map(|mirror| mirror.stage);
        let is_legal = match before {
            Some(before) => before.may_become(self.stage),
            None => {
                matches!(self.stage, Stage::Following | Stage::Demoted | Stage::Rejoining | Stage::Saving)
            }
        };
        invariant("a_mirror_passes_its_stages_in_order", is_legal && !is_internal(&topic.name));

        let mut records = vec![hidden::MIRROR.set_on(&topic.name, Some(self))];
        let ends_rejoin = (before, self.stage) == (Some(Stage::Rejoining), Stage::Following);
        if self.stage == Stage::Promoted || ends_rejoin {
            let stopped = Stop::all(image, &topic.name).into_keys();
            records.extend(stopped.map(|index| hidden::STOPPED.at(index).set_on(&topic.name, None)));
        }
        if matches!(self.stage, Stage::Promoting | Stage::FailingOver | Stage::Rejoining | Stage::Promoted)
            || ends_rejoin
        {
            for (index, partition) in topic.indexed().filter(|(_, partition)| partition.has_leader()) {
                records.push(Record::from(PartitionChangeRecord {
                    partition_id: index.0,
                    topic_id: topic.id.0,
                    leader: partition.leader.0,
                    ..PartitionChangeRecord::default()
                }));
            }
        }
        records
    }

    /// Adds the end of the copy to the lineage of the topic.
    #[must_use]
    pub fn fork(&self, image: &Image, topic: &Topic, ends: Vec<Offset>, now: Wall) -> Vec<Record> {
        invariant("a_fork_has_each_partition", ends.len() == topic.partitions.len());

        let fork = Fork {
            generation: now.0.max(lineage(settings_of(image, &topic.name)).generation() + 1),
            parent_cluster: self.source_cluster.to_string(),
            parent_topic: self.source_topic,
            ends,
            is_planned: self.stage == Stage::Promoting,
        };
        extend_lineage(image, &topic.name, &Lineage { forks: vec![fork] })
    }
}

impl Stop {
    #[must_use]
    pub fn all(image: &Image, topic: &Str) -> BTreeMap<PartitionIndex, Self> {
        let stops = hidden::STOPPED.all(settings_of(image, topic));
        stops.filter_map(|(index, stop)| Some((PartitionIndex::from_text(index)?, stop))).collect()
    }

    #[must_use]
    pub fn record(&self, topic: &Str, partition: PartitionIndex) -> Record {
        hidden::STOPPED.at(partition).set_on(topic, Some(self))
    }
}

/// Adds the forks of `other` that are later than those of the topic.
#[must_use]
pub fn extend_lineage(image: &Image, topic: &Str, other: &Lineage) -> Vec<Record> {
    let resource = Resource::topic(topic.clone());
    let known = lineage(image.config(&resource)).generation();

    let pairs = other.forks.iter().filter(|fork| fork.generation > known).flat_map(Fork::encode);
    pairs.map(|(name, value)| set(&resource, &name, Some(&value.into()))).collect()
}

/// Returns true if a copy has the source's value of this topic setting.
#[must_use]
pub fn is_copied_setting(name: &str) -> bool {
    !LOCAL_SETTINGS.contains(&name) && hidden::class(name).is_none()
}

/// Gives a copy these settings and no others. Also returns the reason for each that this cluster refuses.
#[must_use]
pub fn copy_settings(
    image: &Image,
    topic: &Str,
    wanted: &Values,
    file: &Values,
) -> (Vec<Record>, BTreeMap<Str, Refused>) {
    let resource = Resource::topic(topic.clone());
    let mut values = image.config(&resource).clone();
    let mut open: Vec<Str> = values.keys().filter(|name| !wanted.contains_key(*name)).cloned().collect();
    open.extend(wanted.keys().cloned());
    open.retain(|name| is_copied_setting(name) && values.get(name) != wanted.get(name));

    // A setting can depend on another, so the refused ones are tried again while any other is accepted.
    let mut records = Vec::new();
    loop {
        let mut refused = BTreeMap::new();
        for name in &open {
            let mut next = values.clone();
            match wanted.get(name) {
                Some(value) => next.insert(name.clone(), value.clone()),
                None => next.remove(name),
            };
            match changed_to(image, &resource, next.clone(), &[name], file) {
                Ok(changes) => (values, records) = (next, changes),
                Err(error) => drop(refused.insert(name.clone(), error)),
            }
        }

        if refused.len() == open.len() {
            return (records, refused);
        }
        open.retain(|name| refused.contains_key(name));
    }
}

/// Checks a client's change of a topic.
///
/// # Errors
/// `POLICY_VIOLATION` if the topic follows a source.
pub fn check_not_following(image: &Image, topic: &Str) -> Result<(), Refused> {
    let text = match Mirror::of(image, topic).map(|mirror| mirror.stage) {
        None | Some(Stage::Promoted) => return Ok(()),
        Some(Stage::Saving | Stage::Saved) => {
            format!("{topic} has the records that a rejoin has cut, and can only be read and deleted")
        }
        Some(_) => {
            format!("{topic} is a mirror on a standby cluster: change it in the source, or promote it first")
        }
    };
    Err(Refused::new(ErrorCode::PolicyViolation, text))
}

/// Refuses a client's change of a setting that the source determines.
pub(super) fn check_settings(image: &Image, resource: &Resource, new: &Values) -> Result<(), Refused> {
    let old = image.config(resource);
    let mut changed = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));

    if old.contains_key(hidden::MIRROR.name()) && changed.any(|name| is_copied_setting(name)) {
        return check_not_following(image, &resource.name);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check<T: Value + PartialEq + std::fmt::Debug>(text: &str, value: T) {
        assert_eq!(value.text(), text);
        assert_eq!(T::from_text(text), Some(value));
    }

    #[test]
    fn the_stored_formats_stay() {
        check("false,", Role::default());
        check("catching-up,9", Rejoin { step: RejoinStep::CatchingUp, id: 9 });
        check("3,7,2", Cut { from: Offset(3), end: Offset(7), epoch: klamm_types::LeaderEpoch(2) });
        check("beyond-fork,3,7", Stop { cause: StopCause::BeyondFork, from: Offset(3), end: Offset(7) });
        check(
            "failing-over,AAAAAAAAAAAAAAAAAAAAAA,5,a,b",
            Mirror {
                stage: Stage::FailingOver,
                source_topic: TopicId::default(),
                synced: Wall(5),
                source_cluster: "a,b".into(),
            },
        );
    }

    #[test]
    fn a_standby_gets_producer_ids_that_no_source_counts_up_to() {
        for random in [0, 1, u64::MAX] {
            let mut image = Image::default();
            let records = Role::begin(&image, random);
            super::super::apply(&mut image, &records).unwrap();

            assert!((RESERVED_IDS_FROM..RESERVED_IDS_UNTIL).contains(&image.next_producer_id().0));
            assert!(Role::is_standby(&image) && !Role::may_begin(&image));
        }
    }
}
