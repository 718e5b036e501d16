//! Compares the dates and times of records with those in a filter.

use crate::{
    Fields, Literal, Test, Value, json,
    times::{self, EPOCH, SECOND_NANOS},
};
use jiff::{civil::Time, fmt::temporal::Pieces};
use klamm_registry_formats::avro::Logical;
use std::cmp::Ordering;

/// A literal as a time, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Instant(i128),
    /// A date, or a date and a time, without an offset.
    Civil(i128),
    TimeOfDay(i128),
}

impl Moment {
    /// Unlike the timestamp of a record, a field can be before 1970 and finer than a millisecond.
    pub fn parse(text: &str, now_millis: Option<i64>) -> Option<Self> {
        let text = text.trim();
        if json::is_number(text) {
            return None;
        }

        if let Ok(pieces) = Pieces::parse(text) {
            let civil = pieces.date().to_datetime(pieces.time().unwrap_or(Time::MIN));
            let nanos = civil.duration_since(EPOCH).as_nanos();
            return match pieces.to_numeric_offset() {
                Some(offset) => Some(Self::Instant(nanos - i128::from(offset.seconds()) * SECOND_NANOS)),
                None => pieces.time_zone_annotation().is_none().then_some(Self::Civil(nanos)),
            };
        }

        if text.contains(':') {
            // The parser would ignore an offset.
            let time = text.parse::<Time>().ok().filter(|_| !text.contains(['+', '-', '[']))?;
            return Some(Self::TimeOfDay(time.duration_since(Time::MIN).as_nanos()));
        }

        let millis: i64 = match text.strip_prefix('@') {
            Some(digits) => digits.parse().ok()?,
            // `parse_time` stops at 1970, so the age is measured from the largest time.
            None => now_millis? - (i64::MAX - klamm_units::parse_time(text, i64::MAX).ok()?),
        };
        Some(Self::Instant(i128::from(millis) * 1_000_000))
    }
}

/// The reason continues "the value …".
type Compared<T> = Option<Result<T, &'static str>>;

/// Returns `None` unless both the field and the literal are times.
pub(crate) fn passes(test: &Test, value: &Value<'_>, fields: &dyn Fields, path: &[&str]) -> Compared<bool> {
    let field = || fields.logical(path);

    Some(match (test, value) {
        (Test::Equals(Literal { time: Some(time), .. }), Value::Number(digits)) => {
            compare(field()?, digits, *time)?.map(Ordering::is_eq)
        }
        (Test::Differs(Literal { time: Some(time), .. }), Value::Number(digits)) => {
            compare(field()?, digits, *time)?.map(Ordering::is_ne)
        }
        (Test::Ordered(orders, Literal { time: Some(time), .. }), Value::Number(digits)) => {
            compare(field()?, digits, *time)?.map(|order| orders.contains(&order))
        }
        (Test::Contains(Literal { number: None, text, .. }), Value::Number(digits)) => {
            // `007` is no JSON number, but can be a part of the digits.
            let readable = times::to_text(field()?, digits).filter(|_| text.contains(['-', ':']))?;
            Ok(readable.contains(text))
        }
        (Test::Contains(Literal { time: Some(time), .. }), Value::Json(array)) if array.starts_with('[') => {
            let element = fields.logical(&[path, &["0"]].concat())?;
            let orders = json::children(array).filter_map(|(_, digits)| compare(element, digits, *time));
            orders.map(|order| order.map(Ordering::is_eq)).find(|is_equal| *is_equal != Ok(false))?
        }
        _ => return None,
    })
}

fn compare(logical: Logical, digits: &str, time: Moment) -> Compared<Ordering> {
    let stored = times::to_nanos(logical, digits)?;

    Some(match (logical, time) {
        (Logical::Time(_), Moment::TimeOfDay(nanos)) => Ok(stored.cmp(&nanos)),
        (Logical::Time(_), _) => Err("has a time of day where the filter has a date"),
        (_, Moment::TimeOfDay(_)) => Err("has a date where the filter has a time of day"),
        (Logical::LocalTimestamp(_), Moment::Instant(_)) => {
            Err("has a local timestamp, so the filter needs a date without a time zone")
        }
        (_, Moment::Instant(nanos) | Moment::Civil(nanos)) => Ok(stored.cmp(&nanos)),
    })
}
