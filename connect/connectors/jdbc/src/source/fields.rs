//! From columns to the fields of a record.

use super::keys;
use crate::{
    database::{Address, Column, Dialect, SqlType},
    rest::{self, Rest},
    time::{self, DAY, Zone},
};
use bigdecimal::BigDecimal;
use klamm_connect_core::{Kind, Logical, Schema, Settings, Value};

/// The handling of a date of MySQL that is not in the calendar.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ZeroDate {
    Null,
    Round,
    Fail,
}

#[derive(Clone)]
pub struct Mapping {
    pub dialect: Dialect,
    pub zone: Zone,
    numeric: &'static str,
    granularity: &'static str,
    is_unsigned_precise: bool,
    is_year_a_date: bool,
    zero_date: ZeroDate,
}

type Decoded = (Value, Option<Rest>);

impl Mapping {
    pub fn of(settings: &Settings, address: &Address) -> Self {
        let numeric = match settings.choice(&keys::NUMERIC) {
            "" if settings.flag(&keys::NUMERIC_PRECISION) => "precision_only",
            choice => choice,
        };
        let zero_date = match address.parameter("zeroDateTimeBehavior").map(str::to_lowercase).as_deref() {
            Some("round") => ZeroDate::Round,
            Some("exception") => ZeroDate::Fail,
            _ => ZeroDate::Null,
        };
        Self {
            dialect: address.dialect,
            zone: address.zone.clone().unwrap_or(Zone::UTC),
            numeric,
            granularity: settings.choice(&keys::GRANULARITY),
            is_unsigned_precise: settings.choice(&keys::UNSIGNED) == "precise",
            is_year_a_date: address.flag("yearIsDateType") != Some(false),
            zero_date,
        }
    }

    /// The SQL that selects a column as [`Mapping::decode`] reads it.
    pub fn expression(&self, column: &Column) -> String {
        let name = format!("q.{}", self.dialect.quote(&column.name));
        match (self.dialect, column.kind) {
            (_, SqlType::Bytes) => name,
            (Dialect::MySql, SqlType::Bits(_)) => format!("CAST(CAST({name} AS UNSIGNED) AS CHAR)"),
            // MySQL prints too few digits of some, so they arrive in binary.
            (Dialect::MySql, SqlType::Float32 | SqlType::Float64) => name,
            // A cast would limit a text to max_allowed_packet.
            (Dialect::MySql, SqlType::Text) => name,
            (Dialect::MySql, _) => format!("CAST({name} AS CHAR)"),
            // A cast changes some values: it trims char(n), and appends a mask to inet.
            (Dialect::Postgres, SqlType::Text) => {
                format!("CASE WHEN num_nulls({name}) = 0 THEN format('%s', {name}) END")
            }
            (Dialect::Postgres, _) => format!("{name}::text"),
        }
    }

    /// The type after the settings that choose another.
    pub fn kind(&self, column: &Column) -> SqlType {
        let is_fitted = self.numeric.starts_with("best_fit");
        match column.kind {
            SqlType::Unsigned | SqlType::Bits(64) if self.is_unsigned_precise => {
                SqlType::Decimal { precision: 20, scale: 0 }
            }
            SqlType::Bits(64) => SqlType::Unsigned,
            SqlType::Bits(width) => SqlType::Integer(if width < 8 { 8 } else { 64 }),
            SqlType::Year if !self.is_year_a_date => SqlType::Integer(16),
            SqlType::Decimal { precision, scale: 0 } if is_fitted || self.numeric == "precision_only" => {
                match precision {
                    ..=2 => SqlType::Integer(8),
                    3..=4 => SqlType::Integer(16),
                    5..=9 => SqlType::Integer(32),
                    10..=18 => SqlType::Integer(64),
                    _ => column.kind,
                }
            }
            SqlType::Decimal { precision: ..=18, scale: 1.. } if is_fitted => SqlType::Float64,
            SqlType::Decimal { scale: 1.., .. } if self.numeric == "best_fit_eager_double" => {
                SqlType::Float64
            }
            kind => kind,
        }
    }

    pub fn schema(&self, column: &Column) -> Schema {
        let with = |mut schema: Schema, name: &str, value: &str| {
            schema.parameters.insert(name.to_owned(), value.to_owned());
            schema
        };
        let kind = self.kind(column);
        let schema = match kind {
            SqlType::Boolean => Schema::of(Kind::Boolean),
            SqlType::Integer(8) => Schema::of(Kind::Int8),
            SqlType::Integer(16) => Schema::of(Kind::Int16),
            SqlType::Integer(32) => Schema::of(Kind::Int32),
            SqlType::Integer(_) | SqlType::Bits(_) => Schema::of(Kind::Int64),
            SqlType::Unsigned => with(Schema::of(Kind::Int64), rest::TYPE_PARAMETER, rest::UNSIGNED),
            SqlType::Float32 => Schema::of(Kind::Float32),
            SqlType::Float64 => Schema::of(Kind::Float64),
            SqlType::Decimal { precision, scale } => with(
                Schema::of_logical(Logical::Decimal { scale }),
                Schema::PRECISION,
                &precision.to_string(),
            ),
            SqlType::Date => Schema::of_logical(Logical::Date),
            SqlType::Year => with(Schema::of_logical(Logical::Date), rest::TYPE_PARAMETER, rest::YEAR),
            SqlType::Time => Schema::of_logical(Logical::Time),
            SqlType::Duration => {
                with(Schema::of_logical(Logical::Time), rest::TYPE_PARAMETER, rest::DURATION)
            }
            SqlType::Local | SqlType::Instant => match self.granularity {
                "connect_logical" => Schema::of_logical(Logical::Timestamp),
                "micros_long" | "nanos_long" => Schema::of(Kind::Int64),
                _ => Schema::of(Kind::String),
            },
            SqlType::Bytes => Schema::of(Kind::Bytes),
            SqlType::Array | SqlType::Text => Schema::of(Kind::String),
        };
        let may_be_zero = self.dialect == Dialect::MySql
            && self.zero_date == ZeroDate::Null
            && matches!(kind, SqlType::Date | SqlType::Local | SqlType::Instant);
        schema.optional(column.is_nullable || may_be_zero)
    }

    /// `kind` is the result of [`Mapping::kind`]. Returns `None` for a value that its field cannot hold.
    pub fn decode(&self, column: &Column, kind: SqlType, bytes: &[u8]) -> Option<Decoded> {
        let value = match (self.dialect, column.kind) {
            (_, SqlType::Bytes) => Value::Bytes(bytes.to_vec().into()),
            (Dialect::MySql, SqlType::Float32) => Value::Float32(f32::from_le_bytes(bytes.try_into().ok()?)),
            (Dialect::MySql, SqlType::Float64) => Value::Float64(f64::from_le_bytes(bytes.try_into().ok()?)),
            _ => return self.parse(kind, str::from_utf8(bytes).ok()?),
        };
        Some((value, None))
    }

    fn parse(&self, kind: SqlType, text: &str) -> Option<Decoded> {
        let value = match kind {
            SqlType::Boolean => Value::Boolean(text == "true"),
            SqlType::Integer(8) => Value::Int8(text.parse().ok()?),
            SqlType::Integer(16) => Value::Int16(text.parse().ok()?),
            SqlType::Integer(32) => Value::Int32(text.parse().ok()?),
            SqlType::Integer(_) | SqlType::Bits(_) => Value::Int64(text.parse().ok()?),
            SqlType::Unsigned => {
                let bits = text.parse::<u64>().ok()?.cast_signed();
                return Some((Value::Int64(bits), (bits < 0).then_some(Rest::Unsigned)));
            }
            SqlType::Float32 => Value::Float32(text.parse().ok()?),
            SqlType::Float64 => Value::Float64(text.parse().ok()?),
            SqlType::Decimal { scale, .. } => {
                Value::Decimal(text.parse::<BigDecimal>().ok()?.with_scale(scale.into()))
            }
            SqlType::Year => Value::Date(time::days(text.parse().ok()?, 1, 1)?.try_into().ok()?),
            SqlType::Date => match (text, time::parse_date(text)) {
                ("infinity", _) => Value::Date(i32::MAX),
                ("-infinity", _) => Value::Date(i32::MIN),
                (_, Some(days)) => Value::Date(days.try_into().ok()?),
                (_, None) => return self.zero(kind, "0001-01-01"),
            },
            SqlType::Time | SqlType::Duration => {
                let micros = time::parse_time(text)?;
                let millis = micros.rem_euclid(DAY) / 1000;
                return Some((Value::Time(millis.try_into().ok()?), rest_of(micros - millis * 1000)));
            }
            SqlType::Local | SqlType::Instant => return self.timestamp(kind, text),
            SqlType::Bytes | SqlType::Array | SqlType::Text => Value::String(text.to_owned()),
        };
        Some((value, None))
    }

    fn timestamp(&self, kind: SqlType, text: &str) -> Option<Decoded> {
        let micros = match (text, time::parse_timestamp(text)) {
            (_, Some(micros)) if kind == SqlType::Local => self.zone.to_instant(micros),
            (_, Some(micros)) => micros,
            ("infinity" | "-infinity", _) if self.granularity == "connect_logical" => {
                let millis = if text == "infinity" { time::INFINITY } else { time::MINUS_INFINITY };
                return Some((Value::Timestamp(millis), None));
            }
            (_, None) => return self.zero(kind, "0001-01-01 00:00:00"),
        };
        let iso = || time::format_timestamp(self.zone.to_local(micros)).replacen(' ', "T", 1);
        let value = match self.granularity {
            "micros_long" => Value::Int64(micros),
            "micros_string" => Value::String(micros.to_string()),
            "micros_iso_datetime_string" => Value::String(iso()),
            "nanos_long" => Value::Int64(micros.checked_mul(1000)?),
            "nanos_string" => Value::String((i128::from(micros) * 1000).to_string()),
            "nanos_iso_datetime_string" => Value::String(iso() + "000"),
            _ => return Some((Value::Timestamp(micros.div_euclid(1000)), rest_of(micros.rem_euclid(1000)))),
        };
        Some((value, None))
    }

    fn zero(&self, kind: SqlType, rounded: &str) -> Option<Decoded> {
        match (self.dialect, self.zero_date) {
            (Dialect::Postgres, _) | (_, ZeroDate::Fail) => None,
            (_, ZeroDate::Null) => Some((Value::Null, None)),
            (_, ZeroDate::Round) => self.parse(kind, rounded),
        }
    }
}

fn rest_of(micros: i64) -> Option<Rest> {
    (micros != 0).then_some(Rest::Micros(micros))
}
