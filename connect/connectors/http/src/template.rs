//! A text with `${topic}`, `${key}`, and fields of the value such as `${order.id}`.

use klamm_connect_core::{
    DataError, Record, Value, java,
    logical::{Unit, iso},
};
use klamm_registry_formats::json::{Json, parse_record};
use std::borrow::Cow;

/// Servers refuse long URLs and headers, often without an answer.
const TEXT_BYTES_MAX: usize = 2048;

#[derive(Clone, PartialEq, Eq)]
pub enum Piece {
    Text(String),
    Topic,
    Key,
    /// Names with dots between them.
    Field(String),
}

#[derive(Clone, Default)]
pub struct Template(pub Vec<Piece>);

impl Template {
    /// An error does not repeat the text, which can be a secret.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let mut parts = text.split("${");
        let mut pieces = Vec::from_iter(parts.next().map(|first| Piece::Text(first.to_owned())));

        for part in parts {
            let (name, rest) = part.split_once('}').ok_or("has a ${ without its }")?;
            pieces.push(match name {
                "topic" => Piece::Topic,
                "key" => Piece::Key,
                _ if name.contains(':') => {
                    return Err("refers to a config provider that the worker does not have");
                }
                _ if name.split('.').any(str::is_empty) => return Err("has a placeholder without a name"),
                _ => Piece::Field(name.to_owned()),
            });
            pieces.push(Piece::Text(rest.to_owned()));
        }
        Ok(Self(pieces))
    }

    pub fn is_constant(&self) -> bool {
        self.0.iter().all(|piece| matches!(piece, Piece::Text(_)))
    }

    pub fn has_key(&self) -> bool {
        self.0.contains(&Piece::Key)
    }

    pub fn has_fields(&self) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Field(_)))
    }

    pub fn fill(&self, record: &Record) -> Result<String, DataError> {
        self.fill_with(record, |text, out| {
            out.push_str(text);
            Ok(())
        })
    }

    /// `insert` appends a text of the record. Its error continues "the key …".
    pub fn fill_with(
        &self,
        record: &Record,
        insert: impl Fn(&str, &mut String) -> Result<(), &'static str>,
    ) -> Result<String, DataError> {
        let mut out = String::new();
        for piece in &self.0 {
            let (name, text) = match piece {
                Piece::Text(text) => {
                    out.push_str(text);
                    continue;
                }
                Piece::Topic => ("topic", Some(Cow::Borrowed(&*record.topic))),
                Piece::Key => ("key", text_of(&record.key.value)),
                Piece::Field(path) => (path.as_str(), field(&record.value.value, path)),
            };

            let inserted = match text {
                None => Err("is missing, null or no simple value"),
                Some(text) if text.len() > TEXT_BYTES_MAX => Err("has more than 2048 bytes"),
                Some(text) => insert(&text, &mut out),
            };
            inserted.map_err(|reason| DataError(format!("the record's text for ${{{name}}} {reason}")))?;
        }
        Ok(out)
    }
}

fn text_of(value: &Value) -> Option<Cow<'_, str>> {
    let nanos = |millis: i64| i128::from(millis) * Unit::Millis.nanos();

    Some(match value {
        Value::Null => return None,
        Value::String(text) => text.into(),
        Value::Bytes(bytes) => str::from_utf8(bytes).ok()?.into(),
        Value::Date(days) => iso::format_date((*days).into()).into(),
        Value::Time(millis) => iso::format_time(nanos((*millis).into())).into(),
        Value::Timestamp(millis) => format!("{}Z", iso::format_timestamp(nanos(*millis), 'T')).into(),
        // Java's text has an exponent for large and small numbers.
        Value::Float32(number) => number.to_string().into(),
        Value::Float64(number) => number.to_string().into(),
        Value::Decimal(number) if number.fractional_digit_count().unsigned_abs() <= TEXT_BYTES_MAX as u64 => {
            number.to_plain_string().into()
        }
        _ => java::text(value).into(),
    })
}

/// A value that is a string or bytes has fields if it is JSON.
fn field<'a>(value: &'a Value, path: &str) -> Option<Cow<'a, str>> {
    if !matches!(value, Value::String(_) | Value::Bytes(_)) {
        let found = path.split('.').try_fold(value, Value::field)?;
        return text_of(found)
            .filter(|_| !matches!(found, Value::Struct(_) | Value::Map(_) | Value::Array(_)));
    }

    let json = parse_record(&text_of(value)?).ok()?;
    match path.split('.').try_fold(&json, Json::get)? {
        Json::String(text) | Json::Number(text) => Some(text.clone().into()),
        Json::Bool(flag) => Some(flag.to_string().into()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}
