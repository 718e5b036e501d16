//! Tells whether a kept restore point may still name a generation of a head.
//!
//! A change has the entry that its leader knew. A deposed leader knows an old one, and its successor may have named the
//! generation since. Such a change counts only if the bucket loses the successor's head, but then its entry is no
//! proof.

use crate::{
    error::{Result, if_present},
    history,
    store::Store,
};
use klamm_archive::Point;
use klamm_metadata::decide::History;
use klamm_types::{TopicIdPartition, Wall};
use std::collections::BTreeMap;
use tokio::sync::Mutex;

/// The partitions of a broker share one read of the point.
#[derive(Default)]
pub(super) struct OldestPoint(Mutex<Option<Generations>>);

struct Generations {
    /// [`History::kept`] at the time of the read.
    kept: u64,
    /// `None` if the bucket lacks the point.
    by_partition: Option<BTreeMap<TopicIdPartition, u64>>,
}

impl OldestPoint {
    /// Generations only rise, so the oldest point answers for all later ones.
    pub async fn may_name(
        &self,
        store: &Store,
        history: &History,
        id: TopicIdPartition,
        generation: u64,
    ) -> Result<bool> {
        let has_point = history.latest > Wall(0);
        if !has_point {
            return Ok(false);
        }

        let mut known = self.0.lock().await;
        let generations = match known.take().filter(|known| known.kept == history.kept) {
            Some(generations) => generations,
            None => Generations { kept: history.kept, by_partition: read(store, history).await? },
        };

        let by_partition = known.insert(generations).by_partition.as_ref();
        Ok(by_partition.is_none_or(|all| all.get(&id).is_some_and(|oldest| *oldest <= generation)))
    }
}

async fn read(store: &Store, history: &History) -> Result<Option<BTreeMap<TopicIdPartition, u64>>> {
    let Some(oldest) = history::first_point(store, history).await? else { return Ok(None) };
    let point = if_present(store.read(&oldest.name.key("point"), Point::decode).await)?;

    // The mark of an empty log names no head.
    Ok(point.map(|point| {
        let marks = point.marks.iter().filter(|(_, mark)| mark.start < mark.end);
        marks.map(|(id, mark)| (*id, mark.generation)).collect()
    }))
}
