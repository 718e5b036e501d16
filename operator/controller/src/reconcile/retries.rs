//! Pauses before failed reconciliations are repeated. They grow, so that an error that concerns thousands of objects does not overload the
//! API server. A change of the object triggers a reconciliation at once. The code reads no clock.

use crate::pauses::Pauses;
use klamm_types::Mono;
use std::{collections::HashMap, time::Duration};

/// Pause after the first failure. It doubles with each further one.
const FIRST: Duration = Duration::from_secs(2);
/// Time without a failure after which an object counts as new.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

/// Number of consecutive failures after which the status names the error.
const LASTING: u32 = 3;

/// Kind, namespace and name of an object.
pub(crate) type Key = (&'static str, String, String);

/// The consecutive failures of each object.
#[derive(Default)]
pub(crate) struct Retries(HashMap<Key, Failures>);

struct Failures {
    count: u32,
    last: Mono,
    pauses: Pauses,
}

impl Retries {
    /// Records a failure and returns the pause before the next attempt.
    pub(crate) fn failed(&mut self, key: Key, now: Mono) -> Duration {
        self.0.retain(|_, failures| now.since(failures.last) < FORGOTTEN_AFTER);
        let failures = self.0.entry(key).or_insert_with(|| Failures {
            count: 0,
            last: now,
            pauses: Pauses::starting_at(FIRST),
        });
        (failures.count, failures.last) = (failures.count.saturating_add(1), now);
        failures.pauses.next_pause()
    }

    /// Returns true if the last reconciliations of this object have failed.
    pub(crate) fn is_lasting(&self, key: &Key) -> bool {
        self.0.get(key).is_some_and(|failures| failures.count >= LASTING)
    }

    pub(crate) fn succeeded(&mut self, key: &Key) {
        self.0.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> Key {
        ("Topic", "shop".to_owned(), name.to_owned())
    }

    #[test]
    fn pauses_double_up_to_the_maximum() {
        let mut retries = Retries::default();
        let mut check = |name: &str, at: u64, expected: u64, is_lasting: bool| {
            let now = Mono::default().plus(Duration::from_secs(at));
            assert_eq!(retries.failed(key(name), now), Duration::from_secs(expected), "{name} at {at}");
            assert_eq!(retries.is_lasting(&key(name)), is_lasting, "{name} at {at}");
        };
        for (at, expected) in [(0, 2), (2, 4), (6, 8), (14, 16), (30, 32), (62, 32), (94, 32)] {
            check("a", at, expected, at >= 6);
        }
        check("b", 95, 2, false); // each object has its own pause
        check("a", 96, 32, true);
        check("a", 96 + 600, 2, false); // the failures are too old
        retries.succeeded(&key("a"));
        assert_eq!(retries.0.len(), 0, "old failures of other objects are removed too");
    }

    #[test]
    fn a_success_resets_the_pause() {
        let mut retries = Retries::default();
        let mut fails = |expected: u64| {
            assert_eq!(retries.failed(key("a"), Mono::default()), Duration::from_secs(expected));
            retries.0.len()
        };
        assert_eq!((fails(2), fails(4)), (1, 1));
        retries.succeeded(&key("a"));
        assert_eq!(retries.failed(key("a"), Mono::default()), FIRST);
    }
}
