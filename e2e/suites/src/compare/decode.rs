//! Decodes responses to JSON, directly from the schema.

use super::encode::default_value;
use super::{records, text};
use anyhow::{Context, Result, ensure};
use klamm_schema::{Field, Message, Structure, Type};
use serde_json::{Map, Value, json};

/// Decodes a message that must fill the bytes.
pub fn decode(message: &Message, version: i16, bytes: &[u8]) -> Result<Value> {
    let mut decoder = Decoder { message, version, reader: Reader(bytes) };
    let body = decoder.structure(&message.structures[0])?;
    ensure!(decoder.reader.0.is_empty(), "{} bytes are left", decoder.reader.0.len());
    Ok(body)
}

/// The bytes that are still to be read.
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length).context("the message ends too early")?;
        self.0 = rest;
        Ok(taken)
    }

    /// Reads a signed number of up to eight bytes.
    pub fn number(&mut self, size: usize) -> Result<i64> {
        let bytes = self.take(size)?;
        let sign = if bytes[0] & 0x80 == 0 { 0 } else { -1 };
        Ok(bytes.iter().fold(sign, |number, byte| (number << 8) | i64::from(*byte)))
    }

    pub fn uvarint(&mut self) -> Result<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.take(1)?[0];
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        anyhow::bail!("a number has too many bytes")
    }
}

struct Decoder<'a> {
    message: &'a Message,
    version: i16,
    reader: Reader<'a>,
}

impl Decoder<'_> {
    fn structure(&mut self, structure: &Structure) -> Result<Value> {
        let present = structure.fields.iter().filter(|field| field.versions.contains(self.version));
        let (tagged, plain): (Vec<&Field>, Vec<&Field>) = present.partition(|field| field.tag.is_some());
        let mut body = Map::new();
        for field in plain {
            body.insert(field.name.clone(), self.field(field).with_context(|| field.name.clone())?);
        }
        if self.message.is_flexible(self.version) {
            self.tagged(&tagged, &mut body)?;
        }
        Ok(Value::Object(body))
    }

    /// Reads the tagged fields. A field with its default value is omitted, as most brokers do.
    fn tagged(&mut self, tagged: &[&Field], body: &mut Map<String, Value>) -> Result<()> {
        for _ in 0..self.reader.uvarint()? {
            let tag = self.reader.uvarint()?;
            let length = self.reader.uvarint()? as usize;
            let bytes = self.reader.take(length)?;
            let Some(field) = tagged.iter().find(|field| field.tag.map(u64::from) == Some(tag)) else {
                body.insert(format!("tag {tag}"), json!(text::from_bytes(bytes)));
                continue;
            };
            let rest = std::mem::replace(&mut self.reader, Reader(bytes));
            let value = self.field(field).with_context(|| field.name.clone())?;
            ensure!(self.reader.0.is_empty(), "{} is shorter than its length", field.name);
            self.reader = rest;
            if value != default_value(field) {
                body.insert(field.name.clone(), value);
            }
        }
        Ok(())
    }

    fn field(&mut self, field: &Field) -> Result<Value> {
        let flexible = self.message.is_flexible(self.version) && !field.inflexible;
        let nullable = field.nullable.is_some_and(|nullable| nullable.contains(self.version));
        if nullable && matches!(field.kind, Type::Structure(_)) && self.reader.number(1)? < 0 {
            return Ok(Value::Null);
        }
        self.value(&field.kind, flexible)
    }

    fn value(&mut self, kind: &Type, flexible: bool) -> Result<Value> {
        Ok(match kind {
            Type::Bool => json!(self.reader.take(1)?[0] != 0),
            Type::Number("f64") => json!(f64::from_bits(self.reader.number(8)?.cast_unsigned())),
            Type::Number("u16") => json!(self.reader.number(2)? & 0xffff),
            Type::Number("u32") => json!(self.reader.number(4)? & 0xffff_ffff),
            Type::Number(_) => json!(self.reader.number(self.message.min_size(kind, self.version))?),
            Type::Uuid => json!(text::uuid_text(self.reader.take(16)?)),
            Type::Structure(name) => {
                let message = self.message;
                self.structure(message.structure(name).context("an undefined structure")?)?
            }
            Type::String | Type::Bytes | Type::Records => {
                let Some(length) = self.length(kind, flexible)? else { return Ok(Value::Null) };
                let bytes = self.reader.take(length)?;
                match kind {
                    Type::Records => records::decode(bytes)?,
                    Type::String => json!(String::from_utf8_lossy(bytes)),
                    _ => json!(text::from_bytes(bytes)),
                }
            }
            Type::Array(element) => {
                let Some(count) = self.length(kind, flexible)? else { return Ok(Value::Null) };
                Value::Array((0..count).map(|_| self.value(element, flexible)).collect::<Result<_>>()?)
            }
        })
    }

    /// Reads a length. Returns `None` for null.
    fn length(&mut self, kind: &Type, flexible: bool) -> Result<Option<usize>> {
        let length = match (flexible, kind) {
            (true, _) => self.reader.uvarint()?.cast_signed() - 1,
            (false, Type::String) => self.reader.number(2)?,
            (false, _) => self.reader.number(4)?,
        };
        Ok(usize::try_from(length).ok())
    }
}
