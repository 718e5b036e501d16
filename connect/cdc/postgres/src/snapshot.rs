//! The chunks of a snapshot. Each is read in a transaction of its own:
//!
//! 1. It takes the lock of a `SELECT` before its view, because a table that is rewritten later looks empty in it.
//! 2. The view must see all that the stream has passed. This session knows its own transactions. One that an earlier
//!    session passed, or that wrote before the table was published, holds a lock on the table until it is visible.
//! 3. All that the view sees has committed before the end of the WAL. That is the mark which the stream must reach.

mod ranges;

pub use ranges::hash_range;

use crate::{
    catalog::{self, Definition, TableSummary},
    client::{ANSWER_TIMEOUT, Failure, identifier, literal, qualified},
    layout::Layout,
    lsn::Lsn,
    probe,
    server::{Context, Server},
    settings::QUERY_TIMEOUT,
    tables::Tables,
    types,
    visibility::View,
};
use klamm_cdc::{Chunk, ChunkRange, ChunkRead, Limits, Table, TableName};
use klamm_connect_api::{Error, Notice, Result};
use std::{collections::HashMap, sync::Arc, time::Duration};

/// The size of a table's rows is unknown until its first chunk.
const FIRST_ROWS: usize = 256;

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
    /// Its rows are not sent, so their view need not agree with a stream.
    lacks_stream: bool,
}

struct Query {
    layout: Layout,
    limit: usize,
    /// Begins each cursor, and changes with the order of the key.
    order: String,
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
    pub fn without_stream() -> Self {
        Self { lacks_stream: true, ..Self::default() }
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
            if !self.lacks_stream && tables.is_joining(table.oid) {
                return Ok(behind("the stream has not reached the publication of its updates"));
            }
            if !self.lacks_stream && !tables.holds(name, table.oid) {
                self.mark_successor(context, tables, &table, identity).await?;
                return Ok(behind("the stream has not passed the former table of that name"));
            }
            self.successor = None;

            let query = match self.unfinished.take() {
                Some(query) => query,
                None => {
                    let filter = self.begin(context, tables, &table, identity).await?;
                    self.start_query(context, tables, &table, &filter, range, limits).await?
                }
            };
            self.fetch(context, tables, query, range, limits).await.map(ChunkRead::Rows)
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
        if !self.lacks_stream && !self.writers.contains_key(&identity) {
            self.writers.insert(identity.clone(), find_writers(context, table).await?);
        }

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
        let writers = self.writers.entry(identity).or_default();
        writers.retain(|xid| !self.view.has_ended(*xid));

        if let Some(xid) = writers.first().or(tables.unseen.first()) {
            let remedy = "Find it by backend_xid in pg_stat_activity, or in pg_prepared_xacts, and end it.";
            return Err(Obstacle::Passing(waiting(
                &name,
                &format!("transaction {xid} has not ended"),
                remedy,
            )));
        }
        Ok(row.get(1)?)
    }

    async fn start_query(
        &self,
        context: &mut Context,
        tables: &mut Tables,
        table: &TableSummary,
        filter: &str,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<Query, Obstacle> {
        let name = table.table_name();
        let (layout, definition) = tables.describe(context, table).await?;

        let cells = layout.relation.columns.iter().enumerate();
        let mut cells: Vec<_> = cells
            .map(
                |(cell, column)| {
                    if layout.uses_cell(cell) { identifier(&column.name) } else { "NULL".to_owned() }
                },
            )
            .collect();
        cells.extend(layout.generators.iter().map(|generator| identifier(&generator.column.name)));
        let select = format!("SELECT {} FROM {} WHERE ({filter})", cells.join(", "), source(table));

        if *range == ChunkRange::Whole {
            let is_outbox = context.config.is_routed(&name).map_err(Error::from)?;
            let order = if is_outbox { insertion_order(context, table).await? } else { String::new() };
            context.connection.send(&(select + &order)).await?;
            return Ok(Query { layout, limit: usize::MAX, order: String::new() });
        }

        let key = KeyOrder::of(&layout, &definition).ok_or_else(|| Obstacle::Passing(changed(&name)))?;
        let condition = match range {
            ChunkRange::At(cursor) => key.compare("=", cursor).or(Some("false".to_owned())),
            ChunkRange::After(Some(cursor)) => {
                cursor.strip_prefix(&key.order).and_then(|last| key.compare(">", last))
            }
            _ => None,
        };
        let fitting = self.row_bytes.get(&table.oid).map_or(FIRST_ROWS, |bytes| limits.bytes / bytes);
        let limit = fitting.min(limits.rows).max(1);

        let sql = format!(
            "{}{select} AND {} ORDER BY {} LIMIT {limit} + 1",
            key.preparation(),
            condition.as_deref().unwrap_or("true"),
            key.columns.join(", "),
        );
        context.connection.send(&sql).await?;
        Ok(Query { layout, limit, order: key.order })
    }

    async fn fetch(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        mut query: Query,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<Chunk, Obstacle> {
        let timeout = context.config.settings.millis(&QUERY_TIMEOUT);
        context.connection.patience = if timeout.is_zero() { Duration::MAX } else { timeout };

        let oid = query.layout.relation.oid;
        let is_whole = *range == ChunkRange::Whole;
        let layout = tables.share(&mut query.layout);
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        let mut is_full = false;
        let mut has_more = false;

        while let Some(row) = context.connection.next_row().await? {
            // The next chunk reads the surplus again: one row, or more if they are larger than expected.
            if is_full {
                has_more = true;
                continue;
            }

            rows.push(layout.row(&row.cells()?)?);
            bytes += row.size();
            last = Some(row);

            is_full = rows.len() >= limits.rows.min(query.limit) || bytes >= limits.bytes;
            if is_full && is_whole {
                has_more = true;
                break;
            }
        }
        context.connection.patience = ANSWER_TIMEOUT;

        let mut cursor = None;
        if let Some(last) = last.filter(|_| !is_whole) {
            cursor = Some(query.order.clone() + &layout.cursor(&last.cells()?));
            self.row_bytes.insert(oid, bytes.div_ceil(rows.len()));
        }

        let table = layout.table.clone();
        if is_whole && has_more {
            self.unfinished = Some(query);
        } else {
            self.finish(context).await?;
            if is_whole {
                tables.note_whole_read(oid, self.view.clone());
            }
        }
        Ok(Chunk {
            key: table.key.clone(),
            table,
            rows,
            cursor,
            is_last: !has_more,
            time_us: self.view.micros,
        })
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

async fn find_writers(context: &mut Context, table: &TableSummary) -> Result<Vec<u32>, Failure> {
    let sql = format!(
        "WITH held AS (SELECT * FROM pg_locks WHERE granted)
         SELECT transactionid FROM held WHERE locktype = 'transactionid' AND virtualtransaction IN (
            SELECT virtualtransaction FROM held JOIN pg_database d ON d.oid = database AND datname = current_database()
            WHERE mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
                AND relation IN (SELECT {0}::oid UNION SELECT relid::oid FROM pg_partition_tree({0}::oid)))",
        table.oid
    );
    context.connection.query(&sql).await?.iter().map(|row| row.get(0)).collect()
}

/// If a record ends with its page, the next one begins behind a page header, which the stream does not reach.
fn end_of_last_record(next: Lsn, server: &Server) -> Lsn {
    let header = if next.0 % server.segment_bytes < server.page_bytes { 40 } else { 24 };
    let in_page = next.0 % server.page_bytes;

    if in_page <= header { Lsn(next.0 - in_page) } else { next }
}
