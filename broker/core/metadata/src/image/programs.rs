//! The programs of the nodes, by their registrations. A stopped node counts until it registers anew or is removed.

use super::{Broker, Controller, FeatureRange, Image};
use crate::{METADATA_VERSION, METADATA_VERSION_4_0};
use klamm_settings::migration::Program;
use klamm_types::BrokerId;

impl FeatureRange {
    /// The program of a node that registers with these features.
    #[must_use]
    pub fn program_of(features: &[FeatureRange]) -> Program {
        let levels = features.iter().find(|one| one.name == METADATA_VERSION);
        levels.map_or(Program::Klamm, |levels| Program::of_levels(levels.min, levels.max))
    }
}

impl Broker {
    #[must_use]
    pub fn program(&self) -> Program {
        FeatureRange::program_of(&self.features)
    }
}

impl Controller {
    #[must_use]
    pub fn program(&self) -> Program {
        FeatureRange::program_of(&self.features)
    }
}

impl Image {
    #[must_use]
    pub fn has_kafka_nodes(&self) -> bool {
        self.has_kafka_controllers() || self.brokers().any(|one| one.program().is_kafka())
    }

    #[must_use]
    pub fn has_kafka_controllers(&self) -> bool {
        self.controllers().any(|one| one.program().is_kafka())
            || (self.controllers.is_empty() && self.has_level_of_kafka())
    }

    #[must_use]
    pub fn is_kafka_controller(&self, id: BrokerId) -> bool {
        self.controllers.get(&id).map_or(self.has_level_of_kafka(), |one| one.program().is_kafka())
    }

    /// No cluster of Klamm begins below the level of 4.0. This shows Kafka where no registration does: a controller
    /// of 3.9 gives up registering after one timeout.
    pub(crate) fn has_level_of_kafka(&self) -> bool {
        (1..METADATA_VERSION_4_0).contains(&self.features.level(METADATA_VERSION))
    }
}
