//! From a value to JSON, with the escapes and the numbers of Jackson.

use super::Dialect;
use crate::{bad, in_field};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_core::{Data, DataError, Defaults, Kind, Logical, Schema, Settings, Value, java};
use klamm_registry_formats::json::quote;
use std::io::Write;

#[derive(Clone, Copy, Debug, Default)]
pub struct Style {
    /// Otherwise a decimal is its unscaled value in base64.
    pub numeric_decimals: bool,
    pub defaults: Defaults,
}

impl Style {
    pub(crate) fn of(settings: &Settings, is_key: bool) -> Self {
        Self {
            numeric_decimals: settings.choice(&super::DECIMALS) == "NUMERIC",
            defaults: Defaults::of(settings, is_key),
        }
    }
}

/// Appends the value without its schema.
pub fn write(data: &Data, style: Style, out: &mut Vec<u8>) -> Result<(), DataError> {
    value(data.schema.as_deref(), &data.value, Dialect::kafka(style), out)
}

pub(crate) fn value(
    schema: Option<&Schema>,
    one: &Value,
    dialect: Dialect,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let one = schema.map_or(one, |schema| dialect.style.defaults.apply(schema, one));
    match (one, schema.map(|schema| &schema.kind)) {
        (Value::Null, _) if schema.is_some_and(|schema| !schema.optional) => {
            return bad("it is required, but null");
        }
        (Value::String(text), _) => string(text, out),
        (Value::Bytes(bytes), _) => string(&BASE64_STANDARD.encode(bytes), out),
        (Value::Float32(number), _) if !number.is_finite() => string(&java::float(number), out),
        (Value::Float64(number), _) if !number.is_finite() => string(&java::float(number), out),
        (Value::Null, _) => out.extend(b"null"),
        (Value::Int32(number) | Value::Date(number) | Value::Time(number), _) => {
            integer((*number).into(), out)
        }
        (Value::Int64(number) | Value::Timestamp(number), _) => integer(*number, out),
        (Value::Decimal(number), _) => match schema.and_then(Schema::logical) {
            Some(Logical::Decimal { scale }) if !dialect.style.numeric_decimals => {
                string(&BASE64_STANDARD.encode(java::decimal_bytes(number, scale)?), out);
            }
            _ => out.extend(java::decimal(number).bytes()),
        },
        (Value::Array(items), kind) => {
            let schema = if let Some(Kind::Array(item)) = kind { Some(&**item) } else { None };
            list(*b"[]", items, out, |item, out| value(schema, item, dialect, out))?;
        }
        (Value::Map(entries), kind) => {
            let (keys, values) =
                if let Some(Kind::Map(keys, values)) = kind { Some((&**keys, &**values)) } else { None }
                    .unzip();
            let has_names = || entries.iter().all(|entry| matches!(entry.0, Value::String(_)));
            if keys.map_or_else(has_names, |keys| dialect.has_names(keys)) {
                list(*b"{}", entries, out, |(key, item), out| {
                    value(values, item, dialect, name(&java::text(key), out))
                })?;
            } else {
                list(*b"[]", entries, out, |(key, item), out| {
                    let brackets = if dialect.is_confluent { *b"{}" } else { *b"[]" };
                    list(
                        brackets,
                        [("key", keys, key), ("value", values, item)],
                        out,
                        |(word, schema, one), out| {
                            value(
                                schema,
                                one,
                                dialect,
                                if dialect.is_confluent { name(word, out) } else { out },
                            )
                        },
                    )
                })?;
            }
        }
        (Value::Struct(fields), _) => list(*b"{}", fields.iter(), out, |(field, item), out| {
            value(Some(&field.schema), item, dialect, name(&field.name, out)).map_err(in_field(&field.name))
        })?,
        _ => out.extend(java::text(one).bytes()),
    }
    Ok(())
}

fn integer(number: i64, out: &mut Vec<u8>) {
    write!(out, "{number}").expect("a vector takes all bytes");
}

/// Returns a default for the text of a schema.
pub(crate) fn text(schema: &Schema, default: &Value, dialect: Dialect) -> Result<String, DataError> {
    let mut out = Vec::new();
    value(Some(schema), default, dialect, &mut out)?;
    Ok(String::from_utf8_lossy(&out).into_owned())
}

/// Joins members whose values are JSON already.
pub(crate) fn object(members: impl IntoIterator<Item = (impl AsRef<str>, String)>) -> String {
    let members: Vec<_> =
        members.into_iter().map(|(name, text)| format!("{}:{text}", quote(name.as_ref()))).collect();
    format!("{{{}}}", members.join(","))
}

pub(crate) fn list<T>(
    [open, close]: [u8; 2],
    items: impl IntoIterator<Item = T>,
    out: &mut Vec<u8>,
    mut item: impl FnMut(T, &mut Vec<u8>) -> Result<(), DataError>,
) -> Result<(), DataError> {
    out.push(open);
    for (at, one) in items.into_iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        item(one, out)?;
    }
    out.push(close);
    Ok(())
}

/// Begins a member of an object.
pub(crate) fn name<'a>(name: &str, out: &'a mut Vec<u8>) -> &'a mut Vec<u8> {
    string(name, out);
    out.push(b':');
    out
}

pub(crate) fn string(mut text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    // A first byte from 0xf0 on begins a character that has two units in UTF-16.
    while let Some(at) = text.bytes().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\' | 0xf0..)) {
        out.extend(&text.as_bytes()[..at]);
        let mut letters = text[at..].chars();
        let letter = letters.next().unwrap_or_default();
        match "\"\\\u{8}\t\n\u{c}\r".find(letter) {
            Some(known) => out.extend([b'\\', b"\"\\btnfr"[known]]),
            None => letter
                .encode_utf16(&mut [0; 2])
                .iter()
                .for_each(|unit| out.extend(format!("\\u{unit:04X}").bytes())),
        }
        text = letters.as_str();
    }
    out.extend(text.as_bytes());
    out.push(b'"');
}
