//! The proof that a coordinator without a lease still leads its partition, before it answers from memory.
//!
//! 1. After the request has arrived, the coordinator asks each replica that can be elected for its leader epoch.
//! 2. A successor is one of them, and it applies its epoch before it accepts a record.
//! 3. So if none knows a newer epoch, nobody else had committed anything when the request arrived.
//!
//! This needs neither a controller nor a clock.

use crate::mutants;
use klamm_protocol::ErrorCode;
use klamm_types::BrokerId;

/// What a replica says about the coordinator's leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Testimony {
    NoNewerEpoch,
    NewerEpoch,
}

impl Testimony {
    /// Reads the result of a fetch in that epoch. A replica compares the epoch before the offset.
    #[must_use]
    pub fn of_fetch(code: ErrorCode) -> Option<Self> {
        match code {
            ErrorCode::None | ErrorCode::OffsetOutOfRange | ErrorCode::UnknownLeaderEpoch => {
                Some(Self::NoNewerEpoch)
            }
            ErrorCode::FencedLeaderEpoch => Some(Self::NewerEpoch),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    Leads,
    /// The coordinator's leader epoch is over.
    Deposed,
    Unproven,
}

/// The replicas that may have replaced a coordinator, and have not denied it yet.
#[derive(Clone, Debug)]
pub struct Rivals(pub Vec<BrokerId>);

impl Rivals {
    pub fn record(&mut self, rival: BrokerId, testimony: Testimony) -> Confirmation {
        debug_assert!(self.0.contains(&rival), "each rival is heard once");
        if testimony == Testimony::NewerEpoch {
            return Confirmation::Deposed;
        }

        self.0.retain(|other| *other != rival && !mutants::TrustOneFollower.active());
        if self.0.is_empty() && !mutants::IgnoreFollowerEpochs.active() {
            Confirmation::Leads
        } else {
            Confirmation::Unproven
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Confirmation::*, Testimony::*, *};

    #[test]
    fn a_coordinator_needs_the_word_of_every_rival() {
        let mut rivals = Rivals(vec![BrokerId(2), BrokerId(3)]);
        assert_eq!(rivals.record(BrokerId(3), NoNewerEpoch), Unproven);
        assert_eq!(rivals.clone().record(BrokerId(2), NewerEpoch), Deposed);
        assert_eq!(rivals.record(BrokerId(2), NoNewerEpoch), Leads);
    }

    #[test]
    fn a_broker_without_the_replica_proves_nothing() {
        assert_eq!(Testimony::of_fetch(ErrorCode::NotLeaderOrFollower), None);
    }
}
