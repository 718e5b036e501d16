//! A session: the stream of the slot, and a connection for the catalog and for snapshots.

use crate::{
    changes::Changes,
    client::{
        Failure, Purpose,
        replication::{Delivery, WalStream},
    },
    connect, generated,
    lsn::Lsn,
    offset::Offset,
    owner::{self, Ownership},
    publication::{Inserts, Publication},
    records::Provenance,
    server::Context,
    settings::{MISMATCH, SLOT, publication_name},
    slot::{self, Slot},
    snapshot::Snapshots,
    tables::Tables,
};
use klamm_cdc::{
    Chunk, ChunkRange, ChunkRead, Config, Event, Limits, ListedTable, Opened, Resume, Session, SnapshotMode,
    TableName,
};
use klamm_connect_api::{Error, Position, Remarks, Result, async_trait};
use klamm_connect_core::{Problem, Struct};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

struct PostgresSession {
    context: Context,
    stream: WalStream,
    last_heard: Instant,
    changes: Changes,
    tables: Tables,
    snapshots: Snapshots,
}

pub async fn open(config: &Arc<Config>, resume: Option<Resume<'_>>, remarks: &Remarks) -> Result<Opened> {
    let stored = resume.map(|resume| Offset::parse(resume.offset)).transpose()?;
    let start = stored.as_ref().map(|offset| offset.position).unwrap_or_default();
    let mut tables = Tables::new(resume.and_then(|resume| resume.state))?;

    let endpoint = connect::endpoint(&config.settings)?;
    let mut context = Context::connect(&endpoint, config, remarks).await?;
    let slot = find_usable_slot(&mut context, stored.is_some()).await?;

    let mut replication = endpoint.connect(Purpose::Replication).await.map_err(|failure| {
        context.server.missing_replication_right(&failure).map_or_else(|| failure.into(), Error::from)
    })?;
    let (history, mut divergence) =
        slot::identify(&mut replication, stored.as_ref(), context.server.is_standby).await?;

    // `pg_upgrade` changes the system identifier, keeps the OIDs of tables, and continues behind the old WAL.
    let is_other_system = stored.as_ref().is_some_and(|offset| offset.history.system_id != history.system_id);
    let is_slot_ahead = slot.as_ref().is_some_and(|slot| slot.confirmed_flush_lsn > Some(start));
    if is_other_system && is_slot_ahead && tables.has_known_table(&mut context).await? {
        if trusts_slot(config) {
            tables.follow_upgrade();
            divergence = None;
        }
        divergence =
            divergence.map(|cause| format!("{cause} (after pg_upgrade, set {}=trust_slot)", MISMATCH.name));
    }
    if stored.as_ref().is_some_and(|offset| offset.history != history) {
        tables.forget_views();
    }

    let defect = match &slot {
        Some(slot) => slot.invalidation(),
        None => Some(format!("the replication slot {} does not exist", config.settings.text(&SLOT))),
    };
    if let Some(cause) = divergence.or(defect).filter(|_| stored.is_some()) {
        return Ok(lose_position(start, &cause));
    }

    if Publication::find(&mut context).await?.is_none() {
        Publication::create(&mut context).await?;
    }
    let is_new_slot = slot.as_ref().is_none_or(|slot| slot.invalidation().is_some());
    if is_new_slot {
        Inserts::prepare(&mut context).await?;
    }
    slot::prepare(&context, &mut replication, slot.as_ref()).await?;
    tables.open_inserts(&mut context, is_new_slot || is_other_system).await?;
    context.report("failover", slot::failover_gap(&context));

    // Only while the stream holds the slot can nobody else move it.
    let stream = slot::stream(&context, replication, start, tables.inserts.is_streamed).await?;
    let confirmed = Slot::find(&mut context.connection, &config.settings).await?;
    let confirmed = confirmed.and_then(|slot| slot.confirmed_flush_lsn);
    let confirmed =
        confirmed.ok_or_else(|| Error::Retriable("the replication slot has disappeared".into()))?;

    if stored.is_some()
        && confirmed > start
        && let Some(cause) = refuse_advanced_slot(&context, start, confirmed)
    {
        return Ok(lose_position(start, &cause));
    }

    Ownership::read(&mut context).await?.claim(&mut context).await?;

    let mut offset = stored.filter(|_| confirmed <= start).unwrap_or_else(|| Offset::at(confirmed));
    offset.history = history;

    Ok(Opened::Session(Box::new(PostgresSession {
        context,
        stream,
        last_heard: Instant::now(),
        changes: Changes::new(config, offset, resume.is_some())?,
        tables,
        snapshots: Snapshots::new(endpoint, config, remarks),
    })))
}

fn lose_position(start: Lsn, cause: &str) -> Opened {
    Opened::PositionLost { cause: format!("cannot continue at LSN {start}: {cause}") }
}

fn trusts_slot(config: &Config) -> bool {
    ["trust_slot", "trust_greater_lsn"].contains(&config.settings.choice(&MISMATCH))
}

/// A slot can never deliver a change from a time at which its publication did not exist, as during
/// `pg_restore --clean`. Without the slot, the next session finds the position lost.
async fn explain_stream_failure(context: &mut Context, failure: Failure) -> Error {
    // The next session does without it.
    if failure.to_string().contains(&Inserts::name(&context.config.settings)) {
        return Error::Retriable(failure.to_string());
    }

    let names_publication = failure.to_string().contains(&publication_name(&context.config.settings));
    if !names_publication || !["42704", "55000"].contains(&failure.state()) {
        return failure.into();
    }

    let cause =
        format!("the log position is lost, because the slot is older than its publication ({failure})");
    if !matches!(context.config.snapshot_mode, SnapshotMode::WhenNeeded | SnapshotMode::Always) {
        return Error::Fatal(format!(
            "{cause}. For a new slot and snapshot, set snapshot.mode=when_needed, or reset the connector's offsets"
        ));
    }

    // PostgreSQL 18 only warns, and streams on.
    Slot::remove(context, failure.state() == "55000")
        .await
        .map_or_else(Error::from, |()| Error::Retriable(cause))
}

/// Fails if the server cannot stream, or not yet.
async fn find_usable_slot(context: &mut Context, is_resumed: bool) -> Result<Option<Slot>> {
    let server = &context.server;
    server.check_version()?;

    let slot = Slot::find(&mut context.connection, &context.config.settings).await?;
    let needs_primary =
        server.version < 16 || slot.as_ref().map_or(is_resumed, |slot| slot.synced == Some(true));
    if server.is_standby && needs_primary {
        return Err(Error::Retriable(
            "the server is a standby, and cannot stream the slot until it is promoted".into(),
        ));
    }

    let mut problems = server.check_settings(slot.is_some());
    problems.extend(slot.as_ref().and_then(|slot| slot.check(&context.config.settings).err()));
    if slot.is_some() {
        check_owner(context, is_resumed).await?;
    }
    if !problems.is_empty() {
        return Err(problems.into());
    }

    // No offset depends on the connector's own slot, and a snapshot of everything follows.
    let starts_over = !is_resumed && context.config.snapshot_mode != SnapshotMode::NoData;
    let is_suspect = slot.as_ref().is_some_and(|slot| slot.may_precede_publication);
    if starts_over && is_suspect && Ownership::read(context).await?.is_own() {
        Slot::remove(context, false).await?;
        return Ok(None);
    }
    Ok(slot)
}

/// Without a recorded owner, a new connector at least must not queue for a slot that is in use.
async fn check_owner(context: &mut Context, is_resumed: bool) -> Result<()> {
    let ownership = Ownership::read(context).await?;
    ownership.check()?;
    if is_resumed || ownership.is_own() {
        return Ok(());
    }

    // The server takes a moment to notice that this task has closed its last stream.
    for _ in 0..20 {
        if Slot::find(&mut context.connection, &context.config.settings)
            .await?
            .is_none_or(|slot| !slot.active)
        {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    Err(Problem::error(SLOT.name, owner::IN_USE).into())
}

/// The connector confirms only stored offsets, so somebody else has moved the slot or created it anew.
fn refuse_advanced_slot(context: &Context, stored: Lsn, confirmed: Lsn) -> Option<String> {
    let settings = &context.config.settings;
    let cause = format!("the replication slot {} has advanced to {confirmed}", settings.text(&SLOT));

    if !trusts_slot(&context.config) {
        return Some(format!("{cause} ({}=trust_slot would skip the changes in between)", MISMATCH.name));
    }

    let problem = format!("{cause}, so the task has skipped the WAL from {stored} on");
    context.remarks.record_incident(
        "advanced slot",
        problem,
        "Nothing is missing if pg_upgrade has kept the slot. Otherwise check the copies with `klamm connect verify`.",
    );
    None
}

impl PostgresSession {
    /// Handles what has arrived, and returns its size.
    async fn drain(&mut self, limits: Limits) -> Result<usize> {
        let mut size = 0;

        while self.changes.events.len() < limits.rows && size < limits.bytes {
            let position = self.changes.tracker.offset.position;
            let in_stream = |error: Error| error.during(format!("the stream after LSN {position}"));

            let (lsn, bytes) = match self.stream.take() {
                Err(failure) => {
                    return Err(in_stream(explain_stream_failure(&mut self.context, failure).await));
                }
                Ok(None) => break,
                Ok(Some(Delivery::Data(lsn, bytes))) => (lsn, bytes),
                Ok(Some(Delivery::KeepAlive(lsn))) => {
                    self.changes.tracker.pass(lsn);
                    size += 1;
                    continue;
                }
            };
            size += bytes.len();

            // Relations and types have no LSN of their own.
            let place = if lsn == Lsn::default() { position } else { lsn };
            let outcome = self.changes.apply(&self.context, lsn, &bytes, &mut self.tables);
            let relation =
                outcome.map_err(|error| error.during(format!("cannot read the message at LSN {place}")))?;

            if let Some(relation) = relation {
                let name = relation.table_name();
                if self.tables.announce(&mut self.context, relation).await.map_err(in_stream)? {
                    self.changes.events.push(Event::Redefined(name));
                }
            }
        }
        Ok(size)
    }

    /// Each status update asks for an answer. A busy server reads them after half of its `wal_sender_timeout`.
    fn check_silence(&self) -> Result<()> {
        let limit = match self.context.server.sender_timeout_ms {
            0 => Duration::from_secs(3600),
            timeout => Duration::from_millis(timeout.max(60_000)),
        };

        if self.last_heard.elapsed() > limit {
            return Err(Error::Retriable(format!(
                "PostgreSQL has sent no keep-alive for {} s",
                limit.as_secs()
            )));
        }
        Ok(())
    }
}

#[async_trait]
impl Session for PostgresSession {
    async fn read(&mut self, limits: Limits, wait: Duration) -> Result<Vec<Event>> {
        self.tables.inserts.check_stream()?;
        let deadline = Instant::now() + wait;

        while self.drain(limits).await? == 0 {
            let Ok(filled) = tokio::time::timeout_at(deadline, self.stream.fill()).await else {
                self.check_silence()?;
                break;
            };
            filled?;
            self.last_heard = Instant::now();
        }

        let requests = std::mem::take(&mut self.changes.requests);
        generated::fill(&mut self.context, &mut self.tables, requests, &mut self.changes.events).await?;

        if self.has_passed_chunk()
            && let Some((oid, table)) = self.snapshots.successor.take()
        {
            self.changes.events.push(Event::Redefined(table.name.clone()));
            self.tables.claim(&self.context, &table.name, oid)?;
        }

        self.tables.pass(self.changes.tracker.offset.position);
        let renewed = self.tables.renew_due(self.changes.tracker.offset.position);
        self.changes.events.extend(renewed.into_iter().map(Event::Redefined));
        Ok(std::mem::take(&mut self.changes.events))
    }

    fn offset(&self) -> Position {
        self.changes.tracker.offset.to_position()
    }

    fn state(&mut self) -> Option<Arc<str>> {
        Some(self.tables.state())
    }

    /// An offset from before a lost position says nothing about this server's WAL.
    fn confirm(&mut self, offset: &Position) {
        let own = &self.changes.tracker.offset;

        if let Ok(stored) = Offset::parse(offset)
            && stored.history == own.history
            && stored.position <= own.position
        {
            self.stream.confirm(stored.position);
        }
    }

    async fn tables(&mut self) -> Result<Vec<ListedTable>> {
        self.tables.inserts.check_stream()?;
        self.snapshots.threads.review();
        self.tables.list(&mut self.context, self.changes.tracker.offset.position).await
    }

    async fn read_chunk(
        &mut self,
        table: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        self.snapshots.read(&mut self.context, &mut self.tables, table, range, limits).await
    }

    async fn read_small_tables(&mut self, tables: &[TableName], limits: Limits) -> Result<Vec<Chunk>> {
        self.snapshots.read_small(&mut self.context, &mut self.tables, tables, limits).await
    }

    fn has_passed_chunk(&self) -> bool {
        self.changes.tracker.offset.position >= self.snapshots.mark
    }

    fn snapshot_source(&self, table: &TableName, time_us: i64) -> Struct {
        let at = Provenance {
            lsn: self.changes.tracker.offset.position,
            last_commit: self.changes.at.last_commit,
            xid: Some(self.snapshots.view.xmax as u32),
            micros: time_us,
            origin: None,
        };
        self.changes.records.source(table, &at)
    }
}
