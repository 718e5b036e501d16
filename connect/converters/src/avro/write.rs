//! From a value to Avro's binary encoding. Fields are matched by name, so the value may have another schema.

use super::{Node, UNION, Wire};
use crate::{bad, fit, in_field, options::Options};
use klamm_connect_core::{
    DataError, Logical, Value, java,
    logical::{Meaning, Unit},
};
use klamm_registry_formats::avro::{pad_decimal, write_long};

fn long(number: i64, out: &mut Vec<u8>) {
    write_long(out, number);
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
    /// Writes a whole key or value. If that is `bytes`, it has no length.
    pub fn write_record(&self, value: &Value, options: Options, out: &mut Vec<u8>) -> Result<(), DataError> {
        match (&*self.wire, self.schema.logical(), value) {
            (Wire::Bytes, None, Value::Bytes(bytes)) => out.extend(bytes),
            (Wire::Bytes, Some(Logical::Decimal { scale }), Value::Decimal(number)) => {
                let bytes = java::decimal_bytes(number, scale)?;
                out.extend(if options.is_java() { bytes } else { pad_decimal(&bytes) });
            }
            _ => self.write(value, options, out)?,
        }
        Ok(())
    }

    pub fn write(&self, value: &Value, options: Options, out: &mut Vec<u8>) -> Result<(), DataError> {
        // Only the value's own schema says that null means the default; the registered one may be another.
        let takes_default = value.is_null() && !self.schema.optional;
        let value = self.default.as_ref().filter(|_| takes_default).unwrap_or(value);
        let whole = || fit::whole_number(value).map_or_else(|| mismatch(value), Ok);
        match (&*self.wire, value) {
            (Wire::Null, Value::Null) => {}
            (Wire::Boolean, Value::Boolean(flag)) => out.push((*flag).into()),
            (Wire::Int, _) => long(i32::try_from(whole()?).or_else(|_| mismatch(value))?.into(), out),
            (Wire::Long, Value::Time(_) | Value::Timestamp(_)) if !options.is_java() => {
                long(self.unit().count(i128::from(whole()?) * Unit::Millis.nanos())?, out);
            }
            (Wire::Long, _) => long(whole()?, out),
            (Wire::Float, _) => {
                out.extend(fit::float(value).map_or_else(|| mismatch(value), Ok)?.to_le_bytes())
            }
            (Wire::Double, _) => {
                out.extend(fit::double(value).map_or_else(|| mismatch(value), Ok)?.to_le_bytes())
            }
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
                block(items, out, |item, out| node.write(item, options, out))?
            }
            (Wire::Map(values), Value::Map(entries)) => block(entries, out, |(key, item), out| {
                let Value::String(key) = key else { return mismatch(key) };
                counted(key.as_bytes(), out);
                values.write(item, options, out)
            })?,
            (Wire::Entries(entry), Value::Map(entries)) => block(entries, out, |(key, item), out| {
                let Wire::Record(pair) = &*entry.wire else { return mismatch(value) };
                pair.iter().zip([key, item]).try_for_each(|(node, part)| node.write(part, options, out))
            })?,
            (Wire::Record(nodes), Value::Struct(_) | Value::Map(_)) => {
                fit::all_members(value, |name| self.schema.position(name).is_some())?;
                for (at, (node, field)) in nodes.iter().zip(self.schema.fields()).enumerate() {
                    let item = fit::field(value, at, &field.name, options.style.defaults);
                    let item = item.or(node.default.as_ref()).unwrap_or(&Value::Null);
                    node.write(item, options, out).map_err(in_field(&field.name))?;
                }
            }
            (Wire::Union(branches, _), _) => return self.write_union(branches, value, options, out),
            _ => return mismatch(value),
        }
        Ok(())
    }

    /// Connect's times are milliseconds, but a registered schema can have a finer unit.
    fn unit(&self) -> Unit {
        match self.schema.hint {
            Some(Meaning::Time(unit) | Meaning::Instant(unit) | Meaning::LocalTimestamp(unit)) => unit,
            _ => Unit::Millis,
        }
    }

    /// Finds a branch. With `enhanced.avro.schema.support`, only one of the two names may have its namespace.
    fn member(&self, name: &str) -> Option<usize> {
        let mut members = self.schema.fields().iter();
        self.schema
            .position(name)
            .or_else(|| members.position(|one| one.name.rsplit('.').next() == name.rsplit('.').next()))
    }

    /// Takes the branch that the struct of a union names, or else the first that fits.
    fn write_union(
        &self,
        branches: &[Node],
        value: &Value,
        options: Options,
        out: &mut Vec<u8>,
    ) -> Result<(), DataError> {
        let (value, named) = match value {
            Value::Struct(members) if members.schema.name.as_deref() == Some(UNION) => {
                let set = members.iter().find(|(_, value)| !value.is_null());
                set.map_or((&Value::Null, None), |(field, value)| (value, self.member(&field.name)))
            }
            _ => (value, None),
        };
        let fitting = (0..).zip(branches).filter(|(_, branch)| branch.is_null() == value.is_null());
        let (start, mut failure) = (out.len(), None);
        for (index, branch) in fitting.skip(named.unwrap_or(0)) {
            long(index, out);
            match branch.write(value, options, out) {
                Ok(()) => return Ok(()),
                Err(error) => failure = Some(error),
            }
            out.truncate(start);
        }
        failure.map_or_else(|| mismatch(value), Err)
    }
}
