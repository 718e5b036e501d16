//! Changes, and the deletion of their objects when the history has passed them.
//!
//! A change counts only once the head has left its generation. A deposed leader cannot write the head, and its
//! successor replaces its change. Names are never used twice.

use super::Step;
use crate::{
    LANES,
    error::{BucketError, Result, if_readable},
    heads, until_error,
};
use klamm_archive::{Change, Extent, Head, ObjectName, Stage, names};
use klamm_metadata::decide::History;
use klamm_world::When;
use std::collections::BTreeSet;

/// A day, with the default interval.
const ROUTINE_INTERVALS: u32 = 144;

impl Step<'_> {
    /// A sweep waits for puts that arrive late.
    pub(super) fn plan_sweep(&mut self) {
        self.archiver.agenda.sweep_at = Some(self.broker.now().plus(self.broker.bucket().limits.interval));
    }

    /// A deposed leader may leave an object after the first sweep of its successor.
    pub(super) fn plan_routine_sweep(&mut self) {
        let at = self.broker.now().plus(ROUTINE_INTERVALS * self.broker.bucket().limits.interval);
        self.archiver.agenda.sweep_at.get_or_insert(at);
    }

    /// Writes a head that has lost something.
    pub(super) async fn change(&mut self, mut head: Head, strays: Vec<ObjectName>) -> Result<()> {
        let (before, version) = self.archiver.claimed.take().ok_or(BucketError::Outdated)?;
        self.save_change(before, &mut head, strays).await?;
        self.replace(head, Some(version)).await
    }

    pub(super) async fn save_change(
        &mut self,
        before: Head,
        after: &mut Head,
        strays: Vec<ObjectName>,
    ) -> Result<()> {
        after.begin_generation();
        let generation = before.generation();
        let entry = History::checked(&self.broker.image())?.number;
        let change = Change { entry, before, after: after.clone(), strays };

        // An attempt that has not reached the head may have left a change. The conditions keep late puts out.
        let key = names::change(self.log.id, generation);
        let mut written = self.store.put(&key, vec![change.encode()], When::Absent).await;
        if matches!(written, Err(BucketError::Conflict)) {
            let found = self.store.get(&key, None).await?;
            if self.store.checked(&key, Change::decode(found.bytes)).await?.before.revision
                < change.before.revision
            {
                written = self.store.put(&key, vec![change.encode()], When::Unchanged(found.version)).await;
            }
        }
        written?;

        let changes = &mut self.archiver.agenda.changes;
        changes.pop_back_if(|(last, _)| *last == generation);
        if let Some((_, first @ Stage::Executed)) = changes.front_mut() {
            *first = Stage::Unread;
        }
        changes.push_back((generation, Stage::Waiting(entry)));
        Ok(())
    }

    /// A failure delays no upload, so it is reported on its own, and the other steps go on.
    pub(super) async fn delete(&mut self, head: &Head) -> Result<()> {
        let bucket = self.broker.bucket();
        self.archiver.deletion_error = None;

        match self.execute_change(head).await {
            Err(error) if !error.is_usual() => {
                self.archiver.agenda.delete_at =
                    self.broker.now().plus(bucket.tick.max(bucket.limits.interval / 10));
                self.archiver.deletion_error = Some(error);
                Ok(())
            }
            result => result,
        }
    }

    /// Deletes some objects of the oldest change, and at last the change itself.
    async fn execute_change(&mut self, head: &Head) -> Result<()> {
        let Self { store, log, .. } = *self;
        let generation = self.archiver.agenda.changes[0].0;
        let Some(change) = heads::change(store, log.id, generation).await? else {
            self.archiver.agenda.changes.pop_front();
            self.archiver.doomed.clear();
            return Ok(());
        };
        self.archiver.agenda.changes[0].1 = Stage::Waiting(change.entry);
        if !self.archiver.agenda.has_due_change(head) {
            return Ok(());
        }

        if self.archiver.doomed.is_empty() {
            if self.may_be_needed(&change).await? {
                self.archiver.agenda.changes[0].1 = Stage::Waiting(self.archiver.agenda.kept);
                return Ok(());
            }

            self.archiver.doomed = self.doomed_by(&change, head).await?;
        }
        let doomed = &mut self.archiver.doomed;
        let deletions = doomed.iter().rev().take(4 * LANES).map(|name| store.delete(name.key(log.id)));
        let (deleted, result) = until_error(deletions).await;
        doomed.truncate(doomed.len() - deleted.len());
        if !doomed.is_empty() {
            return result;
        }

        let key = names::change(log.id, generation);
        let changes = &mut self.archiver.agenda.changes;
        if changes.len() > 1 {
            store.delete(key).await?;
            changes.pop_front();
        } else {
            if change != change.executed() {
                store.put(&key, vec![change.executed().encode()], When::Always).await?;
            }
            changes[0].1 = Stage::Executed;
        }
        Ok(())
    }

    async fn may_be_needed(&self, change: &Change) -> Result<bool> {
        let history = History::checked(&self.broker.image())?;
        let is_own = change.after.claim == self.log.epoch;

        self.broker
            .bucket()
            .oldest_point
            .may_name(self.store, &history, self.log.id, &change.before, is_own)
            .await
    }

    /// The objects that the change has dropped and no later head names, pages first. `after` alone is no proof: a late
    /// put can bring back a change that never counted, and a rebuild can take a stray.
    async fn doomed_by(&self, change: &Change, head: &Head) -> Result<Vec<ObjectName>> {
        let kept: Vec<_> = change.after.named().collect();
        let dropped: Vec<_> = change.before.named().filter(|extent| !kept.contains(extent)).collect();
        let mut doomed = BTreeSet::from_iter(change.strays.iter().copied());
        for extent in &dropped {
            // a page is deleted after its objects
            doomed.extend(if_readable(self.objects_of(&[*extent]).await)?.unwrap_or_default());
        }
        if doomed.is_empty() {
            return Ok(Vec::new());
        }

        let mut later: Vec<_> = head.named().collect();
        if let Some((next, _)) = self.archiver.agenda.changes.get(1) {
            later.extend(
                heads::change(self.store, self.log.id, *next)
                    .await?
                    .iter()
                    .flat_map(|one| one.before.named()),
            );
        }
        let may_share =
            |page: &Extent| dropped.iter().any(|one| one.start <= page.end && page.start <= one.end);
        later.retain(|extent| !extent.is_page() || !change.strays.is_empty() || may_share(extent));
        let mut used = BTreeSet::new();
        for extent in later {
            match self.objects_of(&[extent]).await {
                // a late put has brought this change back after the next one was executed
                Err(error) if error.lost_object().is_some() && !head.named().any(|named| named == extent) => {
                }
                objects => used.extend(objects?),
            }
        }
        Ok(doomed.into_iter().rev().filter(|name| !used.contains(name)).collect())
    }

    /// The objects of extents, and those in their pages.
    async fn objects_of(&self, extents: &[Extent]) -> Result<BTreeSet<ObjectName>> {
        let mut objects = BTreeSet::new();
        for extent in extents {
            objects.insert(extent.object);
            if extent.is_page() {
                objects.extend(
                    self.store.page(self.log.id, *extent).await?.within(extent).map(|one| one.object),
                );
            }
        }
        Ok(objects)
    }

    /// The head and the disk have the whole log, or the claim would have failed. So the present needs no other object,
    /// and the past needs one only until the history has passed this change.
    pub(super) async fn sweep(&mut self, head: Head) -> Result<()> {
        let extents: Vec<_> = head.named().chain(self.archiver.agenda.rewritten.iter().copied()).collect();
        let used = if_readable(self.objects_of(&extents).await)?;
        let listed = self.store.list(&names::partition(self.log.id)).await?;
        let listed: BTreeSet<_> =
            listed.iter().filter_map(|object| ObjectName::of_key(&object.key)).collect();

        // a stray may be the last copy of records whose object is lost
        let Some(used) = used.filter(|used| used.is_subset(&listed)) else {
            self.broker.bucket().scrub.suspect(self.log.id, None);
            self.archiver.agenda.sweep_at = None;
            self.plan_routine_sweep();
            return Ok(());
        };

        // A deposed leader that has rebuilt a lost head does not know the objects of its successor.
        let is_ours = |name: &ObjectName| name.epoch().is_some_and(|epoch| epoch <= self.log.epoch);
        let strays: Vec<_> = listed.difference(&used).copied().filter(is_ours).collect();
        if !strays.is_empty() {
            self.change(head, strays).await?;
        }
        self.archiver.agenda.sweep_at = None;
        Ok(())
    }
}
