//! From columns to the fields of a record.

use super::keys;
use crate::{
    database::{Address, Column, Dialect, SqlType},
    rest::{self, Rest},
    time::{self, DAY, Times},
};
use bigdecimal::BigDecimal;
use klamm_connect_core::{
    Field, Kind, Logical, Schema, Settings, Value, calendar::Calendar, carried::Cause, logical::iso,
};

/// The handling of a date of MySQL that is not in the calendar.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ZeroDate {
    Null,
    Round,
    Fail,
}

impl ZeroDate {
    fn given(address: &Address) -> Option<Self> {
        Some(match address.parameter("zeroDateTimeBehavior")?.to_lowercase().as_str() {
            "round" => Self::Round,
            "exception" => Self::Fail,
            _ => Self::Null,
        })
    }
}

fn numeric_mapping(settings: &Settings) -> &'static str {
    match settings.choice(&keys::NUMERIC) {
        "" if settings.flag(&keys::NUMERIC_PRECISION) => "precision_only",
        choice => choice,
    }
}

#[derive(Clone)]
pub struct Decoder {
    pub dialect: Dialect,
    pub times: Times,
    /// MySQL's `TIMESTAMP` is selected in UTC. The session keeps its zone, on which a user's SQL may depend.
    pub reads_instants: bool,
    is_mariadb: bool,
    /// The driver takes `TINYINT(1)` for a bit, and a bit for a boolean.
    is_flag_a_bit: bool,
    is_bit_a_boolean: bool,
    numeric: &'static str,
    granularity: &'static str,
    is_unsigned_precise: bool,
    is_year_a_date: bool,
    zero_date: ZeroDate,
    /// The user has chosen what these values become.
    has_chosen_zero_dates: bool,
    has_chosen_unsigned: bool,
}

type Decoded = (Value, Option<Rest>);

impl Decoder {
    pub fn of(settings: &Settings, address: &Address) -> Self {
        // It applies to JDBC's NUMERIC, and MySQL's drivers report DECIMAL.
        let numeric = if address.dialect == Dialect::MySql { "none" } else { numeric_mapping(settings) };
        // MariaDB's driver does not have the parameter.
        let zero_date = ZeroDate::given(address).filter(|_| !address.is_mariadb).unwrap_or(ZeroDate::Null);

        Self {
            dialect: address.dialect,
            times: Times::of(settings, address),
            reads_instants: address.has_exact_instants(),
            is_mariadb: address.is_mariadb,
            is_flag_a_bit: address.flag("tinyInt1isBit") != Some(false),
            is_bit_a_boolean: address.flag("transformedBitIsBoolean").unwrap_or(address.is_mariadb),
            numeric,
            granularity: settings.choice(&keys::GRANULARITY),
            is_unsigned_precise: settings.choice(&keys::UNSIGNED) == "precise",
            is_year_a_date: address.flag("yearIsDateType") != Some(false),
            zero_date,
            has_chosen_zero_dates: address.parameter("zeroDateTimeBehavior").is_some(),
            has_chosen_unsigned: settings.given(&keys::UNSIGNED).is_some(),
        }
    }

    /// The SQL that selects a column as [`Decoder::decode`] reads it.
    pub fn expression(&self, column: &Column) -> String {
        let name = self.dialect.quote(&column.name);
        match (self.dialect, column.kind) {
            (_, SqlType::Bytes) => name,
            (Dialect::MySql, SqlType::Bits(_)) => format!("CAST(CAST({name} AS UNSIGNED) AS CHAR)"),
            // MySQL prints too few digits of some, so they arrive in binary.
            (Dialect::MySql, SqlType::Float32 | SqlType::Float64) => name,
            // A cast would limit a text to max_allowed_packet.
            (Dialect::MySql, SqlType::Text) => name,
            // A zero date has no instant.
            (Dialect::MySql, SqlType::Instant) if self.reads_instants => format!(
                "COALESCE(CAST(CAST('1970-01-01' AS DATETIME(6)) + INTERVAL NULLIF(UNIX_TIMESTAMP({name}), 0) SECOND \
                 AS CHAR), CAST({name} AS CHAR))"
            ),
            (Dialect::MySql, _) => format!("CAST({name} AS CHAR)"),
            // A cast changes some values: it trims char(n), and appends a mask to inet.
            (Dialect::Postgres, SqlType::Text | SqlType::Other) => {
                format!("CASE WHEN num_nulls({name}) = 0 THEN format('%s', {name}) END")
            }
            (Dialect::Postgres, SqlType::Money) => format!("{name}::numeric::text"),
            (Dialect::Postgres, SqlType::ZonedTime) => format!("({name} AT TIME ZONE 'UTC')::time::text"),
            (Dialect::Postgres, _) => format!("{name}::text"),
        }
    }

    /// The types on which the drivers and their parameters have a say.
    fn driver_kind(&self, kind: SqlType) -> SqlType {
        let bit = if self.is_bit_a_boolean { SqlType::Boolean } else { SqlType::Integer(8) };
        match kind {
            SqlType::Flag { is_unsigned } if self.is_flag_a_bit && (self.is_mariadb || !is_unsigned) => bit,
            SqlType::Flag { is_unsigned } => SqlType::Integer(if is_unsigned { 16 } else { 8 }),
            SqlType::Bits(1) if self.is_mariadb => bit,
            SqlType::UnsignedMedium => SqlType::Integer(64),
            SqlType::Year if !self.is_year_a_date => SqlType::Integer(32),
            // The driver reads the digits as a decimal number, or as text.
            SqlType::BitString(..=1) => SqlType::Boolean,
            SqlType::BitString(2..=8) => SqlType::Integer(8),
            SqlType::BitString(_) => SqlType::Bytes,
            SqlType::Money => SqlType::Float64,
            // It reports no digits, and these fit the smallest integer.
            SqlType::Number if !matches!(self.numeric, "" | "none") => SqlType::Integer(8),
            SqlType::Number => SqlType::Decimal { precision: 0, scale: rest::ANY_SCALE },
            kind => kind,
        }
    }

    /// The value of [`rest::TYPE_PARAMETER`].
    pub fn origin(&self, column: &Column) -> Option<&'static str> {
        match self.kind(column) {
            SqlType::Unsigned => Some(rest::UNSIGNED),
            SqlType::Year => Some(rest::YEAR),
            SqlType::Duration => Some(rest::DURATION),
            _ => None,
        }
    }

    /// The type after the settings that choose another.
    pub fn kind(&self, column: &Column) -> SqlType {
        let is_fitted = self.numeric.starts_with("best_fit");
        match self.driver_kind(column.kind) {
            SqlType::Unsigned | SqlType::Bits(64) if self.is_unsigned_precise => {
                SqlType::Decimal { precision: 20, scale: 0 }
            }
            SqlType::Bits(64) => SqlType::Unsigned,
            SqlType::Bits(width) => SqlType::Integer(if width < 8 { 8 } else { 64 }),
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
        match self.kind(column) {
            SqlType::Boolean => Schema::of(Kind::Boolean),
            SqlType::Integer(8) => Schema::of(Kind::Int8),
            SqlType::Integer(16) => Schema::of(Kind::Int16),
            SqlType::Integer(32) => Schema::of(Kind::Int32),
            SqlType::Integer(_) | SqlType::Unsigned => Schema::of(Kind::Int64),
            SqlType::Float32 => Schema::of(Kind::Float32),
            SqlType::Float64 => Schema::of(Kind::Float64),
            SqlType::Decimal { precision, scale } => {
                let mut schema = Schema::of_logical(Logical::Decimal { scale });
                schema.parameters.insert(Schema::PRECISION.to_owned(), precision.to_string());
                schema
            }
            SqlType::Date | SqlType::Year => Schema::of_logical(Logical::Date),
            SqlType::Time | SqlType::ZonedTime | SqlType::Duration => Schema::of_logical(Logical::Time),
            SqlType::Local | SqlType::Instant => match self.granularity {
                "connect_logical" => Schema::of_logical(Logical::Timestamp),
                "micros_long" | "nanos_long" => Schema::of(Kind::Int64),
                _ => Schema::of(Kind::String),
            },
            SqlType::Bytes => Schema::of(Kind::Bytes),
            _ => Schema::of(Kind::String),
        }
    }

    pub fn row_schema(&self, columns: &[Column]) -> Schema {
        let field = |column: &Column| {
            // Java has no such field, and a registry takes a new one only if it is optional.
            let is_extra = matches!(self.kind(column), SqlType::Array | SqlType::Other);
            let schema = self.schema(column).optional(column.is_nullable || is_extra);
            Field { name: column.name.clone(), schema: schema.shared() }
        };
        let origin =
            |column: &Column| Some((rest::type_parameter(&column.name), self.origin(column)?.to_owned()));

        let mut schema = Schema::of(Kind::Struct(columns.iter().map(field).collect()));
        schema.parameters.extend(columns.iter().filter_map(origin));
        schema
    }

    fn turns_zero_to_null(&self, column: &Column) -> bool {
        self.dialect == Dialect::MySql
            && self.zero_date == ZeroDate::Null
            && matches!(column.kind, SqlType::Date | SqlType::Local | SqlType::Instant)
    }

    /// True if the URL asks for null in place of the column's zero dates.
    pub fn expects_zero_dates(&self, column: &Column) -> bool {
        self.has_chosen_zero_dates && self.turns_zero_to_null(column)
    }

    /// Returns the true value, unless [`Decoder::decode`] has given it or the user has chosen that result.
    pub fn carried(&self, kind: SqlType, bytes: &[u8], decoded: Option<&Decoded>) -> Option<(Cause, String)> {
        let text = || String::from_utf8_lossy(bytes).into_owned();
        let has_day = matches!(kind, SqlType::Date | SqlType::Local | SqlType::Instant);
        let days = || time::parse_date(str::from_utf8(bytes).ok()?, Calendar::Gregorian);

        let cause = match decoded {
            _ if has_day && self.dialect == Dialect::MySql && days().is_none() => {
                return (!self.has_chosen_zero_dates).then(|| (Cause::ZeroDate, text()));
            }
            Some((Value::Date(_) | Value::Timestamp(_), _)) if bytes.ends_with(b"infinity") => {
                Cause::Overflow
            }
            Some((value @ (Value::Date(_) | Value::Timestamp(_)), rest)) if has_day => {
                return Some((Cause::JulianDate, self.in_gregorian(value, *rest, bytes)?));
            }
            Some((_, Some(Rest::Unsigned))) if !self.has_chosen_unsigned => Cause::Overflow,
            None if matches!(bytes, b"NaN" | b"Infinity" | b"-Infinity") => Cause::NotADecimal,
            None => Cause::Overflow,
            Some(_) => return None,
        };
        Some((cause, text()))
    }

    /// Returns `None` if the Gregorian calendar gives the value the date of `text`.
    fn in_gregorian(&self, value: &Value, rest: Option<Rest>, text: &[u8]) -> Option<String> {
        let text = str::from_utf8(text).ok().filter(|text| *text < "1583" || text.ends_with(" BC"))?;
        let days = time::parse_date(text, Calendar::Gregorian)?;
        let shift = days - time::parse_date_leniently(text, self.times.calendar)?;

        match (value, rest.unwrap_or(Rest::Micros(0))) {
            _ if shift == 0 => None,
            (Value::Timestamp(millis), Rest::Micros(micros)) => {
                let micros = i128::from(*millis) * 1000 + i128::from(micros + shift * DAY);
                Some(iso::format_timestamp(micros * 1000, 'T') + "Z")
            }
            _ => Some(iso::format_date(days)),
        }
    }

    /// `kind` is the result of [`Decoder::kind`]. Returns `None` for a value that its field cannot hold.
    pub fn decode(&self, column: &Column, kind: SqlType, bytes: &[u8]) -> Option<Decoded> {
        let value = match (self.dialect, column.kind) {
            _ if kind == SqlType::Bytes => Value::Bytes(bytes.to_vec().into()),
            (Dialect::MySql, SqlType::Float32) => Value::Float32(f32::from_le_bytes(bytes.try_into().ok()?)),
            (Dialect::MySql, SqlType::Float64) => Value::Float64(f64::from_le_bytes(bytes.try_into().ok()?)),
            (_, SqlType::BitString(_)) if kind == SqlType::Boolean && bytes.len() != 1 => return None,
            (_, SqlType::Number) if kind.is_integer() => {
                return self.parse(kind, &decimal(str::from_utf8(bytes).ok()?, 0)?.to_plain_string());
            }
            _ => return self.parse(kind, str::from_utf8(bytes).ok()?),
        };
        Some((value, None))
    }

    fn parse(&self, kind: SqlType, text: &str) -> Option<Decoded> {
        let value = match kind {
            SqlType::Boolean => Value::Boolean(!matches!(text, "false" | "0")),
            SqlType::Integer(8) => Value::Int8(text.parse().ok()?),
            SqlType::Integer(16) => Value::Int16(text.parse().ok()?),
            SqlType::Integer(32) => Value::Int32(text.parse().ok()?),
            SqlType::Integer(_) => Value::Int64(text.parse().ok()?),
            SqlType::Unsigned => {
                let bits = text.parse::<u64>().ok()?.cast_signed();
                return Some((Value::Int64(bits), (bits < 0).then_some(Rest::Unsigned)));
            }
            SqlType::Float32 => Value::Float32(text.parse().ok()?),
            SqlType::Float64 => Value::Float64(text.parse().ok()?),
            SqlType::Decimal { scale, .. } => Value::Decimal(decimal(text, scale)?),
            SqlType::Year => {
                Value::Date(self.times.calendar.days(text.parse().ok()?, 1, 1)?.try_into().ok()?)
            }
            SqlType::Date => match (text, time::parse_date_leniently(text, self.times.calendar)) {
                ("infinity", _) => Value::Date(i32::MAX),
                ("-infinity", _) => Value::Date(i32::MIN),
                (_, Some(days)) => Value::Date(days.try_into().ok()?),
                (_, None) => return self.zero(kind, "0001-01-01"),
            },
            SqlType::Time | SqlType::Duration => return self.time(text, self.times.time_offset()),
            SqlType::ZonedTime => return self.time(text, 0),
            SqlType::Local | SqlType::Instant => return self.timestamp(kind, text),
            _ => Value::String(text.to_owned()),
        };
        Some((value, None))
    }

    /// The rest has the whole days and the microseconds.
    fn time(&self, text: &str, offset: i64) -> Option<Decoded> {
        let micros = time::parse_time(text)?;
        // 24:00 does not wrap around to 00:00.
        if micros == DAY && offset == 0 {
            return Some((Value::Time((DAY / 1000).try_into().ok()?), None));
        }

        let in_day = micros.rem_euclid(DAY) / 1000 * 1000;
        let millis = (in_day - offset).rem_euclid(DAY) / 1000;
        Some((Value::Time(millis.try_into().ok()?), rest_of(micros - in_day)))
    }

    fn timestamp(&self, kind: SqlType, text: &str) -> Option<Decoded> {
        let calendar = self.times.calendar;
        let shown = time::parse_date_leniently(text, calendar).and_then(|days| time::add_clock(days, text));
        let micros = match (text, shown) {
            (_, Some(shown)) => self.times.to_instant(kind, shown),
            ("infinity" | "-infinity", _) if self.granularity == "connect_logical" => {
                let millis = if text == "infinity" { time::INFINITY } else { time::MINUS_INFINITY };
                return Some((Value::Timestamp(millis), None));
            }
            (_, None) => return self.zero(kind, "0001-01-01 00:00:00"),
        };
        let iso = || {
            time::format_timestamp_in(self.times.to_shown(SqlType::Local, micros), calendar)
                .replacen(' ', "T", 1)
        };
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

/// `None` if the scale would cut digits.
fn decimal(text: &str, scale: i32) -> Option<BigDecimal> {
    let number: BigDecimal = text.parse().ok()?;
    Some(number.with_scale(scale.into())).filter(|scaled| *scaled == number)
}

fn rest_of(micros: i64) -> Option<Rest> {
    (micros != 0).then_some(Rest::Micros(micros))
}
