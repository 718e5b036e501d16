//! The items of `add.fields` and `add.headers`, such as `op`, `source.ts_ms` and `table:origin`.

use klamm_connect_core::{Field, Key, Problem, Schema, Settings, Value};

pub struct Metadata {
    /// A struct in the envelope.
    parent: Option<String>,
    pub field: String,
    /// That of the new field or header.
    pub name: String,
}

impl Metadata {
    pub fn new(parent: Option<&str>, field: &str, name: String) -> Self {
        Self { parent: parent.map(str::to_owned), field: field.to_owned(), name }
    }

    pub fn list(settings: &Settings, key: &Key, prefix: &Key) -> Result<Vec<Self>, Problem> {
        let items = settings.list(key).into_iter().map(|item| Self::parse(item, settings.text(prefix)));
        let items: Option<_> = items.collect();
        items
            .ok_or_else(|| Problem::error(key.name, "must be names such as op, source.ts_ms or table:origin"))
    }

    fn parse(item: &str, prefix: &str) -> Option<Self> {
        let (path, name) = match item.split(':').collect::<Vec<_>>()[..] {
            [path] | [path, ""] => (path, path.replace('.', "_")),
            [path, name] => (path, name.to_owned()),
            _ => return None,
        };
        let (parent, field) = match path.split('.').collect::<Vec<_>>()[..] {
            ["op" | "ts_ms" | "ts_us" | "ts_ns"] => (None, path),
            ["id" | "data_collection_order" | "total_order"] => (Some("transaction"), path),
            [field] => (Some("source"), field),
            [parent, field] => (Some(parent), field),
            _ => return None,
        };
        Some(Self::new(parent, field, format!("{prefix}{name}")))
    }

    /// The envelope's own field stands in for one that the parent lacks. `None` if neither has it.
    pub fn schema<'a>(&self, envelope: &'a Schema) -> Option<&'a Schema> {
        let parent = self.parent.as_ref().and_then(|name| child(envelope, name));
        parent.and_then(|parent| child(parent, &self.field)).or_else(|| child(envelope, &self.field))
    }

    pub fn to_field(&self, envelope: &Schema) -> Option<Field> {
        let schema = Schema { optional: true, default: None, ..self.schema(envelope)?.clone() };
        Some(Field { name: self.name.clone(), schema: schema.shared() })
    }

    pub fn value(&self, envelope: &Value) -> Value {
        match self.parent.as_ref().and_then(|name| envelope.field(name)).unwrap_or(envelope) {
            Value::Null => Value::Null,
            parent => {
                parent.field(&self.field).or_else(|| envelope.field(&self.field)).cloned().unwrap_or_default()
            }
        }
    }
}

fn child<'a>(schema: &'a Schema, name: &str) -> Option<&'a Schema> {
    Some(&schema.fields()[schema.position(name)?].schema)
}
