//! Records in `klamm_columns` who writes each table, so that sinks of any Connect cluster know of each other.
//!
//! A row of a JDBC copy does not show its writer, and the topic that would show it expires. So a repair takes such a
//! row for its source's only if the table has one mark, which was made while it had no other rows.

use super::{
    histories::{creation, refusal, store_of},
    keys,
};
use crate::database::{Connection, Dialect, Failure, Statement, TableName};
use klamm_connect_core::Settings;
use twox_hash::XxHash3_64;

const SOLE: &str = "sole writer";
const LATER: &str = "later writer";

/// No table has such a name, and the mark has no connector, so it is never read as a history.
fn prefix_of(table: &TableName) -> String {
    format!("writer {:016x} ", XxHash3_64::oneshot(table.name.as_bytes()))
}

fn name_of(table: &TableName, writer: &str) -> String {
    format!("{}{:016x}", prefix_of(table), XxHash3_64::oneshot(writer.as_bytes()))
}

/// Returns `None` if the database refuses, as it does without the store or a grant. No mark then proves anything.
async fn attempt(connection: &mut Connection, sql: String) -> Result<Option<Vec<String>>, Failure> {
    let outcome = connection.run(Statement::new(sql, &[])).await;
    let Ok(rows) = refusal(connection, outcome).await? else { return Ok(None) };

    rows.iter().map(|row| Ok(row.text(0)?.to_owned())).collect::<Result<_, _>>().map(Some)
}

/// Returns false if there is no store. Only a copy that may create tables, and can use a mark, creates it.
async fn open(
    connection: &mut Connection,
    settings: &Settings,
    table: &TableName,
    is_copy: bool,
) -> Result<bool, Failure> {
    if !connection.columns(&store_of(&table.schema)).await?.is_empty() {
        return Ok(true);
    }

    let creates = is_copy && (settings.flag(&keys::CREATE) || settings.flag(&keys::EVOLVE));
    if creates {
        attempt(connection, creation(connection.dialect, &table.schema)).await?;
    }
    Ok(creates)
}

async fn insert(
    connection: &mut Connection,
    table: &TableName,
    writer: &str,
    role: &str,
) -> Result<(), Failure> {
    let store = store_of(&table.schema).quoted(connection.dialect);
    let keep = match connection.dialect {
        Dialect::MySql => "ON DUPLICATE KEY UPDATE history = history",
        Dialect::Postgres => "ON CONFLICT DO NOTHING",
    };

    let name = name_of(table, writer);
    attempt(connection, format!("INSERT INTO {store} VALUES ('{name}', NULL, '{role}') {keep}"))
        .await
        .map(drop)
}

/// Precedes the first row of a writer. `is_copy` says that it has a native source, whose deletes it applies.
/// Returns true if such a table is known to be empty.
pub async fn announce(
    connection: &mut Connection,
    settings: &Settings,
    table: &TableName,
    writer: &str,
    is_copy: bool,
) -> Result<bool, Failure> {
    let first_row = format!("SELECT '' FROM {} LIMIT 1", table.quoted(connection.dialect));
    let is_empty = is_copy && attempt(connection, first_row).await?.is_some_and(|rows| rows.is_empty());

    if open(connection, settings, table, is_copy).await? {
        insert(connection, table, writer, if is_empty { SOLE } else { LATER }).await?;
    }
    Ok(is_empty)
}

/// For a table whose rows are all this writer's.
pub async fn claim(
    connection: &mut Connection,
    settings: &Settings,
    table: &TableName,
    writer: &str,
) -> Result<(), Failure> {
    if open(connection, settings, table, true).await? {
        insert(connection, table, writer, SOLE).await?;

        let (store, name) = (store_of(&table.schema).quoted(connection.dialect), name_of(table, writer));
        let sql = format!(
            "UPDATE {store} SET history = '{SOLE}' WHERE table_name = '{name}' AND history = '{LATER}'"
        );
        attempt(connection, sql).await?;
    }
    Ok(())
}

pub async fn is_sole(connection: &mut Connection, table: &TableName, writer: &str) -> Result<bool, Failure> {
    let (store, prefix) = (store_of(&table.schema).quoted(connection.dialect), prefix_of(table));
    let sql = format!("SELECT CONCAT(table_name, history) FROM {store} WHERE table_name LIKE '{prefix}%'");

    Ok(attempt(connection, sql).await? == Some(vec![name_of(table, writer) + SOLE]))
}
