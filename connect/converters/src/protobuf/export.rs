//! From a schema of Connect to the text of a `.proto` file. A field's number is its position.

use super::{DATE, DECIMAL, TIME, TIMESTAMP};
use crate::{bad, identifier};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema};
use std::collections::BTreeSet;

/// With `marks_optional`, a reader can tell null from 0 and from the empty string.
pub fn export(schema: &Schema, marks_optional: bool) -> Result<String, DataError> {
    let Kind::Struct(fields) = &schema.kind else {
        return bad("ProtobufConverter writes only structs; the transformation HoistField makes one");
    };
    let mut parts: Vec<_> =
        schema.name.as_deref().unwrap_or("ConnectDefault1").split('.').map(identifier).collect();
    let mut exporter = Exporter { marks_optional, imports: BTreeSet::new(), count: 1 };
    let message = exporter.message(&parts.pop().unwrap_or_default(), fields)?;
    let package = if parts.is_empty() { String::new() } else { format!("package {};\n", parts.join(".")) };
    let imports: String = exporter.imports.iter().map(|file| format!("import \"{file}.proto\";\n")).collect();
    Ok(format!("syntax = \"proto3\";\n{package}{imports}{message}"))
}

struct Exporter {
    marks_optional: bool,
    imports: BTreeSet<&'static str>,
    /// Of the messages so far.
    count: usize,
}

impl Exporter {
    fn message(&mut self, name: &str, fields: &[Field]) -> Result<String, DataError> {
        let (mut lines, mut nested) = (String::new(), String::new());
        for (number, Field { name, schema }) in (1..).zip(fields) {
            let (label, item) = match &schema.kind {
                Kind::Array(item) => ("repeated ", item),
                Kind::Map(..) => ("repeated ", schema),
                _ => (if self.marks_optional && schema.optional { "optional " } else { "" }, schema),
            };
            let word = match (&schema.kind, &item.kind) {
                (Kind::Array(_), Kind::Array(_) | Kind::Map(..)) => {
                    return bad(format!("field {name}: Protobuf has no arrays of arrays or maps"));
                }
                _ => self.word(item, &mut nested)?,
            };
            lines += &format!("{label}{word} {} = {number}{};\n", identifier(name), self.options(item));
        }
        Ok(format!("message {name} {{\n{lines}{nested}}}\n"))
    }

    /// Returns the name of the type, and adds its definition to `nested`.
    fn word(&mut self, schema: &Schema, nested: &mut String) -> Result<String, DataError> {
        if let Some(logical) = schema.logical() {
            let (file, word) = match logical {
                Logical::Decimal { .. } => ("confluent/type/decimal", DECIMAL),
                Logical::Date => ("google/type/date", DATE),
                Logical::Time => ("google/type/timeofday", TIME),
                Logical::Timestamp => ("google/protobuf/timestamp", TIMESTAMP),
            };
            self.imports.insert(file);
            return Ok(format!(".{word}"));
        }
        let mut define = |suffix: &str, fields: &[Field]| {
            self.count += 1;
            let name = format!("ConnectDefault{}{suffix}", self.count);
            self.message(&name, fields).map(|text| *nested += &text).map(|()| name)
        };
        Ok(match &schema.kind {
            Kind::Struct(fields) => return define("", fields),
            Kind::Map(key, value) => {
                let pair = [("key", key), ("value", value)];
                return define(
                    "Entry",
                    &pair.map(|(name, schema)| Field { name: name.to_owned(), schema: schema.clone() }),
                );
            }
            Kind::Boolean => "bool",
            Kind::Int8 | Kind::Int16 | Kind::Int32 => "int32",
            Kind::Int64 => "int64",
            Kind::Float32 => "float",
            Kind::Float64 => "double",
            Kind::String => "string",
            Kind::Bytes | Kind::Array(_) => "bytes",
        }
        .to_owned())
    }

    fn options(&mut self, schema: &Schema) -> String {
        let parameters = match (&schema.kind, schema.logical()) {
            (Kind::Int8, _) => vec![("connect.type", "int8".to_owned())],
            (Kind::Int16, _) => vec![("connect.type", "int16".to_owned())],
            (_, Some(Logical::Decimal { scale })) => {
                let precision =
                    schema.parameters.get(Schema::PRECISION).and_then(|text| text.parse::<u32>().ok());
                precision
                    .map(|digits| ("precision", digits.to_string()))
                    .into_iter()
                    .chain([("scale", scale.to_string())])
                    .collect()
            }
            _ => return String::new(),
        };
        self.imports.insert("confluent/meta");
        let pairs: Vec<_> =
            parameters.iter().map(|(key, value)| format!("{{key: \"{key}\", value: \"{value}\"}}")).collect();
        format!(" [(confluent.field_meta) = {{params: [{}]}}]", pairs.join(", "))
    }
}
