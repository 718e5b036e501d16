//! Numbers, sizes and times as people read and type them. All times are in UTC.

use crate::form::Invalid;
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use std::time::Duration;

/// Groups the digits by thousands.
pub fn count(number: impl TryInto<i128>) -> String {
    let mut text = number.try_into().unwrap_or(i128::MAX).to_string();
    let first = usize::from(text.starts_with('-')) + 1;
    for at in (first..text.len().saturating_sub(2)).rev().step_by(3) {
        text.insert(at, ',');
    }
    text
}

/// Returns the number with its noun, which gets an s unless there is one.
pub fn counted(number: impl TryInto<i128>, noun: &str) -> String {
    let number = count(number);
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

pub fn bytes(bytes: f64) -> String {
    scaled(bytes, 1024.0, &[" B", " KiB", " MiB", " GiB", " TiB", " PiB"])
}

/// Returns at most four digits and a suffix.
pub fn short(number: f64) -> String {
    scaled(number, 1000.0, &["", "k", "M", "G", "T"])
}

fn scaled(number: f64, step: f64, units: &[&str]) -> String {
    let power = (0..units.len()).rfind(|power| number >= step.powi(*power as i32)).unwrap_or(0);
    let value = number / step.powi(power as i32);
    let digits = format!("{value:.*}", usize::from(value < 100.0));
    format!("{}{}", digits.trim_end_matches(".0"), units[power])
}

pub fn duration(time: Duration) -> String {
    match time.as_secs() {
        0..10 => format!("{} s", short(time.as_secs_f64())),
        seconds @ 10..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds @ 7200..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", count(seconds / 86_400)),
    }
}

/// Formats milliseconds since the Unix epoch. A record can have any number there.
pub fn time(millis: i64) -> String {
    match Timestamp::from_millisecond(millis) {
        Ok(time) if millis >= 0 => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
        _ => millis.to_string(),
    }
}

/// Parses a date with or without a time and an offset, milliseconds since the Unix epoch, or an age such as `15m`.
pub fn parse_time(text: &str, now_millis: i64) -> Result<i64, Invalid> {
    let age = || {
        let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
        let seconds: i64 = match unit.trim() {
            "s" => 1,
            "m" | "min" => 60,
            "h" => 3600,
            "d" => 86_400,
            _ => return None,
        };
        Some(now_millis.saturating_sub(number.parse::<i64>().ok()?.saturating_mul(seconds * 1000)))
    };
    let civil = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    let date = || text.parse::<Timestamp>().ok().or_else(civil).map(Timestamp::as_millisecond);
    // negative timestamps have other meanings in ListOffsets
    let millis = text.parse().ok().or_else(age).or_else(date).map(|millis: i64| millis.max(0));
    millis.ok_or_else(|| {
        Invalid(format!("\"{text}\" is no time such as 2026-01-31 14:30 (UTC), 15m, 2h or 7d."))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_readable() {
        assert_eq!(
            [count(0), count(999), count(-123), count(-1_234_567)],
            ["0", "999", "-123", "-1,234,567"]
        );
        assert_eq!([bytes(0.0), bytes(1536.0), bytes(52_428_800.0)], ["0 B", "1.5 KiB", "50 MiB"]);
        assert_eq!([short(0.5), short(120.4), short(12_300.0)], ["0.5", "120", "12.3k"]);
        assert_eq!([time(1500), time(-1)], ["1970-01-01 00:00:01.500", "-1"]);
        assert_eq!(time(i64::MAX), i64::MAX.to_string());
    }

    #[test]
    fn times_are_read_in_each_form() {
        let check = |text, expected| assert_eq!(parse_time(text, 7_200_000).ok(), expected, "{text}");
        check("1234", Some(1234));
        check("-2", Some(0));
        check("15m", Some(6_300_000));
        check("999999999999999999d", Some(0));
        check("1970-01-02", Some(86_400_000));
        check("1970-01-01 00:01", Some(60_000));
        check("1970-01-01 00:00:01.500", Some(1500));
        check("1970-01-01T02:00:00+01:00", Some(3_600_000));
        check("yesterday", None);
        check("", None);
    }
}
