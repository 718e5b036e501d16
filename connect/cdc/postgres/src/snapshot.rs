//! The chunks of a snapshot. Each is read in a transaction of its own:
//!
//! 1. It takes the lock of a `SELECT` before its view, because a table that is rewritten later looks empty in it.
//! 2. The view must see all that the stream has passed. This session knows its own transactions. One that an earlier
//!    session passed, or that wrote before the table was published, holds a lock on the table until it is visible.
//! 3. All that the view sees has committed before the end of the WAL. That is the mark which the stream must reach.
//!
//! Further [threads](Threads) import the view, so all of that holds for their rows too.

mod ranges;
mod rows;
mod small;

pub use ranges::hash_range;

use crate::{
    catalog::{self, Definition, TableSummary},
    client::{ANSWER_TIMEOUT, Connection, Endpoint, Failure, identifier, literal, qualified},
    layout::Layout,
    lsn::Lsn,
    pgoutput::RelationColumn,
    probe,
    server::{Context, Server},
    settings::QUERY_TIMEOUT,
    tables::Tables,
    types,
    visibility::View,
};
use klamm_cdc::{Chunk, ChunkRange, ChunkRead, Config, Limits, Parts, Table, TableName, Threads};
use klamm_connect_api::{Error, Notice, Remarks, Result};
use rows::{Assignment, Query};
use std::{collections::HashMap, sync::Arc, time::Duration};

/// For a transaction that must not queue for a lock.
const BRIEF_LOCKS: &str = "SET LOCAL lock_timeout = 10";

#[derive(Default)]
pub struct Snapshots {
    /// The view and the mark of the last chunk.
    pub view: View,
    pub mark: Lsn,
    /// The [`View::ended`] for which that mark holds.
    marked: Option<u64>,
    /// By the identity of a table: the transactions that held a write lock before its first chunk.
    writers: HashMap<String, Vec<u32>>,
    row_bytes: HashMap<u32, usize>,
    /// The query over a table without a key, while it has more rows.
    unfinished: Option<Query>,
    /// A table with its OID that has taken the name of another. It claims the name when the stream reaches the mark.
    pub successor: Option<(u32, Arc<Table>)>,
    pub threads: Threads<Connection>,
    /// `None` if there is no stream. The rows are then not sent, so their view need not agree with one.
    endpoint: Option<Arc<Endpoint>>,
}

enum Obstacle {
    Passing(Notice),
    Failure(Failure),
    Error(Error),
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Self::Failure(failure)
    }
}

impl From<Error> for Obstacle {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

fn waiting(name: &TableName, cause: &str, remedy: &str) -> Notice {
    Notice { problem: format!("the snapshot of {name} waits: {cause}"), remedy: remedy.to_owned() }
}

fn changed(name: &TableName) -> Notice {
    waiting(
        name,
        "the table or its key is gone",
        "Check that the table and all columns of its key are published.",
    )
}

impl Snapshots {
    pub fn new(endpoint: Endpoint, config: &Config, remarks: &Remarks) -> Self {
        Self { threads: Threads::new(config, remarks), endpoint: Some(endpoint.into()), ..Self::default() }
    }

    pub fn without_stream() -> Self {
        Self::default()
    }

    fn has_stream(&self) -> bool {
        self.endpoint.is_some()
    }

    pub async fn read(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        name: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        let Some((table, identity)) = tables.listed.get(name).cloned() else {
            return Ok(ChunkRead::Later(changed(name)));
        };

        let behind =
            |cause| ChunkRead::Later(waiting(name, cause, "It continues when the connector has caught up."));

        let attempt = async {
            if self.has_stream() && tables.is_joining(table.oid) {
                return Ok(behind("the stream has not reached the publication of its updates"));
            }
            if self.has_stream() && !tables.holds(name, table.oid) {
                self.mark_successor(context, tables, &table, identity).await?;
                return Ok(behind("the stream has not passed the former table of that name"));
            }
            self.successor = None;

            let (query, parts) = match self.unfinished.take() {
                Some(query) => (Query { limits, ..query }, Parts::default()),
                None => {
                    let filter = self.begin(context, tables, &table, identity).await?;
                    self.start_query(context, tables, &table, &filter, range, limits).await?
                }
            };
            self.fetch(context, tables, query, parts).await.map(ChunkRead::Rows)
        };

        let notice = match attempt.await {
            Ok(read) => return Ok(read),
            Err(Obstacle::Passing(notice)) => notice,
            Err(Obstacle::Error(error)) => return Err(error),
            Err(Obstacle::Failure(failure)) => match failure.state() {
                "55P03" => {
                    waiting(name, "the table is locked", "End the session that holds the lock: see pg_locks.")
                }
                "42P01" | "3F000" => changed(name),
                "42501" => {
                    let sql = probe::missing_grants(&context.server.user, &[&table]).unwrap_or_default();
                    waiting(name, &failure.to_string(), &format!("Let the user read all rows. {sql}"))
                }
                _ => return Err(failure.into()),
            },
        };

        context.connection.patience = ANSWER_TIMEOUT;
        context.connection.query("ROLLBACK").await?;
        Ok(ChunkRead::Blocked(notice))
    }

    /// The transaction proves that the table has the name before the mark, and that the user may lock it for reading.
    async fn mark_successor(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        table: &TableSummary,
        identity: String,
    ) -> Result<(), Obstacle> {
        if self.successor.is_none() {
            self.begin(context, tables, table, identity).await?;
            let (layout, _) = tables.describe(context, table).await?;

            self.finish(context).await?;
            self.successor = Some((table.oid, layout.table));
        }
        Ok(())
    }

    /// Opens the transaction, and returns the publication's row filter.
    async fn begin(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        table: &TableSummary,
        identity: String,
    ) -> Result<String, Obstacle> {
        let name = table.table_name();
        self.find_writers(context, &[(table.clone(), identity.clone())]).await?;

        let sql = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; LOCK TABLE {} IN ACCESS SHARE MODE;
             SELECT {}::regclass::oid, {}",
            source(table),
            literal(&qualified(&name)),
            catalog::row_filter(context, table.oid),
        );
        let row = context.connection.query_one(&sql).await?;
        if row.get::<u32>(0)? != table.oid {
            return Err(Obstacle::Passing(changed(&name)));
        }

        self.view = tables.take_view(context).await?;
        if let Some(xid) = self.unended_writer(tables, &identity) {
            let remedy = "Find it by backend_xid in pg_stat_activity, or in pg_prepared_xacts, and end it.";
            return Err(Obstacle::Passing(waiting(
                &name,
                &format!("transaction {xid} has not ended"),
                remedy,
            )));
        }
        Ok(row.get(1)?)
    }

    /// Asks once for each identity, before its first view.
    async fn find_writers(
        &mut self,
        context: &mut Context,
        group: &[(TableSummary, String)],
    ) -> Result<(), Failure> {
        let new = group.iter().filter(|(_, identity)| !self.writers.contains_key(identity));
        let new: HashMap<_, _> = new.map(|(table, identity)| (table.oid, identity)).collect();
        if new.is_empty() || !self.has_stream() {
            return Ok(());
        }

        let found = list_writers(context, &Vec::from_iter(new.keys().copied())).await?;
        for (oid, identity) in new {
            let own = found.iter().filter(|(table, _)| *table == oid).map(|(_, xid)| *xid);
            self.writers.insert(identity.clone(), own.collect());
        }
        Ok(())
    }

    /// Returns a transaction that the view must see, and does not.
    fn unended_writer(&mut self, tables: &Tables, identity: &str) -> Option<u32> {
        let writers = self.writers.entry(identity.to_owned()).or_default();
        writers.retain(|xid| !self.view.has_ended(*xid));
        writers.first().or(tables.unseen.first()).copied()
    }

    async fn start_query(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        table: &TableSummary,
        filter: &str,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<(Query, Parts<Connection>), Obstacle> {
        let name = table.table_name();
        let (layout, definition) = tables.describe(context, table).await?;
        let select = select_all(&layout, table, filter);
        let time_us = self.view.micros;

        if *range == ChunkRange::Whole {
            let is_outbox = context.config.is_routed(&name).map_err(Error::from)?;
            let order = if is_outbox { insertion_order(context, table).await? } else { String::new() };
            context.connection.send(&(select + &order)).await?;
            return Ok((
                Query { layout: tables.share(layout), limits, order: None, time_us },
                Parts::default(),
            ));
        }

        let key = KeyOrder::of(&layout, &definition).ok_or_else(|| Obstacle::Passing(changed(&name)))?;
        let condition = match range {
            ChunkRange::At(cursor) => key.compare("=", cursor).or(Some("false".to_owned())),
            ChunkRange::After(Some(cursor)) => {
                cursor.strip_prefix(&key.order).and_then(|last| key.compare(">", last))
            }
            _ => None,
        };
        let select = format!(
            "{select} AND {} ORDER BY {}",
            condition.as_deref().unwrap_or("true"),
            key.columns.join(", ")
        );

        let has_cursor = matches!(range, ChunkRange::After(Some(_)));
        let (count, limits) =
            self.threads.divide(limits, self.row_bytes.get(&table.oid).copied(), has_cursor);
        let preparation = key.preparation();
        let query = Query { layout: tables.share(layout), limits, order: Some(key.order), time_us };

        let mut parts = Parts::default();
        if let Some(endpoint) = self.endpoint.clone().filter(|_| count > 1) {
            let assignment = Assignment {
                endpoint,
                view: context.connection.query_one("SELECT pg_export_snapshot()").await?.get(0)?,
                preparation: format!("LOCK TABLE {} IN ACCESS SHARE MODE; {preparation}", source(table)),
                select: select.clone(),
                query: query.clone(),
                patience: rows_patience(context),
            };
            parts =
                self.threads.start(count, limits.rows, |idle, slice| assignment.clone().read(idle, slice));
        }

        if !preparation.is_empty() {
            context.connection.query(&preparation).await?;
        }
        context.connection.send(&format!("{select} LIMIT {}", limits.rows + 1)).await?;
        Ok((query, parts))
    }

    async fn fetch(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        mut query: Query,
        parts: Parts<Connection>,
    ) -> Result<Chunk, Obstacle> {
        let oid = query.layout.relation.oid;
        let is_whole = query.order.is_none();

        context.connection.patience = rows_patience(context);
        let connection = &mut context.connection;
        let mut chunk =
            if is_whole { query.take(connection).await? } else { query.take_and_end(connection).await? };
        connection.patience = ANSWER_TIMEOUT;
        tables.keep_relaxed(&query.layout);

        if is_whole && !chunk.is_last {
            self.unfinished = Some(query);
            return Ok(chunk);
        }

        connection.skip_rest().await?;
        self.threads.extend(&mut chunk, parts).await;
        self.finish(context).await?;

        if is_whole {
            tables.note_whole_read(oid, self.view.clone());
        } else if !chunk.rows.is_empty() {
            self.row_bytes.insert(oid, chunk.bytes.div_ceil(chunk.rows.len()));
        }
        Ok(chunk)
    }

    /// Ends the transaction and sets the mark. If no transaction has ended since the last mark, that one still holds.
    async fn finish(&mut self, context: &mut Context) -> Result<(), Failure> {
        let mut sql = "COMMIT";

        if self.view.is_standby || self.marked != Some(self.view.ended()) {
            self.mark = end_of_last_record(self.view.inserted, &context.server);

            // The stream has only flushed WAL, and an idle server flushes nothing until something commits.
            let needs_commit = self.mark > self.view.flushed && !self.view.is_standby;
            if needs_commit {
                sql = "COMMIT; SELECT pg_current_xact_id()";
            }
            self.marked = Some(self.view.ended() + u64::from(needs_commit));
        }
        context.connection.query(sql).await.map(drop)
    }
}

/// The key by which a table is read.
#[derive(Default)]
struct KeyOrder {
    columns: Vec<String>,
    order: String,
    /// Those of its types that come from extensions.
    schemas: Vec<String>,
}

impl KeyOrder {
    fn of(layout: &Layout, definition: &Definition) -> Option<Self> {
        let mut key = Self::default();

        for cell in layout.key_cells() {
            let mut published =
                definition.attributes.iter().enumerate().filter(|(_, found)| found.is_published);
            let (number, column) = published.nth(cell).filter(|(_, found)| found.is_required)?;
            let (base, _) = types::base_type(&definition.types, column.type_oid, column.modifier)?;

            // A domain over an enum has no operators of its own.
            let cast = base
                .labels
                .as_ref()
                .map(|_| format!("::{}.{}", identifier(&base.schema), identifier(&base.name)));
            key.columns.push(identifier(&column.name) + &cast.unwrap_or_default());
            key.order += &format!("{number}:{}:{}:{} ", column.type_oid, column.modifier, column.collation);
            key.schemas
                .extend((base.is_base && base.schema != "pg_catalog").then(|| identifier(&base.schema)));
        }
        (!key.columns.is_empty()).then_some(key)
    }

    /// Without its own operators in the search path, `citext` would be sorted as itself but compared as text.
    fn preparation(&self) -> String {
        if self.schemas.is_empty() {
            return String::new();
        }
        format!("SET LOCAL search_path = {}, \"$user\", public; ", self.schemas.join(", "))
    }

    fn compare(&self, operator: &str, cursor: &str) -> Option<String> {
        let values: Vec<String> = serde_json::from_str(cursor).ok()?;
        let values: Vec<_> = values.iter().map(|value| literal(value)).collect();

        (values.len() == self.columns.len())
            .then(|| format!("({}) {operator} ({})", self.columns.join(", "), values.join(", ")))
    }
}

/// The longest silence while rows arrive.
fn rows_patience(context: &Context) -> Duration {
    let timeout = context.config.settings.millis(&QUERY_TIMEOUT);
    if timeout.is_zero() { Duration::MAX } else { timeout }
}

fn select_all(layout: &Layout, table: &TableSummary, filter: &str) -> String {
    let cell = |(cell, column): (usize, &RelationColumn)| {
        if layout.uses_cell(cell) { identifier(&column.name) } else { "NULL".to_owned() }
    };
    let mut cells = Vec::from_iter(layout.relation.columns.iter().enumerate().map(cell));
    cells.extend(layout.generators.iter().map(|generator| identifier(&generator.column.name)));

    format!("SELECT {} FROM {} WHERE ({filter})", cells.join(", "), source(table))
}

/// A table that inherits from another is captured under its own name.
fn source(table: &TableSummary) -> String {
    format!("{}{}", if table.is_partitioned { "" } else { "ONLY " }, qualified(&table.table_name()))
}

/// A column with a sequence has recorded the order. Without one, rows lie in the order of their inserts, until the
/// table reuses the space of old ones. Then only the ids of their transactions tell.
async fn insertion_order(context: &mut Context, table: &TableSummary) -> Result<String, Failure> {
    let sql = format!(
        "SELECT ' ORDER BY ' || coalesce(
            (SELECT quote_ident(attname)
             FROM pg_depend JOIN pg_class s ON s.oid = objid AND s.relkind = 'S'
                JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
             WHERE classid = 'pg_class'::regclass AND refclassid = classid AND refobjid = {0} ORDER BY attnum LIMIT 1
            ) || ', ',
            CASE WHEN {1} OR pg_stat_get_tuples_deleted({0}) + pg_stat_get_tuples_updated({0}) > 0
                THEN 'age(xmin) DESC, cmin::text::int8, ' END,
            '') || 'ctid'",
        table.oid, table.is_partitioned
    );
    context.connection.query_one(&sql).await?.get(0)
}

/// Returns each table with a transaction that holds a write lock on it, or on one of its partitions.
async fn list_writers(context: &mut Context, oids: &[u32]) -> Result<Vec<(u32, u32)>, Failure> {
    let sql = format!(
        "WITH held AS (SELECT * FROM pg_locks WHERE granted), part AS (
            SELECT id, relation FROM unnest(ARRAY{oids:?}::oid[]) id,
                LATERAL (SELECT id UNION SELECT relid::oid FROM pg_partition_tree(id)) tree (relation)
         )
         SELECT DISTINCT id, writer.transactionid::text
         FROM part JOIN held USING (relation) JOIN held writer USING (virtualtransaction)
         WHERE writer.locktype = 'transactionid' AND held.mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
            AND held.database = (SELECT oid FROM pg_database WHERE datname = current_database())"
    );
    context.connection.query(&sql).await?.iter().map(|row| Ok((row.get(0)?, row.get(1)?))).collect()
}

/// If a record ends with its page, the next one begins behind a page header, which the stream does not reach.
fn end_of_last_record(next: Lsn, server: &Server) -> Lsn {
    let header = if next.0 % server.segment_bytes < server.page_bytes { 40 } else { 24 };
    let in_page = next.0 % server.page_bytes;

    if in_page <= header { Lsn(next.0 - in_page) } else { next }
}
