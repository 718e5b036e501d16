//! Runs one comparison or repair of a copy, and records what it has settled.

use super::{
    course_of,
    drifts::CASCADE_WINDOW,
    engine::{self, Cause, Cost, Doubt, Mandate, Scope, Site, SourceRows},
    notes::{self, Board, Note, Place, Request},
    rows::TableRows,
    sink::{CopyKeeper, not_skipped},
    site::{self, TaskSite},
};
use crate::worker::now_ms;
use klamm_connect_api::{Depth, DriftKind, Error, Lookup, Result};
use klamm_connect_client::{CopyResync, CopyState, Verification, VerifyState};
use klamm_connect_core::DataError;
use klamm_connect_transforms::Course;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

pub struct Order<'a> {
    pub id: &'a str,
    pub topic: &'a str,
    pub rate: Option<u32>,
    /// Only for a repair, with its cause.
    pub repair: Option<(Mandate, String)>,
}

/// What a comparison or a repair has found.
struct Outcome {
    /// The board and the causes from before its first read.
    board: Arc<Board>,
    causes: Vec<Cause>,
    scope: Scope,
    report: Verification,
    doubts: Vec<Doubt>,
    cost: Cost,
}

/// The ends of the names of added fields that are the same in all records of a table.
const CONSTANT_FIELDS: [&str; 5] = ["table", "schema", "db", "name", "connector"];

/// True if a key such as `shop=a, id=7` has this column.
fn has_column(key: &str, column: &str) -> bool {
    key.split(", ")
        .any(|part| part.split_once('=').is_some_and(|(name, _)| name.eq_ignore_ascii_case(column)))
}

/// A table whose key has the time or the offset of a record keeps each version of a row. A repair would add to them.
async fn refuse_history(site: &mut dyn Site, rows: &mut dyn SourceRows, metadata: &[String]) -> Result<()> {
    let mut varying = metadata.to_vec();
    varying.retain(|name| !CONSTANT_FIELDS.iter().any(|end| name.ends_with(end)));
    if varying.is_empty() {
        return Ok(());
    }

    let first = rows.read_range(None, 1).await?.rows;
    let lookups = site.look_up(&first, Depth::Keys).await.map_err(not_skipped)?;
    let Some(Lookup::Upsert { key, .. }) = lookups.first() else { return Ok(()) };
    match varying.iter().find(|name| has_column(key, name)) {
        Some(name) => Err(DataError(format!("its key has {name}, so it has a row for each record")).into()),
        None => Ok(()),
    }
}

impl CopyKeeper<'_> {
    /// Carries out a user's request.
    pub(super) async fn answer(&self, copy: &Place, request: &Request) -> Result<()> {
        let _turn = self.run.worker.resyncs.verifications.acquire().await;

        let mandate = |consent| {
            (
                Mandate { consent: Some(consent), follows_schema: true, compares: true, is_repeated: false },
                "it was requested".to_owned(),
            )
        };
        let order = Order {
            id: &request.id,
            topic: &request.topic,
            rate: request.rate,
            repair: request.consent.map(mandate),
        };
        let is_wanted = |board: &Board| board.requests.get(copy).is_some_and(|last| last.id == request.id);

        let outcome = self.check(copy, &order, &is_wanted).await;
        let report = outcome.clone().unwrap_or_else(|error| self.report_error(&order, &error));
        self.store(copy, Note::Verification(report)).await?;

        match outcome {
            Err(error @ (Error::Restart(_) | Error::Unexpected(_))) => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) fn report_error(&self, order: &Order<'_>, error: &Error) -> Verification {
        Verification {
            id: order.id.to_owned(),
            state: if matches!(error, Error::Data(_)) { VerifyState::Skipped } else { VerifyState::Failed },
            ended_ms: Some(now_ms()),
            reasons: vec![self.run.ledger.lock().shown(&error.to_string())],
            ..Verification::default()
        }
    }

    /// Fails with [`Error::Data`] if the two cannot be compared.
    pub(super) async fn check(
        &self,
        copy: &Place,
        order: &Order<'_>,
        is_wanted: &(dyn Fn(&Board) -> bool + Sync),
    ) -> Result<Verification> {
        let worker = &self.run.worker;
        notes::catch_up(worker).await?;
        let board = notes::read(worker);
        let causes = Vec::from_iter(board.causes(copy, order.topic).cloned());
        if board.open_causes(copy, order.topic).any(|cause| cause.kind == DriftKind::Cascade) {
            sleep(CASCADE_WINDOW).await;
        }

        let config = worker.configs.read().connectors().get(&copy.source).cloned();
        let config = config.ok_or_else(|| Error::Fatal("the source was deleted".to_owned()))?;
        let source = worker.resolve(&copy.source, &copy.source, &config)?;
        self.run.ledger.lock().hide_secrets_of(&source.settings);

        let began = Instant::now();
        let mut rows =
            TableRows::open(self.run, [&source, self.resolved], copy, order.rate, order.repair.is_none())
                .await?;
        let course = course_of(&source.settings, &rows.table)?;
        if rows.table.lacks_key {
            return Err(DataError("it has no key".to_owned()).into());
        }
        if rows.table.is_manual && order.repair.as_ref().is_some_and(|(mandate, _)| mandate.consent.is_none())
        {
            return Err(DataError("its source leaves repairs to a command".to_owned()).into());
        }

        let ignored = [course.metadata, Course::of(&self.resolved.settings, order.topic)?.metadata].concat();
        let (target, scope) = self.survey(copy, &rows.table, order.topic, course.drops_deletes).await?;
        rows.aim_at(&target, scope.is_archive());

        let mut site = TaskSite::new(self.run, self.resolved, self.task, &self.consumed, target, is_wanted)?;
        refuse_history(&mut site, &mut rows, &ignored).await?;
        let found = match &order.repair {
            Some((mandate, _)) => engine::repair(&mut site, &mut rows, &scope, &ignored, mandate).await,
            None => engine::verify(&mut site, &mut rows, &scope, &ignored).await.map(|one| (one, Vec::new())),
        };
        let (report, doubts) = found.map_err(not_skipped)?;
        if order.repair.as_ref().is_some_and(|(mandate, _)| !mandate.compares) {
            let schemas = Vec::from_iter(causes.into_iter().filter(|cause| cause.kind == DriftKind::Schema));
            self.store(copy, Note::Repair(board.serve(copy, order.topic, &schemas).into())).await?;
            return Ok(report);
        }

        let cost = Cost {
            ended_ms: now_ms(),
            duration_ms: began.elapsed().as_millis() as i64,
            reading_ms: rows.reading.as_millis() as i64,
        };
        let shown = |text: &String| self.run.ledger.lock().shown(text);
        let report = Verification {
            id: order.id.to_owned(),
            ended_ms: Some(cost.ended_ms),
            cause: order.repair.as_ref().map(|(_, cause)| shown(cause)),
            excluded: rows.table.excluded,
            reasons: report.reasons.iter().map(shown).collect(),
            ..report
        };
        if order.repair.is_none() && report.state != VerifyState::Equal {
            return Ok(report);
        }

        // The scan of all keys is left out of a plain comparison, after which no doubt ends.
        if order.repair.is_some()
            || !scope.doubts.is_empty()
            || board.open_causes(copy, order.topic).next().is_some()
        {
            engine::release_orphaned_claims(&mut site, &scope).await.map_err(not_skipped)?;
        }

        self.settle(
            copy,
            order.topic,
            Outcome { board, causes, scope, report: report.clone(), doubts, cost },
        )
        .await?;
        Ok(report)
    }

    async fn settle(&self, copy: &Place, topic: &str, outcome: Outcome) -> Result<()> {
        let Outcome { board, causes, scope, report, doubts, cost } = outcome;
        let mut state = board.repairs.get(copy).cloned().unwrap_or_default();

        if report.extra == report.deleted {
            // That also ends a resync that waits or has failed.
            state.has_kept_rows = false;
            state.database =
                board.snapshots.get(&copy.in_sink("")).and_then(|snapshot| snapshot.database.clone());
            if report.state.is_clean() && state.report.state != CopyState::Done {
                state.report =
                    CopyResync { sink: copy.sink.clone(), state: CopyState::Done, ..CopyResync::default() };
            }
        } else {
            // Otherwise the next cascade would delete these rows. After polling, each deletion needs a command.
            state.has_kept_rows |= doubts != [Doubt::Polling];
            // A resync fails if the key changes behind its snapshot. This has done all of its work but the deletion.
            if state.report.state == CopyState::Failed && report.state == VerifyState::Different {
                state.report.state = CopyState::Waiting;
                state.report.unconfirmed = report.extra;
                state.report.reasons.clone_from(&report.reasons);
            }
        }

        let upkeep = &mut state.upkeep;
        if !causes.is_empty() || report.written + report.deleted > 0 {
            let committed = site::committed(self.run, self.resolved).await?;
            upkeep.passed = (0..).map_while(|index| committed.get(&(topic.into(), index)).copied()).collect();
        }
        upkeep.served =
            causes.into_iter().filter(|cause| scope.serves(cause)).map(|cause| cause.id).collect();
        topic.clone_into(&mut upkeep.topic);
        upkeep.cost = cost;

        let has_wrong_rows = report.missing + report.changed > report.written;
        upkeep.is_rewound = doubts.contains(&Doubt::Rewound) && report.written == 0;
        let since = upkeep.waiting_since.take().unwrap_or_else(|| report.id.clone());
        upkeep.waiting_since = (!report.state.is_clean()).then_some(since);
        upkeep.report.take_if(|last| last.state == VerifyState::Skipped);
        if report.cause.is_some() {
            tracing::info!(
                table = copy.table,
                report.written,
                report.deleted,
                left = report.left(),
                "repair"
            );
            upkeep.report = Some(report);
        }
        self.store(copy, Note::Repair(state.into())).await?;

        // Rows that wait have their own notice. A drift from meanwhile needs its notice until the next repair.
        super::store_of_sink(self.run, true).await?;
        if !has_wrong_rows && !notes::read(&self.run.worker).has_open_gap(&copy.sink, topic) {
            self.clear_notices(topic).await?;
        }
        Ok(())
    }
}
