//! The columns to which the records of one topic and schema are written.

use super::{
    cell::Encoder,
    evolve::Named,
    fit, keys,
    layout::Part,
    logical,
    statement::{Action, Row, Target},
    table::Table,
};
use crate::{
    database::{Cause, Column, Failure, TableName, list_names},
    legacy::doubt::Doubt,
    rest::Rest,
};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{
    SchemaRef, Settings,
    evolution::{ALLOW_ROUNDING, ColumnType, DeclaredField, History, Identity, is_unavailable},
};
use std::sync::Arc;

pub struct Plan {
    pub target: Target,
    /// Only with `auto.evolve`.
    pub basis: Option<Basis>,
    /// The parts for which the records have Debezium's placeholder of an unchanged value.
    pub unavailable: Vec<Part>,
    /// Those parts are not written, so a row keeps their values.
    pub replaces_rows: bool,
    /// One for each column of the target.
    bindings: Vec<Binding>,
    available: Vec<Part>,
    uses_defaults: bool,
    allows_rounding: bool,
    key_schema: Option<SchemaRef>,
    value_schema: Option<SchemaRef>,
}

/// The history on which a plan was made, and what it said about the plan's first record.
pub struct Basis {
    pub history: Arc<History>,
    pub fields: Vec<DeclaredField>,
    pub former_columns: Vec<String>,
    /// The fields that are not written.
    pub superseded: Vec<DeclaredField>,
    pub is_settled: bool,
}

struct Binding {
    part: Part,
    /// The type of the column, if it does not hold each value of the field and its rounding is to be counted.
    narrow_type: Option<ColumnType>,
    is_retyped: bool,
}

fn lacks_value(part: &Part, record: &SinkRecord) -> bool {
    !part.is_key && is_unavailable(&part.value(record))
}

impl Plan {
    /// It writes nothing until [`Plan::bind`].
    pub fn new(
        settings: &Settings,
        table: &Table<'_>,
        record: &SinkRecord,
        parts: &[Part],
        replaces_rows: bool,
    ) -> Self {
        let action = match settings.choice(&keys::INSERT_MODE) {
            _ if record.record.value.value.is_null() => Action::Delete,
            "upsert" => Action::Upsert,
            "update" => Action::Update,
            _ => Action::Insert,
        };
        let (unavailable, available) = parts.iter().cloned().partition(|part| lacks_value(part, record));

        Self {
            target: Target {
                dialect: table.dialect(),
                table: table.name.clone(),
                action,
                columns: Vec::new(),
                keys: 0,
                conflict: Vec::new(),
                is_guarded: false,
            },
            basis: None,
            unavailable,
            replaces_rows,
            bindings: Vec::new(),
            available,
            uses_defaults: settings.flag(&keys::DEFAULTS),
            allows_rounding: settings.flag(&ALLOW_ROUNDING),
            key_schema: record.record.key.schema.clone(),
            value_schema: record.record.value.schema.clone(),
        }
    }

    pub fn keeps_value(&self, part: &Part) -> bool {
        self.replaces_rows && self.unavailable.iter().any(|one| one.name == part.name)
    }

    /// Finds the column of each part.
    pub fn bind(&mut self, table: &Table<'_>, named: &Named<'_>, history: &History) -> Result<(), Failure> {
        for (name, part) in named {
            if self.keeps_value(part) {
                continue;
            }

            let column = find_column(table, name, part)?;
            if self.target.columns.contains(column) {
                let why = format!("two fields belong to the column {} of {}", column.name, table.name);
                return Err(Failure::new(Cause::Row, why));
            }

            let is_narrow =
                |kind: &ColumnType| fit::field_type(part).and_then(|field| kind.join(field)) != Some(*kind);
            self.bindings.push(Binding {
                part: Part::clone(part),
                narrow_type: column
                    .fixed_point
                    .or(column.column_type().filter(is_narrow))
                    .filter(|_| !self.allows_rounding),
                is_retyped: history.is_retyped(name) || history.is_set_aside(name),
            });
            self.target.keys += usize::from(part.is_key);
            self.target.conflict.extend(part.is_key.then(|| column.name.clone()));
            self.target.columns.push(column.clone());
        }

        // After a rewind, the records can have a key that the table has given up.
        let key: Vec<String> = history.key().cloned().collect();
        if !key.is_empty() && table.has_key(&key) {
            self.target.conflict = table.key();
        }
        Ok(())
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
            && self.unavailable.iter().all(|part| lacks_value(part, record))
            && !self.available.iter().any(|part| lacks_value(part, record))
    }

    pub fn row(
        &self,
        encoder: &Encoder,
        doubt: Option<&Doubt>,
        record: &SinkRecord,
        index: usize,
    ) -> Result<Row, Failure> {
        let mut row = Row { index, cells: Vec::with_capacity(self.bindings.len()), rounded: Vec::new() };
        for (Binding { part, narrow_type, is_retyped }, column) in
            self.bindings.iter().zip(&self.target.columns)
        {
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

            let bad = |why: String| Failure::new(Cause::Row, why).during(format_args!("field {}", part.name));
            let converted = logical::convert(&encoder.times, &part.schema, value, column)
                .map_err(|error| bad(error.0))?;
            let converted =
                converted.or_else(|| is_retyped.then(|| logical::widen(&part.schema, value, column))?);
            let value = converted.as_ref().unwrap_or(value);
            let parameter =
                encoder.parameter(value, Rest::find(&record.record.headers, &part.name), column.kind);
            let parameter = parameter.map_err(bad)?;

            if narrow_type.is_some_and(|kind| fit::is_misfit(kind, value, &parameter)) {
                row.rounded.push(row.cells.len());
            }
            row.cells.push(parameter);
        }
        Ok(row)
    }
}

pub fn missing_table(table: &TableName) -> String {
    format!("the table {table} does not exist. Create it, or set auto.create=true")
}

fn find_column<'a>(table: &'a Table<'_>, name: &str, part: &Part) -> Result<&'a Column, Failure> {
    let found = Identity::of(name, &part.schema).names().find_map(|name| table.column(name));

    found.ok_or_else(|| {
        let names = list_names(table.columns.iter().map(|column| &column.name));
        let hint = match part.is_key {
            true => {
                "for the key (if the source has renamed or added it, do the same here and restart the task)"
            }
            false => "(auto.evolve=true would add it)",
        };
        Failure::new(
            Cause::Row,
            format!("the table {} has no column {name} {hint}. Its columns: {names}", table.name),
        )
    })
}
