//! Between JSON Schema and the schemas of Connect, with the keywords of Confluent's converter.

use crate::{
    DEPTH_MAX, TYPES_MAX,
    json::{
        self, read,
        tree::{self, Json},
    },
};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, SchemaRef};
use serde_json::{Value as Document, json};
use std::collections::BTreeMap;

pub fn export(schema: &Schema, style: json::Style) -> Result<Document, DataError> {
    let typed = |word: &str, own: &str| json!({"type": word, "connect.type": own});
    let mut document = match &schema.kind {
        Kind::Boolean => json!({"type": "boolean"}),
        Kind::String => json!({"type": "string"}),
        Kind::Int8 => typed("integer", "int8"),
        Kind::Int16 => typed("integer", "int16"),
        Kind::Int32 => typed("integer", "int32"),
        Kind::Int64 => typed("integer", "int64"),
        Kind::Float32 => typed("number", "float32"),
        Kind::Float64 => typed("number", "float64"),
        Kind::Bytes => typed(
            if schema.logical().is_some() && style.numeric_decimals { "number" } else { "string" },
            "bytes",
        ),
        Kind::Array(item) => json!({"type": "array", "items": export(item, style)?}),
        Kind::Map(key, value) if key.kind == Kind::String => {
            json!({"type": "object", "connect.type": "map", "additionalProperties": export(value, style)?})
        }
        Kind::Map(..) => return crate::bad("JsonSchemaConverter writes only maps whose keys are strings"),
        Kind::Struct(fields) => {
            let mut properties = json!({});
            for (at, field) in fields.iter().enumerate() {
                properties[&field.name] = export(&field.schema, style)?;
                properties[&field.name]["connect.index"] = at.into();
            }
            json!({"type": "object", "properties": properties})
        }
    };
    schema.name.iter().for_each(|name| document["title"] = json!(name));
    schema.doc.iter().for_each(|doc| document["description"] = json!(doc));
    schema.version.iter().for_each(|version| document["connect.version"] = json!(version));
    schema.parameters.iter().for_each(|(name, text)| document["connect.parameters"][name] = json!(text));
    if let Some(default) = &schema.default {
        let mut text = Vec::new();
        json::write::value(Some(schema), default, style, &mut text)?;
        document["default"] = serde_json::from_slice(&text).unwrap_or_default();
    }
    Ok(if schema.optional { json!({"oneOf": [{"type": "null"}, document]}) } else { document })
}

/// Returns nothing if Connect has no schema for it: for unions, recursion, and objects without properties. The records
/// are then read without a schema.
pub fn import(text: &str, imports: &BTreeMap<String, String>) -> Option<SchemaRef> {
    let root = tree::parse(text.as_bytes()).ok()?;
    let parsed = imports.iter().map(|(name, text)| Some((name.as_str(), tree::parse(text.as_bytes()).ok()?)));
    let imports = parsed.collect::<Option<_>>()?;
    Importer { imports: &imports, budget: TYPES_MAX }.schema(&root, &root, 0).map(Schema::shared)
}

struct Importer<'a> {
    imports: &'a BTreeMap<&'a str, Json<'a>>,
    budget: usize,
}

impl<'a> Importer<'a> {
    fn schema(&mut self, json: &'a Json<'a>, root: &'a Json<'a>, depth: usize) -> Option<Schema> {
        self.budget = self.budget.checked_sub(1).filter(|_| depth < DEPTH_MAX)?;
        if let Some(reference) = json.text("$ref") {
            let (file, pointer) = reference.split_once('#').unwrap_or((reference, ""));
            let root = if file.is_empty() { root } else { self.imports.get(file)? };
            let target = pointer.split('/').skip(1).try_fold(root, |json, name| json.get(name))?;
            return self.schema(target, root, depth + 1);
        }
        if let Some(branches) = json.get("oneOf").or(json.get("anyOf")).map(Json::items) {
            let others: Vec<_> = branches.iter().filter(|one| one.text("type") != Some("null")).collect();
            let [only] = others[..] else { return None };
            let schema = self.schema(only, root, depth + 1).filter(|_| json.get("properties").is_none())?;
            return Some(Schema { optional: schema.optional || branches.len() > 1, ..schema });
        }
        let types = json.get("type").filter(|_| json.get("allOf").is_none())?;
        let words: Vec<_> = types.items().iter().chain([types]).filter_map(Json::as_str).collect();
        let [word] = words.iter().filter(|word| **word != "null").collect::<Vec<_>>()[..] else {
            return None;
        };
        let kind = self.kind(word, json, root, depth + 1)?;
        let (name, doc) =
            (json.text("title").map(str::to_owned), json.text("description").map(str::to_owned));
        let mut schema = annotate(Schema { name, doc, ..Schema::of(kind).optional(words.len() > 1) }, json);
        schema.default =
            json.get("default").and_then(|json| read::scalar(&schema.kind, schema.logical(), json));
        Some(schema)
    }

    fn kind(&mut self, word: &str, json: &'a Json<'a>, root: &'a Json<'a>, depth: usize) -> Option<Kind> {
        Some(match (word, json.text("connect.type").unwrap_or_default()) {
            ("boolean", _) => Kind::Boolean,
            (_, "bytes") => Kind::Bytes,
            (_, "int8") => Kind::Int8,
            (_, "int16") => Kind::Int16,
            (_, "int32") => Kind::Int32,
            (_, "float32") => Kind::Float32,
            ("integer", _) => Kind::Int64,
            ("number", _) => Kind::Float64,
            ("string", _) => Kind::String,
            ("array", _) => Kind::Array(self.schema(json.get("items")?, root, depth)?.shared()),
            ("object", _) if json.get("properties").is_none() => {
                let values = self.schema(json.get("additionalProperties")?, root, depth)?;
                Kind::Map(Schema::of(Kind::String).shared(), values.shared())
            }
            ("object", _) => {
                let mut properties: Vec<_> = json.get("properties")?.members().iter().collect();
                properties.sort_by_key(|(_, json)| json.number("connect.index").unwrap_or(i32::MAX));
                let required = json.get("required").map_or(&[][..], Json::items);
                let field = |(name, json): &'a (std::borrow::Cow<'a, str>, Json<'a>)| {
                    let is_required = json.get("connect.index").is_some()
                        || required.iter().any(|one| one.as_str() == Some(name));
                    let schema = self.schema(json, root, depth)?;
                    Some(Field {
                        name: name.to_string(),
                        schema: Schema { optional: schema.optional || !is_required, ..schema }.shared(),
                    })
                };
                Kind::Struct(properties.into_iter().map(field).collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}

/// Reads the keywords that the schemas of Avro and of JSON share.
pub fn annotate(mut schema: Schema, json: &Json) -> Schema {
    schema.version = json.number("connect.version").or(schema.version);
    schema.doc = json.text("connect.doc").map(str::to_owned).or(schema.doc);
    let parameters = json.get("connect.parameters").into_iter().flat_map(Json::members);
    schema
        .parameters
        .extend(parameters.filter_map(|(name, text)| Some((name.to_string(), text.as_str()?.to_owned()))));
    if matches!(schema.logical(), Some(Logical::Decimal { scale }) if scale.unsigned_abs() > 20_000) {
        schema.name = None;
    }
    schema
}
