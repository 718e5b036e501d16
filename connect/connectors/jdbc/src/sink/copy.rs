//! Lists, locks and deletes the rows of a table, for resync and verify (docs/internals/resync.md).

use super::{claims::hash_key, keys, state::TableState, statement::join, table::Table};
use crate::database::{Cause, Column, Connection, Failure, Keyset, Ranges, Row, Statement, TableName};
use klamm_connect_api::{
    Page, RowId, StoredRow,
    ranges::{KeyRange, RangeHash},
};
use klamm_connect_core::Settings;
use serde_json::json;
use std::sync::Arc;

const PAGE_ROWS: usize = 5000;
const KEYS_IN_STATEMENT: usize = 500;

pub struct KeyedTable {
    pub name: TableName,
    pub columns: Vec<Column>,
    pub state: Arc<TableState>,
    /// The first that is not NULL in a row identifies it. Its position is the row's *rank*. A missing table has none.
    keys: Vec<Keyset>,
    /// Those of [`TableState::claimed_keys`], each with its age.
    claimed_keys: Vec<(usize, Keyset)>,
}

fn encode(rank: usize, key: &[String]) -> String {
    json!([rank, key]).to_string()
}

/// For users, such as `shop=a, id=7`.
pub fn show_key<'a>(parts: impl Iterator<Item = (&'a String, String)>) -> String {
    let show = |(name, value): (&String, String)| {
        if value.contains([',', '"']) { format!("{name}={value:?}") } else { format!("{name}={value}") }
    };
    parts.map(show).collect::<Vec<_>>().join(", ")
}

impl KeyedTable {
    pub async fn new(
        settings: &Settings,
        table: Table<'_>,
        state: Arc<TableState>,
    ) -> Result<Option<Self>, Failure> {
        if state.is_key_due || !state.due_renames.is_empty() {
            return Err(Failure::new(Cause::Changed, format!("the sink is altering {}", table.name)));
        }

        let primary = table.connection.primary_key(&table.name).await?;
        let chosen = settings.list(&keys::PK_FIELDS).into_iter().map(str::to_owned).collect();
        let key = [primary, state.key(), chosen].iter().find_map(|names| table.keyset(names));
        if key.is_none() && !table.columns.is_empty() {
            return Ok(None);
        }

        let former = state.former_keys.iter().filter_map(|names| table.keyset(names));
        let keys = key.into_iter().chain(former).collect();
        let claimed = (1..).zip(&state.claimed_keys);
        let claimed_keys = claimed.filter_map(|(age, names)| Some((age, table.keyset(names)?))).collect();
        Ok(Some(Self { name: table.name, columns: table.columns, state, keys, claimed_keys }))
    }

    /// Another type can spell the same value differently.
    pub fn key_version(&self) -> String {
        let define = |column: &Column| format!("{} {} {:?}", column.name, column.cast, column.column_type());
        join(&self.keys, "; ", |key| join(&key.columns, ", ", define))
    }

    /// The expressions for [`KeyedTable::read_id`].
    pub fn id_expressions(&self) -> String {
        join(&self.keys, ", ", Keyset::texts)
    }

    pub fn read_id(&self, row: &Row, mut start: usize) -> Result<Option<RowId>, Failure> {
        for (rank, keyset) in self.keys.iter().enumerate() {
            if let Some(key) = keyset.read(row, start)? {
                return Ok(Some(RowId(encode(rank, &key).into_bytes())));
            }
            start += keyset.columns.len();
        }
        Ok(None)
    }

    pub async fn hash(
        &self,
        connection: &mut Connection,
        source: &RangeHash,
    ) -> Result<Option<String>, Failure> {
        let is_same_key = matches!(&self.keys[..], [key] if matches!(&key.columns[..], [column]
            if column.name.eq_ignore_ascii_case(&source.key) && !column.is_nullable));
        let ranges = Ranges::new(connection.dialect, &self.name, &self.columns, &source.key, &source.columns);
        let Some(ranges) = ranges.filter(|_| is_same_key && connection.dialect.engine() == source.engine)
        else {
            return Ok(None);
        };

        connection.begin().await?;
        let hash = ranges.hash(connection, &source.range).await?;
        connection.commit().await?;
        Ok(hash.map(|(_, hash)| hash))
    }

    pub async fn scan(
        &self,
        connection: &mut Connection,
        range: &KeyRange,
        after: Option<&str>,
    ) -> Result<Page<StoredRow>, Failure> {
        let (rank, mut key) =
            after.map(|after| self.decode(after.as_bytes())).transpose()?.unwrap_or_default();
        let Some(keyset) = self.keys.get(rank) else { return Ok(Page { rows: Vec::new(), next: None }) };
        let within =
            range.condition(connection.dialect.engine(), &connection.dialect.quote(&keyset.columns[0].name));
        let condition = format!("{} AND {within}", self.has_rank(rank));
        let claimed = join(&self.claimed_keys, "", |(_, keyset)| format!(", {}", keyset.texts()));
        let statement = keyset.page(&(keyset.texts() + &claimed), &condition, &key, PAGE_ROWS);

        let mut rows = Vec::new();
        for row in connection.run(statement).await? {
            key = keyset.read(&row, 0)?.expect("the statement selects no NULL");
            let shown = show_key(keyset.columns.iter().map(|column| &column.name).zip(key.clone()));

            let (mut key_hashes, mut start) = (vec![self.hash_key(rank, keyset, &key)], key.len());
            for (age, earlier) in &self.claimed_keys {
                key_hashes.extend(earlier.read(&row, start)?.map(|key| self.hash_key(*age, earlier, &key)));
                start += earlier.columns.len();
            }
            rows.push(StoredRow {
                id: RowId(encode(rank, &key).into_bytes()),
                key: shown,
                writer: None,
                key_hashes,
            });
        }

        let next = match rows.len() {
            PAGE_ROWS => Some(encode(rank, &key)),
            _ => (rank + 1 < self.keys.len()).then(|| encode(rank + 1, &[])),
        };
        Ok(Page { rows, next })
    }

    /// `age` counts the changes of the table's key since this one.
    fn hash_key(&self, age: usize, keyset: &Keyset, key: &[String]) -> u64 {
        hash_key(self.state.key_number.wrapping_sub(age), keyset.columns.iter().zip(key))
    }

    pub fn hash_keys(&self, rows: &[RowId]) -> Result<Vec<u64>, Failure> {
        let hash = |(rank, key): (usize, Vec<String>)| self.hash_key(rank, &self.keys[rank], &key);
        rows.iter().map(|RowId(bytes)| self.decode(bytes).map(hash)).collect()
    }

    /// Begins a transaction that sees the later commits of other tasks.
    pub async fn lock(&self, connection: &mut Connection, rows: &[RowId]) -> Result<Vec<RowId>, Failure> {
        connection.begin_read_committed().await?;

        let mut locked = Vec::new();
        for mut statement in self.statements(&format!("SELECT {}", self.id_expressions()), rows)? {
            statement.sql.push_str(" FOR UPDATE");
            for row in connection.run(statement).await? {
                locked.extend(self.read_id(&row, 0)?);
            }
        }
        Ok(locked)
    }

    /// Ends the transaction of [`KeyedTable::lock`].
    pub async fn delete(&self, connection: &mut Connection, rows: &[RowId]) -> Result<(), Failure> {
        for statement in self.statements("DELETE", rows)? {
            // Unlike in a batch of records, nothing limits the retries after MySQL's error for a missing right.
            connection.execute(statement).await.map_err(|failure| {
                failure.counted(&mut 0, 0).during(format_args!("cannot delete from {}", self.name))
            })?;
        }
        connection.commit().await
    }

    fn statements(&self, verb: &str, rows: &[RowId]) -> Result<Vec<Statement>, Failure> {
        let mut by_rank = vec![Vec::new(); self.keys.len()];
        for RowId(bytes) in rows {
            let (rank, key) = self.decode(bytes)?;
            by_rank[rank].push(key);
        }

        let mut statements = Vec::new();
        for (rank, keys) in by_rank.iter().enumerate() {
            let chunks = keys.chunks(KEYS_IN_STATEMENT);
            statements.extend(chunks.map(|keys| self.keys[rank].for_keys(verb, &self.has_rank(rank), keys)));
        }
        Ok(statements)
    }

    fn has_rank(&self, rank: usize) -> String {
        let lacks_newer = join(&self.keys[..rank], "", |key| format!(" AND NOT ({})", key.completeness()));
        format!("{}{lacks_newer}", self.keys[rank].completeness())
    }

    /// A part of a longer key would match other rows.
    fn decode(&self, bytes: &[u8]) -> Result<(usize, Vec<String>), Failure> {
        let fits = |(rank, key): &(usize, Vec<String>)| {
            self.keys.get(*rank).is_some_and(|keyset| key.is_empty() || key.len() == keyset.columns.len())
        };
        let decoded = serde_json::from_slice(bytes).ok().filter(fits);
        decoded.ok_or_else(|| Failure::new(Cause::Changed, format!("the key of {} has changed", self.name)))
    }
}
