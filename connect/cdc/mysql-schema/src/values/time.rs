//! Dates and times in the servers' binary and text forms. Instants and durations are microseconds.

use crate::{
    error::{Error, Result},
    input::big_endian,
};
use jiff::tz::{Offset, TimeZone};
use klamm_cdc::types::{DAY, SECOND};
use klamm_connect_core::{calendar::Calendar, logical::iso};

/// A date and a time as the server has them, which no calendar needs to have.
#[derive(Clone, Copy, Default)]
pub(super) struct Civil {
    /// Year, month and day.
    pub date: [i64; 3],
    /// Hours, minutes and seconds.
    pub clock: [i64; 3],
    pub micros: i64,
}

impl Civil {
    pub fn of_date_bits(bits: i64) -> Self {
        Self { date: [bits >> 9, bits >> 5 & 15, bits & 31], ..Self::default() }
    }

    /// From the decimal number `YYYYMMDDhhmmss`.
    pub fn of_digits(number: i64) -> Self {
        Self { date: split_digits(number / 1_000_000), clock: split_digits(number % 1_000_000), micros: 0 }
    }

    /// From the server's packed form: year × 13 + month, and then 5, 5, 6, 6 and 24 bits for the rest.
    pub fn of_packed(packed: i64) -> Self {
        let months = packed >> 46;

        Self {
            date: [months / 13, months % 13, packed >> 41 & 31],
            clock: [packed >> 36 & 31, packed >> 30 & 63, packed >> 24 & 63],
            micros: packed & 0xff_ffff,
        }
    }

    /// Reads what the server prints, and the looser literals that it accepts as defaults.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts =
            text.split(|character: char| !character.is_ascii_digit()).filter(|part| !part.is_empty());
        let first = parts.next()?;
        let number: i64 = first.parse().ok()?;

        let mut civil = Self::default();
        match first.len() {
            6 | 8 => civil.date = split_digits(number),
            12 | 14 => civil = Self::of_digits(number),
            _ => {
                let mut next = || parts.next().map_or(Some(0), |part| part.parse().ok());
                civil.date = [number, next()?, next()?];
                civil.clock = [next()?, next()?, next()?];
            }
        }

        if matches!(first.len(), 2 | 6 | 12) {
            civil.date[0] = full_year(civil.date[0]);
        }
        civil.micros = parse_fraction(parts.next().unwrap_or(""))?;
        Some(civil)
    }

    /// As the server prints it. A date has no `places`.
    pub fn format(self, places: Option<usize>) -> String {
        let Self { date: [year, month, day], clock: [hours, minutes, seconds], micros } = self;
        let text = format!("{year:04}-{month:02}-{day:02} {hours:02}:{minutes:02}:{seconds:02}.{micros:06}");

        text[..places.map_or(10, |places| 20 + places)].trim_end_matches('.').to_owned()
    }

    /// Returns `None` for a date that the calendar does not have.
    pub fn instant(self) -> Result<Option<i64>> {
        let ([year @ 0..=9999, month @ 0..=12, day @ 0..=31], [0..24, ..]) = (self.date, self.clock) else {
            return Err(Error::Damaged("date"));
        };
        let clock = duration(self.clock, self.micros)?;
        Ok(Calendar::Gregorian.days(year, month as i8, day as i8).map(|days| days * DAY + clock))
    }
}

/// Expands a year of two digits in a literal.
pub(super) fn full_year(year: i64) -> i64 {
    if year < 70 { year + 2000 } else { year + 1900 }
}

fn split_digits(number: i64) -> [i64; 3] {
    [number / 10_000, number / 100 % 100, number % 100]
}

fn parse_fraction(digits: &str) -> Option<i64> {
    let mut digits = digits.chars().chain(std::iter::repeat('0')).take(6);
    digits.try_fold(0, |micros, digit| Some(micros * 10 + i64::from(digit.to_digit(10)?)))
}

/// Each of the up to three bytes of a stored fraction stands for two digits.
pub(super) fn fraction(stored: u64, width: usize) -> i64 {
    stored as i64 * 100_i64.pow(3 - width as u32)
}

/// Turns a stored `TIME` or `DATETIME` into the packed form. Its `whole` bytes and its fraction are one big-endian
/// number, from which half the range is to be subtracted.
pub(super) fn unpack(cell: &[u8], whole: usize) -> i64 {
    let signed = big_endian(cell).wrapping_sub(1 << (8 * cell.len() - 1)) as i64;
    let width = cell.len() - whole;
    let unit = 1 << (8 * width);

    let magnitude = signed.unsigned_abs();
    let packed = ((magnitude / unit) << 24) as i64 | fraction(magnitude % unit, width);
    packed.wrapping_mul(signed.signum())
}

fn duration(clock: [i64; 3], micros: i64) -> Result<i64> {
    let ([hours @ 0..=838, minutes @ 0..60, seconds @ 0..60], 0..SECOND) = (clock, micros) else {
        return Err(Error::Damaged("time"));
    };
    Ok((hours * 3600 + minutes * 60 + seconds) * SECOND + micros)
}

pub(super) fn duration_of_packed(packed: i64) -> Result<i64> {
    let magnitude = packed.saturating_abs();
    let Civil { clock: [_, minutes, seconds], micros, .. } = Civil::of_packed(magnitude);

    Ok(duration([magnitude >> 36, minutes, seconds], micros)? * packed.signum())
}

/// From the decimal number `hhhmmss`.
pub(super) fn duration_of_digits(number: i64) -> Result<i64> {
    Ok(duration(split_digits(number.abs()), 0)? * number.signum())
}

/// Reads `[-][days ]hours:minutes[:seconds][.fraction]`, or the digits alone.
pub(super) fn parse_duration(text: &str) -> Option<i64> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let (days, clock) = whole.split_once(' ').unwrap_or(("0", whole));

    let mut parts = std::iter::once(days).chain(clock.split(':'));
    let mut next = || parts.next().unwrap_or("0").parse::<u32>().ok().map(i64::from);
    let first = next()? * 24 + next()?;
    let clock = if whole.contains([':', ' ']) { [first, next()?, next()?] } else { split_digits(first) };

    Some(sign * duration(clock, parse_fraction(fraction)?).ok()?)
}

/// Converts a literal from its own offset or the session's zone. Returns `None` for the zone `SYSTEM`.
pub(crate) fn timestamp_in_utc(text: &str, session_zone: &str) -> Option<String> {
    let has_offset = |(local, offset): &(&str, &str)| local.contains(':') && offset.starts_with(['+', '-']);
    let with_offset = text.split_at_checked(text.len().saturating_sub("+00:00".len())).filter(has_offset);
    let (local, zone) = with_offset.unwrap_or((text, session_zone));

    let zone = match iso::parse_offset(zone) {
        Some(seconds) => TimeZone::fixed(Offset::from_seconds(seconds).ok()?),
        None => TimeZone::get(zone).ok()?,
    };
    let local = jiff::Timestamp::from_microsecond(Civil::parse(local)?.instant().ok()??).ok()?;
    let instant = zone.to_timestamp(Offset::UTC.to_datetime(local)).ok()?;

    (instant != local || with_offset.is_some())
        .then(|| Offset::UTC.to_datetime(instant).to_string().replace('T', " "))
}
