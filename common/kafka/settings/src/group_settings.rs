//! The effective settings of one group: its own values within the limits of the broker, or those of the broker.

use crate::{ConfigError, FromSetting, Key, Layers, OffsetReset, Values, group_def, keys};
use klamm_types::Str;
use std::{ops::RangeInclusive, time::Duration};

/// The times of one kind of group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub assignment_interval: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// `klamm.max.lag.ms`
    pub max_lag: Option<Duration>,
    pub consumer: Timing,
    pub share: Timing,
    pub streams: Timing,
    pub share_record_lock_duration: Duration,
    /// `klamm.share.release.delay.ms`
    pub share_release_delay: Duration,
    pub share_delivery_count_limit: i16,
    pub share_partition_max_record_locks: u32,
    pub share_auto_offset_reset: OffsetReset,
    pub share_read_committed: bool,
    pub share_renew_acknowledge_enable: bool,
    pub dead_letter_topic: Option<Str>,
    pub dead_letter_copies_record: bool,
    pub streams_standby_replicas: u32,
    pub streams_initial_rebalance_delay: Duration,
    pub streams_task_offset_interval: Duration,
}

impl Default for GroupSettings {
    fn default() -> Self {
        let none = &Values::new();
        Self::new(Layers { broker: none, all_brokers: none, file: none }, none)
    }
}

impl GroupSettings {
    /// `own` was valid when it was set. A value outside of the present limits of the broker counts as the nearest limit.
    #[must_use]
    pub fn new(layers: Layers<'_>, own: &Values) -> Self {
        let text =
            |name: &str| group_def(name).ok().and_then(|definition| layers.topic_value(definition, own));
        let number = |name: &str| {
            let value = text(name).and_then(|text| text.parse::<u32>().ok()).unwrap_or_default();
            let limits = own.contains_key(name).then(|| limits(layers, name)).flatten();
            limits.map_or(value, |limits| value.min(*limits.end()).max(*limits.start()))
        };
        let time = |name: &str| Duration::from_millis(number(name).into());
        let is = |name: &str, value: &str| text(name).is_some_and(|text| *text == *value);
        let timing = |kind: &str| Timing {
            session_timeout: time(&format!("{kind}.session.timeout.ms")),
            heartbeat_interval: time(&format!("{kind}.heartbeat.interval.ms")),
            assignment_interval: time(&format!("{kind}.assignment.interval.ms")),
        };
        let reset = text("share.auto.offset.reset").and_then(|text| OffsetReset::parse(&text));
        let max_lag = text("klamm.max.lag.ms").and_then(|text| text.parse().ok());
        Self {
            max_lag: max_lag.map(Duration::from_millis),
            consumer: timing("consumer"),
            share: timing("share"),
            streams: timing("streams"),
            share_record_lock_duration: time("share.record.lock.duration.ms"),
            share_release_delay: time("klamm.share.release.delay.ms"),
            share_delivery_count_limit: number("share.delivery.count.limit").try_into().unwrap_or(i16::MAX),
            share_partition_max_record_locks: number("share.partition.max.record.locks"),
            share_auto_offset_reset: reset.unwrap_or_default(),
            share_read_committed: is("share.isolation.level", "read_committed"),
            share_renew_acknowledge_enable: is("share.renew.acknowledge.enable", "true"),
            dead_letter_topic: text("errors.deadletterqueue.topic.name").filter(|name| !name.is_empty()),
            dead_letter_copies_record: is("errors.deadletterqueue.copy.record.enable", "true"),
            streams_standby_replicas: number("streams.num.standby.replicas"),
            streams_initial_rebalance_delay: time("streams.initial.rebalance.delay.ms"),
            streams_task_offset_interval: time("streams.task.offset.interval.ms"),
        }
    }
}

/// Checks valid values of a group against the limits of the broker, and against each other.
pub fn check_group_together(layers: Layers<'_>, own: &Values) -> Result<(), ConfigError> {
    for (name, value) in own {
        if let (Some(limits), Ok(value)) = (limits(layers, name), value.trim().parse::<u32>())
            && !limits.contains(&value)
        {
            let (min, max) = limits.into_inner();
            let text = match name.as_str() {
                "streams.num.standby.replicas" => format!("{name} must be less than or equal to {max}"),
                "streams.task.offset.interval.ms" => format!("{name} must be greater than or equal to {min}"),
                _ => format!(
                    "{name} must be in the range {min} to {max} inclusive. The broker sets these limits."
                ),
            };
            return Err(ConfigError::Together(text));
        }
    }
    let GroupSettings { consumer, share, streams, .. } = GroupSettings::new(layers, own);
    let kinds = [("consumer", consumer), ("share", share), ("streams", streams)];
    match kinds.into_iter().find(|(_, timing)| timing.session_timeout <= timing.heartbeat_interval) {
        Some((kind, _)) => Err(ConfigError::Together(format!(
            "{kind}.session.timeout.ms must be greater than {kind}.heartbeat.interval.ms"
        ))),
        None => Ok(()),
    }
}

/// The values that the broker allows for a setting of groups.
fn limits(layers: Layers<'_>, name: &str) -> Option<RangeInclusive<u32>> {
    fn between<T: FromSetting>(layers: Layers<'_>, min: Key<T>, max: Key<T>) -> (T, T) {
        (layers.read(min), layers.read(max))
    }
    let numbers = |min, max| {
        let (min, max): (u32, u32) = between(layers, min, max);
        Some(min..=max)
    };
    let times = |min, max| {
        let (min, max): (Duration, Duration) = between(layers, min, max);
        Some(min.as_millis().try_into().ok()?..=max.as_millis().try_into().ok()?)
    };
    match name {
        "consumer.assignment.interval.ms" => times(
            keys::GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS,
            keys::GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS,
        ),
        "consumer.heartbeat.interval.ms" => times(
            keys::GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS,
            keys::GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS,
        ),
        "consumer.session.timeout.ms" => {
            times(keys::GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS, keys::GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS)
        }
        "share.assignment.interval.ms" => {
            times(keys::GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS, keys::GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS)
        }
        "share.heartbeat.interval.ms" => {
            times(keys::GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS, keys::GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS)
        }
        "share.session.timeout.ms" => {
            times(keys::GROUP_SHARE_MIN_SESSION_TIMEOUT_MS, keys::GROUP_SHARE_MAX_SESSION_TIMEOUT_MS)
        }
        "share.record.lock.duration.ms" => times(
            keys::GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS,
            keys::GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS,
        ),
        "share.delivery.count.limit" => {
            numbers(keys::GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT, keys::GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT)
        }
        "share.partition.max.record.locks" => numbers(
            keys::GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS,
            keys::GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS,
        ),
        "streams.assignment.interval.ms" => times(
            keys::GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS,
            keys::GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS,
        ),
        "streams.heartbeat.interval.ms" => times(
            keys::GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS,
            keys::GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS,
        ),
        "streams.session.timeout.ms" => {
            times(keys::GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS, keys::GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS)
        }
        "streams.num.standby.replicas" => Some(0..=layers.read(keys::GROUP_STREAMS_MAX_STANDBY_REPLICAS)),
        "streams.task.offset.interval.ms" => {
            let min = layers.read(keys::GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS);
            Some(min.as_millis().try_into().ok()?..=i32::MAX.unsigned_abs())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(pairs: &[(&str, &str)]) -> Values {
        pairs.iter().map(|(name, value)| (Str::from(*name), Str::from(*value))).collect()
    }

    #[test]
    fn own_values_apply_within_the_limits_of_the_broker() {
        let check = |file: &[(&str, &str)], own: Option<&str>, seconds: u64, is_valid: bool| {
            let own = values(own.map(|value| ("consumer.session.timeout.ms", value)).as_slice());
            let layers = Layers { broker: &Values::new(), all_brokers: &Values::new(), file: &values(file) };
            assert_eq!(GroupSettings::new(layers, &own).consumer.session_timeout.as_secs(), seconds);
            assert_eq!(check_group_together(layers, &own).is_ok(), is_valid, "{file:?} {own:?}");
        };
        let low = [("group.consumer.min.session.timeout.ms", "1000")];
        check(&[], None, 45, true);
        check(&[("group.consumer.session.timeout.ms", "50000")], None, 50, true);
        check(&[], Some(" 60000"), 60, true);
        check(&[], Some("60001"), 60, false);
        check(&[], Some("6000"), 45, false);
        check(&low, Some("6000"), 6, true);
        check(&low, Some("5000"), 5, false);
    }

    #[test]
    fn the_allowed_lag_is_optional_and_may_exceed_32_bits() {
        let none = &Values::new();
        let max_lag = |value| {
            let own = values(&[("klamm.max.lag.ms", value)]);
            GroupSettings::new(Layers { broker: none, all_brokers: none, file: none }, &own).max_lag
        };
        assert_eq!(max_lag(" 5184000000"), Some(Duration::from_secs(60 * 86_400)));
        assert_eq!(max_lag("-1"), None);
        assert_eq!(GroupSettings::default().max_lag, None);
    }

    #[test]
    fn flags_and_texts_are_read_in_their_normal_form() {
        let own =
            values(&[("share.renew.acknowledge.enable", "False"), ("share.auto.offset.reset", "earliest ")]);
        let none = &Values::new();
        let settings = GroupSettings::new(Layers { broker: none, all_brokers: none, file: none }, &own);
        assert!(
            !settings.share_renew_acknowledge_enable
                && GroupSettings::default().share_renew_acknowledge_enable
        );
        assert_eq!(settings.share_auto_offset_reset, OffsetReset::Earliest);
    }
}
