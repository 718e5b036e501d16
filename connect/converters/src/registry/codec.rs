//! One registered schema, ready for records.

use super::{KEEPS_NULL, MARKS_OPTIONAL, METADATA, VALIDATES};
use crate::{
    avro, bad,
    json::{self, Style},
    json_schema, protobuf,
};
use bytes::Bytes;
use klamm_connect_core::{Data, DataError, Schema, SchemaRef, Settings, Value};
use klamm_registry_formats::{self as formats, Format, Import};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
pub struct Options {
    style: Style,
    has_metadata: bool,
    marks_optional: bool,
    validates: bool,
}

impl Options {
    pub fn of(settings: &Settings) -> Self {
        let mut style = Style::of(settings);
        style.defaults &= !settings.flag(&KEEPS_NULL);
        Self {
            style,
            has_metadata: settings.flag(&METADATA),
            marks_optional: settings.flag(&MARKS_OPTIONAL),
            validates: settings.flag(&VALIDATES),
        }
    }

    pub fn export(self, format: Format, schema: &Schema) -> Result<String, DataError> {
        match format {
            Format::Avro => avro::export(schema, self.has_metadata),
            Format::Protobuf => protobuf::export(schema, self.marks_optional),
            Format::Json => json_schema::export(schema, self.style).map(|document| document.to_string()),
        }
    }
}

pub enum Codec {
    Avro(avro::Node),
    Protobuf(protobuf::File),
    /// The second is there if records are validated.
    Json(Option<SchemaRef>, Option<formats::Schema>),
}

pub fn parse(
    format: Format,
    text: &str,
    imports: &BTreeMap<String, String>,
) -> Result<formats::Schema, DataError> {
    let imports: Vec<_> = imports.iter().map(|(name, text)| Import { name, text }).collect();
    formats::Schema::parse(format, text, &imports)
        .or_else(|error| bad(format!("the schema is not valid: {error}")))
}

impl Codec {
    pub fn new(
        format: &str,
        text: &str,
        imports: &BTreeMap<String, String>,
        options: Options,
    ) -> Result<Self, DataError> {
        match format {
            "AVRO" => avro::import(text, imports).map(Self::Avro),
            "JSON" => {
                let validator = options.validates.then(|| parse(Format::Json, text, imports)).transpose()?;
                Ok(Self::Json(json_schema::import(text, imports), validator))
            }
            _ => match parse(Format::Protobuf, text, imports)?.descriptor() {
                Some(file) => Ok(Self::Protobuf(protobuf::File::new(file.clone()))),
                None => bad("the schema has an unknown format"),
            },
        }
    }

    pub fn read(&mut self, payload: &[u8], options: Options) -> Result<Data, DataError> {
        self.validate(payload)?;
        match self {
            Self::Avro(root) if root.is_raw() => {
                Ok(Data::new(&root.schema, Value::Bytes(Bytes::copy_from_slice(payload))))
            }
            Self::Avro(root) => Ok(Data::new(&root.schema, root.read(payload)?)),
            Self::Protobuf(file) => file.read(payload),
            Self::Json(schema, _) => {
                let value =
                    json::read::value(schema.as_ref(), &json::tree::parse(payload)?, options.style.defaults)?;
                Ok(Data { schema: schema.clone(), value })
            }
        }
    }

    pub fn write(&self, data: &Data, options: Options, out: &mut Vec<u8>) -> Result<(), DataError> {
        let start = out.len();
        match (self, &data.value) {
            (Self::Avro(root), Value::Bytes(bytes)) if root.is_raw() => out.extend(bytes),
            (Self::Avro(root), value) => root.write(value, options.style.defaults, out)?,
            (Self::Protobuf(file), _) => file.write(data, out)?,
            (Self::Json(..), _) => json::write(data, options.style, out)?,
        }
        self.validate(&out[start..])
    }

    fn validate(&self, payload: &[u8]) -> Result<(), DataError> {
        let Self::Json(_, Some(validator)) = self else { return Ok(()) };
        validator.check(payload).or_else(|error| bad(error.to_string()))
    }
}
