//! From JSON to a value.

use super::tree::Json;
use crate::{bad, in_field};
use base64::{Engine, prelude::BASE64_STANDARD};
use bigdecimal::ToPrimitive;
use indexmap::IndexMap;
use klamm_connect_core::{DataError, Field, Kind, Logical, SchemaRef, Struct, Value, java};

/// With `defaults`, the default of a schema replaces null.
pub fn value(schema: Option<&SchemaRef>, json: &Json, defaults: bool) -> Result<Value, DataError> {
    let Some(schema) = schema else { return Ok(schemaless(json)) };
    let inner = |schema: &SchemaRef, json: &Json| value(Some(schema), json, defaults);
    Ok(match (&schema.kind, json) {
        (_, Json::Null) => match &schema.default {
            Some(default) if defaults => default.clone(),
            _ if schema.optional => Value::Null,
            _ => return bad("it is required, but null or absent"),
        },
        (Kind::Array(item), Json::Array(items)) => {
            Value::Array(items.iter().map(|one| inner(item, one)).collect::<Result<_, _>>()?)
        }
        (Kind::Map(key, item), Json::Object(..)) if key.kind == Kind::String => {
            let entries =
                distinct(json).map(|(name, one)| Ok((Value::String(name.to_owned()), inner(item, one)?)));
            Value::Map(entries.collect::<Result<_, DataError>>()?)
        }
        (Kind::Map(key, item), Json::Array(pairs)) if key.kind != Kind::String => {
            let entry = |pair: &Json| match pair.items() {
                [first, second] => Ok((inner(key, first)?, inner(item, second)?)),
                _ => bad("an entry of a map is no pair"),
            };
            Value::Map(pairs.iter().map(entry).collect::<Result<_, _>>()?)
        }
        (Kind::Struct(fields), Json::Object(..)) => {
            let field = |field: &Field| {
                inner(&field.schema, json.get(&field.name).unwrap_or(&Json::Null))
                    .map_err(in_field(&field.name))
            };
            Value::Struct(Struct {
                schema: schema.clone(),
                values: fields.iter().map(field).collect::<Result<_, _>>()?,
            })
        }
        _ => scalar(&schema.kind, schema.logical(), json)
            .map_or_else(|| bad("it does not have the type of its schema"), Ok)?,
    })
}

pub fn scalar(kind: &Kind, logical: Option<Logical>, json: &Json) -> Option<Value> {
    let bytes = || BASE64_STANDARD.decode(json.as_str()?).ok();
    let whole = || {
        let Json::Number(digits) = json else { return None };
        digits
            .parse::<i64>()
            .ok()
            .or_else(|| java::parse_decimal(digits).filter(|number| number.is_integer())?.to_i64())
    };
    let float = || match json {
        Json::Number(digits) => Some(*digits),
        _ => json.as_str().filter(|text| ["NaN", "Infinity", "-Infinity"].contains(text)),
    };
    Some(match (kind, logical, json) {
        (_, Some(Logical::Decimal { .. }), Json::Number(digits)) => {
            Value::Decimal(java::parse_decimal(digits)?)
        }
        (_, Some(Logical::Decimal { scale }), _) => java::decimal_from_bytes(&bytes()?, scale).ok()?,
        (_, Some(Logical::Date), _) => Value::Date(whole()?.try_into().ok()?),
        (_, Some(Logical::Time), _) => Value::Time(whole()?.try_into().ok()?),
        (_, Some(Logical::Timestamp), _) => Value::Timestamp(whole()?),
        (Kind::Boolean, _, Json::Boolean(flag)) => Value::Boolean(*flag),
        (Kind::Int8, ..) => Value::Int8(whole()?.try_into().ok()?),
        (Kind::Int16, ..) => Value::Int16(whole()?.try_into().ok()?),
        (Kind::Int32, ..) => Value::Int32(whole()?.try_into().ok()?),
        (Kind::Int64, ..) => Value::Int64(whole()?),
        (Kind::Float32, ..) => Value::Float32(float()?.parse().ok()?),
        (Kind::Float64, ..) => Value::Float64(float()?.parse().ok()?),
        (Kind::String, ..) => Value::String(json.as_str()?.to_owned()),
        (Kind::Bytes, ..) => Value::Bytes(bytes()?.into()),
        _ => return None,
    })
}

fn distinct<'a>(object: &'a Json) -> impl Iterator<Item = (&'a str, &'a Json<'a>)> {
    object.members().iter().map(|(name, json)| (&**name, json)).collect::<IndexMap<_, _>>().into_iter()
}

pub fn schemaless(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Boolean(flag) => Value::Boolean(*flag),
        Json::Number(digits) => {
            let long = || {
                java::parse_decimal(digits).filter(|_| !digits.contains(['.', 'e', 'E'])).map(Value::Decimal)
            };
            let whole = digits.parse().ok().map(Value::Int64).or_else(long);
            whole.unwrap_or_else(|| Value::Float64(digits.parse().unwrap_or(f64::NAN)))
        }
        Json::String(text) => Value::String(text.to_string()),
        Json::Array(items) => Value::Array(items.iter().map(schemaless).collect()),
        Json::Object(..) => Value::Map(
            distinct(json).map(|(name, one)| (Value::String(name.to_owned()), schemaless(one))).collect(),
        ),
    }
}
