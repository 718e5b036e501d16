//! The partitions that a restore point does not have as they were at its moment.

use crate::{
    JournalRef, PointRef,
    codec::{Field, fields},
};
use klamm_types::{Bytes, TopicIdPartition};
use std::{cmp::Reverse, collections::BTreeMap, fmt};

/// The reason why a partition is late. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delay {
    Offline = 0,
    SilentLeader = 1,
    NotServing = 2,
    Uploading = 3,
    /// The bucket will never have the log as it was sampled.
    Overtaken = 4,
    /// The mark is from the point's moment, but the marker of a commit may be on the wrong side of it.
    Commit = 5,
}

impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Offline => "no leader",
            Self::SilentLeader => "no answer from its leader",
            Self::NotServing => "a new leader, or a restore that is copying it to disk",
            Self::Uploading => "waiting for uploads or for the end of a large transaction",
            Self::Overtaken => "records deleted or compacted before their upload",
            Self::Commit => "an unconfirmed transaction commit",
        })
    }
}

impl Field for Delay {
    fn write(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        let number = u8::read(bytes)?;
        [Self::Offline, Self::SilentLeader, Self::NotServing, Self::Uploading, Self::Overtaken, Self::Commit]
            .into_iter()
            .find(|delay| *delay as u8 == number)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatePartition {
    pub delay: Delay,
    /// The earlier point from which its mark is copied. `None` if there is none, or with [`Delay::Commit`].
    pub base: Option<PointRef>,
}

/// It is empty in an exact point.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    pub late: BTreeMap<TopicIdPartition, LatePartition>,
    /// The round, if revisions can follow. It also keeps two such moments from sharing an object.
    pub unfinished_round: Option<u64>,
    pub(crate) last_exact: Option<PointRef>,
    /// The earlier points whose uploads were still running.
    pub(crate) unfinished: Vec<PointRef>,
    /// The journal objects of the point's own marks, and those of each base by its sample. The next point copies only
    /// those that it needs, so its list does not grow while a partition stays late.
    pub(crate) own_journals: Vec<JournalRef>,
    pub(crate) base_journals: BTreeMap<u64, Vec<JournalRef>>,
    /// Journal objects from this period on may have the only copy of a late partition's records.
    pub(crate) needed_period: u32,
}

impl Lag {
    /// The earlier points, newest first, whose last revision may be exact for the wanted partitions.
    #[must_use]
    pub fn alternatives(&self, is_wanted: impl Fn(TopicIdPartition) -> bool) -> Vec<PointRef> {
        let bases = self.late.iter().filter(|(id, _)| is_wanted(**id)).filter_map(|(_, late)| late.base);
        let mut points: Vec<_> =
            bases.chain(self.unfinished.iter().copied()).chain(self.last_exact).collect();

        points.sort_by_key(|point| Reverse(point.sampled));
        points.dedup();
        points
    }
}

fields! {
    LatePartition { delay, base }
    Lag { late, unfinished_round, last_exact, unfinished, own_journals, base_journals, needed_period }
}
