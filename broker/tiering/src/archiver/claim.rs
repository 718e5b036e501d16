//! The first step of a leader, and the one after each failed write: it reads the head, makes it fit the log, and writes
//! its epoch into it.

use super::Step;
use crate::{
    claim,
    error::{BucketError, Result, if_present, if_readable},
    heads::{self, Scan},
    local_log::on_leader,
    mutants, ownership,
    repairs::{self, Repair},
};
use klamm_archive::{Head, LogView, Stage, names};
use klamm_log::LeaderEpochCache;
use klamm_metadata::decide::History;
use klamm_world::ObjectVersion;

impl Step<'_> {
    pub(super) async fn claim(&mut self) -> Result<()> {
        let id = self.log.id;
        self.archiver.claimed = None;
        self.archiver.doomed.clear();
        let (found, version) = self.read_head().await?;
        let (before, generations) = heads::newest(self.store, id, found).await?;
        self.archiver.agenda.changes =
            generations.into_iter().map(|generation| (generation, Stage::Unread)).collect();

        let state = on_leader(self.broker, self.log, |leader| (leader.view(), leader.log().epochs().clone()));
        let (log, epochs) = state.await?;
        self.archiver.agenda.held_from = log.stable;

        let mut head = before.clone().unwrap_or_else(|| Head::empty(log.start, log.own_start()));
        let term = History::checked(&self.broker.image())?.term;
        if head.term() < term {
            head.begin_term(term, &log);
        }
        let url = self.store.url(&names::head(id)).await;
        if (head.term(), head.claim) > (term, log.epoch) && !mutants::IgnoreLaterClaim.active() {
            return Err(BucketError::Unavailable(format!(
                "{url} belongs to the leader of the later epoch {}",
                head.claim
            )));
        }

        let differing = head.take_over(&log, &epochs);
        if !differing.is_empty() {
            ownership::check(self.broker, self.store).await?; // a copy of the cluster may have written them
        }
        if head.end < log.own_start() || log.lacks_start_in(&head) {
            head.clear(head.start.max(log.start), head.start.max(log.own_start()));
        }
        if head.end < log.local_start {
            self.rebuild(&mut head, &log, &epochs).await?;
        }

        let has_lost = |before: &Head| {
            before.term() != head.term()
                || before.start != head.start
                || !head.extents.starts_with(&before.extents)
        };
        if let Some(before) = before.filter(has_lost) {
            self.save_change(before, &mut head, Vec::new()).await?;
        }
        self.replace(head, version).await?;
        if !differing.is_empty() {
            tracing::warn!(
                target: "klamm_server::bucket::archiver",
                head = url, ?differing, "the leader lacks records of the bucket: they are set aside there"
            );
        }
        self.plan_sweep(); // for what earlier leaders, and lost answers, have left
        Ok(())
    }

    /// A damaged head counts as lost. Its version lets the claim replace it.
    async fn read_head(&self) -> Result<(Option<Head>, Option<ObjectVersion>)> {
        let key = names::head(self.log.id);
        let Some(object) = if_present(self.store.get(&key, None).await)? else { return Ok((None, None)) };

        let head = if_readable(self.store.checked(&key, Head::decode(object.bytes)).await)?;
        if head.is_none() {
            let url = self.store.url(&key).await;
            repairs::note(self.broker, Repair::ReplacedObject, self.log.id, &format!("{url} is damaged"));
        }
        Ok((head, Some(object.version)))
    }

    /// Adds the records between the head and the disk. If some are not there, they may still be on their way into this
    /// bucket, so nothing is written.
    async fn rebuild(&mut self, head: &mut Head, log: &LogView, epochs: &LeaderEpochCache) -> Result<()> {
        if mutants::GiveUpUnnamedRecords.active() {
            head.clear(log.local_start, log.local_start);
            return Ok(());
        }
        claim::check(self.broker, self.store).await?;
        let found = self.archiver.scan.run(self.store, log.id).await?;
        let partition = on_leader(self.broker, log, |leader| leader.log().name().clone()).await?;

        if let Err(hole) = head.rebuild(&found, log.local_start, epochs) {
            return Err(BucketError::Refused(format!(
                "{} lacks the records {} to {} of {partition}, which have left the disks. Put its objects back, or \
                 delete the records before offset {}",
                self.store.url(&names::partition(log.id)).await,
                hole.start,
                hole.end.plus(-1),
                hole.end
            )));
        }
        self.archiver.scan = Scan::default();
        tracing::warn!(
            target: "klamm_server::bucket::archiver",
            %partition, "the manifest in the bucket was lost or older, and is rebuilt from the objects"
        );
        Ok(())
    }
}
