//! Executes the steps of one leader for its partition. Only one step runs at a time.
//!
//! A write of the head that has no answer may take effect at any later time, as long as the head is unchanged. So after
//! any failed write the archiver forgets the head and claims it again. That write changes the revision, and from then
//! on the archiver knows which objects the head names. It deletes nothing in between.

mod cleanup;
mod upload;

use super::{
    claim,
    error::{BucketError, Result},
    local_log::{self, on_leader},
    store::Store,
};
use crate::Host;
use klamm_archive::{Action, Agenda, Head, LogView, ObjectName, Page, names};
use klamm_types::{Bytes, Mutant, Offset};
use klamm_world::{ObjectVersion, When};
use std::ops::Range;
use tokio::sync::Semaphore;

#[derive(Default)]
pub(super) struct Archiver {
    /// The head that this leader has written, and its version.
    claimed: Option<(Head, ObjectVersion)>,
    pub agenda: Agenda,
}

/// The parts of the broker that a step needs.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub broker: &'a dyn Host,
    pub store: &'a Store,
    /// The memory for uploads, in KiB.
    pub memory: &'a Semaphore,
}

struct Step<'a> {
    archiver: &'a mut Archiver,
    broker: &'a dyn Host,
    store: &'a Store,
    memory: &'a Semaphore,
    log: &'a LogView,
}

impl Archiver {
    pub fn head(&self) -> Option<&Head> {
        self.claimed.as_ref().map(|(head, _)| head)
    }

    pub fn next_action(&self, broker: &dyn Host, log: &LogView) -> Option<Action> {
        self.agenda.next_action(self.head(), log, &broker.bucket().limits, broker.world().clock.now())
    }

    pub fn review(&mut self, broker: &dyn Host, log: &LogView, is_behind: bool) {
        if let Some((head, _)) = &self.claimed {
            self.agenda.review(head, log, &broker.bucket().limits, is_behind, broker.now());
        }
    }

    /// Executes the next step, if there is one.
    pub async fn advance(&mut self, context: Context<'_>, log: &LogView) -> Result<()> {
        let Context { broker, store, memory } = context;
        let log = &on_leader(broker, log, |leader| leader.view()).await?;
        let Some(action) = self.next_action(broker, log) else { return Ok(()) };
        Step { archiver: self, broker, store, memory, log }.execute(action).await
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
            Action::Delete => self.delete_dropped().await,
            Action::Sweep => self.sweep(&head).await,
            Action::Fold(indexes) => self.fold(head, indexes).await,
            Action::RaiseLogStart(start) => self.raise_log_start(start).await,
            Action::DropBefore(start) => {
                let dropped = head.drop_before(start);
                self.write(head).await.map(|()| self.retire(dropped))
            }
            Action::UnfoldFirst => {
                let first = head.extents[0];
                head.unfold_first(&self.store.page(self.log.id, first).await?);
                self.write(head).await.map(|()| self.retire(vec![first.object]))
            }
            Action::Restart | Action::Clear => {
                if action == Action::Restart {
                    head.set_aside.extend(head.extents.clone());
                }
                head.clear(self.log.start, self.log.local_start);
                self.write(head).await.map(|()| self.plan_sweep())
            }
            Action::ExpireSetAside => {
                let now = self.broker.world().clock.now().wall;
                head.set_aside.retain(|extent| !extent.is_expired(self.log.config.retention_ms, now));
                self.write(head).await.map(|()| self.plan_sweep())
            }
        }
    }

    async fn claim(&mut self) -> Result<()> {
        let found = self.store.head(self.log.id).await?;
        let state = on_leader(self.broker, self.log, |leader| (leader.view(), leader.log().epochs().clone()));
        let (log, epochs) = state.await?;
        if found.is_none() && log.start < log.local_start {
            claim::check(self.broker, self.store).await?; // the new head gives up these records
        }
        let (mut head, version) = found
            .map_or((Head::empty(log.start, log.local_start), None), |(head, version)| (head, Some(version)));
        if head.claim > log.epoch && !Mutant::IgnoreLaterClaim.active() {
            let url = self.store.url(&names::head(log.id)).await;
            return Err(BucketError::Unavailable(format!(
                "{url} belongs to the leader of the later epoch {}",
                head.claim
            )));
        }
        let differing = head.take_over(&log, &epochs);
        self.replace(head, version).await?;
        if !differing.is_empty() {
            let head = self.store.url(&names::head(log.id)).await;
            tracing::warn!(
                target: "klamm_server::bucket::archiver",
                head,
                ?differing,
                "the leader lacks records of the bucket: they are set aside there"
            );
        }
        self.plan_sweep(); // for what earlier leaders, and lost answers, have left
        Ok(())
    }

    async fn write(&mut self, head: Head) -> Result<()> {
        let version = self.archiver.claimed.as_ref().map(|(_, version)| version.clone());
        self.replace(head, version).await
    }

    async fn replace(&mut self, mut head: Head, version: Option<ObjectVersion>) -> Result<()> {
        head.revision += 1;
        let before = self.archiver.claimed.take();
        let when = version.map_or(When::Absent, When::Unchanged);
        match self.store.put(&names::head(self.log.id), vec![head.encode()], when).await {
            Ok(version) => {
                self.archiver.claimed = Some((head, version));
                Ok(())
            }
            Err(error) => {
                if Mutant::AssumeLostWriteFailed.active() && matches!(error, BucketError::Unavailable(_)) {
                    (self.archiver.claimed, self.archiver.agenda.sweep_at) =
                        (before, Some(self.broker.now()));
                }
                Err(error)
            }
        }
    }

    /// Uploads an object that no head names yet.
    async fn put(&mut self, name: ObjectName, parts: Vec<Bytes>) -> Result<()> {
        let result = self.store.put(&name.key(self.log.id), parts, When::Always).await;
        result.map(drop).inspect_err(|_| self.plan_sweep())
    }

    /// Writes a head that names the new object `name`. A deposed leader deletes the object, since its successor may
    /// have swept already.
    async fn write_with(&mut self, head: Head, name: ObjectName) -> Result<()> {
        let written = self.write(head).await;
        if matches!(written, Err(BucketError::Conflict)) {
            self.store.delete(name.key(self.log.id)).await?;
        }
        written
    }

    async fn fold(&mut self, mut head: Head, indexes: Range<usize>) -> Result<()> {
        let name = ObjectName::Page(self.log.epoch, self.broker.world().random_u64());
        let (bytes, page) = Page::build(name, &head.extents[indexes.clone()]).ok_or(BucketError::Outdated)?;
        self.put(name, vec![bytes]).await?;
        head.extents.splice(indexes, [page]);
        self.write_with(head, name).await
    }

    async fn raise_log_start(&mut self, start: Offset) -> Result<()> {
        Ok(local_log::on_leader(self.broker, self.log, move |leader| leader.expire_before(start)).await??)
    }
}
