//! Finds the table and the columns for records of one topic and schema, and creates what is missing.

use super::{
    cell::Encoder,
    definition,
    doubt::Doubt,
    keys,
    layout::{self, Part},
    logical,
    names::{find_table, fold},
    statement::{Action, Target},
};
use crate::{
    database::{Cause, Column, Connection, Failure, Parameter, TableName, find_column, list_names},
    rest::Rest,
};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{SchemaRef, Settings};
use std::sync::Arc;

pub struct Plan {
    pub target: Target,
    parts: Vec<Part>,
    uses_defaults: bool,
    key_schema: Option<SchemaRef>,
    value_schema: Option<SchemaRef>,
}

impl Plan {
    /// [`Cause::Row`] means that this record cannot be written.
    pub async fn new(
        settings: &Settings,
        connection: &mut Connection,
        record: &SinkRecord,
    ) -> Result<Self, Failure> {
        let (dialect, bad) = (connection.dialect, |why| Failure::new(Cause::Row, why));
        let parts = layout::parts(settings, record).map_err(bad)?;
        let action = match settings.choice(&keys::INSERT_MODE) {
            _ if record.record.value.value.is_null() => Action::Delete,
            "upsert" => Action::Upsert,
            "update" => Action::Update,
            _ => Action::Insert,
        };
        let named: Vec<_> = parts.iter().map(|part| (fold(settings, dialect, &part.name), part)).collect();
        named.iter().try_for_each(|(name, _)| dialect.check_name(name)).map_err(bad)?;

        let (table, mut existing) = find_table(settings, connection, &record.record.topic).await?;
        let mut target = Target { dialect, table, action, columns: Vec::new(), keys: 0 };
        let table = &target.table;
        if existing.is_empty() && !settings.flag(&keys::CREATE) {
            return Err(Failure::other(missing_table(table)));
        }
        // A key alone does not tell the columns, and a table that does not exist has no row to delete.
        if existing.is_empty() && action != Action::Delete {
            existing =
                define(connection, table, &existing, &definition::create_table(dialect, table, &named))
                    .await?;
        }
        for (name, part) in if existing.is_empty() { &[][..] } else { &named } {
            if find_column(&existing, name).is_none() && settings.flag(&keys::EVOLVE) && !part.is_key {
                existing =
                    define(connection, table, &existing, &definition::add_column(dialect, table, name, part))
                        .await?;
            }
            let column =
                find_column(&existing, name).map(|index| existing[index].clone()).ok_or_else(|| {
                    let names = list_names(existing.iter().map(|column| &column.name));
                    let hint = if part.is_key { "for the key" } else { "(auto.evolve=true would add it)" };
                    bad(format!("the table {table} has no column {name} {hint}. Its columns: {names}"))
                })?;
            if target.columns.contains(&column) {
                return Err(bad(format!("two fields belong to the column {} of {table}", column.name)));
            }
            target.keys += usize::from(part.is_key);
            target.columns.push(column);
        }
        let (key_schema, value_schema) =
            (record.record.key.schema.clone(), record.record.value.schema.clone());
        Ok(Self { target, parts, uses_defaults: settings.flag(&keys::DEFAULTS), key_schema, value_schema })
    }

    /// For a record of the same topic.
    pub fn fits(&self, record: &SinkRecord) -> bool {
        let same = |ours: &Option<SchemaRef>, theirs: &Option<SchemaRef>| match (ours, theirs) {
            (Some(ours), Some(theirs)) => Arc::ptr_eq(ours, theirs) || ours == theirs,
            _ => ours.is_none() && theirs.is_none(),
        };
        (self.target.action == Action::Delete) == record.record.value.value.is_null()
            && same(&self.key_schema, &record.record.key.schema)
            && same(&self.value_schema, &record.record.value.schema)
    }

    pub fn row(
        &self,
        encoder: &Encoder,
        doubt: Option<&Doubt>,
        record: &SinkRecord,
    ) -> Result<Vec<Parameter>, Failure> {
        let mut row = Vec::with_capacity(self.parts.len());
        for (part, column) in self.parts.iter().zip(&self.target.columns) {
            let value = part.value(record);
            let default = part.schema.default.as_ref().filter(|_| self.uses_defaults && value.is_null());
            let value = default.unwrap_or(&value);
            if part.is_key && value.is_null() {
                return Err(Failure::new(
                    Cause::Row,
                    format!("{} belongs to the primary key, and is null", part.name),
                ));
            }
            if let Some(doubt) = doubt {
                doubt.check(value, column)?;
            }

            let bad = |why: String| Failure::new(Cause::Row, why).during(&part.name);
            let converted = logical::convert(&encoder.times, &part.schema, value, column)
                .map_err(|error| bad(error.0))?;
            let value = converted.as_ref().unwrap_or(value);
            let parameter =
                encoder.parameter(value, Rest::find(&record.record.headers, &part.name), column.kind);
            row.push(parameter.map_err(bad)?);
        }
        Ok(row)
    }
}

pub fn missing_table(table: &TableName) -> String {
    format!("the table {table} does not exist. Create it, or set auto.create=true")
}

/// Returns the columns after the statement. Another task may run the same statement at the same time. Only the
/// columns tell that, because the error is the same for a name that can never be used, such as PostgreSQL's `xmin`.
async fn define(
    connection: &mut Connection,
    table: &TableName,
    before: &[Column],
    sql: &str,
) -> Result<Vec<Column>, Failure> {
    let outcome = connection.command(sql).await;
    if let Err(failure @ Failure { cause: Cause::Outage, .. }) = outcome {
        return Err(failure);
    }
    let after = connection.columns(table).await?;
    match outcome {
        Ok(()) if after.is_empty() => {
            Err(Failure::other(format!("the user cannot see the new table {table}")))
        }
        Ok(()) => {
            tracing::info!(sql, "changed a table");
            Ok(after)
        }
        Err(_) if after != before => {
            Err(Failure::new(Cause::Changed, format!("another task has changed {table}")))
        }
        Err(failure) => Err(Failure::other(format!("cannot create or extend {table}: {}", failure.message))),
    }
}
