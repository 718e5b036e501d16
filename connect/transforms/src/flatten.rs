//! Flatten.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Schemas, Side},
};
use klamm_connect_core::{Data, DataError, Defaults, Field, Key, Kind, Schema, Settings, Type, Value};

const DELIMITER: Key =
    Key::new("delimiter", Type::String, ".", "It stands between the names of nested fields.");
pub const KEYS: &[Key] = &[DELIMITER, DEFAULTS];

pub fn build(settings: &Settings, side: Side) -> Built {
    let (delimiter, mut schemas) = (Delimiter(settings.text(&DELIMITER).to_owned()), Schemas::default());
    let defaults = side.defaults(settings);
    side.unless_null(move |data| {
        let mut flat = Fields { schema: data.schema.clone(), values: Vec::new() };
        match (&data.schema, &data.value) {
            (Some(schema), Value::Struct(_)) => delimiter.values(schema, &data.value, defaults, &mut flat),
            _ => delimiter.entries(data, "", &mut flat)?,
        }
        flat.finish(|old| {
            schemas.get(old, || {
                let mut fields = Vec::new();
                delimiter.fields(old, "", &mut fields)?;
                structure(old, fields)
            })
        })
    })
}

struct Delimiter(String);

impl Delimiter {
    fn join(&self, prefix: &str, name: &str) -> String {
        if prefix.is_empty() { name.to_owned() } else { [prefix, name].join(&self.0) }
    }

    fn entries(&self, map: Data, prefix: &str, flat: &mut Fields) -> Result<(), DataError> {
        for (name, value) in Fields::of(map, Defaults::Never)?.values {
            match value {
                Value::Map(_) => self.entries(Data::schemaless(value), &self.join(prefix, &name), flat)?,
                _ => flat.put(&self.join(prefix, &name), value),
            }
        }
        Ok(())
    }

    fn values(&self, schema: &Schema, whole: &Value, defaults: Defaults, flat: &mut Fields) {
        for (at, field) in schema.fields().iter().enumerate() {
            let value = if let Value::Struct(whole) = whole { whole.values.get(at) } else { None };
            match (
                &field.schema.kind,
                value.map_or(&Value::Null, |value| defaults.apply(&field.schema, value)),
            ) {
                (Kind::Struct(_), value) => self.values(&field.schema, value, defaults, flat),
                (_, value) => flat.values.push((String::new(), value.clone())),
            }
        }
    }

    /// A field inherits from its parent that it is optional, and its default.
    fn fields(&self, parent: &Schema, prefix: &str, flat: &mut Vec<Field>) -> Result<(), DataError> {
        for field in parent.fields() {
            let inherited =
                || parent.default.as_ref()?.field(&field.name).filter(|value| !value.is_null()).cloned();
            let schema = Schema {
                optional: parent.optional || field.schema.optional,
                default: field.schema.default.clone().or_else(inherited),
                ..Schema::clone(&field.schema)
            };
            let name = self.join(prefix, &field.name);
            match schema.kind {
                Kind::Struct(_) => self.fields(&schema, &name, flat)?,
                Kind::Map(..) => {
                    return Err(DataError(format!("the field {name} is a map, and cannot be flattened")));
                }
                _ => flat.push(Field { name, schema: schema.shared() }),
            }
        }
        Ok(())
    }
}
