//! The source's half of a resync: it passes requests to the task, and records where each snapshot is in its topic.
//!
//! A beginning is stored before the records of its poll are sent. An end or a lost row is stored after they are
//! acknowledged, and before their offsets. So a kill only repeats an event.

use super::{
    Sinks, course_of,
    drifts::DriftKeeper,
    marks::Mark,
    notes::{self, Board, Note, Place, REFRESH_INTERVAL, Snapshot},
};
use crate::{
    job::Run,
    retry::{BROKERS, retry},
    worker::Resolved,
};
use klamm_connect_api::{Result, SnapshotEvent, SourceRecord, SourceTask};
use klamm_connect_core::evolution::{COLUMNS_HEADER, header_text, writer_of};
use klamm_connect_transforms::Course;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::time::Instant;

pub struct SnapshotKeeper<'a> {
    run: &'a Run,
    resolved: &'a Resolved,
    /// The last snapshot of each table that the task knows of.
    known: BTreeMap<String, String>,
    /// The ids of the clean comparisons that precede this task, or that have cleared notices.
    spent: BTreeSet<String>,
    /// The topics, before the transformations, whose writer is stored.
    signed: BTreeSet<Arc<str>>,
    look_at: Instant,
    pub drifts: DriftKeeper<'a>,
}

impl<'a> SnapshotKeeper<'a> {
    pub async fn new(run: &'a Run, resolved: &'a Resolved) -> Result<Self> {
        retry!(run, BROKERS, notes::catch_up(&run.worker))?;
        let board = notes::read(&run.worker);
        let spent =
            board.requests.keys().filter_map(|copy| Some(board.verification(copy)?.id.clone())).collect();

        Ok(Self {
            run,
            resolved,
            known: BTreeMap::new(),
            spent,
            signed: BTreeSet::new(),
            look_at: Instant::now(),
            drifts: DriftKeeper::new(run, resolved),
        })
    }

    pub fn before_poll(&mut self, task: &mut dyn SourceTask) {
        if Instant::now() < self.look_at {
            return;
        }
        self.look_at = Instant::now() + REFRESH_INTERVAL;

        let board = notes::read(&self.run.worker);
        for place in board.tables_of(&self.run.job.connector) {
            let running = board.snapshots.get(place).filter(|snapshot| snapshot.is_running());
            let due = board.open_request(place).map(|request| &request.id).or(running.map(|one| &one.id));

            if let Some(id) = due
                && self.known.insert(place.table.clone(), id.clone()).as_ref() != Some(id)
            {
                task.resync(&place.table, id);
            }
        }
        self.clear_verified(&board);
        self.drifts.look(&board, task);
    }

    /// Clears the notices of each table whose copies have all been found equal, or were repaired.
    fn clear_verified(&mut self, board: &Board) {
        let mut sinks = None;

        for (place, request) in board.requests.iter().filter(|(one, _)| one.source == self.run.job.connector)
        {
            let clean = |sink: &String| {
                let report = board.verification(&place.in_sink(sink))?;
                (report.state.is_clean() && !self.spent.contains(&report.id)).then(|| report.id.clone())
            };
            if clean(&place.sink).is_none() {
                continue;
            }

            let copies =
                sinks.get_or_insert_with(|| Sinks::of(&self.run.worker)).with_copy_of(&request.topic);
            if let Some(ids) = copies.iter().chain([&place.sink]).map(clean).collect::<Option<Vec<_>>>() {
                self.spent.extend(ids);
                self.clear_drift(&place.table, &request.topic);
            }
        }
    }

    fn clear_drift(&self, table: &str, topic: &str) {
        self.resolved.context.remarks.clear_drift(table);
        self.resolved.context.remarks.clear_drift(topic);
    }

    /// A writer is a hash, so only its note tells later whether its connector still exists.
    pub async fn store_writers(&mut self, records: &[SourceRecord]) -> Result<()> {
        let mut news = Vec::new();
        for SourceRecord { record, .. } in records {
            if !self.signed.contains(&record.topic)
                && let Some(header) = header_text(&record.headers, COLUMNS_HEADER)
                && let Some(writer) = writer_of(header.as_bytes())
            {
                self.signed.insert(record.topic.clone());
                news.push((Place::new(&self.run.job.connector, &writer), Note::Writer));
            }
        }

        news.retain(|(place, _)| !notes::read(&self.run.worker).writers.contains(place));
        if news.is_empty() {
            return Ok(());
        }
        retry!(self.run, BROKERS, notes::write(&self.run.worker, &news))
    }

    pub async fn before_send(&mut self, events: &[SnapshotEvent]) -> Result<()> {
        if events.is_empty() {
            return Ok(());
        }

        let board = notes::read(&self.run.worker);
        let mut changed = BTreeMap::new();
        for event in events {
            let place = match event {
                SnapshotEvent::Began { table, .. } => Place::new(&self.run.job.connector, &table.name),
                SnapshotEvent::Abandoned { table } => Place::new(&self.run.job.connector, table),
                SnapshotEvent::Ended { .. } => continue,
            };
            let last = changed.get(&place).or(board.snapshots.get(&place)).cloned().unwrap_or_default();

            if let Some(next) = self.next_snapshot(&board, &place, event, last).await? {
                self.known.insert(place.table.clone(), next.id.clone());
                changed.insert(place, next);
            }
        }
        self.store(changed).await
    }

    async fn next_snapshot(
        &self,
        board: &Board,
        place: &Place,
        event: &SnapshotEvent,
        last: Snapshot,
    ) -> Result<Option<Snapshot>> {
        let request = board.open_request(place).map(|request| &request.id);
        let SnapshotEvent::Began { table, id, cause, is_same_database, has_missed_deletes } = event else {
            let is_open = request.is_some() || (!last.id.is_empty() && last.is_running());
            let failure = Some("the table is no longer captured".to_owned());
            let request = request.cloned().or(last.request.clone());
            return Ok(is_open.then_some(Snapshot { request, failure, to: None, ..last }));
        };
        if *id == last.id {
            return Ok(None);
        }

        // A request that the task has not heard of stays open, because the user's consent is for its id.
        let served =
            request.filter(|request| *request == id || self.known.get(&table.name) == Some(*request));
        let mut next = Snapshot {
            id: id.clone(),
            request: served.cloned().or(last.request),
            table: table.clone(),
            cause: cause.clone(),
            database: if *is_same_database { last.database } else { Some(id.clone()) },
            has_missed_deletes: *has_missed_deletes || (last.has_missed_deletes && last.to.is_none()),
            ..Snapshot::default()
        };

        match course_of(&self.resolved.settings, table) {
            Ok(course) => {
                next.from =
                    retry!(self.run, BROKERS, Mark::take(&self.resolved.context.cluster, &course.topic))?;
                next.topic = course.topic;
                next.drops_deletes = course.drops_deletes;
                // A notice that comes later is about something that this snapshot may not repair.
                self.clear_drift(&table.name, &next.topic);
            }
            Err(obstacle) => {
                // The obstacle may pass, as while a migration replaces a key. The next snapshot then clears this.
                if *has_missed_deletes && self.may_have_records(&table.topic).await? {
                    self.resolved.context.remarks.record_drift(
                        &table.name,
                        None,
                        "missed deletes",
                        describe_missed_deletes(&next),
                        format!("Remove them from its copies yourself. A resync cannot, because {obstacle}."),
                    );
                }
                next.failure = Some(obstacle.0);
            }
        }
        Ok(Some(next))
    }

    async fn may_have_records(&self, topic: &str) -> Result<bool> {
        let Ok(course) = Course::of(&self.resolved.settings, topic) else { return Ok(true) };
        let mark = retry!(self.run, BROKERS, Mark::take(&self.resolved.context.cluster, &course.topic))?;
        Ok(mark.has_topic())
    }

    /// `lossy` are the topics, before the transformations, of which a record was rejected and left out.
    pub async fn after_send(&mut self, events: &[SnapshotEvent], lossy: &BTreeSet<Arc<str>>) -> Result<()> {
        if events.is_empty() && lossy.is_empty() {
            return Ok(());
        }

        let board = notes::read(&self.run.worker);
        let mut changed = BTreeMap::new();
        for (place, snapshot) in &board.snapshots {
            if place.source != self.run.job.connector || !snapshot.is_running() {
                continue;
            }

            let end = SnapshotEvent::Ended { table: place.table.clone(), id: snapshot.id.clone() };
            if lossy.contains(snapshot.table.topic.as_str()) {
                changed.insert(place.clone(), self.fail(snapshot, "the source has skipped a row"));
            } else if events.contains(&end) {
                changed.insert(place.clone(), self.end(snapshot).await?);
            }
        }
        self.store(changed).await
    }

    async fn end(&self, snapshot: &Snapshot) -> Result<Snapshot> {
        let course = course_of(&self.resolved.settings, &snapshot.table);
        if !course.is_ok_and(|course| course.topic == snapshot.topic) {
            return Ok(self.fail(snapshot, "the SMTs have changed meanwhile"));
        }

        let to = retry!(self.run, BROKERS, Mark::take(&self.resolved.context.cluster, &snapshot.topic))?;
        let sinks = Sinks::of(&self.run.worker);
        if snapshot.from.has_topic() && !sinks.are_all_copies(&snapshot.topic) {
            self.report_missed_deletes(snapshot);
        }
        Ok(Snapshot { to: Some(to), sinks: sinks.with_copy_of(&snapshot.topic), ..snapshot.clone() })
    }

    fn fail(&self, snapshot: &Snapshot, failure: &str) -> Snapshot {
        let table = &snapshot.table.name;
        self.resolved.context.remarks.record_drift(
            table,
            None,
            "resync",
            format!("the resync of {table} is incomplete: {failure}"),
            format!("Remove the cause, and run `klamm connect resync {} {table}`.", self.run.job.connector),
        );
        Snapshot { failure: Some(failure.to_owned()), ..snapshot.clone() }
    }

    fn report_missed_deletes(&self, snapshot: &Snapshot) {
        if snapshot.has_missed_deletes {
            self.resolved.context.remarks.record_incident(
                &format!("missed deletes in {}", snapshot.table.name),
                describe_missed_deletes(snapshot),
                "A resync removes them only from the keyed JDBC and lakehouse tables of this Connect cluster. Remove \
                 them from other consumers yourself.",
            );
        }
    }

    async fn store(&self, changed: BTreeMap<Place, Snapshot>) -> Result<()> {
        let changed =
            Vec::from_iter(changed.into_iter().map(|(place, one)| (place, Note::Snapshot(one.into()))));
        if changed.is_empty() {
            return Ok(());
        }

        retry!(self.run, BROKERS, self.resolved.context.remarks.save_news())?;
        retry!(self.run, BROKERS, notes::write(&self.run.worker, &changed))
    }
}

fn describe_missed_deletes(Snapshot { table, cause, .. }: &Snapshot) -> String {
    format!("table {} may have lost rows for which its topic has no delete events: {cause}", table.name)
}
