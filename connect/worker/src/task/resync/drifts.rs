//! Stores the drifts that tasks report, before the offsets that pass their events.

use super::{
    Sinks,
    engine::Cause,
    notes::{self, Board, Note, Place},
};
use crate::{
    job::Run,
    retry::{BROKERS, retry},
    worker::Resolved,
};
use klamm_connect_api::{Deletes, Drift, DriftKind, Offsets, Result, SinkTask, SourceTable, SourceTask};
use klamm_connect_transforms::Course;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// A cascade so soon after a stored one needs no note. A repair lets this time pass before it reads.
pub const CASCADE_WINDOW: Duration = Duration::from_secs(1);
const CAUSE_BYTES_MAX: usize = 500;

fn note(run: &Run, kind: DriftKind, text: &str, topic: &str) -> Note {
    let text = text[..text.floor_char_boundary(CAUSE_BYTES_MAX)].to_owned();
    Note::Drift(Cause { id: notes::new_id(&run.worker), kind, text, topic: topic.to_owned() })
}

/// The stored notice can be older than its note, if a task was killed between the two.
fn recall(run: &Run, scope: &str) {
    let remarks = run.remarks();
    if let Some(problem) = remarks.find_drift(scope) {
        remarks.suspect(scope, DriftKind::Values, problem);
    }
}

/// Takes the positions of a copy's task after a join.
pub fn review_start(run: &Run, resolved: &Resolved, task: &dyn SinkTask, starts: &Offsets) {
    let (sink, remarks) = (&run.job.connector, run.remarks());
    let board = notes::read(&run.worker);

    for topic in BTreeSet::from_iter(starts.keys().map(|(topic, _)| &**topic)) {
        let has_gap = board.has_open_gap(sink, topic);
        if !has_gap {
            recall(run, topic);
        }

        let is_archive =
            !task.deletes_rows() || Course::of(&resolved.settings, topic).is_ok_and(|one| one.drops_deletes);
        if is_archive && !board.knows_archive(&Place::new("", topic).in_sink(sink), topic) {
            remarks.suspect(topic, DriftKind::Archive, "the sink has not always applied deletes".to_owned());
        }

        // A task with its own offsets does not store the filtered records that the group's have passed.
        let is_before = |(passed, index): (&i64, i32)| {
            starts
                .get(&(topic.into(), index))
                .is_some_and(|at| at < passed && (*at == 0 || task.writes_through()))
        };
        if !has_gap && board.upkeeps(sink, topic).any(|(_, last)| last.passed.iter().zip(0..).any(is_before))
        {
            remarks.record_drift(
                topic,
                Some(DriftKind::Gap),
                "repeated records",
                format!("the sink reads {topic} again, whose older records undo a repair of its copy"),
                format!("Run `klamm connect repair {sink}` when it has caught up."),
            );
        }
    }
}

/// A sink that keeps no copy has only its notices.
pub async fn store_of_sink(run: &Run, is_copy: bool) -> Result<()> {
    let drifts = run.remarks().take_drifts().into_iter().filter(|_| is_copy);
    let all = Vec::from_iter(drifts.map(|Drift { scope, kind, cause }| {
        (Place::new("", &scope).in_sink(&run.job.connector), note(run, kind, &cause, &scope))
    }));

    if all.is_empty() { Ok(()) } else { retry!(run, BROKERS, notes::write(&run.worker, &all)) }
}

/// The source's half of a repair.
pub struct DriftKeeper<'a> {
    run: &'a Run,
    resolved: &'a Resolved,
    /// The names of the tables that it has seen.
    known: BTreeSet<String>,
    /// The time of each table's last note of a cascade.
    cascaded_at: BTreeMap<String, Instant>,
    /// The questions that the task is reviewing.
    asked: BTreeMap<Place, String>,
}

impl<'a> DriftKeeper<'a> {
    pub fn new(run: &'a Run, resolved: &'a Resolved) -> Self {
        Self { run, resolved, known: BTreeSet::new(), cascaded_at: BTreeMap::new(), asked: BTreeMap::new() }
    }

    /// Precedes a poll.
    pub fn look(&mut self, board: &Board, task: &mut dyn SourceTask) {
        let source = &self.run.job.connector;
        for table in task.tables() {
            if self.known.insert(table.name.clone()) {
                self.meet(board, table);
            }
        }

        for (copy, id) in &board.questions {
            let is_open = copy.source == *source && board.answers.get(copy) != Some(id);
            if is_open && self.known.contains(&copy.table) && self.asked.get(copy) != Some(id) {
                self.asked.insert(copy.clone(), id.clone());
                task.begin_review();
            }
        }
    }

    fn meet(&self, board: &Board, table: &SourceTable) {
        let Ok(course) = Course::of(&self.resolved.settings, &table.topic) else { return };
        let place = Place::new(&self.run.job.connector, &table.name);
        if board.drifts(&course.topic).iter().all(|(other, _)| *other != place) {
            recall(self.run, &table.name);
        }

        let is_archive = course.drops_deletes || matches!(table.deletes, Deletes::Skipped(_));
        if is_archive && !board.knows_archive(&place, &course.topic) {
            let cause = "the source has not always sent deletes, truncates or dropped partitions".to_owned();
            self.run.remarks().suspect(&table.name, DriftKind::Archive, cause);
        }
    }

    /// Consumers that are no copies are told once, or no acceptance would last.
    fn report_cascade(&self, place: &Place, cause: &str, topic: &str, has_manual_copy: bool) {
        let is_told = |(other, last): &(Place, Cause)| other == place && last.kind == DriftKind::Cascade;
        if has_manual_copy || !notes::read(&self.run.worker).drifts(topic).iter().any(is_told) {
            let Place { source, table, .. } = place;
            let remedy = format!(
                "`klamm connect repair {source} {table}` repairs its copies. If other consumers need these changes, \
                 let the application make them itself."
            );
            self.run.remarks().record_drift(table, None, "cascade", cause.to_owned(), remedy);
        }
    }

    /// Follows a poll, and the events of its snapshots.
    pub async fn store(&mut self, tables: &[SourceTable], is_reviewing: bool) -> Result<()> {
        let remarks = self.run.remarks();
        let mut sinks = None;
        let mut all = Vec::new();
        let mut handed_over = Vec::new();

        for Drift { scope, kind, cause } in remarks.take_drifts() {
            let is_cascade = kind == DriftKind::Cascade;
            if is_cascade && self.cascaded_at.get(&scope).is_some_and(|at| at.elapsed() < CASCADE_WINDOW) {
                continue;
            }

            // Only a gap is about a topic.
            for table in tables.iter().filter(|table| kind == DriftKind::Gap || table.name == scope) {
                let Ok(Course { topic, .. }) = Course::of(&self.resolved.settings, &table.topic) else {
                    continue;
                };
                if kind == DriftKind::Gap && topic != scope {
                    continue;
                }

                let place = Place::new(&self.run.job.connector, &table.name);
                let sinks = sinks.get_or_insert_with(|| Sinks::of(&self.run.worker));
                let is_repaired = table.is_repaired_unasked() && sinks.all_repair_themselves(&topic);
                if is_cascade {
                    self.cascaded_at.insert(scope.clone(), Instant::now());
                    if !is_repaired {
                        self.report_cascade(&place, &cause, &topic, sinks.has_manual_copy(&topic, table));
                    }
                } else if is_repaired && !matches!(kind, DriftKind::Schema | DriftKind::Archive) {
                    handed_over.push(scope.clone());
                }
                all.push((place, note(self.run, kind, &cause, &topic)));
            }
        }

        // The sinks report what they cannot repair.
        if !all.is_empty() {
            retry!(self.run, BROKERS, notes::write(&self.run.worker, &all))?;
        }
        handed_over.iter().for_each(|scope| remarks.clear_drift(scope));

        if !is_reviewing && !self.asked.is_empty() {
            let asked = std::mem::take(&mut self.asked).into_iter();
            let answers = Vec::from_iter(asked.map(|(copy, id)| (copy, Note::Answer(id))));
            retry!(self.run, BROKERS, notes::write(&self.run.worker, &answers))?;
        }
        Ok(())
    }
}
