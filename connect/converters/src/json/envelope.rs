//! The member `schema` of JsonConverter's records.

use super::{
    Dialect, read,
    write::{self, list, name, string},
};
use crate::bad;
use klamm_connect_core::{DataError, Field, Kind, Schema, SchemaRef};
use klamm_registry_formats::json::Json;

const SCALARS: [(&str, Kind); 9] = [
    ("boolean", Kind::Boolean),
    ("int8", Kind::Int8),
    ("int16", Kind::Int16),
    ("int32", Kind::Int32),
    ("int64", Kind::Int64),
    ("float", Kind::Float32),
    ("double", Kind::Float64),
    ("string", Kind::String),
    ("bytes", Kind::Bytes),
];

pub fn read(json: &Json, dialect: Dialect) -> Result<SchemaRef, DataError> {
    let part = |name: &str| json.get(name).map_or_else(|| bad(format!("a schema lacks {name}")), Ok);
    let field = |json: &Json| match json.text("field") {
        Some(name) => Ok(Field { name: name.to_owned(), schema: read(json, dialect)? }),
        None => bad("a field of a schema has no name in \"field\""),
    };
    let kind = match part("type")?.as_str().unwrap_or_default() {
        "array" => Kind::Array(read(part("items")?, dialect)?),
        "map" => Kind::Map(read(part("keys")?, dialect)?, read(part("values")?, dialect)?),
        "struct" => Kind::Struct(part("fields")?.items().iter().map(field).collect::<Result<_, _>>()?),
        word => SCALARS
            .into_iter()
            .find(|one| one.0 == word)
            .map_or_else(|| bad("a schema has an unknown type"), |one| Ok(one.1))?,
    };
    let parameters = json.get("parameters").into_iter().flat_map(Json::members);
    let parameters: Option<_> =
        parameters.map(|(name, text)| Some((name.to_string(), text.as_str()?.to_owned()))).collect();
    let mut schema = Schema {
        optional: matches!(json.get("optional"), Some(Json::Bool(true))),
        name: json.text("name").map(str::to_owned),
        version: json.get("version").and_then(Json::as_integer),
        doc: json.text("doc").map(str::to_owned),
        parameters: parameters.map_or_else(|| bad("the parameters of a schema are not strings"), Ok)?,
        ..Schema::of(kind)
    };
    if let Some(default) = json.get("default") {
        schema.default =
            Some(read::value(Some(&schema.clone().shared()), default, dialect, &mut Default::default())?)
                .filter(|value| !value.is_null());
    }
    Ok(schema.shared())
}

/// The members have the order of Kafka's.
pub fn write(
    schema: &Schema,
    field: Option<&str>,
    dialect: Dialect,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    out.extend(b"{\"type\":");
    match &schema.kind {
        Kind::Array(item) => {
            out.extend(b"\"array\"");
            write(item, None, dialect, member("items", out))?;
        }
        Kind::Map(keys, values) => {
            out.extend(b"\"map\"");
            write(keys, None, dialect, member("keys", out))?;
            write(values, None, dialect, member("values", out))?;
        }
        Kind::Struct(fields) => {
            out.extend(b"\"struct\"");
            list(*b"[]", fields, member("fields", out), |field, out| {
                write(&field.schema, Some(&field.name), dialect, out)
            })?;
        }
        kind => SCALARS.iter().filter(|one| one.1 == *kind).for_each(|one| string(one.0, out)),
    }
    member("optional", out).extend(schema.optional.to_string().bytes());
    schema.name.iter().for_each(|text| string(text, member("name", out)));
    schema.version.iter().for_each(|version| member("version", out).extend(version.to_string().bytes()));
    schema.doc.iter().for_each(|text| string(text, member("doc", out)));
    if !schema.parameters.is_empty() {
        list(*b"{}", &schema.parameters, member("parameters", out), |(key, text), out| {
            string(text, name(key, out));
            Ok(())
        })?;
    }
    if let Some(default) = &schema.default {
        write::value(Some(schema), default, dialect, member("default", out))?;
    }
    field.iter().for_each(|text| string(text, member("field", out)));
    out.push(b'}');
    Ok(())
}

fn member<'a>(word: &str, out: &'a mut Vec<u8>) -> &'a mut Vec<u8> {
    out.push(b',');
    name(word, out)
}
