//! Runs the resyncs, comparisons and repairs of a sink task beside its loop, from one join of the group to the next.
//!
//! The task with partition 0 of a topic does the work, one table at a time. All tasks commit each second meanwhile,
//! because the group's offsets tell what the copy has. An error ends only that work, unless the task has lost its
//! state.

use super::{
    engine::{self, Consent, Doubt, Proof, Scope, Standing},
    neighbours,
    notes::{self, Board, Note, Place, REFRESH_INTERVAL, Repair, Request, Snapshot},
    repairs_unasked,
    site::{self, Target, TaskSite, copies},
    upkeep::Upkeeper,
};
use crate::{
    job::Run,
    settings::clients::error,
    task::{Subscription, sink::SharedTask},
    worker::Resolved,
};
use klamm_connect_api::{
    ClaimStore, CopyTable, Deletes, DriftKind, Error, Offsets, Result, SourceTable, TopicPartition,
};
use klamm_connect_client::{CopyResync, CopyState, VerifyState};
use klamm_connect_core::DataError;
use klamm_connect_transforms::Course;
use klamm_types::Str;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use tokio::time::sleep;

/// A row takes about five bytes, so this allows the sets of rows two fifths of the worker's memory limit.
const WORK_BYTES_PER_ROW: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The time between two rounds while there is no work and no note changes.
const QUIET_PAUSE: Duration = Duration::from_secs(5);
/// After this many interruptions in a row, a resync fails a health check, and goes on trying.
const QUIET_ATTEMPTS: u32 = 3;
/// A sink never reaches the end of a snapshot that its topic has lost. Finding that out takes a dozen requests.
const ROUNDS_PER_LOG_CHECK: u64 = 30;

pub struct CopyKeeper<'a> {
    pub(super) run: &'a Run,
    pub(super) resolved: &'a Resolved,
    pub(super) task: &'a SharedTask,
    is_copy: bool,
    /// It is a copy that repairs itself.
    pub(super) is_automatic: bool,
    /// The assigned topics, each with true if this task has its partition 0.
    pub(super) topics: BTreeMap<String, bool>,
    has_work: AtomicBool,
    /// The position of the task, while there is work.
    pub(super) consumed: parking_lot::Mutex<Offsets>,
    rounds: AtomicU64,
    /// The names of the tables that the sink's topics were found to feed.
    tables: parking_lot::Mutex<BTreeMap<Str, String>>,
    /// The subjects of its notices about repairs.
    pub(super) shown: parking_lot::Mutex<BTreeSet<String>>,
}

fn is_due(board: &Board, copy: &Place, snapshot: &Snapshot) -> bool {
    snapshot.to.is_some() && board.report(copy, &snapshot.id).is_none_or(|report| report.state.is_running())
}

fn subject(copy: &Place) -> String {
    format!("resync of {} from {}", copy.table, copy.source)
}

impl<'a> CopyKeeper<'a> {
    pub fn new(
        run: &'a Run,
        resolved: &'a Resolved,
        task: &'a SharedTask,
        partitions: &[TopicPartition],
        is_copy: bool,
    ) -> Self {
        let mut topics = BTreeMap::new();
        for (topic, index) in partitions {
            *topics.entry(topic.to_string()).or_default() |= *index == 0;
        }
        Self {
            run,
            resolved,
            task,
            is_copy,
            is_automatic: is_copy && repairs_unasked(&run.worker, &resolved.settings),
            topics,
            has_work: AtomicBool::new(false),
            consumed: Default::default(),
            rounds: AtomicU64::new(0),
            tables: Default::default(),
            shown: Default::default(),
        }
    }

    pub fn wants_commits(&self, consumed: &Offsets) -> bool {
        let has_work = self.has_work.load(Relaxed);
        if has_work {
            self.consumed.lock().clone_from(consumed);
        }
        has_work
    }

    /// Returns only if the task must restart. It may be dropped whenever it does not hold the task.
    pub async fn run(&self) -> Error {
        if !self.resolved.plugin.keeps_copies() || self.topics.is_empty() {
            return pending().await;
        }

        tokio::select! {
            error = self.watch() => error,
            error = self.work() => error,
        }
    }

    fn snapshots<'b>(&self, board: &'b Board) -> Vec<(Place, &'b Snapshot)> {
        let own = board.snapshots.iter().filter(|(_, snapshot)| self.topics.contains_key(&snapshot.topic));
        own.map(|(table, snapshot)| (table.in_sink(&self.run.job.connector), snapshot)).collect()
    }

    fn requests<'b>(&self, board: &'b Board) -> Vec<(&'b Place, &'b Request)> {
        let own = board.requests.iter().filter(|(copy, _)| copy.sink == self.run.job.connector);
        own.filter(|(_, request)| self.topics.contains_key(&request.topic)).collect()
    }

    /// Follows the notes while the work, which may be another task's, goes on.
    async fn watch(&self) -> Error {
        let sink = &self.run.job.connector;
        let mut known: Option<BTreeSet<(String, String)>> = None;
        let mut offsets = self.run.worker.offsets.table.watch();
        offsets.mark_changed();
        loop {
            let board = notes::read(&self.run.worker);
            let mut has_work = false;
            let mut clean = BTreeSet::new();

            for (copy, snapshot) in self.snapshots(&board) {
                has_work |= is_due(&board, &copy, snapshot);
                let report = board.report(&copy, &snapshot.id);
                if report.is_some_and(|report| matches!(report.state, CopyState::Done | CopyState::Kept)) {
                    clean.insert((snapshot.topic.clone(), snapshot.id.clone()));
                }
                self.show(&copy, snapshot, report);
            }
            for (copy, _) in self.requests(&board) {
                has_work |= board.verification(copy).is_none();
            }
            for (topic, is_first) in &self.topics {
                if *is_first && self.is_copy {
                    self.show_unrepaired(&board, topic);
                }
                has_work |= self.is_automatic && board.unserved(sink, topic).next().is_some();
            }
            for (copy, Repair { upkeep, .. }) in board.repairs.iter().filter(|(copy, _)| copy.sink == *sink) {
                let Some(is_first) = self.topics.get(&upkeep.topic) else { continue };
                let is_skipped =
                    upkeep.report.as_ref().is_some_and(|last| last.state == VerifyState::Skipped);
                if upkeep.cost.ended_ms > 0
                    && !is_skipped
                    && !upkeep.is_rewound
                    && !board.has_open_gap(sink, &upkeep.topic)
                {
                    clean.insert((upkeep.topic.clone(), upkeep.cost.ended_ms.to_string()));
                }
                if *is_first {
                    self.show_waiting(&board, copy, upkeep);
                }
            }
            self.has_work.store(has_work, Relaxed);

            let news = Vec::from_iter(clean.difference(known.as_ref().unwrap_or(&clean)).cloned());
            for news in news {
                if self.topics[&news.0] {
                    continue;
                }
                match self.clear_notices(&news.0).await {
                    Err(error @ Error::Restart(_)) => return error,
                    Err(Error::Retriable(_)) => _ = clean.remove(&news),
                    _ => {}
                }
            }
            known = Some(clean);
            if has_work {
                sleep(REFRESH_INTERVAL).await;
            } else {
                notes::await_change(&mut offsets, QUIET_PAUSE).await;
            }
        }
    }

    /// A sink that is newer than the snapshot repairs what it can, but nobody has asked it to.
    fn show(&self, copy: &Place, snapshot: &Snapshot, report: Option<&CopyResync>) {
        let Place { source, table, sink } = copy;
        let remarks = &self.resolved.context.remarks;
        let is_shown = self.topics[&snapshot.topic]
            && snapshot.sinks.contains(sink)
            && self.run.worker.configs.read().connectors().contains_key(source);
        let Some(report) = report.filter(|_| is_shown) else { return remarks.withdraw(&subject(copy)) };

        let command = format!("klamm connect resync {source} {table}");
        let remedy = match report.state {
            CopyState::Waiting => format!(
                "`{command}` shows the rows. Add `--execute --delete-in {sink}` to delete them, or `--keep` to keep \
                 them."
            ),
            CopyState::Failed => {
                format!("Remove the cause, and run `{command} --execute`, or give up with `--keep`.")
            }
            CopyState::Running if !report.reasons.is_empty() => {
                "It keeps trying. Remove the cause.".to_owned()
            }
            _ => return remarks.withdraw(&subject(copy)),
        };
        remarks.notify(&subject(copy), format!("the resync of {table} is not complete: {report}"), remedy);
    }

    async fn work(&self) -> Error {
        let mut attempts = BTreeMap::new();
        let mut upkeeper = Upkeeper::new(self);
        let mut offsets = self.run.worker.offsets.table.watch();
        sleep(REFRESH_INTERVAL).await;
        loop {
            match self.work_once(&mut attempts, &mut upkeeper).await {
                Err(error @ (Error::Restart(_) | Error::Unexpected(_))) => return error,
                // The notes cannot be stored. The task's own calls show an outage of the brokers.
                Err(error) => {
                    tracing::warn!(%error, "a resync or a comparison will be repeated");
                    sleep(RETRY_PAUSE).await;
                }
                Ok(true) => tokio::task::yield_now().await,
                Ok(false) => {
                    sleep(REFRESH_INTERVAL).await;
                    if !self.has_work.load(Relaxed) {
                        notes::await_change(&mut offsets, QUIET_PAUSE).await;
                    }
                    self.rounds.fetch_add(1, Relaxed);
                }
            }
        }
    }

    /// Returns true if it has ended a comparison or a repair, after which the next may be waiting.
    async fn work_once(
        &self,
        attempts: &mut BTreeMap<Place, u32>,
        upkeeper: &mut Upkeeper<'_>,
    ) -> Result<bool> {
        let board = notes::read(&self.run.worker);
        let mut in_repair = BTreeSet::new();

        for (copy, snapshot) in self.snapshots(&board) {
            if self.topics[&snapshot.topic] && is_due(&board, &copy, snapshot) {
                self.resync(&board, &copy, snapshot, attempts.entry(copy.clone()).or_default()).await?;
                in_repair.insert(copy);
            } else if snapshot.is_running() {
                in_repair.insert(copy);
            }
        }
        for (copy, request) in self.requests(&board) {
            if self.topics[&request.topic] && board.verification(copy).is_none() && !in_repair.contains(copy)
            {
                return self.answer(copy, request).await.map(|()| true);
            }
        }
        upkeeper.work_once(&in_repair).await
    }

    async fn resync(
        &self,
        board: &Board,
        copy: &Place,
        snapshot: &Snapshot,
        attempts: &mut u32,
    ) -> Result<()> {
        let consent = board.consent(copy, &snapshot.id);
        let is_wanted = |board: &Board| {
            let current = board.snapshots.get(&copy.in_sink(""));
            current.is_some_and(|one| one.id == snapshot.id) && board.consent(copy, &snapshot.id) == consent
        };

        let last = board.repairs.get(copy).cloned().unwrap_or_default();
        let is_declined = consent == Some(Consent::Keep) && last.id == snapshot.id;
        let mut repair = Repair { id: snapshot.id.clone(), consent, ..last };
        if is_declined {
            repair.report.state = CopyState::Kept;
            repair.has_kept_rows = true;
            repair.upkeep.waiting_since = None;
            return self.store(copy, Note::Repair(repair.into())).await;
        }

        let outcome = self.sweep(copy, snapshot, &mut repair, &is_wanted).await;
        if outcome == Ok(false) {
            return Ok(());
        }

        let is_interrupted = matches!(outcome, Err(Error::Retriable(_) | Error::Restart(_)));
        *attempts = if is_interrupted { *attempts + 1 } else { 0 };
        if let Err(error) = &outcome {
            let state = match error {
                _ if is_interrupted => CopyState::Running,
                Error::Data(_) => CopyState::Skipped,
                _ => CopyState::Failed,
            };
            let reasons = vec![self.run.ledger.lock().shown(&error.to_string())];
            repair.report = CopyResync { sink: copy.sink.clone(), state, reasons, ..CopyResync::default() };
        }

        if (!is_interrupted || *attempts >= QUIET_ATTEMPTS) && is_wanted(&notes::read(&self.run.worker)) {
            tracing::info!(table = copy.table, "resync: {}", repair.report);
            self.store(copy, Note::Repair(repair.into())).await?;
        }
        match outcome {
            Err(error @ (Error::Restart(_) | Error::Unexpected(_))) => return Err(error),
            Err(Error::Retriable(_)) => sleep(RETRY_PAUSE).await,
            _ => {}
        }
        Ok(())
    }

    /// Returns false while the sink has not committed the whole snapshot.
    async fn sweep(
        &self,
        copy: &Place,
        snapshot: &Snapshot,
        repair: &mut Repair,
        is_wanted: &(dyn Fn(&Board) -> bool + Sync),
    ) -> Result<bool> {
        let Snapshot { topic, from, to: Some(to), .. } = snapshot else { return Ok(false) };
        let cluster = &self.resolved.context.cluster;
        if !to.has_topic() {
            return Err(DataError("the topic is newer than the snapshot".to_owned()).into());
        }

        let proof = Proof { from: from.offsets(topic), to: to.offsets(topic) };
        let is_behind = engine::lag(&site::committed(self.run, self.resolved).await?, &proof.to) > 0;
        if (!is_behind || self.rounds.load(Relaxed).is_multiple_of(ROUNDS_PER_LOG_CHECK))
            && !(from.is_intact(cluster, topic).await? && to.is_intact(cluster, topic).await?)
        {
            return Err(Error::Fatal(format!("the topic {topic} was restored, cut or created again")));
        }
        if is_behind {
            if engine::lag(&self.consumed.lock(), &proof.to) == 0 && !self.task.lock().await.writes_through()
            {
                site::flush(self.task, &self.describe(topic).await?.0.topic).await?;
            }
            return Ok(false);
        }
        if notes::read(&self.run.worker).report(copy, &snapshot.id).is_none() {
            repair.report =
                CopyResync { sink: copy.sink.clone(), state: CopyState::Running, ..Default::default() };
            self.store(copy, Note::Repair(repair.clone().into())).await?;
        }

        let causes = Vec::from_iter(notes::read(&self.run.worker).causes(copy, topic).cloned());
        let (target, mut scope) = self.survey(copy, &snapshot.table, topic, snapshot.drops_deletes).await?;
        scope.doubts.extend((!from.has_same_leaders(to)).then_some(Doubt::LeaderChanged));
        notes::catch_up(&self.run.worker).await?;
        if notes::read(&self.run.worker).rejections.get(copy) == Some(&snapshot.id) {
            return Err(Error::Fatal("errors.tolerance has skipped a row of the snapshot".to_owned()));
        }

        let mut site = TaskSite::new(self.run, self.resolved, self.task, &self.consumed, target, is_wanted)?;
        let (report, doubts) =
            engine::sweep_stale_rows(&mut site, &scope, &proof, repair.consent).await.map_err(not_skipped)?;
        engine::release_orphaned_claims(&mut site, &scope).await.map_err(not_skipped)?;

        if report.state == CopyState::Done {
            repair.database.clone_from(&snapshot.database);
        }
        let is_declined = report.state == CopyState::Kept && repair.consent == Some(Consent::Keep);
        repair.has_kept_rows = is_declined || doubts.iter().any(Doubt::is_grave);
        repair.report = CopyResync { sink: copy.sink.clone(), ..report };

        // The resync has taken these doubts over. Other causes may be later than its snapshot.
        let doubts = causes.into_iter().filter(|cause| match cause.kind {
            DriftKind::Archive | DriftKind::ClosedClaims => scope.serves(cause),
            kind => matches!(kind, DriftKind::HiddenRemoval | DriftKind::OtherDatabase),
        });
        repair.upkeep.served.extend(doubts.map(|cause| cause.id));
        (repair.upkeep.is_rewound, repair.upkeep.waiting_since) = (false, None);
        if repair.report.deleted > 0 {
            repair.upkeep.topic.clone_from(topic);
            repair.upkeep.passed = proof.from.values().copied().collect();
        }

        // All live rows are right now. Rows that wait have their own notice.
        self.clear_notices(topic).await.map(|()| true)
    }

    /// Fails with [`Error::Data`] if the sink has no copy of the topic.
    pub(super) async fn describe(&self, topic: &str) -> Result<(Course, CopyTable)> {
        let course = Course::of(&self.resolved.settings, topic)?;
        let table =
            copies(&mut *self.task.lock().await)?.describe(&course.topic).await.map_err(not_skipped)?;

        Ok((course, table.ok_or_else(|| DataError("it has no table with one row for each key".to_owned()))?))
    }

    pub(super) async fn survey(
        &self,
        copy: &Place,
        source: &SourceTable,
        topic: &str,
        drops_deletes: bool,
    ) -> Result<(Target, Scope)> {
        let (course, table) = self.describe(topic).await?;
        let topics = self.find_feeders(topic, &table).await?;

        let mut doubts = Vec::from_iter(match &source.deletes {
            Deletes::Sent => None,
            Deletes::Unseen => Some(Doubt::Polling),
            Deletes::Skipped(setting) => Some(Doubt::Archive(format!("the source has {setting}"))),
        });
        let worker = &self.run.worker;
        let settings = &self.resolved.settings;
        if drops_deletes
            || course.drops_deletes
            || neighbours::has_soft_deletes(worker, &copy.source, settings)
        {
            doubts.push(Doubt::Archive("an SMT drops or rewrites deletes".to_owned()));
        } else if !table.applies_deletes {
            doubts.push(Doubt::Archive("the sink does not apply deletes".to_owned()));
        }
        if topics.len() > 1 || neighbours::has_other_writer(worker, copy, settings, &topics) {
            doubts.push(Doubt::OtherWriters);
        }

        let board = notes::read(&self.run.worker);
        let last = board.repairs.get(copy).cloned().unwrap_or_default();
        let is_archive = doubts.iter().any(|doubt| matches!(doubt, Doubt::Archive(_)));
        let standing = Standing::of(board.open_causes(copy, topic), is_archive);
        let claims = self.open_claims(topic, &course.topic, &standing).await?;
        doubts.extend(standing.doubts);
        doubts
            .extend((last.upkeep.is_rewound && !doubts.contains(&Doubt::Rewound)).then_some(Doubt::Rewound));
        if board.snapshots.get(&copy.in_sink("")).is_some_and(|snapshot| snapshot.database != last.database) {
            doubts.push(Doubt::OtherDatabase);
        } else if last.has_kept_rows && !doubts.iter().any(Doubt::is_grave) {
            doubts.push(Doubt::KeptBefore);
        }

        let rows_max = self.run.worker.memory.work_bytes() / WORK_BYTES_PER_ROW;
        let writer = source.writer.clone();
        let former_writers = neighbours::former_writers(worker);
        let found = self.resolved.context.cluster.topic(&topics[0]).await.map_err(error)?;
        let (topic_id, partitions) = (found.id.to_string(), found.partitions.len());

        let scope = Scope {
            claims,
            may_lack_claims: standing.may_lack_claims
                || (standing.has_stale_claims && claims == ClaimStore::Open),
            may_be_empty: standing.may_be_empty,
            topic: topic.into(),
            writer: writer.clone(),
            former_writers: former_writers.clone(),
            doubts,
            rows_max,
        };
        Ok((
            Target { topics, topic_id, partitions, routed: course.topic, table, writer, former_writers },
            scope,
        ))
    }

    /// Drops the claims that prove nothing, or records that they will not after this work.
    async fn open_claims(&self, topic: &str, routed: &str, standing: &Standing) -> Result<ClaimStore> {
        let store = copies(&mut *self.task.lock().await)?.open_claims(routed).await.map_err(not_skipped)?;

        if store == ClaimStore::Open && standing.has_stale_claims {
            copies(&mut *self.task.lock().await)?.forget_claims(routed).await.map_err(not_skipped)?;
        } else if store == ClaimStore::Closed && !standing.has_stale_claims {
            self.resolved.context.remarks.suspect(
                topic,
                DriftKind::ClosedClaims,
                ClaimStore::CLOSED.to_owned(),
            );
            super::store_of_sink(self.run, true).await?;
        }
        Ok(store)
    }

    /// Returns `topic`, and the other topics that the sink writes to the same table.
    async fn find_feeders(&self, topic: &str, table: &CopyTable) -> Result<Vec<Str>> {
        let subscription = Subscription::of(&self.resolved.settings)?;
        let metadata = self.resolved.context.cluster.metadata(subscription.names()).await.map_err(error)?;

        let mut feeders = vec![Str::from(topic)];
        for other in metadata.topics {
            if other.name == topic || !subscription.includes(&other.name, other.internal)? {
                continue;
            }

            if !self.tables.lock().contains_key(&other.name) {
                match self.describe(&other.name).await {
                    Err(Error::Data(_)) => continue,
                    found => self.tables.lock().insert(other.name.clone(), found?.1.name),
                };
            }
            if self.tables.lock()[&other.name] == table.name {
                feeders.push(other.name);
            }
        }
        Ok(feeders)
    }

    pub(super) async fn clear_notices(&self, topic: &str) -> Result<()> {
        let routed = Course::of(&self.resolved.settings, topic)?.topic;
        copies(&mut *self.task.lock().await)?.clear_notices(&routed).await?;

        self.resolved.context.remarks.clear_drift(topic);
        self.run.ledger.lock().forget_expiry(topic);
        self.run.publish_losses();
        self.resolved.context.remarks.save_news().await
    }

    pub(super) async fn store(&self, copy: &Place, note: Note) -> Result<()> {
        notes::write(&self.run.worker, &[(copy.clone(), note)]).await
    }
}

/// Only a sink without a copy is skipped.
pub(super) fn not_skipped(error: Error) -> Error {
    if let Error::Data(cause) = error { Error::Fatal(cause.0) } else { error }
}

/// The next owner of the partitions shows what still waits.
impl Drop for CopyKeeper<'_> {
    fn drop(&mut self) {
        for (copy, _) in self.snapshots(&notes::read(&self.run.worker)) {
            self.resolved.context.remarks.withdraw(&subject(&copy));
        }
        self.shown.lock().iter().for_each(|subject| self.resolved.context.remarks.withdraw(subject));
    }
}
