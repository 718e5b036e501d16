//! The task: it reads the stream and the snapshot's chunks in turn, and ends each poll with one offset.
//!
//! Each call to the database either fails and changes nothing here, or its whole answer is taken. So a new session can
//! always continue at `position`, and a lost connection repeats no change.

use crate::{
    ChunkRange, ChunkRead, Config, Database, Event, Limits, Opened, Operation, Resume, Session, SnapshotMode,
    TableName, alterations,
    checkpoint::{Checkpoints, Restored, is_in_snapshot, replace_numbers},
    coverage,
    health::{self, HealthWatch},
    heartbeat,
    held::HeldTables,
    keyless::KeylessTables,
    lock_watch::{self, SessionSlot},
    records::{RecordWriter, table_topic},
    resync::{Restart, Resyncs},
    settings,
    snapshot::{SMALL_TABLES_MAX, Snapshots, threads},
    source_block,
};
use klamm_connect_api::{
    Error, Gauge, MemoryShare, Notes, Notice, Position, Remarks, Result, SnapshotEvent, SourceOffsets,
    SourceRecord, SourceTable, SourceTask, async_trait,
};
use klamm_connect_core::{Struct, Value};
use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::{sync::mpsc, task::JoinSet, time::Instant};

const WAIT: Duration = Duration::from_millis(500);
const LIST_INTERVAL: Duration = Duration::from_secs(10);
/// An offset without records is stored at most this often.
const QUIET_INTERVAL: Duration = Duration::from_secs(1);
const CHUNK_PAUSE_MIN: Duration = Duration::from_millis(10);
const CHUNK_PAUSE_MAX: Duration = Duration::from_secs(5);

/// The memory for a chunk and a batch of changes. Each further thread of a snapshot asks for as much again.
const MEMORY_BYTES: usize = 32 << 20;
/// Each of the two gets a half, and values take about eight times their bytes on the wire.
const MEMORY_PER_WIRE_BYTE: usize = 16;

pub struct Services {
    pub connector: String,
    pub offsets: Arc<dyn SourceOffsets>,
    pub notes: Notes,
    pub remarks: Remarks,
    pub memory: MemoryShare,
}

pub struct CaptureTask {
    database: Arc<dyn Database>,
    config: Arc<Config>,
    remarks: Remarks,
    memory: MemoryShare,
    health: HealthWatch,

    session: Arc<SessionSlot>,
    /// It has a task while a query is open between polls.
    lock_watch: JoinSet<()>,
    position: Option<Position>,
    state: Option<Arc<str>>,
    /// A floor that is not stored yet.
    floor: Option<Position>,
    writer: RecordWriter,
    heartbeat_at: Instant,
    heartbeat_query: mpsc::Sender<()>,

    snapshots: Snapshots,
    resyncs: Resyncs,
    keyless: KeylessTables,
    held: HeldTables,
    list_at: Instant,
    /// A repair waits for the next listing.
    is_reviewing: bool,
    chunk_at: Instant,
    /// The time at which the snapshot last advanced or had nothing to do.
    advanced_at: Instant,
    hindrance: Option<Notice>,
    /// The hindrance is [`ChunkRead::Blocked`].
    is_blocked: bool,
    /// The `source` block of each held chunk, at the time of its query.
    chunk_sources: VecDeque<Struct>,

    partition: Arc<Position>,
    checkpoints: Checkpoints,
    /// Nothing more is read until a poll has returned an offset.
    is_offset_due: bool,
    offset: Option<Position>,
    last_offset: Position,
    offset_at: Instant,
    /// The last offset in a log that is lost. It may still be stored, but must not be confirmed in the new log.
    abandoned: Option<Position>,
}

impl CaptureTask {
    pub async fn start(database: Arc<dyn Database>, config: Arc<Config>, services: Services) -> Result<Self> {
        let Services { connector, offsets, notes, remarks, memory } = services;
        let partition = config.partition();
        let stored = offsets.get(&partition).await?;

        // The check that accepted the settings may not have reached the database.
        if stored.is_none() {
            coverage::refuse_leaks(database.as_ref(), &config).await?;
        }

        let mut checkpoints = Checkpoints::new(notes, &connector, &partition);
        let restored = match &stored {
            Some(offset) => checkpoints.restore(offset).await?,
            None => Restored::default(),
        };
        let has_had_offset = checkpoints.has_had_offset().await?;
        let was_reset = has_had_offset && stored.is_none();
        if restored.is_missing {
            remarks.record_incident(
                "state",
                "its offset refers to a list of captured tables that the offset store does not have",
                "If tables were added since that offset was written, start the connector once with \
                 snapshot.mode=always to get their rows.",
            );
        }

        let has_ended_snapshot = stored.as_ref().is_some_and(|offset| !is_in_snapshot(offset));
        let repeats_snapshot = has_ended_snapshot && config.snapshot_mode == SnapshotMode::Always;
        let adopts_tables = has_ended_snapshot && !repeats_snapshot && restored.snapshots.is_none();
        let restart = (was_reset || repeats_snapshot).then(|| Restart {
            cause: if was_reset { "the connector's offsets were reset" } else { "snapshot.mode is always" }
                .to_owned(),
            has_missed_deletes: was_reset,
            emptied: restored.snapshots.as_ref().map(Snapshots::emptied_tables).unwrap_or_default(),
        });

        let mut held = restored.held_tables(&config)?;
        held.follows_debezium = has_ended_snapshot && !has_had_offset && restored.snapshots.is_none();

        let now = Instant::now();
        let mut task = Self {
            held,
            resyncs: Resyncs::new(config.clone(), remarks.clone(), restart),
            keyless: KeylessTables::new(config.clone(), remarks.clone(), &restored.numbers),
            heartbeat_query: heartbeat::start(database.clone(), config.clone(), remarks.clone()),
            health: HealthWatch::start(database.clone(), config.clone(), remarks.clone(), stored.clone()),
            writer: RecordWriter::new(&config, partition.clone(), uuid::Uuid::new_v4().to_string()),
            database,
            config,
            remarks,
            memory,
            session: Arc::default(),
            lock_watch: JoinSet::new(),
            position: stored.clone(),
            state: restored.database,
            floor: None,
            heartbeat_at: now,
            snapshots: restored.snapshots.filter(|_| !repeats_snapshot).unwrap_or_default(),
            list_at: now,
            is_reviewing: false,
            chunk_at: now,
            advanced_at: now,
            hindrance: None,
            is_blocked: false,
            chunk_sources: VecDeque::new(),
            partition,
            checkpoints,
            is_offset_due: true,
            offset: None,
            last_offset: Position::new(),
            offset_at: now,
            abandoned: None,
        };
        task.writer.numbers = restored.numbers;
        if let Some(offset) = stored.filter(|_| task.config.has_transaction_metadata) {
            task.writer.transactions.restore(&offset);
        }

        task.session = Arc::new(Some(task.connect(adopts_tables).await?).into());
        Ok(task)
    }

    /// With `adopts_tables`, the captured tables have had their snapshot, as from Debezium.
    async fn connect(&mut self, mut adopts_tables: bool) -> Result<Box<dyn Session>> {
        let has_run = self.position.is_some();
        let floor = self.checkpoints.floor().await?;

        let mut session = loop {
            let state = self.state.as_deref();
            let resume = self.position.as_ref().map(|offset| Resume { offset, state, floor: floor.as_ref() });
            match self.database.open(&self.config, resume, &self.remarks).await? {
                Opened::Session(session) => break session,
                Opened::PositionLost { cause } => self.abandon_position(cause.trim_end_matches('.'))?,
            }
            adopts_tables = false;
        };
        // It may be a position in another log.
        if self.position.is_none() && floor.is_some() {
            self.checkpoints.set_floor(None).await?;
        }
        if let (Some(_), Some(stored)) = (&self.position, &self.health.standing.borrow().stored) {
            session.confirm(stored);
        }

        self.note_position(session.as_mut());
        self.list_tables(session.as_mut(), adopts_tables).await?;
        if has_run {
            self.snapshots.forget_session();
        }
        Ok(session)
    }

    fn abandon_position(&mut self, cause: &str) -> Result<()> {
        let allows_snapshot =
            matches!(self.config.snapshot_mode, SnapshotMode::WhenNeeded | SnapshotMode::Always);
        if !allows_snapshot || self.position.take().is_none() {
            return Err(Error::Fatal(format!(
                "the log position is lost: {cause}. To take a new snapshot, set snapshot.mode=when_needed, or stop \
                 the connector and reset its offsets. A snapshot does not report rows that were deleted meanwhile."
            )));
        }

        let cause = format!("the log position was lost: {cause}");
        let mut emptied = self.snapshots.emptied_tables();
        emptied.extend(self.resyncs.restart.take().into_iter().flat_map(|restart| restart.emptied));
        self.resyncs.restart = Some(Restart { cause, has_missed_deletes: true, emptied });
        self.abandoned = Some(self.last_offset.clone());
        self.snapshots = Snapshots::default();
        self.writer.transactions.restore(&Position::new());
        self.health.standing.send_modify(|standing| standing.stored = None);
        Ok(())
    }

    async fn list_tables(&mut self, session: &mut dyn Session, adopts_tables: bool) -> Result<()> {
        let mut listed = session.tables().await?;
        self.held.review(&mut listed)?;
        self.held.report(&self.remarks);
        listed.retain(|table| table.obstacle.is_none());
        coverage::check_topics(&self.config, listed.iter().map(|table| table.name.clone()))?;

        self.keyless.list(&listed, &mut self.writer.numbers, &mut self.resyncs.requests)?;

        let before = self.snapshots.tables().clone();
        let current = self.snapshots.current().map(|table| table.name.clone());
        self.resyncs.list(&mut self.snapshots, listed, adopts_tables)?;
        // The pause was for another table, and the stream must not run before an outbox is read.
        if self.snapshots.current().map(|table| &table.name) != current.as_ref() {
            self.chunk_at = Instant::now();
        }
        self.is_offset_due |= !Arc::ptr_eq(&before, self.snapshots.tables());
        self.list_at = Instant::now() + LIST_INTERVAL;
        self.is_reviewing = false;
        self.note_position(session);
        Ok(())
    }

    async fn advance(&mut self, session: &mut dyn Session) -> Result<()> {
        if Instant::now() >= self.list_at && !self.snapshots.pauses_stream() {
            self.list_tables(session, false).await?;
        }
        if self.is_offset_due {
            return Ok(());
        }

        if Instant::now() >= self.chunk_at && self.send_ready_chunks(session).await? {
            return Ok(());
        }
        // New events of an outbox must not overtake those in its table.
        if self.is_blocked && self.snapshots.current().is_some_and(|table| table.is_outbox) {
            tokio::time::sleep_until(self.chunk_at.min(Instant::now() + WAIT)).await;
            return Ok(());
        }

        self.read_stream(session).await?;
        if self.snapshots.remaining() > 0 && session.has_passed_chunk() {
            self.release_chunks(session)?;
        }
        Ok(())
    }

    /// Returns true if it has sent rows that did not have to wait for the stream.
    async fn send_ready_chunks(&mut self, session: &mut dyn Session) -> Result<bool> {
        let limits =
            Limits { rows: self.config.settings.number(&settings::CHUNK_ROWS) as usize, bytes: self.claim() };
        let mut room = limits;

        if !self.read_chunk(session, &mut room).await? {
            return Ok(false);
        }

        // The state is encoded once for all tables, and must be theirs also if a later query fails.
        let outcome = self.send_small_queries(session, limits, room).await;
        self.note_position(session);
        outcome.map(|()| true)
    }

    /// Sends the held chunks. Small tables that are read without chunks then share their poll.
    async fn send_small_queries(
        &mut self,
        session: &mut dyn Session,
        limits: Limits,
        mut room: Limits,
    ) -> Result<()> {
        self.release_chunks(session)?;

        for _ in 1..SMALL_TABLES_MAX {
            let is_query_next =
                self.snapshots.next_read().is_some_and(|(_, range)| range == ChunkRange::Whole)
                    && !self.snapshots.pauses_stream()
                    && self.lock_watch.is_empty();
            // With less, the query of a small table could stay open after the poll.
            let has_room = room.rows > limits.rows / 2 && room.bytes > limits.bytes / 2;

            if !is_query_next || !has_room || !self.read_chunk(session, &mut room).await? {
                break;
            }
            self.release_chunks(session)?;
        }
        Ok(())
    }

    /// Returns true if it has read rows that need not wait for the stream.
    async fn read_chunk(&mut self, session: &mut dyn Session, room: &mut Limits) -> Result<bool> {
        let Some((table, range)) = self.snapshots.next_read() else { return Ok(false) };

        let read = session.read_chunk(&table, &range, *room).await;
        let read = read.map_err(|error| error.during(format_args!("the snapshot of {table}")))?;
        self.is_blocked = matches!(read, ChunkRead::Blocked(_));

        match read {
            ChunkRead::Rows(chunk) => {
                let is_whole = range == ChunkRange::Whole;
                room.spend(&chunk);
                self.chunk_sources = [session.snapshot_source(&table, chunk.time_us)].into();
                self.hindrance = None;
                self.snapshots.hold(range, chunk);

                let following = self.snapshots.next_small_tables();
                if !following.is_empty() && !room.is_spent() {
                    let chunks = session.read_small_tables(&following, *room).await;
                    let chunks =
                        chunks.map_err(|error| error.during(format_args!("the snapshots after {table}")))?;

                    for chunk in &chunks {
                        room.spend(chunk);
                        self.chunk_sources
                            .push_back(session.snapshot_source(&chunk.table.name, chunk.time_us));
                    }
                    self.snapshots.hold_small_tables(chunks);
                }

                Ok(is_whole || session.has_passed_chunk())
            }
            ChunkRead::Later(notice) | ChunkRead::Blocked(notice) => {
                self.chunk_at =
                    Instant::now() + self.advanced_at.elapsed().clamp(CHUNK_PAUSE_MIN, CHUNK_PAUSE_MAX);
                self.list_at = self.list_at.min(self.chunk_at);
                self.hindrance = Some(notice);
                Ok(false)
            }
        }
    }

    fn release_chunks(&mut self, session: &mut dyn Session) -> Result<()> {
        while let Some(mut rows) = self.snapshots.release() {
            let ended = rows.ended_resync.take().map(|id| (rows.table.name.clone(), id));

            // Sinks order schemas by position. The earliest valid one is before DDL that has followed the query.
            let source = self.chunk_sources.pop_front().filter(|_| !rows.follows_changes);
            let source = source.unwrap_or_else(|| session.snapshot_source(&rows.table.name, rows.time_us));

            self.advanced_at = Instant::now();
            self.is_offset_due = true;
            self.writer.now_ns = now_ns();
            self.writer.write_snapshot(rows, &source)?;
            self.keyless.withdraw_notices(&self.writer.numbers);

            if let Some((table, id)) = ended {
                self.resyncs.end(&table, id);
            }
        }
        Ok(())
    }

    async fn read_stream(&mut self, session: &mut dyn Session) -> Result<()> {
        let heartbeat_interval = self.config.settings.millis(&settings::HEARTBEAT_INTERVAL);
        let heartbeat_at = (!heartbeat_interval.is_zero()).then_some(self.heartbeat_at);
        let chunk_at = self.hindrance.as_ref().map(|_| self.chunk_at);

        let began = Instant::now();
        let wait = heartbeat_at.into_iter().chain(chunk_at).map(|due| due - began).fold(WAIT, Duration::min);
        let rows = self.config.settings.number(&settings::BATCH_ROWS) as usize;
        let bytes = self.claim().min(MEMORY_BYTES / MEMORY_PER_WIRE_BYTE);
        let events = session.read(Limits { rows, bytes }, wait.max(CHUNK_PAUSE_MIN)).await?;

        self.note_position(session);
        self.writer.now_ns = now_ns();
        self.note_delay(&events);

        let mut cascaded = BTreeSet::new();
        for event in events {
            match &event {
                Event::Change(change) if !self.held.admit(&change.table)? => continue,
                Event::Change(change) if !self.snapshots.admit(change) => continue,
                Event::Change(change) if change.operation == Operation::Truncate => {
                    self.note_truncate(&change.table.name)
                }
                Event::Redefined(table) => {
                    self.snapshots.redefine(table);
                    self.list_at = began;
                }
                Event::Cascade(table) if cascaded.insert(table.clone()) => {
                    alterations::report_cascade(&self.remarks, table);
                }
                _ => {}
            }
            self.writer.write_event(event)?;
        }

        if heartbeat_at.is_some_and(|due| Instant::now() >= due) {
            self.heartbeat_at = Instant::now() + heartbeat_interval;
            self.writer.write_heartbeat();
            self.heartbeat_query.try_send(()).ok();
        }
        Ok(())
    }

    /// Debezium's default skips it, which few users have chosen.
    fn note_truncate(&mut self, table: &TableName) {
        let is_chosen = self.config.settings.given(&settings::SKIPPED).is_some();
        if !is_chosen {
            alterations::report_truncate(&self.config, &self.remarks, table);
        }

        // A repair follows the others, whenever they come.
        let has_key = self.snapshots.tables().iter().any(|known| known.name == *table && known.has_key);
        if self.config.settings.list(&settings::SKIPPED).contains(&"t") && (is_chosen || !has_key) {
            self.snapshots.mark(table, |known| known.was_emptied = true);

            // A resync that is under way must not end before the listing has replaced it.
            if self
                .snapshots
                .progress()
                .any(|(known, is_pending)| is_pending && known.name == *table && known.resync.is_some())
            {
                self.snapshots.redefine(table);
                self.list_at = Instant::now();
            }
        }
    }

    fn note_position(&mut self, session: &mut dyn Session) {
        self.position = Some(session.offset());
        self.state = session.state();
        self.floor = session.take_floor().or(self.floor.take());
    }

    fn note_delay(&self, events: &[Event]) {
        let committed = events.iter().rev().find_map(|event| match event {
            Event::Change(change) => change.source.values.get(source_block::TIME_MS),
            _ => None,
        });
        let delay_ms = match committed {
            Some(Value::Int64(time_ms)) => (self.writer.now_ns / 1_000_000).saturating_sub(*time_ms),
            _ => 0,
        };

        let delay = Duration::from_millis(delay_ms.try_into().unwrap_or(0));
        self.health.standing.send_modify(|standing| standing.delay = delay);
    }

    /// Returns the bytes on the wire that the worker's budget allows for a chunk, and again for a batch of changes.
    fn claim(&mut self) -> usize {
        let threads = if self.snapshots.remaining() > 0 { threads::count(&self.config) } else { 1 };
        (self.memory.claim(threads * MEMORY_BYTES) / MEMORY_PER_WIRE_BYTE).max(1)
    }

    fn report_snapshot(&mut self) {
        if self.snapshots.remaining() == 0 {
            self.advanced_at = Instant::now();
            self.hindrance = None;
        }

        let is_stuck = self.advanced_at.elapsed() >= self.config.settings.millis(&settings::STALL_WARNING);
        let notice = self.snapshots.current().and_then(|table| {
            let (state, remedy) = match &self.hindrance {
                Some(notice) if is_stuck => return Some(notice.clone()),
                None if is_stuck => {
                    ("waits for the stream", "It continues when the connector has caught up.")
                }
                _ if self.snapshots.restarts > 0 => (
                    "has restarted, because many rows with TOAST values have changed their primary key",
                    "If this repeats, pause these updates, or set the table's REPLICA IDENTITY to FULL.",
                ),
                _ => return None,
            };
            Some(Notice {
                problem: format!("the snapshot of {} {state}", table.name),
                remedy: remedy.to_owned(),
            })
        });

        health::show(&self.remarks, "snapshot", notice);
        self.remarks.state_fact("snapshot", self.snapshots.describe());
        self.remarks.set_gauge(Gauge::SnapshotTables, Some(self.snapshots.remaining() as u64));
    }

    fn watch_lock(&mut self) {
        match self.snapshots.current().filter(|_| self.snapshots.pauses_stream()) {
            Some(table) if self.lock_watch.is_empty() => {
                let monitor = self.database.monitor(&self.config);
                let session = Arc::downgrade(&self.session);
                let watch =
                    lock_watch::yield_to_ddl(monitor, session, table.name.clone(), self.remarks.clone());
                self.lock_watch.spawn(watch);
            }
            Some(_) => {}
            None => self.lock_watch = JoinSet::new(),
        }
    }

    fn forget_session(&mut self) {
        self.snapshots.forget_session();
        self.watch_lock();
    }

    async fn prepare_offset(&mut self) -> Result<()> {
        if self.health.standing.borrow().stored.is_some() {
            self.checkpoints.note_stored_offset().await?;
        }

        if self.floor.is_some() {
            self.checkpoints.set_floor(self.floor.clone()).await?;
            self.floor = None;
        }

        let mut offset = self.position.clone().expect("a session has been opened");
        self.writer.transactions.store(&mut offset);
        self.checkpoints
            .attach(
                &mut offset,
                &self.snapshots,
                self.state.as_ref(),
                &self.held.state(),
                &self.writer.numbers,
            )
            .await?;

        if offset != self.last_offset {
            self.last_offset.clone_from(&offset);
            self.offset = Some(offset);
        }
        self.offset_at = Instant::now();
        self.is_offset_due = false;
        Ok(())
    }
}

#[async_trait]
impl SourceTask for CaptureTask {
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        if !self.is_offset_due {
            let mut slot = self.session.clone().lock_owned().await;
            let mut session = match slot.take() {
                Some(session) => session,
                None => {
                    self.forget_session();
                    self.connect(false).await?
                }
            };
            self.advance(session.as_mut()).await.inspect_err(|_| self.forget_session())?;
            *slot = Some(session);
            self.watch_lock();
        }

        self.is_offset_due |= !self.writer.is_empty() || self.offset_at.elapsed() >= QUIET_INTERVAL;
        if self.is_offset_due {
            self.report_snapshot();
            self.prepare_offset().await?;
        }
        Ok(self.writer.take())
    }

    fn take_offset(&mut self) -> Option<(Arc<Position>, Position)> {
        Some((self.partition.clone(), self.offset.take()?))
    }

    fn can_stop_table(&self, topic: &str) -> bool {
        self.keyless.can_stop(topic)
    }

    fn stop_table(&mut self, topic: &str, cause: &str, offset: &mut Position) -> Result<()> {
        self.keyless.stop(topic, cause, &mut self.writer.numbers);
        replace_numbers(offset, &self.writer.numbers)?;
        self.last_offset.clone_from(offset);
        Ok(())
    }

    fn resync(&mut self, table: &str, id: &str) {
        if self
            .snapshots
            .tables()
            .iter()
            .all(|known| known.resync.as_deref() != Some(id) || known.name.to_string() != table)
        {
            self.resyncs.requests.insert(table.to_owned(), id.to_owned());
            self.list_at = Instant::now();
        }
    }

    fn tables(&self) -> &[SourceTable] {
        &self.resyncs.tables
    }

    fn topic_of(&self, table: &str) -> Option<String> {
        let (namespace, table) = table.split_once('.')?;
        Some(table_topic(&self.config, &TableName::new(namespace, table)))
    }

    fn begin_review(&mut self) {
        self.is_reviewing = true;
        self.list_at = Instant::now();
    }

    fn is_reviewing(&self) -> bool {
        self.is_reviewing
    }

    fn take_snapshot_events(&mut self) -> Vec<SnapshotEvent> {
        std::mem::take(&mut self.resyncs.events)
    }

    fn stored(&mut self, _: &Position, offset: &Position) {
        if self.abandoned.take().as_ref() == Some(offset) {
            return;
        }

        if let Ok(Some(session)) = self.session.try_lock().as_deref_mut() {
            session.confirm(offset);
        }
        self.health.standing.send_modify(|standing| standing.stored = Some(offset.clone()));
    }
}

#[must_use]
pub fn now_ms() -> u64 {
    now_ns().unsigned_abs() / 1_000_000
}

fn now_ns() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos() as i64)
}
