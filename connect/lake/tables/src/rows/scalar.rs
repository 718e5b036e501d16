//! One value of a record, and its form in each type of column.

use super::MILLIS;
use arrow_array::types::Decimal128Type;
use iceberg::spec::PrimitiveType as P;
use std::borrow::Cow;

#[derive(Clone, Copy)]
pub enum Scalar<'a> {
    Boolean(bool),
    Int(i32),
    Long(i64),
    /// Above the range of a long.
    Huge(u64),
    Float(f32),
    Double(f64),
    /// Its digits, and its scale.
    Decimal(&'a str, u32),
    Days(i32),
    TimeMillis(i32),
    Millis(i64),
    Text(&'a str),
    Bytes(&'a [u8]),
}

impl<'a> Scalar<'a> {
    pub fn kind(self) -> P {
        match self {
            Self::Boolean(_) => P::Boolean,
            Self::Int(_) => P::Int,
            Self::Long(_) => P::Long,
            Self::Huge(_) => P::Decimal { precision: 38, scale: 0 },
            Self::Float(_) => P::Float,
            Self::Double(_) => P::Double,
            Self::Decimal(_, scale) => P::Decimal { precision: 38, scale: scale.min(38) },
            Self::Days(_) => P::Date,
            Self::TimeMillis(_) => P::Time,
            Self::Millis(_) => P::Timestamptz,
            Self::Text(_) => P::String,
            Self::Bytes(_) => P::Binary,
        }
    }

    pub fn whole(self, kind: &P) -> Option<i64> {
        let micros = |millis: i64| MILLIS.contains(&millis).then(|| millis * 1000);
        match (kind, self) {
            (P::Boolean, Self::Boolean(value)) => Some(value.into()),
            (P::Int | P::Long, Self::Int(value)) | (P::Long, Self::TimeMillis(value)) => Some(value.into()),
            (P::Date, Self::Days(days)) => micros(i64::from(days) * 86_400_000).map(|_| days.into()),
            (P::Int, Self::Long(value)) => i32::try_from(value).ok().map(i64::from),
            (P::Long, Self::Long(value)) => Some(value),
            (P::Time, Self::TimeMillis(millis @ 0..86_400_000)) => micros(millis.into()),
            (P::Timestamptz | P::Timestamp, Self::Millis(millis) | Self::Long(millis)) => micros(millis),
            (P::Timestamptz | P::Timestamp, Self::Days(days)) => micros(i64::from(days) * 86_400_000),
            (P::Timestamptz | P::Timestamp, Self::Text(text)) => parse_micros(text),
            (P::Date, Self::Text(text)) => Some(parse_micros(text)?.div_euclid(86_400_000_000)),
            _ => None,
        }
    }

    pub fn fraction(self) -> Option<f64> {
        match self {
            Self::Int(value) => Some(value.into()),
            Self::Long(value) => Some(value as f64),
            Self::Huge(value) => Some(value as f64),
            Self::Float(value) => Some(value.into()),
            Self::Double(value) => Some(value),
            _ => None,
        }
    }

    pub fn text(self) -> Option<Cow<'a, str>> {
        Some(Cow::Owned(match self {
            Self::Text(text) | Self::Decimal(text, _) => return Some(Cow::Borrowed(text)),
            Self::Boolean(value) => value.to_string(),
            Self::Int(value) => value.to_string(),
            Self::Long(value) => value.to_string(),
            Self::Huge(value) => value.to_string(),
            Self::Float(value) => value.to_string(),
            Self::Double(value) => value.to_string(),
            _ => return None,
        }))
    }

    /// Never rounds.
    pub fn decimal(self, kind: &P) -> Option<i128> {
        let (P::Decimal { precision, scale }, text) = (kind, self.text()?) else { return None };
        let places = text.split_once('.').map_or(0, |(_, places)| places.trim_end_matches('0').len());
        let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || b"-.".contains(&byte));
        let parse =
            || arrow_cast::parse::parse_decimal::<Decimal128Type>(&text, *precision as u8, *scale as i8).ok();
        let fits = |digits: &i128| digits.unsigned_abs() < 10_u128.pow(*precision);
        (is_plain && text.len() <= 41 && places <= *scale as usize).then(parse)?.filter(fits)
    }
}

/// A time without an offset is in UTC. jiff's timestamps end before 9999-12-31, which often stands for "never".
fn parse_micros(text: &str) -> Option<i64> {
    let pieces = jiff::fmt::temporal::Pieces::parse(text).ok()?;
    let local = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    let offset = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
    let time = local.duration_since(jiff::civil::date(1970, 1, 1).into())
        - jiff::SignedDuration::from_secs(offset.into());
    i64::try_from(time.as_micros()).ok().filter(|micros| MILLIS.contains(&micros.div_euclid(1000)))
}
