//! The plan of the ConsumerGroups of a Cluster. It changes only settings, never offsets.

mod claims;
mod status;

pub use claims::Claims;
pub use status::{Measurement, Outcome, status};

use crate::{Reason, Refusal, kafka_settings};
use klamm_evidence::Trend;
use klamm_metadata::config::group_def;
use klamm_operator_api::ConsumerGroup;
use std::{collections::BTreeMap, time::Duration};

/// The setting behind `spec.maxLag`.
pub const MAX_LAG: &str = "klamm.max.lag.ms";

pub type Settings = BTreeMap<String, String>;
/// `None` resets a setting to its default.
pub type Changes = BTreeMap<String, Option<String>>;

#[must_use]
pub fn group_id(group: &ConsumerGroup) -> &str {
    group.spec.group_id.as_deref().or(group.metadata.name.as_deref()).unwrap_or_default()
}

/// Returns the names of the settings that the object has set, or was about to set.
#[must_use]
pub fn recorded_keys(group: &ConsumerGroup) -> &[String] {
    group.status.as_ref().and_then(|status| status.config_keys.as_deref()).unwrap_or_default()
}

/// Returns the allowed lag in a group's settings.
#[must_use]
pub fn max_lag(settings: &Settings) -> Option<Duration> {
    settings.get(MAX_LAG)?.trim().parse().ok().map(Duration::from_millis)
}

/// Returns false if the group has left this topic, which is then no part of its lag, also for autoscalers.
#[must_use]
pub fn is_read(trend: Option<&Trend>, topic: &str) -> bool {
    trend.is_none_or(|trend| trend.left_topics.iter().all(|left| left != topic))
}

/// Returns the settings that the spec asks for.
///
/// # Errors
/// Refuses unknown settings and wrong values.
pub fn settings(group: &ConsumerGroup) -> Result<Settings, Refusal> {
    let invalid = |message: String| Refusal::new(Reason::InvalidConfig, format!("spec.config: {message}"));
    if !(1..=255).contains(&group_id(group).chars().count()) {
        return Err(Refusal::new(Reason::InvalidSpec, "spec.groupId must have 1 to 255 characters"));
    }

    let mut settings = kafka_settings::to_text("spec.config", group.spec.config.as_ref())?;
    if settings.contains_key(MAX_LAG) {
        return Err(invalid(format!("use spec.maxLag instead of {MAX_LAG}")));
    }
    for (key, value) in &settings {
        let checked = group_def(key).and_then(|definition| definition.check(value));
        checked.map_err(|error| invalid(error.to_string()))?;
    }

    if let Some(text) = &group.spec.max_lag {
        settings.insert(MAX_LAG.to_owned(), max_lag_millis(text)?);
    }
    Ok(settings)
}

fn max_lag_millis(text: &str) -> Result<String, Refusal> {
    let is_valid = |millis: &String| group_def(MAX_LAG).is_ok_and(|one| one.check(millis).is_ok());
    let millis = klamm_units::parse_duration_millis(text).map(|millis| millis.to_string());

    millis.filter(is_valid).ok_or_else(|| {
        let message =
            format!("spec.maxLag: {text:?} is not a duration of at least 1s, such as 30s, 5m or 1h30m");
        Refusal::new(Reason::InvalidSpec, message)
    })
}

/// Of the group's `actual` settings that are not `wanted`, only those in `set_before` return to their defaults.
#[must_use]
pub fn changes(wanted: &Settings, set_before: &[String], actual: &Settings) -> Changes {
    let is_set = |key: &String, value: &String| {
        let present = actual.get(key).zip(group_def(key).ok());
        present.is_some_and(|(present, definition)| definition.is_same(present, value))
    };

    let set = wanted.iter().filter(|(key, value)| !is_set(key, value));
    let reset = set_before.iter().filter(|key| !wanted.contains_key(*key) && actual.contains_key(*key));

    set.map(|(key, value)| (key.clone(), Some(value.clone())))
        .chain(reset.map(|key| (key.clone(), None)))
        .collect()
}

/// Explains how the settings change if a spec with `wanted` replaces `current`.
#[must_use]
pub fn preview(wanted: &Settings, current: Option<&ConsumerGroup>) -> Vec<String> {
    let before = current.and_then(|current| settings(current).ok()).unwrap_or_default();
    let set_before: Vec<String> = before.keys().cloned().collect();

    let explain = |(key, value): (String, Option<String>)| match (value, before.get(&key)) {
        (Some(value), Some(old)) => format!("{key}={value}, was {old}"),
        (Some(value), None) => format!("{key}={value}"),
        (None, _) => format!("{key} returns to its default"),
    };
    changes(wanted, &set_before, &before).into_iter().map(explain).collect()
}
