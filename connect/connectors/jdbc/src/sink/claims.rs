//! Records in `klamm_keys` which source has written each row of a copy.
//!
//! A row does not show its writer, and the topic that would show it expires. So each transaction that writes or deletes
//! rows also stores a *chunk* with an [`Entry`] for each, and a repair deletes unasked only its source's claims.
//!
//! The last entry of a key counts. The database numbers a chunk while its transaction has the locks of its rows, so
//! the numbers have the order of each key's changes. New chunks form the *tail*. A full tail is spread over 64 *parts*,
//! whose chunks are merged in turn, so that the store grows with the table and not with its changes.

use super::{histories::refusal, keys, plan::stamp_text, statement::Action, transaction::Run};
use crate::database::{
    Cause, Column, Connection, Dialect, Failure, Parameter, SqlType, Statement, TableName,
};
use klamm_connect_api::{KEYS_TABLE, Page, SinkRecord, writer_name};
use klamm_connect_core::{Settings, evolution::writer_of};
use std::{borrow::Cow, collections::BTreeMap};
use twox_hash::XxHash3_64;

const COLUMNS: &str = "table_name, part, entries";
const TAIL: u64 = 0;
const PARTS: u64 = 64;
const TAIL_CHUNKS_MAX: usize = 1000;
const TAIL_ENTRIES_MAX: usize = 1 << 18;
const CHUNK_ENTRIES_MAX: usize = 1 << 16;
const ENTRY_BYTES: usize = 12;

/// Takes the [number](super::state::TableState::key_number) of a key, and its columns with their texts as the database
/// prints them.
pub fn hash_key<'a>(number: usize, key: impl Iterator<Item = (&'a Column, impl AsRef<str>)>) -> u64 {
    // A record and its table can have the columns in different orders.
    let mut key = Vec::from_iter(key);
    key.sort_by_key(|(column, _)| &column.name);

    key.iter().fold(number as u64, |seed, (column, text)| {
        XxHash3_64::oneshot_with_seed(seed, normalize(column.kind, text.as_ref()).as_bytes())
    })
}

/// Leaves out what depends on the column's precision, and the spelling of UTC and of booleans.
fn normalize(kind: SqlType, text: &str) -> Cow<'_, str> {
    if kind == SqlType::Boolean {
        return text.replace("true", "1").replace("false", "0").into();
    }
    if !matches!(kind, SqlType::Local | SqlType::Instant | SqlType::Decimal { .. } | SqlType::Number) {
        return text.into();
    }

    let text = text.strip_suffix("+00").or(text.strip_suffix('Z')).unwrap_or(text);
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
    text.replace('T', " ").into()
}

/// If the database prints the value in another way, its row has no claim and stays.
fn print(cell: &Parameter) -> String {
    match cell {
        Parameter::Text(text) => text.clone(),
        Parameter::Signed(number) => number.to_string(),
        Parameter::Unsigned(number) => number.to_string(),
        Parameter::Float(number) => number.to_string(),
        Parameter::Decimal(number) => number.to_plain_string(),
        Parameter::Bytes(bytes) => hex::encode_upper(bytes),
        Parameter::Null | Parameter::Texts(_) => String::new(),
    }
}

fn hash_writer(name: Option<&str>) -> u32 {
    name.map_or(0, |name| XxHash3_64::oneshot(name.as_bytes()) as u32 | 1)
}

#[derive(Clone, Copy)]
pub struct Entry {
    key: u64,
    /// The hash of its [name](writer_name), or 0 for a deleted row.
    writer: u32,
}

impl Entry {
    pub fn new(key: u64, writer: Option<&str>) -> Self {
        Self { key, writer: hash_writer(writer) }
    }

    fn is_claim(&self) -> bool {
        self.writer != 0
    }

    fn part(&self) -> u64 {
        1 + (self.key >> (u64::BITS - PARTS.ilog2()))
    }

    fn encode(&self) -> impl Iterator<Item = u8> + use<> {
        self.key.to_le_bytes().into_iter().chain(self.writer.to_le_bytes())
    }

    fn decode(&[key @ .., a, b, c, d]: &[u8; ENTRY_BYTES]) -> Self {
        Self { key: u64::from_le_bytes(key), writer: u32::from_le_bytes([a, b, c, d]) }
    }
}

/// The chunks of one table.
struct Ledger<'a> {
    table: &'a TableName,
    dialect: Dialect,
}

impl Ledger<'_> {
    fn store(&self) -> String {
        TableName { schema: self.table.schema.clone(), name: KEYS_TABLE.to_owned() }.quoted(self.dialect)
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
    async fn open(&self, connection: &mut Connection, creates: bool) -> Result<Option<Tail>, Failure> {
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

    fn insertions(&self, part: u64, entries: &[Entry]) -> Vec<Statement> {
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

    /// Returns the numbers of a part's chunks, and the last entry of each key in the order of the keys.
    async fn read(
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
        for own in entries.chunk_by(|one, next| one.part() == next.part()) {
            for statement in self.insertions(own[0].part(), own) {
                connection.execute(statement).await?;
            }
        }
        Ok(entries.len())
    }

    /// Empties the tail, and merges the parts with the most chunks. The limit keeps the pause short in a large table.
    /// The locks on the tail's chunks keep other tasks from merging, so a task that finds none must not go on.
    async fn compact(&self, connection: &mut Connection) -> Result<(), Failure> {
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
}

async fn is_allowed(connection: &mut Connection, sql: &str) -> Result<bool, Failure> {
    let outcome = connection.command(sql).await;
    Ok(refusal(connection, outcome).await?.is_ok())
}

/// A right may have been revoked. The task then opens the store again, and goes on without it.
fn retriable(failure: Failure) -> Failure {
    let cause = if failure.cause == Cause::Other { Cause::Changed } else { failure.cause };
    Failure { cause, ..failure.during(KEYS_TABLE) }
}

/// As far as this task knows it.
#[derive(Default)]
struct Tail {
    chunks: usize,
    entries: usize,
}

impl Tail {
    fn add(&mut self, entries: usize) {
        self.chunks += 1;
        self.entries += entries;
    }
}

#[derive(Default)]
pub struct Claims {
    /// By table, with whether it has had a claim. `None` if the user may not keep them.
    tails: BTreeMap<TableName, (bool, Option<Tail>)>,
}

impl Claims {
    /// Precedes the transaction of [`Claims::store`]. Only a claim creates the store.
    pub async fn prepare(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        table: &TableName,
        entries: &[Entry],
    ) -> Result<(), Failure> {
        let ledger = Ledger { table, dialect: connection.dialect };
        let has_claim = entries.iter().any(Entry::is_claim);

        // An archive deletes no row unasked, so it needs no proof.
        if settings.flag(&keys::DELETE)
            && self.tails.get(table).is_none_or(|(had_claim, _)| has_claim && !had_claim)
        {
            let creates = has_claim && (settings.flag(&keys::CREATE) || settings.flag(&keys::EVOLVE));
            self.tails.insert(table.clone(), (has_claim, ledger.open(connection, creates).await?));
        }

        if let Some((_, Some(tail))) = self.tails.get_mut(table)
            && (tail.chunks >= TAIL_CHUNKS_MAX || tail.entries >= TAIL_ENTRIES_MAX)
        {
            ledger.compact(connection).await.map_err(retriable)?;
            *tail = Tail::default();
        }
        Ok(())
    }

    /// Follows the changes of the rows, in their transaction.
    pub async fn store(
        &mut self,
        connection: &mut Connection,
        table: &TableName,
        entries: &[Entry],
    ) -> Result<(), Failure> {
        let Some((_, Some(tail))) = self.tails.get_mut(table) else { return Ok(()) };

        for statement in (Ledger { table, dialect: connection.dialect }).insertions(TAIL, entries) {
            connection.execute(statement).await.map_err(retriable)?;
            tail.add(entries.len().min(CHUNK_ENTRIES_MAX));
        }
        Ok(())
    }

    /// Lists a writer's claims. Each part is a page. It may miss the changes since the first.
    pub async fn read(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        table: &TableName,
        writer: &str,
        after: Option<&str>,
    ) -> Result<Page<u64>, Failure> {
        self.prepare(connection, settings, table, &[]).await?;
        if !matches!(self.tails.get(table), Some((_, Some(_)))) {
            return Ok(Page { rows: Vec::new(), next: None });
        }

        let ledger = Ledger { table, dialect: connection.dialect };
        if after.is_none() {
            ledger.compact(connection).await?;
        }

        let part = 1 + after.and_then(|part| part.parse().ok()).unwrap_or(TAIL);
        let (_, entries) = ledger.read(connection, part).await?;
        let own = hash_writer(Some(writer));
        let rows = entries.iter().filter(|entry| entry.writer == own).map(|entry| entry.key).collect();
        Ok(Page { rows, next: (part < PARTS).then(|| part.to_string()) })
    }
}

/// By table, the entries for the rows of native sources, and for all deletes.
pub fn of_rows(runs: &[Run], records: &[SinkRecord]) -> BTreeMap<TableName, Vec<Entry>> {
    let mut all: BTreeMap<TableName, Vec<Entry>> = BTreeMap::new();

    for Run { plan, rows, .. } in runs.iter().filter(|run| run.plan.replaces_rows) {
        let (target, Some(first)) = (&plan.target, rows.first()) else { continue };
        let record = &records[first.index];
        let is_delete = target.action == Action::Delete;
        let source = stamp_text(record).filter(|_| !is_delete).and_then(|text| writer_of(text.as_bytes()));

        if (is_delete || source.is_some())
            && let Some(positions) = target.positions(&target.conflict).filter(|key| !key.is_empty())
        {
            let writer = source.map(|source| writer_name(&record.origin.log.topic, Some(&source)));
            let writer = hash_writer(writer.as_deref());
            let number = plan.basis.as_ref().map_or(0, |basis| basis.state.key_number);
            all.entry(target.table.clone()).or_default().extend(rows.iter().map(|row| {
                let key = positions.iter().map(|at| (&target.columns[*at], print(&row.cells[*at])));
                Entry { key: hash_key(number, key), writer }
            }));
        }
    }
    all
}
