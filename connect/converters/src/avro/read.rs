//! From Avro's binary encoding to a value.

use super::{Node, Wire};
use crate::bad;
use bytes::Bytes;
use klamm_connect_core::{DataError, Kind, Logical, SchemaRef, Struct, Value, java};

impl Node {
    pub fn read(&self, bytes: &[u8]) -> Result<Value, DataError> {
        let mut reader = Reader { rest: bytes, budget: crate::TYPES_MAX + 16 * bytes.len() };
        match reader.value(self, &self.schema) {
            Some(value) if reader.rest.is_empty() => Ok(value),
            _ => bad("the record does not match its Avro schema"),
        }
    }
}

struct Reader<'a> {
    rest: &'a [u8],
    /// Some values take no byte, so the length of a record does not limit their number.
    budget: usize,
}

impl<'a> Reader<'a> {
    /// `schema` is that of the node as its parent has it, which may be optional or have a default.
    fn value(&mut self, node: &Node, schema: &SchemaRef) -> Option<Value> {
        self.budget = self.budget.checked_sub(1)?;
        let structure = |values| Value::Struct(Struct { schema: schema.clone(), values });
        Some(match &*node.wire {
            Wire::Null => Value::Null,
            Wire::Boolean => Value::Boolean(self.take(1)?[0] != 0),
            Wire::Int | Wire::Long => match (self.long()?, &schema.kind, schema.logical()) {
                (number, _, Some(Logical::Date)) => Value::Date(number.try_into().ok()?),
                (number, _, Some(Logical::Time)) => Value::Time(number.try_into().ok()?),
                (number, _, Some(Logical::Timestamp)) => Value::Timestamp(number),
                (number, Kind::Int8, _) => Value::Int8(number.try_into().ok()?),
                (number, Kind::Int16, _) => Value::Int16(number.try_into().ok()?),
                (number, Kind::Int32, _) => Value::Int32(number.try_into().ok()?),
                (number, ..) => Value::Int64(number),
            },
            Wire::Float => Value::Float32(f32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            Wire::Double => Value::Float64(f64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            Wire::String => Value::String(String::from_utf8_lossy(self.counted()?).into_owned()),
            Wire::Bytes => binary(self.counted()?, schema)?,
            Wire::Fixed(size) => binary(self.take(*size)?, schema)?,
            Wire::Enum(symbols) => Value::String(symbols.get(self.index()?)?.clone()),
            Wire::Array(item) => Value::Array(self.blocks(|this| this.own(item))?),
            Wire::Map(key, value) => {
                Value::Map(self.blocks(|this| Some((this.own(key)?, this.own(value)?)))?)
            }
            Wire::Record(fields) => {
                structure(fields.iter().map(|field| self.own(field)).collect::<Option<_>>()?)
            }
            Wire::Union(branches, is_struct) => {
                let index = self.index()?;
                let branch = branches.get(index)?;
                if branch.is_null() || !is_struct {
                    return self.value(branch, schema);
                }
                let at = branches[..index].iter().filter(|one| !one.is_null()).count();
                let mut values = vec![Value::Null; schema.fields().len()];
                self.budget = self.budget.checked_sub(values.len() / 4)?;
                values[at] = self.value(branch, &schema.fields().get(at)?.schema)?;
                structure(values)
            }
        })
    }

    fn own(&mut self, node: &Node) -> Option<Value> {
        self.value(node, &node.schema)
    }

    /// A negative count is followed by the size of its block.
    fn blocks<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            match count {
                0 => return Some(items),
                ..0 => _ = self.long()?,
                _ => {}
            }
            for _ in 0..count.unsigned_abs() {
                items.push(item(self)?);
            }
        }
    }

    fn long(&mut self) -> Option<i64> {
        let number = prost::encoding::decode_varint(&mut self.rest).ok()?;
        Some((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
    }

    fn index(&mut self) -> Option<usize> {
        self.long()?.try_into().ok()
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..count)
    }

    fn counted(&mut self) -> Option<&'a [u8]> {
        let count = self.index()?;
        self.take(count)
    }
}

fn binary(bytes: &[u8], schema: &SchemaRef) -> Option<Value> {
    match schema.logical() {
        Some(Logical::Decimal { scale }) => java::decimal_from_bytes(bytes, scale).ok(),
        _ => Some(Value::Bytes(Bytes::copy_from_slice(bytes))),
    }
}
