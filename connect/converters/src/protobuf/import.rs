//! From a message of Protobuf to a schema of Connect.

use super::{DATE, DECIMAL, TIME, TIMESTAMP, oneofs, plain_fields, wrapped};
use crate::{DEPTH_MAX, TYPES_MAX, bad, options::Options};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, SchemaRef};
use klamm_registry_formats::field_parameter as parameter;
use prost_reflect::{FieldDescriptor, Kind as Type, MessageDescriptor};

pub fn import(message: &MessageDescriptor, options: Options) -> Result<SchemaRef, DataError> {
    let mut importer = Importer { options, open: Vec::new(), budget: TYPES_MAX };
    match wrapped(message).filter(|_| !options.keeps_wrappers) {
        Some(inner) => importer.item(&inner).map(Schema::shared),
        None => importer.message(message).map(Schema::shared),
    }
}

struct Importer {
    options: Options,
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
        for (name, oneof) in oneofs(message, self.options) {
            let members = oneof.fields().map(|field| self.field(&field)).collect::<Result<Vec<_>, _>>()?;
            if self.options.flattens_oneofs {
                fields.extend(members);
                continue;
            }
            let schema = Schema::of(Kind::Struct(members))
                .named(format!("io.confluent.connect.protobuf.Union.{}", self.name(oneof.full_name())));
            fields.push(Field { name, schema: schema.optional(true).shared() });
        }
        for field in plain_fields(message) {
            fields.push(self.field(&field)?);
        }
        self.open.pop();
        let name = Some(self.name(message.full_name()))
            .filter(|name| self.options.is_java() || !name.starts_with("ConnectDefault"));
        Ok(Schema { name, ..Schema::of(Kind::Struct(fields)) })
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<Field, DataError> {
        if self.budget == 0 || self.open.len() > DEPTH_MAX / 2 {
            return bad(format!("the schema has more than {TYPES_MAX} fields or {} levels", DEPTH_MAX / 2));
        }
        self.budget -= 1;
        let item = self.item(field)?;
        let is_java = self.options.is_java();
        let is_entry = field.kind().as_message().is_some_and(|message| {
            message.name().ends_with("Entry")
                && !(is_java && message.fields().any(|part| part.is_list() || part.is_map()))
        });
        let schema = match item.fields() {
            _ if !field.is_list() && !field.is_map() => item,
            [key, value] if is_entry && key.name == "key" && value.name == "value" => {
                let keys = Schema::clone(&key.schema).optional(key.schema.optional && is_java);
                let name = item.name.as_deref().filter(|_| is_java).map(name_of_map);
                Schema { name, ..Schema::of(Kind::Map(keys.shared(), value.schema.clone())) }
            }
            _ => Schema::of(Kind::Array(item.optional(is_java).shared())),
        };

        let has_value = field.is_required() || !(field.supports_presence() || field.is_list());
        let is_plain = !matches!(field.kind(), Type::Message(_) | Type::Enum(_));
        let is_required =
            is_java && has_value && is_plain && (self.options.marks_optional || self.options.wraps_optional);
        Ok(Field { name: field.name().to_owned(), schema: schema.optional(!is_required).shared() })
    }

    fn name(&self, full: &str) -> String {
        full.rsplit('.').next().filter(|_| !self.options.is_enhanced_protobuf).unwrap_or(full).to_owned()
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
            Type::String => Kind::String,
            Type::Enum(symbols) => {
                let kind = if self.options.numbers_enums { Kind::Int32 } else { Kind::String };
                return Ok(Schema {
                    name: self.options.is_java().then(|| self.name(symbols.full_name())),
                    ..Schema::of(kind)
                });
            }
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
                    (_, Some(inner)) if self.options.wraps_optional || !self.options.keeps_wrappers => {
                        self.item(&inner)
                    }
                    _ => self.message(&message),
                };
            }
            _ => Kind::Int64,
        }))
    }
}

/// `shop.ByIdEntry` becomes `shop.by_id`.
fn name_of_map(entry: &str) -> String {
    let (scope, own) = entry.split_at(entry.rfind('.').map_or(0, |at| at + 1));
    let mut name = scope.to_owned();
    for (at, letter) in own.strip_suffix("Entry").unwrap_or(own).char_indices() {
        name.extend((at > 0 && letter.is_ascii_uppercase()).then_some('_'));
        name.push(letter.to_ascii_lowercase());
    }
    name
}
