//! Protocol Buffers, proto2 and proto3. `protox` parses the text and `prost-reflect` resolves the names.

mod compare;
mod guard;
pub mod indexes;
mod load;
mod numbers;
mod options;
mod print;
mod record;
mod scan;
mod tolerance;
mod well_known;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use compare::{outline, problems};
pub use load::parse;
use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::{FileDescriptor, Kind};
pub use record::{Messages, check, field_parameter, from_json, to_json};

use crate::schema::Order;
use indexes::Entries;
use print::{Layout, print};

#[derive(Debug)]
pub struct Model {
    /// Its messages have the positions that records name.
    pub file: FileDescriptor,
    /// Its messages have the order of the text.
    declared: FileDescriptor,
    /// The leading entries that the text writes out ([`indexes`]).
    pub written_entries: Entries,
    /// The text is one of release 309b13e5, and has leading entries.
    pub counts_hidden_entries: bool,
    /// The schema came as a descriptor.
    pub is_from_descriptor: bool,
    /// The given text, if the descriptor lacks parts of it ([`tolerance`]).
    verbatim: Option<String>,
}

impl Model {
    /// The normalized text hides all entries: a Java serializer with `normalize.schemas` does not count them.
    pub fn print(&self, order: Order) -> String {
        if let Some(text) = &self.verbatim {
            return text.clone();
        }
        let written = if order == Order::Sorted { &Entries::new() } else { &self.written_entries };
        let text = print(&self.declared, order, Layout::Declared, written);
        if indexes::leading_entries(&self.declared).is_subset(written) { text } else { text + indexes::NOTE }
    }

    /// The text that release 309b13e5 has stored for this schema.
    pub fn print_hiding_entries(&self, order: Order) -> String {
        self.verbatim
            .clone()
            .unwrap_or_else(|| print(&self.declared, order, Layout::Declared, &Entries::new()))
    }

    /// A text that does not change when Confluent's Java library prints the schema.
    pub fn meaning(&self, order: Order) -> String {
        let dropped = self.verbatim.as_deref().map(tolerance::imports_and_options).unwrap_or_default();
        print(&self.file, order, Layout::ByKind, &self.written_entries) + &dropped
    }

    /// An upper estimate of the memory of the descriptors, which include Google's files and repeat full names.
    pub fn expanded_bytes(&self) -> usize {
        let pool = self.file.parent_pool();
        let messages = pool
            .all_messages()
            .map(|one| (one.full_name().len(), 2 + one.fields().len() + one.oneofs().len()));
        let enums = pool.all_enums().map(|one| (one.full_name().len(), 1 + one.values().len()));
        let services = pool.services().map(|one| (one.full_name().len(), 1 + one.methods().len()));
        let extensions = pool.all_extensions().map(|one| (one.full_name().len(), 1));
        let all = messages.chain(enums).chain(services).chain(extensions);
        let bytes: usize = all.map(|(name, definitions)| definitions * (1000 + 4 * name)).sum();
        if self.file == self.declared { bytes } else { 2 * bytes }
    }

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
