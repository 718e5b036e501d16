//! The rows of a query as a chunk, on the session's connection and on those of further threads.

use super::{BRIEF_LOCKS, Obstacle};
use crate::{
    client::{Connection, Endpoint, Failure, Purpose, Row, literal, qualified},
    layout::Layout,
    pgoutput::Cell,
};
use klamm_cdc::{Chunk, Limits, Part, PartRead, Slice};
use klamm_connect_api::Error;
use std::{sync::Arc, time::Duration};

/// A query whose rows are arriving.
#[derive(Clone)]
pub struct Query {
    pub layout: Layout,
    pub limits: Limits,
    /// Begins each cursor, and changes with the order of the key. A query over a whole table has none.
    pub order: Option<String>,
    pub time_us: i64,
}

impl Query {
    /// Reads until the limits are reached or the statement has ended. Only in the second case is the chunk the last.
    pub async fn take(&mut self, connection: &mut Connection) -> Result<Chunk, Obstacle> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        let mut spare = Vec::new();
        let mut is_last = false;

        while rows.len() < self.limits.rows && bytes < self.limits.bytes {
            let Some(row) = connection.next_row_of_statement().await? else {
                is_last = true;
                break;
            };

            let cells = row.cells_in(spare)?;
            rows.push(self.layout.row(&cells)?);
            // This keeps the allocation for the next row.
            spare = cells.into_iter().map(|_| Cell::Null).collect();

            bytes += row.size();
            last = Some(row);
        }

        let cursor = last.map(|row| self.cursor(&row)).transpose()?.flatten();
        let table = self.layout.table.clone();
        Ok(Chunk { key: table.key.clone(), table, rows, bytes, cursor, is_last, time_us: self.time_us })
    }

    /// Reads to the end of the statement. The next chunk reads the surplus again: one row, or more if they are larger
    /// than expected.
    pub async fn take_and_end(&mut self, connection: &mut Connection) -> Result<Chunk, Obstacle> {
        let mut chunk = self.take(connection).await?;

        if !chunk.is_last {
            chunk.is_last = true;
            while connection.next_row_of_statement().await?.is_some() {
                chunk.is_last = false;
            }
        }
        Ok(chunk)
    }

    fn cursor(&self, row: &Row) -> Result<Option<String>, Failure> {
        let Some(order) = &self.order else { return Ok(None) };
        Ok(Some(order.clone() + &self.layout.cursor(&row.cells()?)))
    }
}

/// What a further thread needs for its part of a chunk. The session holds the view and the table's lock meanwhile.
#[derive(Clone)]
pub struct Assignment {
    pub endpoint: Arc<Endpoint>,
    /// The id of the exported view.
    pub view: String,
    /// The statements that lock the table and set the search path.
    pub preparation: String,
    /// It lacks only the `LIMIT`.
    pub select: String,
    pub query: Query,
    pub patience: Duration,
}

impl Assignment {
    pub async fn read(self, idle: Option<Connection>, slice: Slice) -> PartRead<Connection> {
        let mut connection = match idle {
            Some(connection) => connection,
            None => self.endpoint.connect(Purpose::Queries).await?,
        };

        match self.read_part(&mut connection, slice).await {
            Ok(part) => Ok((connection, part)),
            Err(Obstacle::Passing(notice)) => Err(Error::Retriable(notice.problem)),
            Err(Obstacle::Failure(failure)) => Err(failure.into()),
            Err(Obstacle::Error(error)) => Err(error),
        }
    }

    /// It must not queue behind DDL, because that waits for the session, which waits for this thread.
    async fn read_part(
        self,
        connection: &mut Connection,
        Slice { offset, limit }: Slice,
    ) -> Result<Option<Part>, Obstacle> {
        let Self { view, preparation, select, mut query, patience, .. } = self;
        let name = query.layout.relation.table_name();

        let begin = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {}; {BRIEF_LOCKS}; \
             {preparation} SELECT {}::regclass::oid",
            literal(&view),
            literal(&qualified(&name)),
        );
        if connection.query_one(&begin).await?.get::<u32>(0)? != query.layout.relation.oid {
            return Err(Obstacle::Passing(super::changed(&name)));
        }

        connection.patience = patience;
        connection.send(&format!("{select} LIMIT {limit} OFFSET {offset}; COMMIT")).await?;
        let part = match connection.next_row_of_statement().await? {
            Some(skipped) => {
                let after = query.cursor(&skipped)?.expect("it reads by key");
                Some(Part { after, chunk: query.take_and_end(connection).await? })
            }
            None => None,
        };

        connection.skip_rest().await?;
        Ok(part)
    }
}
