//! From a message to a value of the schema that `import` made of it.

use super::{oneofs, plain_fields, wrapped};
use crate::{bad, in_field, options::Options};
use klamm_connect_core::{
    DataError, Distortion, Distortions, Field, Kind, Logical, SchemaRef, Struct, Value, calendar::Calendar,
    java,
};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind as Type, ReflectMessage, Value as Proto};
use std::collections::BTreeMap;

fn fitting(value: Option<Value>) -> Result<Value, DataError> {
    value.map_or_else(|| bad("it does not fit its type in Connect"), Ok)
}

pub fn message(
    message: &DynamicMessage,
    schema: &SchemaRef,
    options: Options,
    found: &mut Distortions,
) -> Result<Value, DataError> {
    let descriptor = message.descriptor();
    if let Some(kind) = schema.logical() {
        return fitting(logical(kind, message));
    }
    if let Some(only) = wrapped(&descriptor).filter(|_| schema.fields().is_empty()) {
        return field(message, &only, schema, options, found);
    }

    let mut values = Vec::new();
    for (_, oneof) in oneofs(&descriptor, options) {
        let rest = &schema.fields()[values.len()..];
        if options.flattens_oneofs {
            values.extend(fields(message, oneof.fields(), rest, options, found)?);
        } else if oneof.fields().any(|one| message.has_field(&one)) {
            let members = fields(message, oneof.fields(), rest[0].schema.fields(), options, found)?;
            values.push(Value::Struct(Struct { schema: rest[0].schema.clone(), values: members }));
        } else {
            values.push(Value::Null);
        }
    }
    values.extend(fields(
        message,
        plain_fields(&descriptor),
        &schema.fields()[values.len()..],
        options,
        found,
    )?);
    Ok(Value::Struct(Struct { schema: schema.clone(), values }))
}

fn fields(
    message: &DynamicMessage,
    own: impl Iterator<Item = FieldDescriptor>,
    known: &[Field],
    options: Options,
    found: &mut Distortions,
) -> Result<Vec<Value>, DataError> {
    own.zip(known)
        .map(|(one, known)| {
            let read = found.within(&known.name, |found| field(message, &one, &known.schema, options, found));
            read.map_err(in_field(&known.name))
        })
        .collect()
}

fn field(
    message: &DynamicMessage,
    field: &FieldDescriptor,
    schema: &SchemaRef,
    options: Options,
    found: &mut Distortions,
) -> Result<Value, DataError> {
    if field.supports_presence() && !message.has_field(field) {
        return Ok(Value::Null);
    }

    match (&*message.get_field(field), &schema.kind, field.kind()) {
        (Proto::List(items), Kind::Array(of), _) => items
            .iter()
            .map(|one| item(one, field, of, options, found))
            .collect::<Result<_, _>>()
            .map(Value::Array),
        (Proto::List(entries), Kind::Map(keys, values), Type::Message(of)) => {
            let mut part = |entry: &Proto, name: &str, schema| match entry
                .as_message()
                .zip(of.get_field_by_name(name))
            {
                Some((entry, part)) => self::field(entry, &part, schema, options, found),
                None => fitting(None),
            };
            let entries =
                entries.iter().map(|entry| Ok((part(entry, "key", keys)?, part(entry, "value", values)?)));
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        (Proto::Map(entries), Kind::Map(keys, values), Type::Message(of)) => {
            let inner = of.map_entry_value_field();
            // The library's order differs from run to run.
            let entries = BTreeMap::from_iter(entries).into_iter().map(|(key, one)| {
                Ok((
                    item(&key.clone().into(), field, keys, options, found)?,
                    item(one, &inner, values, options, found)?,
                ))
            });
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        (one, ..) => item(one, field, schema, options, found),
    }
}

fn item(
    one: &Proto,
    of: &FieldDescriptor,
    schema: &SchemaRef,
    options: Options,
    found: &mut Distortions,
) -> Result<Value, DataError> {
    found.add_if(matches!(one, Proto::U64(number) if number.cast_signed() < 0), Distortion::Overflow);
    match one {
        Proto::Message(inner) => message(inner, schema, options, found),
        _ => fitting(scalar(one, of, schema)),
    }
}

fn scalar(one: &Proto, of: &FieldDescriptor, schema: &SchemaRef) -> Option<Value> {
    Some(match (one, &schema.kind) {
        (Proto::Bool(flag), _) => Value::Boolean(*flag),
        (Proto::I32(number), Kind::Int8) => Value::Int8((*number).try_into().ok()?),
        (Proto::I32(number), Kind::Int16) => Value::Int16((*number).try_into().ok()?),
        (Proto::I32(number), _) | (Proto::EnumNumber(number), Kind::Int32) => Value::Int32(*number),
        (Proto::U32(number), _) => Value::Int64((*number).into()),
        (Proto::I64(number), _) => Value::Int64(*number),
        (Proto::U64(number), _) => Value::Int64(number.cast_signed()),
        (Proto::F32(number), _) => Value::Float32(*number),
        (Proto::F64(number), _) => Value::Float64(*number),
        (Proto::String(text), _) => Value::String(text.clone()),
        (Proto::Bytes(bytes), _) => Value::Bytes(bytes.clone()),
        (Proto::EnumNumber(number), _) => Value::String(match of.kind().as_enum()?.get_value(*number) {
            Some(symbol) => symbol.name().to_owned(),
            None => format!("UNKNOWN_ENUM_VALUE_{}_{number}", of.kind().as_enum()?.name()),
        }),
        (Proto::Message(_) | Proto::List(_) | Proto::Map(_), _) => return None,
    })
}

fn logical(kind: Logical, message: &DynamicMessage) -> Option<Value> {
    let int = |number: u32| message.get_field_by_number(number)?.as_i32();
    Some(match kind {
        Logical::Decimal { .. } => match &message.get_field_by_number(1)?.as_bytes()?[..] {
            [] => java::decimal_from_bytes(&[0], int(3)?).ok()?,
            bytes => java::decimal_from_bytes(bytes, int(3)?).ok()?,
        },
        Logical::Date => {
            let days =
                Calendar::Hybrid.days(int(1)?.into(), int(2)?.try_into().ok()?, int(3)?.try_into().ok()?);
            Value::Date(days?.try_into().ok()?)
        }
        Logical::Time => {
            let seconds = (i64::from(int(1)?) * 60 + i64::from(int(2)?)) * 60 + i64::from(int(3)?);
            Value::Time((seconds * 1000 + i64::from(int(4)? / 1_000_000)).try_into().ok()?)
        }
        Logical::Timestamp => {
            let millis = message.get_field_by_number(1)?.as_i64()?.checked_mul(1000)?;
            Value::Timestamp(millis.checked_add((int(2)? / 1_000_000).into())?)
        }
    })
}
