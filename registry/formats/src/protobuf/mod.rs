//! Protocol Buffers, proto2 and proto3. `protox` parses the text and `prost-reflect` resolves the names.

mod compare;
mod guard;
mod load;
mod options;
mod print;
mod record;
mod scan;
mod well_known;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use compare::{outline, problems};
pub use load::parse;
pub use print::print;
use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::{FileDescriptor, Kind};
pub use record::{check, from_json, to_json};

#[derive(Debug)]
pub struct Model {
    pub file: FileDescriptor,
}

impl Model {
    pub fn record_name(&self) -> Option<String> {
        self.file.messages().next().map(|message| message.full_name().to_owned())
    }

    pub fn serialized(&self) -> String {
        STANDARD.encode(self.file.encode_to_vec())
    }
}

/// Returns the keyword of a scalar type, or the full name of another.
fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(enumeration) => enumeration.full_name().to_owned(),
        scalar => format!("{scalar:?}"),
    }
}

/// A field with the label `optional` of proto3 is in a oneof of its own, which the text does not show.
fn oneof_of(field: &FieldDescriptorProto) -> Option<i32> {
    field.oneof_index.filter(|_| !field.proto3_optional())
}
