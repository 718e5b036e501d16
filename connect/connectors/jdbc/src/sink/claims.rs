//! Records in `klamm_keys` which keys of a copy are its source's.
//!
//! A row does not show its writer, and the topic that would show it expires. So each transaction that writes rows also
//! stores a *chunk* with the hashes of their keys, and a repair deletes no other row unasked.
//!
//! New chunks form the *tail*. A full tail is spread over 64 *parts*, whose chunks are merged in turn, so that the store
//! has about eight bytes for each key. A chunk's id is the hash of its content, and the transaction that deletes one
//! stores that content again. So no hash is lost, also if several tasks merge at once.

use super::{histories::refusal, keys, plan::stamp_text, statement::Action, transaction::Run};
use crate::database::{
    Column, Connection, Dialect, Failure, KEYS_TABLE, Parameter, SqlType, Statement, TableName,
};
use klamm_connect_api::{Page, SinkRecord, writer_name};
use klamm_connect_core::{Settings, evolution::writer_of};
use std::{borrow::Cow, collections::BTreeMap};
use twox_hash::XxHash3_64;

const TAIL: u64 = 0;
const PARTS: u64 = 64;
const TAIL_CHUNKS_MAX: usize = 1000;
const TAIL_HASHES_MAX: usize = 1 << 18;
const CHUNK_HASHES_MAX: usize = 1 << 16;

/// Takes the key's columns with their texts, as the database prints them.
pub fn hash_key<'a>(key: impl Iterator<Item = (&'a Column, impl AsRef<str>)>) -> u64 {
    // A record and its table can have the columns in different orders.
    let mut key = Vec::from_iter(key);
    key.sort_by_key(|(column, _)| &column.name);

    key.iter().fold(0, |seed, (column, text)| {
        XxHash3_64::oneshot_with_seed(seed, normalize(column.kind, text.as_ref()).as_bytes())
    })
}

/// Leaves out what depends on the column's precision, and the spelling of UTC.
fn normalize(kind: SqlType, text: &str) -> Cow<'_, str> {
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

/// The claims of one [writer](writer_name) in one table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ledger {
    table: TableName,
    id: i64,
}

impl Ledger {
    pub fn new(table: &TableName, writer: &str) -> Self {
        let id = XxHash3_64::oneshot(format!("{writer} {}", table.name).as_bytes());
        Self { table: table.clone(), id: id.cast_signed() }
    }

    fn store(&self, dialect: Dialect) -> String {
        TableName { schema: self.table.schema.clone(), name: KEYS_TABLE.to_owned() }.quoted(dialect)
    }

    fn chunks(&self, dialect: Dialect) -> String {
        format!("{} WHERE writer = {}", self.store(dialect), self.id)
    }

    /// Returns `None` if the user may not keep claims. A sink that may create tables creates the store.
    async fn open(&self, connection: &mut Connection, settings: &Settings) -> Result<Option<Tail>, Failure> {
        let (store, chunks) = (self.store(connection.dialect), self.chunks(connection.dialect));
        let check = format!("DELETE FROM {store} WHERE FALSE");

        if !is_allowed(connection, &check).await? {
            if !settings.flag(&keys::CREATE) && !settings.flag(&keys::EVOLVE) {
                return Ok(None);
            }
            let (bytes, options) = match connection.dialect {
                Dialect::MySql => ("MEDIUMBLOB", " CHARACTER SET utf8mb4"),
                Dialect::Postgres => ("BYTEA", ""),
            };
            let creation = format!(
                "CREATE TABLE IF NOT EXISTS {store} (writer BIGINT, part BIGINT, chunk BIGINT, \
                 table_name VARCHAR(64), hashes {bytes}, PRIMARY KEY (writer, part, chunk)){options}"
            );
            // Another task may be first to create it.
            is_allowed(connection, &creation).await?;
        }

        for sql in [check, format!("INSERT INTO {store} SELECT * FROM {store} WHERE FALSE")] {
            if !is_allowed(connection, &sql).await? {
                return Ok(None);
            }
        }

        let sql = format!("SELECT CONCAT(LENGTH(hashes)) FROM {chunks} AND part = {TAIL}");
        let mut tail = Tail::default();
        for row in connection.run(Statement::new(sql, &[])).await? {
            tail.add(row.text(0)?.parse().unwrap_or(0) / size_of::<u64>());
        }
        Ok(Some(tail))
    }

    fn insertions(&self, dialect: Dialect, part: u64, hashes: &[u64]) -> impl Iterator<Item = Statement> {
        let values = match dialect {
            Dialect::MySql => "(?, ?, ?, ?, ?) ON DUPLICATE KEY UPDATE part = part",
            Dialect::Postgres => "($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING",
        };
        let sql = format!("INSERT INTO {} VALUES {values}", self.store(dialect));

        hashes.chunks(CHUNK_HASHES_MAX).map(move |hashes| {
            let bytes = Vec::from_iter(hashes.iter().flat_map(|hash| hash.to_le_bytes()));
            let place = [self.id, part.cast_signed(), XxHash3_64::oneshot(&bytes).cast_signed()];

            let mut parameters = Vec::from(place.map(Parameter::Signed));
            parameters.extend([Parameter::Text(self.table.name.clone()), Parameter::Bytes(bytes)]);
            Statement { sql: sql.clone(), parameters }
        })
    }

    /// Returns the ids of a part's chunks, and their hashes.
    async fn read(&self, connection: &mut Connection, part: u64) -> Result<(Vec<String>, Vec<u64>), Failure> {
        let sql = format!(
            "SELECT CONCAT(chunk), hashes FROM {} AND part = {part}",
            self.chunks(connection.dialect)
        );
        let (mut ids, mut hashes) = (Vec::new(), Vec::new());

        for row in connection.run(Statement::new(sql, &[])).await? {
            ids.push(row.text(0)?.to_owned());
            hashes.extend(
                row.bytes(1)?.unwrap_or_default().as_chunks().0.iter().copied().map(u64::from_le_bytes),
            );
        }
        Ok((ids, hashes))
    }

    /// Moves the hashes of the tail or a part to their parts, without repetitions. Returns their number.
    async fn merge(&self, connection: &mut Connection, part: u64) -> Result<usize, Failure> {
        let part_of = |hash: u64| 1 + (hash >> (u64::BITS - PARTS.ilog2()));
        let (ids, mut hashes) = self.read(connection, part).await?;
        if ids.is_empty() {
            return Ok(0);
        }
        hashes.sort_unstable();
        hashes.dedup();

        // The deletion comes first, because a new chunk can equal an old one.
        let chunks = self.chunks(connection.dialect);
        connection.begin().await?;
        connection
            .command(&format!("DELETE FROM {chunks} AND part = {part} AND chunk IN ({})", ids.join(",")))
            .await?;
        for own in hashes.chunk_by(|one, other| part_of(*one) == part_of(*other)) {
            for statement in self.insertions(connection.dialect, part_of(own[0]), own) {
                connection.execute(statement).await?;
            }
        }
        connection.commit().await.map(|()| hashes.len())
    }

    /// Empties the tail, and merges the parts with the most chunks. The limit keeps the pause short in a large table.
    async fn compact(&self, connection: &mut Connection) -> Result<(), Failure> {
        self.merge(connection, TAIL).await?;

        let sql = format!(
            "SELECT CONCAT(part) FROM {} GROUP BY part HAVING COUNT(*) > 3 ORDER BY COUNT(*) DESC",
            self.chunks(connection.dialect)
        );
        let mut merged = 0;
        for row in connection.run(Statement::new(sql, &[])).await? {
            merged += self.merge(connection, row.text(0)?.parse().unwrap_or(TAIL)).await?;
            if merged > 2 * TAIL_HASHES_MAX {
                break;
            }
        }
        Ok(())
    }
}

async fn is_allowed(connection: &mut Connection, sql: &str) -> Result<bool, Failure> {
    let outcome = connection.command(sql).await;
    Ok(refusal(connection, outcome).await?.is_ok())
}

/// As far as this task knows it.
#[derive(Default)]
struct Tail {
    chunks: usize,
    hashes: usize,
}

impl Tail {
    fn add(&mut self, hashes: usize) {
        self.chunks += 1;
        self.hashes += hashes;
    }
}

#[derive(Default)]
pub struct Claims {
    /// `None` for a ledger that the user may not keep.
    tails: BTreeMap<Ledger, Option<Tail>>,
}

impl Claims {
    async fn tail(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        ledger: &Ledger,
    ) -> Result<Option<&mut Tail>, Failure> {
        // An archive deletes no row unasked, so it needs no proof.
        if settings.flag(&keys::DELETE) && !self.tails.contains_key(ledger) {
            self.tails.insert(ledger.clone(), ledger.open(connection, settings).await?);
        }
        Ok(self.tails.get_mut(ledger).and_then(Option::as_mut))
    }

    /// Precedes the transaction for which it returns the statements.
    pub async fn prepare(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        all: BTreeMap<Ledger, Vec<u64>>,
    ) -> Result<Vec<Statement>, Failure> {
        let mut statements = Vec::new();
        for (ledger, hashes) in all {
            let Some(tail) = self.tail(connection, settings, &ledger).await? else { continue };
            if tail.chunks >= TAIL_CHUNKS_MAX || tail.hashes >= TAIL_HASHES_MAX {
                ledger.compact(connection).await?;
                *tail = Tail::default();
            }

            tail.add(hashes.len());
            statements.extend(ledger.insertions(connection.dialect, TAIL, &hashes));
        }
        Ok(statements)
    }

    /// Each part is a page. The tail comes first, because its hashes move to the others.
    pub async fn read(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        ledger: &Ledger,
        after: Option<&str>,
    ) -> Result<Page<u64>, Failure> {
        if self.tail(connection, settings, ledger).await?.is_none() {
            return Ok(Page { rows: Vec::new(), next: None });
        }

        let part = after.and_then(|part| part.parse().ok()).map_or(TAIL, |part: u64| part + 1);
        let (_, rows) = ledger.read(connection, part).await?;
        Ok(Page { rows, next: (part < PARTS).then(|| part.to_string()) })
    }
}

/// The keys that the records of native sources write.
pub fn of_rows(runs: &[Run], records: &[SinkRecord]) -> BTreeMap<Ledger, Vec<u64>> {
    let mut all: BTreeMap<Ledger, Vec<u64>> = BTreeMap::new();

    for Run { plan, rows, .. } in runs {
        let target = &plan.target;
        if plan.replaces_rows
            && target.action != Action::Delete
            && let Some(record) = rows.first().map(|row| &records[row.index])
            && let Some(source) = stamp_text(record).and_then(|text| writer_of(text.as_bytes()))
            && let Some(positions) = target.positions(&target.conflict).filter(|key| !key.is_empty())
        {
            let ledger = Ledger::new(&target.table, &writer_name(&record.origin.log.topic, Some(&source)));
            all.entry(ledger).or_default().extend(rows.iter().map(|row| {
                hash_key(positions.iter().map(|at| (&target.columns[*at], print(&row.cells[*at]))))
            }));
        }
    }
    all
}
