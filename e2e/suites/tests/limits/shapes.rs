//! Generates requests from the schema. One array of a request is filled, and each other has one element.

use klamm_protocol::STRING_BYTES_MAX;
use klamm_schema::{Field, Message, Structure, Type};
use klamm_types::Uuid;

/// The name of a topic and of a group that exist.
pub const EXISTING: &str = "t";

/// The elements of the filled array.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// All name the same topic, group and partition, which exist. All options are on.
    Same,
    /// Each has its own names and numbers.
    Distinct,
    /// Like `Distinct`, and all strings of the request have the greatest length.
    Long,
}

#[derive(Clone, Copy)]
pub struct Shape<'a> {
    pub message: &'a Message,
    pub version: i16,
    /// The place of the filled array in [`arrays`].
    pub filled: usize,
    pub content: Content,
    pub topic_id: Uuid,
}

/// Returns the paths of all arrays of a message, in the order of the wire.
pub fn arrays(message: &Message, version: i16) -> Vec<String> {
    let shape = Shape { message, version, filled: usize::MAX, content: Content::Same, topic_id: Uuid::ZERO };
    shape.write(0).paths
}

impl<'a> Shape<'a> {
    /// Returns the body of a request whose filled array has `count` elements, and the elements of all its arrays.
    pub fn encode(self, count: usize) -> (Vec<u8>, usize) {
        let writer = self.write(count);
        (writer.out, writer.elements)
    }

    fn write(self, count: usize) -> Writer<'a> {
        let mut writer =
            Writer { shape: self, count, index: None, paths: Vec::new(), elements: 0, out: Vec::new() };
        writer.structure(&self.message.structures[0]);
        writer
    }
}

struct Writer<'a> {
    shape: Shape<'a>,
    count: usize,
    /// The current element of the filled array.
    index: Option<usize>,
    paths: Vec<String>,
    elements: usize,
    out: Vec<u8>,
}

impl Writer<'_> {
    fn is_flexible(&self) -> bool {
        self.shape.message.is_flexible(self.shape.version)
    }

    fn structure(&mut self, structure: &Structure) {
        for field in &structure.fields {
            if field.tag.is_none() && field.versions.contains(self.shape.version) {
                if matches!(field.kind, Type::Structure(_)) && field.nullable.is_some() {
                    self.out.push(1);
                }
                self.value(structure, field, &field.kind);
            }
        }
        if self.is_flexible() {
            self.out.push(0);
        }
    }

    fn value(&mut self, owner: &Structure, field: &Field, kind: &Type) {
        let Shape { message, content, topic_id, .. } = self.shape;
        let distinct = self.index.filter(|_| content != Content::Same);
        match kind {
            Type::Bool => self.out.push(u8::from(content == Content::Same)),
            // in enumerations 2 is a topic, a literal or matching pattern, or an operation that exists
            Type::Number("i8") => self.out.push(if field.name == "ElectionType" { 0 } else { 2 }),
            Type::Number("i16" | "u16") => self.out.extend(1_i16.to_be_bytes()),
            Type::Number("i32" | "u32") => self.out.extend((distinct.unwrap_or(1) as i32).to_be_bytes()),
            Type::Number(_) => self.out.extend(1_i64.to_be_bytes()),
            Type::Uuid => self.out.extend(distinct.map_or(topic_id.0, |index| (index as u128).to_be_bytes())),
            Type::String | Type::Bytes | Type::Records => {
                let mut text =
                    distinct.map_or(EXISTING.to_owned(), |index| format!("t.{index}")).into_bytes();
                if content == Content::Long {
                    text.splice(0..0, vec![b't'; STRING_BYTES_MAX - text.len()]);
                }
                self.length(text.len(), if *kind == Type::String { 2 } else { 4 });
                self.out.extend(text);
            }
            Type::Structure(name) => self.structure(message.structure(name).expect("the schema is valid")),
            Type::Array(element) => {
                let is_filled = self.index.is_none() && self.paths.len() == self.shape.filled;
                if self.index.is_none() {
                    self.paths.push(format!("{}.{}", owner.name, field.name));
                }
                let count = if is_filled { self.count } else { 1 };
                self.length(count, 4);
                self.elements += count;
                for index in 0..count {
                    self.index = if is_filled { Some(index) } else { self.index };
                    self.value(owner, field, element);
                }
                self.index = self.index.filter(|_| !is_filled);
            }
        }
    }

    /// `bytes` is the size of the length in versions that are not flexible.
    fn length(&mut self, length: usize, bytes: usize) {
        if !self.is_flexible() {
            return self.out.extend(&(length as u32).to_be_bytes()[4 - bytes..]);
        }
        let mut rest = length + 1;
        while rest >= 0x80 {
            self.out.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        self.out.push(rest as u8);
    }
}
