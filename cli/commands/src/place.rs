//! A place in a partition, as users write it.

use jiff::{SignedDuration, Timestamp, civil::DateTime, tz::TimeZone};
use klamm_client::{Offsets, Position};
use klamm_sdk::{Cluster, PartitionKey, ResetTo};
use klamm_types::Offset;

const TIMES: &str =
    "a time is like 90s, 10m, 2h or 7d (ago), 2026-01-31T08:00:00Z, or @MILLISECONDS since 1970";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Start,
    End,
    Offset(Offset),
    /// Milliseconds since the Unix epoch.
    Time(i64),
}

impl Place {
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::parse_at(text, Timestamp::now())
    }

    /// Refuses a plain number, which could be taken for an offset.
    pub fn parse_time(text: &str) -> Result<Self, String> {
        time(text.trim(), Timestamp::now()).map(Self::Time).ok_or_else(|| TIMES.to_owned())
    }

    fn parse_at(text: &str, now: Timestamp) -> Result<Self, String> {
        match (text.trim().to_lowercase().as_str(), text.trim().parse()) {
            ("start" | "earliest" | "beginning", _) => Ok(Self::Start),
            ("end" | "latest", _) => Ok(Self::End),
            (_, Ok(offset @ 0..)) => Ok(Self::Offset(Offset(offset))),
            _ => time(text.trim(), now)
                .map(Self::Time)
                .ok_or_else(|| format!("write start, end, an offset from 0 on, or a time; {TIMES}")),
        }
    }

    /// Returns an offset as it is, also if a partition does not have it.
    pub async fn offsets(self, cluster: &Cluster, partitions: &[PartitionKey]) -> klamm_sdk::Result<Offsets> {
        let position = match self {
            Self::Start => Position::Start,
            Self::End => Position::End,
            Self::Time(time) => Position::Since(time),
            Self::Offset(offset) => return Ok(partitions.iter().map(|key| (key.clone(), offset)).collect()),
        };
        cluster.offsets(partitions, position).await
    }
}

impl From<Place> for ResetTo {
    fn from(place: Place) -> Self {
        match place {
            Place::Start => Self::Start,
            Place::End => Self::End,
            Place::Offset(offset) => Self::Offset(offset),
            Place::Time(time) => Self::Time(time),
        }
    }
}

/// A time without a zone is in UTC.
fn time(text: &str, now: Timestamp) -> Option<i64> {
    if let Some(millis) = text.strip_prefix('@') {
        return millis.parse().ok().filter(|millis| *millis >= 0);
    }
    if !text.contains(['-', '+']) {
        let span: jiff::Span = text.parse().ok()?;
        let ago: SignedDuration = span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
        return Some(now.checked_sub(ago).ok()?.as_millisecond()).filter(|_| !ago.is_negative());
    }
    let in_utc = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    text.parse::<Timestamp>().ok().or_else(in_utc).map(Timestamp::as_millisecond)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_read() {
        const DAY: i64 = 86_400_000;
        let now = Timestamp::from_millisecond(10 * DAY).unwrap();
        let check =
            |text, expected: Option<Place>| assert_eq!(Place::parse_at(text, now).ok(), expected, "{text}");
        check("Earliest", Some(Place::Start));
        check("20260131", Some(Place::Offset(Offset(20_260_131))));
        check("1h30m", Some(Place::Time(10 * DAY - 5_400_000)));
        check("7d", Some(Place::Time(3 * DAY)));
        check("PT1M", Some(Place::Time(10 * DAY - 60_000)));
        check("@5", Some(Place::Time(5)));
        check("1970-01-02", Some(Place::Time(DAY)));
        check("1970-01-02 00:00:01.5", Some(Place::Time(DAY + 1500)));
        check("1970-01-02T01:00:00+01:00", Some(Place::Time(DAY)));
        for wrong in ["", "-1", "-5m", "@-1", "soon", "1970-13-01"] {
            check(wrong, None);
        }
    }
}
