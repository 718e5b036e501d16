//! Whether clients still use the topic of a deleted Topic. Such a topic is only deleted with consent.
//!
//! An application that is removed together with its Topic needs some time to stop. So only the end of the wait counts:
//! the traffic since a sample, and the groups that have members on the topic when it is due.
//!
//! But a User that is deleted with the Topic locks out its running clients, and many of them then crash. So if a broker
//! has denied a user of the topic during the wait, silence proves nothing, and the clients at the start of the wait
//! count too. That denial may name a group or a transactional id instead of the topic, or be a failed login.

use crate::deletion::NOTICE_SECONDS_MAX;
use std::collections::{BTreeMap, BTreeSet};

/// The sample is taken this long before a deletion. That leaves pods their default 30 seconds to stop.
pub const SAMPLE_LEAD_SECONDS: i64 = 75;

/// A deletion waits until its sample has this age, for example after a restart of the operator.
pub const SAMPLE_AGE_MIN_SECONDS: i64 = 60;

/// The counters of one topic on one broker. They begin at zero when the broker starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub produced: u64,
    pub consumed: u64,
}

/// The counters of one topic, by broker.
pub type TrafficSample = BTreeMap<i32, Counts>;

/// The seconds since the last requests of clients, at any broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LastRequests {
    /// By topic: a write, a fetch, or a denied attempt.
    pub topics: BTreeMap<String, i64>,
    /// By user: a denied request for any resource, or a failed login.
    pub denials: BTreeMap<String, i64>,
    /// The users of each of `topics`.
    pub users: BTreeMap<String, BTreeSet<String>>,
}

/// Stands for users that a broker cannot name. They may be anybody.
pub const ANY_USER: &str = "";

impl LastRequests {
    /// Describes the clients that move no records. `waited` is the number of seconds since the deletion was noticed.
    #[must_use]
    pub fn silent_clients(&self, topic: &str, waited: i64) -> Option<&'static str> {
        let unused = *self.topics.get(topic)?;
        let is_since_deletion = |seconds: i64| seconds <= waited + NOTICE_SECONDS_MAX;
        let is_user = |name: &String| {
            name == ANY_USER
                || self.users.get(topic).is_none_or(|all| all.contains(name) || all.contains(ANY_USER))
        };
        let is_locked_out =
            self.denials.iter().any(|(name, seconds)| is_since_deletion(*seconds) && is_user(name));

        if unused <= SAMPLE_LEAD_SECONDS {
            Some("clients that wait for records or are denied access")
        } else if is_since_deletion(unused) && is_locked_out {
            Some("clients that may have stopped only because they were denied access")
        } else {
            None
        }
    }
}

/// Returns true if a broker has lost its counters between two samples, so that their difference proves nothing.
#[must_use]
pub fn has_lost_counts(before: &TrafficSample, after: &TrafficSample) -> bool {
    before.iter().any(|(broker, then)| {
        let now = after.get(broker).copied().unwrap_or_default();
        now.produced < then.produced || now.consumed < then.consumed
    })
}

/// Describes the clients of a topic. Returns `None` if it has none.
#[must_use]
pub fn clients(before: &TrafficSample, after: &TrafficSample, groups: &BTreeSet<String>) -> Option<String> {
    let has_moved = |count: fn(&Counts) -> u64| {
        after.iter().any(|(broker, now)| count(now) > 0 && before.get(broker).map(count) != Some(count(now)))
    };

    let producers = has_moved(|counts| counts.produced).then(|| "producers".to_owned());
    let consumers = match groups.first() {
        Some(group) if groups.len() == 1 => Some(format!("the consumer group {group}")),
        Some(group) => Some(format!("{} consumer groups, such as {group}", groups.len())),
        None => has_moved(|counts| counts.consumed).then(|| "consumers".to_owned()),
    };

    let all = Vec::from_iter(producers.into_iter().chain(consumers));
    (!all.is_empty()).then(|| all.join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(all: &[(i32, u64, u64)]) -> TrafficSample {
        all.iter().map(|&(broker, produced, consumed)| (broker, Counts { produced, consumed })).collect()
    }

    fn check(before: &[(i32, u64, u64)], after: &[(i32, u64, u64)], groups: &[&str]) -> Option<String> {
        clients(&sample(before), &sample(after), &groups.iter().map(|name| (*name).to_owned()).collect())
    }

    #[test]
    fn traffic_and_members_are_use() {
        assert_eq!(check(&[(0, 5, 5)], &[(0, 5, 5)], &[]), None);
        assert_eq!(check(&[(0, 5, 5)], &[(0, 6, 5)], &[]).unwrap(), "producers");
        assert_eq!(check(&[(0, 5, 5)], &[(0, 5, 5), (1, 0, 1)], &[]).unwrap(), "consumers");
        assert_eq!(check(&[], &[(0, 1, 1)], &["a"]).unwrap(), "producers and the consumer group a");
        assert_eq!(check(&[], &[], &["a", "b"]).unwrap(), "2 consumer groups, such as a");
    }

    #[test]
    fn a_restart_of_a_broker_spoils_the_sample() {
        let before = sample(&[(0, 5, 5)]);

        assert!(has_lost_counts(&before, &sample(&[])));
        assert!(has_lost_counts(&before, &sample(&[(0, 5, 0)])));
        assert!(!has_lost_counts(&before, &sample(&[(0, 5, 5), (1, 0, 1)])));
    }
}
