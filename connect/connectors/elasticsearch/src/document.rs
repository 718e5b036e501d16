//! A value as a document. It differs from JsonConverter's JSON: a decimal is a number, and a date has milliseconds,
//! which is how a `date` field reads a number.

use base64::prelude::{BASE64_STANDARD, Engine};
use klamm_connect_api::SplitTime;
use klamm_connect_core::{
    Data, DataError, Kind, Record, Schema, Value,
    evolution::is_unavailable,
    java,
    logical::{Exact, Meaning, Unit, iso},
};
use serde::Serialize;
use serde_json::Value as Json;

pub const TIME_FIELD: &str = "@timestamp";

#[derive(Clone, Copy)]
struct Node<'a> {
    value: &'a Value,
    schema: Option<&'a Schema>,
    /// The index's mapping of this field, or null.
    mapping: &'a Json,
}

/// The treatment of Debezium's placeholder for a large value that an update has not changed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Placeholders {
    /// Each event has its own document, so no value is overwritten.
    Written,
    /// The server merges the document with the stored one.
    Omitted,
    Refused,
}

pub struct Writer<'a> {
    pub placeholders: Placeholders,
    pub compact_maps: bool,
    pub out: &'a mut Vec<u8>,
}

impl Writer<'_> {
    /// `time` becomes the field `@timestamp`.
    pub fn document(
        &mut self,
        record: &Record,
        mapping: &Json,
        time: Option<&Value>,
    ) -> Result<(), DataError> {
        let data = &record.value;
        let root = Node { value: &data.value, schema: data.schema.as_deref(), mapping };
        let Some(mut members) = root.members(self.compact_maps) else {
            return Err(DataError(
                "a document needs fields, and the value has none. Use JsonConverter for JSON, or the \
                 HoistField SMT."
                    .to_owned(),
            ));
        };

        let exact: Vec<_> = SplitTime::all(record)
            .filter_map(|time| Some((time.field, exact_time(time, mapping)?)))
            .collect();
        for (field, value) in &exact {
            if let Some((_, node)) = members.iter_mut().find(|(name, _)| name == field) {
                node.value = value;
            }
        }

        if let Some(time) = time {
            members.retain(|(name, _)| *name != TIME_FIELD);
            members.push(root.member(TIME_FIELD, time, None));
        }
        self.object(members)
    }

    fn value(&mut self, node: Node) -> Result<(), DataError> {
        if self.placeholders == Placeholders::Refused && is_unavailable(node.value) {
            return Err(DataError(
                "Debezium's placeholder for an unchanged value would overwrite the stored one. Set \
                 write.method=upsert, or index.write.method=upsert with Aiven's class."
                    .to_owned(),
            ));
        }
        if let Some(value) = node.logical()? {
            return self.value(Node { value: &value, schema: None, ..node });
        }
        if let Some(members) = node.members(self.compact_maps) {
            return self.object(members);
        }

        let (keys, values) = node.inner_schemas();
        match node.value {
            Value::Null => self.scalar(()),
            Value::Boolean(flag) => self.scalar(flag),
            Value::Int8(number) => self.scalar(number),
            Value::Int16(number) => self.scalar(number),
            Value::Int32(number) | Value::Time(number) => self.scalar(number),
            Value::Int64(number) | Value::Timestamp(number) => self.scalar(number),
            Value::Date(days) => self.scalar(i64::from(*days) * java::DAY_MILLIS),
            Value::Float32(number) if number.is_finite() => self.scalar(number),
            Value::Float64(number) if number.is_finite() => self.scalar(number),
            Value::Float32(_) | Value::Float64(_) => {
                Err(DataError("a document cannot have NaN or an infinite number".to_owned()))
            }
            Value::Decimal(number) => {
                self.out.extend(java::decimal(number).bytes());
                // Without the point a server would infer `long`, which later values may exceed.
                if node.schema.is_some() && number.fractional_digit_count() == 0 {
                    self.out.extend(b".0");
                }
                Ok(())
            }
            Value::String(text) => self.scalar(text),
            Value::Bytes(bytes) => self.scalar(BASE64_STANDARD.encode(bytes)),
            Value::Array(items) => {
                self.list(b"[]", items, |this, value| this.value(Node { value, schema: values, ..node }))
            }
            Value::Map(entries) => self.list(b"[]", entries, |this, (key, value)| {
                this.object(vec![node.member("key", key, keys), node.member("value", value, values)])
            }),
            Value::Struct(_) => unreachable!("a struct has members"),
        }
    }

    fn object(&mut self, mut members: Vec<(&str, Node)>) -> Result<(), DataError> {
        if self.placeholders == Placeholders::Omitted {
            members.retain(|(_, node)| !is_unavailable(node.value));
        }

        self.list(b"{}", &members, |this, (name, node)| {
            this.scalar(name)?;
            this.out.push(b':');
            this.value(*node).map_err(|error| DataError(format!("field {name}: {error}")))
        })
    }

    fn list<T>(
        &mut self,
        brackets: &[u8; 2],
        items: &[T],
        write: impl Fn(&mut Self, &T) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        self.out.push(brackets[0]);
        for (position, item) in items.iter().enumerate() {
            if position > 0 {
                self.out.push(b',');
            }
            write(self, item)?;
        }
        self.out.push(brackets[1]);
        Ok(())
    }

    fn scalar(&mut self, value: impl Serialize) -> Result<(), DataError> {
        serde_json::to_writer(&mut *self.out, &value).map_err(|error| DataError(error.to_string()))
    }
}

impl<'a> Node<'a> {
    fn member(self, name: &'a str, value: &'a Value, schema: Option<&'a Schema>) -> (&'a str, Self) {
        (name, Self { value, schema, mapping: field_mapping(self.mapping, name) })
    }

    /// Returns `None` for a value that is no object.
    fn members(self, compact_maps: bool) -> Option<Vec<(&'a str, Self)>> {
        let (keys, values) = self.inner_schemas();
        match self.value {
            Value::Struct(fields) => Some(
                fields
                    .iter()
                    .map(|(field, value)| self.member(&field.name, value, Some(&field.schema)))
                    .collect(),
            ),
            Value::Map(entries) if keys.is_none_or(|keys| compact_maps && keys.kind == Kind::String) => {
                let members = entries.iter().map(|(key, value)| match key {
                    Value::String(name) => Some(self.member(name, value, values)),
                    _ => keys.map(|_| self.member("null", value, values)),
                });
                members.collect()
            }
            _ => None,
        }
    }

    /// Those of the keys and of the values or items.
    fn inner_schemas(self) -> (Option<&'a Schema>, Option<&'a Schema>) {
        match self.schema.map(|schema| &schema.kind) {
            Some(Kind::Map(keys, values)) => (Some(keys), Some(values)),
            Some(Kind::Array(items)) => (None, Some(items)),
            _ => (None, None),
        }
    }

    /// Converts a logical value for a field that has its meaning. A `format` says how the user reads the plain one.
    fn logical(self) -> Result<Option<Value>, DataError> {
        let Some(meaning) = self.schema.and_then(Meaning::with_hint) else { return Ok(None) };

        match self.mapping["type"].as_str() {
            Some("date" | "date_nanos") if self.mapping["format"].is_null() => to_date(meaning, self.value),
            Some("double" | "float" | "scaled_float" | "keyword") if meaning == Meaning::VariableDecimal => {
                let Exact::Decimal(number) = meaning.read(self.value)? else { return Ok(None) };
                Ok(Some(Value::Decimal(number)))
            }
            _ => Ok(None),
        }
    }
}

/// Only a `date_nanos` field has microseconds. Others keep the number that the readers of their documents expect.
fn exact_time(time: SplitTime<'_>, mapping: &Json) -> Option<Value> {
    let field = field_mapping(mapping, time.field);
    let nanos = time.nanos().filter(|_| field["type"] == "date_nanos" && field["format"].is_null())?;
    Some(Value::String(iso::format_timestamp(nanos, 'T') + "Z"))
}

/// The server reads the dots of a name, such as those of Flatten, as a path.
fn field_mapping<'a>(object: &'a Json, name: &str) -> &'a Json {
    name.split('.').fold(object, |outer, part| &outer["properties"][part])
}

/// Returns `None` if a `date` field reads the plain value correctly: milliseconds, or a timestamp in ISO 8601.
fn to_date(meaning: Meaning, value: &Value) -> Result<Option<Value>, DataError> {
    let is_plain = matches!(value, Value::String(_)) || meaning == Meaning::LocalTimestamp(Unit::Millis);

    let text = match meaning.read(value)? {
        Exact::Date(days) => iso::format_date(days.into()),
        Exact::Timestamp(nanos) if !is_plain => iso::format_timestamp(nanos, 'T') + "Z",
        Exact::Infinity if !is_plain => "infinity".to_owned(),
        Exact::MinusInfinity if !is_plain => "-infinity".to_owned(),
        _ => return Ok(None),
    };
    Ok(Some(Value::String(text)))
}

/// Returns the first of these fields that has a value, or else the record's own `@timestamp`.
pub fn stream_time(data: &Data, fields: &[String]) -> Result<Option<Value>, DataError> {
    for name in fields.iter().map(String::as_str).chain([TIME_FIELD]) {
        let Some(value) = data.value.field(name).filter(|value| !value.is_null()) else { continue };
        let field = data.schema.iter().flat_map(|schema| schema.fields()).find(|field| field.name == name);

        let date = match field.and_then(|field| Meaning::with_hint(&field.schema)) {
            Some(meaning) => to_date(meaning, value)?,
            None => None,
        };
        return Ok(date.or_else(|| Some(value.clone())));
    }
    Ok(None)
}
