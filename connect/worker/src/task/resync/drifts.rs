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
use klamm_connect_api::{
    Deletes, Drift, DriftKind, Offsets, Rename, Result, SinkTask, SourceTable, SourceTask,
};
use klamm_connect_transforms::Course;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// A cascade so soon after a stored one needs no note. A repair lets this time pass before it reads.
pub const CASCADE_WINDOW: Duration = Duration::from_secs(1);

async fn write(run: &Run, all: &[(Place, Note)]) -> Result<()> {
    if all.is_empty() { Ok(()) } else { retry!(run, BROKERS, notes::write(&run.worker, all)) }
}

/// The stored notice can be older than its note, if a task was killed between the two.
fn recall(run: &Run, scope: &str) {
    let remarks = run.remarks();
    if let Some(problem) = remarks.find_drift(scope) {
        remarks.suspect(scope, DriftKind::Values, problem);
    }
}

/// Records that this version watches a copy. `begun` are the topics of which it has had records. If it is not known
/// since the first of them, its source may have dropped or skipped rows for which it is the archive.
pub async fn note_beginning(run: &Run, starts: &Offsets, begun: &BTreeSet<Arc<str>>) -> Result<()> {
    let mut all = Vec::new();
    for topic in BTreeSet::from_iter(starts.keys().map(|(topic, _)| topic)) {
        let place = Place::new("", topic).in_sink(&run.job.connector);
        if notes::read(&run.worker).watched.contains(&place) {
            continue;
        }

        if begun.contains(topic) {
            let text = "the copy is from an earlier version, and no comparison has found it without extra rows since";
            let cause = Cause::new(notes::new_id(&run.worker), DriftKind::Archive, text, topic);
            all.push((place.clone(), Note::Drift(cause)));
        }
        all.push((place, Note::Watched));
    }

    write(run, &all).await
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
        let cause = Cause::new(notes::new_id(&run.worker), kind, &cause, &scope);
        (Place::new("", &scope).in_sink(&run.job.connector), Note::Drift(cause))
    }));

    write(run, &all).await
}

/// The source's half of a repair.
pub struct DriftKeeper<'a> {
    run: &'a Run,
    resolved: &'a Resolved,
    /// The names of the tables that it has seen.
    known: BTreeSet<String>,
    /// The time of each table's last note of a cascade.
    cascaded_at: BTreeMap<String, Instant>,
    /// By table, the scope of each notice that its copies take over, once a listing shows that they can.
    handed_over: BTreeMap<String, String>,
    /// The questions that the task is reviewing.
    asked: BTreeMap<Place, String>,
}

impl<'a> DriftKeeper<'a> {
    pub fn new(run: &'a Run, resolved: &'a Resolved) -> Self {
        Self {
            run,
            resolved,
            known: BTreeSet::new(),
            cascaded_at: BTreeMap::new(),
            handed_over: BTreeMap::new(),
            asked: BTreeMap::new(),
        }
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
    fn report_cascade(&self, place: &Place, cause: &Cause, has_manual_copy: bool) {
        let is_told = |(other, last): &(Place, Cause)| other == place && last.kind == DriftKind::Cascade;
        let is_first = !notes::read(&self.run.worker).drifts(&cause.topic).iter().any(is_told);

        if !cause.is_handed_over && (has_manual_copy || is_first) {
            let Place { source, table, .. } = place;
            let remedy = format!(
                "`klamm connect repair {source} {table}` repairs its copies. If other consumers need these changes, \
                 let the application make them itself."
            );
            self.run.remarks().record_drift(table, None, "cascade", cause.text.clone(), remedy);
        }
    }

    /// Returns the notes of the task's drifts.
    fn take(&mut self, task: &dyn SourceTask) -> Vec<(Place, Note)> {
        let topic_of =
            |topic: &str| Course::of(&self.resolved.settings, topic).ok().map(|course| course.topic);
        let mut sinks = None;
        let mut all = Vec::new();

        for Drift { scope, kind, cause } in self.run.remarks().take_drifts() {
            let is_cascade = kind == DriftKind::Cascade;
            if is_cascade && self.cascaded_at.get(&scope).is_some_and(|at| at.elapsed() < CASCADE_WINDOW) {
                continue;
            }

            // Only a gap is about a topic. A table may have come or gone since the last listing.
            let tables = task.tables().iter().map(|table| (table.name.clone(), table.topic.clone()));
            let mut tables = Vec::from_iter(tables.filter(|(name, topic)| match kind {
                DriftKind::Gap => topic_of(topic).as_ref() == Some(&scope),
                _ => *name == scope,
            }));
            if tables.is_empty() && kind != DriftKind::Gap {
                tables.extend(task.topic_of(&scope).map(|topic| (scope.clone(), topic)));
            }

            for (table, topic) in tables {
                let Some(topic) = topic_of(&topic) else { continue };
                let place = Place::new(&self.run.job.connector, &table);
                let listed = task.tables().iter().find(|listed| listed.name == table);
                let mut stored = Cause::new(notes::new_id(&self.run.worker), kind, &cause, &topic);
                stored.is_manual = listed.is_some_and(|table| table.is_manual);

                let has_notice = !matches!(kind, DriftKind::Schema | DriftKind::Archive)
                    && self.run.remarks().find_drift(&scope).is_some();
                if is_cascade || has_notice {
                    let sinks = sinks.get_or_insert_with(|| Sinks::of(&self.run.worker));
                    stored.is_handed_over = listed.is_none_or(SourceTable::is_repaired_unasked)
                        && sinks.all_repair_themselves(&topic);

                    if is_cascade {
                        self.cascaded_at.insert(scope.clone(), Instant::now());
                        self.report_cascade(&place, &stored, sinks.has_manual_copy(&stored));
                    } else if stored.is_handed_over {
                        self.handed_over.insert(table, scope.clone());
                    }
                }
                all.push((place, Note::Drift(stored)));
            }
        }
        all
    }

    /// Follows a poll, and the events of its snapshots.
    pub async fn store(&mut self, task: &mut dyn SourceTask) -> Result<()> {
        let mut all = self.take(task);
        let mut renames = BTreeMap::new();
        for Rename { table, from, to } in self.run.remarks().take_renames() {
            let stored =
                |place: &Place| notes::read(&self.run.worker).renames.get(place).cloned().unwrap_or_default();
            renames
                .entry(Place::new(&self.run.job.connector, &table))
                .or_insert_with_key(stored)
                .insert((from, to));
        }
        all.extend(renames.into_iter().map(|(place, names)| (place, Note::Renames(names))));

        write(self.run, &all).await?;

        // The sinks report what they cannot repair.
        if !self.handed_over.is_empty() {
            for table in task.tables() {
                if let Some(scope) =
                    self.handed_over.remove(&table.name).filter(|_| table.is_repaired_unasked())
                {
                    self.run.remarks().clear_drift(&scope);
                }
            }
        }

        if !task.is_reviewing() && !self.asked.is_empty() {
            let asked = std::mem::take(&mut self.asked).into_iter();
            let answers = Vec::from_iter(asked.map(|(copy, id)| (copy, Note::Answer(id))));
            write(self.run, &answers).await?;
        }
        Ok(())
    }
}
