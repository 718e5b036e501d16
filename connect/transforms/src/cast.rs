//! Cast, with the conversions of Java's numbers: they wrap around.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Findings, Schemas, Side, some_names},
};
use bigdecimal::{BigDecimal, ToPrimitive, num_bigint::BigInt};
use klamm_connect_core::{
    Data, DataError, Distortion, Field, Key, Kind, Problem, Schema, Settings, Type, Value, java, literal,
};

const SPEC: Key =
    Key::required("spec", Type::List, "It is a type, or pairs such as price:float64,id:string.");
pub const KEYS: &[Key] = &[SPEC, DEFAULTS];

pub fn build(settings: &Settings, side: Side) -> Built {
    let (spec, defaults, mut schemas) =
        (some_names(settings, &SPEC)?, side.defaults(settings), Schemas::default());
    if let [whole] = &spec[..]
        && !whole.contains(':')
    {
        let kind = kind(whole)?;
        return side.lossy_step(move |data, found| {
            if data.value.is_null() {
                return Ok(data);
            }

            let schema = data.schema.map(|old| schemas.get(&old, || cast_schema(&old, &kind))).transpose()?;
            Ok(Data { schema, value: cast_checked(data.value, &kind, "", found)? })
        });
    }
    let pair = |pair: &String| {
        let (name, word) = pair.split_once(':').ok_or_else(|| Problem::error(SPEC.name, SPEC.doc))?;
        Ok((name.trim().to_owned(), kind(word)?))
    };
    let casts: std::collections::BTreeMap<String, Kind> =
        spec.iter().map(pair).collect::<Result<_, Problem>>()?;
    side.lossy_step(move |data, found| {
        if data.value.is_null() {
            return Ok(data);
        }

        let mut fields = Fields::of(data, defaults)?;
        for (name, kind) in &casts {
            fields.change(name, |value| cast_checked(value, kind, name, found))?;
        }
        let field = |field: &Field| match casts.get(&field.name) {
            Some(kind) => {
                Ok(Field { name: field.name.clone(), schema: cast_schema(&field.schema, kind)?.shared() })
            }
            None => Ok(field.clone()),
        };
        fields.finish(|old| {
            schemas.get(old, || {
                let fields = old.fields().iter().map(field).collect::<Result<_, DataError>>()?;
                Ok(structure(old, fields)?.optional(old.optional))
            })
        })
    })
}

fn kind(word: &str) -> Result<Kind, Problem> {
    Ok(match word.trim().to_lowercase().as_str() {
        "int8" => Kind::Int8,
        "int16" => Kind::Int16,
        "int32" => Kind::Int32,
        "int64" => Kind::Int64,
        "float32" => Kind::Float32,
        "float64" => Kind::Float64,
        "boolean" => Kind::Boolean,
        "string" => Kind::String,
        _ => {
            return Err(Problem::error(
                SPEC.name,
                "the types are int8, int16, int32, int64, float32, float64, boolean and string",
            ));
        }
    })
}

fn cast_schema(old: &Schema, kind: &Kind) -> Result<Schema, DataError> {
    let default = old.default.clone().map(|value| cast(value, kind)).transpose()?;
    Ok(Schema { default, ..Schema::of(kind.clone()).optional(old.optional) })
}

/// A cast asks for the loss of a fraction and for the precision of a float, but not for another whole number.
fn cast_checked(
    value: Value,
    kind: &Kind,
    field: &str,
    found: &mut Findings<'_>,
) -> Result<Value, DataError> {
    if let (Value::String(text), Kind::Boolean) = (&value, kind) {
        let is_any = |words: [&str; 5]| words.iter().any(|word| text.eq_ignore_ascii_case(word));
        let is_true = is_any(["true", "t", "yes", "y", "1"]);
        found.add_if(!is_true && !is_any(["false", "f", "no", "n", "0"]), Distortion::Overflow, field);
        return Ok(found.choose(Value::Boolean(is_true), cast(value, kind)?, Distortion::Overflow, field));
    }

    let (before, was_infinite) = (whole_part(&value), is_infinite(&value));
    let result = cast(value, kind)?;
    let overflows = match kind {
        Kind::Float32 | Kind::Float64 => is_infinite(&result) && !was_infinite,
        Kind::String => false,
        _ => before.zip(whole_part(&result)).is_some_and(|(before, after)| before != after),
    };
    found.add_if(overflows, Distortion::Overflow, field);
    Ok(result)
}

fn is_infinite(value: &Value) -> bool {
    match value {
        Value::Float32(number) => number.is_infinite(),
        Value::Float64(number) => number.is_infinite(),
        Value::String(text) => text.ends_with("Infinity"),
        _ => false,
    }
}

/// NaN and numbers beyond 128 bits give one that no integer of Connect has.
fn whole_part(value: &Value) -> Option<i128> {
    let whole = match value {
        Value::Int8(number) => number.to_i128(),
        Value::Int16(number) => number.to_i128(),
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => number.to_i128(),
        Value::Int64(number) | Value::Timestamp(number) => number.to_i128(),
        Value::Float32(number) => number.to_i128(),
        Value::Float64(number) => number.to_i128(),
        Value::Decimal(number) => number.to_i128(),
        Value::String(text) => return text.parse().ok(),
        _ => return None,
    };
    Some(whole.unwrap_or(i128::MAX))
}

pub fn cast(value: Value, kind: &Kind) -> Result<Value, DataError> {
    let result = match (&value, kind) {
        (Value::Null, _) | (Value::String(_), Kind::String) => return Ok(value),
        (Value::Array(_) | Value::Map(_) | Value::Struct(_), _) => None,
        (_, Kind::String) => Some(Value::String(literal::print(&value))),
        (Value::String(text), _) => parse(text, kind),
        _ => number(&value, kind),
    };
    result.ok_or_else(|| DataError(format!("the value cannot be cast to {kind:?}")))
}

fn parse(text: &str, kind: &Kind) -> Option<Value> {
    let float = || Some(text.trim().trim_end_matches(['d', 'D', 'f', 'F']));
    match kind {
        Kind::Int8 => text.parse().ok().map(Value::Int8),
        Kind::Int16 => text.parse().ok().map(Value::Int16),
        Kind::Int32 => text.parse().ok().map(Value::Int32),
        Kind::Int64 => text.parse().ok().map(Value::Int64),
        Kind::Float32 => float()?.parse().ok().map(Value::Float32),
        Kind::Float64 => float()?.parse().ok().map(Value::Float64),
        _ => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
    }
}

fn number(value: &Value, kind: &Kind) -> Option<Value> {
    let whole = |long: i64| (long as i32, long, long as f32, long as f64);
    let real = |double: f64| (double as i32, double as i64, double as f32, double);
    let (int, long, single, double) = match value {
        Value::Boolean(flag) => whole((*flag).into()),
        Value::Int8(number) => whole((*number).into()),
        Value::Int16(number) => whole((*number).into()),
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => whole((*number).into()),
        Value::Int64(number) | Value::Timestamp(number) => whole(*number),
        Value::Float32(number) => real((*number).into()),
        Value::Float64(number) => real(*number),
        Value::Decimal(number) => {
            let (long, text) = (low_bits(number)?, java::decimal(number));
            (long as i32, long, text.parse().ok()?, text.parse().ok()?)
        }
        _ => return None,
    };
    Some(match kind {
        Kind::Int8 => Value::Int8(int as i8),
        Kind::Int16 => Value::Int16(int as i16),
        Kind::Int32 => Value::Int32(int),
        Kind::Int64 => Value::Int64(long),
        Kind::Float32 => Value::Float32(single),
        Kind::Float64 => Value::Float64(double),
        _ => Value::Boolean(long != 0),
    })
}

fn low_bits(number: &BigDecimal) -> Option<i64> {
    (number.with_scale(0).into_bigint_and_scale().0 & BigInt::from(u64::MAX)).to_u64().map(u64::cast_signed)
}
