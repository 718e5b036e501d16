//! The queries of snapshots. They take no row locks, and hold a table's metadata lock only while they run.
//!
//! Rows are read with the stream's definition. If DDL lies between the stream and the view, the query fails or the
//! stream reports the DDL before it passes the chunk. Either way the chunk is read again.
//!
//! Further [threads](Threads) and small tables are read by single statements after a proven view. Each sees at least as
//! much as that view, and the high mark is read again behind them.

mod ranges;
mod rows;

pub use ranges::hash_range;

use crate::{
    binlog::Coordinates,
    check,
    client::{Connection, quote_name, quote_table},
    definitions::{Layout, lookup::Doubt},
    failure::{Failure, Result, code},
    server::{self, Server},
    stream::Stream,
    view,
};
use klamm_cdc::{Chunk, ChunkRange, ChunkRead, Config, FIRST_ROWS, Limits, Threads};
use klamm_cdc_mysql_schema::TableName;
use klamm_connect_api::{Notice, Remarks};
use rows::Select;
use std::{sync::Arc, time::Duration};

const VIEW_ATTEMPTS: u32 = 6;

#[derive(Default)]
pub struct Snapshots {
    /// The end of the binlog after the last view was opened.
    pub high_mark: Coordinates,
    /// A query whose result is partly read.
    running: Option<Select>,
    /// The average size of a row in the last chunk.
    row_bytes: Option<(TableName, usize)>,
    pub threads: Threads<Connection>,
}

impl Snapshots {
    pub fn new(config: &Config, remarks: &Remarks) -> Self {
        Self { threads: Threads::new(config, remarks), ..Self::default() }
    }

    pub async fn read_chunk(
        &mut self,
        stream: &mut Stream,
        name: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        if let Some(select) = self.running.take() {
            return self
                .fetch_whole(&mut stream.connection, Select { limits, ..select })
                .await
                .map(ChunkRead::Rows);
        }

        let Some(definition) = stream.definitions.table(name).cloned() else {
            return match stream.definitions.doubt(name) {
                Some(Doubt::Unreadable(cause)) => Err(Failure::in_table(name, cause)),
                _ => Ok(wait_for_ddl(name)),
            };
        };
        let layout = stream.definitions.layout(name, &definition)?;
        if *range != ChunkRange::Whole && layout.table.key.is_empty() {
            return Ok(wait_for_ddl(name));
        }

        match self.read_first(stream, name, layout.clone(), range, limits).await {
            Err(failure) if failure.is_outage() && !failure.has_code(&[code::LOCK_TIMEOUT]) => Err(failure),
            Err(failure) => {
                // This ends the transaction, and a result that may be partly read.
                stream.connection = stream.server.connect().await?;
                explain(stream, name, &layout, failure).await
            }
            read => read,
        }
    }

    async fn read_first(
        &mut self,
        stream: &mut Stream,
        name: &TableName,
        layout: Arc<Layout>,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        let Some(visible) = open_view(stream).await? else {
            let problem = format!("the snapshot of table {name} waits for a logged commit to become visible");
            let remedy = "Look for commits that wait for a semisynchronous replica: SHOW PROCESSLIST;";

            // Behind the session's start, the proof can need the stream.
            let position = &stream.position;
            let is_behind = position.passed < position.first_head || position.offset.delivered.is_some();
            return Ok(if is_behind { later(problem, remedy) } else { blocked(problem, remedy) });
        };

        // The metadata lock comes before the high mark, so that all DDL which the query sees lies before that.
        let table = quote_table(name);
        stream.connection.query(&format!("SELECT 1 FROM {table} LIMIT 0")).await?;
        self.high_mark = stream.server.read_head(&mut stream.connection).await?;

        let chunk = match range {
            ChunkRange::After(cursor) => {
                let Stream { server, connection, .. } = stream;
                self.read_after(server, connection, name, layout, cursor.as_deref(), limits).await?
            }
            // Its rows are delivered at once, so the stream cannot report DDL in time.
            ChunkRange::Whole if !is_current(stream, name, &layout).await? => {
                stream.connection.query("COMMIT").await?;
                return Ok(wait_for_ddl(name));
            }
            ChunkRange::Whole => {
                let time_us = server::read_clock(&mut stream.connection).await?;
                // InnoDB keeps no order of the inserts, so the key is all that orders an outbox.
                stream.connection.start_query(&select_ordered(name, &layout)).await?;

                let select = Select { layout, limits, order: None, time_us };
                let chunk = self.fetch_whole(&mut stream.connection, select).await?;
                stream.definitions.note_whole_read(name, &visible);
                stream.views.insert(chunk.table.name.clone(), visible);
                chunk
            }
            ChunkRange::At(_) => unreachable!("row images are complete, so no change has a key move"),
        };
        Ok(ChunkRead::Rows(chunk))
    }

    pub async fn read_after(
        &mut self,
        server: &Arc<Server>,
        connection: &mut Connection,
        name: &TableName,
        layout: Arc<Layout>,
        cursor: Option<&str>,
        limits: Limits,
    ) -> Result<Chunk> {
        let time_us = server::read_clock(connection).await?;
        let row_bytes = self.row_bytes.as_ref().filter(|(table, _)| table == name).map(|(_, bytes)| *bytes);
        let (count, limits) = self.threads.divide(limits, row_bytes, cursor.is_some());
        let columns = &layout.definition.columns;
        let key: Vec<_> = layout.table.key.iter().map(|index| columns[*index].name.as_str()).collect();

        let (order, is_long) = read_order(connection, &quote_table(name), &key).await?;
        let sql = select_all(name, &layout) + &range_clauses(&key, &is_long, &decode_cursor(cursor, &order));
        let select = Select { layout, limits, order: Some(order), time_us };

        let parts = self.threads.start(count, limits.rows, |idle, slice| {
            select.clone().read_part(server.clone(), idle, sql.clone(), slice)
        });
        connection.start_query(&format!("{sql} LIMIT {}", limits.rows + 1)).await?;
        let mut chunk = select.take_and_end(connection).await?;
        // A thread can queue behind DDL that waits for this transaction.
        connection.query("COMMIT").await?;

        if count > 1 {
            self.threads.extend(&mut chunk, parts).await;
            self.high_mark = server.read_head(connection).await?;
        }
        if !chunk.rows.is_empty() {
            self.row_bytes = Some((name.clone(), chunk.bytes.div_ceil(chunk.rows.len())));
        }
        Ok(chunk)
    }

    async fn fetch_whole(&mut self, connection: &mut Connection, select: Select) -> Result<Chunk> {
        let chunk = select.take(connection).await?;

        if chunk.is_last {
            connection.query("COMMIT").await?;
        } else {
            self.running = Some(select);
        }
        Ok(chunk)
    }

    /// Takes one round trip for each table. An obstacle only ends the series: the table's own chunk reports it.
    pub async fn read_small(
        &mut self,
        stream: &mut Stream,
        names: Vec<TableName>,
        mut room: Limits,
    ) -> Result<Vec<Chunk>> {
        let time_us = server::read_clock(&mut stream.connection).await?;
        let mut chunks = Vec::new();

        for name in names {
            let definition = stream.definitions.table(&name).cloned();
            let layout = definition.and_then(|definition| stream.definitions.layout(&name, &definition).ok());
            let Some(layout) = layout.filter(|layout| !layout.table.key.is_empty()) else { break };

            let limits = Limits { rows: room.rows.min(FIRST_ROWS), ..room };
            let sql = format!("{} LIMIT {}", select_ordered(&name, &layout), limits.rows + 1);
            let read = async {
                stream.connection.start_query(&sql).await?;
                Select { layout, limits, order: None, time_us }.take_and_end(&mut stream.connection).await
            };

            match read.await {
                Ok(chunk) if chunk.is_last => {
                    room.spend(&chunk);
                    chunks.push(chunk);
                }
                Ok(_) | Err(Failure::Server { .. }) => break,
                Err(failure) if failure.is_outage() => return Err(failure),
                Err(_) => {
                    // The result is partly read.
                    stream.connection = stream.server.connect().await?;
                    break;
                }
            }
        }

        self.high_mark = stream.server.read_head(&mut stream.connection).await?;
        Ok(chunks)
    }
}

/// A commit usually becomes visible within a millisecond.
async fn open_view(stream: &mut Stream) -> Result<Option<view::Visible>> {
    let delivered = view::Delivered {
        position: &stream.position,
        current: stream.current.as_deref(),
        feed: &stream.feed,
    };

    for attempt in 0..VIEW_ATTEMPTS {
        if let Some(visible) = view::open(&stream.server, &mut stream.connection, &delivered).await? {
            return Ok(Some(visible));
        }
        stream.connection.query("COMMIT").await?;
        tokio::time::sleep(Duration::from_millis(1 << attempt)).await;
    }
    Ok(None)
}

/// True if the stream's definition is the server's. It also corrects a definition after DDL that was not logged.
async fn is_current(stream: &mut Stream, name: &TableName, layout: &Layout) -> Result<bool> {
    let Stream { connection, definitions, position, .. } = stream;
    let origin = position.origin();

    let Some(definition) = definitions.confirm(connection, name, origin).await? else { return Ok(false) };
    let is_same = definitions.layout(name, &definition)?.table == layout.table;
    if !is_same {
        stream.redefine(name);
    }
    Ok(is_same)
}

/// Decides whether a failed query can succeed later.
async fn explain(
    stream: &mut Stream,
    name: &TableName,
    layout: &Layout,
    failure: Failure,
) -> Result<ChunkRead> {
    if failure.has_code(&[code::LOCK_TIMEOUT]) {
        let problem = format!("the snapshot of table {name} waits for a metadata lock");
        return Ok(blocked(problem, "Look for DDL or LOCK TABLES on the table: SHOW PROCESSLIST;"));
    }
    if failure.has_code(code::DENIED) {
        let grant = check::grant(&mut stream.connection, "SELECT", &quote_table(name)).await?;
        return Ok(blocked(
            format!("the user may not read table {name} for its snapshot"),
            &format!("Run: {grant}"),
        ));
    }

    if failure.has_code(&[code::TABLE_REBUILT]) || !is_current(stream, name, layout).await? {
        return Ok(wait_for_ddl(name));
    }
    Err(failure)
}

fn wait_for_ddl(name: &TableName) -> ChunkRead {
    let problem =
        format!("the snapshot of table {name} waits until the stream reaches the table's last DDL statement");
    later(problem, "It continues when the connector has caught up.")
}

fn later(problem: String, remedy: &str) -> ChunkRead {
    ChunkRead::Later(Notice { problem, remedy: remedy.to_owned() })
}

fn blocked(problem: String, remedy: &str) -> ChunkRead {
    ChunkRead::Blocked(Notice { problem, remedy: remedy.to_owned() })
}

fn select_all(name: &TableName, layout: &Layout) -> String {
    let cells: Vec<_> = (0..layout.table.columns.len()).map(|index| layout.columns.select(index)).collect();
    format!("SELECT {} FROM {}", cells.join(", "), quote_table(name))
}

fn select_ordered(name: &TableName, layout: &Layout) -> String {
    let columns = &layout.definition.columns;
    let key = Vec::from_iter(layout.table.key.iter().map(|index| quote_name(&columns[*index].name)));
    let order = if key.is_empty() { String::new() } else { format!(" ORDER BY {}", key.join(", ")) };

    select_all(name, layout) + &order
}

/// Also returns whether each column of the key is a `TEXT` or a `BLOB`.
async fn read_order(connection: &mut Connection, table: &str, key: &[&str]) -> Result<(String, Vec<bool>)> {
    let mut is_long = vec![false; key.len()];
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key.join("\0").as_bytes());

    for column in connection.query(&format!("SHOW FULL COLUMNS FROM {table}")).await? {
        let name = column.text(0)?;
        if let Some(at) = key.iter().position(|part| part.eq_ignore_ascii_case(&name)) {
            let kind = column.text(1)?;
            is_long[at] =
                kind.split(' ').next().is_some_and(|word| word.ends_with("text") || word.ends_with("blob"));
            hasher.update(format!("\0{}\0{}", column.text(1)?, column.text(2)?).as_bytes());
        }
    }
    Ok((format!("{:08x}", hasher.finalize()), is_long))
}

/// Returns no literals if the rows now have another order.
fn decode_cursor(cursor: Option<&str>, order: &str) -> Vec<String> {
    let parts: Vec<String> = cursor.and_then(|cursor| serde_json::from_str(cursor).ok()).unwrap_or_default();
    parts.strip_prefix(&[order.to_owned()]).unwrap_or_default().to_vec()
}

/// The servers use no index range for `(a, b) > (1, 2)`, so the comparison is spelled out.
///
/// They sort only by the beginning of a long value, and compare all of it, which would skip rows. So both use the part
/// that an index can hold, and then a hash.
fn range_clauses(key: &[&str], is_long: &[bool], after: &[String]) -> String {
    let terms = |parts: Vec<String>| {
        let all = || parts.iter().zip(is_long);
        let cut =
            all().map(|(part, is_long)| if *is_long { format!("LEFT({part}, 3072)") } else { part.clone() });
        let hashes =
            all().filter(|(_, is_long)| **is_long).map(|(part, _)| format!("UNHEX(SHA2({part}, 256))"));
        cut.chain(hashes).collect::<Vec<_>>()
    };
    let (key, after) = (terms(key.iter().map(|name| quote_name(name)).collect()), terms(after.to_vec()));

    let condition = key.iter().zip(after).rev().fold(None, |rest, (column, value)| match rest {
        None => Some(format!("{column} > {value}")),
        Some(rest) => Some(format!("{column} > {value} OR ({column} = {value} AND ({rest}))")),
    });
    let filter = condition.map(|condition| format!(" WHERE {condition}")).unwrap_or_default();
    format!("{filter} ORDER BY {}", key.join(", "))
}
