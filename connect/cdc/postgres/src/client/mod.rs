//! A client for simple queries and for logical replication, which sqlx lacks. Both return values as text, so one parser
//! serves snapshots and the stream.

mod failure;
pub mod replication;
mod startup;
mod wire;

pub use failure::Failure;
pub use startup::{Endpoint, Purpose};

use crate::{
    pgoutput::Cell,
    reader::{Damage, Reader},
};
use bytes::Bytes;
use klamm_cdc::TableName;
use serde::de::DeserializeOwned;
use std::{str::FromStr, time::Duration};

pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const STATEMENT_END: u8 = b'C';
const READY: u8 = b'Z';
const NO_ROW: Damage = Damage::Inconsistent("a query has returned no row");

/// After a cancelled call, or an error other than [`Failure::Server`], it must be dropped.
pub struct Connection {
    incoming: wire::Incoming,
    outgoing: wire::Outgoing,
    /// The longest silence of the server during a query.
    pub patience: Duration,
    /// The names of its prepared statements.
    prepared: Vec<&'static str>,
}

/// A row of a result.
pub struct Row(Bytes);

impl Connection {
    fn new(socket: Box<dyn wire::Socket>) -> Self {
        let (incoming, outgoing) = wire::split(socket);
        Self { incoming, outgoing, patience: ANSWER_TIMEOUT, prepared: Vec::new() }
    }

    /// Runs one or more statements, and returns the rows of all.
    pub async fn query(&mut self, sql: &str) -> Result<Vec<Row>, Failure> {
        self.send(sql).await?;
        self.rows().await
    }

    pub async fn query_one(&mut self, sql: &str) -> Result<Row, Failure> {
        Ok(self.query(sql).await?.pop().ok_or(NO_ROW)?)
    }

    /// Reads the rows of a query by the names of its columns.
    pub async fn select<T: DeserializeOwned>(&mut self, sql: &str) -> Result<Vec<T>, Failure> {
        parse(&self.query(&as_json(sql)).await?)
    }

    /// The same for a query that takes longer to plan than to run. It has lists of OIDs as parameters, and a name for
    /// its text.
    pub async fn select_prepared<T: DeserializeOwned>(
        &mut self,
        name: &'static str,
        sql: &str,
        lists: &[&[u32]],
    ) -> Result<Vec<T>, Failure> {
        if !self.prepared.contains(&name) {
            let types = vec!["oid[]"; lists.len()].join(", ");
            self.query(&format!("PREPARE {name} ({types}) AS {}", as_json(sql))).await?;
            self.prepared.push(name);
        }

        let lists = Vec::from_iter(lists.iter().map(|oids| format!("ARRAY{oids:?}::oid[]"))).join(", ");
        let sql = format!("SET LOCAL plan_cache_mode = force_generic_plan; EXECUTE {name} ({lists})");
        parse(&self.query(&sql).await?)
    }

    pub async fn select_one<T: DeserializeOwned>(&mut self, sql: &str) -> Result<T, Failure> {
        Ok(self.select(sql).await?.pop().ok_or(NO_ROW)?)
    }

    /// Starts statements. The caller reads the rows of those that it needs, and ends with [`Connection::skip_rest`].
    pub async fn send(&mut self, sql: &str) -> Result<(), Failure> {
        Ok(self.outgoing.send(Some(b'Q'), &[sql.as_bytes(), b"\0"]).await?)
    }

    /// Returns `None` once at the end of each statement.
    pub async fn next_row_of_statement(&mut self) -> Result<Option<Row>, Failure> {
        self.next_row_before(STATEMENT_END).await
    }

    pub async fn skip_rest(&mut self) -> Result<(), Failure> {
        while self.next_row_before(READY).await?.is_some() {}
        Ok(())
    }

    async fn next_row_before(&mut self, end: u8) -> Result<Option<Row>, Failure> {
        loop {
            let frame = self.incoming.next(self.patience).await?;

            match frame.kind {
                b'D' => return Ok(Some(Row(frame.body))),
                kind if kind == end => return Ok(None),
                // A row description, the end of a statement, an empty statement, the key for cancelling.
                b'T' | STATEMENT_END | b'I' | b'K' => {}
                b'E' => {
                    // Next the server is ready again, or closes the connection. Its own error says more than that.
                    self.incoming.next(self.patience).await.ok();
                    return Err(frame.into_failure());
                }
                _ => return Err(frame.into_failure()),
            }
        }
    }

    async fn rows(&mut self) -> Result<Vec<Row>, Failure> {
        let mut rows = Vec::new();
        while let Some(row) = self.next_row_before(READY).await? {
            rows.push(row);
        }
        Ok(rows)
    }
}

fn as_json(sql: &str) -> String {
    format!("SELECT to_json(selected) FROM ({sql}) selected")
}

fn parse<T: DeserializeOwned>(rows: &[Row]) -> Result<Vec<T>, Failure> {
    rows.iter().map(|row| Ok(serde_json::from_str(&row.get::<String>(0)?)?)).collect()
}

impl Row {
    pub fn size(&self) -> usize {
        self.0.len()
    }

    pub fn cells(&self) -> Result<Vec<Cell<'_>>, Failure> {
        self.cells_in(Vec::new())
    }

    /// Replaces the content of `cells`.
    pub fn cells_in<'a>(&'a self, mut cells: Vec<Cell<'a>>) -> Result<Vec<Cell<'a>>, Failure> {
        let mut input = Reader(&self.0);
        let count = input.u16()?;
        cells.clear();
        cells.reserve(count.into());

        for _ in 0..count {
            cells.push(match input.u32()? {
                u32::MAX => Cell::Null,
                length => Cell::Text(input.text(length as usize)?),
            });
        }

        input.finish()?;
        Ok(cells)
    }

    pub fn get<T: FromStr>(&self, index: usize) -> Result<T, Failure> {
        let value = self.cells()?.get(index).and_then(|cell| cell.text()?.parse().ok());
        Ok(value.ok_or(Damage::Inconsistent("a query has returned an unexpected value"))?)
    }
}

pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The session has `standard_conforming_strings`, so a backslash needs no escape.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

pub fn qualified(name: &TableName) -> String {
    format!("{}.{}", identifier(&name.namespace), identifier(&name.table))
}
