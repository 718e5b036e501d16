//! Durations and points in time that people type.

use jiff::{Span, SpanRelativeTo, Timestamp, civil::DateTime, tz::TimeZone};

/// Each unit with its milliseconds.
const UNITS: [(&str, u128); 6] =
    [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000), ("min", 60_000), ("d", 86_400_000)];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    #[error(
        "a time is like 90s, 10m, 1h30m or 7d (ago), 2026-01-31 14:30 (UTC), or @MILLISECONDS since 1970"
    )]
    Unknown,
    #[error(
        "it can be read in several ways; write 2026-01-31 14:30 (UTC), 1h30m (ago), or @MILLISECONDS since 1970"
    )]
    Ambiguous,
}

/// Reads a duration such as `1m30s`, with the units that custom resources allow: `ms`, `s`, `m` and `h`.
pub fn parse_duration_millis(text: &str) -> Option<u64> {
    sum_millis(text, &UNITS[..4])?.try_into().ok()
}

/// Reads an age, a date with or without a time and an offset, or `@MILLISECONDS`. Returns milliseconds since 1970.
///
/// A plain number is refused, since it could be an offset. A time before 1970 becomes 0, since negative timestamps have
/// other meanings in ListOffsets.
pub fn parse_time(text: &str, now_millis: i64) -> Result<i64, TimeError> {
    let text = text.trim();
    let millis = if let Some(millis) = text.strip_prefix('@') {
        millis.parse().ok().filter(|millis| *millis >= 0)
    } else if text.parse::<i64>().is_ok() {
        None
    } else {
        age_millis(text).map(|age| now_millis.saturating_sub(age)).or_else(|| date_millis(text))
    };
    millis.map(|millis| millis.max(0)).ok_or(TimeError::Unknown)
}

/// Like [`parse_time`], for a field that holds only times. Eight digits are a date there. Other numbers are
/// milliseconds since 1970, unless they look like seconds or like a date without its separators.
pub fn parse_time_or_number(text: &str, now_millis: i64) -> Result<i64, TimeError> {
    let text = text.trim();
    // `14:30:00` is a valid age, but in such a field it rather means a time of day.
    if text.contains(':') && age_millis(text).is_some() {
        return Err(TimeError::Ambiguous);
    }
    let Ok(number) = text.parse::<i64>() else { return parse_time(text, now_millis) };

    let begins_with_year = text.starts_with("19") || text.starts_with("20");
    let millis = match text.len() {
        8 if begins_with_year => date_millis(text),
        4 | 6 | 12 | 14 if begins_with_year => None,
        8 | 10 => None,
        _ => Some(number),
    };
    millis.map(|millis| millis.max(0)).ok_or(TimeError::Ambiguous)
}

/// jiff reads the longer forms, such as `1.5 hours` and `PT1M`, up to 20,000 years.
fn age_millis(text: &str) -> Option<i64> {
    if let Some(millis) = sum_millis(text, &UNITS) {
        return Some(millis.try_into().unwrap_or(i64::MAX));
    }

    let span =
        text.parse::<Span>().ok().filter(|span| !span.is_negative() && !text.starts_with(['+', '-']))?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_millis().try_into().ok()
}

fn date_millis(text: &str) -> Option<i64> {
    let time = match text.parse::<Timestamp>() {
        Ok(time) => time,
        Err(_) => TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok()?,
    };
    Some(time.as_millisecond())
}

/// Adds one or more whole numbers, each with its unit.
fn sum_millis(mut text: &str, units: &[(&str, u128)]) -> Option<u128> {
    let mut sum: u128 = 0;
    loop {
        let (number, rest) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
        let (unit, rest) =
            rest.split_at(rest.find(|letter: char| letter.is_ascii_digit()).unwrap_or(rest.len()));
        let (_, factor) = units.iter().find(|(name, _)| *name == unit)?;
        sum = sum.checked_add(number.parse::<u128>().ok()?.checked_mul(*factor)?)?;

        if rest.is_empty() {
            return Some(sum);
        }
        text = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 7_200_000;

    #[test]
    fn durations_are_parsed() {
        assert_eq!(
            ["0s", "5ms", "1m30s", "2h"].map(parse_duration_millis),
            [0, 5, 90_000, 7_200_000].map(Some)
        );
        assert_eq!(["", "30", "s", "1d", "1m5", "999999999999999h"].map(parse_duration_millis), [None; 6]);
    }

    #[test]
    fn times_are_read_in_each_form() {
        for (text, expected) in [
            ("15m", Some(6_300_000)),
            (" 15 min ", Some(6_300_000)),
            ("1h30m", Some(1_800_000)),
            ("1.5 hours", Some(1_800_000)),
            ("PT1M", Some(7_140_000)),
            ("999999999999999999d", Some(0)),
            ("@20270131", Some(20_270_131)),
            ("1970-01-02", Some(86_400_000)),
            ("1970-01-01 00:01", Some(60_000)),
            ("19700101T0001", Some(60_000)),
            ("1970-01-01 00:00:01.500", Some(1500)),
            ("1970-01-01T02:00:00+01:00", Some(3_600_000)),
            ("1969-12-31T23:59:59.999Z", Some(0)),
            ("+5m", None),
            ("-5m", None),
            ("yesterday", None),
            ("", None),
        ] {
            assert_eq!(parse_time(text, NOW).ok(), expected, "{text}");
            assert_eq!(parse_time_or_number(text, NOW).ok(), expected, "{text}");
        }
    }

    #[test]
    fn a_date_without_separators_is_no_time_in_1970() {
        for (text, expected) in
            [("20270131", 1_801_353_600_000), ("1801353600000", 1_801_353_600_000), ("1234", 1234), ("-2", 0)]
        {
            assert_eq!(parse_time_or_number(text, NOW), Ok(expected), "{text}");
            assert_eq!(parse_time(text, NOW), Err(TimeError::Unknown), "{text}");
        }

        for text in ["2027", "20270231", "31012027", "202701311430", "1801353600", "14:30:00"] {
            assert_eq!(parse_time_or_number(text, NOW), Err(TimeError::Ambiguous), "{text}");
        }
    }
}
