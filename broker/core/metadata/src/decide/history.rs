//! What the cluster has committed about the history in its bucket. `docs/internals/bucket.md` has the protocol.

use super::{
    BUCKET_FEATURE, BucketClaim, Origin,
    hidden::{self, Malformed},
};
use crate::{Image, Record, Resource, Topic};
use klamm_types::{BrokerEpoch, Str, TopicId, Wall};

/// The level of [`BUCKET_FEATURE`] that brokers announce. Those of f4136dd8 need it for late partitions and holds.
pub const LATE_PARTITIONS_LEVEL: i16 = 3;

/// A random number that is committed before an entry has it. Copies of the cluster draw other ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seal {
    pub value: u64,
    /// The brokers up to this epoch had registered when it was drawn.
    pub covers: BrokerEpoch,
}

impl Seal {
    #[must_use]
    pub fn new(image: &Image, value: u64) -> Self {
        Self { value, covers: image.brokers().map(|broker| broker.epoch).max().unwrap_or_default() }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The last entry that the bucket is known to have. 0 before the first one.
    pub number: u64,
    pub last: Seal,
    /// The seal of the following entry, which may be written already.
    pub next: Seal,
    /// Counts the buckets that the cluster has accepted although they lacked its last entry.
    pub term: u8,
    /// The decision to delete: restore points that were sampled before this entry are given up.
    pub kept: u64,
    /// No kept restore point needs the folders of earlier periods.
    pub kept_period: u32,
    /// The times of the first and the last restore point. 0 if there is none.
    pub earliest: Wall,
    pub latest: Wall,
    /// A version without restore points has claimed the bucket.
    pub is_inherited: bool,
}

hidden::fields! {
    Seal { value, covers }
    History { number, last, next, term, kept, kept_period, earliest, latest, is_inherited }
    Deletion { sequence, time, partitions, is_replaced, is_backed_up }
}

impl History {
    /// `None` until the history has begun. Code that acts on its absence uses [`Self::checked`].
    #[must_use]
    pub fn of(image: &Image) -> Option<Self> {
        hidden::HISTORY.of(image)
    }

    /// The default until the history has begun.
    ///
    /// # Errors
    /// The history, or another setting that says what the bucket must keep, is malformed.
    pub fn checked(image: &Image) -> Result<Self, Malformed> {
        hidden::check_bucket(image).map(|()| Self::of(image).unwrap_or_default())
    }

    #[must_use]
    pub fn record(&self) -> Record {
        hidden::HISTORY.set(Some(self))
    }
}

/// The proof that a topic was deleted. It stays until the topic's objects are gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedTopic {
    pub id: TopicId,
    pub name: Str,
    /// The last entry of the history before the deletion.
    pub entry: u64,
    /// Earlier versions did not record it.
    pub deletion: Option<Deletion>,
    /// The restore point from which the topic was still being restored.
    pub source_point: Option<Str>,
}

/// It has a setting of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The offset of the metadata. It orders the deletions within one entry, whatever the clocks say.
    sequence: i64,
    pub time: Wall,
    pub partitions: u32,
    pub is_replaced: bool,
    /// A restore point has each record that the topic had acknowledged.
    pub is_backed_up: bool,
}

impl DeletedTopic {
    pub fn all(image: &Image) -> impl Iterator<Item = Self> {
        let settings = image.config(&Resource::all_brokers());
        hidden::DELETED.all(settings).filter_map(move |(id, (entry, name))| {
            Some(Self {
                id: TopicId(id.parse().ok()?),
                name,
                entry,
                deletion: hidden::DELETED_DETAILS.at(id).of(image),
                source_point: hidden::DELETED_SOURCE.at(id).of(image),
            })
        })
    }

    #[must_use]
    pub fn newest_first(image: &Image) -> Vec<Self> {
        let mut all: Vec<_> = Self::all(image).collect();
        all.sort_by_key(|one| std::cmp::Reverse((one.entry, one.deletion.map(|deletion| deletion.sequence))));
        all
    }

    /// The records that go with the deletion of a topic. There are none if the cluster has no bucket.
    #[must_use]
    pub fn note(
        image: &Image,
        topic: &Topic,
        now: Wall,
        is_replaced: bool,
        is_backed_up: bool,
    ) -> Vec<Record> {
        let mut features = image.brokers().flat_map(|broker| &broker.features);
        if BucketClaim::of(image).is_none() || features.all(|one| one.name != BUCKET_FEATURE) {
            return Vec::new();
        }

        let entry = History::of(image).unwrap_or_default().number;
        let partitions = topic.partitions.len() as u32;
        let details =
            Deletion { sequence: image.offset().0, time: now, partitions, is_replaced, is_backed_up };
        let token = image.config(&Resource::topic(topic.name.clone())).get(super::RESTORE_TOKEN);

        let id = topic.id.0;
        let mut records = vec![
            hidden::DELETED.at(id).set(Some(&(entry, topic.name.clone()))),
            hidden::DELETED_DETAILS.at(id).set(Some(&details)),
        ];
        records.extend(token.map(|token| hidden::DELETED_TOKEN.at(id).set(Some(token))));
        if let Some(Origin::Own { point, .. }) = Origin::of(image, topic.id) {
            records.push(hidden::DELETED_SOURCE.at(id).set(Some(&point)));
        }
        records
    }

    /// Returns the topic that the restore with `token` has created, if it was deleted and no other restore with a token
    /// has followed. Repeating that restore would lose all that was produced since.
    #[must_use]
    pub fn restored_with(image: &Image, name: &Str, token: &Str) -> Option<Self> {
        if image.config(&Resource::topic(name.clone())).get(super::RESTORE_TOKEN).is_some() {
            return None;
        }

        let token_of = |id: TopicId| hidden::DELETED_TOKEN.at(id.0).stored(image);
        let last =
            Self::newest_first(image).into_iter().find(|one| one.name == *name && token_of(one.id).is_some());
        last.filter(|one| token_of(one.id) == Some(token))
    }

    #[must_use]
    pub fn forget(&self) -> Vec<Record> {
        vec![
            hidden::DELETED.at(self.id.0).set(None),
            hidden::DELETED_DETAILS.at(self.id.0).set(None),
            hidden::DELETED_TOKEN.at(self.id.0).set(None),
            hidden::DELETED_SOURCE.at(self.id.0).set(None),
        ]
    }
}
