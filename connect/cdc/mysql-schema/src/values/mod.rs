//! The values of columns. Binlog cells, snapshot cells and defaults are each parsed in a file of their own, and all
//! end in the methods of [`Codec`] below. That is why they agree.

mod binlog;
mod decimal;
mod defaults;
mod json;
mod schema;
mod snapshot;
mod time;

pub(crate) use time::timestamp_in_utc;

use crate::{
    Column, Mapping,
    charset::{self, Charset},
    error::{Error, Result},
    input::Input,
    table::Type,
};
use bigdecimal::BigDecimal;
use klamm_cdc::{
    DecimalMode,
    carried::{self, carry},
    types::{self, DAY, TimeForm},
};
use klamm_connect_core::{Kind, Schema, SchemaRef, Struct, Value, carried::Cause, logical::iso};
use std::net::{Ipv4Addr, Ipv6Addr};
use time::Civil;

/// The byte order and the type with which the server starts the WKB of a point.
const POINT_HEADER: [u8; 5] = [1, 1, 0, 0, 0];

#[derive(Clone)]
pub(crate) struct Codec {
    pub column: Column,
    pub schema: SchemaRef,
    pub is_wanted: bool,
    /// `SHOW CREATE TABLE` prints `?` for what utf8mb3 lacks.
    pub has_uncertain_labels: bool,
    /// The members as the server has them, if they were asked for.
    pub true_labels: Vec<String>,
    mapping: Mapping,
    time_form: TimeForm,
    /// `None` for all that is not text.
    charset: Option<Charset>,
}

impl Codec {
    pub fn new(column: &Column, mapping: Mapping, is_wanted: bool) -> Result<Self> {
        let has_label_with = |character| column.labels.iter().any(|label| label.contains([character]));
        if is_wanted && has_label_with(char::REPLACEMENT_CHARACTER) {
            return Err(Error::Unsupported("a column whose members are not text".to_owned()));
        }

        let charset = column.charset.as_deref().filter(|name| is_wanted && *name != charset::BINARY);
        let places = if column.kind == Type::Time { 6 } else { column.size() as usize };
        let time_form = TimeForm::of_timestamp(mapping.modes.time, places);
        let schema = schema::of_column(column, mapping, time_form);

        let codec = Self {
            column: column.clone(),
            schema: schema.clone().shared(),
            is_wanted,
            has_uncertain_labels: has_label_with('?')
                && (column.bytes_per_character() == 4 || column.is_binary()),
            true_labels: Vec::new(),
            mapping,
            time_form,
            charset: charset.map(Charset::named).transpose()?,
        };
        let mut default = if is_wanted { codec.default_value() } else { None };
        default.take_if(|value| carried::take(value).is_some());
        Ok(Self { schema: Schema { default, ..schema }.shared(), ..codec })
    }

    fn integer(&self, number: i128) -> Result<Value> {
        let value = match self.schema.kind {
            Kind::Int16 => number.try_into().map(Value::Int16),
            Kind::Int32 => number.try_into().map(Value::Int32),
            Kind::Int64 => number.try_into().map(Value::Int64),
            _ => Ok(Value::Decimal(number.into())),
        };

        match (value, u64::try_from(number).map(|bits| Value::Int64(bits.cast_signed()))) {
            (Ok(value), _) => Ok(value),
            (_, Ok(wrapped)) if self.schema.kind == Kind::Int64 && self.mapping.wraps_unsigned_bigint => {
                Ok(wrapped)
            }
            (_, Ok(wrapped)) if self.schema.kind == Kind::Int64 => {
                Ok(carry(wrapped, Cause::Overflow, number.to_string()))
            }
            _ => Err(Error::Damaged("integer")),
        }
    }

    fn float(&self, number: f64) -> Value {
        if matches!(self.schema.kind, Kind::Float32) {
            Value::Float32(number as f32)
        } else {
            Value::Float64(number)
        }
    }

    fn decimal(&self, number: BigDecimal) -> Result<Value> {
        Ok(match self.mapping.modes.decimal {
            DecimalMode::Precise => Value::Decimal(number),
            DecimalMode::String => Value::String(number.to_plain_string()),
            // Parsing gives the nearest double.
            DecimalMode::Double => {
                Value::Float64(number.to_plain_string().parse().map_err(|_| Error::Damaged("decimal"))?)
            }
        })
    }

    fn bits(&self, bits: u64) -> Value {
        match self.column.size() {
            1 => Value::Boolean(bits != 0),
            size => Value::Bytes(bits.to_le_bytes().into_iter().take(size.div_ceil(8) as usize).collect()),
        }
    }

    /// `number` is the position in an `ENUM`, from 1, or the bitmap of a `SET`.
    fn members(&self, number: u64) -> Result<Value> {
        let text = self.join_labels(&self.column.labels, number)?;

        Ok(match self.join_labels(&self.true_labels, number) {
            Ok(exact) if exact != text => carry(Value::String(text), Cause::ReplacedCharacter, exact),
            _ => Value::String(text),
        })
    }

    fn join_labels(&self, labels: &[String], number: u64) -> Result<String> {
        let label = |position: u64| labels.get(position as usize).ok_or(Error::Damaged("ENUM or SET value"));
        let mut text = String::new();

        if self.column.kind == Type::Set {
            for position in (0..64 - u64::from(number.leading_zeros())).filter(|bit| number >> bit & 1 == 1) {
                text.extend([if text.is_empty() { "" } else { "," }, label(position)?]);
            }
        } else if number > 0 {
            text.push_str(label(number - 1)?);
        }
        Ok(text)
    }

    fn time(&self, micros: i64) -> Result<Value> {
        match self.time_form.time(micros) {
            Some(value) => Ok(value),
            None => Ok(carry(
                self.or_null(self.time(0)?),
                Cause::Overflow,
                iso::format_time(i128::from(micros) * 1000),
            )),
        }
    }

    fn or_null(&self, value: Value) -> Value {
        if self.column.nullable { Value::Null } else { value }
    }

    /// A zero date, or one such as February 30, is null. A `NOT NULL` column has its default, or 1970-01-01.
    fn date(&self, civil: Civil) -> Result<Value> {
        let micros = civil.instant()?;
        if let Some(value) = micros.and_then(|micros| self.instant(micros)) {
            return Ok(value);
        }

        let places = (self.column.kind != Type::Date).then(|| self.column.size().min(6) as usize);
        let cause = if micros.is_some() { Cause::Overflow } else { Cause::ZeroDate };
        Ok(carry(self.zero_date(), cause, civil.format(places)))
    }

    fn zero_date(&self) -> Value {
        self.or_null(match &self.schema.default {
            Some(default) => default.clone(),
            None if self.column.kind == Type::Timestamp => types::format_timestamp(0, 0),
            None => self.instant(0).unwrap_or_default(),
        })
    }

    /// Takes microseconds since 1970. Returns `None` if the field cannot hold them.
    fn instant(&self, micros: i64) -> Option<Value> {
        match self.column.kind {
            Type::Date => Some(self.time_form.date(micros.div_euclid(DAY) as i32)),
            Type::Timestamp => {
                Some(types::format_timestamp(micros.into(), self.column.size().min(6) as usize))
            }
            _ => self.time_form.timestamp(micros.into()),
        }
    }

    /// Takes the stored bytes of a string, a geometry, a vector or an address.
    fn bytes(&self, bytes: &[u8]) -> Result<Value> {
        if let Some(charset) = self.charset {
            return Ok(self.text(charset.decode(bytes)?));
        }

        Ok(match self.column.kind {
            Type::Geometry(_) => self.geometry(bytes)?,
            Type::Vector => match bytes.as_chunks() {
                (items, []) => {
                    Value::Array(items.iter().map(|item| Value::Float32(f32::from_le_bytes(*item))).collect())
                }
                _ => return Err(Error::Damaged("vector")),
            },
            Type::Uuid => Value::String(uuid::Uuid::from_bytes(padded(bytes)?).to_string()),
            Type::Inet4 => Value::String(Ipv4Addr::from(padded::<4>(bytes)?).to_string()),
            Type::Inet6 => Value::String(Ipv6Addr::from(padded::<16>(bytes)?).to_string()),
            Type::Char => {
                let length = self.column.size().min(255) as usize;
                self.mapping.modes.binary.value(padded::<255>(bytes)?[..length].to_vec())
            }
            _ => self.mapping.modes.binary.value(bytes.to_vec()),
        })
    }

    fn text(&self, mut text: String) -> Value {
        if self.column.kind == Type::Char {
            text.truncate(text.trim_end_matches(' ').len());
        }
        Value::String(text)
    }

    fn geometry(&self, mut bytes: &[u8]) -> Result<Value> {
        // Old rows have no bytes in a geometry column that was added as NOT NULL.
        let srid = bytes.signed(4).map_err(|_| Error::Unrepresentable("the value is not a geometry"))? as i32;
        let mut values = Vec::with_capacity(4);

        if self.column.kind == Type::POINT {
            let Some((coordinates @ [_, _], [])) = bytes.strip_prefix(&POINT_HEADER).map(<[u8]>::as_chunks)
            else {
                return Err(Error::Unrepresentable("the value is not a point"));
            };
            values.extend(coordinates.iter().map(|number| Value::Float64(f64::from_le_bytes(*number))));
        }

        values.push(Value::Bytes(bytes.to_vec().into()));
        values.push(if srid == 0 { Value::Null } else { Value::Int32(srid) });
        Ok(Value::Struct(Struct { schema: self.schema.clone(), values }))
    }
}

/// The binlog omits the trailing zeros of a value with a fixed length.
fn padded<const LENGTH: usize>(bytes: &[u8]) -> Result<[u8; LENGTH]> {
    let mut whole = [0; LENGTH];
    whole.get_mut(..bytes.len()).ok_or(Error::Damaged("length"))?.copy_from_slice(bytes);
    Ok(whole)
}
