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
            _ => match protobuf::File::new(parse(Format::Protobuf, text, imports)?) {
                Some(file) => Ok(Self::Protobuf(file)),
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

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_core::java;

    fn options() -> Options {
        Options { style: Style::default(), has_metadata: true, marks_optional: false, validates: false }
    }

    #[test]
    fn a_record_of_bytes_has_no_length_unless_it_is_a_decimal() {
        let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}"#;
        for (schema, payload, value) in [
            (r#""bytes""#, &[0xff; 200][..], Value::Bytes(vec![0xff; 200].into())),
            (decimal, &[4, 2, 7], java::decimal_from_bytes(&[2, 7], 2).unwrap()),
        ] {
            let mut codec = Codec::new("AVRO", schema, &BTreeMap::new(), options()).unwrap();
            let data = codec.read(payload, options()).unwrap();
            assert_eq!(data.value, value);

            let mut written = vec![0];
            codec.write(&data, options(), &mut written).unwrap();
            assert_eq!(&written[1..], payload);
        }
    }

    #[test]
    fn message_indexes_count_what_the_text_writes_out() {
        let entry = "repeated AEntry a = 1; message AEntry { option map_entry = true; bool key = 1; bool value = 2; }";
        for (map, field) in [("map<bool, bool> a = 1;", "paid_out"), (entry, "paid_in")] {
            let nested = "message Deposit { int64 paid_in = 1; } message Withdrawal { int64 paid_out = 1; }";
            let text = format!("syntax = 'proto3'; message Account {{ {map} {nested} }}");
            let mut codec = Codec::new("PROTOBUF", &text, &BTreeMap::new(), options()).unwrap();
            let data = codec.read(&[4, 0, 2, 8, 5], options()).unwrap();
            assert_eq!(&*data.schema.unwrap().fields()[0].name, field);
        }
    }
}
