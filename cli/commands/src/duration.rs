//! Durations such as `7d`, in options and in the settings that take milliseconds.

use crate::output;
use jiff::{Span, SpanRelativeTo};
use std::{ops::RangeInclusive, time::Duration};

const FORMS: &str = "write a duration such as 500ms, 30s, 10m, 1h30m or 7d";

/// A day has 24 hours. Months and years have no fixed length, and `1:30` could mean two things.
pub fn parse(text: &str) -> Result<Duration, &'static str> {
    let span = text.trim().parse::<Span>().ok().filter(|_| !text.contains(':'));
    let duration = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());

    let duration = duration.and_then(|signed| Duration::try_from(signed).ok());
    duration.filter(|duration| duration.subsec_nanos().is_multiple_of(1_000_000)).ok_or(FORMS)
}

/// A plain number is milliseconds.
pub fn parse_millis(text: &str) -> Result<Duration, &'static str> {
    text.trim().parse().map(Duration::from_millis).or_else(|_| parse(text))
}

/// A plain number is seconds.
pub fn parse_seconds(text: &str) -> Result<Duration, &'static str> {
    text.trim().parse().map(Duration::from_secs).or_else(|_| parse(text))
}

/// Returns a parser for an option that takes whole seconds.
pub fn seconds_in(range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<u64, String> + Clone {
    move |text| match parse_seconds(text)? {
        time if time.subsec_nanos() == 0 && range.contains(&time.as_secs()) => Ok(time.as_secs()),
        _ => Err(format!("it takes {} to {} whole seconds", range.start(), range.end())),
    }
}

/// Returns the value as Kafka takes it. Whatever is no duration stays, for the brokers to judge.
pub fn in_setting(name: &str, value: String) -> String {
    if !name.ends_with(".ms") {
        return value;
    }

    if name.ends_with("retention.ms") && value.parse().is_ok_and(|millis: u32| (1..1000).contains(&millis)) {
        output::progress(format_args!(
            "warning: {name}={value} keeps data for {value} milliseconds; {name}={value}d means days"
        ));
    }
    parse(&value).map_or(value, |duration| duration.as_millis().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_in_milliseconds_takes_a_duration() {
        for (value, expected) in
            [("7d", "604800000"), ("1w", "604800000"), ("1h30m", "5400000"), ("1.5s", "1500"), ("5ms", "5")]
        {
            assert_eq!(in_setting("segment.ms", value.to_owned()), expected);
        }
        for value in ["7", "-1", "-7d", "1mo", "1y", "1us", "01:30:00", "soon", ""] {
            assert_eq!(in_setting("segment.ms", value.to_owned()), value);
        }
        assert_eq!(in_setting("retention.bytes", "7m".to_owned()), "7m");
    }

    #[test]
    fn an_option_in_seconds_takes_a_duration() {
        let parse = seconds_in(1..=3600);
        assert_eq!(["15", "2m", "1h"].map(&parse), [15, 120, 3600].map(Ok));
        assert!(["0", "2h", "1500ms", "x"].iter().all(|text| parse(text).is_err()));
    }
}
