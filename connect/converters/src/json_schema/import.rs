//! From a JSON schema to one of Connect.

use super::{ONE_OF, UNTYPED, dialect};
use crate::{DEPTH_MAX, TYPES_MAX, annotate, json::read, options::Options};
use klamm_connect_core::{Field, Kind, Schema, SchemaRef};
use klamm_registry_formats::{Subschema, json::Json};

/// Returns nothing if the mapping has no schema for it, as for recursion. The records are then read without a schema.
pub fn import(root: Subschema<'_>, options: Options) -> Option<SchemaRef> {
    Importer { options, budget: TYPES_MAX, open: Vec::new() }.schema(root, 0).map(Schema::shared)
}

struct Importer {
    options: Options,
    budget: usize,
    /// The addresses of the fields that are being imported. One that comes again contains itself.
    open: Vec<usize>,
}

impl Importer {
    fn schema(&mut self, at: Subschema<'_>, depth: usize) -> Option<Schema> {
        self.budget = self.budget.checked_sub(1).filter(|_| depth < DEPTH_MAX)?;
        if at.json.text("$ref").is_some() {
            return self.schema(at.referenced()?, depth + 1);
        }
        if let Some(branches) = at.children("oneOf").or(at.children("anyOf")) {
            return self.union(&branches, depth + 1).filter(|_| at.child("properties").is_none());
        }
        if let Some(parts) = at.children("allOf") {
            return self.intersection(at, &parts, depth + 1).filter(|_| self.options.is_java());
        }

        let word = match at.types().filter(|word| *word != "null").collect::<Vec<_>>()[..] {
            [word] => word,
            [] if self.options.is_java() && lists_strings(at.json) => "string",
            _ => return None,
        };
        let schema = Schema {
            name: at.json.text("title").map(str::to_owned),
            doc: at.json.text("description").map(str::to_owned),
            ..Schema::of(self.kind(word, at, depth + 1)?).optional(at.types().count() > 1)
        };
        let mut schema = annotate(schema, |name| at.json.get(name));

        // A default beside the type null would replace each null.
        if let Some(default) = at.json.get("default").filter(|_| !schema.optional) {
            schema.default = match default {
                Json::Array(_) if self.options.is_java() => read::value(
                    Some(&schema.clone().shared()),
                    default,
                    dialect(self.options),
                    &mut Default::default(),
                )
                .ok(),
                _ => read::scalar(&schema.kind, schema.logical(), default),
            };
        }
        Some(schema)
    }

    fn union(&mut self, branches: &[Subschema<'_>], depth: usize) -> Option<Schema> {
        let others: Vec<_> = branches.iter().filter(|one| one.json.text("type") != Some("null")).collect();
        let schema = match others[..] {
            [only] => self.schema(*only, depth)?,
            [_, _, ..] if self.options.is_java() => {
                let fields = others.iter().enumerate().map(|(at, branch)| {
                    let schema = self.schema(**branch, depth)?.optional(true).shared();
                    Some(Field { name: format!("{ONE_OF}.field.{at}"), schema })
                });
                Schema::of(Kind::Struct(fields.collect::<Option<_>>()?)).named(ONE_OF)
            }
            _ => return None,
        };
        Some(Schema { optional: schema.optional || others.len() < branches.len(), ..schema })
    }

    /// Joins the fields of objects. Of two with one name, the last counts.
    fn intersection(&mut self, at: Subschema<'_>, parts: &[Subschema<'_>], depth: usize) -> Option<Schema> {
        let mut fields = self.fields(at, depth)?;
        for part in parts {
            let part = self.schema(*part, depth).filter(|part| part.name.as_deref() != Some(ONE_OF))?;
            let Kind::Struct(more) = part.kind else { return None };
            fields.retain(|known| more.iter().all(|field| field.name != known.name));
            fields.extend(more);
        }
        Some(Schema::of(Kind::Struct(fields)))
    }

    fn kind(&mut self, word: &str, at: Subschema<'_>, depth: usize) -> Option<Kind> {
        Some(match (word, at.json.text("connect.type").unwrap_or_default()) {
            ("boolean", _) => Kind::Boolean,
            (_, "bytes") => Kind::Bytes,
            (_, "int8") => Kind::Int8,
            (_, "int16") => Kind::Int16,
            (_, "int32") => Kind::Int32,
            (_, "float32") => Kind::Float32,
            ("integer", _) => Kind::Int64,
            ("number", _) => Kind::Float64,
            ("string", _) => Kind::String,
            ("array", "map") => {
                let entry = at.child("items")?.child("properties")?;
                let keys = self.schema(entry.child("key")?, depth)?;
                Kind::Map(keys.shared(), self.schema(entry.child("value")?, depth)?.shared())
            }
            ("array", _) => Kind::Array(self.schema(at.child("items")?, depth)?.shared()),
            ("object", _) if at.child("properties").is_some() => Kind::Struct(self.fields(at, depth)?),
            ("object", "") if at.child("connect.index").is_some() => Kind::Struct(Vec::new()),
            ("object", _) => {
                let values = self.schema(at.child("additionalProperties")?, depth)?;
                Kind::Map(Schema::of(Kind::String).shared(), values.shared())
            }
            _ => return None,
        })
    }

    fn field(&mut self, at: Subschema<'_>, depth: usize) -> Option<Schema> {
        let address = std::ptr::from_ref(at.json).addr();
        let mut typed = None;
        if !self.open.contains(&address) {
            self.open.push(address);
            typed = self.schema(at, depth);
            self.open.pop();
        }
        typed.or_else(|| self.options.keeps_untyped_as_json.then(untyped))
    }

    fn fields(&mut self, object: Subschema<'_>, depth: usize) -> Option<Vec<Field>> {
        let mut properties: Vec<_> = object.properties().collect();
        properties.sort_by_key(|(_, at)| {
            at.json.get("connect.index").and_then(Json::as_integer).unwrap_or(i32::MAX)
        });

        let fields = properties.into_iter().map(|(name, at)| {
            let is_required = at.child("connect.index").is_some() || object.requires(name);
            let schema = self.field(at, depth)?;
            Some(Field {
                name: name.to_owned(),
                schema: Schema { optional: schema.optional || !is_required, ..schema }.shared(),
            })
        });
        fields.collect()
    }
}

/// Sinks give a string with this name a JSON column.
fn untyped() -> Schema {
    let mut schema = Schema::of(Kind::String).named("io.debezium.data.Json").optional(true);
    schema.parameters.insert(UNTYPED.to_owned(), "true".to_owned());
    schema
}

fn lists_strings(json: &Json) -> bool {
    json.text("const").is_some()
        || json.get("enum").is_some_and(|all| all.items().iter().all(|one| one.as_str().is_some()))
}
