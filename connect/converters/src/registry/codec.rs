//! One registered schema, ready for records.

use crate::{
    avro, bad, json, json_schema,
    options::{Mapping, Options},
    protobuf, refused,
};
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Data, DataError, Distortions, SchemaRef};
use klamm_registry_client::{Definition, Unreadable};
use klamm_registry_formats::{Fault, Format, Reader, Schema};

pub struct Codec {
    /// JSON can be read without its schema, which may refer to a URL.
    schema: Option<Schema>,
    types: Types,
    /// The schema has rules of a data contract, which can demand that fields are encrypted.
    pub has_rules: bool,
}

/// The schema in Connect's model.
enum Types {
    Avro(avro::Node),
    Protobuf(protobuf::Schemas),
    Json(Option<SchemaRef>),
}

impl Codec {
    pub fn new(
        definition: &Definition,
        parsed: Result<Schema, Unreadable>,
        options: Options,
    ) -> Result<Self, DataError> {
        let types = match parsed.as_ref().map(Schema::reader) {
            Ok(Reader::Avro(model)) => Types::Avro(avro::import(model, options)?),
            Ok(Reader::Protobuf(_)) => Types::Protobuf(protobuf::Schemas::new()),
            Ok(Reader::Json(root)) => Types::Json(json_schema::import(root, options)),
            Err(_) if definition.format() == Format::Json.name() && !options.validates => Types::Json(None),
            Err(error) => return bad(format!("the schema is not valid: {error}")),
        };

        let lists = definition.rule_set.iter().flat_map(|set| [&set["domainRules"], &set["encodingRules"]]);
        let has_rules =
            lists.filter_map(|list| list.as_array()).flatten().any(|rule| rule["disabled"] != true);
        Ok(Self { schema: parsed.ok(), types, has_rules })
    }

    /// Protobuf has one schema for each message.
    pub fn root(&self) -> Option<SchemaRef> {
        match &self.types {
            Types::Avro(root) => Some(root.schema.clone()),
            Types::Json(schema) => schema.clone(),
            Types::Protobuf(_) => None,
        }
    }

    pub fn read(&mut self, payload: &[u8], options: Options, found: &mut Distortions) -> Result<Data> {
        self.check(payload, options)?;
        match (&mut self.types, self.schema.as_ref().map(Schema::reader)) {
            (Types::Avro(root), Some(Reader::Avro(model))) => {
                // Confluent writes one in 256 of its decimals with bytes that look like a length.
                if options.mapping == Mapping::Auto
                    && self.schema.as_ref().is_some_and(|schema| schema.other_reading(payload).is_some())
                {
                    return Err(Error::Fatal(
                        "the record is one decimal whose first byte can be a length or a digit; set the converter's \
                         klamm.mapping=java if Confluent's serializers write this topic, else legacy"
                            .to_owned(),
                    ));
                }

                match avro::read(model, root, payload, options, found) {
                    Err(error) if error.fault() == Fault::Ambiguous => Err(Error::Fatal(format!(
                        "{error}; set the converter's klamm.mapping=java if Confluent's serializers write \
                             this topic"
                    ))),
                    result => Ok(Data::new(&root.schema, result.map_err(refused)?)),
                }
            }
            (Types::Protobuf(schemas), Some(Reader::Protobuf(messages))) => {
                Ok(protobuf::read(messages, schemas, payload, options, found)?)
            }
            (Types::Json(Some(schema)), _) => {
                let value = json::read::value(
                    Some(schema),
                    &json::parse(payload)?,
                    json_schema::dialect(options),
                    found,
                )?;
                Ok(Data::new(schema, value))
            }
            _ => Ok(Data::schemaless(json::read::schemaless(json::parse(payload)?, found))),
        }
    }

    pub fn write(
        &self,
        data: &Data,
        options: Options,
        out: &mut Vec<u8>,
        found: &mut Distortions,
    ) -> Result<()> {
        let start = out.len();
        match (&self.types, self.schema.as_ref().map(Schema::reader)) {
            (Types::Avro(root), _) => root.write_record(&data.value, options, out)?,
            (_, Some(Reader::Protobuf(messages))) => {
                out.extend(protobuf::write(messages, data, options, found)?)
            }
            _ => json::write::value(data.schema.as_deref(), &data.value, json_schema::dialect(options), out)?,
        }

        self.check(&out[start..], options)
    }

    fn check(&self, payload: &[u8], options: Options) -> Result<()> {
        match (&self.types, &self.schema) {
            (Types::Json(_), Some(schema)) if options.validates => {
                Ok(schema.check(payload).map_err(refused)?)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_core::{Value, java};

    fn codec(format: Format, text: &str) -> Codec {
        Codec::new(&Definition::default(), Ok(Schema::parse(format, text, &[]).unwrap()), Options::default())
            .unwrap()
    }

    #[test]
    fn a_record_of_bytes_has_no_length() {
        let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}"#;
        let number = java::decimal_from_bytes(&[2, 7], 2).unwrap();
        let auto = Options::default();
        for (options, schema, payload, value) in [
            (auto, r#""bytes""#, &[0xff; 200][..], &Value::Bytes(vec![0xff; 200].into())),
            (auto, decimal, &[0, 2, 7], &number),
            (Options { mapping: Mapping::Java, ..auto }, decimal, &[2, 7], &number),
        ] {
            let mut codec = codec(Format::Avro, schema);
            let data = codec.read(payload, options, &mut Distortions::default()).unwrap();
            assert_eq!(data.value, *value);

            let mut written = vec![0];
            codec.write(&data, options, &mut written, &mut Distortions::default()).unwrap();
            assert_eq!(&written[1..], payload);
        }
    }

    #[test]
    fn only_the_setting_says_whether_a_decimal_has_a_length() {
        let mut codec =
            codec(Format::Avro, r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}"#);
        let mut read = |mapping| {
            let options = Options { mapping, ..Options::default() };
            codec
                .read(&[2, 7], options, &mut Distortions::default())
                .map(|data| java::text(&data.value).to_string())
        };

        assert_eq!(read(Mapping::Java).unwrap(), "5.19");
        assert_eq!(read(Mapping::WithLength).unwrap(), "0.07");
        assert!(matches!(read(Mapping::Auto), Err(Error::Fatal(why)) if why.contains("klamm.mapping=java")));
    }

    #[test]
    fn fields_without_a_type_can_be_json_text() {
        let text = r##"{"type":"object","properties":{
            "any":{"type":["string","number"]},"free":{"type":"object"},"id":{"type":"integer"},
            "next":{"$ref":"#"}}}"##;
        let payload = br#"{"any":"a","free":{"z":1.10,"a":[null]},"id":1,"next":{"id":2,"next":{"id":3}}}"#;
        assert_eq!(
            codec(Format::Json, text)
                .read(payload, Options::default(), &mut Distortions::default())
                .unwrap()
                .schema,
            None
        );

        let options = Options { keeps_untyped_as_json: true, ..Options::default() };
        let parsed = Schema::parse(Format::Json, text, &[]).unwrap();
        let mut codec = Codec::new(&Definition::default(), Ok(parsed), options).unwrap();
        let row = codec.read(payload, options, &mut Distortions::default()).unwrap().value;

        let json = |text: &str| Value::String(text.to_owned());
        assert_eq!(row.field("id"), Some(&Value::Int64(1)));
        assert_eq!(row.field("any"), Some(&json(r#""a""#)));
        assert_eq!(row.field("free"), Some(&json(r#"{"z":1.10,"a":[null]}"#)));
        assert_eq!(row.field("next").unwrap().field("next"), Some(&json(r#"{"id":3}"#)));
    }

    #[test]
    fn a_timestamp_gets_the_unit_of_the_registered_schema() {
        let mut codec = codec(Format::Avro, r#"["null",{"type":"long","logicalType":"timestamp-micros"}]"#);
        for (value, micros) in [(Value::Timestamp(-7), -7000), (Value::Int64(7), 7)] {
            let mut written = Vec::new();
            codec
                .write(
                    &Data::schemaless(value),
                    Options::default(),
                    &mut written,
                    &mut Distortions::default(),
                )
                .unwrap();

            assert_eq!(
                codec.read(&written, Options::default(), &mut Distortions::default()).unwrap().value,
                Value::Int64(micros)
            );
        }
    }

    #[test]
    fn message_indexes_count_what_the_text_writes_out() {
        let entry = "repeated AEntry a = 1; message AEntry { option map_entry = true; bool key = 1; bool value = 2; }";
        for (map, field) in [("map<bool, bool> a = 1;", "paid_out"), (entry, "paid_in")] {
            let nested = "message Deposit { int64 paid_in = 1; } message Withdrawal { int64 paid_out = 1; }";
            let text = format!("syntax = 'proto3'; message Account {{ {map} {nested} }}");
            let mut codec = codec(Format::Protobuf, &text);
            let data = codec.read(&[4, 0, 2, 8, 5], Options::default(), &mut Distortions::default()).unwrap();
            assert_eq!(&*data.schema.unwrap().fields()[0].name, field);
        }
    }

    #[test]
    fn a_value_that_is_read_as_another_is_named() {
        let proto = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; \
                     message Row { google.protobuf.Timestamp at = 1; }";
        let open = r#"{"type":"object","properties":{"id":{"type":"number"}}}"#;

        for (format, schema, payload, expected) in [
            (Format::Protobuf, proto, &[0, 10, 2, 16, 1][..], ""),
            (Format::Json, open, br#"{"id":1.10,"coupon":"A","none":null}"#, "undeclared-field coupon"),
            (Format::Json, open, br#"{"id":9007199254740993}"#, "inexact-float id"),
            (Format::Avro, r#""string""#, &[2, 0xff], "replaced-character "),
            (Format::Avro, r#""string""#, &[6, 0xef, 0xbf, 0xbd], ""),
        ] {
            let mut found = Distortions::default();
            codec(format, schema).read(payload, Options::default(), &mut found).unwrap();

            let named: Vec<_> =
                found.0.iter().map(|(one, field)| format!("{} {field}", one.cause())).collect();
            assert_eq!(named.join(", "), expected);
        }
    }
}
