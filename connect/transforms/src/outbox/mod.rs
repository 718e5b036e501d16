//! Debezium's EventRouter, which turns each new row of an outbox table into the message that it describes.

mod json;
mod keys;

pub use keys::{KEYS, UPDATES};

use crate::{
    Built,
    fields::{field, structure},
    parts::{Schemas, Side},
    unwrap::{is_envelope, operation},
};
use json::Expansion;
use klamm_connect_core::{
    Data, DataError, Defaults, Field, Header, Key, Kind, Problem, Record, Schema, Settings, Struct, Value,
    pattern::{Pattern, Replacement},
};
use std::mem::take;

pub const CLASS: &str = "io.debezium.transforms.outbox.EventRouter";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Header,
    Envelope,
    Partition,
}

struct Placement {
    column: String,
    place: Place,
    alias: String,
}

struct Router {
    settings: Settings,
    placements: Vec<Placement>,
    ignores_missing: bool,
    defaults: Defaults,
    topics: Replacement,
    expansion: Option<Expansion>,
    schemas: Schemas,
}

pub fn build(settings: &Settings, _: Side) -> Built {
    if let Some(problem) = settings.java_features(keys::JAVA_ONLY).pop() {
        return Err(problem);
    }

    let pattern = Pattern::new(keys::REGEX.name, settings.text(&keys::REGEX))?;
    let mut router = Router {
        settings: settings.clone(),
        placements: settings
            .list(&keys::PLACEMENTS)
            .into_iter()
            .map(Placement::parse)
            .collect::<Result<_, _>>()?,
        ignores_missing: settings.choice(&keys::MISSING) == "ignore",
        defaults: Side::Value.defaults(settings),
        topics: Replacement::new(pattern, keys::REPLACEMENT.name, settings.text(&keys::REPLACEMENT))?,
        expansion: settings.flag(&keys::EXPAND).then(|| Expansion {
            keeps_nulls: settings.choice(&keys::NULLS) != "ignore",
            keeps_empty_arrays: settings.choice(&keys::EMPTY_ARRAYS) != "ignore",
        }),
        schemas: Schemas::default(),
    };
    Ok(Box::new(move |record, _| router.apply(record)))
}

impl Placement {
    fn parse(text: &str) -> Result<Self, Problem> {
        let invalid = || {
            let rule = "must be column:header, column:envelope or column:partition, with an optional :alias";
            Problem::error(keys::PLACEMENTS.name, format!("{text:?} {rule}"))
        };

        let (column, place, alias) = match Vec::from_iter(text.split(':').map(str::trim))[..] {
            [column, place] => (column, place, column),
            [column, place, alias] => (column, place, alias),
            _ => return Err(invalid()),
        };
        let place = match place.to_ascii_lowercase().as_str() {
            "header" => Place::Header,
            "envelope" => Place::Envelope,
            "partition" => Place::Partition,
            _ => return Err(invalid()),
        };
        Ok(Self { column: column.to_owned(), place, alias: alias.to_owned() })
    }
}

impl Router {
    fn apply(&mut self, record: &mut Record) -> Result<bool, DataError> {
        if record.value.value.is_null() {
            return Ok(false);
        }
        if !record.value.schema.as_deref().is_some_and(is_envelope) {
            return Ok(true);
        }

        match operation(&record.value) {
            Some("u") if self.settings.choice(&UPDATES) == "fatal" => {
                Err(DataError("a row of the outbox table was updated".to_owned()))
            }
            Some("u" | "d" | "t") => Ok(false),
            _ => self.route(record).map(|()| true),
        }
    }

    fn route(&mut self, record: &mut Record) -> Result<(), DataError> {
        let event = take(&mut record.value.value);
        let Some(Value::Struct(row)) = event.field("after") else {
            return Err(DataError("the change event has no row in `after`".to_owned()));
        };
        let Value::String(route) = self.selected(row, &keys::ROUTE)?.value else {
            return Err(wrong_type(&keys::ROUTE, "a string"));
        };

        let topic = self.topics.apply(&route).map_err(|problem| DataError(problem.to_string()))?;
        record.topic = topic.as_deref().unwrap_or(&route).into();
        record.partition = None;
        record.timestamp = self.timestamp(&event, row)?;
        record.key = self.content(self.selected(row, &keys::KEY)?);
        record
            .headers
            .push(Header { name: "id".to_owned(), data: self.content(self.selected(row, &keys::ID)?) });

        let mut additions = Vec::new();
        for Placement { column, place, alias } in &self.placements {
            if self.ignores_missing && row.schema.position(column).is_none() {
                continue;
            }

            let data = read_column(row, column)?;
            match place {
                Place::Header => {
                    record.headers.push(Header { name: alias.clone(), data: self.content(data) })
                }
                Place::Envelope => additions.push((alias.clone(), self.content(data))),
                Place::Partition => record.partition = integer(&data, &keys::PLACEMENTS)?,
            }
        }

        let payload = self.payload(row)?;
        record.value = if is_empty(&payload.value) && self.settings.flag(&keys::TOMBSTONES) {
            Data::default()
        } else if self.placements.iter().any(|placement| placement.place == Place::Envelope) {
            additions.insert(0, ("payload".to_owned(), payload));
            self.envelope(row, &route, additions)?
        } else {
            payload
        };

        // Converters recognize a schema by its address.
        if let Some(schema) = &mut record.value.schema {
            *schema = self.schemas.get(schema, || Ok(Schema::clone(schema)))?;
        }
        Ok(())
    }

    /// As in Debezium, a default can stand for null in the key, the value and the headers, but not in routing.
    fn content(&self, data: Data) -> Data {
        let default = data.schema.as_ref().and_then(|schema| self.defaults.for_null(schema));

        match default.filter(|_| data.value.is_null()).cloned() {
            Some(value) => Data { value, ..data },
            None => data,
        }
    }

    /// The column that a setting names. Null if the setting has no value.
    fn selected(&self, row: &Struct, key: &Key) -> Result<Data, DataError> {
        let Some(name) = self.settings.get(key) else { return Ok(Data::default()) };

        read_column(row, name).map_err(|error| DataError(format!("{}: {error}", key.name)))
    }

    fn timestamp(&self, event: &Value, row: &Struct) -> Result<Option<i64>, DataError> {
        let Data { schema, value } = self.selected(row, &keys::TIMESTAMP)?;

        Ok(match (value, schema.as_ref().and_then(|schema| schema.name.as_deref())) {
            (Value::Int64(millis), Some("io.debezium.time.Timestamp")) => Some(millis),
            (Value::Int64(micros), Some("io.debezium.time.MicroTimestamp")) => Some(micros / 1000),
            (Value::Int64(nanos), Some("io.debezium.time.NanoTimestamp")) => Some(nanos / 1_000_000),
            (Value::Null, _) => match event.field("ts_ms") {
                Some(Value::Int64(millis)) => Some(*millis),
                _ => None,
            },
            _ => return Err(wrong_type(&keys::TIMESTAMP, "a timestamp without a time zone")),
        })
    }

    fn payload(&self, row: &Struct) -> Result<Data, DataError> {
        let payload = self.content(self.selected(row, &keys::PAYLOAD)?);
        let (Some(expansion), Value::String(text)) = (&self.expansion, &payload.value) else {
            return Ok(payload);
        };

        Ok(expansion.expand(self.settings.text(&keys::PAYLOAD), text)?.unwrap_or(payload))
    }

    fn envelope(&self, row: &Struct, route: &str, members: Vec<(String, Data)>) -> Result<Data, DataError> {
        let mut name: Vec<_> = row.schema.name.iter().flat_map(|name| name.split('.')).collect();
        name.insert(name.len().saturating_sub(1), route);

        let mut empty = Schema::of(Kind::Struct(Vec::new())).named(name.join("."));
        empty.version = integer(&self.selected(row, &keys::VERSION)?, &keys::VERSION)?;

        let split = |(name, data): (String, Data)| Some((Field { name, schema: data.schema? }, data.value));
        let (fields, values) = members.into_iter().filter_map(split).unzip();
        let schema = structure(&empty, fields)?.shared();
        Ok(Data::new(&schema, Value::Struct(Struct { schema: schema.clone(), values })))
    }
}

fn read_column(row: &Struct, name: &str) -> Result<Data, DataError> {
    let value = row.schema.position(name).and_then(|at| row.values.get(at));

    Ok(Data::new(&field(&row.schema, name)?.schema, value.cloned().unwrap_or_default()))
}

fn is_empty(payload: &Value) -> bool {
    payload.is_null() || matches!(payload, Value::String(text) if text.bytes().all(|byte| byte <= b' '))
}

fn integer(data: &Data, key: &Key) -> Result<Option<i32>, DataError> {
    match data.value {
        Value::Int32(number) => Ok(Some(number)),
        Value::Null => Ok(None),
        _ => Err(wrong_type(key, "a 32-bit integer")),
    }
}

fn wrong_type(key: &Key, expected: &str) -> DataError {
    DataError(format!("the column of {} must contain {expected}", key.name))
}
