//! The time for which a broker knows that nobody has replaced it, and what it does after that time.
//! `docs/internals/leases.md` has the reasons.

use crate::mutants;
use klamm_types::Mono;
use std::time::Duration;

/// A lease outlasts the heartbeat interval by this much.
const HEARTBEAT_DELAY_MAX: Duration = Duration::from_millis(450);

/// The time that a broker without a lease takes to hear of a successor, on a fast network.
pub const INQUIRY: Duration = Duration::from_millis(800);

/// The interval between two calls of [`Inquiry::permit`] without a lease.
pub const INQUIRY_TICK: Duration = Duration::from_millis(100);

/// A longer time between two ticks is a pause of this process, in which it has heard nothing.
const PAUSE_MIN: Duration = Duration::from_millis(500);

/// The lease that one heartbeat gives on a fast link.
///
/// It is short even if the session is long. The controller may have another `broker.session.timeout.ms` than the
/// broker, and it waits only a second for a hand-over.
#[must_use]
pub fn lease_length(heartbeat_interval: Duration, session: Duration) -> Duration {
    session.min(heartbeat_interval + HEARTBEAT_DELAY_MAX)
}

/// What a broker knows about its leaderships.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The controller elects no successor before this time without telling the broker.
    Leased(Mono),
    Unknown,
    /// The controller or another broker has said so.
    Fenced,
}

/// Decides how long the leaders of a broker may acknowledge records without their followers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Inquiry {
    /// Since then the broker has had no lease, has been running, and has not heard that it is fenced.
    since: Option<Mono>,
    last_tick: Mono,
    is_over: bool,
}

impl Inquiry {
    /// Returns the end of the permit. It is always near, so it ends by itself in a pause of this process. `length` is
    /// [`INQUIRY`] with the measured delays.
    pub fn permit(&mut self, now: Mono, standing: Standing, length: Duration) -> Option<Mono> {
        let was_paused = now.since(self.last_tick) > PAUSE_MIN;
        if was_paused || standing != Standing::Unknown {
            *self = Self::default();
        }
        self.last_tick = now;

        match standing {
            Standing::Leased(end) => Some(end),
            Standing::Fenced => None,
            Standing::Unknown if mutants::AwaitLeaseForEver.active() => None,
            Standing::Unknown => {
                let since = *self.since.get_or_insert(now);
                self.is_over |= now.since(since) >= length;
                self.is_over.then(|| now.plus(PAUSE_MIN))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Standing::*, *};

    fn at(millis: u64) -> Mono {
        Mono(millis * 1_000_000)
    }

    fn check(steps: &[(u64, Standing, Option<u64>)]) {
        let mut inquiry = Inquiry::default();
        for (now, standing, expected) in steps {
            assert_eq!(inquiry.permit(at(*now), *standing, INQUIRY), expected.map(at), "at {now}");
        }
    }

    #[test]
    fn a_broker_goes_on_if_it_hears_of_no_successor() {
        check(&[
            (0, Leased(at(600)), Some(600)),
            (600, Unknown, None),
            (1000, Unknown, None),
            (1400, Unknown, Some(1900)),
            (1500, Fenced, None),
        ]);
    }

    #[test]
    fn its_own_pause_starts_the_inquiry_again() {
        check(&[
            (0, Unknown, None),
            (2000, Unknown, None),
            (2400, Unknown, None),
            (2800, Unknown, Some(3300)),
            (3301, Unknown, None),
        ]);
    }

    #[test]
    fn a_lease_never_outlasts_the_session() {
        let millis = Duration::from_millis;
        assert_eq!(lease_length(millis(150), millis(9000)), millis(600));
        assert_eq!(lease_length(millis(150), millis(400)), millis(400));
    }
}
