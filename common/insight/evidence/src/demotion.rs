//! Grey failures that a broker has noticed in itself.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Demotion {
    /// The log directories that hang or are demoted.
    pub disks: Vec<DiskTrouble>,
    /// The brokers that cannot connect to this one.
    pub cut_off_peers: Vec<i32>,
    /// Those that can again, but not for long yet.
    pub recovering_peers: Vec<i32>,
    /// The broker is demoted because of these links.
    pub was_unreachable: bool,
    /// The replicas that leave their ISR, or stay out of it.
    pub withdrawn_replicas: u64,
    /// The replicas that stay because `min.insync.replicas` needs them.
    pub needed_replicas: u64,
    /// The leaderships that stay because only this broker has some records with `acks=1`.
    pub unreplicated_partitions: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskTrouble {
    pub path: String,
    pub condition: DiskCondition,
    /// Its meaning depends on the condition.
    pub millis: u64,
    pub is_demoted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskCondition {
    /// With the time for which a probe has waited.
    Hanging,
    /// With the typical latency of a probe.
    Slow,
    /// With the time until the demotion ends.
    Recovering,
}
