//! Debezium's schemas and values for the types that several databases have.

use crate::{BinaryMode, DecimalMode, TimeMode};
use base64::{
    Engine,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE},
};
use klamm_connect_core::{Field, Kind, Logical, Schema, SchemaRef, Value, logical::iso};
use std::fmt::Write;

/// In microseconds.
pub const SECOND: i64 = 1_000_000;
pub const DAY: i64 = 86_400 * SECOND;

/// `name` follows `io.debezium.`.
#[must_use]
pub fn named(name: &str, kind: Kind) -> Schema {
    Schema { version: Some(1), ..Schema::of(kind).named(format!("io.debezium.{name}")) }
}

#[must_use]
pub fn plain(kind: Kind, is_optional: bool) -> SchemaRef {
    Schema::of(kind).optional(is_optional).shared()
}

#[must_use]
pub fn field(name: &str, kind: Kind, is_optional: bool) -> Field {
    Field { name: name.to_owned(), schema: plain(kind, is_optional) }
}

#[must_use]
pub fn record(name: &str, doc: &str, fields: Vec<Field>) -> Schema {
    Schema { doc: Some(doc.to_owned()), ..named(name, Kind::Struct(fields)) }
}

#[must_use]
pub fn with_parameter(mut schema: Schema, name: &str, value: &dyn ToString) -> Schema {
    schema.parameters.insert(name.to_owned(), value.to_string());
    schema
}

#[must_use]
pub fn shape_fields(is_optional: bool) -> Vec<Field> {
    vec![field("wkb", Kind::Bytes, is_optional), field("srid", Kind::Int32, true)]
}

#[must_use]
pub fn point() -> Schema {
    let mut fields = vec![field("x", Kind::Float64, false), field("y", Kind::Float64, false)];
    fields.extend(shape_fields(true));
    record("data.geometry.Point", "Geometry (POINT)", fields)
}

/// It is optional even for a column that is not.
#[must_use]
pub fn geometry() -> Schema {
    record("data.geometry.Geometry", "Geometry", shape_fields(false)).optional(true)
}

impl DecimalMode {
    #[must_use]
    pub fn schema(self, precision: i32, scale: i32) -> Schema {
        match self {
            Self::Precise => {
                with_parameter(Schema::of_logical(Logical::Decimal { scale }), Schema::PRECISION, &precision)
            }
            Self::Double => Schema::of(Kind::Float64),
            Self::String => Schema::of(Kind::String),
        }
    }
}

impl BinaryMode {
    #[must_use]
    pub fn schema(self) -> Schema {
        Schema::of(if self == Self::Bytes { Kind::Bytes } else { Kind::String })
    }

    #[must_use]
    pub fn value(self, bytes: Vec<u8>) -> Value {
        match self {
            Self::Bytes => Value::Bytes(bytes.into()),
            Self::Base64 => Value::String(BASE64_STANDARD.encode(bytes)),
            Self::Base64UrlSafe => Value::String(BASE64_URL_SAFE.encode(bytes)),
            Self::Hex => Value::String(hex::encode(bytes)),
        }
    }
}

/// The meaning of `time.precision.mode` for one column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeForm {
    Millis,
    Micros,
    Nanos,
    /// Connect's own logical types, which have milliseconds.
    Connect,
    Iso,
}

impl TimeForm {
    #[must_use]
    pub fn of_timestamp(mode: TimeMode, places: usize) -> Self {
        match mode {
            TimeMode::Adaptive | TimeMode::AdaptiveTimeMicroseconds if places <= 3 => Self::Millis,
            TimeMode::Adaptive | TimeMode::AdaptiveTimeMicroseconds | TimeMode::Microseconds => Self::Micros,
            TimeMode::Nanoseconds => Self::Nanos,
            TimeMode::Connect => Self::Connect,
            TimeMode::IsoString => Self::Iso,
        }
    }

    #[must_use]
    pub fn of_time(mode: TimeMode, places: usize) -> Self {
        Self::of_timestamp(mode, if mode == TimeMode::AdaptiveTimeMicroseconds { 6 } else { places })
    }

    #[must_use]
    pub fn date_schema(self) -> Schema {
        match self {
            Self::Connect => Schema::of_logical(Logical::Date),
            Self::Iso => named("time.IsoDate", Kind::String),
            _ => named("time.Date", Kind::Int32),
        }
    }

    #[must_use]
    pub fn time_schema(self) -> Schema {
        self.schema("Time", Logical::Time)
    }

    #[must_use]
    pub fn timestamp_schema(self) -> Schema {
        self.schema("Timestamp", Logical::Timestamp)
    }

    fn schema(self, noun: &str, logical: Logical) -> Schema {
        let connect = Schema::of_logical(logical);

        match self {
            Self::Connect => connect,
            Self::Millis => named(&format!("time.{noun}"), connect.kind),
            Self::Micros => named(&format!("time.Micro{noun}"), Kind::Int64),
            Self::Nanos => named(&format!("time.Nano{noun}"), Kind::Int64),
            Self::Iso => named(&format!("time.Iso{noun}"), Kind::String),
        }
    }

    #[must_use]
    pub fn date(self, days: i32) -> Value {
        match self {
            Self::Connect => Value::Date(days),
            Self::Iso => Value::String(iso::format_date(days.into()) + "Z"),
            _ => Value::Int32(days),
        }
    }

    /// Returns `None` if the form cannot hold the time.
    #[must_use]
    pub fn time(self, micros: i64) -> Option<Value> {
        Some(match self {
            Self::Micros => Value::Int64(micros),
            Self::Nanos => Value::Int64(micros.checked_mul(1000)?),
            _ if !(0..=DAY).contains(&micros) => return None,
            Self::Millis => Value::Int32((micros / 1000) as i32),
            Self::Connect => Value::Time((micros / 1000) as i32),
            Self::Iso => with_clock(String::new(), micros, 0),
        })
    }

    /// Returns `None` if the form cannot hold the time.
    #[must_use]
    pub fn timestamp(self, micros: i128) -> Option<Value> {
        Some(match self {
            Self::Millis => Value::Int64(micros.div_euclid(1000).try_into().ok()?),
            Self::Connect => Value::Timestamp(micros.div_euclid(1000).try_into().ok()?),
            Self::Micros => Value::Int64(micros.try_into().ok()?),
            Self::Nanos => Value::Int64((micros * 1000).try_into().ok()?),
            Self::Iso => format_timestamp(micros, 0),
        })
    }
}

/// ISO 8601 in UTC, with up to six decimal `places`. With 0 it has as many as it needs.
#[must_use]
pub fn format_timestamp(micros: i128, places: usize) -> Value {
    let date = iso::format_date(micros.div_euclid(DAY.into()) as i64);
    with_clock(date + "T", micros.rem_euclid(DAY.into()) as i64, places)
}

fn with_clock(mut text: String, micros: i64, places: usize) -> Value {
    let seconds = micros / SECOND;
    text.reserve(16);
    write!(text, "{:02}:{:02}:{:02}.{:06}", seconds / 3600, seconds / 60 % 60, seconds % 60, micros % SECOND)
        .expect("a String takes any text");

    let length = match places {
        0 => text.trim_end_matches('0').trim_end_matches('.').len(),
        _ => text.len() - (6 - places),
    };
    text.truncate(length);
    Value::String(text + "Z")
}

/// Checks text that is not ASCII several times as fast as `str::from_utf8`.
#[must_use]
pub fn utf8(bytes: &[u8]) -> Option<&str> {
    match encoding_rs::UTF_8.decode_without_bom_handling_and_without_replacement(bytes)? {
        std::borrow::Cow::Borrowed(text) => Some(text),
        std::borrow::Cow::Owned(_) => unreachable!("valid UTF-8 needs no conversion"),
    }
}
