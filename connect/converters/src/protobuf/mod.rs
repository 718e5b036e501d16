//! Between Protobuf and Connect's data, with the mapping of types that Confluent's converter has.

mod export;
mod import;
mod read;
mod write;

pub use export::export;

use crate::{bad, options::Options, refused};
use klamm_connect_core::{Data, DataError, Distortions, Kind, Schema, SchemaRef};
use klamm_registry_formats::Messages;
use prost_reflect::{FieldDescriptor, MessageDescriptor, OneofDescriptor, ReflectMessage};
use std::collections::HashMap;

const DECIMAL: &str = "confluent.type.Decimal";
const DATE: &str = "google.type.Date";
const TIME: &str = "google.type.TimeOfDay";
const TIMESTAMP: &str = "google.protobuf.Timestamp";

/// The messages that wrap one scalar, in the order of Google's file.
const WRAPPERS: [(&str, &str); 9] = [
    ("DoubleValue", "double"),
    ("FloatValue", "float"),
    ("Int64Value", "int64"),
    ("UInt64Value", "uint64"),
    ("Int32Value", "int32"),
    ("UInt32Value", "uint32"),
    ("BoolValue", "bool"),
    ("StringValue", "string"),
    ("BytesValue", "bytes"),
];

/// The schemas of the messages that were read, by their full names.
pub type Schemas = HashMap<String, SchemaRef>;

pub fn read(
    messages: Messages<'_>,
    schemas: &mut Schemas,
    payload: &[u8],
    options: Options,
    found: &mut Distortions,
) -> Result<Data, DataError> {
    let message = messages.read(payload).map_err(refused)?;
    let descriptor = message.descriptor();
    if !schemas.contains_key(descriptor.full_name()) {
        schemas.insert(descriptor.full_name().to_owned(), import::import(&descriptor, options)?);
    }

    let schema = &schemas[descriptor.full_name()];
    Ok(Data::new(schema, read::message(&message, schema, options, found)?))
}

/// Writes the message that has the name of the value's schema, or else the first.
pub fn write(
    messages: Messages<'_>,
    data: &Data,
    options: Options,
    found: &mut Distortions,
) -> Result<Vec<u8>, DataError> {
    let name =
        data.schema.as_deref().and_then(|schema| wrapper(schema).map(|one| one.0).or(schema.name.as_deref()));
    let named =
        messages.file().messages().find(|one| name == Some(one.full_name()) || name == Some(one.name()));
    let Some(descriptor) = named.or_else(|| messages.file().messages().next()) else {
        return bad("the schema has no message");
    };
    messages.write(&write::message(descriptor, &data.value, options, found)?).map_err(refused)
}

/// Returns the row of [`WRAPPERS`] for a scalar without a logical type.
pub fn wrapper(schema: &Schema) -> Option<(&'static str, &'static str)> {
    let word = match schema.kind {
        Kind::Boolean => "bool",
        Kind::Int8 | Kind::Int16 | Kind::Int32 => "int32",
        Kind::Int64 => "int64",
        Kind::Float32 => "float",
        Kind::Float64 => "double",
        Kind::String => "string",
        Kind::Bytes => "bytes",
        _ => return None,
    };
    WRAPPERS.into_iter().find(|one| one.1 == word && schema.logical().is_none())
}

/// In a struct, the oneofs of a message come first, each as a struct of its own unless they are flattened.
fn oneofs(message: &MessageDescriptor, options: Options) -> impl Iterator<Item = (String, OneofDescriptor)> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic()).enumerate().map(move |(at, oneof)| {
        let name = if options.omits_oneof_index {
            oneof.name().to_owned()
        } else {
            format!("{}_{at}", oneof.name())
        };
        (name, oneof)
    })
}

fn plain_fields(message: &MessageDescriptor) -> impl Iterator<Item = FieldDescriptor> {
    let declared =
        message.descriptor_proto().field.iter().filter_map(|field| message.get_field(field.number() as u32));
    declared.filter(|field| field.containing_oneof().is_none_or(|oneof| oneof.is_synthetic()))
}

/// The only field of a message such as `google.protobuf.StringValue`.
fn wrapped(message: &MessageDescriptor) -> Option<FieldDescriptor> {
    let name = message.full_name().strip_prefix("google.protobuf.")?;
    message.get_field(1).filter(|_| WRAPPERS.iter().any(|one| one.0 == name))
}
