//! The statement that reads the new rows of a table, and the records for them.

use super::{
    cursor::{Cursor, Mode},
    fields::Mapping,
    keys,
    order::Order,
    tables::Input,
};
use crate::{
    database::{Address, Column, Dialect, Failure, Parameter, Row, SqlType, Statement},
    rest::Rest,
    time::{self, Zone},
};
use klamm_connect_core::{Data, Field, Header, Kind, Problem, Schema, SchemaRef, Settings, Struct, Value};

/// 0001-01-01. MySQL's zero dates are before it.
const FIRST_TIME: i64 = -62_135_596_800_000_000;

pub struct Scan {
    pub columns: Vec<Column>,
    pub mode: Mode,
    mapping: Mapping,
    kinds: Vec<SqlType>,
    schema: SchemaRef,
    select: String,
    suffix: String,
    /// Positions in `columns`.
    times: Vec<usize>,
    id: Option<usize>,
    /// For each column, whether the log has said that a field differs from the value.
    has_warned: Vec<bool>,
}

impl Scan {
    pub fn new(
        settings: &Settings,
        address: &Address,
        input: &Input,
        columns: Vec<Column>,
    ) -> Result<Self, Vec<Problem>> {
        let (mode, mapping) = (Mode::of(settings), Mapping::of(settings, address));
        let order = Order { settings, address, input, columns: &columns };
        let (times, id) = match (order.times(mode), order.id(mode)) {
            (Ok(times), Ok(id)) => (times, id),
            (times, id) => return Err(times.err().into_iter().chain(id.err()).collect()),
        };
        let field =
            |column: &Column| Field { name: column.name.clone(), schema: mapping.schema(column).shared() };
        let schema = Schema::of(Kind::Struct(columns.iter().map(field).collect()));
        let (schema, from) = match input {
            Input::Table(table) => (schema.named(&table.name), table.quoted(address.dialect)),
            Input::Query(query) => (schema, format!("({query}\n)")),
        };
        let expressions: Vec<String> = columns.iter().map(|column| mapping.expression(column)).collect();
        Ok(Self {
            mode,
            kinds: columns.iter().map(|column| mapping.kind(column)).collect(),
            schema: schema.shared(),
            select: format!("SELECT {} FROM {from} q", expressions.join(", ")),
            suffix: settings.text(&keys::SUFFIX).to_owned(),
            has_warned: vec![false; columns.len()],
            times,
            id,
            mapping,
            columns,
        })
    }

    /// True if the timestamp column has no zone.
    pub fn is_local(&self) -> bool {
        self.times.first().is_some_and(|index| self.columns[*index].kind == SqlType::Local)
    }

    /// The zone of the timestamp column.
    pub fn zone(&self) -> Zone {
        if self.is_local() { self.mapping.zone.clone() } else { Zone::UTC }
    }

    /// True if the result may end before the last row of a timestamp.
    pub fn may_be_limited(&self) -> bool {
        !self.suffix.is_empty()
    }

    /// Selects the rows after `cursor` whose time is before `end`.
    pub fn statement(&self, cursor: Cursor, end: i64) -> Statement {
        let dialect = self.mapping.dialect;
        let name = |index: &usize| format!("q.{}", dialect.quote(&self.columns[*index].name));
        let id = self.id.as_ref().map(name);
        let time = match self.times.as_slice() {
            [] => None,
            [only] => Some(name(only)),
            several => Some(format!("COALESCE({})", several.iter().map(name).collect::<Vec<_>>().join(", "))),
        };
        let mut bound = Bound { dialect, is_local: self.is_local(), parameters: Vec::new() };
        let condition = match (&time, &id, cursor.id) {
            (None, None, _) => "TRUE".to_owned(),
            (None, Some(id), None) => format!("{id} IS NOT NULL"),
            (None, Some(id), Some(last)) => format!("{id} > {}", bound.id(last)),
            (Some(time), id, last) => {
                let start = cursor.time.unwrap_or(FIRST_TIME);
                let known = id.as_ref().map(|id| format!("{id} IS NOT NULL AND ")).unwrap_or_default();
                let range = format!("{known}{time} < {} AND {time}", bound.time(end));
                match (id, last) {
                    (Some(id), Some(last)) => {
                        let (from, after) = (bound.time(start), bound.time(start));
                        format!("{range} >= {from} AND ({time} > {after} OR {id} > {})", bound.id(last))
                    }
                    (_, None) if self.mode == Mode::Timestamp => format!("{range} > {}", bound.time(start)),
                    _ => format!("{range} >= {}", bound.time(start)),
                }
            }
        };
        let order: Vec<String> = time.into_iter().chain(id).collect();
        let order = if order.is_empty() { String::new() } else { format!(" ORDER BY {}", order.join(", ")) };
        let sql = format!("{} WHERE {condition}{order} {}", self.select, self.suffix);
        Statement { sql, parameters: bound.parameters }
    }

    /// The place of a row in the order.
    pub fn cursor(&self, row: &Row) -> Result<Cursor, Failure> {
        let mut cursor = Cursor::default();
        for index in &self.times {
            if row.bytes(*index)?.is_some() {
                cursor.time = time::parse_timestamp(row.text(*index)?);
                break;
            }
        }
        if let Some(index) = self.id {
            cursor.id = row.text(index)?.parse().ok();
        }
        Ok(cursor)
    }

    /// Returns the value and the headers of a row's record, and its size.
    pub fn record(&mut self, row: &Row, input: &Input) -> Result<(Data, Vec<Header>, usize), Failure> {
        let (mut values, mut headers, mut size) = (Vec::with_capacity(self.columns.len()), Vec::new(), 0);
        for (index, column) in self.columns.iter().enumerate() {
            let Some(bytes) = row.bytes(index)? else {
                values.push(Value::Null);
                continue;
            };
            let (value, rest) = self.mapping.decode(column, self.kinds[index], bytes).ok_or_else(|| {
                let shown = String::from_utf8_lossy(&bytes[..bytes.len().min(40)]);
                let name = &column.name;
                Failure::other(format!(
                    "the column {name} has the value {shown:?}, which its field cannot hold"
                ))
            })?;
            let warning = match (&value, rest) {
                (Value::Null, _) => Some("a date that is not in the calendar becomes null"),
                (_, Some(Rest::Unsigned)) => Some(
                    "a value from 2^63 is negative for consumers other than Klamm's JDBC sink; \
                     bigint.unsigned.handling.mode=precise avoids this",
                ),
                _ => None,
            };
            if let Some(warning) = warning
                && !std::mem::replace(&mut self.has_warned[index], true)
            {
                tracing::warn!(%input, column = column.name, "{warning}");
            }
            size += bytes.len();
            headers.extend(rest.map(|rest| rest.header(&column.name)));
            values.push(value);
        }
        let value = Value::Struct(Struct { schema: self.schema.clone(), values });
        Ok((Data::new(&self.schema, value), headers, size))
    }
}

/// Collects parameters, and returns the SQL for each.
struct Bound {
    dialect: Dialect,
    is_local: bool,
    parameters: Vec<Parameter>,
}

impl Bound {
    fn time(&mut self, micros: i64) -> String {
        self.parameters.push(Parameter::Text(time::format_timestamp(micros)));
        match self.dialect {
            Dialect::MySql => "CAST(? AS DATETIME(6))".to_owned(),
            Dialect::Postgres if self.is_local => format!("${}::timestamp", self.parameters.len()),
            Dialect::Postgres => format!("${}::timestamptz", self.parameters.len()),
        }
    }

    /// The cast keeps statements with different types of parameters apart in sqlx's cache.
    fn id(&mut self, id: i128) -> String {
        let (parameter, cast) = match (i64::try_from(id), u64::try_from(id)) {
            (Ok(id), _) => (Parameter::Signed(id), "int8"),
            (_, Ok(id)) => (Parameter::Unsigned(id), "numeric"),
            _ => (Parameter::Decimal(id.into()), "numeric"),
        };
        self.parameters.push(parameter);
        match self.dialect {
            Dialect::MySql => "?".to_owned(),
            Dialect::Postgres => format!("${}::{cast}", self.parameters.len()),
        }
    }
}
