//! From Connect's data into the columns.

use super::{
    column::{Cells, Column},
    rules::{Refusal, Rules},
    scalar::Scalar,
};
use iceberg::spec::PrimitiveType as P;
use klamm_connect_core::{Data, Kind, Logical, Schema, Value};

/// A value that has no fields goes into the column `value`.
pub fn push_fields(root: &mut Column, data: &Data, rules: Rules<'_>) -> Result<(), Refusal> {
    match (&data.value, data.schema.as_deref()) {
        (value @ Value::Struct(_), _) | (value @ Value::Map(_), None) => fields(root, value, rules.deeper()?),
        (value, schema) => push(root.child("value", &mut 0, rules)?, value, schema, rules),
    }
}

fn fields(column: &mut Column, value: &Value, rules: Rules<'_>) -> Result<(), Refusal> {
    column.begin_struct(rules)?;
    let mut hint = 0;
    match value {
        Value::Struct(fields) => fields.iter().try_for_each(|(field, value)| {
            push(column.child(&field.name, &mut hint, rules)?, value, Some(&field.schema), rules)
        }),
        Value::Map(entries) => entries.iter().try_for_each(|entry| match entry {
            (Value::String(name), value) => push(column.child(name, &mut hint, rules)?, value, None, rules),
            _ => Err(column.mismatch("map")),
        }),
        _ => Ok(()),
    }
}

/// Gives a new column the type of its schema, so that it exists before its first value.
fn declare(column: &mut Column, schema: &Schema, rules: Rules<'_>) -> Result<(), Refusal> {
    rules.evolve()?;
    let primitive = match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal { scale }), _) => {
            P::Decimal { precision: 38, scale: scale.clamp(0, 38) as u32 }
        }
        (Some(Logical::Date), _) => P::Date,
        (Some(Logical::Time), _) => P::Time,
        (Some(Logical::Timestamp), _) => P::Timestamptz,
        (_, Kind::Boolean) => P::Boolean,
        (_, Kind::Int8 | Kind::Int16 | Kind::Int32) => P::Int,
        (_, Kind::Int64) => P::Long,
        (_, Kind::Float32) => P::Float,
        (_, Kind::Float64) => P::Double,
        (_, Kind::String) => P::String,
        (_, Kind::Bytes) => P::Binary,
        (_, Kind::Array(element)) => return declare(column.element(rules)?, element, rules.deeper()?),
        (_, Kind::Map(key, value)) => {
            let mut cells = Cells::map();
            if let Cells::Map(_, entry) = &mut cells {
                declare(&mut entry[0], key, rules.deeper()?)?;
                declare(&mut entry[1], value, rules.deeper()?)?;
            }
            column.assume(cells);
            return Ok(());
        }
        (_, Kind::Struct(fields)) => {
            column.begin_struct(rules)?;
            let field = |field: &klamm_connect_core::Field| {
                declare(column.child(&field.name, &mut 0, rules)?, &field.schema, rules.deeper()?)
            };
            return fields.iter().try_for_each(field);
        }
    };
    column.widen(primitive, rules);
    Ok(())
}

fn push(
    column: &mut Column,
    value: &Value,
    schema: Option<&Schema>,
    rules: Rules<'_>,
) -> Result<(), Refusal> {
    if let (Cells::Unknown, Some(schema)) = (&column.cells, schema) {
        declare(column, schema, rules)?;
    }
    let kind = schema.map(|schema| &schema.kind);
    let digits;
    let scalar = match value {
        Value::Null => return rules.add_nulls(column.push_null()),
        Value::Boolean(value) => Scalar::Boolean(*value),
        Value::Int8(value) => Scalar::Int((*value).into()),
        Value::Int16(value) => Scalar::Int((*value).into()),
        Value::Int32(value) => Scalar::Int(*value),
        Value::Int64(value) => Scalar::Long(*value),
        Value::Float32(value) => Scalar::Float(*value),
        Value::Float64(value) => Scalar::Double(*value),
        Value::String(text) => Scalar::Text(text),
        Value::Bytes(bytes) => Scalar::Bytes(bytes),
        Value::Date(days) => Scalar::Days(*days),
        Value::Time(millis) => Scalar::TimeMillis(*millis),
        Value::Timestamp(millis) => Scalar::Millis(*millis),
        Value::Decimal(number) if number.fractional_digit_count().unsigned_abs() > 1000 => {
            return Err(column.mismatch("decimal"));
        }
        Value::Decimal(number) => {
            digits = number.normalized().to_plain_string();
            Scalar::Decimal(&digits, number.fractional_digit_count().max(0) as u32)
        }
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
            nested(column, value, kind, rules.deeper()?)?;
            return rules.add_nulls(column.end());
        }
    };
    column.push(scalar, rules)
}

fn nested(column: &mut Column, value: &Value, kind: Option<&Kind>, rules: Rules<'_>) -> Result<(), Refusal> {
    let (first, second) = match kind {
        Some(Kind::Array(element)) => (Some(&**element), None),
        Some(Kind::Map(key, value)) => (Some(&**key), Some(&**value)),
        _ => (None, None),
    };
    match (value, &mut column.cells) {
        (Value::Array(items), _) => {
            let element = column.element(rules)?;
            items.iter().try_for_each(|item| push(element, item, first, rules))
        }
        (Value::Map(entries), Cells::Map(_, entry)) => entries.iter().try_for_each(|(key, value)| {
            if key.is_null() {
                return Err(Refusal::Bad("a map has the key null".to_owned()));
            }
            push(&mut entry[0], key, first, rules)?;
            push(&mut entry[1], value, second, rules)
        }),
        _ => fields(column, value, rules),
    }
}
