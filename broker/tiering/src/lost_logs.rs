//! Continues a partition from the bucket when its last replica has lost records. The leader serves nobody meanwhile.
//!
//! 1. It checks that the bucket belongs to this cluster, and reads the head with the journal that continues it.
//! 2. If its log is a prefix of that, it copies the rest. An empty tiered log copies only the journal's part.
//! 3. It ends the transactions that the copy has left open, and leads.
//!
//! Step 3 guesses nothing. Only stable records are copied, so their transactions had ended, and each footer lists the
//! aborted ones even if their markers are later.

use crate::{
    Host, ask,
    budget::Purpose,
    claim,
    download::Download,
    error::{BucketError, Result},
    mutants, ownership,
    repairs::{self, Repair},
    replicas::archive_start,
    run_all,
    source::Source,
    status::Task,
    store::Store,
};
use klamm_archive::{Head, Selection};
use klamm_log::OpenTransaction;
use klamm_metadata::{
    Resource,
    decide::{BucketClaim, History},
};
use klamm_partition::LostLog;
use klamm_records::Batches;
use klamm_settings::keys;
use klamm_types::{LeaderEpoch, Mono, Offset, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::OnceCell;

/// A leader that may go on without the bucket waits this long for progress, as it does for other replicas.
const PATIENCE: Duration = Duration::from_secs(30);

/// A long copy lets other partitions have their turn after this time.
const TURN: Duration = Duration::from_secs(2);

/// What the partitions of one round share.
struct Backup {
    source: Source,
    ownership: OnceCell<Result<()>>,
}

/// A recovery holds no memory of the budget between its turns, because the others may wait for it.
struct Turn {
    until: Mono,
    download: Option<Download>,
}

struct Recovery<'a> {
    broker: &'a dyn Host,
    id: TopicIdPartition,
    /// The records in the bucket, and the leadership for which they were looked up.
    head: Option<(LeaderEpoch, Arc<Head>)>,
    progress_at: Mono,
    has_copied: bool,
    has_failed: bool,
    is_done: bool,
}

pub(super) async fn run(broker: Arc<dyn Host>, store: Arc<Store>) {
    let broker = &*broker;
    let bucket = broker.bucket();
    let requests = &broker.shards().outbox().lost_logs;

    let mut waiting = BTreeMap::new();
    loop {
        if waiting.is_empty() {
            requests.wait().await;
        }
        for id in requests.take() {
            waiting.entry(id).or_insert_with(|| Recovery::new(broker, id));
        }

        let backup = Backup { source: Source::new(Arc::clone(&store), None), ownership: OnceCell::new() };
        let results = run_all(waiting.values_mut().map(|recovery| recovery.take_turn(&backup))).await;
        waiting.retain(|_, recovery| !recovery.is_done);
        bucket.repairs.retain(Repair::WaitingLeader, |id| waiting.contains_key(id));

        if bucket.status.report(Task::LostLogs, results.into_iter().collect::<Result<()>>()).is_none() {
            broker.world().sleep(bucket.retry_after()).await;
        }
    }
}

impl Backup {
    /// A copy of the cluster uses the same topic ids and epochs for other records.
    async fn head(&self, broker: &dyn Host, id: TopicIdPartition) -> Result<Option<Head>> {
        let store = &self.source.store;
        let foreign =
            || BucketError::Refused("a copy of this cluster may have written the bucket".to_owned());
        let check = || async {
            claim::check(broker, store).await?;
            if ownership::check(broker, store).await?.needs_term { Err(foreign()) } else { Ok(()) }
        };
        self.ownership.get_or_init(check).await.clone()?;

        let term = History::checked(&broker.image())?.term;
        match store.head(id).await? {
            Some((head, _)) if head.term() != term => Err(foreign()),
            Some((head, _)) if mutants::RecoverWithoutJournal.active() => Ok(Some(head)),
            _ => self.source.head(id).await,
        }
    }
}

/// Returns true if the log has nothing that differs from the head or comes after it.
fn is_prefix(log: &LostLog, head: &Head) -> bool {
    let end = log.view.end;
    let is_superseded = head.epochs.epoch_of(end).is_some_and(|next| next < log.short.end.epoch);

    head.common_end(log.view.local_start..end, &log.epochs) == end && !is_superseded
}

fn unwritable() -> BucketError {
    BucketError::Unavailable("its records cannot be written to the disk".to_owned())
}

impl<'a> Recovery<'a> {
    fn new(broker: &'a dyn Host, id: TopicIdPartition) -> Self {
        Self {
            broker,
            id,
            head: None,
            progress_at: broker.now(),
            has_copied: false,
            has_failed: false,
            is_done: false,
        }
    }

    async fn take_turn(&mut self, backup: &Backup) -> Result<()> {
        let Self { broker, id, .. } = *self;
        let mut turn = Turn { until: broker.now().plus(TURN), download: None };

        while !self.is_done
            && (broker.now() < turn.until || turn.download.as_ref().is_some_and(Download::has_unread))
        {
            let Some(log) = ask(broker, id, move |shard| shard.lost_log(id)).await? else {
                self.is_done = true;
                break;
            };

            match self.advance(backup, &log, &mut turn).await {
                Ok(()) => (self.progress_at, self.has_failed) = (broker.now(), false),
                Err(error) => self.handle_failure(&log, error).await?,
            }
        }
        Ok(())
    }

    async fn advance(&mut self, backup: &Backup, log: &LostLog, turn: &mut Turn) -> Result<()> {
        let Some(head) = self.look_up(backup, log).await?.filter(|head| is_prefix(log, head)) else {
            return self.lead(log, Offset(0), Vec::new()).await;
        };

        if log.view.end < head.end {
            self.copy_next(log, &head, turn).await?;
            self.has_copied = true;
            self.note(
                Repair::WaitingLeader,
                &format!("the copy is at offset {} of {}", log.view.end, head.end),
            );
            return Ok(());
        }

        let ended = self.outcomes(log, &head).await?;
        self.lead(log, head.start, ended).await?;
        if self.has_copied {
            let caveat = if head.lacks_tombstones { ", and deleted keys may have returned" } else { "" };
            self.note(
                Repair::RecoveredLeader,
                &format!("it continues from the bucket at offset {}{caveat}", head.end),
            );
        }
        Ok(())
    }

    async fn look_up(&mut self, backup: &Backup, log: &LostLog) -> Result<Option<Arc<Head>>> {
        let is_uploaded = self.broker.bucket().limits.backs_up(&log.view) || log.view.config.reads_bucket();
        if is_uploaded {
            History::checked(&self.broker.image())?; // a malformed claim must not count as none
        }
        if !is_uploaded || BucketClaim::of(&self.broker.image()).is_none_or(|claim| !claim.is_written) {
            return Ok(None);
        }

        if self.head.as_ref().is_none_or(|(epoch, _)| *epoch != log.short.epoch) {
            let head = backup.head(self.broker, self.id).await?;
            self.head = head.map(|head| (log.short.epoch, Arc::new(head)));
        }

        match &self.head {
            Some((epoch, head)) if head.claim > *epoch => {
                Err(BucketError::Unavailable(format!("the bucket has the later leader epoch {}", head.claim)))
            }
            head => Ok(head.as_ref().map(|(_, head)| Arc::clone(head))),
        }
    }

    /// Moves the end of the log forward, or fails.
    async fn copy_next(&self, log: &LostLog, head: &Arc<Head>, turn: &mut Turn) -> Result<()> {
        let Self { broker, id, .. } = *self;
        let reader = broker.bucket().own_reader(id)?;
        let short = log.short;
        let next = log.view.end;

        let may_skip = log.view.config.tiering.is_enabled && log.view.local_start == next;
        let archived_end =
            head.extents.iter().rfind(|extent| extent.object.epoch().is_some()).map(|last| last.end);
        if let Some(end) = archived_end.filter(|end| may_skip && *end > next) {
            let start = archive_start(&reader, head, end).await?;
            ask(broker, id, move |shard| shard.skip_archived(id, &short, start)).await?;
        } else if next < head.start {
            let start = head.start;
            ask(broker, id, move |shard| shard.restart_short_log(id, &short, start)).await?;
        } else {
            turn.download.take_if(|download| !Arc::ptr_eq(&download.head, head));
            let download = turn.download.get_or_insert_with(|| {
                let account = broker.bucket().budget.account(Purpose::Download, self.has_failed);
                Download::new(reader, Arc::clone(head), account, turn.until)
            });

            // compaction can leave the rest of an extent without batches
            let mut selection = Selection { next, ..Selection::default() };
            while selection.records.is_empty() {
                selection = download.read(selection.next..head.end).await?;
            }

            let batches: Vec<_> =
                Batches::new(selection.records).map_while(std::result::Result::ok).collect();
            ask(broker, id, move |shard| shard.extend_short_log(id, &short, &batches)).await?;
        }

        match ask(broker, id, move |shard| shard.short_log(id)).await? {
            Some(now) if now.epoch == short.epoch && now.end.next <= next => Err(unwritable()),
            _ => Ok(()),
        }
    }

    /// The open transactions of a log that ends with the head, each with true if it was aborted.
    async fn outcomes(&self, log: &LostLog, head: &Head) -> Result<Vec<(OpenTransaction, bool)>> {
        if log
            .view
            .config
            .restored
            .is_some_and(|restored| restored.is_copying && head.end < restored.tail_end)
        {
            return Ok(Vec::new()); // the restore copies the rest, and ends them
        }

        let reader = self.broker.bucket().own_reader(self.id)?;
        let mut ended = Vec::new();
        for open in &log.open_transactions {
            if head.covered().contains(&open.last) {
                let footer = reader.footer(reader.extent(head, open.last).await?).await?;
                let mut aborted = footer.aborted.iter().filter(|range| range.producer == open.producer);
                ended.push((*open, aborted.any(|range| (range.first..range.marker).contains(&open.last))));
            }
        }
        Ok(ended)
    }

    async fn lead(
        &mut self,
        log: &LostLog,
        start: Offset,
        ended: Vec<(OpenTransaction, bool)>,
    ) -> Result<()> {
        let id = self.id;
        let short = log.short;

        self.is_done =
            ask(self.broker, id, move |shard| shard.lead_lost_log(id, &short, start, &ended)).await?;
        if self.is_done { Ok(()) } else { Err(unwritable()) }
    }

    /// A log that lacks only its last seconds is not worth an outage. A whole log is, unless the topic says otherwise.
    async fn handle_failure(&mut self, log: &LostLog, error: BucketError) -> Result<()> {
        self.head = None;
        self.has_failed = true;

        let may_give_up = !log.is_replacement || self.allows_unclean_election();
        if !may_give_up || self.broker.now().since(self.progress_at) < PATIENCE {
            return Err(BucketError::Unavailable(self.note(Repair::WaitingLeader, &error.to_string())));
        }

        self.lead(log, Offset(0), Vec::new()).await?;
        let text =
            format!("it continues at offset {} without the records in the bucket ({error})", log.view.end);
        self.note(Repair::RecoveredLeader, &text);
        Ok(())
    }

    fn allows_unclean_election(&self) -> bool {
        let key = keys::UNCLEAN_LEADER_ELECTION_ENABLE;
        let image = self.broker.image();
        let Some(topic) = image.topic_by_id(self.id.topic) else { return false };

        match image.config(&Resource::topic(topic.name.clone())).get(key.name) {
            Some(text) => text.trim().eq_ignore_ascii_case("true"),
            None => image.layers(self.broker.id(), self.broker.settings().values()).read(key),
        }
    }

    fn note(&self, kind: Repair, text: &str) -> String {
        repairs::note(self.broker, kind, self.id, text)
    }
}
