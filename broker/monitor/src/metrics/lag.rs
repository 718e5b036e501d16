//! Metrics of the lag of consumer groups.

use super::definitions::{FloatGauge, MetricRegistry, Series, metrics, views};
use prometheus_client::metrics::gauge::Gauge;

metrics! {
    struct LagMetrics {
        /// Messages after the committed offsets of a group that this broker coordinates, in all partitions of a topic
        messages: Series<Gauge, 2> = series("group_lag_messages", &["group", "topic"], Gauge::default),
        /// Time since the append of the oldest message of a topic that a group has not committed
        seconds: Series<FloatGauge, 2> = series("group_lag_seconds", &["group", "topic"], Gauge::default),
        /// Messages of a topic that were deleted before a group committed them, if there are any. They count until an
        /// hour after the group has jumped ahead
        expired: Series<Gauge, 2> = series("group_expired_messages", &["group", "topic"], Gauge::default),
    }
}

pub(super) fn define(registry: &mut MetricRegistry) {
    let LagMetrics { messages, seconds, expired } = LagMetrics::new(registry);
    views! { registry, node:
        /// Pairs of group and topic without lag metrics, because they exceed the limits or a leader did not report the
        /// lag
        integer "group_lag_omitted" = node.lags.omitted;
    }

    registry.at_scrape(move |node| {
        messages.clear();
        seconds.clear();
        expired.clear();
        for lag in &node.lags.topics {
            let labels = || [lag.group.to_string(), lag.topic.to_string()];
            messages.at(labels()).set(lag.messages);
            seconds.at(labels()).set(lag.age.as_millis() as f64 / 1000.0);
            if lag.expired > 0 {
                expired.at(labels()).set(lag.expired);
            }
        }
    });
}
