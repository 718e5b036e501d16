//! The converters of the native worker, and the check of a connector's settings.

pub mod avro;
mod check;
mod classes;
pub mod json;
mod json_schema;
mod plain;
mod protobuf;
mod registry;

pub use check::{check_connector, check_converters, missing_classes};
pub use classes::{CONVERTERS, Class, HEADER_CONVERTERS, HeaderConverter, converter, find};
pub use registry::Registered;

use klamm_connect_core::{DataError, Value};

/// Values and schemas nest no deeper, so that no record exhausts the stack.
const DEPTH_MAX: usize = 100;
/// A schema has no more types, counting each use of a named one.
const TYPES_MAX: usize = 100_000;

fn bad<T>(reason: impl Into<String>) -> Result<T, DataError> {
    Err(DataError(reason.into()))
}

fn in_field(name: &str) -> impl Fn(DataError) -> DataError {
    move |error| DataError(format!("field {name}: {error}"))
}

/// A name that Avro and Protobuf accept.
fn identifier(name: &str) -> String {
    let plain = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    if plain.starts_with(|letter: char| !letter.is_ascii_digit()) { plain } else { format!("x{plain}") }
}

/// Finds the value for the field `at` of another schema.
fn field_of<'a>(whole: &'a Value, at: usize, name: &str) -> Option<&'a Value> {
    let Value::Struct(fields) = whole else { return whole.field(name) };
    if fields.schema.fields().get(at).is_some_and(|field| field.name == name) {
        return fields.values.get(at);
    }
    whole
        .field(name)
        .or_else(|| fields.iter().find(|(field, _)| identifier(&field.name) == name).map(|one| one.1))
}

fn whole_number(value: &Value) -> Option<i64> {
    match value {
        Value::Int8(number) => Some((*number).into()),
        Value::Int16(number) => Some((*number).into()),
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => Some((*number).into()),
        Value::Int64(number) | Value::Timestamp(number) => Some(*number),
        _ => None,
    }
}

fn real_number(value: &Value) -> Option<f64> {
    match value {
        Value::Float32(number) => Some((*number).into()),
        Value::Float64(number) => Some(*number),
        _ => whole_number(value).map(|number| number as f64),
    }
}
