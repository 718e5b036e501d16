//! A value in another version of its schema.

use klamm_connect_core::{Kind, Schema, SchemaRef, Struct, Value, logical::Meaning};

/// Returns false if a value would mean something else in `target`, such as microseconds in a field of milliseconds.
/// Parameters have the symbols of an enum, so `target` must have them all.
pub fn keeps_meaning(own: &Schema, target: &Schema) -> bool {
    let keeps_parts = match (&own.kind, &target.kind) {
        (Kind::Struct(fields), Kind::Struct(others)) => fields.iter().all(|field| {
            target.position(&field.name).is_none_or(|at| keeps_meaning(&field.schema, &others[at].schema))
        }),
        (Kind::Array(item), Kind::Array(other)) => keeps_meaning(item, other),
        (Kind::Map(key, value), Kind::Map(other_key, other_value)) => {
            keeps_meaning(key, other_key) && keeps_meaning(value, other_value)
        }
        (Kind::String, _) => {
            own.name == target.name && own.parameters.keys().all(|name| target.parameters.contains_key(name))
        }
        _ => true,
    };
    keeps_parts && Meaning::of(own) == Meaning::of(target)
}

/// Drops the fields that `target` lacks, fills in defaults and widens numbers. `None` if that is not enough.
pub fn project(value: &Value, target: &SchemaRef) -> Option<Value> {
    let integer = match *value {
        Value::Int8(number) => Some(i64::from(number)),
        Value::Int16(number) => Some(number.into()),
        Value::Int32(number) => Some(number.into()),
        Value::Int64(number) => Some(number),
        _ => None,
    };
    Some(match (value, &target.kind) {
        (Value::Null, _) if target.optional => Value::Null,
        (Value::Null, _) => target.default.clone()?,
        (Value::Struct(_), Kind::Struct(fields)) => {
            let values = fields.iter().map(|field| match value.field(&field.name) {
                Some(value) => project(value, &field.schema),
                None => field.schema.default.clone().or(field.schema.optional.then_some(Value::Null)),
            });
            Value::Struct(Struct { schema: target.clone(), values: values.collect::<Option<_>>()? })
        }
        (Value::Array(items), Kind::Array(element)) => {
            Value::Array(items.iter().map(|item| project(item, element)).collect::<Option<_>>()?)
        }
        (Value::Map(entries), Kind::Map(keys, values)) => {
            let entries =
                entries.iter().map(|(key, value)| Some((project(key, keys)?, project(value, values)?)));
            Value::Map(entries.collect::<Option<_>>()?)
        }
        _ if target.logical().is_some() => same_logical(value, target).then(|| value.clone())?,
        (Value::Boolean(_), Kind::Boolean)
        | (Value::String(_), Kind::String)
        | (Value::Bytes(_), Kind::Bytes)
        | (Value::Float32(_), Kind::Float32)
        | (Value::Float64(_), Kind::Float64) => value.clone(),
        (Value::Float32(number), Kind::Float64) => Value::Float64((*number).into()),
        (_, Kind::Int8) => Value::Int8(integer?.try_into().ok()?),
        (_, Kind::Int16) => Value::Int16(integer?.try_into().ok()?),
        (_, Kind::Int32) => Value::Int32(integer?.try_into().ok()?),
        (_, Kind::Int64) => Value::Int64(integer?),
        _ => return None,
    })
}

fn same_logical(value: &Value, target: &SchemaRef) -> bool {
    use klamm_connect_core::Logical::{Date, Decimal, Time, Timestamp};
    match (value, target.logical()) {
        (Value::Decimal(number), Some(Decimal { scale })) => {
            number.fractional_digit_count() == i64::from(scale)
        }
        (Value::Date(_), Some(Date))
        | (Value::Time(_), Some(Time))
        | (Value::Timestamp(_), Some(Timestamp)) => true,
        _ => false,
    }
}
