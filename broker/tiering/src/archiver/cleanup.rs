//! Deletes the objects of a partition that its head does not name.
//!
//! This is safe for a deposed leader too. Its successor has inherited the last head that it has written, and can only
//! have added objects of later epochs. Names are never used twice.

use super::Step;
use crate::{LANES, error::Result, try_all};
use klamm_archive::{Extent, Head, ObjectName, names};
use klamm_types::{Mono, Mutant};
use std::collections::BTreeSet;

/// A day, with the default interval.
const ROUTINE_INTERVALS: u32 = 144;

impl Step<'_> {
    fn after_grace(&self) -> Mono {
        self.broker.now().plus(self.broker.bucket().limits.interval)
    }

    /// A sweep waits for puts that arrive late, and for restores that have read an older head.
    pub(super) fn plan_sweep(&mut self) {
        self.archiver.agenda.sweep_at = Some(self.after_grace());
    }

    /// A deposed leader may leave an object after the first sweep of its successor.
    pub(super) fn plan_routine_sweep(&mut self) {
        let at = self.broker.now().plus(ROUTINE_INTERVALS * self.broker.bucket().limits.interval);
        self.archiver.agenda.sweep_at.get_or_insert(at);
    }

    /// Plans the deletion of objects that have left the extents.
    pub(super) fn retire(&mut self, objects: Vec<ObjectName>) {
        let at = self.after_grace();
        if self.archiver.head().is_some_and(|head| head.set_aside.is_empty()) {
            self.archiver.agenda.dropped.extend(objects.into_iter().map(|object| (at, object)));
        } else {
            // a part of one may be set aside
            self.archiver.agenda.sweep_at =
                Some(self.archiver.agenda.sweep_at.map_or(at, |planned| planned.min(at)));
        }
    }

    pub(super) async fn delete_dropped(&mut self) -> Result<()> {
        let (dropped, now) = (&mut self.archiver.agenda.dropped, self.broker.now());
        let due = dropped.iter().take(4 * LANES).take_while(|(at, _)| *at <= now);
        let deleted = try_all(due.map(|(_, object)| self.store.delete(object.key(self.log.id)))).await?;
        dropped.drain(..deleted.len());
        Ok(())
    }

    pub(super) async fn sweep(&mut self, head: &Head) -> Result<()> {
        let (store, id, agenda) = (self.store, self.log.id, &self.archiver.agenda);
        let extents: Vec<Extent> = [&head.extents[..], &head.set_aside, &agenda.rewritten].concat();
        let mut used: BTreeSet<_> = extents.iter().map(|extent| extent.object).collect();
        used.extend(agenda.dropped.iter().map(|(_, object)| *object));
        for reference in extents {
            if reference.is_page() {
                used.extend(store.page(id, reference).await?.within(&reference).map(|extent| extent.object));
            }
        }
        let listed = store.list(&names::partition(id)).await?;
        let is_unused = |name: ObjectName| {
            let is_ours = name.epoch().is_some_and(|epoch| epoch <= self.log.epoch)
                || Mutant::SweepLaterEpochs.active();
            is_ours && !used.contains(&name)
        };
        let unused =
            listed.into_iter().filter(|object| ObjectName::of_key(&object.key).is_some_and(is_unused));
        try_all(unused.map(|object| store.delete(object.key))).await?;
        self.archiver.agenda.sweep_at = None;
        Ok(())
    }
}
