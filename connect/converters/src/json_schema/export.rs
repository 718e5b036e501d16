//! From a schema of Connect to the text of a JSON schema. The order of the members decides about the schema's id, and
//! so about the bytes of keys. Confluent's order is that of its library and of Java's hash tables.

use super::dialect;
use crate::{
    json::write::{object, text},
    options::Options,
};
use klamm_connect_core::{DataError, Field, Kind, Schema};
use klamm_registry_formats::json::quote;

pub fn export(schema: &Schema, options: Options) -> Result<String, DataError> {
    nullable(schema, None, options)
}

/// `index` is the position of a field.
fn nullable(schema: &Schema, index: Option<usize>, options: Options) -> Result<String, DataError> {
    if !schema.optional {
        return required(schema, index, options);
    }

    let branches = format!(r#"[{{"type":"null"}},{}]"#, required(schema, None, options)?);
    Ok(object(index.map(|at| ("connect.index", at.to_string())).into_iter().chain([("oneOf", branches)])))
}

fn required(schema: &Schema, index: Option<usize>, options: Options) -> Result<String, DataError> {
    let (word, connect_type) = match &schema.kind {
        Kind::Boolean => ("boolean", None),
        Kind::String => ("string", None),
        Kind::Int8 => ("integer", Some("int8")),
        Kind::Int16 => ("integer", Some("int16")),
        Kind::Int32 => ("integer", Some("int32")),
        Kind::Int64 => ("integer", Some("int64")),
        Kind::Float32 => ("number", Some("float32")),
        Kind::Float64 => ("number", Some("float64")),
        Kind::Bytes if schema.logical().is_some() && options.style.numeric_decimals => {
            ("number", Some("bytes"))
        }
        Kind::Bytes => ("string", Some("bytes")),
        Kind::Array(_) => ("array", None),
        Kind::Map(keys, _) => {
            (if dialect(options).has_names(keys) { "object" } else { "array" }, Some("map"))
        }
        Kind::Struct(_) => ("object", None),
    };
    let is_closed = options.closes_objects && matches!(schema.kind, Kind::Struct(_));
    let default =
        schema.default.as_ref().map(|default| text(schema, default, dialect(options))).transpose()?;
    let parameters: Vec<_> =
        schema.parameters.iter().map(|(name, text)| (name.as_str(), quote(text))).collect();

    let mut members = vec![("type", quote(word))];
    members.extend(is_closed.then(|| ("additionalProperties", "false".to_owned())));
    members.extend(schema.name.as_deref().map(|name| ("title", quote(name))));
    members.extend(schema.doc.as_deref().map(|doc| ("description", quote(doc))));
    members.extend(default.map(|text| ("default", text)));
    members.extend(index.map(|at| ("connect.index", at.to_string())));
    members.extend(schema.version.map(|version| ("connect.version", version.to_string())));
    members.extend(connect_type.map(|word| ("connect.type", quote(word))));
    members.extend((!parameters.is_empty()).then(|| ("connect.parameters", hashed_object(parameters))));

    match &schema.kind {
        Kind::Boolean => members.rotate_left(1),
        Kind::Array(item) => members.push(("items", nullable(item, None, options)?)),
        Kind::Map(_, values) if word == "object" => {
            members.push(("additionalProperties", nullable(values, None, options)?))
        }
        Kind::Map(keys, values) => {
            let entry = [
                ("type", quote("object")),
                ("properties", properties(&crate::entry(keys, values), options)?),
            ];
            members.push(("items", object(entry)));
        }
        Kind::Struct(fields) if !fields.is_empty() => {
            members.push(("properties", properties(fields, options)?))
        }
        _ => {}
    }
    Ok(object(members))
}

fn properties(fields: &[Field], options: Options) -> Result<String, DataError> {
    let members = fields
        .iter()
        .enumerate()
        .map(|(at, field)| Ok((field.name.as_str(), nullable(&field.schema, Some(at), options)?)));
    members.collect::<Result<_, _>>().map(hashed_object)
}

/// Orders the members as `java.util.HashMap` does: by bucket, and within one as they came.
fn hashed_object(mut members: Vec<(&str, String)>) -> String {
    let entries = members.len();
    members.sort_by_key(|(name, _)| klamm_connect_core::java::hash_bucket(name, entries));
    object(members)
}
