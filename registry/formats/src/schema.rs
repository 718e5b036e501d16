//! A parsed schema of any format.

use std::fmt;
use std::sync::{Arc, OnceLock};

use crate::changes::Outline;
use crate::limits::{Budget, MAX_REFERENCES, MAX_SCHEMA_BYTES, MAX_TOTAL_BYTES};
use crate::verdict::{Problem, Problems};
use crate::{BadRecord, Direction, Format, Invalid, Messages, Subschema, avro, json_schema, protobuf};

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
    /// By [`Order`].
    meanings: [OnceLock<String>; 2],
    memory_bytes: usize,
}

/// How close a schema is to a stored one, from the closest on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Likeness {
    /// They differ at most in spacing and comments.
    Same,
    /// They have the same normalized text.
    Reordered,
    /// A serializer that has parsed one of them can send the other.
    Respelled,
    /// Release 309b13e5 has stored this Protobuf schema in that form, in which Java counts nested messages otherwise.
    Miscounted,
}

/// The types of a schema, and the way to the values of its records.
#[derive(Clone, Copy)]
pub enum Reader<'a> {
    Avro(&'a avro::Model),
    Protobuf(Messages<'a>),
    /// A record is plain JSON, for [`crate::json::parse_record`]. [`Schema::check`] validates it.
    Json(Subschema<'a>),
}

enum Model {
    Avro(avro::Model),
    Protobuf(protobuf::Model),
    Json(json_schema::Model),
}

/// The order in which a printer writes the parts whose order has no meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    AsWritten,
    Sorted,
}

impl Schema {
    /// An Avro schema is JSON or IDL.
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
        let of_imports: usize = imports.iter().map(|import| tree_bytes(import.text)).sum();
        let memory_bytes = 4096 + tree_bytes(&text) + of_imports + model.expanded_bytes();
        Ok(Schema(Arc::new(Parsed { model, text, normalized, meanings: Default::default(), memory_bytes })))
    }

    /// Returns the schema to store for `normalize=true`.
    pub fn parse_normalized(format: Format, text: &str, imports: &[Import<'_>]) -> Result<Schema, Invalid> {
        let given = Schema::parse(format, text, imports)?;
        match &given.0.model {
            // Its sender counts the entries of maps, which the normalized text would hide.
            Model::Protobuf(model) if model.is_from_descriptor && !model.written_entries.is_empty() => {
                Ok(given)
            }
            _ if given.normalized() == text => Ok(given),
            _ => Schema::parse(format, given.normalized(), imports),
        }
    }

    /// An upper estimate of the memory that the parsed schema keeps.
    pub fn memory_bytes(&self) -> usize {
        self.0.memory_bytes
    }

    /// Checks what only a new version must meet: the defaults of Avro fit their types.
    pub fn check_as_new(&self) -> Result<(), Invalid> {
        match &self.0.model {
            Model::Avro(model) => avro::check_defaults(model),
            _ => Ok(()),
        }
    }

    /// Returns `None` if `stored` is another schema. `ignores_order` permits the differences that normalization
    /// removes.
    pub fn likeness(&self, stored: &Schema, ignores_order: bool) -> Option<Likeness> {
        let order = if ignores_order { Order::Sorted } else { Order::AsWritten };
        if let (Model::Protobuf(new), Model::Protobuf(old)) = (&self.0.model, &stored.0.model) {
            if old.counts_hidden_entries && !new.written_entries.is_empty() {
                let is_same = new.print_hiding_entries(order) == old.print_hiding_entries(order);
                return is_same.then_some(Likeness::Miscounted);
            }
            if new.written_entries != old.written_entries {
                return None;
            }
        }

        if self.format() != stored.format() {
            None
        } else if self.text() == stored.text() {
            Some(Likeness::Same)
        } else if ignores_order && self.normalized() == stored.normalized() {
            Some(Likeness::Reordered)
        } else {
            (self.meaning(order) == stored.meaning(order)).then_some(Likeness::Respelled)
        }
    }

    /// Returns true if both are the same Avro schema, whichever of their types come from references.
    pub fn resolves_like(&self, other: &Schema) -> bool {
        [self.format(), other.format()] == [Format::Avro; 2]
            && self.meaning(Order::Sorted) == other.meaning(Order::Sorted)
    }

    fn meaning(&self, order: Order) -> &str {
        match &self.0.model {
            Model::Avro(model) => self.0.meanings[0].get_or_init(|| avro::meaning(model)),
            Model::Protobuf(model) => self.0.meanings[order as usize].get_or_init(|| model.meaning(order)),
            Model::Json(model) => self.0.meanings[order as usize].get_or_init(|| model.meaning(order)),
        }
    }

    /// The text of an Avro schema with the types of its references in it. Other formats have no such form.
    pub fn resolved(&self) -> Option<Result<String, Invalid>> {
        match &self.0.model {
            Model::Avro(model) => Some(avro::print_resolved(model)),
            _ => None,
        }
    }

    pub fn reader(&self) -> Reader<'_> {
        match &self.0.model {
            Model::Avro(model) => Reader::Avro(model),
            Model::Protobuf(model) => Reader::Protobuf(Messages(model)),
            Model::Json(model) => Reader::Json(Subschema::root(model)),
        }
    }

    pub fn format(&self) -> Format {
        match &self.0.model {
            Model::Avro(_) => Format::Avro,
            Model::Protobuf(_) => Format::Protobuf,
            Model::Json(_) => Format::Json,
        }
    }

    /// The text to store. It has one way of spacing, unless only Confluent's parser of Protobuf takes it as it is.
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
        self.check_within(payload, &mut Budget::for_batch())
    }

    /// Like [`Schema::check`], for one of the records that share the steps of `batch`.
    pub fn check_within(&self, payload: &[u8], batch: &mut Budget) -> Result<(), BadRecord> {
        match &self.0.model {
            Model::Avro(model) => avro::check(model, payload, batch),
            Model::Protobuf(model) => protobuf::check(model, payload, batch),
            Model::Json(model) => json_schema::check(model, payload, batch),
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

    /// Returns what Confluent's serializers mean by a payload that [`Schema::to_json`] reads as one of 309b13e5
    /// (docs/internals/connect.md). Whoever shows the one must also show the other.
    pub fn other_reading(&self, payload: &[u8]) -> Option<String> {
        match &self.0.model {
            Model::Avro(model) => avro::other_reading(model, payload),
            Model::Protobuf(_) | Model::Json(_) => None,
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
    fn expanded_bytes(&self) -> usize {
        match self {
            Model::Avro(model) => model.expanded_bytes,
            Model::Protobuf(model) => model.expanded_bytes(),
            Model::Json(model) => model.expanded_bytes,
        }
    }

    fn print(&self, order: Order) -> String {
        match self {
            Model::Avro(model) => avro::print(model, order),
            Model::Protobuf(model) => model.print(order),
            Model::Json(model) => model.print(order),
        }
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.format(), self.text())
    }
}

/// The memory for the copies of a text, and for its values. Each value follows one of these signs.
fn tree_bytes(text: &str) -> usize {
    12 * text.len() + 320 * text.bytes().filter(|byte| b",[{=".contains(byte)).count()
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
