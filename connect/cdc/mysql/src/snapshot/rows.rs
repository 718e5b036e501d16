//! The rows of a query as a chunk, on the session's connection and on those of further threads.

use crate::{
    client::{Connection, Row},
    definitions::Layout,
    failure::{Failure, Result},
    server::Server,
    view,
};
use klamm_cdc::{Chunk, Cursor, Limits, Part, PartRead, Slice};
use std::sync::Arc;

/// A query whose rows are arriving.
#[derive(Clone)]
pub struct Select {
    pub layout: Arc<Layout>,
    pub limits: Limits,
    /// Stands for the names, types and collations of the key's columns. A query over a whole table has none.
    pub order: Option<String>,
    pub time_us: i64,
}

impl Select {
    /// Reads until the limits are reached or the result has ended. Only in the second case is the chunk the last.
    pub async fn take(&self, connection: &mut Connection) -> Result<Chunk> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        let mut is_last = false;

        while rows.len() < self.limits.rows && bytes < self.limits.bytes {
            let Some(row) = connection.next_row().await? else {
                is_last = true;
                break;
            };

            bytes += row.0.len();
            rows.push(convert(&self.layout, &row)?);
            last = Some(row);
        }

        let cursor = last.map(|row| self.cursor(&row)).transpose()?.flatten();
        let table = self.layout.table.clone();
        Ok(Chunk { key: table.key.clone(), table, rows, bytes, cursor, is_last, time_us: self.time_us })
    }

    /// The query has asked for one row more than the chunk takes, to tell whether it is the last.
    pub async fn take_and_end(&self, connection: &mut Connection) -> Result<Chunk> {
        let mut chunk = self.take(connection).await?;

        if !chunk.is_last {
            chunk.is_last = true;
            while connection.next_row().await?.is_some() {
                chunk.is_last = false;
            }
        }
        Ok(chunk)
    }

    /// Is the work of a further thread. `sql` lacks only the `LIMIT`.
    pub async fn read_part(
        self,
        server: Arc<Server>,
        idle: Option<Connection>,
        sql: String,
        Slice { offset, limit }: Slice,
    ) -> PartRead<Connection> {
        let mut connection = match idle {
            Some(connection) => connection,
            None => {
                let mut connection = server.connect().await?;
                connection.query(view::ISOLATION).await?;
                connection
            }
        };

        connection.start_query(&format!("{sql} LIMIT {limit} OFFSET {offset}")).await?;
        let Some(skipped) = connection.next_row().await? else { return Ok((connection, None)) };
        let after = self.cursor(&skipped)?.expect("it reads by key");
        let chunk = self.take_and_end(&mut connection).await?;

        Ok((connection, Some(Part { after, chunk })))
    }

    fn cursor(&self, row: &Row) -> Result<Option<Cursor>> {
        self.order.as_ref().map(|order| encode_cursor(&self.layout, order, row)).transpose()
    }
}

fn convert(layout: &Layout, row: &Row) -> Result<klamm_cdc::Row> {
    let mut cells = row.cells();
    let mut values = Vec::with_capacity(layout.table.columns.len());

    for index in 0..layout.table.columns.len() {
        let cell = cells.next().ok_or_else(|| Failure::damaged("a row lacks a column"))??;
        values.push(layout.columns.snapshot_value(index, cell)?);
    }
    Ok(values)
}

/// A JSON array with the order, and an SQL literal for each column of the key.
fn encode_cursor(layout: &Layout, order: &str, row: &Row) -> Result<Cursor> {
    let mut parts = vec![order.to_owned()];

    for index in &layout.table.key {
        let cell = row.cells().nth(*index).transpose()?.flatten();
        parts.push(
            layout.columns.key_literal(*index, cell.ok_or_else(|| Failure::damaged("a key is NULL"))?)?,
        );
    }
    Ok(serde_json::Value::from(parts).to_string())
}
