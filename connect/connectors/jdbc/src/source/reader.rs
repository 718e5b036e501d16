//! Reads tables in the order of their keys, for verify (docs/internals/resync.md).

use super::{
    clock,
    cursor::{Cursor, Mode},
    keys,
    scan::Scan,
    table::Table,
    tables::{self, Input},
};
use crate::database::{Database, Failure, Keyset, Ranges, TableName};
use klamm_connect_api::{
    Context, Page, Remarks, Result, SourceTable, TableReader, async_trait, ranges::RangeHash,
};
use klamm_connect_core::{Record, Settings};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

const FIRST_PAGE_ROWS: usize = 100;
const PAGE_ROWS: usize = 5000;
const PAGE_BYTES: usize = 4 << 20;
/// `bulk` has no offset that shows its progress. A verify waits for two of its polls, up to this time.
const BULK_WAIT: Duration = Duration::from_secs(30);

pub struct Reader {
    settings: Settings,
    database: Database,
    context: Context,
    tables: Vec<TableName>,
    /// It follows the size of the rows.
    page_rows: usize,
    /// When the last page was read, and the place that the table had reached.
    last_read: (Instant, Cursor),
}

/// Returns the last key of the page before. `names` are the columns of the key.
fn read_cursor(after: Option<&str>, table: &TableName, names: &[String]) -> Result<Vec<String>, Failure> {
    let Some(after) = after else { return Ok(Vec::new()) };
    let cursor = serde_json::from_str::<(Vec<String>, _)>(after).ok().filter(|(former, _)| former == names);

    Ok(cursor.ok_or_else(|| Failure::other(format!("the key of {table} has changed")))?.1)
}

#[async_trait]
impl TableReader for Reader {
    async fn list(&mut self) -> Result<Vec<SourceTable>> {
        let inputs = if let Some(query) = tables::query(&self.settings) {
            vec![Input::Query(query.to_owned())]
        } else {
            let found = tables::find(&self.settings, &mut self.database).await;
            self.tables = self.settle(found)?.selected;
            self.tables.iter().cloned().map(Input::Table).collect()
        };
        Ok(inputs.iter().map(|input| input.describe(&self.settings, &self.context.connector)).collect())
    }

    async fn read(&mut self, table: &str, after: Option<&str>, most: usize) -> Result<Page<Record>> {
        let outcome = self.read_page(table, after, most).await;
        self.settle(outcome)
    }

    async fn hash(&mut self, table: &str, after: Option<&str>, most: usize) -> Result<Option<RangeHash>> {
        let outcome = self.hash_range(table, after, most).await;
        self.settle(outcome)
    }

    async fn is_published(&mut self, table: &str) -> Result<bool> {
        let (read_at, reached) = self.last_read;
        if Mode::of(&self.settings) == Mode::Bulk {
            return Ok(read_at.elapsed() > BULK_WAIT.min(self.settings.millis(&keys::POLL) * 2));
        }

        let outcome = self.has_passed(table, reached).await;
        self.settle(outcome)
    }
}

impl Reader {
    pub fn new(settings: &Settings, database: Database, context: &Context) -> Self {
        Self {
            settings: settings.clone(),
            database,
            context: context.clone(),
            tables: Vec::new(),
            page_rows: FIRST_PAGE_ROWS,
            last_read: (Instant::now(), Cursor::default()),
        }
    }

    /// A table that is gone is no outage.
    fn settle<T>(&mut self, outcome: Result<T, Failure>) -> Result<T> {
        outcome.map_err(|failure| {
            self.database.disconnect();
            failure.counted(&mut 0, 0).into()
        })
    }

    /// Leaves a transaction open. The cursor is that of the stored offset.
    async fn open(&mut self, name: &str) -> Result<(TableName, Scan, Cursor), Failure> {
        if self.tables.is_empty() {
            self.list().await?;
        }
        let found = self.tables.iter().find(|table| table.to_string() == name).cloned();
        let name = found.ok_or_else(|| Failure::other(format!("the connector reads no table {name}")))?;

        let address = self.database.address.clone();
        let memory = Arc::new(self.context.memory.fetches.join());
        let table =
            Table::open(&self.settings, &address, Input::Table(name.clone()), &self.context, memory).await?;
        let (scan, cursor) =
            table.inspect(&self.settings, &address, self.database.connection().await?).await?;
        Ok((name, scan, cursor))
    }

    async fn hash_range(
        &mut self,
        name: &str,
        after: Option<&str>,
        most: usize,
    ) -> Result<Option<RangeHash>, Failure> {
        let (table, ..) = self.open(name).await?;
        let connection = self.database.connection().await?;
        let key = connection.primary_key(&table).await?;
        let columns = connection.columns(&table).await?;
        let names = Vec::from_iter(columns.iter().map(|column| column.name.clone()));

        let mut hash = None;
        if let [name] = &key[..]
            && let Some(ranges) = Ranges::new(connection.dialect, &table, &columns, name, &names)
        {
            let range = ranges.next(connection, read_cursor(after, &table, &key)?.pop(), most).await?;
            hash = ranges.hash(connection, &range).await?.map(|(rows, hash)| RangeHash {
                engine: connection.dialect.engine(),
                key: name.clone(),
                columns: names,
                next: range.last.as_ref().map(|last| serde_json::json!([key, [last]]).to_string()),
                range,
                rows,
                hash,
            });
        }
        connection.commit().await?;
        Ok(hash)
    }

    async fn read_page(
        &mut self,
        name: &str,
        after: Option<&str>,
        most: usize,
    ) -> Result<Page<Record>, Failure> {
        let (table, mut scan, _) = self.open(name).await?;
        let address = self.database.address.clone();
        let connection = self.database.connection().await?;

        let mut names = connection.primary_key(&table).await?;
        if names.is_empty() {
            names.extend(scan.id.map(|index| scan.columns[index].name.clone()));
        }
        let columns = connection.columns(&table).await?;
        let keyset = Keyset::new(connection.dialect, &table, &columns, &names);
        let keyset = keyset.ok_or_else(|| Failure::other(format!("{table} has no primary key")))?;

        let mut key = read_cursor(after, &table, &names)?;

        // The task counts the values that it changes.
        let remarks = Remarks::default();
        let topic: Arc<str> = scan.input.topic(&self.settings).into();
        let expressions = format!("{}, {}", scan.expressions().join(", "), keyset.texts());
        let limit = self.page_rows.min(most.max(1));
        let mut stream = connection.stream(keyset.page(&expressions, &keyset.completeness(), &key, limit));

        let mut rows = Vec::new();
        let mut bytes = 0;
        while let Some(row) = stream.next().await? {
            if bytes < PAGE_BYTES {
                let (value, headers, _) = scan.record(&row, &remarks)?;
                let record = Record { topic: topic.clone(), value, headers, ..Record::default() };
                key = keyset.read(&row, scan.columns.len())?.expect("the statement selects no NULL");
                bytes += record.memory();
                rows.push(record);
            }
        }
        drop(stream);
        connection.commit().await?;

        let mut reached = Cursor::default();
        if scan.mode.has_time() {
            let now = clock::now(connection).await?;
            reached.time = Some(clock::earliest(connection, &address, &scan, now).await?);
        } else if scan.mode.has_id() {
            reached.id = connection.row(scan.greatest_id()).await?.text(0)?.parse().ok();
        }
        self.last_read = (Instant::now(), reached);

        let has_more = rows.len() == limit || bytes >= PAGE_BYTES;
        if has_more {
            self.page_rows = (rows.len() * PAGE_BYTES / bytes).clamp(1, PAGE_ROWS);
        }
        Ok(Page { rows, next: has_more.then(|| serde_json::json!([names, key]).to_string()) })
    }

    /// True if the table has no row between the stored offset and `reached`.
    async fn has_passed(&mut self, name: &str, reached: Cursor) -> Result<bool, Failure> {
        let (_, mut scan, stored) = self.open(name).await?;
        let connection = self.database.connection().await?;

        "LIMIT 1".clone_into(&mut scan.suffix);
        let least_shown = clock::least_shown(connection, &scan, stored).await?;
        let next = connection.run(scan.statement(stored, least_shown, reached.time.unwrap_or(0))).await?;
        connection.commit().await?;

        let next = next.first().map(|row| scan.cursor(row)).transpose()?;
        Ok(next.is_none_or(|next| !scan.mode.has_time() && next.id > reached.id))
    }
}
