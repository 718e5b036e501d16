//! Between Avro and Connect's data, with the mapping of types that Confluent's converter has.

mod export;
mod import;
mod read;
mod standalone;
mod write;

pub(crate) use export::export;
pub(crate) use import::import;
pub(crate) use read::read;
pub use standalone::{Decoder, FileStyle, Writer};

use klamm_connect_core::{SchemaRef, Value};
use std::sync::Arc;

const NAMESPACE: &str = "io.confluent.connect.avro";
/// A struct with this name stands for a union. At most one of its fields is not null.
pub(crate) const UNION: &str = "io.confluent.connect.avro.Union";
/// The parameter with the name of an enum. With a dot, it begins the parameter of each symbol.
const ENUM: &str = "io.confluent.connect.avro.Enum";
/// The record for an entry of a map whose keys are not strings.
const ENTRY: &str = "io.confluent.connect.avro.MapEntry";
/// Stands for a decimal without a limit. Readers round to the precision, and PostgreSQL can declare at most 1,000.
const ANY_PRECISION: i32 = 1127;

/// A type of Avro, and the schema of its values in Connect.
#[derive(Clone)]
pub(crate) struct Node {
    wire: Arc<Wire>,
    pub schema: SchemaRef,
    /// The default of a field. `schema` lacks it if it would replace null in a sink.
    default: Option<Value>,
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
    Map(Node),
    /// An array of records that are the entries of a map.
    Entries(Node),
    Record(Vec<Node>),
    /// The branches, and whether their values stand in a struct.
    Union(Vec<Node>, bool),
}

impl Node {
    fn is_null(&self) -> bool {
        matches!(*self.wire, Wire::Null)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HeaderConverter;
    use klamm_connect_core::DataError;

    const RECORD: &str = r#"{"schema":{"type":"struct","name":"shop.Order","fields":[
        {"field":"id","type":"int16"},{"field":"note","type":"string","optional":true},
        {"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","version":1,
         "parameters":{"scale":"2"}},
        {"field":"parts","type":"map","keys":{"type":"int32"},"values":{"type":"array","items":{"type":"double"}}},
        {"field":"a","type":"struct","optional":true,"fields":[{"field":"x","type":"int64","default":-5}]},
        {"field":"b","type":"struct","fields":[{"field":"y","type":"boolean"}]}]},
        "payload":{"id":-300,"price":-1.25,"parts":[[1,[0.5]],[2,[]]],"a":{},"b":{"y":true}}}"#;

    fn read(text: &str, bytes: &[u8]) -> Result<Value, DataError> {
        Decoder::new(text)?.read(bytes)
    }

    #[test]
    fn a_file_keeps_the_branch_of_a_union_and_its_enums() {
        let text = r#"[{"type":"record","name":"a.In","fields":[]},{"type":"record","name":"a.Out","fields":[]},
            {"type":"enum","name":"a.E","symbols":["X","Y"]}]"#;
        let decoder = Decoder::new(text).unwrap();
        let writer =
            Writer::for_file(decoder.schema(), FileStyle { has_metadata: true, has_enums: true }).unwrap();

        for record in [&[0][..], &[2], &[4, 2]] {
            let mut written = Vec::new();
            writer.write(&decoder.read(record).unwrap(), &mut written).unwrap();
            assert_eq!(written, record);
        }
    }

    #[test]
    fn another_library_reads_what_is_written_and_no_part_of_it_is_a_record() {
        let mut json = HeaderConverter::new("JsonConverter", &Default::default()).unwrap();
        let data = json.decode(Some(&RECORD.into())).unwrap();
        let (writer, mut bytes) = (Writer::new(data.schema.as_ref().unwrap()).unwrap(), Vec::new());
        writer.write(&data.value, &mut bytes).unwrap();
        assert_eq!(read(writer.schema(), &bytes).unwrap(), data.value);
        assert!((0..bytes.len()).all(|length| read(writer.schema(), &bytes[..length]).is_err()));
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
        assert!(read(list, &[0]).unwrap_err().0.contains("contains itself"));
        let nulls = r#"{"type":"array","items":"null"}"#;
        assert!(read(nulls, &[0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f, 0]).is_err());
    }
}
