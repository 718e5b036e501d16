//! Between Protobuf and Connect's data, with the mapping of types that Confluent's converter has.

mod export;
mod import;
mod read;
mod write;

pub use export::export;

use crate::bad;
use klamm_connect_core::{Data, DataError, SchemaRef, Value};
use klamm_registry_formats::Schema;
use prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, FileDescriptor, MessageDescriptor, OneofDescriptor};
use std::collections::HashMap;

const DECIMAL: &str = "confluent.type.Decimal";
const DATE: &str = "google.type.Date";
const TIME: &str = "google.type.TimeOfDay";
const TIMESTAMP: &str = "google.protobuf.Timestamp";

pub struct File {
    schema: Schema,
    descriptor: FileDescriptor,
    /// The schemas of the messages that were read.
    schemas: HashMap<String, SchemaRef>,
}

impl File {
    /// Returns `None` for a schema of another format.
    pub fn new(schema: Schema) -> Option<Self> {
        Some(Self { descriptor: schema.descriptor()?.clone(), schema, schemas: HashMap::new() })
    }

    /// `payload` begins with the indexes of the message.
    pub fn read(&mut self, mut payload: &[u8]) -> Result<Data, DataError> {
        let Ok(descriptor) = self.schema.read_message_indexes(&mut payload) else {
            return bad("the record names no message of its schema");
        };
        if !self.schemas.contains_key(descriptor.full_name()) {
            self.schemas.insert(descriptor.full_name().to_owned(), import::import(&descriptor)?);
        }
        let schema = &self.schemas[descriptor.full_name()];
        let value = DynamicMessage::decode(descriptor, payload)
            .ok()
            .and_then(|message| read::message(&message, schema));
        value.map_or_else(
            || bad("the record does not match its Protobuf schema"),
            |value| Ok(Data::new(schema, value)),
        )
    }

    /// Writes the message that has the name of the value's schema, or else the first.
    pub fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<(), DataError> {
        let name = data.schema.as_ref().and_then(|schema| schema.name.as_deref());
        let index = self
            .descriptor
            .messages()
            .position(|one| name == Some(one.full_name()) || name == Some(one.name()))
            .unwrap_or(0);
        let Some(descriptor) = self.descriptor.messages().nth(index) else {
            return bad("the schema has no message");
        };
        out.extend((index > 0).then_some(2));
        prost::encoding::encode_varint(2 * index as u64, out);
        out.extend(write::message(descriptor, &data.value)?.encode_to_vec());
        Ok(())
    }
}

/// In a struct, the oneofs of a message come first, each as a struct of its own.
fn oneofs(message: &MessageDescriptor) -> impl Iterator<Item = (String, OneofDescriptor)> {
    message
        .oneofs()
        .filter(|oneof| !oneof.is_synthetic())
        .enumerate()
        .map(|(at, oneof)| (format!("{}_{at}", oneof.name()), oneof))
}

fn plain_fields(message: &MessageDescriptor) -> impl Iterator<Item = FieldDescriptor> {
    let declared =
        message.descriptor_proto().field.iter().filter_map(|field| message.get_field(field.number() as u32));
    declared.filter(|field| field.containing_oneof().is_none_or(|oneof| oneof.is_synthetic()))
}

/// The only field of a message such as `google.protobuf.StringValue`.
fn wrapped(message: &MessageDescriptor) -> Option<FieldDescriptor> {
    message.get_field(1).filter(|_| message.parent_file().name() == "google/protobuf/wrappers.proto")
}

fn is_present(value: &&Value) -> bool {
    !value.is_null()
}
