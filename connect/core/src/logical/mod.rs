//! What the name of a schema says about its values: Connect's dates and times, and Debezium's logical types.
//!
//! Converters and transformations pass Debezium's types on as plain numbers and strings, as in Java. A sink asks
//! [`Meaning::of`] when it chooses a column, and calls [`Meaning::read`] for a column of that meaning. A column that
//! has the plain type keeps getting the plain value (docs/internals/connect.md).

pub mod iso;
#[cfg(test)]
mod tests;

use crate::{DataError, Kind, Logical, Schema, Value, java};
use bigdecimal::{BigDecimal, num_bigint::BigUint};

pub const SECOND_NANOS: i128 = 1_000_000_000;
pub const DAY_NANOS: i128 = 86_400 * SECOND_NANOS;

/// PostgreSQL's driver has these numbers for `infinity` and `-infinity`. Debezium takes them as microseconds.
const INFINITY: i64 = 9_223_372_036_825_200_000;
const MINUS_INFINITY: i64 = -9_223_372_036_832_400_000;
/// Debezium's days for an infinite date have overflowed. No database has a date near any of them.
const INFINITE_DAYS: [i64; 2] = [i32::MAX as i64, -2_147_472_692];
const MINUS_INFINITE_DAYS: [i64; 2] = [i32::MIN as i64, -2_147_472_691];
/// A snapshot has these instead, or a day beside them in another zone of the JVM.
const SNAPSHOT_INFINITY: i64 = -622_191_234;
const SNAPSHOT_MINUS_INFINITY: i64 = -625_821_272;

/// The finest step of a type. Text has [`Unit::Nanos`], although few databases fill more than six digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    Millis,
    Micros,
    Nanos,
}

impl Unit {
    #[must_use]
    pub fn nanos(self) -> i128 {
        match self {
            Self::Millis => 1_000_000,
            Self::Micros => 1000,
            Self::Nanos => 1,
        }
    }

    /// Converts nanoseconds to this unit. It never rounds.
    pub fn count(self, nanos: i128) -> Result<i64, DataError> {
        if nanos % self.nanos() != 0 {
            return Err(DataError("the time has more decimal places than its column".to_owned()));
        }
        i64::try_from(nanos / self.nanos()).map_err(|_| DataError("the time is out of range".to_owned()))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    Date,
    Time(Unit),
    ZonedTime,
    /// A date and a time without a zone, counted as if they were in UTC.
    LocalTimestamp(Unit),
    Instant(Unit),
    Year,
    Duration(Unit),
    Interval,
    /// A struct in which each value has its own scale.
    VariableDecimal,
    /// `bit varying` without a limit has no length.
    Bits {
        length: Option<u32>,
    },
    Uuid,
    Json,
    Xml,
    Enum,
    /// Names with commas between them.
    EnumSet,
}

/// A value without the unit and the encoding of its schema.
#[derive(Clone, Debug, PartialEq)]
pub enum Exact<'a> {
    Null,
    /// Days since 1970.
    Date(i32),
    /// Nanoseconds since midnight. PostgreSQL also has 24:00, and MySQL has -838 to 838 hours.
    Time(i128),
    /// The time that the clock shows, and the seconds by which its zone is east of UTC.
    ZonedTime {
        nanos: i128,
        offset: i32,
    },
    /// Nanoseconds since 1970, of an instant or of a local timestamp.
    Timestamp(i128),
    /// PostgreSQL's date or timestamp after all others.
    Infinity,
    MinusInfinity,
    Year(i64),
    /// Nanoseconds.
    Duration(i128),
    Interval {
        months: i64,
        days: i64,
        nanos: i128,
    },
    Decimal(BigDecimal),
    Bits(BigUint),
    Uuid(u128),
    /// JSON, XML, or names of an enum.
    Text(&'a str),
}

impl Meaning {
    /// Returns `None` for a plain type, and for Connect's Decimal, whose values need no reading.
    #[must_use]
    pub fn of(schema: &Schema) -> Option<Self> {
        match schema.logical() {
            Some(Logical::Date) => Some(Self::Date),
            Some(Logical::Time) => Some(Self::Time(Unit::Millis)),
            Some(Logical::Timestamp) => Some(Self::Instant(Unit::Millis)),
            _ => Self::of_plain(schema),
        }
    }

    /// Like [`Meaning::of_plain`], for a column that exists. Only the JDBC sink also lets a hint choose a new column:
    /// files and tables keep the types that they have had.
    #[must_use]
    pub fn with_hint(schema: &Schema) -> Option<Self> {
        Self::of_plain(schema)
            .or(schema.hint.filter(|_| schema.kind == Kind::Int64 && schema.logical().is_none()))
    }

    /// Only the meanings that the variant of a [`Value`] does not show. A name counts only with the kind that belongs
    /// to it, because `Cast` changes the kind and keeps the name.
    #[must_use]
    pub fn of_plain(schema: &Schema) -> Option<Self> {
        let name = schema.name.as_deref()?.strip_prefix("io.debezium.")?;

        Some(match (name, &schema.kind) {
            ("time.Date", Kind::Int32) | ("time.IsoDate", Kind::String) => Self::Date,
            ("time.Time", Kind::Int32) => Self::Time(Unit::Millis),
            ("time.MicroTime", Kind::Int64) => Self::Time(Unit::Micros),
            ("time.NanoTime", Kind::Int64) | ("time.IsoTime", Kind::String) => Self::Time(Unit::Nanos),
            ("time.ZonedTime", Kind::String) => Self::ZonedTime,
            ("time.Timestamp", Kind::Int64) => Self::LocalTimestamp(Unit::Millis),
            ("time.MicroTimestamp", Kind::Int64) => Self::LocalTimestamp(Unit::Micros),
            ("time.NanoTimestamp", Kind::Int64) => Self::LocalTimestamp(Unit::Nanos),
            ("time.IsoTimestamp", Kind::String) => Self::LocalTimestamp(Unit::Nanos),
            ("time.ZonedTimestamp", Kind::String) => Self::Instant(Unit::Nanos),
            ("time.Year", Kind::Int32) => Self::Year,
            ("time.MicroDuration", Kind::Int64) => Self::Duration(Unit::Micros),
            ("time.NanoDuration", Kind::Int64) => Self::Duration(Unit::Nanos),
            ("time.Interval", Kind::String) => Self::Interval,
            ("data.VariableScaleDecimal", Kind::Struct(_)) => Self::VariableDecimal,
            ("data.Bits", Kind::Bytes) => {
                let length = schema.parameters.get("length").and_then(|text| text.parse().ok());
                Self::Bits { length: length.filter(|length| (1..i32::MAX as u32).contains(length)) }
            }
            ("data.Uuid", Kind::String) => Self::Uuid,
            ("data.Json", Kind::String) => Self::Json,
            ("data.Xml", Kind::String) => Self::Xml,
            ("data.Enum", Kind::String) => Self::Enum,
            ("data.EnumSet", Kind::String) => Self::EnumSet,
            _ => return None,
        })
    }

    /// Dates and times may also be text in ISO 8601, so a sink can read JSON by the meaning of its column.
    pub fn read(self, value: &Value) -> Result<Exact<'_>, DataError> {
        let exact = match (self, value) {
            (_, Value::Null) => Some(Exact::Null),
            (_, Value::String(text)) => self.read_text(text),
            (_, Value::Int32(number) | Value::Date(number) | Value::Time(number)) => {
                self.read_number((*number).into())
            }
            (_, Value::Int64(number) | Value::Timestamp(number)) => self.read_number(*number),
            (Self::Bits { .. }, Value::Bytes(bytes)) => Some(Exact::Bits(BigUint::from_bytes_le(bytes))),
            (Self::VariableDecimal, _) => read_decimal(value).map(Exact::Decimal),
            _ => None,
        };
        exact.ok_or_else(|| DataError(format!("the value is not a valid {}", self.noun())))
    }

    fn read_number(self, number: i64) -> Option<Exact<'static>> {
        Some(match self {
            Self::Date if INFINITE_DAYS.contains(&number) => Exact::Infinity,
            Self::Date if MINUS_INFINITE_DAYS.contains(&number) => Exact::MinusInfinity,
            Self::Date if number.abs_diff(SNAPSHOT_INFINITY) <= 1 => Exact::Infinity,
            Self::Date if number.abs_diff(SNAPSHOT_MINUS_INFINITY) <= 1 => Exact::MinusInfinity,
            Self::Date => Exact::Date(number.try_into().ok()?),
            Self::Time(unit) => Exact::Time(i128::from(number) * unit.nanos()),
            Self::Duration(unit) => Exact::Duration(i128::from(number) * unit.nanos()),
            Self::LocalTimestamp(unit) | Self::Instant(unit) => read_timestamp(number, unit),
            Self::Year => Exact::Year(number),
            _ => return None,
        })
    }

    fn read_text(self, text: &str) -> Option<Exact<'_>> {
        let has_day = matches!(self, Self::Date | Self::LocalTimestamp(_) | Self::Instant(_));

        Some(match self {
            _ if has_day && text == "infinity" => Exact::Infinity,
            _ if has_day && text == "-infinity" => Exact::MinusInfinity,
            Self::Date => Exact::Date(iso::parse_date(text)?.try_into().ok()?),
            Self::Time(_) => Exact::Time(iso::parse_time(text).filter(|(_, offset)| *offset == 0)?.0),
            Self::ZonedTime => {
                let (nanos, offset) = iso::parse_time(text)?;
                Exact::ZonedTime { nanos, offset }
            }
            Self::LocalTimestamp(_) | Self::Instant(_) => classify_timestamp(iso::parse_timestamp(text)?),
            Self::Interval => iso::parse_interval(text)?,
            Self::Uuid => Exact::Uuid(parse_uuid(text)?),
            Self::Json | Self::Xml | Self::Enum | Self::EnumSet => Exact::Text(text),
            Self::Year | Self::Duration(_) | Self::VariableDecimal | Self::Bits { .. } => return None,
        })
    }

    fn noun(self) -> &'static str {
        match self {
            Self::Date => "date",
            Self::Time(_) | Self::ZonedTime => "time",
            Self::LocalTimestamp(_) | Self::Instant(_) => "timestamp",
            Self::Year => "year",
            Self::Duration(_) | Self::Interval => "interval",
            Self::VariableDecimal => "decimal",
            Self::Bits { .. } => "string of bits",
            Self::Uuid => "UUID",
            Self::Json | Self::Xml | Self::Enum | Self::EnumSet => "string",
        }
    }
}

impl Exact<'_> {
    /// Returns the nanoseconds since 1970 of a timestamp, or of the midnight with which a date begins.
    #[must_use]
    pub fn epoch_nanos(&self) -> Option<i128> {
        match *self {
            Self::Date(days) => Some(i128::from(days) * DAY_NANOS),
            Self::Timestamp(nanos) => Some(nanos),
            _ => None,
        }
    }
}

fn read_timestamp(number: i64, unit: Unit) -> Exact<'static> {
    match (number, unit) {
        (INFINITY, Unit::Millis) | (i64::MAX, Unit::Nanos) => Exact::Infinity,
        (MINUS_INFINITY, Unit::Millis) | (i64::MIN, Unit::Nanos) => Exact::MinusInfinity,
        _ => classify_timestamp(i128::from(number) * unit.nanos()),
    }
}

fn classify_timestamp(nanos: i128) -> Exact<'static> {
    match Unit::Micros.count(nanos) {
        Ok(INFINITY) => Exact::Infinity,
        Ok(MINUS_INFINITY) => Exact::MinusInfinity,
        _ => Exact::Timestamp(nanos),
    }
}

fn read_decimal(value: &Value) -> Option<BigDecimal> {
    let Value::Int32(scale) = value.field("scale")? else { return None };
    let Value::Bytes(bytes) = value.field("value")? else { return None };
    let Value::Decimal(number) = java::decimal_from_bytes(bytes, *scale).ok()? else { return None };
    Some(number)
}

fn parse_uuid(text: &str) -> Option<u128> {
    let has_groups = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    if !has_groups || text.starts_with('+') {
        return None;
    }
    u128::from_str_radix(&text.replace('-', ""), 16).ok()
}
