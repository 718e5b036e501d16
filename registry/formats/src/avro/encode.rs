//! From JSON to Avro's binary encoding. The value of a union may be plain, or wrapped in the name of its branch.

use super::print::describe;
use super::{Decimal, Field, Kind, Model, Primitive, Type, TypeId};
use crate::error::shorten;
use crate::json::{self, Json, Number, Object, exact_float};
use crate::limits::{Budget, MAX_CONVERTED_BYTES, MAX_DECIMAL_DIGITS, MAX_RECORD_DEPTH};
use crate::schema::Order;
use crate::{BadRecord, wire};

pub fn from_json(model: &Model, text: &str) -> Result<Vec<u8>, BadRecord> {
    let budget = &mut Budget::for_record(text.len() + model.types.len());
    let mut encoder = Encoder { model, out: Vec::new(), budget, is_default: false };
    encoder.value(model.root, &json::parse_record(text)?, 0)?;
    if model.is_raw() {
        let mut without_length = encoder.out.as_slice();
        wire::read_zigzag(&mut without_length)?;
        let is_decimal = model.get(model.root).is_meant_as_decimal();
        return Ok(if is_decimal { super::pad_decimal(without_length) } else { without_length.to_vec() });
    }
    Ok(encoder.out)
}

pub(super) fn is_valid_default(model: &Model, of: TypeId, default: &Json, budget: &mut Budget) -> bool {
    Encoder { model, out: Vec::new(), budget, is_default: true }.value(of, default, 0).is_ok()
}

struct Encoder<'a> {
    model: &'a Model,
    out: Vec<u8>,
    budget: &'a mut Budget,
    /// A default has no wrapped unions and no decimals as numbers, and may have members that are no fields.
    is_default: bool,
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, json: &Json, depth: usize) -> Result<(), BadRecord> {
        if depth > MAX_RECORD_DEPTH {
            return Err(BadRecord::too_deep());
        }
        let steps = 1 + json.as_str().map_or(0, |text| text.len() / 64);
        if !self.budget.spend(steps) || self.out.len() > MAX_CONVERTED_BYTES {
            return Err(BadRecord::too_costly());
        }
        let model = self.model;
        match (&model.get(id).kind, json) {
            (Kind::Union(branches), _) => self.union(id, branches, json, depth),
            (Kind::Record { fields, .. }, Json::Object(object)) => self.record(fields, object, depth),
            (Kind::Array(of), Json::Array(items)) => {
                self.block(items.len(), items.iter().map(|item| (None, item)), *of, depth)
            }
            (Kind::Map(of), Json::Object(object)) => {
                let entries = object.iter(Order::AsWritten).map(|(key, value)| (Some(key), value));
                self.block(object.len(), entries, *of, depth)
            }
            _ => self.scalar(model.get(id), json).ok_or_else(|| self.mismatch(id, json)),
        }
    }

    fn scalar(&mut self, one: &Type, json: &Json) -> Option<()> {
        match (&one.kind, json) {
            (Kind::Primitive(Primitive::Null), Json::Null) => {}
            (Kind::Primitive(Primitive::Boolean), Json::Bool(value)) => self.out.push(u8::from(*value)),
            (Kind::Primitive(Primitive::Int), _) => self.long(json.as_integer::<i32>()?.into()),
            (Kind::Primitive(Primitive::Long), _) => self.long(json.as_integer()?),
            (Kind::Primitive(Primitive::Float), _) => self.out.extend(self.float::<f32>(json)?.to_le_bytes()),
            (Kind::Primitive(Primitive::Double), _) => {
                self.out.extend(self.float::<f64>(json)?.to_le_bytes())
            }
            (Kind::Primitive(Primitive::String), Json::String(text)) => self.sized(text.as_bytes()),
            (Kind::Primitive(Primitive::Bytes), _) => self.sized(&self.bytes(one, json, None)?),
            (Kind::Fixed(size), _) => {
                self.out.extend(self.bytes(one, json, Some(*size)).filter(|bytes| bytes.len() == *size)?);
            }
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                self.budget.spend(symbols.len() / 64);
                self.long(symbols.iter().position(|symbol| symbol == text)? as i64);
            }
            _ => return None,
        }
        Some(())
    }

    fn bytes(&self, one: &Type, json: &Json, size: Option<usize>) -> Option<Vec<u8>> {
        match one.decimal().filter(|_| !self.is_default) {
            Some(decimal) => decimal_bytes(decimal, json, size),
            None => json.as_str()?.chars().map(|c| u8::try_from(c).ok()).collect(),
        }
    }

    fn float<F: std::str::FromStr + Into<f64> + std::fmt::LowerExp + Copy>(&self, json: &Json) -> Option<F> {
        match json {
            Json::Number(digits) if self.is_default => {
                digits.parse().ok().filter(|value: &F| (*value).into().is_finite())
            }
            Json::Number(digits) => exact_float(digits),
            Json::String(text) if matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity") => {
                text.parse().ok()
            }
            _ => None,
        }
    }

    fn record(&mut self, fields: &[Field], object: &Object, depth: usize) -> Result<(), BadRecord> {
        let mut given = 0;
        for field in fields {
            let encoded = match (object.get(&field.name), &field.default) {
                (Some(value), _) => {
                    given += 1;
                    self.value(field.of, value, depth + 1)
                }
                (None, Some(default)) => {
                    let outer = std::mem::replace(&mut self.is_default, true);
                    let encoded = self.value(field.of, default, depth + 1);
                    self.is_default = outer;
                    encoded
                }
                (None, None) => Err(BadRecord::new("it is missing, and has no default")),
            };
            encoded.map_err(|bad| bad.within(&field.name))?;
        }
        if given == object.len() || self.is_default {
            return Ok(());
        }
        let mut names = object.iter(Order::AsWritten).map(|(name, _)| name);
        let unknown = names.find(|name| fields.iter().all(|field| field.name != *name)).unwrap_or_default();
        Err(BadRecord::new(format!("the schema has no field \"{}\"", shorten(unknown))))
    }

    /// Takes the first branch that fits. The form that `to_json` writes is tried first, so that it reads back alike.
    fn union(&mut self, id: TypeId, branches: &[TypeId], json: &Json, depth: usize) -> Result<(), BadRecord> {
        let mut attempts: Vec<(usize, &Json)> = (0..branches.len()).map(|index| (index, json)).collect();
        if json.as_str().is_some() && !self.is_default {
            // "007" stays a text if the union has a branch for texts.
            attempts.sort_by_key(|(index, _)| self.model.get(branches[*index]).decimal().is_some());
        }
        if let Some(wrapped) = self.wrapped(branches, json) {
            attempts.insert(if self.model.is_optional(branches) { attempts.len() } else { 0 }, wrapped);
        }
        let start = self.out.len();
        let mut deepest: Option<BadRecord> = None;
        for (index, value) in attempts {
            self.long(index as i64);
            let Err(bad) = self.value(branches[index], value, depth) else { return Ok(()) };
            if self.budget.is_spent() {
                return Err(bad);
            }
            self.out.truncate(start);
            if bad.depth() > deepest.as_ref().map_or(0, BadRecord::depth) {
                deepest = Some(bad);
            }
        }
        Err(deepest.unwrap_or_else(|| self.mismatch(id, json)))
    }

    fn wrapped<'j>(&self, branches: &[TypeId], json: &'j Json) -> Option<(usize, &'j Json)> {
        let object = json.as_object().filter(|object| object.len() == 1 && !self.is_default)?;
        let (label, value) = object.iter(Order::AsWritten).next()?;
        Some((branches.iter().position(|id| self.model.get(*id).label() == label)?, value))
    }

    fn block<'j>(
        &mut self,
        count: usize,
        entries: impl Iterator<Item = (Option<&'j str>, &'j Json)>,
        of: TypeId,
        depth: usize,
    ) -> Result<(), BadRecord> {
        if count > 0 {
            self.long(count as i64);
        }
        for (index, (key, value)) in entries.enumerate() {
            if let Some(key) = key {
                self.sized(key.as_bytes());
            }
            self.value(of, value, depth + 1).map_err(|bad| bad.within(index))?;
        }
        self.long(0);
        Ok(())
    }

    fn sized(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.out.extend(bytes);
    }

    fn long(&mut self, value: i64) {
        wire::write_zigzag(&mut self.out, value);
    }

    fn mismatch(&self, id: TypeId, json: &Json) -> BadRecord {
        let wanted = describe(self.model, id);
        let note = if matches!(json, Json::Number(_)) { "; numbers are never rounded" } else { "" };
        BadRecord::new(format!("found {} that is no value of {wanted}{note}", json.kind()))
    }
}

/// Returns the unscaled value in two's complement: `size` bytes, or as few as possible.
fn decimal_bytes(decimal: Decimal, json: &Json, size: Option<usize>) -> Option<Vec<u8>> {
    let unscaled = Number::new(json.as_digits()?).unscaled_decimal(decimal.precision, decimal.scale)?;
    let bytes = unscaled.to_signed_bytes_be();
    let size = Some(size.unwrap_or(bytes.len())).filter(|size| *size <= MAX_DECIMAL_DIGITS)?;
    let sign = if bytes[0] < 0x80 { 0 } else { 0xff };
    Some([vec![sign; size.checked_sub(bytes.len())?], bytes].concat())
}
