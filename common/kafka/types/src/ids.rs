//! Numeric ids and positions.

use crate::{Str, TopicId};
use std::fmt;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl From<$inner> for $name {
            fn from(value: $inner) -> Self {
                Self(value)
            }
        }
    };
}

number! {
    /// Position of a record in a partition's log, starting at 0. −1 means "none" on the wire.
    Offset(i64)
}
number! {
    /// Counts the leader elections of a partition or of the metadata quorum. −1 means "unknown" on the wire.
    LeaderEpoch(i32)
}
number! {
    /// A broker's `node.id`. −1 means "none" on the wire.
    BrokerId(i32)
}
number! {
    /// Epoch of a broker registration: the metadata offset of its record (KIP-841).
    BrokerEpoch(i64)
}
number! {
    /// Index of a partition in its topic, starting at 0.
    PartitionIndex(i32)
}
number! {
    /// Id of an idempotent or transactional producer (KIP-98). −1 means "none".
    ProducerId(i64)
}
number! {
    /// Epoch of a producer id (KIP-98). A higher epoch fences producers with a lower one. −1 means "none".
    ProducerEpoch(i16)
}
number! {
    /// Sequence number of a record within (producer id, epoch, partition). Wraps from `i32::MAX` to 0. −1 means
    /// "none".
    Sequence(i32)
}

impl Offset {
    /// Kafka's value for "no offset".
    pub const NONE: Offset = Offset(-1);

    /// Returns the offset `records` records later.
    #[must_use]
    pub fn plus(self, records: i64) -> Offset {
        Offset(self.0 + records)
    }
}

impl LeaderEpoch {
    /// Kafka's value for "unknown epoch".
    pub const NONE: LeaderEpoch = LeaderEpoch(-1);
}

impl BrokerId {
    /// Kafka's value for "no broker".
    pub const NONE: BrokerId = BrokerId(-1);
}

impl ProducerId {
    /// Value in batches of producers that are not idempotent.
    pub const NONE: ProducerId = ProducerId(-1);
}

impl Sequence {
    /// Value in batches of producers that are not idempotent.
    pub const NONE: Sequence = Sequence(-1);

    /// Returns the sequence number `records` records later. Wraps to 0 after `i32::MAX`, as Kafka's clients do.
    #[must_use]
    pub fn plus(self, records: i32) -> Sequence {
        let (sum, overflow) = self.0.overflowing_add(records);
        if overflow { Sequence(sum & i32::MAX) } else { Sequence(sum) }
    }
}

/// A partition, identified by the name of its topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    pub topic: Str,
    pub partition: PartitionIndex,
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A partition, identified by the id of its topic (KIP-516). A recreated topic has another id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIdPartition {
    pub topic: TopicId,
    pub partition: PartitionIndex,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(Sequence(i32::MAX).plus(1), Sequence(0));
        assert_eq!(Sequence(i32::MAX - 1).plus(3), Sequence(1));
        assert_eq!(Sequence(5).plus(2), Sequence(7));
    }
}
