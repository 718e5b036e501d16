//! A record as JSON.

use std::fmt::{self, Write};

use num_bigint::BigInt;

use super::{Kind, Model, Scalar, Step, Type, Visitor, raw};
use crate::json::{Number, quote};
use crate::limits::{MAX_CONVERTED_BYTES, MAX_DECIMAL_DIGITS};
use crate::{BadRecord, Fault};

pub fn to_json(model: &Model, payload: &[u8]) -> Result<String, BadRecord> {
    let mut printer = Printer { model, json: String::new(), endings: Vec::new() };
    match model.read(payload, &mut printer) {
        // One decimal in a form that only Confluent writes.
        Err(error) if error.fault() == Fault::Ambiguous => {
            printer.scalar(model.get(model.root), Scalar::Bytes(payload))?
        }
        outcome => outcome?,
    }
    Ok(printer.json)
}

pub fn other_reading(model: &Model, payload: &[u8]) -> Option<String> {
    if !(model.is_raw() && model.get(model.root).is_meant_as_decimal() && raw::has_length(payload)) {
        return None;
    }
    to_json(model, &raw::pad_decimal(payload)).ok()
}

struct Printer<'a> {
    model: &'a Model,
    json: String,
    /// One for each value that has begun.
    endings: Vec<&'static str>,
}

impl Visitor for Printer<'_> {
    fn scalar(&mut self, of: &Type, value: Scalar<'_>) -> Result<(), BadRecord> {
        match value {
            Scalar::Null => self.write("null"),
            Scalar::Boolean(value) => self.write(value),
            Scalar::Int(value) => self.write(value),
            Scalar::Long(value) => self.write(value),
            Scalar::Float(value) => self.write_float(value),
            Scalar::Double(value) => self.write_float(value),
            Scalar::String(text) => self.write(quote(text)),
            Scalar::Bytes(bytes) => {
                match of.decimal().filter(|_| (1..=MAX_DECIMAL_DIGITS).contains(&bytes.len())) {
                    Some(decimal) => {
                        self.write(Number::from_scaled(BigInt::from_signed_bytes_be(bytes), decimal.scale))
                    }
                    // One character for each byte, as in Avro's JSON encoding.
                    None => self.write(quote(&bytes.iter().copied().map(char::from).collect::<String>())),
                }
            }
        }
    }

    fn begin(&mut self, of: &Type) -> Result<(), BadRecord> {
        match of.kind {
            // The branch decides whether it has braces.
            Kind::Union(_) => Ok(()),
            Kind::Array(_) => self.open("[", "]"),
            _ => self.open("{", "}"),
        }
    }

    fn enter(&mut self, of: &Type, step: Step<'_>) -> Result<(), BadRecord> {
        if let Step::Field(1.., _) | Step::Item(1..) | Step::Entry(1.., _) = step {
            self.json.push(',');
        }

        match (step, &of.kind) {
            (Step::Field(_, field), _) => self.write(format_args!("\"{}\":", field.name)),
            (Step::Entry(_, key), _) => self.write(format_args!("{}:", quote(key))),
            (Step::Branch(index), Kind::Union(branches)) => match self.model.get(branches[index]) {
                branch if branch.is_null() || self.model.is_optional(branches) => self.open("", ""),
                branch => self.open(&format!("{{{}:", quote(branch.label())), "}"),
            },
            _ => Ok(()),
        }
    }

    fn end(&mut self, _: &Type) -> Result<(), BadRecord> {
        self.json.extend(self.endings.pop());
        Ok(())
    }
}

impl Printer<'_> {
    fn open(&mut self, beginning: &str, ending: &'static str) -> Result<(), BadRecord> {
        self.endings.push(ending);
        self.write(beginning)
    }

    fn write(&mut self, value: impl fmt::Display) -> Result<(), BadRecord> {
        if self.json.len() > MAX_CONVERTED_BYTES {
            return Err(BadRecord::too_costly());
        }
        write!(self.json, "{value}").expect("a String accepts all text");
        Ok(())
    }

    fn write_float<F: Into<f64> + fmt::Debug + Copy>(&mut self, value: F) -> Result<(), BadRecord> {
        match value.into() {
            f64::INFINITY => self.write("\"Infinity\""),
            f64::NEG_INFINITY => self.write("\"-Infinity\""),
            other if other.is_nan() => self.write("\"NaN\""),
            _ => self.write(format_args!("{value:?}")),
        }
    }
}
