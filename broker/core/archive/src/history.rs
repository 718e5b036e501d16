//! The history is a chain of numbered entries that never change. Whoever writes the next one owns the bucket.

use crate::{
    PointRef,
    codec::{fields, sealed},
    mutants, names,
};
use klamm_metadata::{
    Image,
    decide::{History, Hold, Seal},
};
use klamm_types::Wall;

/// The part of the history that is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry {
    /// See [`History::kept`].
    pub kept: u64,
    pub kept_period: u32,
    /// The time of the first restore point.
    pub earliest: Wall,
}

impl Expiry {
    /// The most that the holds allow to expire. `None` without a hold.
    #[must_use]
    pub fn limit(image: &Image) -> Option<Self> {
        let holds = Hold::all(image).filter(|_| !mutants::IgnoreHolds.active());
        holds
            .map(|hold| Self { kept: hold.sampled, kept_period: hold.needed_period, earliest: hold.time })
            .min()
    }

    #[must_use]
    pub fn within(self, limit: Option<Self>) -> Self {
        limit.map_or(self, |limit| self.min(limit))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub number: u64,
    pub seal: u64,
    pub term: u8,
    /// The clock of the controller. It is only shown.
    pub written: Wall,
    /// The time for which controllers have written this history, by their monotonic clocks. Neither a jump of the wall
    /// clock nor a long stop lets restore points expire.
    pub elapsed_ms: u64,
    pub expiry: Expiry,
    /// The newest restore point. It may have expired, if the backup is off.
    pub point: Option<PointRef>,
    /// The first period with an object that this point or a later one needs.
    pub needed_period: u32,
    /// See [`History::is_inherited`].
    pub is_inherited: bool,
    /// All brokers were told to stop after the newest point, and their last one has not succeeded so far.
    pub is_cut_short: bool,
}

fields! {
    Expiry { kept, kept_period, earliest }
    Entry { number, seal, term, written, elapsed_ms, expiry, point, needed_period, is_inherited, is_cut_short }
}
sealed!(Entry);

impl Entry {
    /// The newest restore point, unless it has expired.
    #[must_use]
    pub fn live_point(&self) -> Option<PointRef> {
        self.point.filter(|point| point.sampled >= self.expiry.kept)
    }

    /// What must be kept once this entry is as old as the history is long. Its point stays, because it is the one for
    /// all times until the next. `None` if the first point is still to come.
    #[must_use]
    pub fn as_oldest(&self, has_backup: bool) -> Option<Expiry> {
        if !has_backup {
            let earliest = self.point.map_or(Wall(0), |point| point.time);
            return Some(Expiry { kept: self.number, kept_period: names::period_of(self.number), earliest });
        }
        let point = self.point?;
        Some(Expiry { kept: point.sampled, kept_period: self.needed_period, earliest: point.time })
    }

    /// The metadata after this entry is written. `next` is the seal for the following one.
    #[must_use]
    pub fn committed(&self, before: &History, next: Seal) -> History {
        let point = self.live_point();
        History {
            number: self.number,
            last: before.next,
            next,
            term: self.term,
            kept: self.expiry.kept,
            kept_period: self.expiry.kept_period,
            earliest: point.map_or(Wall(0), |_| self.expiry.earliest),
            latest: point.map_or(Wall(0), |point| point.time),
            is_inherited: self.is_inherited,
        }
    }
}

/// A bucket, compared with the metadata of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Ours,
    /// Its last entry has a seal that the cluster has not drawn.
    Foreign,
    /// It lacks the cluster's last entry.
    Behind,
}

impl Standing {
    /// Positions in the metadata log do not count: the log of a copy grows too.
    #[must_use]
    pub fn of(history: &History, last: Option<&Entry>) -> Self {
        let Some(last) = last else { return if history.number == 0 { Self::Ours } else { Self::Behind } };
        let known = [(history.number, history.last.value), (history.number + 1, history.next.value)];
        if known.contains(&(last.number, last.seal)) || mutants::IgnoreForeignSeal.active() {
            Self::Ours
        } else if last.number < history.number {
            Self::Behind
        } else {
            Self::Foreign
        }
    }
}
