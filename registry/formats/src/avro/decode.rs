//! Reads a record in Avro's binary encoding, with or without writing it as JSON.

use std::fmt::{self, Write};

use num_bigint::BigInt;

use super::{Field, Kind, Model, Primitive, Type, TypeId};
use crate::json::{Number, quote};
use crate::limits::{Budget, MAX_CONVERTED_BYTES, MAX_DECIMAL_DIGITS, MAX_RECORD_DEPTH};
use crate::{BadRecord, wire};

pub fn check(model: &Model, payload: &[u8], batch: &mut Budget) -> Result<(), BadRecord> {
    batch.lend(payload.len(), |budget| decode(model, payload, None, budget).map(drop))
}

pub fn to_json(model: &Model, payload: &[u8]) -> Result<String, BadRecord> {
    decode(model, payload, Some(String::new()), &mut Budget::for_record(payload.len()))
        .map(Option::unwrap_or_default)
}

fn decode(
    model: &Model,
    payload: &[u8],
    json: Option<String>,
    budget: &mut Budget,
) -> Result<Option<String>, BadRecord> {
    let mut decoder = Decoder { model, rest: payload, json, budget };
    if model.is_raw() {
        decoder.write_bytes(payload, model.get(model.root));
        return Ok(decoder.json);
    }
    decoder.value(model.root, 0)?;
    match decoder.rest.len() {
        0 => Ok(decoder.json),
        left => Err(BadRecord::new(format!("{left} bytes follow after the end of the record"))),
    }
}

struct Decoder<'a> {
    model: &'a Model,
    rest: &'a [u8],
    json: Option<String>,
    /// Nulls and empty records take no bytes, so the end of the payload does not end every loop.
    budget: &'a mut Budget,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, id: TypeId, depth: usize) -> Result<(), BadRecord> {
        if depth > MAX_RECORD_DEPTH {
            return Err(BadRecord::too_deep());
        }
        if !self.budget.spend(1) || self.json.as_ref().is_some_and(|json| json.len() > MAX_CONVERTED_BYTES) {
            return Err(BadRecord::too_costly());
        }
        let one = self.model.get(id);
        match &one.kind {
            Kind::Primitive(primitive) => self.primitive(*primitive, one),
            Kind::Fixed(size) => wire::take(&mut self.rest, *size).map(|bytes| self.write_bytes(bytes, one)),
            Kind::Enum { symbols, .. } => self.choose(symbols, "enum").map(|symbol| self.write_text(symbol)),
            Kind::Union(branches) => self.union(branches, depth),
            Kind::Record { fields, .. } => self.record(fields, depth),
            Kind::Array(items) => self.blocks(['[', ']'], |decoder| decoder.value(*items, depth + 1)),
            Kind::Map(values) => self.blocks(['{', '}'], |decoder| {
                decoder.primitive(Primitive::String, one)?;
                decoder.write(':');
                decoder.value(*values, depth + 1)
            }),
            Kind::Use(target) => self.value(*target, depth),
        }
    }

    fn primitive(&mut self, primitive: Primitive, one: &Type) -> Result<(), BadRecord> {
        match primitive {
            Primitive::Null => self.write("null"),
            Primitive::Boolean => match self.array()? {
                [byte @ (0 | 1)] => self.write(byte == 1),
                _ => return Err(BadRecord::new("a boolean is neither 0 nor 1")),
            },
            Primitive::Int => match i32::try_from(wire::read_zigzag(&mut self.rest)?) {
                Ok(value) => self.write(value),
                Err(_) => return Err(BadRecord::new("an int has more than 32 bits")),
            },
            Primitive::Long => wire::read_zigzag(&mut self.rest).map(|value| self.write(value))?,
            Primitive::Float => self.array().map(|bytes| self.write_float(f32::from_le_bytes(bytes)))?,
            Primitive::Double => self.array().map(|bytes| self.write_float(f64::from_le_bytes(bytes)))?,
            Primitive::Bytes => self.sized().map(|bytes| self.write_bytes(bytes, one))?,
            Primitive::String => wire::utf8(self.sized()?).map(|text| self.write_text(text))?,
        }
        Ok(())
    }

    fn record(&mut self, fields: &[Field], depth: usize) -> Result<(), BadRecord> {
        self.write('{');
        for (at, field) in fields.iter().enumerate() {
            self.write(format_args!("{}\"{}\":", if at > 0 { "," } else { "" }, field.name));
            self.value(field.of, depth + 1).map_err(|bad| bad.within(&field.name))?;
        }
        self.write('}');
        Ok(())
    }

    fn union(&mut self, branches: &[TypeId], depth: usize) -> Result<(), BadRecord> {
        let branch = *self.choose(branches, "union")?;
        let one = self.model.get(branch);
        if self.json.is_none() || one.is_null() || self.model.is_optional(branches) {
            return self.value(branch, depth);
        }
        self.write(format_args!("{{{}:", quote(one.label())));
        self.value(branch, depth).map(|()| self.write('}'))
    }

    fn blocks(
        &mut self,
        [open, close]: [char; 2],
        item: impl Fn(&mut Self) -> Result<(), BadRecord>,
    ) -> Result<(), BadRecord> {
        self.write(open);
        let mut index = 0u64;
        loop {
            let count = wire::read_zigzag(&mut self.rest)?;
            if count == 0 {
                self.write(close);
                return Ok(());
            }
            // A negative count is followed by the size of the block, by which readers skip it.
            let size = if count < 0 { Some(wire::read_zigzag(&mut self.rest)?) } else { None };
            let before = self.rest.len();
            for _ in 0..count.unsigned_abs() {
                self.write(if index > 0 { "," } else { "" });
                item(self).map_err(|bad| bad.within(index))?;
                index += 1;
            }
            if size.is_some_and(|size| size != (before - self.rest.len()) as i64) {
                return Err(BadRecord::new("a block has another size than it states"));
            }
        }
    }

    fn choose<'c, T>(&mut self, choices: &'c [T], what: &str) -> Result<&'c T, BadRecord> {
        let index = usize::try_from(wire::read_zigzag(&mut self.rest)?).ok();
        let chosen = index.and_then(|index| choices.get(index));
        chosen.ok_or_else(|| BadRecord::new(format!("the index is outside the {what}")))
    }

    fn sized(&mut self) -> Result<&'a [u8], BadRecord> {
        let length = wire::read_zigzag(&mut self.rest)?;
        wire::take(&mut self.rest, length)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], BadRecord> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(BadRecord::ends_early)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn write(&mut self, value: impl fmt::Display) {
        if let Some(json) = &mut self.json {
            write!(json, "{value}").expect("a String accepts all text");
        }
    }

    fn write_text(&mut self, text: &str) {
        if let Some(json) = &mut self.json {
            json.push_str(&quote(text));
        }
    }

    fn write_float<F: Into<f64> + fmt::Debug + Copy>(&mut self, value: F) {
        match value.into() {
            f64::INFINITY => self.write("\"Infinity\""),
            f64::NEG_INFINITY => self.write("\"-Infinity\""),
            other if other.is_nan() => self.write("\"NaN\""),
            _ => self.write(format_args!("{value:?}")),
        }
    }

    /// A decimal becomes a number. Other bytes become one character each, as in Avro's JSON encoding.
    fn write_bytes(&mut self, bytes: &[u8], one: &Type) {
        if self.json.is_none() {
            return;
        }
        match one.decimal().filter(|_| (1..=MAX_DECIMAL_DIGITS).contains(&bytes.len())) {
            Some(decimal) => {
                self.write(Number::from_scaled(BigInt::from_signed_bytes_be(bytes), decimal.scale))
            }
            None => self.write_text(&bytes.iter().copied().map(char::from).collect::<String>()),
        }
    }
}
