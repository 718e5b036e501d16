//! A cluster at one time, as far as one user can see it.

use crate::Traffic;
use klamm_evidence::Evidence;
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A part of the state, or the reason why it is unknown.
pub type Seen<T> = Result<T, String>;

#[derive(Clone, Debug)]
pub struct State {
    /// The start and the end of the observation, on a monotonic clock.
    pub began: Duration,
    pub ended: Duration,
    /// The brokers that the metadata lists.
    pub brokers: BTreeMap<i32, Broker>,
    /// Brokers that are registered and send no heartbeats.
    pub fenced: BTreeSet<i32>,
    pub voters: Seen<Vec<Voter>>,
    pub topics: BTreeMap<String, Topic>,
    pub groups: BTreeMap<String, Group>,
    /// The reason why `groups` may be incomplete.
    pub groups_missing: Option<String>,
    pub traffic: Traffic,
}

#[derive(Clone, Debug)]
pub struct Broker {
    /// The advertised host and port.
    pub address: String,
    /// The error, if the observer could not talk to it.
    pub unreachable: Option<String>,
    pub disks: Seen<Vec<Disk>>,
    pub evidence: Seen<Evidence>,
}

/// A log directory.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Disk {
    pub path: String,
    pub is_offline: bool,
    /// Free and total bytes of its file system.
    pub free_bytes: Option<u64>,
    pub total_bytes: Option<u64>,
    pub log_bytes: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct Voter {
    pub id: i32,
    /// The time since it last had the whole metadata log. `None` if the leader has not seen that.
    pub behind: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct Topic {
    pub is_internal: bool,
    pub partitions: BTreeMap<i32, Partition>,
    pub settings: Seen<TopicSettings>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct TopicSettings {
    pub min_insync_replicas: usize,
    pub unclean_election: bool,
    pub compacts: bool,
    /// True if retention by time or size removes records from the brokers' disks.
    pub expires: bool,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Partition {
    pub leader: Option<i32>,
    /// Without those that a reassignment adds. The first is the preferred leader.
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The size of the leader's log.
    pub bytes: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub struct Group {
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: String,
    /// Kafka's name of the state.
    pub state: String,
    pub members: Vec<Member>,
    /// The partitions for which it has an offset.
    pub progress: BTreeMap<(String, i32), Progress>,
}

#[derive(Clone, Debug, Default)]
pub struct Member {
    pub client_id: String,
    pub partitions: BTreeSet<(String, i32)>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    pub committed: i64,
    /// The first offset of the log, if it is known.
    pub start: Option<i64>,
    pub end: i64,
    pub lag: i64,
    /// The time since the first record of the lag was appended. Only Klamm knows it.
    pub age: Option<Duration>,
}
