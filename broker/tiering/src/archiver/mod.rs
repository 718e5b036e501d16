//! Executes the steps of one leader for its partition. Only one step runs at a time.
//!
//! A write of the head that has no answer may take effect at any later time, as long as the head is unchanged. So after
//! any failed write the archiver forgets the head and claims it again. That write changes the revision, and from then
//! on the archiver knows which objects the head names. It deletes nothing in between.

mod claim;
mod cleanup;
mod copy;
mod restore;
mod upload;

use super::{
    error::{BucketError, Result},
    heads::Scan,
    local_log::{self, on_leader},
    store::Store,
};
use crate::Host;
use klamm_archive::{Action, Agenda, Head, LogView, ObjectName, Page, names};
use klamm_types::{Bytes, Offset};
use klamm_world::{ObjectVersion, When};
use std::ops::Range;

#[derive(Default)]
pub(super) struct Archiver {
    /// The head that this leader has written, and its version.
    claimed: Option<(Head, ObjectVersion)>,
    pub agenda: Agenda,
    /// Restore points use the head during the next step, so that is [`Action::CopyRestored`] or none.
    pub only_copies: bool,
    scan: Scan,
    /// The last upload or copy has ended with an error.
    has_failed: bool,
    /// The failure of the last [`Action::Delete`].
    pub deletion_error: Option<BucketError>,
    /// [`LogView::compaction_reach`] at the start of the running rewrite.
    rewriting_for: Offset,
    /// The objects of the oldest change that are still to be deleted, from the back.
    doomed: Vec<ObjectName>,
}

/// The parts of the broker that a step needs.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub broker: &'a dyn Host,
    pub store: &'a Store,
}

struct Step<'a> {
    archiver: &'a mut Archiver,
    broker: &'a dyn Host,
    store: &'a Store,
    log: &'a LogView,
}

impl Archiver {
    pub fn head(&self) -> Option<&Head> {
        self.claimed.as_ref().map(|(head, _)| head)
    }

    /// Has the next step read the head again.
    pub fn forget_head(&mut self) {
        self.claimed = None;
    }

    pub fn next_action(&self, broker: &dyn Host, log: &LogView) -> Option<Action> {
        self.agenda.next_action(
            self.head(),
            log,
            &broker.bucket().limits,
            broker.world().clock.now_for_expiry(),
        )
    }

    pub fn review(&mut self, broker: &dyn Host, log: &LogView, is_behind: bool) {
        if let Some((head, _)) = &self.claimed {
            self.agenda.review(head, log, &broker.bucket().limits, is_behind, broker.now());
        }
    }

    /// Executes the next step, if there is one.
    pub async fn advance(&mut self, context: Context<'_>, log: &LogView) -> Result<()> {
        let Context { broker, store } = context;
        let log = &on_leader(broker, log, |leader| leader.view()).await?;
        let Some(action) = self.next_action(broker, log) else { return Ok(()) };
        if self.only_copies && action != Action::CopyRestored {
            return Ok(());
        }

        Step { archiver: self, broker, store, log }.execute(action).await
    }
}

impl Step<'_> {
    async fn execute(&mut self, action: Action) -> Result<()> {
        let Some(mut head) = self.archiver.head().cloned() else { return self.claim().await };
        match action {
            Action::Claim => self.claim().await,
            Action::Upload => self.upload(head).await,
            Action::Rewrite => self.rewrite(head).await,
            Action::CopyRestored => self.copy_restored(head).await,
            Action::Merge(indexes) => self.merge(head, indexes).await,
            Action::Delete => self.delete(&head).await,
            Action::Sweep => self.sweep(head).await,
            Action::Fold(indexes) => self.fold(head, indexes).await,
            Action::RaiseLogStart(start) => self.raise_log_start(start).await,
            Action::DropBefore(start) => {
                head.drop_before(start);
                self.change(head, Vec::new()).await
            }
            Action::UnfoldFirst => self.unfold_first(head).await,
            Action::Clear => {
                head.clear(self.log.start, self.log.local_start);
                self.change(head, Vec::new()).await
            }
            Action::ExpireSetAside => {
                let now = self.broker.world().clock.now_for_expiry().wall;
                head.set_aside.retain(|extent| !extent.is_expired(self.log.config.retention_ms, now));
                self.change(head, Vec::new()).await
            }
        }
    }

    /// Writes a head that has lost nothing.
    async fn write(&mut self, head: Head) -> Result<()> {
        let version = self.archiver.claimed.as_ref().map(|(_, version)| version.clone());
        self.replace(head, version).await
    }

    async fn replace(&mut self, mut head: Head, version: Option<ObjectVersion>) -> Result<()> {
        head.revision += 1;
        self.archiver.claimed = None;
        let when = version.map_or(When::Absent, When::Unchanged);
        let version = self.store.put(&names::head(self.log.id), vec![head.encode()], when).await?;
        self.broker.bucket().copying.note_head(&self.broker.image(), self.log.id, &head);
        self.archiver.claimed = Some((head, version));
        Ok(())
    }

    /// Uploads an object that no head names yet. A failure needs a sweep.
    async fn put(&self, name: ObjectName, parts: Vec<Bytes>) -> Result<()> {
        self.store.put(&name.key(self.log.id), parts, When::Always).await.map(drop)
    }

    async fn fold(&mut self, mut head: Head, indexes: Range<usize>) -> Result<()> {
        let name = ObjectName::Page(self.log.epoch, self.broker.world().random_u64());
        let (bytes, page) = Page::build(name, &head.extents[indexes.clone()]).ok_or(BucketError::Outdated)?;
        self.put(name, vec![bytes]).await.inspect_err(|_| self.plan_sweep())?;
        head.extents.splice(indexes, [page]);
        self.write(head).await
    }

    /// A lost page can only leave the head whole, once all its records are deleted.
    async fn unfold_first(&mut self, mut head: Head) -> Result<()> {
        let first = head.extents[0];
        match self.store.page(self.log.id, first).await {
            Err(error) if error.lost_object().is_some() && first.end <= self.log.start => {
                head.extents.remove(0);
                head.drop_before(first.end);
            }
            page => head.unfold_first(&page?),
        }

        self.change(head, Vec::new()).await
    }

    /// The head follows the log start. After a crash, clients must not be told of a start that the head has passed.
    async fn raise_log_start(&mut self, start: Offset) -> Result<()> {
        let raised = local_log::on_leader(self.broker, self.log, move |leader| {
            leader.expire_before(start).map(|()| leader.log().device().clone())
        });
        let device = raised.await??;

        Ok(self.broker.checkpoint_log_starts(&device).await?)
    }
}
