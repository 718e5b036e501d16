//! Finalized feature levels. They determine the version of each metadata record, so that brokers of two versions work together.

use crate::mutants;
use klamm_protocol::MetadataRecord as Record;
use klamm_types::Str;
use std::{collections::BTreeMap, sync::Arc};

/// Version of the formats and requests that Kafka's controllers and brokers use (KIP-584).
pub const METADATA_VERSION: &str = "metadata.version";
/// Level 1 enables eligible leader replicas (KIP-966).
pub const ELR_VERSION: &str = "eligible.leader.replicas.version";
/// Level 1 keeps the voters in the metadata log (KIP-853). The level itself is in a control record.
pub const KRAFT_VERSION: &str = "kraft.version";
/// Level 1 enables transactions, and level 2 makes clients use KIP-890.
pub const TRANSACTION_VERSION: &str = "transaction.version";
/// Level 1 enables the consumer protocol (KIP-848).
pub const GROUP_VERSION: &str = "group.version";
/// Level 1 enables share groups (KIP-932). Kafka needs level 2 for dead-letter topics (KIP-1191).
pub const SHARE_VERSION: &str = "share.version";
/// Level 1 enables streams groups (KIP-1071).
pub const STREAMS_VERSION: &str = "streams.version";
/// Level 1 lets `klamm.durability=auto` wait for the disk. An older follower would report records that it has not synced.
pub const DURABILITY_VERSION: &str = "klamm.durability.version";

/// Lowest supported level of `metadata.version`: that of Kafka 3.7 (3.7-IV4). Its records are those of 4.0, and each
/// request between nodes uses the version that both serve.
pub const METADATA_VERSION_3_7: i16 = 19;
/// Level of `metadata.version` of Kafka 4.0 (4.0-IV3).
pub const METADATA_VERSION_4_0: i16 = 25;
/// Level of `metadata.version` of Kafka 4.3 (4.3-IV0).
pub const METADATA_VERSION_4_3: i16 = 30;
/// From this level on (4.4-IV1), the host of a new ACL may be a network.
pub const METADATA_VERSION_NETWORK_ACLS: i16 = 32;
/// Level of `metadata.version` of Kafka 4.4 (4.4-IV2). It allows UnregisterController.
pub const METADATA_VERSION_4_4: i16 = 33;

/// A feature and the range of levels that this version of Klamm supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SupportedFeature {
    pub name: &'static str,
    pub min: i16,
    pub max: i16,
    /// Level in a new cluster. 0 is "not finalized".
    pub initial: i16,
}

/// All supported features.
pub const SUPPORTED: &[SupportedFeature] = &[
    SupportedFeature {
        name: METADATA_VERSION,
        min: METADATA_VERSION_3_7,
        max: METADATA_VERSION_4_4,
        initial: METADATA_VERSION_4_4,
    },
    SupportedFeature { name: KRAFT_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeature { name: ELR_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeature { name: TRANSACTION_VERSION, min: 0, max: 2, initial: 2 },
    SupportedFeature { name: SHARE_VERSION, min: 0, max: 2, initial: 2 },
    SupportedFeature { name: GROUP_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeature { name: STREAMS_VERSION, min: 0, max: 1, initial: 1 },
    SupportedFeature { name: DURABILITY_VERSION, min: 0, max: 1, initial: 1 },
];

/// The finalized feature levels of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Features {
    levels: Arc<BTreeMap<Str, i16>>,
}

impl Features {
    /// Level of a feature. 0 if it is not finalized.
    #[must_use]
    pub fn level(&self, name: &str) -> i16 {
        self.levels.get(name).copied().unwrap_or(0)
    }

    /// All finalized levels, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Str, i16)> {
        self.levels.iter().map(|(name, level)| (name, *level))
    }

    /// Finalizes a level. Level 0 removes the feature.
    pub fn set(&mut self, name: &Str, level: i16) {
        let levels = Arc::make_mut(&mut self.levels);
        if level == 0 {
            levels.remove(name);
        } else {
            levels.insert(name.detached(), level);
        }
    }

    /// Version in which to write a record, so that every broker at these levels can read it.
    #[must_use]
    pub fn record_version(&self, record: &Record) -> i16 {
        match record {
            Record::RegisterBroker(_) if self.level(METADATA_VERSION) < METADATA_VERSION_4_3 => {
                if mutants::IgnoreFinalizedLevels.active() {
                    4
                } else {
                    3
                }
            }
            Record::RegisterBroker(_) => 4,
            Record::Partition(_) | Record::PartitionChange(_) if self.level(ELR_VERSION) > 0 => 2,
            Record::Partition(_) | Record::PartitionChange(_) => 1,
            Record::BrokerRegistrationChange(change) => match change {
                change if change.cordoned_log_dirs.is_some() => 3,
                change if !change.log_dirs.is_empty() => 2,
                change if change.in_controlled_shutdown != 0 => 1,
                _ => 0,
            },
            _ => 0,
        }
    }
}
