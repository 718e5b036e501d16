//! A value as a document, and a schema as the mapping of such documents. They differ from JsonConverter's JSON: a
//! decimal is a number, and a date has milliseconds, which is how a `date` field reads a number.

use base64::prelude::{BASE64_STANDARD, Engine};
use klamm_connect_core::{DataError, Kind, Logical, Schema, Value};
use serde::{
    Serialize, Serializer,
    ser::{Error, SerializeMap},
};
use serde_json::json;

const DAY_MS: i64 = 86_400_000;
const TIME_FIELD: &str = "@timestamp";

#[derive(Clone, Copy)]
struct Json<'a> {
    value: &'a Value,
    schema: Option<&'a Schema>,
    compact_maps: bool,
    /// It becomes the field `@timestamp`.
    time: Option<&'a Value>,
}

#[derive(Serialize)]
struct Entry<'a> {
    key: Json<'a>,
    value: Json<'a>,
}

pub fn write(
    value: &Value,
    schema: Option<&Schema>,
    compact_maps: bool,
    time: Option<&Value>,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let json = Json { value, schema, compact_maps, time };
    if !json.is_object() {
        return Err(DataError(
            "a document needs fields, and the value has none. Use JsonConverter for JSON, or the transformation \
             HoistField."
                .to_owned(),
        ));
    }
    serde_json::to_writer(out, &json).map_err(|error| DataError(error.to_string()))
}

pub fn stream_time<'a>(value: &'a Value, fields: &[String]) -> Option<&'a Value> {
    fields
        .iter()
        .map(String::as_str)
        .chain([TIME_FIELD])
        .find_map(|name| value.field(name).filter(|v| !v.is_null()))
}

impl<'a> Json<'a> {
    fn inner(self, value: &'a Value, schema: Option<&'a Schema>) -> Self {
        Self { value, schema, time: None, ..self }
    }

    fn is_object(self) -> bool {
        match (self.value, self.schema.map(|schema| &schema.kind)) {
            (Value::Struct(_), _) => true,
            (Value::Map(_), Some(Kind::Map(keys, _))) => self.compact_maps && keys.kind == Kind::String,
            (Value::Map(entries), _) => entries.iter().all(|(key, _)| matches!(key, Value::String(_))),
            _ => false,
        }
    }

    fn object<S: Serializer>(
        self,
        fields: impl Iterator<Item = (&'a str, Self)>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let mut object = to.serialize_map(None)?;
        for (name, value) in fields.filter(|(name, _)| self.time.is_none() || *name != TIME_FIELD) {
            object.serialize_entry(name, &value)?;
        }
        if let Some(time) = self.time {
            object.serialize_entry(TIME_FIELD, &self.inner(time, None))?;
        }
        object.end()
    }
}

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (keys, values) = match self.schema.map(|schema| &schema.kind) {
            Some(Kind::Map(keys, values)) => (Some(&**keys), Some(&**values)),
            Some(Kind::Array(elements)) => (None, Some(&**elements)),
            _ => (None, None),
        };
        let not_finite = || S::Error::custom("a document cannot have NaN or an infinite number");
        match self.value {
            Value::Null => to.serialize_unit(),
            Value::Boolean(flag) => to.serialize_bool(*flag),
            Value::Int8(number) => to.serialize_i8(*number),
            Value::Int16(number) => to.serialize_i16(*number),
            Value::Int32(number) | Value::Time(number) => to.serialize_i32(*number),
            Value::Int64(number) | Value::Timestamp(number) => to.serialize_i64(*number),
            Value::Date(days) => to.serialize_i64(i64::from(*days) * DAY_MS),
            Value::Float32(number) if number.is_finite() => to.serialize_f32(*number),
            Value::Float64(number) if number.is_finite() => to.serialize_f64(*number),
            Value::Float32(_) | Value::Float64(_) => Err(not_finite()),
            Value::Decimal(number) => {
                let number =
                    number.to_scientific_notation().parse::<f64>().ok().filter(|number| number.is_finite());
                to.serialize_f64(number.ok_or_else(not_finite)?)
            }
            Value::String(text) => to.serialize_str(text),
            Value::Bytes(bytes) => to.serialize_str(&BASE64_STANDARD.encode(bytes)),
            Value::Array(items) => to.collect_seq(items.iter().map(|item| self.inner(item, values))),
            Value::Struct(fields) => self.object(
                fields.iter().map(|(field, v)| (field.name.as_str(), self.inner(v, Some(&field.schema)))),
                to,
            ),
            Value::Map(entries) if self.is_object() => {
                let fields = entries.iter().map(|(key, value)| match key {
                    Value::String(name) => (name.as_str(), self.inner(value, values)),
                    _ => ("null", self.inner(value, values)),
                });
                self.object(fields, to)
            }
            Value::Map(entries) => {
                to.collect_seq(entries.iter().map(|(key, value)| Entry {
                    key: self.inner(key, keys),
                    value: self.inner(value, values),
                }))
            }
        }
    }
}

pub fn mapping(schema: &Schema, compact_maps: bool) -> serde_json::Value {
    let inner = |schema: &Schema| mapping(schema, compact_maps);
    let name = match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal { .. }), _) | (None, Kind::Float64) => "double",
        (Some(_), _) => "date",
        (_, Kind::Boolean) => "boolean",
        (_, Kind::Int8) => "byte",
        (_, Kind::Int16) => "short",
        (_, Kind::Int32) => "integer",
        (_, Kind::Int64) => "long",
        (_, Kind::Float32) => "float",
        (_, Kind::Bytes) => "binary",
        (_, Kind::String) => {
            return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}});
        }
        (_, Kind::Array(elements)) => return inner(elements),
        (_, Kind::Map(keys, _)) if compact_maps && keys.kind == Kind::String => "object",
        (_, Kind::Map(keys, values)) => {
            return json!({"properties": {"key": inner(keys), "value": inner(values)}});
        }
        (_, Kind::Struct(fields)) => {
            let fields: serde_json::Map<_, _> =
                fields.iter().map(|f| (f.name.clone(), inner(&f.schema))).collect();
            return json!({"properties": fields});
        }
    };
    json!({"type": name})
}
