//! The converters of the native worker, and the check of a connector's settings.

pub mod avro;
mod check;
mod classes;
mod fit;
pub mod json;
mod json_schema;
mod mismatch;
mod names;
mod options;
mod plain;
mod protobuf;
mod registry;

pub use check::{check_connector, check_converters, missing_classes};
pub use classes::{CONVERTERS, Class, HEADER_CONVERTERS, HeaderConverter, converter, find};
pub use mismatch::{Expectation, Mismatch, names_converter};
pub use registry::{Registered, settings::SUBJECT_PREFIX};

use klamm_connect_core::{DataError, Field, Logical, Schema, SchemaRef};
use klamm_registry_formats::{BadRecord, json::Json};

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

fn refused(error: BadRecord) -> DataError {
    DataError(error.to_string())
}

/// The fields of an entry, for a map that its format has no type for.
fn entry(keys: &SchemaRef, values: &SchemaRef) -> [Field; 2] {
    [("key", keys), ("value", values)]
        .map(|(name, schema)| Field { name: name.to_owned(), schema: schema.clone() })
}

/// Reads the properties that the schemas of Avro and of JSON share.
fn annotate<'a>(mut schema: Schema, property: impl Fn(&str) -> Option<&'a Json>) -> Schema {
    schema.version = property("connect.version").and_then(Json::as_integer).or(schema.version);
    schema.doc = property("connect.doc").and_then(Json::as_str).map(str::to_owned).or(schema.doc);

    let parameters = property("connect.parameters").into_iter().flat_map(Json::members);
    schema
        .parameters
        .extend(parameters.filter_map(|(name, text)| Some((name.clone(), text.as_str()?.to_owned()))));
    if matches!(schema.logical(), Some(Logical::Decimal { scale }) if scale.unsigned_abs() > 20_000) {
        schema.name = None;
    }
    schema
}
