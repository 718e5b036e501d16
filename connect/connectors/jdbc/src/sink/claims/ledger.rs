//! The statements on `klamm_keys`.
//!
//! The last entry of a key counts. The database numbers a chunk while its transaction has the locks of its rows, so
//! the numbers have the order of each key's changes. New chunks form the *tail*. A full tail is spread over 64 *parts*,
//! whose chunks are merged in turn, so that the store grows with the table and not with its changes.

use super::entry::{ENTRY_BYTES, Entry};
use crate::{
    database::{Connection, Dialect, Failure, Parameter, Statement, TableName},
    sink::histories::refusal,
};
use klamm_connect_api::KEYS_TABLE;

const COLUMNS: &str = "table_name, part, entries";
pub const TAIL: u64 = 0;
pub const PARTS: u64 = 64;
const TAIL_CHUNKS_MAX: usize = 1000;
const TAIL_ENTRIES_MAX: usize = 1 << 18;
const CHUNK_ENTRIES_MAX: usize = 1 << 16;

fn part_of(key: u64) -> u64 {
    1 + (key >> (u64::BITS - PARTS.ilog2()))
}

/// As far as this task knows it.
#[derive(Default)]
pub struct Tail {
    chunks: usize,
    entries: usize,
}

impl Tail {
    pub fn add(&mut self, entries: usize) {
        self.chunks += entries.div_ceil(CHUNK_ENTRIES_MAX);
        self.entries += entries;
    }

    pub fn is_full(&self) -> bool {
        self.chunks >= TAIL_CHUNKS_MAX || self.entries >= TAIL_ENTRIES_MAX
    }
}

/// The chunks of one table.
pub struct Ledger<'a> {
    table: &'a TableName,
    dialect: Dialect,
}

impl<'a> Ledger<'a> {
    pub fn new(table: &'a TableName, connection: &Connection) -> Self {
        Self { table, dialect: connection.dialect }
    }

    pub fn name(&self) -> TableName {
        TableName { schema: self.table.schema.clone(), name: KEYS_TABLE.to_owned() }
    }

    fn store(&self) -> String {
        self.name().quoted(self.dialect)
    }

    /// `verb` is the statement up to its `FROM`.
    fn statement(&self, verb: &str, rest: &str) -> Statement {
        let mark = if self.dialect == Dialect::MySql { "?" } else { "$1" };
        Statement::new(
            format!("{verb} FROM {} WHERE table_name = {mark} {rest}", self.store()),
            &[&self.table.name],
        )
    }

    /// Returns `None` if the user may not keep claims.
    pub async fn open(&self, connection: &mut Connection, creates: bool) -> Result<Option<Tail>, Failure> {
        let store = self.store();
        let check = format!("DELETE FROM {store} WHERE FALSE");

        if creates && !is_allowed(connection, &check).await? {
            let rest = match self.dialect {
                Dialect::MySql => {
                    "AUTO_INCREMENT UNIQUE, entries MEDIUMBLOB, PRIMARY KEY (table_name, part, chunk)) \
                     CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
                }
                Dialect::Postgres => {
                    "GENERATED ALWAYS AS IDENTITY, entries BYTEA, PRIMARY KEY (table_name, part, chunk))"
                }
            };
            let start = "(table_name VARCHAR(64), part INT, chunk BIGINT";
            // Another task may be first to create it.
            is_allowed(connection, &format!("CREATE TABLE IF NOT EXISTS {store} {start} {rest}")).await?;
        }

        let insert =
            format!("INSERT INTO {store} ({COLUMNS}) SELECT {COLUMNS} FROM {store} WHERE FALSE FOR UPDATE");
        if !is_allowed(connection, &check).await? || !is_allowed(connection, &insert).await? {
            return Ok(None);
        }

        let mut tail = Tail::default();
        let sizes = self.statement("SELECT CONCAT(LENGTH(entries))", &format!("AND part = {TAIL}"));
        for row in connection.run(sizes).await? {
            tail.add(row.text(0)?.parse().unwrap_or(0) / ENTRY_BYTES);
        }
        Ok(Some(tail))
    }

    pub fn insertions(&self, part: u64, entries: &[Entry]) -> Vec<Statement> {
        let values = if self.dialect == Dialect::MySql { "?, ?, ?" } else { "$1, $2, $3" };
        let sql = format!("INSERT INTO {} ({COLUMNS}) VALUES ({values})", self.store());

        let insert = |entries: &[Entry]| Statement {
            sql: sql.clone(),
            parameters: vec![
                Parameter::Text(self.table.name.clone()),
                Parameter::Signed(part.cast_signed()),
                Parameter::Bytes(entries.iter().flat_map(Entry::encode).collect()),
            ],
        };
        entries.chunks(CHUNK_ENTRIES_MAX).map(insert).collect()
    }

    /// Returns the numbers of a part's chunks, newest first, and the last entry of each key in the order of the keys.
    pub async fn read(
        &self,
        connection: &mut Connection,
        part: u64,
    ) -> Result<(Vec<String>, Vec<Entry>), Failure> {
        let lock = if part == TAIL { "FOR UPDATE" } else { "" };
        let rest = format!("AND part = {part} ORDER BY chunk DESC {lock}");
        let (mut numbers, mut entries) = (Vec::new(), Vec::new());

        for row in connection.run(self.statement("SELECT CONCAT(chunk), entries", &rest)).await? {
            numbers.push(row.text(0)?.to_owned());
            entries.extend(row.bytes(1)?.unwrap_or_default().as_chunks().0.iter().rev().map(Entry::decode));
        }
        entries.sort_by_key(|entry| entry.key);
        entries.dedup_by_key(|entry| entry.key);
        Ok((numbers, entries))
    }

    /// Replaces the chunks of the tail or a part with new ones in the parts. Returns the number of their entries.
    async fn merge(&self, connection: &mut Connection, part: u64) -> Result<usize, Failure> {
        let (numbers, mut entries) = self.read(connection, part).await?;
        if numbers.is_empty() {
            return Ok(0);
        }

        // A part has all earlier entries of its keys, so a deletion has nothing left to override.
        entries.retain(|entry| part == TAIL || entry.is_claim());
        let rest = format!("AND part = {part} AND chunk IN ({})", numbers.join(","));
        connection.execute(self.statement("DELETE", &rest)).await?;
        for own in entries.chunk_by(|one, next| part_of(one.key) == part_of(next.key)) {
            for statement in self.insertions(part_of(own[0].key), own) {
                connection.execute(statement).await?;
            }
        }
        Ok(entries.len())
    }

    /// Empties the tail, and merges the parts with the most chunks. The limit keeps the pause short in a large table.
    /// The locks on the tail's chunks keep other tasks from merging, so a task that finds none must not go on.
    pub async fn compact(&self, connection: &mut Connection) -> Result<(), Failure> {
        connection.begin().await?;
        if self.merge(connection, TAIL).await? > 0 {
            let rest = "AND part > 0 GROUP BY part HAVING COUNT(*) > 3 ORDER BY COUNT(*) DESC";
            let mut merged = 0;
            for row in connection.run(self.statement("SELECT CONCAT(part)", rest)).await? {
                merged += self.merge(connection, row.text(0)?.parse().unwrap_or(TAIL)).await?;
                if merged > 2 * TAIL_ENTRIES_MAX {
                    break;
                }
            }
        }
        connection.commit().await
    }

    /// Takes the sorted keys of one part out of its chunks up to `last`. A new entry for their deletion would also
    /// override the claim of a row that the sink has just written again.
    pub async fn strike_out(
        &self,
        connection: &mut Connection,
        keys: &[u64],
        last: u64,
    ) -> Result<(), Failure> {
        debug_assert!(keys.is_sorted());
        let Some(part) = keys.first().copied().map(part_of) else { return Ok(()) };
        debug_assert!(keys.iter().all(|key| part_of(*key) == part));

        let (entries, table) = if self.dialect == Dialect::MySql { ("?", "?") } else { ("$1", "$2") };
        let update = format!("UPDATE {} SET entries = {entries} WHERE table_name = {table}", self.store());
        let rest = format!("AND part = {part} AND chunk <= {last} FOR UPDATE");

        connection.begin().await?;
        for row in connection.run(self.statement("SELECT CONCAT(chunk), entries", &rest)).await? {
            let bytes = row.bytes(1)?.unwrap_or_default();
            let is_kept = |entry: &Entry| keys.binary_search(&entry.key).is_err();
            let kept = bytes.as_chunks().0.iter().map(Entry::decode).filter(is_kept);
            let kept = Vec::from_iter(kept.flat_map(|entry| entry.encode()));

            if kept.len() < bytes.len() {
                let sql = format!("{update} AND part = {part} AND chunk = {}", row.text(0)?);
                let parameters = vec![Parameter::Bytes(kept), Parameter::Text(self.table.name.clone())];
                connection.execute(Statement { sql, parameters }).await?;
            }
        }
        connection.commit().await
    }

    pub async fn clear(&self, connection: &mut Connection) -> Result<(), Failure> {
        connection.begin().await?;
        connection.execute(self.statement("DELETE", "")).await?;
        connection.commit().await
    }
}

async fn is_allowed(connection: &mut Connection, sql: &str) -> Result<bool, Failure> {
    let outcome = connection.command(sql).await;
    Ok(refusal(connection, outcome).await?.is_ok())
}
