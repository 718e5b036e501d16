//! Starts the repairs that nobody has asked for, and reports what they cannot mend.

use super::{
    check::Order,
    engine::{Cause, Mandate, Schedule},
    neighbours,
    notes::{self, Board, Note, Place, Upkeep},
    sink::CopyKeeper,
    source_allows_repairs,
};
use crate::worker::now_ms;
use klamm_connect_api::{DriftKind, Error, Result};
use klamm_connect_state::{State, Status};
use klamm_connect_transforms::Course;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// After this many failures in a row, a repair fails a health check, and goes on trying.
const QUIET_FAILURES: u32 = 3;
/// Each attempt lets foreign keys accept the rows of one more table.
const REFUSALS_MAX: u32 = 6;
const SEARCH_PAUSE_MIN: Duration = Duration::from_secs(2);
const SEARCH_PAUSE_MAX: Duration = Duration::from_secs(600);

pub struct Upkeeper<'a> {
    keeper: &'a CopyKeeper<'a>,
    schedules: BTreeMap<Place, Schedule>,
    /// By topic, the tables that the last search has found to feed it.
    feeds: BTreeMap<String, BTreeSet<Place>>,
    search_at: Instant,
    search_pause: Duration,
}

fn subject(copy: &Place, part: &str) -> String {
    format!("{part} repair of {} from {}", copy.table, copy.source)
}

impl CopyKeeper<'_> {
    fn show_repair(&self, subject: String, notice: Option<(String, String)>) {
        let remarks = &self.resolved.context.remarks;
        if let Some((problem, remedy)) = notice {
            remarks.notify(&subject, problem, remedy);
            self.shown.lock().insert(subject);
        } else if self.shown.lock().remove(&subject) {
            remarks.withdraw(&subject);
        }
    }

    /// For the topics of which the task has partition 0.
    pub(super) fn show_unrepaired(&self, board: &Board, topic: &str) {
        let sink = &self.run.job.connector;
        for (table, _) in board.drifts(topic).iter().filter(|(_, cause)| cause.is_handed_over) {
            let copy = table.in_sink(sink);
            let is_manual = |_: &String| {
                !self.is_automatic || source_allows_repairs(&self.run.worker, &copy.source) != Some(true)
            };

            let notice = board.describe_unrepaired(&copy, topic).filter(is_manual).map(|problem| {
                let names = format!("{sink} {}", copy.table);
                (problem, format!("Run `klamm connect repair {names}`, or `klamm connect accept {names}`."))
            });
            self.show_repair(subject(&copy, "manual"), notice);
        }
    }

    pub(super) fn show_waiting(&self, board: &Board, copy: &Place, upkeep: &Upkeep) {
        let Place { source, table, sink } = copy;
        let report = upkeep.waiting(board.accepted_rows.get(copy));
        let report = report.filter(|_| self.run.worker.configs.read().connectors().contains_key(source));

        let notice = report.map(|report| {
            let remedy = format!(
                "`klamm connect repair {sink} {table}` shows them. Add `--execute` to write them, and \
                 `--delete-in {sink}` to delete the extra ones. `klamm connect accept {sink} {table}` keeps them."
            );
            (report.describe_left(table), remedy)
        });
        self.show_repair(subject(copy, "waiting"), notice);
    }
}

impl<'a> Upkeeper<'a> {
    pub fn new(keeper: &'a CopyKeeper<'a>) -> Self {
        Self {
            keeper,
            schedules: BTreeMap::new(),
            feeds: BTreeMap::new(),
            search_at: Instant::now(),
            search_pause: SEARCH_PAUSE_MIN,
        }
    }

    /// Runs at most one repair, and returns true then. The copies `in_resync` wait for its end.
    pub async fn work_once(&mut self, in_resync: &BTreeSet<Place>) -> Result<bool> {
        let keeper = self.keeper;
        if !keeper.is_automatic {
            return Ok(false);
        }

        let sink = &keeper.run.job.connector;
        let board = notes::read(&keeper.run.worker);
        let topics =
            Vec::from_iter(keeper.topics.iter().filter(|(_, is_first)| **is_first).map(|(topic, _)| topic));
        if Instant::now() >= self.search_at && topics.iter().any(|topic| board.has_open_gap(sink, topic)) {
            self.feeds = neighbours::find_feeds(&keeper.run.worker, &topics).await;
            self.search_at = Instant::now() + self.search_pause;
            self.search_pause = SEARCH_PAUSE_MAX.min(self.search_pause * 2);
        }

        // Each schedule must see its causes in each round. The copy that has waited longest goes first.
        let mut due = Vec::new();
        for topic in topics {
            let drifted =
                board.drifts(topic).iter().map(|(place, _)| place).filter(|one| !one.source.is_empty());
            let tables =
                BTreeSet::from_iter(drifted.chain(self.feeds.get(topic).into_iter().flatten()).cloned());

            for copy in tables.iter().map(|table| table.in_sink(sink)) {
                let causes = board.open_causes(&copy, topic).filter(|cause| cause.kind.calls_for_repair());
                let causes = Vec::from_iter(causes.cloned());
                if self.is_due(&board, &copy, &causes) && !in_resync.contains(&copy) {
                    due.push((self.schedules[&copy].first_ms, copy, topic, causes));
                }
            }
        }

        let Some((_, copy, topic, causes)) = due.into_iter().min_by_key(|one| one.0) else {
            return Ok(false);
        };
        let Ok(_turn) = keeper.run.worker.resyncs.verifications.try_acquire() else { return Ok(false) };
        self.repair(&copy, topic, &causes).await.map(|()| true)
    }

    fn is_due(&mut self, board: &Board, copy: &Place, causes: &[Cause]) -> bool {
        let worker = &self.keeper.run.worker;
        if causes.is_empty() || source_allows_repairs(worker, &copy.source) != Some(true) {
            self.schedules.remove(copy);
            return false;
        }

        let schedule = self.schedules.entry(copy.clone()).or_default();
        let last = board.repairs.get(copy).map(|last| last.upkeep.cost).unwrap_or_default();
        let is_due = schedule.is_due(now_ms(), causes.iter().map(|cause| cause.id.clone()).collect(), last);

        if schedule.is_newly_stalled(now_ms()) && schedule.failures < QUIET_FAILURES {
            let Place { table, sink, .. } = copy;
            let problem =
                format!("the copy of {table} has waited an hour for its repair: {}", causes[0].text);
            let remedy = format!(
                "Repairs are spaced, and need a running source. `klamm connect repair {sink} {table} --execute` \
                 starts one now."
            );
            let remarks = &self.keeper.resolved.context.remarks;
            remarks.record_drift(&causes[0].topic, None, "stalled repair", problem, remedy);
        }

        // A repair would wait for its source, and all other work of the task with it.
        let is_working = |(_, status): (_, &Status)| status.state == State::Running && status.trace.is_none();
        is_due && worker.statuses.read().running_tasks(&copy.source).any(is_working)
    }

    async fn repair(&mut self, copy: &Place, topic: &str, causes: &[Cause]) -> Result<()> {
        let keeper = self.keeper;
        let texts = Vec::from_iter(BTreeSet::from_iter(causes.iter().map(|cause| cause.text.as_str())))
            .join(", and ");
        let follows_schema = causes.iter().any(|cause| cause.kind != DriftKind::Cascade);
        let compares = causes.iter().any(|cause| cause.kind != DriftKind::Schema);
        let is_repeated = self.schedules.get(copy).is_none_or(|schedule| schedule.failures < REFUSALS_MAX);
        let id = notes::new_id(&keeper.run.worker);
        let order = Order {
            id: &id,
            topic,
            rate: None,
            repair: Some((Mandate { consent: None, follows_schema, compares, is_repeated }, texts.clone())),
        };

        // A snapshot that begins meanwhile may come from another database.
        let snapshot =
            |board: &Board| board.snapshots.get(&copy.in_sink("")).map(|snapshot| snapshot.id.clone());
        let before = snapshot(&notes::read(&keeper.run.worker));
        let began_ms = now_ms();

        match keeper.check(copy, &order, &|board| snapshot(board) == before).await {
            Ok(_) => {}
            Err(error @ Error::Data(_)) => self.give_up(copy, &order, causes, &error, &texts).await?,
            Err(error) => {
                tracing::warn!(
                    table = copy.table,
                    error = keeper.run.ledger.lock().shown(&error.to_string()),
                    "a repair will be repeated"
                );
                let schedule = self.schedules.entry(copy.clone()).or_default();
                schedule.fail(now_ms(), now_ms() - began_ms);

                if schedule.failures == QUIET_FAILURES {
                    let problem = format!(
                        "the copy of {} may differ ({texts}), and its repair fails: {error}",
                        copy.table
                    );
                    let remedy = "It keeps trying. Remove the cause, or set klamm.repair=manual.".to_owned();
                    keeper.resolved.context.remarks.record_drift(
                        topic,
                        None,
                        "failing repair",
                        problem,
                        remedy,
                    );
                }
                return if matches!(error, Error::Restart(_) | Error::Unexpected(_)) {
                    Err(error)
                } else {
                    Ok(())
                };
            }
        }

        self.schedules.remove(copy);
        Ok(())
    }

    /// For a copy that cannot be compared.
    async fn give_up(
        &self,
        copy: &Place,
        order: &Order<'_>,
        causes: &[Cause],
        error: &Error,
        texts: &str,
    ) -> Result<()> {
        let keeper = self.keeper;
        let mut state = notes::read(&keeper.run.worker).serve(copy, order.topic, causes);

        // The source has its own notice for the obstacles that it knows.
        let remarks = &keeper.resolved.context.remarks;
        if causes.iter().any(|cause| cause.kind != DriftKind::Schema)
            && Course::of(&keeper.resolved.settings, order.topic).is_ok()
            && keeper.describe(order.topic).await.is_err()
        {
            let problem =
                format!("the copy of {} may differ ({texts}), and cannot be repaired: {error}", copy.table);
            remarks.record_drift(
                order.topic,
                None,
                "unrepaired",
                problem,
                "Fill a new table from a new snapshot.",
            );
            remarks.save_news().await?;
        }

        // The causes are served, so their doubts must go on in this way.
        let has = |kind| causes.iter().any(|cause| cause.kind == kind);
        state.has_kept_rows |= has(DriftKind::HiddenRemoval);
        state.upkeep.is_rewound |= has(DriftKind::OtherDatabase);

        state.upkeep.report = Some(keeper.report_error(order, error));
        keeper.store(copy, Note::Repair(state.into())).await
    }
}
