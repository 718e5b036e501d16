//! A schema as the mapping of an index.

use klamm_connect_core::{Kind, Logical, Schema, logical::Meaning};
use serde_json::{Value as Json, json};

pub struct Mapper {
    pub compact_maps: bool,
    /// Debezium's dates and decimals get fields of their meaning.
    pub uses_meanings: bool,
}

impl Mapper {
    pub fn map(&self, schema: &Schema) -> Json {
        match Meaning::of_plain(schema).filter(|_| self.uses_meanings) {
            // The document keeps `infinity`, although no date can index it.
            Some(Meaning::Date | Meaning::LocalTimestamp(_) | Meaning::Instant(_)) => {
                json!({"type": "date", "ignore_malformed": true})
            }
            Some(Meaning::VariableDecimal) => json!({"type": "double"}),
            _ => self.map_kind(schema),
        }
    }

    fn map_kind(&self, schema: &Schema) -> Json {
        let name = match (schema.logical(), &schema.kind) {
            (Some(Logical::Decimal { .. }), _) | (None, Kind::Float64) => "double",
            (Some(_), _) => "date",
            (_, Kind::Boolean) => "boolean",
            (_, Kind::Int8) => "byte",
            (_, Kind::Int16) => "short",
            (_, Kind::Int32) => "integer",
            (_, Kind::Int64) => "long",
            (_, Kind::Float32) => "float",
            (_, Kind::Bytes) => "binary",
            (_, Kind::String) => {
                return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}});
            }
            (_, Kind::Array(elements)) => return self.map(elements),
            (_, Kind::Map(keys, _)) if self.compact_maps && keys.kind == Kind::String => "object",
            (_, Kind::Map(keys, values)) => {
                return json!({"properties": {"key": self.map(keys), "value": self.map(values)}});
            }
            (_, Kind::Struct(fields)) => {
                let fields: serde_json::Map<_, _> =
                    fields.iter().map(|f| (f.name.clone(), self.map(&f.schema))).collect();
                return json!({"properties": fields});
            }
        };
        json!({"type": name})
    }
}
