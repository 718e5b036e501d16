//! The terms that brokers and `klamm migrate` share for the exchange of Apache Kafka in place (ADR 65).

use crate::{Key, METADATA_VERSION_3_7, Settings, keys};
use std::{fmt, time::Duration};

/// DescribeConfigs of all brokers with only this key returns the [`Stage`] under this name, and the [`Program`] of each
/// node under its id. UpdateFeatures with only this name finishes the migration. Kafka knows neither.
pub const MIGRATION: &str = "klamm.migration";

/// Kafka's defaults, where Klamm's are too short for the pauses of a JVM and for Kafka's intervals (ADR 9).
pub const KAFKA_TIMEOUTS: [(Key<Duration>, Duration); 3] = [
    (keys::CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS, Duration::from_secs(1)),
    (keys::CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS, Duration::from_secs(1)),
    (keys::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS, Duration::from_secs(2)),
];

/// The releases of Kafka, by their highest level of `metadata.version`.
const KAFKA_RELEASES: [(i16, &str); 8] =
    [(19, "3.7"), (20, "3.8"), (21, "3.9"), (25, "4.0"), (27, "4.1"), (29, "4.2"), (30, "4.3"), (33, "4.4")];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The cluster never had a controller of Kafka.
    None,
    /// Kafka can take each node back.
    Trial,
    Finished,
}

impl Stage {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Stage::None => "none",
            Stage::Trial => "trial",
            Stage::Finished => "finished",
        }
    }

    #[must_use]
    pub fn of_name(name: &str) -> Option<Self> {
        [Stage::None, Stage::Trial, Stage::Finished].into_iter().find(|stage| stage.name() == name)
    }
}

/// The program that runs a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// With its highest level of `metadata.version`.
    Kafka(i16),
    Klamm,
}

impl Program {
    /// Tells the programs apart by the levels of `metadata.version` that they support. Those of Kafka up to 4.4 begin
    /// at 7 or lower, and no version of Klamm goes that far back.
    #[must_use]
    pub fn of_levels(min: i16, max: i16) -> Self {
        if min < METADATA_VERSION_3_7 { Program::Kafka(max) } else { Program::Klamm }
    }

    #[must_use]
    pub fn is_kafka(self) -> bool {
        self != Program::Klamm
    }

    #[must_use]
    pub fn encode(self) -> String {
        match self {
            Program::Kafka(level) => format!("kafka:{level}"),
            Program::Klamm => "klamm".to_owned(),
        }
    }

    #[must_use]
    pub fn decode(text: &str) -> Option<Self> {
        match text.strip_prefix("kafka:") {
            Some(level) => level.parse().ok().map(Program::Kafka),
            None => (text == "klamm").then_some(Program::Klamm),
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Program::Kafka(level) = self else { return f.write_str("Klamm") };
        match KAFKA_RELEASES.iter().find(|(highest, _)| highest == level) {
            Some((_, release)) => write!(f, "Kafka {release}"),
            None => write!(f, "Kafka with metadata.version up to {level}"),
        }
    }
}

impl Settings {
    /// The timeout that Kafka takes from the same file.
    #[must_use]
    pub fn read_as_kafka(&self, key: Key<Duration>) -> Duration {
        match KAFKA_TIMEOUTS.iter().find(|(other, _)| other.name == key.name) {
            Some((_, default)) if !self.values().contains_key(key.name) => *default,
            _ => self.read(key),
        }
    }
}
