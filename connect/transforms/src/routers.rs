//! RegexRouter and TimestampRouter.

use crate::{Built, parts::Side};
use jiff::tz::TimeZone;
use klamm_connect_core::{
    DataError, Key, Problem, Settings, Type,
    dates::DatePattern,
    pattern::{Pattern, Replacement},
};

const PATTERN: Key = Key::required("regex", Type::String, "It must match the whole name of the topic.");
const REPLACEMENT: Key =
    Key::required("replacement", Type::String, "It is the new name, with $1 for a group.");
pub const REGEX: &[Key] = &[PATTERN, REPLACEMENT];

pub fn regex(settings: &Settings, _: Side) -> Built {
    let pattern = Pattern::new(PATTERN.name, settings.text(&PATTERN))?;
    let replacement = Replacement::new(pattern, REPLACEMENT.name, settings.text(&REPLACEMENT))?;
    Ok(Box::new(move |record, _| {
        if let Some(topic) =
            replacement.apply(&record.topic).map_err(|problem| DataError(problem.to_string()))?
        {
            record.topic = topic.into();
        }
        Ok(true)
    }))
}

const TOPIC: Key =
    Key::new("topic.format", Type::String, "${topic}-${timestamp}", "The new name of the topic.");
const FORMAT: Key =
    Key::new("timestamp.format", Type::String, "yyyyMMdd", "A pattern of SimpleDateFormat, in UTC.");
pub const TIMESTAMP: &[Key] = &[TOPIC, FORMAT];

pub fn timestamp(settings: &Settings, _: Side) -> Built {
    let pattern =
        DatePattern::new(settings.text(&FORMAT)).map_err(|reason| Problem::error(FORMAT.name, reason))?;
    let topic = settings.text(&TOPIC).to_owned();
    Ok(Box::new(move |record, _| {
        let millis = record.timestamp.ok_or_else(|| DataError("the record has no timestamp".to_owned()))?;
        let time = pattern.format(millis, &TimeZone::UTC)?;
        record.topic = topic.replace("${topic}", &record.topic).replace("${timestamp}", &time).into();
        Ok(true)
    }))
}
