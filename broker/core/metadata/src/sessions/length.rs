//! The length of a session on a slow link.
//!
//! A broker sends a heartbeat only after the response to the one before. If the round trip is longer than the
//! heartbeat interval, both ends see that without telling each other: the broker as its round trip, and the controller
//! as the time between two heartbeats. Both lengthen the session then. The controller lengthens it more, so that the
//! broker's session still ends before the controller fences it.

use crate::mutants;
use std::time::Duration;

/// The last round trips of a broker's heartbeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RoundTrips([Duration; 3]);

impl RoundTrips {
    pub fn record(&mut self, round_trip: Duration) {
        self.0.rotate_right(1);
        self.0[0] = round_trip;
    }

    /// The session for which the broker may count on an answered heartbeat, from the time at which it was sent. The
    /// next answer comes two round trips after that time.
    #[must_use]
    pub fn session_of_broker(&self, interval: Duration, timeout: Duration) -> Duration {
        timeout.max(self.lasting(interval) * 3)
    }

    /// The silence after which the controller fences the broker.
    pub(super) fn session_of_controller(&self, interval: Duration, timeout: Duration) -> Duration {
        timeout.max(self.lasting(interval) * 4)
    }

    /// The shortest round trip, so that one pause lengthens nothing. Zero unless it clearly exceeds the interval.
    pub(super) fn lasting(&self, interval: Duration) -> Duration {
        let shortest = self.0.into_iter().min().unwrap_or_default();
        if shortest > interval * 5 / 4 && !mutants::FixedSessions.active() {
            shortest
        } else {
            Duration::ZERO
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_delays_lengthen_a_session() {
        let millis = Duration::from_millis;
        let check = |measured: &[u64], interval, timeout, expected: [u64; 2]| {
            let (mut trips, interval, timeout) = (RoundTrips::default(), millis(interval), millis(timeout));
            measured.iter().for_each(|one| trips.record(millis(*one)));
            let sessions =
                [trips.session_of_broker(interval, timeout), trips.session_of_controller(interval, timeout)];
            assert_eq!(sessions, expected.map(millis), "{measured:?}");
        };
        check(&[], 150, 600, [600, 600]);
        check(&[150, 5000, 5000], 150, 600, [600, 600]);
        check(&[300, 310, 305], 150, 600, [900, 1200]);
        check(&[300, 310, 305, 150], 150, 600, [600, 600]);
        check(&[510, 510, 510], 500, 1000, [1000, 1000]);
    }
}
