//! From a value to Avro's binary encoding. Fields are matched by name, so the value may have another schema.

use super::{Node, UNION, Wire};
use crate::{bad, field_of, in_field, real_number, whole_number};
use klamm_connect_core::{DataError, Logical, Value, java};

fn long(number: i64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint((number << 1 ^ number >> 63).cast_unsigned(), out);
}

fn counted(bytes: &[u8], out: &mut Vec<u8>) {
    long(bytes.len() as i64, out);
    out.extend(bytes);
}

fn block<T>(
    items: &[T],
    out: &mut Vec<u8>,
    item: impl Fn(&T, &mut Vec<u8>) -> Result<(), DataError>,
) -> Result<(), DataError> {
    long(items.len() as i64, out);
    items.iter().try_for_each(|one| item(one, out))?;
    out.extend((!items.is_empty()).then_some(0));
    Ok(())
}

fn mismatch<T>(value: &Value) -> Result<T, DataError> {
    bad(if value.is_null() { "it is required, but null or absent" } else { "it does not fit its Avro type" })
}

impl Node {
    /// With `defaults`, the default of an optional field replaces null.
    pub fn write(&self, value: &Value, defaults: bool, out: &mut Vec<u8>) -> Result<(), DataError> {
        let value =
            if defaults || !self.schema.optional { java::or_default(&self.schema, value) } else { value };
        let whole = || whole_number(value).map_or_else(|| mismatch(value), Ok);
        let real = || real_number(value).map_or_else(|| mismatch(value), Ok);
        match (&*self.wire, value) {
            (Wire::Null, Value::Null) => {}
            (Wire::Boolean, Value::Boolean(flag)) => out.push((*flag).into()),
            (Wire::Int, _) => long(i32::try_from(whole()?).or_else(|_| mismatch(value))?.into(), out),
            (Wire::Long, _) => long(whole()?, out),
            (Wire::Float, _) => out.extend((real()? as f32).to_le_bytes()),
            (Wire::Double, _) => out.extend(real()?.to_le_bytes()),
            (Wire::String, Value::String(text)) => counted(text.as_bytes(), out),
            (Wire::Bytes, Value::Bytes(bytes)) => counted(bytes, out),
            (Wire::Fixed(size), Value::Bytes(bytes)) if bytes.len() == *size => out.extend(bytes),
            (Wire::Bytes | Wire::Fixed(_), Value::Decimal(number)) => {
                let Some(Logical::Decimal { scale }) = self.schema.logical() else { return mismatch(value) };
                let bytes = java::decimal_bytes(number, scale)?;
                match *self.wire {
                    Wire::Fixed(size) if size < bytes.len() || size > 1024 => return mismatch(value),
                    Wire::Fixed(size) => {
                        out.extend(std::iter::repeat_n(
                            if bytes[0] < 0x80 { 0 } else { 0xff },
                            size - bytes.len(),
                        ));
                        out.extend(bytes);
                    }
                    _ => counted(&bytes, out),
                }
            }
            (Wire::Enum(symbols), Value::String(text)) => {
                long(
                    symbols.iter().position(|one| one == text).map_or_else(|| mismatch(value), Ok)? as i64,
                    out,
                );
            }
            (Wire::Array(node), Value::Array(items)) => {
                block(items, out, |item, out| node.write(item, defaults, out))?
            }
            (Wire::Map(keys, values), Value::Map(entries)) => block(entries, out, |(key, item), out| {
                keys.write(key, defaults, out).and_then(|()| values.write(item, defaults, out))
            })?,
            (Wire::Record(nodes), Value::Struct(_) | Value::Map(_)) => {
                for (at, (node, field)) in nodes.iter().zip(self.schema.fields()).enumerate() {
                    let item = field_of(value, at, &field.name)
                        .unwrap_or_else(|| java::or_default(&node.schema, &Value::Null));
                    node.write(item, defaults, out).map_err(in_field(&field.name))?;
                }
            }
            (Wire::Union(branches, _), _) => return self.write_union(branches, value, defaults, out),
            _ => return mismatch(value),
        }
        Ok(())
    }

    /// Takes the branch that the struct of a union names, or else the first that fits.
    fn write_union(
        &self,
        branches: &[Node],
        value: &Value,
        defaults: bool,
        out: &mut Vec<u8>,
    ) -> Result<(), DataError> {
        let (value, named) = match value {
            Value::Struct(members) if members.schema.name.as_deref() == Some(UNION) => {
                let set = members.iter().find(|(_, value)| !value.is_null());
                set.map_or((&Value::Null, None), |(field, value)| (value, self.schema.position(&field.name)))
            }
            _ => (value, None),
        };
        let fitting = (0..).zip(branches).filter(|(_, branch)| branch.is_null() == value.is_null());
        let (start, mut failure) = (out.len(), None);
        for (index, branch) in fitting.skip(named.unwrap_or(0)) {
            long(index, out);
            match branch.write(value, defaults, out) {
                Ok(()) => return Ok(()),
                Err(error) => failure = Some(error),
            }
            out.truncate(start);
        }
        failure.map_or_else(|| mismatch(value), Err)
    }
}
