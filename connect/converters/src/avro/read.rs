//! Builds a value from what the reader of Avro finds.

use super::{Node, Wire};
use crate::options::Options;
use bytes::Bytes;
use klamm_connect_core::{Distortion, Distortions, Kind, Logical, Schema, SchemaRef, Struct, Value, java};
use klamm_registry_formats::BadRecord;
use klamm_registry_formats::avro::{Model, Scalar, Step, Type, Visitor};

/// `root` is the node of `model`.
pub fn read(
    model: &Model,
    root: &Node,
    payload: &[u8],
    options: Options,
    found: &mut Distortions,
) -> Result<Value, BadRecord> {
    let budget = crate::TYPES_MAX + 16 * payload.len();
    let mut builder = Builder {
        next: (root, &root.schema),
        open: Vec::new(),
        values: Vec::new(),
        budget,
        payload,
        has_repaired: false,
    };
    if model.is_raw() && options.is_java() {
        // The setting says that no decimal has a length.
        builder.scalar(model.get(model.root), Scalar::Bytes(payload))?;
    } else {
        model.read(payload, &mut builder)?;
    }
    found.add_if(builder.has_repaired, Distortion::ReplacedCharacter);
    Ok(builder.values.pop().unwrap_or_default())
}

/// A node, with its schema as its parent has it, which may be optional or have a default.
type Place<'a> = (&'a Node, &'a SchemaRef);

struct Builder<'a> {
    next: Place<'a>,
    /// The values that have begun, each with the position of its first part in `values`.
    open: Vec<(Place<'a>, usize)>,
    /// A stack. The end of a value replaces its parts by the whole.
    values: Vec<Value>,
    /// Some values take no byte, so the length of a record does not limit their memory.
    budget: usize,
    payload: &'a [u8],
    has_repaired: bool,
}

impl Visitor for Builder<'_> {
    const REPAIRS_TEXT: bool = true;

    fn scalar(&mut self, _: &Type, found: Scalar<'_>) -> Result<(), BadRecord> {
        // The reader copies a string only to repair it.
        if let Scalar::String(text) = &found {
            let is_copy = !self.payload.as_ptr_range().contains(&text.as_ptr());
            self.has_repaired |= is_copy && text.contains(char::REPLACEMENT_CHARACTER);
        }

        self.push(
            scalar(found, self.next.1)
                .ok_or_else(|| BadRecord::new("it does not fit its type in Connect"))?,
        )
    }

    fn begin(&mut self, _: &Type) -> Result<(), BadRecord> {
        self.open.push((self.next, self.values.len()));
        Ok(())
    }

    fn enter(&mut self, _: &Type, step: Step<'_>) -> Result<(), BadRecord> {
        let ((outer, schema), _) = *self.open.last().expect("a step follows a beginning");
        self.next = match (&*outer.wire, step) {
            (Wire::Record(fields), Step::Field(at, _)) => (&fields[at], &fields[at].schema),
            (Wire::Array(item) | Wire::Entries(item), _) => (item, &item.schema),
            (Wire::Map(item), Step::Entry(_, key)) => {
                self.push(Value::String(key.to_owned()))?;
                (item, &item.schema)
            }
            (Wire::Union(branches, true), Step::Branch(at)) if !branches[at].is_null() => {
                let member = branches[..at].iter().filter(|one| !one.is_null()).count();
                self.budget = self.budget.saturating_sub(branches.len() / 4);
                self.values.resize(self.values.len() + member, Value::Null);
                (&branches[at], &schema.fields()[member].schema)
            }
            (Wire::Union(branches, _), Step::Branch(at)) => (&branches[at], schema),
            _ => return Err(BadRecord::new("the record has another schema")),
        };
        Ok(())
    }

    fn end(&mut self, _: &Type) -> Result<(), BadRecord> {
        let ((node, schema), start) = self.open.pop().expect("an end follows a beginning");
        let whole = match &*node.wire {
            Wire::Union(_, is_struct) if !is_struct || self.values.last().is_some_and(Value::is_null) => {
                return Ok(());
            }
            Wire::Array(_) => Value::Array(self.values.drain(start..).collect()),
            Wire::Map(_) => pairs(self.values.drain(start..)),
            Wire::Entries(_) => pairs(self.values.drain(start..).flat_map(|entry| match entry {
                Value::Struct(entry) => entry.values,
                _ => Vec::new(),
            })),
            _ => {
                self.values.resize(start + schema.fields().len(), Value::Null);
                Value::Struct(Struct { schema: schema.clone(), values: self.values.drain(start..).collect() })
            }
        };
        self.push(whole)
    }
}

impl Builder<'_> {
    fn push(&mut self, value: Value) -> Result<(), BadRecord> {
        self.budget = self.budget.checked_sub(1).ok_or_else(BadRecord::too_costly)?;
        self.values.push(value);
        Ok(())
    }
}

fn pairs(mut parts: impl Iterator<Item = Value>) -> Value {
    Value::Map(std::iter::from_fn(|| parts.next().zip(parts.next())).collect())
}

fn scalar(found: Scalar<'_>, schema: &Schema) -> Option<Value> {
    Some(match (found, &schema.kind, schema.logical()) {
        (Scalar::Null, ..) => Value::Null,
        (Scalar::Boolean(flag), ..) => Value::Boolean(flag),
        (Scalar::Int(days), _, Some(Logical::Date)) => Value::Date(days),
        (Scalar::Int(millis), _, Some(Logical::Time)) => Value::Time(millis),
        (Scalar::Int(number), Kind::Int8, _) => Value::Int8(number.try_into().ok()?),
        (Scalar::Int(number), Kind::Int16, _) => Value::Int16(number.try_into().ok()?),
        (Scalar::Int(number), ..) => Value::Int32(number),
        (Scalar::Long(millis), _, Some(Logical::Timestamp)) => Value::Timestamp(millis),
        (Scalar::Long(number), ..) => Value::Int64(number),
        (Scalar::Float(number), ..) => Value::Float32(number),
        (Scalar::Double(number), ..) => Value::Float64(number),
        (Scalar::String(text), ..) => Value::String(text.to_owned()),
        (Scalar::Bytes(bytes), _, Some(Logical::Decimal { scale })) => {
            java::decimal_from_bytes(bytes, scale).ok()?
        }
        (Scalar::Bytes(bytes), ..) => Value::Bytes(Bytes::copy_from_slice(bytes)),
    })
}
