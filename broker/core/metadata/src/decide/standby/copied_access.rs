//! Which users, ACLs, quotas and group settings are copies. `broker/core/standby/src/access/` makes the fingerprints.

use crate::{Image, Record, Resource, decide::hidden};
use std::collections::BTreeSet;

/// One hidden setting has the fingerprints with the same first byte, so 300,000 entries stay within Kafka's limit for
/// a value. A malformed one makes its entries the cluster's own, which nothing deletes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopiedAccess(pub BTreeSet<u64>);

impl CopiedAccess {
    #[must_use]
    pub fn of(image: &Image) -> Self {
        Self(
            hidden::COPIED_ACCESS
                .all(image.config(&Resource::all_brokers()))
                .flat_map(|(_, all)| all)
                .collect(),
        )
    }

    /// The changes from what the image has.
    #[must_use]
    pub fn records(&self, image: &Image) -> Vec<Record> {
        let changed =
            BTreeSet::from_iter(self.0.symmetric_difference(&Self::of(image).0).map(|one| one >> 56));

        let record = |byte: u64| {
            let all = Vec::from_iter(self.0.range(byte << 56..).copied().take_while(|one| one >> 56 == byte));
            hidden::COPIED_ACCESS.at(byte).set(Some(&all).filter(|all| !all.is_empty()))
        };
        changed.into_iter().map(record).collect()
    }
}
