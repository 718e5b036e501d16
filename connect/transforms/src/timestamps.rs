//! TimestampConverter.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Findings, Schemas, Side},
};
use jiff::tz::TimeZone;
use klamm_connect_core::{
    Data, DataError, Distortion, Field, Key, Kind, Logical, Problem, Schema, Settings, Type, Value,
    dates::{DatePattern, Reading},
    java::{self, DAY_MILLIS},
};

const FIELD: Key = Key::new("field", Type::String, "", "The field with the time; without it, the whole.");
const TARGET: Key = Key::required(
    "target.type",
    Type::Choice(&["string", "unix", "Date", "Time", "Timestamp"]),
    "It is string, unix, Date, Time or Timestamp.",
);
const FORMAT: Key =
    Key::new("format", Type::String, "", "A pattern of SimpleDateFormat for strings, in UTC.");
const PRECISION: Key = Key::new(
    "unix.precision",
    Type::Choice(&["seconds", "milliseconds", "microseconds", "nanoseconds"]),
    "milliseconds",
    "The unit of numbers.",
);
pub const KEYS: &[Key] = &[FIELD, TARGET, FORMAT, PRECISION, DEFAULTS];

struct Conversion {
    target: &'static str,
    pattern: Option<DatePattern>,
    unit_nanos: i128,
}

pub fn build(settings: &Settings, side: Side) -> Built {
    let pattern = Some(settings.text(&FORMAT)).filter(|text| !text.is_empty()).map(DatePattern::new);
    let pattern = pattern.transpose().map_err(|reason| Problem::error(FORMAT.name, reason))?;
    let unit_nanos = match settings.choice(&PRECISION) {
        "seconds" => 1_000_000_000,
        "microseconds" => 1000,
        "nanoseconds" => 1,
        _ => 1_000_000,
    };
    let conversion = Conversion { target: settings.choice(&TARGET), pattern, unit_nanos };
    if conversion.target == "string" && conversion.pattern.is_none() {
        return Err(Problem::error(FORMAT.name, "is missing, and target.type=string needs it"));
    }
    let (name, defaults, mut schemas) =
        (settings.text(&FIELD).to_owned(), side.defaults(settings), Schemas::default());
    side.lossy_step(move |data, found| {
        let field = |field: &Field| match field.name == name {
            true => Field { name: name.clone(), schema: conversion.schema(&field.schema).shared() },
            false => field.clone(),
        };
        let schema = |old: &Schema| match name.as_str() {
            "" => Ok(conversion.schema(old)),
            _ => Ok(structure(old, old.fields().iter().map(field).collect())?.optional(old.optional)),
        };
        if name.is_empty() || data.value.is_null() {
            let schema = data.schema.map(|old| schemas.get(&old, || schema(&old))).transpose()?;
            return Ok(Data { schema, value: conversion.convert(data.value, "", found)? });
        }
        let mut fields = Fields::of(data, defaults)?;
        fields.change(&name, |value| conversion.convert(value, &name, found))?;
        fields.finish(|old| schemas.get(old, || schema(old)))
    })
}

impl Conversion {
    fn schema(&self, old: &Schema) -> Schema {
        let schema = match self.target {
            "string" => Schema::of(Kind::String),
            "unix" => Schema::of(Kind::Int64),
            "Date" => Schema::of_logical(Logical::Date),
            "Time" => Schema::of_logical(Logical::Time),
            _ => Schema::of_logical(Logical::Timestamp),
        };
        schema.optional(old.optional)
    }

    fn convert(&self, value: Value, field: &str, found: &mut Findings<'_>) -> Result<Value, DataError> {
        let pattern =
            || self.pattern.as_ref().ok_or_else(|| DataError("a string needs the setting format".to_owned()));
        let rescale = |number: i64, from: i128, to: i128| {
            (i128::from(number) * from / to).clamp(i64::MIN.into(), i64::MAX.into()) as i64
        };
        let millis = match &value {
            Value::Null => return Ok(value),
            Value::String(text) => {
                let Reading { java, meant } = pattern()?.parse_checked(text)?;
                found.add_if(meant.is_none(), Distortion::MisreadTime, field);
                found.choose(meant.unwrap_or(java), java, Distortion::MisreadTime, field)
            }
            Value::Int64(number) => rescale(*number, self.unit_nanos, 1_000_000),
            _ => java::millis(&value)
                .ok_or_else(|| DataError("a time is a string, an int64 or a date".to_owned()))?,
        };
        Ok(match self.target {
            "string" => {
                let java = pattern()?.format(millis, &TimeZone::UTC)?;
                let nanos = match value {
                    Value::Int64(number) => i128::from(number) * self.unit_nanos,
                    _ => i128::from(millis) * 1_000_000,
                };
                let Some(exact) = pattern()?.with_fraction(nanos.rem_euclid(1_000_000_000) as u32) else {
                    return Ok(Value::String(java));
                };
                let right =
                    exact.format(nanos.div_euclid(1_000_000).try_into().unwrap_or(millis), &TimeZone::UTC)?;
                Value::String(found.choose(right, java, Distortion::MisreadTime, field))
            }
            "unix" => {
                let number = rescale(millis, 1_000_000, self.unit_nanos);
                found.add_if(
                    number != millis && matches!(number, i64::MIN | i64::MAX),
                    Distortion::Overflow,
                    field,
                );
                Value::Int64(number)
            }
            "Date" => Value::Date(millis.div_euclid(DAY_MILLIS) as i32),
            "Time" => Value::Time(millis.rem_euclid(DAY_MILLIS) as i32),
            _ => Value::Timestamp(millis),
        })
    }
}
