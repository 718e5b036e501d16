//! From a message of Protobuf to a schema of Connect. All fields are optional.

use super::{DATE, DECIMAL, TIME, TIMESTAMP, oneofs, plain_fields, wrapped};
use crate::{DEPTH_MAX, TYPES_MAX, bad};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, SchemaRef};
use prost_reflect::{FieldDescriptor, Kind as Type, MapKey, MessageDescriptor};

pub fn import(message: &MessageDescriptor) -> Result<SchemaRef, DataError> {
    Importer { open: Vec::new(), budget: TYPES_MAX }.message(message).map(Schema::shared)
}

struct Importer {
    /// The messages around the present one.
    open: Vec<MessageDescriptor>,
    budget: usize,
}

impl Importer {
    fn message(&mut self, message: &MessageDescriptor) -> Result<Schema, DataError> {
        if self.open.contains(message) {
            return bad(format!(
                "the message {} contains itself, which only Java's worker supports",
                message.full_name()
            ));
        }
        self.open.push(message.clone());
        let mut fields = Vec::new();
        for (name, oneof) in oneofs(message) {
            let members = oneof.fields().map(|field| self.field(&field)).collect::<Result<_, _>>()?;
            let schema = Schema::of(Kind::Struct(members))
                .named(format!("io.confluent.connect.protobuf.Union.{}", oneof.name()));
            fields.push(Field { name, schema: schema.optional(true).shared() });
        }
        for field in plain_fields(message) {
            fields.push(self.field(&field)?);
        }
        self.open.pop();
        let name = Some(message.name().to_owned()).filter(|name| !name.starts_with("ConnectDefault"));
        Ok(Schema { name, ..Schema::of(Kind::Struct(fields)) })
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<Field, DataError> {
        if self.budget == 0 || self.open.len() > DEPTH_MAX / 2 {
            return bad(format!("the schema has more than {TYPES_MAX} fields or {} levels", DEPTH_MAX / 2));
        }
        self.budget -= 1;
        let item = self.item(field)?;
        let is_entry = field.kind().as_message().is_some_and(|message| message.name().ends_with("Entry"));
        let schema = match item.fields() {
            _ if !field.is_list() && !field.is_map() => item,
            [key, value] if is_entry && key.name == "key" && value.name == "value" => Schema::of(Kind::Map(
                Schema::clone(&key.schema).optional(false).shared(),
                value.schema.clone(),
            )),
            _ => Schema::of(Kind::Array(item.shared())),
        };
        Ok(Field { name: field.name().to_owned(), schema: schema.optional(true).shared() })
    }

    fn item(&mut self, field: &FieldDescriptor) -> Result<Schema, DataError> {
        Ok(Schema::of(match field.kind() {
            Type::Bool => Kind::Boolean,
            Type::Int32 | Type::Sint32 | Type::Sfixed32 => {
                match parameter(field, "connect.type").as_deref() {
                    Some("int8") => Kind::Int8,
                    Some("int16") => Kind::Int16,
                    _ => Kind::Int32,
                }
            }
            Type::Float => Kind::Float32,
            Type::Double => Kind::Float64,
            Type::String | Type::Enum(_) => Kind::String,
            Type::Bytes => Kind::Bytes,
            Type::Message(message) => {
                return match (message.full_name(), wrapped(&message)) {
                    (DECIMAL, _) => {
                        let scale =
                            parameter(field, "scale").and_then(|text| text.parse::<i16>().ok()).unwrap_or(0);
                        let mut schema = Schema::of_logical(Logical::Decimal { scale: scale.into() });
                        schema.parameters.extend(
                            parameter(field, "precision").map(|text| (Schema::PRECISION.to_owned(), text)),
                        );
                        Ok(schema)
                    }
                    (DATE, _) => Ok(Schema::of_logical(Logical::Date)),
                    (TIME, _) => Ok(Schema::of_logical(Logical::Time)),
                    (TIMESTAMP, _) => Ok(Schema::of_logical(Logical::Timestamp)),
                    (_, Some(inner)) => self.item(&inner),
                    _ => self.message(&message),
                };
            }
            _ => Kind::Int64,
        }))
    }
}

fn parameter(field: &FieldDescriptor, name: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) =
        options.extensions().find(|(extension, _)| extension.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    parameters.as_map()?.get(&MapKey::String(name.to_owned()))?.as_str().map(str::to_owned)
}
