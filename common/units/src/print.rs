//! Numbers, sizes and times that people read. Scripts read them too, so each form stays as it is.

use jiff::Timestamp;
use std::time::Duration;

const SIZES: [&str; 7] = [" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"];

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

/// Returns the shortest form of a size or a rate: `1.5 KiB`, `50 MiB`.
pub fn bytes(bytes: f64) -> String {
    scaled(bytes, 1024.0, &SIZES)
}

/// Always has one decimal from 1 KiB on, so that sizes line up: `12 B`, `50.0 MiB`.
pub fn bytes_in_column(count: u64) -> String {
    match count.checked_ilog(1024).unwrap_or(0) as usize {
        0 => format!("{count} B"),
        power => format!("{:.1}{}", count as f64 / (1u64 << (10 * power)) as f64, SIZES[power]),
    }
}

/// Returns `12 bytes` or `50.0 MiB`.
pub fn bytes_in_sentence(count: u64) -> String {
    if count < 1024 { format!("{count} bytes") } else { bytes_in_column(count) }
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

/// Returns a duration in one unit, from `0.2 s` to `7 days`.
pub fn duration(time: Duration) -> String {
    match time.as_secs() {
        0..10 => format!("{} s", short(time.as_secs_f64())),
        10..172_800 => duration_in_sentence(time),
        seconds => format!("{} days", count(seconds / 86_400)),
    }
}

/// Returns a whole number of one unit, from `200 ms` to `168 h`.
pub fn duration_in_sentence(time: Duration) -> String {
    match time.as_secs() {
        0 => format!("{} ms", time.as_millis()),
        seconds @ 1..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

/// Formats milliseconds since the Unix epoch. A record can have any number there.
pub fn time(millis: i64) -> String {
    match Timestamp::from_millisecond(millis) {
        Ok(time) if millis >= 0 => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
        _ => millis.to_string(),
    }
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
    fn sizes_have_units() {
        let sizes = [0, 1023, 1536, 5 << 30, u64::MAX].map(bytes_in_column);
        assert_eq!(sizes, ["0 B", "1023 B", "1.5 KiB", "5.0 GiB", "16.0 EiB"]);
        assert_eq!([1023, 1024].map(bytes_in_sentence), ["1023 bytes", "1.0 KiB"]);
    }

    #[test]
    fn durations_have_one_unit() {
        let times = [200, 119_000, 120_000, 7_200_000, 604_800_000].map(Duration::from_millis);
        assert_eq!(times.map(duration), ["0.2 s", "119 s", "2 min", "2 h", "7 days"]);
        assert_eq!(times.map(duration_in_sentence), ["200 ms", "119 s", "2 min", "2 h", "168 h"]);
    }
}
