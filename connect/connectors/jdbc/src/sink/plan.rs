//! The columns to which the records of one topic and schema are written.

use super::{
    carried,
    cell::Encoder,
    evolve::Named,
    fit,
    intervals::Intervals,
    keys,
    layout::{Part, Shape},
    logical, moves, plain, printed,
    state::TableState,
    statement::{Action, Row, Target},
    table::Table,
};
use crate::{
    database::{Cause, Column, Failure, Parameter, Statement, TableName, list_names},
    rest::{self, Rest},
};
use klamm_connect_api::{Rejected, SinkRecord, Trace};
use klamm_connect_core::{
    DataError, Defaults, Distortion, Settings, Value,
    carried::{self as header, Carried},
    evolution::{
        COLUMNS_HEADER, ColumnType, DeclaredField, Identity, PATCH_HEADER, Stamp, Target as StatedTarget,
        UNCHANGED_HEADER, header_text, is_unavailable, unchanged_fields,
    },
    logical::iso,
    numbered::Numbered,
};
use std::sync::Arc;

pub struct Plan {
    pub target: Target,
    /// While rows lack a new key: the target for [`Action::Adopt`], with the positions of its columns in `target`.
    pub adoption: Option<(Target, Vec<usize>)>,
    /// Only with `auto.evolve`.
    pub basis: Option<Basis>,
    /// The parts for which the records leave out an unchanged value.
    pub unavailable: Vec<Part>,
    /// Those parts are not written, so a row keeps their values.
    pub replaces_rows: bool,
    /// A rounded value is a misfit also in a column whose type asks for that.
    pub is_exact: bool,
    /// One for each column of the target.
    bindings: Vec<Binding>,
    available: Vec<Part>,
    /// The columns of the unavailable parts.
    kept: Vec<Column>,
    deletes_rows: bool,
    defaults: Defaults,
    allows_rounding: bool,
    creates_tables: bool,
    key_shape: Shape,
    value_shape: Shape,
    stamp_text: Option<String>,
    is_again: Option<bool>,
}

/// The history on which a plan was made, and what it said about the plan's first record.
pub struct Basis {
    pub state: Arc<TableState>,
    pub stamp: Option<Stamp>,
    pub targets: Option<Vec<StatedTarget>>,
    pub fields: Vec<DeclaredField>,
    pub former_columns: Vec<String>,
    /// The fields that are not written.
    pub superseded: Vec<DeclaredField>,
    pub is_settled: bool,
}

struct Binding {
    part: Part,
    /// The type of the column, if it does not hold each value of the field and no user has asked for its rounding.
    narrow_type: Option<ColumnType>,
    is_retyped: bool,
    /// It is an interval, and its column has ISO 8601.
    is_spelled: bool,
    may_widen: bool,
    /// That of the column, for a plain part.
    definition: String,
}

pub fn stamp_text(record: &SinkRecord) -> Option<&str> {
    header_text(&record.record.headers, COLUMNS_HEADER)
}

/// `None` unless the record has a number.
pub fn is_again(record: &SinkRecord) -> Option<bool> {
    Numbered::of(&record.record).map(|number| matches!(number, Numbered::Again(_)))
}

/// Returns the test for the parts that a record leaves out, by Debezium's placeholder or by a header.
fn left_out(record: &SinkRecord) -> impl Fn(&Part) -> bool {
    let unchanged =
        header_text(&record.record.headers, UNCHANGED_HEADER).map(unchanged_fields).unwrap_or_default();
    let patched = header_text(&record.record.headers, PATCH_HEADER).map(unchanged_fields);

    move |part: &Part| {
        let is_spared = patched.as_ref().is_some_and(|fields| !fields.contains(&part.name));
        !part.is_key && (is_spared || unchanged.contains(&part.name) || is_unavailable(&part.value(record)))
    }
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
            _ if !parts.iter().any(|part| part.is_key) => Action::Insert,
            "upsert" => Action::Upsert,
            "update" => Action::Update,
            // A row that is sent again has the same number.
            _ if parts.iter().any(Part::is_number) => Action::Upsert,
            _ => Action::Insert,
        };
        let (unavailable, available) = parts.iter().cloned().partition(left_out(record));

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
            adoption: None,
            basis: None,
            unavailable,
            replaces_rows,
            is_exact: false,
            bindings: Vec::new(),
            available,
            kept: Vec::new(),
            deletes_rows: settings.flag(&keys::DELETE),
            defaults: Defaults::of(settings, false),
            allows_rounding: Distortion::Rounded.is_accepted(settings),
            creates_tables: settings.flag(&keys::CREATE),
            key_shape: Shape::of(&record.record.key),
            value_shape: Shape::of(&record.record.value),
            stamp_text: stamp_text(record).map(str::to_owned),
            is_again: is_again(record),
        }
    }

    /// An upsert that leaves out a NOT NULL column fails even if its row exists, so it must be an update then.
    pub fn is_partial(&self) -> bool {
        self.target.action == Action::Upsert && self.replaces_rows && !self.unavailable.is_empty()
    }

    pub fn is_plain(&self) -> bool {
        self.bindings.iter().any(|binding| binding.part.is_plain)
    }

    pub fn keeps_value(&self, part: &Part) -> bool {
        self.replaces_rows && self.unavailable.iter().any(|one| one.name == part.name)
    }

    /// Finds the column of each part.
    pub fn bind(
        &mut self,
        table: &Table<'_>,
        named: &Named<'_>,
        state: &TableState,
        intervals: &Intervals,
    ) -> Result<(), Failure> {
        let history = &state.history;
        for (name, part) in named {
            if self.keeps_value(part) {
                self.kept.extend(table.column(name).cloned());
                continue;
            }
            if part.origin.as_deref() == Some(rest::UNKNOWN)
                && table.column(name).is_none_or(|column| table.computes(column))
            {
                continue;
            }

            let column = find_column(table, name, part)?;
            if self.target.columns.contains(column) {
                let why = format!("two fields belong to the column {} of {}", column.name, table.name);
                return Err(Failure::new(Cause::Row, why));
            }

            // With `auto.evolve`, a column must follow its field, also if the database refuses to widen it.
            let may_be_own = self.creates_tables || history.owns(name);
            self.bindings.push(Binding {
                part: Part::clone(part),
                narrow_type: fit::narrow_type(column, fit::field_type(part))
                    .filter(|_| {
                        self.is_exact
                            || history.is_retyped(name)
                            || !fit::is_declared(column, part, may_be_own)
                    })
                    .filter(|_| !self.allows_rounding),
                is_retyped: history.is_retyped(name) || history.is_set_aside(name),
                is_spelled: intervals.spells(table, column, part),
                may_widen: history.owns(name),
                definition: table.definitions.get(&column.name).cloned().unwrap_or_default(),
            });
            self.target.keys += usize::from(part.is_key);
            self.target.conflict.extend(part.is_key.then(|| column.name.clone()));
            self.target.columns.push(column.clone());
        }

        // After a rewind, the records can have a key that the table has given up.
        if let Some(key) = table.keyset(&state.key()).filter(|_| state.follows_key(table)) {
            self.target.conflict = key.columns.into_iter().map(|column| column.name).collect();
        }
        self.adoption = state.former_keys.first().and_then(|former| self.plan_adoption(former));
        Ok(())
    }

    fn plan_adoption(&self, former_key: &[String]) -> Option<(Target, Vec<usize>)> {
        let mut positions = self.target.positions(former_key)?;
        let mut added = self.target.positions(&self.target.conflict)?;
        added.retain(|at| !positions.contains(at));
        positions.extend(&added);

        (!added.is_empty())
            .then(|| (self.target.select(Action::Adopt, &positions, former_key.len()), positions))
    }

    /// For a record of the same topic.
    pub fn fits(&self, record: &SinkRecord) -> bool {
        let has_shape = (self.target.action == Action::Delete) == record.record.value.value.is_null()
            && self.key_shape.fits(&record.record.key)
            && self.value_shape.fits(&record.record.value);
        if !has_shape {
            return false;
        }

        let is_left_out = left_out(record);
        self.stamp_text.as_deref() == stamp_text(record)
            && self.is_again == is_again(record)
            && self.unavailable.iter().all(&is_left_out)
            && !self.available.iter().any(&is_left_out)
            && !self.needs_wider_column(record)
    }

    fn needs_wider_column(&self, record: &SinkRecord) -> bool {
        let all = Carried::of(&record.record);

        !all.is_empty()
            && self.bindings.iter().zip(&self.target.columns).any(
                |(Binding { part, may_widen, .. }, column)| {
                    *may_widen && carried::needed_type(self.target.dialect, column, part, &all).is_some()
                },
            )
    }

    /// Returns the statement that must precede this row, if it belongs to a changed key ([`moves`]).
    pub fn moving(&self, encoder: &Encoder, record: &SinkRecord, row: &Row) -> Option<Statement> {
        let all = Some(Carried::of(&record.record)).filter(|all| !all.is_empty() && self.replaces_rows)?;

        let other = self.bindings[..self.target.keys].iter().enumerate().map(|(at, Binding { part, .. })| {
            let found = all.iter().find(|one| one.cause == header::Cause::OtherKey && part.is_at(one))?;
            let value = header::key_value(found.text.as_ref()?, &part.value(record))?;
            Some(self.encode(at, encoder, record, &value).ok()?.0)
        });
        let other = other.collect::<Option<Vec<_>>>().filter(|cells| !cells.is_empty())?;
        moves::statement(&self.target, row, &other, &self.kept, self.deletes_rows)
    }

    pub fn row(&self, encoder: &Encoder, record: &SinkRecord, index: usize) -> Result<Row, Rejected> {
        let all = Carried::of(&record.record);
        let mut cells = Vec::with_capacity(self.bindings.len());
        for at in 0..self.bindings.len() {
            cells.push(match self.cell(at, encoder, record, &all) {
                Ok((parameter, None)) => parameter,
                Ok((_, Some(reason))) => return Err(Rejected { index, reason, needs: Trace::DeadLetter }),
                Err(reason) => return Err(Rejected::new(index, reason)),
            });
        }
        Ok(Row { index, cells })
    }

    /// Returns the parameter for one column of the target. If the column could take only another value, as Java writes
    /// it, it also returns the reason. `all` are the entries of the record's header.
    pub fn cell(
        &self,
        at: usize,
        encoder: &Encoder,
        record: &SinkRecord,
        all: &[Carried],
    ) -> Result<(Parameter, Option<DataError>), DataError> {
        let Binding { part, is_spelled, .. } = &self.bindings[at];
        let column = &self.target.columns[at];
        if let Some(value) = carried::value(self.target.dialect, column, part, all, *is_spelled)? {
            return Ok((encoder.parameter(&value, None, column.kind).map_err(DataError)?, None));
        }

        let value = part.value(record);
        let value = self.defaults.apply(&part.schema, &value);
        let lacks_default =
            value.is_null() && part.schema.default.is_some() && self.defaults != Defaults::Never;
        if lacks_default && (part.is_key || !(column.is_nullable || column.is_auto_increment)) {
            let reason = format!(
                "field {}: it is null, which its column does not allow. Allow NULL there, or set \
                 replace.null.with.default=true to write the field's default.",
                part.name
            );
            return Ok((Parameter::Null, Some(DataError(reason))));
        }
        if part.is_key && value.is_null() {
            return Err(DataError(format!("{} belongs to the primary key, and is null", part.name)));
        }
        self.encode(at, encoder, record, value)
    }

    fn encode(
        &self,
        at: usize,
        encoder: &Encoder,
        record: &SinkRecord,
        value: &Value,
    ) -> Result<(Parameter, Option<DataError>), DataError> {
        let Binding { part, narrow_type, is_retyped, is_spelled, definition, .. } = &self.bindings[at];
        let column = &self.target.columns[at];
        if part.is_plain {
            return plain::Slot { encoder, column, definition }.cell(value, self.allows_rounding);
        }

        let bad = |why: String| DataError(format!("field {}: {why}", part.name));
        let converted = match value {
            Value::Int64(micros) if *is_spelled => Some(Value::String(iso::format_duration(*micros))),
            Value::String(text) if part.origin.as_deref() == Some(rest::UNKNOWN) => {
                printed::read(&encoder.times, text, column.kind).map_err(bad)?
            }
            _ => {
                logical::convert(&encoder.times, &part.schema, value, column).map_err(|error| bad(error.0))?
            }
        };
        let converted =
            converted.or_else(|| is_retyped.then(|| logical::widen(&part.schema, value, column))?);
        let value = converted.as_ref().unwrap_or(value);
        let parameter = encoder.parameter(value, Rest::find(&record.record.headers, &part.name), column.kind);
        let parameter = parameter.map_err(bad)?;

        let narrowed = fit::narrowed(column.kind, value);
        let value = narrowed.as_ref().unwrap_or(value);
        let is_rounded = narrow_type.is_some_and(|kind| fit::is_misfit(kind, value, &parameter));
        Ok((parameter, is_rounded.then(|| Distortion::Rounded.refusal(&part.name))))
    }
}

pub fn missing_table(table: &TableName) -> String {
    format!("the table {table} does not exist. Create it, or set auto.create=true")
}

pub fn find_column<'a>(table: &'a Table<'_>, name: &str, part: &Part) -> Result<&'a Column, Failure> {
    let found = Identity::of(name, &part.schema).names().find_map(|name| table.column(name));

    found.ok_or_else(|| {
        let names = list_names(table.columns.iter().map(|column| &column.name));
        let hint = match part.is_key {
            false if part.is_plain => {
                "(auto.evolve adds none without a schema: add it, or name the other fields in fields.whitelist)"
            }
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
