//! The reader of Avro's binary encoding. It checks a record, and passes its values to a visitor.

use std::borrow::Cow;

use super::{Field, Kind, Model, Primitive, Type, TypeId, raw};
use crate::limits::{Budget, MAX_RECORD_DEPTH};
use crate::{BadRecord, wire};

/// A value as it is stored. [`Type::logical`] says what it means.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Scalar<'a> {
    Null,
    Boolean(bool),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    /// Also a value of a fixed type.
    Bytes(&'a [u8]),
    /// Also the symbol of an enum.
    String(&'a str),
}

/// The way from a record, an array, a map or a union to one of its values. The number is its position.
#[derive(Debug, Clone, Copy)]
pub enum Step<'a> {
    Field(usize, &'a Field),
    Item(usize),
    Entry(usize, &'a str),
    Branch(usize),
}

/// Gets the values of a record in their order. A record, an array, a map and a union are each one `begin`, an `enter`
/// before each of their values, and one `end`.
///
/// The reader adds the field to each error. An error can follow any call, also the last.
pub trait Visitor {
    /// Bytes of a string that are not UTF-8 become U+FFFD, as in Java. Otherwise they make the record bad.
    const REPAIRS_TEXT: bool = false;

    fn scalar(&mut self, of: &Type, value: Scalar<'_>) -> Result<(), BadRecord>;
    fn begin(&mut self, of: &Type) -> Result<(), BadRecord>;
    fn enter(&mut self, of: &Type, step: Step<'_>) -> Result<(), BadRecord>;
    fn end(&mut self, of: &Type) -> Result<(), BadRecord>;
}

struct Ignore;

impl Visitor for Ignore {
    fn scalar(&mut self, _: &Type, _: Scalar<'_>) -> Result<(), BadRecord> {
        Ok(())
    }

    fn begin(&mut self, _: &Type) -> Result<(), BadRecord> {
        Ok(())
    }

    fn enter(&mut self, _: &Type, _: Step<'_>) -> Result<(), BadRecord> {
        Ok(())
    }

    fn end(&mut self, _: &Type) -> Result<(), BadRecord> {
        Ok(())
    }
}

pub fn check(model: &Model, payload: &[u8], batch: &mut Budget) -> Result<(), BadRecord> {
    if model.is_raw() && !payload.is_empty() {
        return Ok(());
    }
    batch
        .lend(payload.len(), |budget| Decoder { model, rest: payload, visitor: &mut Ignore, budget }.record())
}

impl Model {
    /// `payload` follows the schema id.
    pub fn read(&self, payload: &[u8], visitor: &mut impl Visitor) -> Result<(), BadRecord> {
        Decoder { model: self, rest: payload, visitor, budget: &mut Budget::for_record(payload.len()) }
            .record()
    }
}

struct Decoder<'a, V> {
    model: &'a Model,
    rest: &'a [u8],
    visitor: &'a mut V,
    /// Nulls and empty records take no bytes, so the end of the payload does not end every loop.
    budget: &'a mut Budget,
}

impl<'a, V: Visitor> Decoder<'a, V> {
    fn record(mut self) -> Result<(), BadRecord> {
        if self.model.is_raw() {
            let root = self.model.get(self.model.root);
            let bytes = if root.is_meant_as_decimal() { raw::read_decimal(self.rest)? } else { self.rest };
            return self.visitor.scalar(root, Scalar::Bytes(bytes));
        }

        self.value(self.model.root, 0)?;
        match self.rest.len() {
            0 => Ok(()),
            left => Err(BadRecord::new(format!("{left} bytes follow after the end of the record"))),
        }
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<(), BadRecord> {
        if depth > MAX_RECORD_DEPTH {
            return Err(BadRecord::too_deep());
        }
        if !self.budget.spend(1) {
            return Err(BadRecord::too_costly());
        }

        let one = self.model.get(id);
        let text;
        let scalar = match &one.kind {
            Kind::Primitive(Primitive::Null) => Scalar::Null,
            Kind::Primitive(Primitive::Boolean) => match self.array()? {
                [byte @ (0 | 1)] => Scalar::Boolean(byte == 1),
                _ => return Err(BadRecord::new("a boolean is neither 0 nor 1")),
            },
            Kind::Primitive(Primitive::Int) => match wire::read_zigzag(&mut self.rest)?.try_into() {
                Ok(value) => Scalar::Int(value),
                Err(_) => return Err(BadRecord::new("an int has more than 32 bits")),
            },
            Kind::Primitive(Primitive::Long) => Scalar::Long(wire::read_zigzag(&mut self.rest)?),
            Kind::Primitive(Primitive::Float) => Scalar::Float(f32::from_le_bytes(self.array()?)),
            Kind::Primitive(Primitive::Double) => Scalar::Double(f64::from_le_bytes(self.array()?)),
            Kind::Primitive(Primitive::Bytes) => Scalar::Bytes(self.sized()?),
            Kind::Primitive(Primitive::String) => {
                text = self.text()?;
                Scalar::String(&text)
            }
            Kind::Fixed(size) => Scalar::Bytes(wire::take(&mut self.rest, *size)?),
            Kind::Enum { symbols, .. } => Scalar::String(&symbols[self.index(symbols.len(), "enum")?]),
            _ => return self.container(one, depth),
        };
        self.visitor.scalar(one, scalar)
    }

    fn container(&mut self, one: &Type, depth: usize) -> Result<(), BadRecord> {
        self.visitor.begin(one)?;
        match &one.kind {
            Kind::Union(branches) => {
                let index = self.index(branches.len(), "union")?;
                self.inner(one, Step::Branch(index), branches[index], depth)?;
            }
            Kind::Record { fields, .. } => {
                for (at, field) in fields.iter().enumerate() {
                    self.inner(one, Step::Field(at, field), field.of, depth + 1)
                        .map_err(|bad| bad.within(&field.name))?;
                }
            }
            Kind::Array(items) => {
                self.blocks(|this, at| this.inner(one, Step::Item(at), *items, depth + 1))?
            }
            Kind::Map(values) => self.blocks(|this, at| {
                let key = this.text()?;
                this.inner(one, Step::Entry(at, &key), *values, depth + 1)
            })?,
            _ => {}
        }
        self.visitor.end(one)
    }

    fn inner(&mut self, outer: &Type, step: Step<'_>, id: TypeId, depth: usize) -> Result<(), BadRecord> {
        self.visitor.enter(outer, step)?;
        self.value(id, depth)
    }

    fn blocks(&mut self, item: impl Fn(&mut Self, usize) -> Result<(), BadRecord>) -> Result<(), BadRecord> {
        let mut index = 0;
        loop {
            let count = wire::read_zigzag(&mut self.rest)?;
            if count == 0 {
                return Ok(());
            }
            // A negative count is followed by the size of the block, by which readers skip it.
            let size = if count < 0 { Some(wire::read_zigzag(&mut self.rest)?) } else { None };
            let before = self.rest.len();
            for _ in 0..count.unsigned_abs() {
                item(self, index).map_err(|bad| bad.within(index))?;
                index += 1;
            }
            if size.is_some_and(|size| size != (before - self.rest.len()) as i64) {
                return Err(BadRecord::new("a block has another size than it states"));
            }
        }
    }

    fn index(&mut self, count: usize, what: &str) -> Result<usize, BadRecord> {
        let index = usize::try_from(wire::read_zigzag(&mut self.rest)?).ok().filter(|index| *index < count);
        index.ok_or_else(|| BadRecord::new(format!("the index is outside the {what}")))
    }

    fn text(&mut self) -> Result<Cow<'a, str>, BadRecord> {
        let bytes = self.sized()?;
        if V::REPAIRS_TEXT {
            Ok(String::from_utf8_lossy(bytes))
        } else {
            wire::utf8(bytes).map(Cow::Borrowed)
        }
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
}
