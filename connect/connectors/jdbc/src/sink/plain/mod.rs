//! Records without a schema, such as plain JSON. Each value takes the type of its column in an existing table.

mod slot;

pub use slot::Slot;

use super::{
    histories::refusal,
    keys,
    statement::{Row, Target, text},
};
use crate::database::{Cause, Column, Connection, Dialect, Failure, Parameter, Statement, TableName};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::Settings;
use std::collections::{BTreeMap, BTreeSet};

/// All that a plan needs to know of its table.
pub struct Description {
    pub name: TableName,
    pub columns: Vec<Column>,
    /// See [`Connection::definitions`].
    pub definitions: BTreeMap<String, String>,
    /// See [`Connection::unique_keys`].
    pub unique_keys: Option<Vec<BTreeSet<String>>>,
}

impl Description {
    pub async fn read(
        connection: &mut Connection,
        name: TableName,
        columns: Vec<Column>,
    ) -> Result<Self, Failure> {
        // MySQL shows them only to a user with a right to the whole table.
        let definitions = connection.definitions(&name, &columns).await;
        let definitions = refusal(connection, definitions).await?.unwrap_or_default();

        let is_mysql = connection.dialect == Dialect::MySql;
        let unique_keys = if is_mysql { connection.unique_keys(&name).await? } else { None };
        Ok(Self { name, columns, definitions, unique_keys })
    }
}

/// With `auto.create`, a later record with a schema can still create the table, so only this record is bad.
pub fn missing_table(settings: &Settings, table: &TableName, record: &SinkRecord) -> Failure {
    let value = &record.record.value;
    let what = if value.schema.is_none() && !value.value.is_null() { "value" } else { "key" };

    Failure::new(
        if settings.flag(&keys::CREATE) { Cause::Row } else { Cause::Other },
        why_missing(table, what),
    )
}

/// `what` is `key` or `value`.
pub fn why_missing(table: &TableName, what: &str) -> String {
    format!(
        "the {what} has no schema, and the table {table} does not exist, so the types of its columns are unknown. \
         Create the table with a column for each field. auto.create needs a schema: Avro, Protobuf, JSON Schema, or one \
         in {what}.converter.schema.content with {what}.converter.schemas.enable=true. A JSON Schema with a free-form \
         object, a union or recursion also needs {what}.converter.klamm.untyped.as.json=true"
    )
}

/// Finds the column whose type has refused a value of the row. Unlike MySQL, PostgreSQL does not name it.
pub async fn blame<'a>(
    connection: &mut Connection,
    target: &'a Target,
    row: &Row,
    failure: &Failure,
) -> Result<Option<&'a Column>, Failure> {
    if target.dialect == Dialect::MySql {
        return Ok(None);
    }

    let table = target.table.quoted(Dialect::Postgres);
    let sql = format!("SELECT '' FROM json_populate_record(NULL::{table}, json_object($1, $2))");
    let mut suspects = 0..target.columns.len();
    loop {
        let first = suspects.start..suspects.start + suspects.len().div_ceil(2);
        let names = target.columns[first.clone()].iter().map(|column| Some(column.name.as_str())).collect();
        let values = row.cells[first.clone()].iter().map(text).collect();
        let parameters = vec![Parameter::Texts(names), Parameter::Texts(values)];

        connection.set_savepoint().await?;
        let found = match connection.run(Statement { sql: sql.clone(), parameters }).await {
            Err(outage @ Failure { cause: Cause::Outage, .. }) => return Err(outage),
            outcome => outcome.err(),
        };
        connection.end_savepoint(found.is_none()).await?;

        match found {
            Some(found) if first.len() == 1 => {
                return Ok((found.message == failure.message).then_some(&target.columns[first.start]));
            }
            Some(_) => suspects = first,
            None if first == suspects => return Ok(None),
            None => suspects.start = first.end,
        }
    }
}
