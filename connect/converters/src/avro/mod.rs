//! Between Avro and Connect's data, with the mapping of types that Confluent's converter has.

mod export;
mod import;
mod read;
mod write;

pub(crate) use export::export;
pub(crate) use import::import;

use klamm_connect_core::{DataError, Schema, SchemaRef, Value};
use std::sync::Arc;

const NAMESPACE: &str = "io.confluent.connect.avro";
/// A struct with this name stands for a union. At most one of its fields is not null.
const UNION: &str = "io.confluent.connect.avro.Union";
/// The record for an entry of a map whose keys are not strings.
const ENTRY: &str = "io.confluent.connect.avro.MapEntry";

/// A type of Avro, and the schema of its values in Connect.
#[derive(Clone)]
pub(crate) struct Node {
    wire: Arc<Wire>,
    pub schema: SchemaRef,
    size: usize,
    height: usize,
}

enum Wire {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    String,
    Bytes,
    Fixed(usize),
    Enum(Vec<String>),
    Array(Node),
    /// The keys and the values. An array of entries has the same bytes as a map.
    Map(Node, Node),
    Record(Vec<Node>),
    /// The branches, and whether their values stand in a struct.
    Union(Vec<Node>, bool),
}

/// Writes the values of one schema.
pub struct Writer {
    text: String,
    root: Node,
}

impl Writer {
    pub fn new(schema: &Schema) -> Result<Self, DataError> {
        let text = export(schema, true)?;
        Ok(Self { root: import(&text, &Default::default())?, text })
    }

    #[must_use]
    pub fn schema(&self) -> &str {
        &self.text
    }

    pub fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.root.write(value, true, out)
    }
}

impl Node {
    /// Confluent's serializers write a record of the type `bytes` without its length.
    pub fn is_raw(&self) -> bool {
        matches!(*self.wire, Wire::Bytes) && self.schema.logical().is_none()
    }

    fn is_null(&self) -> bool {
        matches!(*self.wire, Wire::Null)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HeaderConverter;

    const RECORD: &str = r#"{"schema":{"type":"struct","name":"shop.Order","fields":[
        {"field":"id","type":"int16"},{"field":"note","type":"string","optional":true},
        {"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","version":1,
         "parameters":{"scale":"2"}},
        {"field":"parts","type":"map","keys":{"type":"int32"},"values":{"type":"array","items":{"type":"double"}}},
        {"field":"a","type":"struct","optional":true,"fields":[{"field":"x","type":"int64","default":-5}]},
        {"field":"b","type":"struct","fields":[{"field":"y","type":"boolean"}]}]},
        "payload":{"id":-300,"price":-1.25,"parts":[[1,[0.5]],[2,[]]],"a":{},"b":{"y":true}}}"#;

    #[test]
    fn another_library_reads_what_is_written_and_no_part_of_it_is_a_record() {
        let mut json = HeaderConverter::new("JsonConverter", &Default::default()).unwrap();
        let data = json.decode(Some(&RECORD.into())).unwrap();
        let (writer, mut bytes) = (Writer::new(data.schema.as_ref().unwrap()).unwrap(), Vec::new());
        writer.write(&data.value, &mut bytes).unwrap();
        assert_eq!(writer.root.read(&bytes).unwrap(), data.value);
        assert!((0..bytes.len()).all(|length| writer.root.read(&bytes[..length]).is_err()));
        let schema = apache_avro::Schema::parse_str(writer.schema()).unwrap();
        let reader = apache_avro::reader::datum::GenericDatumReader::builder(&schema).build().unwrap();
        let theirs = format!("{:?}", reader.read_value(&mut &bytes[..]).unwrap());
        assert!(
            ["Int(-300)", "Double(0.5)", "Long(-5)", "Boolean(true)"]
                .iter()
                .all(|part| theirs.contains(part)),
            "{theirs}"
        );
    }

    #[test]
    fn recursion_and_endless_arrays_are_refused() {
        let list = r#"{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}"#;
        assert!(import(list, &Default::default()).err().unwrap().0.contains("contains itself"));
        let nulls = import(r#"{"type":"array","items":"null"}"#, &Default::default()).unwrap();
        assert!(nulls.read(&[0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f, 0]).is_err());
    }
}
