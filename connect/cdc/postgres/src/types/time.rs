//! Dates, times and intervals, from a session with `DateStyle=ISO`, `IntervalStyle=iso_8601` and `TimeZone=UTC`.

use super::{
    Refusal::{self, Malformed},
    text::{number, split},
};
use klamm_cdc::types::{DAY, SECOND, TimeForm, format_timestamp};
use klamm_connect_core::{Value, calendar::Calendar, carried::Cause, logical::iso};

/// A twelfth of 365.25 days.
const MONTH: i64 = 2_629_800 * SECOND;

/// Debezium's microseconds and days for `infinity` and `-infinity`.
const INFINITY: i64 = 9_223_372_036_825_200_000;
const MINUS_INFINITY: i64 = -9_223_372_036_832_400_000;
const INFINITE_DAYS: i32 = -2_147_472_692;
const MINUS_INFINITE_DAYS: i32 = -2_147_472_691;

const OUT_OF_RANGE: Refusal = Refusal::Misfit(Cause::Overflow);

pub fn date(text: &str, form: TimeForm) -> Result<Value, Refusal> {
    let days = match text {
        "infinity" | "-infinity" if form == TimeForm::Iso => return Ok(Value::String(text.to_owned())),
        "infinity" => INFINITE_DAYS,
        "-infinity" => MINUS_INFINITE_DAYS,
        _ => parse_days(text.trim_end_matches(" BC"), text.ends_with(" BC"))?,
    };

    Ok(form.date(days))
}

pub fn time(text: &str, form: TimeForm) -> Result<Value, Refusal> {
    form.time(parse_clock(text)?).ok_or(Malformed)
}

pub fn zoned_time(text: &str) -> Result<Value, Refusal> {
    let (clock, zone) = text.split_at(text.find(['+', '-']).ok_or(Malformed)?);
    let offset = i64::from(iso::parse_offset(zone).ok_or(Malformed)?) * SECOND;

    TimeForm::Iso.time((parse_clock(clock)? - offset).rem_euclid(DAY)).ok_or(Malformed)
}

pub fn timestamp(text: &str, form: TimeForm) -> Result<Value, Refusal> {
    let micros = match (text, form) {
        ("infinity", TimeForm::Nanos) => return Ok(Value::Int64(i64::MAX)),
        ("-infinity", TimeForm::Nanos) => return Ok(Value::Int64(i64::MIN)),
        ("infinity", _) => INFINITY.into(),
        ("-infinity", _) => MINUS_INFINITY.into(),
        _ => parse_timestamp(text, "")?,
    };

    form.timestamp(micros).ok_or(OUT_OF_RANGE)
}

pub fn zoned_timestamp(text: &str, places: usize) -> Result<Value, Refusal> {
    match text {
        "infinity" | "-infinity" => Ok(Value::String(text.to_owned())),
        _ => Ok(format_timestamp(parse_timestamp(text, "+00")?, places)),
    }
}

/// Reads text such as `P1Y-2DT4H6.5S`.
pub fn interval(text: &str, as_text: bool) -> Result<Value, Refusal> {
    if matches!(text, "infinity" | "-infinity") {
        return if as_text { Ok(Value::String(text.to_owned())) } else { Err(OUT_OF_RANGE) };
    }

    let text = text.strip_prefix('P').ok_or(Malformed)?;
    let (calendar, clock) = text.split_once('T').unwrap_or((text, ""));
    let [years, months, days] = split_units(calendar, ['Y', 'M', 'D'])?;
    let [hours, minutes, seconds] = split_units(clock, ['H', 'M', 'S'])?;

    let mut micros = i128::from(match seconds.strip_prefix('-') {
        Some(seconds) => -parse_seconds(seconds)?,
        None => parse_seconds(seconds)?,
    });
    let parts =
        [(years, 12 * MONTH), (months, MONTH), (days, DAY), (hours, 3600 * SECOND), (minutes, 60 * SECOND)];
    for (count, unit) in parts {
        micros += i128::from(number::<i64>(count)?) * i128::from(unit);
    }

    if as_text {
        return Ok(Value::String(format!("P{years}Y{months}M{days}DT{hours}H{minutes}M{seconds}S")));
    }
    micros.try_into().map(Value::Int64).map_err(|_| OUT_OF_RANGE)
}

fn split_units(mut text: &str, units: [char; 3]) -> Result<[&str; 3], Refusal> {
    let counts = units.map(|unit| {
        let (count, rest) = text.split_once(unit).unwrap_or(("0", text));
        text = rest;
        count
    });
    if text.is_empty() { Ok(counts) } else { Err(Malformed) }
}

fn parse_days(text: &str, is_before_christ: bool) -> Result<i32, Refusal> {
    let (year, rest) = split(text, '-')?;
    let (month, day) = split(rest, '-')?;
    let year = i64::from(number::<u32>(year)?);
    let year = if is_before_christ { 1 - year } else { year };

    let days = Calendar::Gregorian.days(year, number(month)?, number(day)?);
    days.and_then(|days| days.try_into().ok()).ok_or(Malformed)
}

fn parse_seconds(text: &str) -> Result<i64, Refusal> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let missing_places = 6usize.checked_sub(fraction.len()).ok_or(Malformed)?;
    let micros = number::<u32>(fraction)? * 10u32.pow(missing_places as u32);

    Ok(i64::from(number::<u8>(whole)?) * SECOND + i64::from(micros))
}

fn parse_clock(text: &str) -> Result<i64, Refusal> {
    let (hours, rest) = split(text, ':')?;
    let (minutes, seconds) = split(rest, ':')?;
    let minutes = i64::from(number::<u8>(hours)?) * 60 + i64::from(number::<u8>(minutes)?);

    let micros = minutes * 60 * SECOND + parse_seconds(seconds)?;
    if micros <= DAY { Ok(micros) } else { Err(Malformed) }
}

fn parse_timestamp(text: &str, zone: &str) -> Result<i128, Refusal> {
    let local = text.strip_suffix(" BC").unwrap_or(text).strip_suffix(zone).ok_or(Malformed)?;
    let (date, clock) = split(local, ' ')?;
    let days = parse_days(date, text.ends_with(" BC"))?;

    Ok(i128::from(days) * i128::from(DAY) + i128::from(parse_clock(clock)?))
}
