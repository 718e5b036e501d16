//! The check that a coordinator still leads its partition, before it answers from memory.
//!
//! A broker that was frozen or cut off may have been replaced without knowing it. Appends fail then by themselves,
//! because no follower acknowledges the records, but the state in its memory is old. So a follower must have received a
//! response of this broker recently. If none has, the request waits for the next fetch. The followers of a healthy
//! cluster fetch at least every `replica.fetch.wait.max.ms`, even if there is nothing to fetch. So the check never
//! fails there.

use klamm_types::{BrokerId, Mono};
use std::time::Duration;

/// The brokers that may have replaced a leader.
#[derive(Clone, Debug)]
pub struct Rivals {
    /// If one of them still follows, none has replaced the leader. `None` if that proves nothing.
    pub followers: Option<Vec<BrokerId>>,
    /// The time without a sign of them after which one may lead.
    pub silence_max: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// No other broker can lead the partition.
    Leads,
    /// Check again after the next fetch of a follower, after new metadata, or at this time.
    WaitUntil(Mono),
    /// Another broker may coordinate, so the request must be refused.
    MayBeDeposed,
}

impl Rivals {
    /// Decides about a request that has waited since `began`. It waits at most for twice the time within which a
    /// healthy follower fetches. `is_followed` tells if one of the brokers has received a response within
    /// `silence_max`.
    pub fn confirm(
        &self,
        began: Mono,
        now: Mono,
        is_followed: impl FnOnce(&[BrokerId]) -> bool,
    ) -> Confirmation {
        let deadline = began.plus(2 * self.silence_max);
        if self.followers.as_deref().is_some_and(|followers| followers.is_empty() || is_followed(followers)) {
            Confirmation::Leads
        } else if now < deadline {
            Confirmation::WaitUntil(deadline)
        } else {
            Confirmation::MayBeDeposed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Confirmation::*, *};

    #[test]
    fn a_leader_needs_a_recent_follower_unless_it_has_no_rival() {
        let check = |followers: Option<&[BrokerId]>, is_followed, now, expected| {
            let rivals =
                Rivals { followers: followers.map(<[_]>::to_vec), silence_max: Duration::from_nanos(10) };
            assert_eq!(
                rivals.confirm(Mono(100), Mono(now), |_| is_followed),
                expected,
                "{rivals:?} at {now}"
            );
        };
        check(Some(&[]), false, 100, Leads);
        check(Some(&[BrokerId(2)]), true, 500, Leads);
        check(Some(&[BrokerId(2)]), false, 119, WaitUntil(Mono(120)));
        check(Some(&[BrokerId(2)]), false, 120, MayBeDeposed);
        check(None, true, 100, WaitUntil(Mono(120)));
        check(None, true, 120, MayBeDeposed);
    }
}
