//! Placement of new replicas on the registered brokers.

use super::Refused;
use crate::Image;
use klamm_balance::Placement;
use klamm_protocol::ErrorCode;
use klamm_types::BrokerId;

/// Number of replicas and preferred leaderships of each broker.
#[derive(Clone, Debug, Default)]
pub struct Load {
    placement: Placement,
    usable: usize,
    registered: usize,
}

impl Load {
    /// The load of all registered brokers. As in Kafka, fenced and stopping brokers get replicas only if the others do not
    /// suffice, and never lead.
    #[must_use]
    pub fn of(image: &Image) -> Self {
        let mut load = Self::default();
        for broker in image.brokers() {
            load.placement.add_broker(broker.id, broker.rack.as_deref(), broker.is_active());
            load.usable += usize::from(broker.is_active());
            load.registered += 1;
        }
        // a single broker needs no comparison
        if load.registered > 1 {
            for partition in image.topics().flat_map(|topic| &topic.partitions) {
                load.placement.add_partition(&partition.replicas);
            }
        }
        load
    }

    /// Number of brokers that may lead.
    #[must_use]
    pub fn usable(&self) -> usize {
        self.usable
    }

    /// Number of registered brokers, including fenced and stopping ones.
    #[must_use]
    pub fn registered(&self) -> usize {
        self.registered
    }

    /// Places the replicas of one partition.
    ///
    /// # Errors
    /// `INVALID_REPLICATION_FACTOR` if there are fewer brokers than replicas, or none may lead.
    pub fn place(&mut self, replicas: usize) -> Result<Vec<BrokerId>, Refused> {
        self.extend(&[], replicas)
    }

    /// As [`Load::place`], for a partition that already has `replicas`. They come first in the result.
    pub fn extend(&mut self, replicas: &[BrokerId], wanted: usize) -> Result<Vec<BrokerId>, Refused> {
        if wanted == 0 || self.usable == 0 {
            return Err(self.too_few(wanted));
        }
        self.placement.extend(replicas, wanted).ok_or_else(|| self.too_few(wanted))
    }

    fn too_few(&self, replicas: usize) -> Refused {
        let text = match self.usable {
            0 => "All brokers are currently fenced, or have all their log directories cordoned.".to_owned(),
            _ => format!(
                "The target replication factor of {replicas} cannot be reached because only {} broker(s) are \
                 registered or some brokers have all their log directories cordoned.",
                self.registered
            ),
        };
        Refused::new(ErrorCode::InvalidReplicationFactor, text)
    }
}
