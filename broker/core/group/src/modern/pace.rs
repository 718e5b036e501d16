//! The heartbeat interval that a member is told.
//!
//! A member learns of a change only from its next heartbeat, so a partition that moves waits up to one interval for its
//! former owner and one for its new owner. Changes come in bursts: applications start, scale and restart several
//! members in a row. So the interval is short after a change, and grows with the time since then.
//!
//! librdkafka gives a heartbeat up after one interval, so the interval must also stay well above the time of an answer.

use super::to_millis;
use std::time::Duration;

const SHORTEST: Duration = Duration::from_millis(100);
/// Limits the heartbeats of a large group to 500 in a second.
const FOR_EACH_MEMBER: Duration = Duration::from_millis(2);

/// The time for which a member that has missed an answer gets no short interval.
pub(super) const CAUTION: Duration = Duration::from_secs(60);

/// An answer can wait for four writes: a commit before it on its connection, the confirmation of the leadership, the
/// batch in progress, and its own. The rest is a margin.
const WRITES_IN_INTERVAL: u32 = 6;

/// The shortest interval of an impatient member that waits for nothing.
const SHORTEST_OF_IMPATIENT: Duration = Duration::from_secs(2);

/// How long a client waits for the answer to a heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Patience {
    #[default]
    RequestTimeout,
    /// If the link becomes slower than that, no answer reaches the client, not even one with a longer interval.
    OneInterval,
}

/// Recognises librdkafka and its bindings by the software name and version of ApiVersions.
#[must_use]
pub fn is_librdkafka(name: &str, version: &str) -> bool {
    name.starts_with("confluent-kafka") || name.contains("rdkafka") || version.contains("rdkafka")
}

impl Patience {
    /// Recognizes librdkafka and its bindings by the software in their ApiVersions request.
    #[must_use]
    pub fn of_software(name: &str, version: &str) -> Self {
        if is_librdkafka(name, version) { Self::OneInterval } else { Self::RequestTimeout }
    }

    /// Raises the interval of a member that waits for no partition, so that it survives a link that slows down.
    #[must_use]
    pub fn lengthen(self, interval_ms: i32, configured: Duration) -> i32 {
        match self {
            Self::RequestTimeout => interval_ms,
            Self::OneInterval => interval_ms.max(to_millis(SHORTEST_OF_IMPATIENT.min(configured))),
        }
    }
}

/// What is known of the time that an answer takes.
#[derive(Clone, Copy, Debug)]
pub struct AnswerDelay {
    /// The time of a write, or of a whole answer. That may have waited for only one write.
    pub in_broker: Duration,
    /// Between the member and the broker.
    pub round_trip: Duration,
}

impl AnswerDelay {
    /// Raises an interval, at most to the configured one, so that the next answer arrives within it.
    #[must_use]
    pub fn lengthen(self, interval_ms: i32, configured: Duration) -> i32 {
        let in_broker = self.in_broker.saturating_mul(WRITES_IN_INTERVAL);
        let shortest = in_broker.saturating_add(self.round_trip.saturating_mul(2));
        interval_ms.max(to_millis(shortest.min(configured)))
    }
}

/// `quiet` is the time since the last change of the group. The result is never more than `configured`.
pub(super) fn interval(configured: Duration, members: usize, quiet: Duration, is_waiting: bool) -> Duration {
    let shortest = SHORTEST.max(FOR_EACH_MEMBER.saturating_mul(members.try_into().unwrap_or(u32::MAX)));
    let of_waiting = shortest.max(quiet / 16);
    configured.min(if is_waiting { of_waiting } else { of_waiting.saturating_mul(2) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_grows_to_the_configured_one() {
        let check = |members, quiet, is_waiting, expected| {
            let found = interval(Duration::from_secs(5), members, Duration::from_secs(quiet), is_waiting);
            assert_eq!(found, Duration::from_millis(expected));
        };
        check(2, 0, true, 100);
        check(2, 0, false, 200);
        check(2, 8, true, 500);
        check(2, 40, false, 5000);
        check(2, 300, true, 5000);
        check(1000, 0, true, 2000);
    }

    #[test]
    fn slow_answers_and_slow_links_lengthen_the_interval() {
        for (in_broker, round_trip, expected) in
            [(5, 10, 200), (0, 700, 1400), (300, 50, 1900), (0, 60_000, 5000)]
        {
            let delay = AnswerDelay {
                in_broker: Duration::from_millis(in_broker),
                round_trip: Duration::from_millis(round_trip),
            };
            assert_eq!(delay.lengthen(200, Duration::from_secs(5)), expected);
        }
    }
}
