//! The replication slot, and the proof that it can continue at an offset.
//!
//! The server never refuses a start position: it silently begins at the slot's if that is later, and skips whatever
//! its own WAL has before it. So each condition is checked here.

use crate::{
    client::{
        ANSWER_TIMEOUT, Connection, Failure, Purpose, identifier, literal, qualified, replication::WalStream,
    },
    connect,
    lsn::Lsn,
    offset::{History, Offset},
    publication::Inserts,
    server::Context,
    settings::{self, FAILOVER, SLOT, STATUS_INTERVAL},
};
use klamm_cdc::{Config, LogHealth, Monitor, TableName};
use klamm_connect_api::{Error, Notice, Position, Result, async_trait};
use klamm_connect_core::{Problem, Settings};
use serde::Deserialize;
use std::{sync::Arc, time::Duration};

/// The end of the WAL that the server can decode.
pub const WAL_END: &str =
    "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END";

/// A row of `pg_replication_slots`. Older versions lack some columns.
#[derive(Debug, Deserialize)]
pub struct Slot {
    slot_name: String,
    pub active: bool,
    plugin: Option<String>,
    is_in_this_database: Option<bool>,
    has_publication: bool,
    /// Its changes may be older than the publication, and then the server cannot decode them.
    pub may_precede_publication: bool,
    restart_lsn: Option<Lsn>,
    pub confirmed_flush_lsn: Option<Lsn>,
    wal_status: Option<String>,
    safe_wal_size: Option<i64>,
    conflicting: Option<bool>,
    invalidation_reason: Option<String>,
    failover: Option<bool>,
    pub synced: Option<bool>,
    wal_end: Lsn,
}

impl Slot {
    pub async fn find(connection: &mut Connection, settings: &Settings) -> Result<Option<Self>, Failure> {
        let sql = format!(
            "SELECT *, database = current_database() AS is_in_this_database, {WAL_END} AS wal_end,
                EXISTS (SELECT FROM pg_publication WHERE pubname = {0}) AS has_publication,
                EXISTS (SELECT FROM pg_publication p WHERE pubname = {0} AND age(p.xmin) <= age(catalog_xmin))
                    AS may_precede_publication
             FROM pg_replication_slots WHERE slot_name = {1}",
            literal(&settings::publication_name(settings)),
            literal(settings.text(&SLOT))
        );
        Ok(connection.select(&sql).await?.pop())
    }

    pub fn check(&self, settings: &Settings) -> Result<(), Problem> {
        let name = &self.slot_name;

        match self.plugin.as_deref().filter(|_| self.is_in_this_database == Some(true)) {
            Some("pgoutput") if self.has_publication => Ok(()),
            // The server decodes each change with the catalog of its time.
            Some("pgoutput") => {
                let message = format!(
                    "{} does not exist, and the slot {name} cannot use a publication that is newer than its changes. \
                     Name the slot's publication, or give up those changes: SELECT pg_drop_replication_slot({});",
                    settings::publication_name(settings),
                    literal(name),
                );
                Err(Problem::error(settings::PUBLICATION.name, message))
            }
            Some(plugin) => {
                Err(Problem::feature_needs_java(SLOT.name, &format!("a slot with the plugin {plugin}")))
            }
            None => Err(Problem::error(
                SLOT.name,
                format!("{name} is not a slot of this database. Choose another name."),
            )),
        }
    }

    /// `is_streaming` says that this session's stream still holds the slot. The server takes a moment to release it.
    pub async fn remove(context: &mut Context, is_streaming: bool) -> Result<(), Failure> {
        let name = literal(context.config.settings.text(&SLOT));
        if is_streaming {
            let sql = format!(
                "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = {name}"
            );
            context.connection.query(&sql).await?;
        }

        let mut attempts = 0..20;
        loop {
            match context.connection.query(&format!("SELECT pg_drop_replication_slot({name})")).await {
                Err(failure) if failure.state() == "55006" && attempts.next().is_some() => {}
                outcome => return outcome.map(drop),
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    pub fn invalidation(&self) -> Option<String> {
        let is_invalid = self.wal_status.as_deref() == Some("lost") || self.conflicting == Some(true);
        let reason =
            self.invalidation_reason.as_deref().or(is_invalid.then_some("its WAL or rows were removed"))?;

        Some(format!("the server has invalidated the replication slot {} ({reason})", self.slot_name))
    }
}

/// Returns the server's history, and why it does not contain `offset` if that is so.
pub async fn identify(
    replication: &mut Connection,
    offset: Option<&Offset>,
    is_standby: bool,
) -> Result<(History, Option<String>)> {
    let row = replication.query_one("IDENTIFY_SYSTEM").await?;
    let system_id: String = row.get(0)?;
    let timeline: u64 = row.get(1)?;
    let end: Lsn = row.get(2)?;

    let history = History { system_id: Some(system_id.clone()), timeline: Some(timeline) };
    let Some(offset) = offset else { return Ok((history, None)) };
    let stored_timeline = offset.history.timeline.unwrap_or(timeline);

    let cause = if let Some(stored) = offset.history.system_id.as_ref().filter(|stored| **stored != system_id)
    {
        Some(format!("this is another server: its system identifier is {system_id}, not {stored}"))
    } else if stored_timeline < timeline {
        let file = replication.query_one(&format!("TIMELINE_HISTORY {timeline}")).await?;
        find_divergence(&file.get::<String>(1)?, stored_timeline, offset.reach())
    } else if stored_timeline > timeline || end < offset.reach() {
        let cause = format!("the server's WAL ends at {end} on timeline {timeline}, before the offset");
        if is_standby {
            return Err(Error::Retriable(format!("{cause}, so the task waits for this standby")));
        }
        Some(cause)
    } else {
        None
    };
    Ok((history, cause))
}

/// Each line of a history file has an earlier timeline, and the LSN at which the server left it.
fn find_divergence(file: &str, timeline: u64, reach: Lsn) -> Option<String> {
    let prefix = format!("{timeline}\t");
    let fork =
        file.lines().find_map(|line| line.strip_prefix(&prefix)?.split('\t').next()?.parse::<Lsn>().ok());

    match fork {
        Some(fork) if fork >= reach => None,
        Some(fork) => Some(format!(
            "the server forked from timeline {timeline} at {fork}, so the topics can have changes that it has lost"
        )),
        None => Some(format!("the server does not descend from timeline {timeline}")),
    }
}

/// Creates the slot unless it exists. The caller has made sure that no offset depends on an invalidated one.
pub async fn prepare(context: &Context, replication: &mut Connection, slot: Option<&Slot>) -> Result<()> {
    const SUBJECT: &str = "slot creation";

    let settings = &context.config.settings;
    let name = identifier(settings.text(&SLOT));
    let needs_failover =
        settings.flag(&FAILOVER) && context.server.version >= 17 && !context.server.is_standby;

    if let Some(slot) = slot {
        if slot.invalidation().is_none() {
            if needs_failover && slot.failover == Some(false) {
                replication.query(&format!("ALTER_REPLICATION_SLOT {name} (FAILOVER true)")).await?;
            }
            return Ok(());
        }
        replication.query(&format!("DROP_REPLICATION_SLOT {name}")).await?;
    }

    let options = if needs_failover { "(SNAPSHOT 'nothing', FAILOVER true)" } else { "NOEXPORT_SNAPSHOT" };
    let command = format!("CREATE_REPLICATION_SLOT {name} LOGICAL pgoutput {options}");
    let explain = async {
        tokio::time::sleep(Duration::from_secs(10)).await;
        context.remarks.notify(
            SUBJECT,
            "the new replication slot waits for transactions that were open when it was requested",
            "End them. They are in pg_stat_activity and pg_prepared_xacts.",
        );
        std::future::pending().await
    };

    replication.patience = Duration::MAX;
    let outcome = tokio::select! {
        outcome = replication.query(&command) => outcome,
        never = explain => never,
    };
    replication.patience = ANSWER_TIMEOUT;

    context.remarks.withdraw(SUBJECT);
    Ok(outcome.map(drop)?)
}

/// Says why the slot will not survive a failover although the settings ask for it.
pub fn failover_gap(context: &Context) -> Option<Notice> {
    let (problem, remedy) = if !context.config.settings.flag(&FAILOVER) {
        return None;
    } else if context.server.version < 17 || context.server.is_standby {
        (
            "a failover slot needs a primary with PostgreSQL 17 or later",
            "Remove slot.failover, or use such a server.",
        )
    } else if !context.server.waits_for_standbys {
        (
            "the connector can get ahead of the standbys, and then cannot continue after a failover",
            "Run: ALTER SYSTEM SET synchronized_standby_slots = 'SLOT_OF_THE_STANDBY'; SELECT pg_reload_conf();",
        )
    } else {
        return None;
    };
    Some(Notice { problem: problem.to_owned(), remedy: remedy.to_owned() })
}

pub async fn stream(
    context: &Context,
    replication: Connection,
    start: Lsn,
    has_inserts: bool,
) -> Result<WalStream, Failure> {
    let settings = &context.config.settings;
    let mut publications = vec![identifier(&settings::publication_name(settings))];
    publications.extend(has_inserts.then(|| identifier(&Inserts::name(settings))));

    let command = format!(
        "START_REPLICATION SLOT {} LOGICAL {start} (proto_version '1', publication_names {}{})",
        identifier(settings.text(&SLOT)),
        literal(&publications.join(",")),
        if context.server.version >= 14 { ", messages 'true'" } else { "" },
    );

    let longest = match context.server.sender_timeout_ms {
        0 => ANSWER_TIMEOUT,
        timeout => Duration::from_millis(timeout) / 4,
    };
    WalStream::start(replication, &command, settings.millis(&STATUS_INTERVAL).min(longest)).await
}

pub struct SlotMonitor {
    pub config: Arc<Config>,
    pub connection: Option<Connection>,
}

#[async_trait]
impl Monitor for SlotMonitor {
    async fn measure(&mut self, stored: &Position) -> Result<LogHealth> {
        let health = self.inspect(Some(Offset::parse(stored)?.position)).await?;
        let name = self.config.settings.text(&SLOT);

        health.ok_or_else(|| Error::Retriable(format!("the replication slot {name} does not exist")))
    }

    async fn measure_idle(&mut self) -> Result<LogHealth> {
        Ok(self.inspect(None).await?.unwrap_or_default())
    }

    async fn execute(&mut self, sql: &str) -> Result<()> {
        let mut connection = self.take_connection().await?;
        connection.query(sql).await?;

        self.connection = Some(connection);
        Ok(())
    }

    async fn is_blocked(&mut self, table: &TableName) -> Result<bool> {
        let mut connection = self.take_connection().await?;
        let sql = format!("BEGIN; LOCK TABLE {} IN ACCESS SHARE MODE NOWAIT; COMMIT", qualified(table));

        match connection.query(&sql).await {
            Err(failure) if failure.state() == "55P03" => return Ok(true),
            answer => answer?,
        };
        self.connection = Some(connection);
        Ok(false)
    }
}

impl SlotMonitor {
    async fn take_connection(&mut self) -> Result<Connection> {
        match self.connection.take() {
            Some(connection) => Ok(connection),
            None => Ok(connect::endpoint(&self.config.settings)?.connect(Purpose::Queries).await?),
        }
    }

    /// Returns `None` if there is no slot.
    async fn inspect(&mut self, stored: Option<Lsn>) -> Result<Option<LogHealth>> {
        let settings = &self.config.settings;
        let name = settings.text(&SLOT);
        let connection = match &mut self.connection {
            Some(connection) => connection,
            none => none.insert(connect::endpoint(settings)?.connect(Purpose::Queries).await?),
        };

        let Some(slot) = Slot::find(connection, settings).await? else { return Ok(None) };
        let retained = slot.restart_lsn.map_or(0, |restart| slot.wal_end.bytes_after(restart));

        // The slot has used half of what the server allows.
        let room = slot.safe_wal_size.filter(|room| *room < retained.cast_signed());
        let warning = room.map(|room| {
            format!(
                "the server will invalidate the replication slot {name} after {} MiB more WAL",
                room.max(0) >> 20
            )
        });
        let remedy =
            "Raise max_slot_wal_keep_size, end long transactions, and remove what slows the connector.";

        Ok(Some(LogHealth {
            lag_bytes: stored.map_or(0, |position| slot.wal_end.bytes_after(position)),
            retained_bytes: Some(retained),
            purge: slot
                .invalidation()
                .or(warning)
                .map(|problem| Notice { problem, remedy: remedy.to_owned() }),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_must_lie_before_the_fork_of_its_timeline() {
        let file = "1\t0/30\tno recovery target specified\n\n13\t0/90\tno recovery target specified\n";

        for (timeline, reach, is_shared) in
            [(1, 0x30, true), (1, 0x31, false), (13, 0x90, true), (3, 1, false)]
        {
            assert_eq!(
                find_divergence(file, timeline, Lsn(reach)).is_none(),
                is_shared,
                "{timeline} {reach}"
            );
        }
    }
}
