//! Encodes requests from JSON, directly from the schema. Klamm's own codec is under test, so it is not used here.

use super::{records, text};
use anyhow::{Context, Result, bail, ensure};
use klamm_schema::{Default, Field, Message, Structure, Type};
use serde_json::{Map, Value, json};

/// Value of a number that refers to an id which no answer has revealed.
pub const UNKNOWN_ID: i64 = 999_999;

/// Encodes a message. Omitted fields have the default of the schema.
pub fn encode(message: &Message, version: i16, body: &Value) -> Result<Vec<u8>> {
    let mut encoder = Encoder { message, version, out: Vec::new() };
    let fields = body.as_object().context("the body of a request is an object")?;
    encoder.structure(&message.structures[0], fields)?;
    Ok(encoder.out)
}

struct Encoder<'a> {
    message: &'a Message,
    version: i16,
    out: Vec<u8>,
}

impl Encoder<'_> {
    fn structure(&mut self, structure: &Structure, body: &Map<String, Value>) -> Result<()> {
        let unknown = body.keys().find(|name| !structure.fields.iter().any(|field| field.name == **name));
        ensure!(unknown.is_none(), "{} has no field {}", structure.name, unknown.map_or("", String::as_str));
        let present = structure.fields.iter().filter(|field| field.versions.contains(self.version));
        let (mut tagged, plain): (Vec<&Field>, Vec<&Field>) = present.partition(|field| field.tag.is_some());
        for field in plain {
            let default = default_value(field);
            let value = body.get(&field.name).unwrap_or(&default);
            self.field(field, value).with_context(|| field.name.clone())?;
        }
        if !self.message.is_flexible(self.version) {
            return Ok(());
        }
        tagged.retain(|field| body.contains_key(&field.name));
        tagged.sort_by_key(|field| field.tag);
        self.uvarint(tagged.len());
        for field in tagged {
            let outer = std::mem::take(&mut self.out);
            let encoded = self.field(field, &body[&field.name]).with_context(|| field.name.clone());
            let value = std::mem::replace(&mut self.out, outer);
            encoded?;
            self.uvarint(field.tag.unwrap_or_default() as usize);
            self.uvarint(value.len());
            self.out.extend(value);
        }
        Ok(())
    }

    fn field(&mut self, field: &Field, value: &Value) -> Result<()> {
        let flexible = self.message.is_flexible(self.version) && !field.inflexible;
        let is_structure = matches!(field.kind, Type::Structure(_));
        if value.is_null() {
            match &field.kind {
                Type::Structure(_) => self.out.push(0xff),
                _ if flexible => self.uvarint(0),
                Type::String => self.out.extend([0xff; 2]),
                _ => self.out.extend([0xff; 4]),
            }
            return Ok(());
        }
        if is_structure && field.nullable.is_some_and(|nullable| nullable.contains(self.version)) {
            self.out.push(1);
        }
        self.value(&field.kind, flexible, value)
    }

    fn value(&mut self, kind: &Type, flexible: bool, value: &Value) -> Result<()> {
        match (kind, value) {
            (Type::Bool, Value::Bool(value)) => self.out.push(u8::from(*value)),
            (Type::Number("f64"), Value::Number(number)) => {
                self.out.extend(number.as_f64().unwrap_or_default().to_be_bytes())
            }
            (Type::Number(_), Value::Number(number)) => {
                self.number(kind, number.as_i64().context("too large")?)
            }
            (Type::Number(_), Value::String(_)) => self.number(kind, UNKNOWN_ID),
            (Type::Uuid, Value::String(id)) => self.out.extend(text::uuid_bytes(id)),
            (Type::String, Value::String(text)) => {
                match flexible {
                    true => self.uvarint(text.len() + 1),
                    false => self.out.extend((text.len() as i16).to_be_bytes()),
                }
                self.out.extend(text.as_bytes());
            }
            (Type::Bytes, Value::String(text)) => self.bytes(&text::to_bytes(text), flexible),
            (Type::Records, batches) => self.bytes(&records::encode(batches)?, flexible),
            (Type::Structure(name), Value::Object(fields)) => {
                let message = self.message;
                self.structure(message.structure(name).context("an undefined structure")?, fields)?;
            }
            (Type::Array(element), Value::Array(elements)) => {
                self.length(elements.len(), flexible);
                elements.iter().try_for_each(|value| self.value(element, flexible, value))?;
            }
            _ => bail!("{value} is not of the type {kind:?}"),
        }
        Ok(())
    }

    fn number(&mut self, kind: &Type, number: i64) {
        let size = self.message.min_size(kind, self.version);
        self.out.extend(&number.to_be_bytes()[8 - size..]);
    }

    fn bytes(&mut self, bytes: &[u8], flexible: bool) {
        self.length(bytes.len(), flexible);
        self.out.extend(bytes);
    }

    fn length(&mut self, length: usize, flexible: bool) {
        match flexible {
            true => self.uvarint(length + 1),
            false => self.out.extend((length as i32).to_be_bytes()),
        }
    }

    fn uvarint(&mut self, value: usize) {
        records::put_uvarint(&mut self.out, value as u64);
    }
}

/// The value of an omitted field.
pub fn default_value(field: &Field) -> Value {
    match (&field.default, &field.kind) {
        (Default::Null, _) => Value::Null,
        (Default::True, _) => json!(true),
        (Default::Number(number), _) => json!(number),
        (Default::Zero, kind) => zero(kind),
    }
}

/// Zero, false or empty.
pub fn zero(kind: &Type) -> Value {
    match kind {
        Type::Bool => json!(false),
        Type::Number(_) => json!(0),
        Type::String | Type::Bytes | Type::Uuid => json!(""),
        Type::Structure(_) => json!({}),
        Type::Array(_) | Type::Records => json!([]),
    }
}
