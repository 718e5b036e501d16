//! A parsed schema of any format.

use std::fmt;
use std::sync::Arc;

use crate::changes::Outline;
use crate::limits::{MAX_REFERENCES, MAX_SCHEMA_BYTES, MAX_TOTAL_BYTES};
use crate::verdict::{Problem, Problems};
use crate::{BadRecord, Direction, Format, Invalid, avro, json_schema, protobuf};

/// A schema that another one references, directly or through others.
#[derive(Debug, Clone, Copy)]
pub struct Import<'a> {
    /// The full name of an Avro type, the path of a Protobuf import, or the URI in a `$ref`.
    pub name: &'a str,
    pub text: &'a str,
}

#[derive(Clone)]
pub struct Schema(Arc<Parsed>);

struct Parsed {
    model: Model,
    text: String,
    normalized: String,
}

enum Model {
    Avro(avro::Model),
    Protobuf(protobuf::Model),
    Json(json_schema::Model),
}

/// The order in which a printer writes the parts whose order has no meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    AsWritten,
    Sorted,
}

impl Schema {
    /// A Protobuf schema is text, or a file descriptor in base64. The order of `imports` does not matter.
    pub fn parse(format: Format, text: &str, imports: &[Import<'_>]) -> Result<Schema, Invalid> {
        check_sizes(text, imports)?;
        let text = without_bom(text);
        if text.trim().is_empty() {
            return Err(Invalid::new("the schema is empty"));
        }
        let imports: Vec<Import<'_>> = imports
            .iter()
            .map(|import| Import { name: import.name, text: without_bom(import.text) })
            .collect();
        let model = match format {
            Format::Avro => Model::Avro(avro::parse(text, &imports)?),
            Format::Protobuf => Model::Protobuf(protobuf::parse(text, &imports)?),
            Format::Json => Model::Json(json_schema::parse(text, &imports)?),
        };
        let (text, normalized) = (model.print(Order::AsWritten), model.print(Order::Sorted));
        // The stored text can be longer than the given one, and must be accepted when it is read again.
        check_sizes(&text, &imports)?;
        check_sizes(&normalized, &imports)?;
        Ok(Schema(Arc::new(Parsed { model, text, normalized })))
    }

    pub fn format(&self) -> Format {
        match &self.0.model {
            Model::Avro(_) => Format::Avro,
            Model::Protobuf(_) => Format::Protobuf,
            Model::Json(_) => Format::Json,
        }
    }

    /// The text to store. It has no comments and one way of spacing.
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Like [`Schema::text`], with everything sorted whose order has no meaning.
    pub fn normalized(&self) -> &str {
        &self.0.normalized
    }

    /// The file descriptor of a Protobuf schema, in base64.
    pub fn serialized(&self) -> Option<String> {
        match &self.0.model {
            Model::Protobuf(model) => Some(model.serialized()),
            _ => None,
        }
    }

    /// The file of a Protobuf schema. Its pool has the imports.
    pub fn descriptor(&self) -> Option<&prost_reflect::FileDescriptor> {
        match &self.0.model {
            Model::Protobuf(model) => Some(&model.file),
            _ => None,
        }
    }

    /// The full name of the Avro type or of the first Protobuf message, or the title of a JSON schema.
    pub fn record_name(&self) -> Option<String> {
        match &self.0.model {
            Model::Avro(model) => model.record_name(),
            Model::Protobuf(model) => model.record_name(),
            Model::Json(model) => model.record_name(),
        }
    }

    /// `payload` follows the schema id. For Protobuf it begins with the message indexes.
    pub fn check(&self, payload: &[u8]) -> Result<(), BadRecord> {
        match &self.0.model {
            Model::Avro(model) => avro::check(model, payload),
            Model::Protobuf(model) => protobuf::check(model, payload),
            Model::Json(model) => json_schema::check(model, payload),
        }
    }

    /// Returns one line.
    pub fn to_json(&self, payload: &[u8]) -> Result<String, BadRecord> {
        match &self.0.model {
            Model::Avro(model) => avro::to_json(model, payload),
            Model::Protobuf(model) => protobuf::to_json(model, payload),
            Model::Json(model) => json_schema::to_json(model, payload),
        }
    }

    /// Returns the payload. `message` names a Protobuf message; the default is the first.
    pub fn from_json(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, BadRecord> {
        let json = without_bom(json);
        match &self.0.model {
            Model::Protobuf(model) => protobuf::from_json(model, json, message),
            _ if message.is_some() => Err(BadRecord::new("only a Protobuf schema has messages")),
            Model::Avro(model) => avro::from_json(model, json),
            Model::Json(model) => json_schema::to_json(model, json.as_bytes()).map(String::into_bytes),
        }
    }

    pub(crate) fn outline(&self) -> Outline {
        match &self.0.model {
            Model::Avro(model) => avro::outline(model),
            Model::Protobuf(model) => protobuf::outline(model),
            Model::Json(model) => json_schema::outline(model),
        }
    }

    pub(crate) fn problems(old: &Schema, new: &Schema, direction: Direction) -> Problems {
        let (reader, writer) = direction.pick((new, old), (old, new));
        match (&reader.0.model, &writer.0.model) {
            (Model::Avro(reader), Model::Avro(writer)) => avro::problems(reader, writer, direction),
            (Model::Protobuf(reader), Model::Protobuf(writer)) => {
                protobuf::problems(reader, writer, direction)
            }
            (Model::Json(reader), Model::Json(writer)) => json_schema::problems(reader, writer, direction),
            _ => {
                let text = format!("the format changes from {} to {}", old.format(), new.format());
                Problems::from([Problem::new("schema", "format-changed", text, "use another subject")])
            }
        }
    }
}

impl Model {
    fn print(&self, order: Order) -> String {
        match self {
            Model::Avro(model) => avro::print(model, order),
            Model::Protobuf(model) => protobuf::print(model, order),
            Model::Json(model) => model.print(order),
        }
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.format(), self.text())
    }
}

fn without_bom(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

pub(crate) fn check_sizes(text: &str, imports: &[Import<'_>]) -> Result<(), Invalid> {
    if text.len() > MAX_SCHEMA_BYTES {
        Err(Invalid::past_limit("bytes in a schema", MAX_SCHEMA_BYTES))
    } else if imports.len() > MAX_REFERENCES {
        Err(Invalid::past_limit("references", MAX_REFERENCES))
    } else if text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>() > MAX_TOTAL_BYTES {
        Err(Invalid::past_limit("bytes in a schema and its references", MAX_TOTAL_BYTES))
    } else {
        Ok(())
    }
}
