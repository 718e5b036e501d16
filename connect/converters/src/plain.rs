//! The converters of strings, bytes and numbers, and SimpleHeaderConverter.

use crate::{bad, classes::Local};
use bytes::Bytes;
use klamm_connect_core::{
    Data, DataError, Distortion, Distortions, Key, Kind, Problem, Schema, SchemaRef, Settings, Type, Value,
    java, literal,
};
use std::borrow::Cow;

const ENCODING: Key = Key::new(
    "converter.encoding",
    Type::Choice(&["UTF-8", "UTF8", "ISO-8859-1", "latin1"]),
    "UTF-8",
    "The character set of the records.",
);
pub const KEYS: &[Key] = &[ENCODING];

/// Java has many more character sets. The settings of its serializers take precedence over that of the converter.
pub fn java_only(settings: &Settings) -> Vec<Problem> {
    let mut names: Vec<_> = settings.check(KEYS).into_iter().map(|problem| problem.key).collect();
    for name in [
        "key.serializer.encoding",
        "key.deserializer.encoding",
        "value.serializer.encoding",
        "value.deserializer.encoding",
    ] {
        let key = Key { name, ..ENCODING };
        let is_same =
            settings.check(&[key]).is_empty() && is_latin(settings, &key) == is_latin(settings, &ENCODING);
        names.extend((settings.given(&key).is_some() && !is_same).then(|| name.to_owned()));
    }
    names.into_iter().map(Problem::needs_java).collect()
}

fn is_latin(settings: &Settings, encoding: &Key) -> bool {
    !settings.choice(encoding).starts_with("UTF")
}

pub struct Plain {
    schema: SchemaRef,
    is_latin: bool,
}

impl Plain {
    pub fn new(kind: Kind, settings: &Settings) -> Self {
        let is_latin = is_latin(settings, &ENCODING);
        Self { schema: Schema::of(kind).optional(true).shared(), is_latin }
    }
}

impl Local for Plain {
    fn encode(&mut self, data: &Data, found: &mut Distortions) -> Result<Option<Bytes>, DataError> {
        Ok(Some(Bytes::from(match (&self.schema.kind, &data.value) {
            (_, Value::Null) => return Ok(None),
            (Kind::Bytes, Value::Bytes(bytes)) => return Ok(Some(bytes.clone())),
            (Kind::String, value) if self.is_latin => {
                let text = java::text(value);
                found.add_if(
                    text.chars().any(|letter| u8::try_from(letter).is_err()),
                    Distortion::ReplacedCharacter,
                );
                text.chars().map(|letter| u8::try_from(letter).unwrap_or(b'?')).collect()
            }
            (Kind::String, value) => java::text(value).into_bytes(),
            (Kind::Boolean, Value::Boolean(flag)) => vec![u8::from(*flag)],
            (Kind::Int16, Value::Int16(number)) => number.to_be_bytes().into(),
            (Kind::Int32, Value::Int32(number)) => number.to_be_bytes().into(),
            (Kind::Int64, Value::Int64(number)) => number.to_be_bytes().into(),
            (Kind::Float32, Value::Float32(number)) => number.to_be_bytes().into(),
            (Kind::Float64, Value::Float64(number)) => number.to_be_bytes().into(),
            (kind, _) => {
                return bad(format!("the converter takes only {kind:?}; JsonConverter takes all types"));
            }
        })))
    }

    fn decode(&mut self, bytes: Option<&Bytes>, found: &mut Distortions) -> Result<Data, DataError> {
        let Some(bytes) = bytes else { return Ok(Data::new(&self.schema, Value::Null)) };
        let value = match (&self.schema.kind, &bytes[..]) {
            (Kind::Bytes, _) => Value::Bytes(bytes.clone()),
            (Kind::String, _) if self.is_latin => {
                Value::String(bytes.iter().copied().map(char::from).collect())
            }
            (Kind::String, _) => {
                let text = String::from_utf8_lossy(bytes);
                found.add_if(matches!(text, Cow::Owned(_)), Distortion::ReplacedCharacter);
                Value::String(text.into_owned())
            }
            (Kind::Boolean, &[flag @ 0..=1]) => Value::Boolean(flag == 1),
            (Kind::Int16, all) => Value::Int16(i16::from_be_bytes(exactly(all)?)),
            (Kind::Int32, all) => Value::Int32(i32::from_be_bytes(exactly(all)?)),
            (Kind::Int64, all) => Value::Int64(i64::from_be_bytes(exactly(all)?)),
            (Kind::Float32, all) => Value::Float32(f32::from_be_bytes(exactly(all)?)),
            (Kind::Float64, all) => Value::Float64(f64::from_be_bytes(exactly(all)?)),
            _ => return bad("a boolean is one byte, 0 or 1"),
        };
        Ok(Data::new(&self.schema, value))
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], DataError> {
    bytes.try_into().or_else(|_| bad(format!("the number has {} bytes instead of {N}", bytes.len())))
}

pub struct Guessing;

impl Local for Guessing {
    fn encode(&mut self, data: &Data, _: &mut Distortions) -> Result<Option<Bytes>, DataError> {
        Ok((!data.value.is_null()).then(|| literal::print(&data.value).into()))
    }

    fn decode(&mut self, bytes: Option<&Bytes>, _: &mut Distortions) -> Result<Data, DataError> {
        Ok(bytes.map(|bytes| literal::parse(&String::from_utf8_lossy(bytes))).unwrap_or_default())
    }
}
