//! Avro whose schema is known without a registry.

use super::{Node, export, import, read};
use crate::{bad, options::Options, refused, registry};
use klamm_connect_core::{DataError, Schema, SchemaRef, Value};
use klamm_registry_formats::{self as formats, Format, Reader, avro::Model};

/// The form of a file's schema.
#[derive(Clone, Copy)]
pub struct FileStyle {
    pub has_metadata: bool,
    /// A string that was read from an enum becomes that enum again.
    pub has_enums: bool,
}

/// Writes the values of one schema.
pub struct Writer {
    text: String,
    root: Node,
    options: Options,
}

impl Writer {
    pub fn new(schema: &Schema) -> Result<Self, DataError> {
        Self::for_file(schema, FileStyle { has_metadata: true, has_enums: false })
    }

    pub fn for_file(schema: &Schema, style: FileStyle) -> Result<Self, DataError> {
        let options = Options {
            omits_metadata: !style.has_metadata,
            is_enhanced_avro: style.has_enums,
            repairs_precision: true,
            repairs_scale: true,
            ..Options::default()
        };
        let text = export(schema, options)?;
        let root = import(model(&registry::parse(Format::Avro, &text)?)?, options)?;
        Ok(Self { text, root, options })
    }

    #[must_use]
    pub fn schema(&self) -> &str {
        &self.text
    }

    pub fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.root.write(value, self.options, out)
    }
}

/// Reads the records of one schema.
pub struct Decoder {
    parsed: formats::Schema,
    root: Node,
}

impl Decoder {
    pub fn new(schema: &str) -> Result<Self, DataError> {
        let parsed = registry::parse(Format::Avro, schema)?;
        Ok(Self { root: import(model(&parsed)?, Options::default())?, parsed })
    }

    #[must_use]
    pub fn schema(&self) -> &SchemaRef {
        &self.root.schema
    }

    pub fn read(&self, bytes: &[u8]) -> Result<Value, DataError> {
        read(model(&self.parsed)?, &self.root, bytes, Options::default(), &mut Default::default())
            .map_err(refused)
    }
}

fn model(parsed: &formats::Schema) -> Result<&Model, DataError> {
    match parsed.reader() {
        Reader::Avro(model) => Ok(model),
        _ => bad("the schema has another format"),
    }
}
