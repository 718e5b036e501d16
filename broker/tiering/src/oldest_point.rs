//! Tells whether a kept restore point may still name a generation of a head.
//!
//! A change has the entry that its leader knew. A deposed leader knows an old one, and its successor may have named the
//! generation since. Such a change counts only if the bucket loses the successor's head, but then its entry is no
//! proof.
//!
//! Nor is it one for a late partition, whose mark is older than its point. If a kept point has a mark from before the
//! history, the partition has been late ever since, so the oldest kept point lists it too.

use crate::{
    error::{Result, if_present},
    history, mutants,
    store::Store,
};
use klamm_archive::{Head, Point};
use klamm_metadata::decide::History;
use klamm_types::{TopicIdPartition, Wall};
use tokio::sync::Mutex;

/// The partitions of a broker share one read of the point.
#[derive(Default)]
pub(super) struct OldestPoint(Mutex<Option<Marks>>);

struct Marks {
    /// [`History::kept`] at the time of the read.
    kept: u64,
    /// `None` if the bucket lacks the point.
    point: Option<Point>,
}

impl OldestPoint {
    /// `last` is the last head of the generation. The oldest point answers for all later ones.
    pub async fn may_name(
        &self,
        store: &Store,
        history: &History,
        id: TopicIdPartition,
        last: &Head,
        is_own_change: bool,
    ) -> Result<bool> {
        let has_point = history.latest > Wall(0);
        if !has_point {
            return Ok(false);
        }

        let mut known = self.0.lock().await;
        let marks = match known.take().filter(|known| known.kept == history.kept) {
            Some(marks) => marks,
            None => Marks { kept: history.kept, point: read(store, history).await? },
        };

        let Some(point) = &known.insert(marks).point else { return Ok(true) };
        let mark = point.marks.get(&id);
        if point.lag.late.contains_key(&id) && !mutants::DeleteBehindLateMark.active() {
            return Ok(mark.is_none_or(|mark| mark.generation <= last.generation()));
        }
        Ok(!is_own_change && mark.is_some_and(|mark| mark.may_lead_to(last)))
    }
}

async fn read(store: &Store, history: &History) -> Result<Option<Point>> {
    let Some(oldest) = history::first_point(store, history).await? else { return Ok(None) };
    if_present(store.read(&oldest.name.key("point"), Point::decode).await)
}
