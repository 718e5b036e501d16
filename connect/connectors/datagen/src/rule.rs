//! A type of Avro with the choice of its values, which it writes in Avro's binary encoding.

use crate::{
    numbers::{NumberType, Numbers},
    text::Texts,
};
use bigdecimal::{BigDecimal, Signed, ToPrimitive};
use fastrand::Rng;
use klamm_connect_core::DataError;
use serde_json::Value as Json;
use std::{collections::BTreeSet, ops::Range, sync::Arc};

/// Nested arrays multiply their lengths.
const COST_MAX: usize = 2 << 20;

pub enum Rule {
    Null,
    Boolean {
        odds: f64,
    },
    /// A boolean that is counted as 0 and 1.
    Toggle(Numbers),
    Number(NumberType, Numbers),
    String {
        prefix: String,
        middle: Middle,
        suffix: String,
    },
    Bytes(Range<usize>),
    Fixed(usize),
    Enum(Vec<Json>),
    Array {
        lengths: Range<usize>,
        item: Arc<Rule>,
    },
    Map {
        lengths: Range<usize>,
        key: Arc<Rule>,
        value: Arc<Rule>,
    },
    Record(Vec<Field>),
    Union(Vec<Arc<Rule>>),
    /// One of these encoded values of `plain`.
    Options {
        values: Vec<Vec<u8>>,
        plain: Box<Rule>,
    },
}

pub enum Middle {
    Text(Texts),
    Number(Numbers),
}

pub struct Field {
    pub name: String,
    pub rule: Arc<Rule>,
    pub default: Option<Json>,
}

pub struct Output<'a> {
    pub bytes: Vec<u8>,
    pub values: usize,
    pub random: &'a mut Rng,
    pub counters: &'a mut [i64],
}

impl Output<'_> {
    pub fn cost(&self) -> usize {
        self.bytes.len() + self.values
    }

    fn put_random(&mut self, count: usize) {
        self.bytes.extend((0..count).map(|_| self.random.u8(..)));
    }

    fn put_number(&mut self, kind: NumberType, numbers: &Numbers) -> Result<(), DataError> {
        let number = numbers.draw(kind, self.random, self.counters);
        put_number(kind, &number, &mut self.bytes)
            .ok_or_else(|| DataError(format!("{number} does not fit the type")))
    }

    /// Writes a random number of the range, and returns it.
    fn put_choice(&mut self, range: Range<usize>) -> usize {
        let choice = self.random.usize(range);
        put_long(choice as i64, &mut self.bytes);
        choice
    }
}

impl Rule {
    /// Each item of an array or a map is a block of its own, so that no count is needed in advance.
    pub fn generate(&self, out: &mut Output) -> Result<(), DataError> {
        out.values += 1;
        if out.cost() > COST_MAX {
            return Err(DataError(format!("the record has more than {COST_MAX} bytes and values")));
        }

        match self {
            Self::Null => {}
            Self::Boolean { odds } => out.bytes.push((out.random.f64() < *odds).into()),
            Self::Toggle(numbers) => {
                out.bytes.push(numbers.draw(NumberType::Int, out.random, out.counters).is_positive().into())
            }
            Self::Number(kind, numbers) => out.put_number(*kind, numbers)?,
            Self::String { prefix, middle, suffix } => {
                let middle = match middle {
                    Middle::Number(numbers) => Some(
                        numbers
                            .draw(NumberType::Long, out.random, out.counters)
                            .with_scale(0)
                            .to_plain_string(),
                    ),
                    Middle::Text(texts) => texts.draw(out.random),
                };
                let middle =
                    middle.ok_or_else(|| DataError("the regex gives no text of the length".to_owned()))?;
                put_bytes(format!("{prefix}{middle}{suffix}").as_bytes(), &mut out.bytes);
            }
            Self::Bytes(lengths) => {
                let length = out.put_choice(lengths.clone());
                out.put_random(length);
            }
            Self::Fixed(size) => out.put_random(*size),
            Self::Enum(symbols) => _ = out.put_choice(0..symbols.len()),
            Self::Array { lengths, item } => {
                for _ in 0..out.random.usize(lengths.clone()) {
                    put_long(1, &mut out.bytes);
                    item.generate(out)?;
                }
                put_long(0, &mut out.bytes);
            }
            Self::Map { lengths, key, value } => {
                generate_map(out.random.usize(lengths.clone()), key, value, out)?
            }
            Self::Record(fields) => {
                for Field { name, rule, .. } in fields {
                    rule.generate(out).map_err(|error| DataError(format!("field {name}: {error}")))?;
                }
            }
            Self::Union(branches) => branches[out.put_choice(0..branches.len())].generate(out)?,
            Self::Options { values, .. } => out.bytes.extend(&values[out.random.usize(..values.len())]),
        }
        Ok(())
    }

    /// Encodes one of `options`. Returns `None` if it does not fit the type. Defaults and unions can multiply the work,
    /// so each value takes one of `steps`.
    pub fn encode(&self, json: &Json, steps: &mut usize) -> Option<Vec<u8>> {
        *steps = steps.checked_sub(1 + json.as_str().map_or(0, str::len))?;

        let mut out = Vec::new();
        match self {
            Self::Null => json.as_null()?,
            Self::Boolean { .. } | Self::Toggle(_) => out.push(json.as_bool()?.into()),
            Self::Number(kind, _) => put_number(*kind, &kind.read(json)?, &mut out)?,
            Self::String { .. } | Self::Bytes(_) => put_bytes(json.as_str()?.as_bytes(), &mut out),
            Self::Fixed(size) => out.extend(json.as_str().filter(|text| text.len() == *size)?.bytes()),
            Self::Enum(symbols) => {
                put_long(symbols.iter().position(|symbol| symbol == json)? as i64, &mut out)
            }
            Self::Array { item, .. } => {
                for json in json.as_array()? {
                    put_long(1, &mut out);
                    out.extend(item.encode(json, steps)?);
                }
                put_long(0, &mut out);
            }
            Self::Map { key, value, .. } => {
                for (name, json) in json.as_object()? {
                    put_long(1, &mut out);
                    out.extend(key.encode(&name.as_str().into(), steps)?);
                    out.extend(value.encode(json, steps)?);
                }
                put_long(0, &mut out);
            }
            Self::Record(fields) => {
                for Field { name, rule, default } in fields {
                    out.extend(rule.encode(json.as_object()?.get(name).or(default.as_ref())?, steps)?);
                }
            }
            Self::Union(branches) => {
                let (index, bytes) = (0..)
                    .zip(branches)
                    .find_map(|(index, branch)| Some((index, branch.encode(json, steps)?)))?;
                put_long(index, &mut out);
                out.extend(bytes);
            }
            Self::Options { plain, .. } => return plain.encode(json, steps),
        }
        Some(out)
    }
}

/// A key that is drawn twice has one entry.
fn generate_map(draws: usize, key: &Rule, value: &Rule, out: &mut Output) -> Result<(), DataError> {
    let mut keys = BTreeSet::new();
    for _ in 0..draws {
        let start = out.bytes.len();
        put_long(1, &mut out.bytes);
        key.generate(out)?;

        if keys.insert(out.bytes[start..].to_vec()) {
            value.generate(out)?;
        } else {
            out.values += out.bytes.len() - start;
            out.bytes.truncate(start);
        }
    }
    put_long(0, &mut out.bytes);
    Ok(())
}

fn put_long(number: i64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint((number << 1 ^ number >> 63).cast_unsigned(), out);
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_long(bytes.len() as i64, out);
    out.extend(bytes);
}

fn put_number(kind: NumberType, number: &BigDecimal, out: &mut Vec<u8>) -> Option<()> {
    match kind {
        NumberType::Int | NumberType::Long => put_long(number.to_i64()?, out),
        NumberType::Float => out.extend(number.to_string().parse::<f32>().ok()?.to_le_bytes()),
        NumberType::Double => out.extend(number.to_string().parse::<f64>().ok()?.to_le_bytes()),
        NumberType::Decimal { scale, size, .. } => {
            let bytes = number.with_scale(scale).as_bigint_and_scale().0.to_signed_bytes_be();
            let sign = if number.is_negative() { 0xff } else { 0 };
            match size {
                Some(size) => {
                    out.extend(std::iter::repeat_n(sign, size.checked_sub(bytes.len())?).chain(bytes))
                }
                None => put_bytes(&bytes, out),
            }
        }
    }
    Some(())
}
