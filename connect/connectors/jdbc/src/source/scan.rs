//! A table with its columns and their order, and the records for its rows.

use super::{
    cursor::{Cursor, Mode},
    fields::Decoder,
    keys,
    order::Order,
    overlap::Place,
    tables::Input,
};
use crate::{
    database::{Address, Column, Failure, Row, SqlType},
    mapping::{JAVA, MARK},
    time::{self, Zone},
};
use klamm_connect_api::{Position, Remarks};
use klamm_connect_core::{
    Data, Field, Header, Kind, Problem, Schema, SchemaRef, Settings, Struct, Value,
    carried::{Carried, VALUE},
};
use twox_hash::XxHash3_64;

/// The parameter of a row's schema that lists, as JSON, the `NOT NULL` columns with optional fields. A connector
/// that has no note for the topic continues from it.
pub const OPTIONAL_PARAMETER: &str = "klamm.optional";

/// The kind of time that orders the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Axis {
    /// A timestamp without a zone.
    Clock,
    /// An instant that the session shows in UTC.
    Utc,
    /// MySQL's `TIMESTAMP` in a session with the server's zone. The clock can repeat an hour, so the instant counts.
    HiddenUtc,
}

pub struct Scan {
    pub input: Input,
    pub columns: Vec<Column>,
    pub mode: Mode,
    pub decoder: Decoder,
    pub kinds: Vec<SqlType>,
    pub schema: SchemaRef,
    /// That of the last row that had NULL in a required field.
    widened: SchemaRef,
    /// The header with the ids of the columns.
    pub stamp: Option<Header>,
    pub suffix: String,
    /// Positions in `columns`.
    pub times: Vec<usize>,
    pub id: Option<usize>,
}

impl Scan {
    pub fn new(
        settings: &Settings,
        address: &Address,
        input: &Input,
        columns: &[Column],
    ) -> Result<Self, Vec<Problem>> {
        let mode = Mode::of(settings);
        let decoder = Decoder::of(settings, address);

        let order = Order { settings, address, input, columns };
        let (times, id) = match (order.times(mode), order.id(mode)) {
            (Ok(times), Ok(id)) => (times, id),
            (times, id) => return Err(times.err().into_iter().chain(id.err()).collect()),
        };
        let mut schema = decoder.row_schema(columns);
        if let Input::Table(table) = input {
            schema = schema.named(&table.name);
        }

        let schema = schema.shared();
        Ok(Self {
            input: input.clone(),
            mode,
            kinds: columns.iter().map(|column| decoder.kind(column)).collect(),
            widened: schema.clone(),
            schema,
            stamp: None,
            suffix: settings.text(&keys::SUFFIX).trim_end_matches(';').to_owned(),
            times,
            id,
            decoder,
            columns: columns.to_vec(),
        })
    }

    /// `indexes` are positions in `columns`.
    pub fn make_optional(&mut self, indexes: &[usize]) {
        let fields = indexes.iter().map(|index| &self.schema.fields()[*index]);
        let names: Vec<&String> =
            fields.filter(|field| !field.schema.optional).map(|field| &field.name).collect();
        if names.is_empty() {
            return;
        }

        let mut schema = self.with_optional(|index| indexes.contains(&index));
        schema.parameters.insert(OPTIONAL_PARAMETER.to_owned(), serde_json::json!(names).to_string());
        self.schema = schema.shared();
        self.widened = self.schema.clone();
    }

    fn with_optional(&self, is_optional: impl Fn(usize) -> bool) -> Schema {
        let fields = self.schema.fields().iter().enumerate().map(|(index, field)| Field {
            name: field.name.clone(),
            schema: Schema::clone(&field.schema)
                .optional(field.schema.optional || is_optional(index))
                .shared(),
        });
        Schema { kind: Kind::Struct(fields.collect()), ..Schema::clone(&self.schema) }
    }

    pub fn axis(&self) -> Axis {
        if self.times.first().is_some_and(|index| self.columns[*index].kind == SqlType::Local) {
            Axis::Clock
        } else if self.times.is_empty() || !self.decoder.times.is_zoned(SqlType::Instant) {
            Axis::Utc
        } else if self.has_mixed_times() {
            Axis::Clock
        } else {
            Axis::HiddenUtc
        }
    }

    pub fn has_mixed_times(&self) -> bool {
        self.times.windows(2).any(|pair| self.columns[pair[0]].kind != self.columns[pair[1]].kind)
    }

    /// The zone in which an offset takes the time that the session shows.
    pub fn zone(&self) -> Zone {
        if self.axis() == Axis::Utc { Zone::UTC } else { self.decoder.times.zone.clone() }
    }

    /// The time of `cursor` is as the session shows it.
    pub fn offset(&self, cursor: Cursor) -> Position {
        let mut offset = cursor.offset(self.mode, &self.zone());
        offset.insert(MARK.to_owned(), JAVA.into());
        offset
    }

    /// True if the result may end before the last row of a timestamp.
    pub fn may_be_limited(&self) -> bool {
        !self.suffix.is_empty()
    }

    /// True if the columns have the time in UTC, so that a statement selects what the session shows after them.
    pub fn hides_shown_time(&self) -> bool {
        self.decoder.reads_instants && self.times.iter().any(|index| self.kinds[*index] == SqlType::Instant)
    }

    pub fn shown_time(&self, row: &Row) -> Result<Option<i64>, Failure> {
        if self.hides_shown_time() {
            let index = self.columns.len() + usize::from(self.axis() == Axis::HiddenUtc);
            return Ok(time::parse_timestamp(row.text(index)?));
        }

        for index in &self.times {
            if row.bytes(*index)?.is_some() {
                return Ok(time::parse_timestamp(row.text(*index)?));
            }
        }
        Ok(None)
    }

    /// The place of a row in the order.
    pub fn cursor(&self, row: &Row) -> Result<Cursor, Failure> {
        let time = match self.axis() {
            Axis::HiddenUtc => row.text(self.columns.len())?.parse().ok(),
            Axis::Clock | Axis::Utc => self.shown_time(row)?,
        };
        let mut cursor = Cursor { time, id: None };
        if let Some(index) = self.id {
            cursor.id = row.text(index)?.parse().ok();
        }
        Ok(cursor)
    }

    pub fn place(&self, row: &Row) -> Result<Place, Failure> {
        Ok(Place::of(self.mode, self.cursor(row)?))
    }

    /// True if only their values tell two rows of one place apart.
    pub fn has_prints(&self) -> bool {
        self.mode.has_time() && self.id.is_none()
    }

    pub fn has_key(&self) -> bool {
        self.columns.iter().any(|column| column.is_key)
    }

    /// A hash of the primary key, or else of all values. A new column without a value does not change it.
    pub fn print(&self, row: &Row) -> Result<Option<u32>, Failure> {
        if !self.has_prints() {
            return Ok(None);
        }

        let mut hash = 0;
        let has_key = self.has_key();
        for index in (0..self.columns.len()).filter(|index| !has_key || self.columns[*index].is_key) {
            hash = row.bytes(index)?.map_or(hash, |bytes| XxHash3_64::oneshot_with_seed(hash, bytes));
        }
        Ok(Some(hash as u32))
    }

    /// Returns the value and the headers of a row's record, and its size.
    pub fn record(&mut self, row: &Row, remarks: &Remarks) -> Result<(Data, Vec<Header>, usize), Failure> {
        let (mut values, mut headers, mut size) = (Vec::with_capacity(self.columns.len()), Vec::new(), 0);
        let mut carried = Vec::new();
        for (index, column) in self.columns.iter().enumerate() {
            let Some(bytes) = row.bytes(index)? else {
                values.push(Value::Null);
                continue;
            };
            let decoded = self.decoder.decode(column, self.kinds[index], bytes);
            let exact = self.decoder.carried(self.kinds[index], bytes, decoded.as_ref());
            let Some((value, rest)) = decoded.or(exact.is_some().then_some((Value::Null, None))) else {
                let name = &column.name;
                return Err(Failure::other(format!(
                    "the column {name} has a zero date. Remove zeroDateTimeBehavior from the URL"
                )));
            };
            carried
                .extend(exact.map(|(cause, text)| Carried::new(&[VALUE, &column.name], cause, Some(text))));

            size += bytes.len();
            headers.extend(rest.map(|rest| rest.header(&column.name)));
            values.push(value);
        }
        headers.extend(self.stamp.clone().into_iter().chain(Carried::header(&carried)));

        let schema = self.schema_of(&values, &carried, remarks);
        let value = Value::Struct(Struct { schema: schema.clone(), values });
        Ok((Data::new(&schema, value), headers, size))
    }

    /// A topic can have a required field for a column that an outer join or a zero date makes null. Java fails there.
    /// Such a field is optional in this record alone, so that the others keep their bytes.
    fn schema_of(&mut self, values: &[Value], carried: &[Carried], remarks: &Remarks) -> SchemaRef {
        let needed = || {
            self.schema
                .fields()
                .iter()
                .zip(values)
                .map(|(field, value)| field.schema.optional || value.is_null())
        };
        let fits = |schema: &Schema| schema.fields().iter().map(|field| field.schema.optional).eq(needed());
        if fits(&self.schema) {
            return self.schema.clone();
        }

        if !fits(&self.widened) {
            self.widened = self.with_optional(|index| values[index].is_null()).shared();

            let fields = self.schema.fields().iter().zip(values);
            let nulls = fields.filter(|(field, value)| !field.schema.optional && value.is_null());
            for (field, _) in
                nulls.filter(|(field, _)| carried.iter().all(|one| one.fields()[0] != field.name))
            {
                let subject = format!("the required field {} of {}", field.name, self.input);
                remarks.notify(
                    &subject,
                    format!("{subject} is null in some rows, whose schema a registry or a sink can refuse"),
                    format!("Add {} to {}.", field.name, keys::OPTIONAL.name),
                );
            }
        }
        self.widened.clone()
    }
}
