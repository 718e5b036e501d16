//! From JSON to a value.

use super::Dialect;
use crate::{
    bad, in_field,
    json_schema::{ONE_OF, UNTYPED},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_core::{
    DataError, Defaults, Distortion, Distortions, Field, Kind, Logical, SchemaRef, Struct, Value, java,
};
use klamm_registry_formats::json::{Json, Order, exact_float};
use std::collections::HashSet;

pub fn value(
    schema: Option<&SchemaRef>,
    json: &Json,
    dialect: Dialect,
    found: &mut Distortions,
) -> Result<Value, DataError> {
    let Some(schema) = schema else { return Ok(schemaless(json.clone(), found)) };
    let mut inner = |schema: &SchemaRef, json: &Json| value(Some(schema), json, dialect, found);
    Ok(match (&schema.kind, json) {
        (_, Json::Null) => match dialect.style.defaults.for_null(schema) {
            Some(default) => default.clone(),
            _ if schema.optional => Value::Null,
            _ => return bad("it is required, but null or absent"),
        },
        (Kind::String, _) if dialect.has_untyped && schema.parameters.contains_key(UNTYPED) => {
            Value::String(json.print(Order::AsWritten))
        }
        (Kind::Array(item), Json::Array(items)) => {
            Value::Array(items.iter().map(|one| inner(item, one)).collect::<Result<_, _>>()?)
        }
        (Kind::Map(key, item), Json::Object(..)) if dialect.has_names(key) => {
            let entries = json
                .members()
                .iter()
                .map(|(name, one)| Ok((Value::String(name.to_owned()), inner(item, one)?)));
            Value::Map(entries.collect::<Result<_, DataError>>()?)
        }
        (Kind::Map(key, item), Json::Array(pairs)) if !dialect.has_names(key) => {
            let entry = |pair: &Json| match (
                pair.items(),
                pair.get("key").zip(pair.get("value")),
                dialect.is_confluent,
            ) {
                ([first, second], _, false) | (_, Some((first, second)), true) => {
                    Ok((inner(key, first)?, inner(item, second)?))
                }
                _ => bad("an entry of a map is not a pair"),
            };
            Value::Map(pairs.iter().map(entry).collect::<Result<_, _>>()?)
        }
        (Kind::Struct(_), _) if dialect.is_confluent && schema.name.as_deref() == Some(ONE_OF) => {
            union(schema, json, dialect, found)?
        }
        (Kind::Struct(fields), Json::Object(..)) => {
            Value::Struct(Struct { schema: schema.clone(), values: members(fields, json, dialect, found)? })
        }
        _ => {
            let Some(read) = scalar(&schema.kind, schema.logical(), json) else {
                return bad("it does not have the type of its schema");
            };
            // A float in a schema declares its precision. JSON Schema's `number` has none.
            let is_changed = |digits: &str| match read {
                Value::Float64(number) if dialect.is_confluent => is_rounded(digits, number),
                Value::Float64(number) => number.is_infinite(),
                Value::Float32(number) => number.is_infinite(),
                _ => false,
            };
            found
                .add_if(matches!(json, Json::Number(digits) if is_changed(digits)), Distortion::InexactFloat);
            read
        }
    })
}

fn members(
    fields: &[Field],
    json: &Json,
    dialect: Dialect,
    found: &mut Distortions,
) -> Result<Vec<Value>, DataError> {
    let mut values = Vec::with_capacity(fields.len());
    let mut present = 0;
    for Field { name, schema } in fields {
        let member = json.get(name).inspect(|_| present += 1);
        if let (None, Some(default), Defaults::WhereMissing) =
            (member, &schema.default, dialect.style.defaults)
        {
            values.push(default.clone());
            continue;
        }

        let member = member.unwrap_or(&Json::Null);
        let read = found.within(name, |found| value(Some(schema), member, dialect, found));
        values.push(read.map_err(in_field(name))?);
    }

    if present < json.members().len() {
        let declared: HashSet<_> = fields.iter().map(|field| &field.name).collect();
        for (name, member) in json.members() {
            if *member != Json::Null && !declared.contains(name) {
                found.add(Distortion::UndeclaredField, name);
            }
        }
    }
    Ok(values)
}

/// The exact test is slow. Most numbers have few digits, or were printed from a float.
fn is_rounded(digits: &str, number: f64) -> bool {
    let is_short = digits.len() <= f64::DIGITS as usize && !digits.contains(['e', 'E']);
    !is_short && number.to_string() != digits && exact_float::<f64>(digits).is_none()
}

/// Takes the first of the branches that know most members of the value. Only that one is read, because to try them all
/// takes exponential time in nested unions.
fn union(
    schema: &SchemaRef,
    json: &Json,
    dialect: Dialect,
    found: &mut Distortions,
) -> Result<Value, DataError> {
    let branches = schema.fields().iter().enumerate().rev();
    let Some((at, branch)) = branches.max_by_key(|(_, branch)| likeness(&branch.schema, json)) else {
        return bad("its union has no branch");
    };

    let mut values = vec![Value::Null; schema.fields().len()];
    values[at] = value(Some(&branch.schema), json, dialect, found)?;
    Ok(Value::Struct(Struct { schema: schema.clone(), values }))
}

/// Returns the number of known members at all depths, or `None` for a value of another type.
fn likeness(schema: &SchemaRef, json: &Json) -> Option<usize> {
    match (&schema.kind, json) {
        (Kind::Struct(fields), Json::Object(_)) => {
            let members = fields.iter().filter_map(|field| Some((&field.schema, json.get(&field.name)?)));
            Some(members.map(|(schema, member)| 1 + likeness(schema, member).unwrap_or(0)).sum())
        }
        (Kind::Map(..), Json::Object(_)) | (Kind::Array(_) | Kind::Map(..), Json::Array(_)) => {
            Some(json.members().len())
        }
        (kind, _) => scalar(kind, schema.logical(), json).map(|_| 0),
    }
}

pub fn scalar(kind: &Kind, logical: Option<Logical>, json: &Json) -> Option<Value> {
    let bytes = || BASE64_STANDARD.decode(json.as_str()?).ok();
    let float = || match json {
        Json::Number(digits) => Some(digits.as_str()),
        _ => json.as_str().filter(|text| ["NaN", "Infinity", "-Infinity"].contains(text)),
    };
    Some(match (kind, logical, json) {
        (_, Some(Logical::Decimal { .. }), Json::Number(digits)) => {
            Value::Decimal(java::parse_decimal(digits)?)
        }
        (_, Some(Logical::Decimal { scale }), _) => java::decimal_from_bytes(&bytes()?, scale).ok()?,
        (_, Some(Logical::Date), _) => Value::Date(json.as_integer()?),
        (_, Some(Logical::Time), _) => Value::Time(json.as_integer()?),
        (_, Some(Logical::Timestamp), _) => Value::Timestamp(json.as_integer()?),
        (Kind::Boolean, _, Json::Bool(flag)) => Value::Boolean(*flag),
        (Kind::Int8, ..) => Value::Int8(json.as_integer()?),
        (Kind::Int16, ..) => Value::Int16(json.as_integer()?),
        (Kind::Int32, ..) => Value::Int32(json.as_integer()?),
        (Kind::Int64, ..) => Value::Int64(json.as_integer()?),
        (Kind::Float32, ..) => Value::Float32(float()?.parse().ok()?),
        (Kind::Float64, ..) => Value::Float64(float()?.parse().ok()?),
        (Kind::String, ..) => Value::String(json.as_str()?.to_owned()),
        (Kind::Bytes, ..) => Value::Bytes(bytes()?.into()),
        _ => return None,
    })
}

pub fn schemaless(json: Json, found: &mut Distortions) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Boolean(flag),
        Json::Number(digits) => {
            if let Ok(whole) = digits.parse() {
                return Value::Int64(whole);
            }

            let float = digits.parse().unwrap_or(f64::NAN);
            if digits.contains(['.', 'e', 'E']) && !is_rounded(&digits, float) {
                return Value::Float64(float);
            }

            let exact = java::parse_decimal(&digits);
            found.add_if(exact.is_none(), Distortion::InexactFloat);
            exact.map_or(Value::Float64(float), Value::Decimal)
        }
        Json::String(text) => Value::String(text),
        Json::Array(items) => Value::Array(items.into_iter().map(|one| schemaless(one, found)).collect()),
        Json::Object(object) => Value::Map(
            object
                .into_members()
                .into_iter()
                .map(|(name, one)| {
                    let read = found.within(&name, |found| schemaless(one, found));
                    (Value::String(name), read)
                })
                .collect(),
        ),
    }
}
