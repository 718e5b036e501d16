//! The report of a broker for `klamm doctor` and the console: its traffic, its clients and its machine
//! (docs/internals/health.md).
//!
//! Each value of the response is one part in JSON, because a string has at most 32 KiB.

mod bucket_repairs;
mod client;
mod demotion;
mod groups;
pub mod history;
mod idle;
mod probe;
mod racks;
mod recent_count;
mod refusal;
mod restore;
mod standby;
mod throttling;
mod undelete;
mod vitals;

pub use bucket_repairs::{AffectedPartitions, BucketRepairs};
pub use client::ClientActivity;
pub use demotion::{Demotion, DiskCondition, DiskTrouble};
pub use groups::{
    DiscardCount, ExitCause, Expiry, ExpiryCause, GroupReport, LagSample, MemberExit, MembershipChange, Pace,
    RecordLoss, Standstill, Trend,
};
pub use idle::IdleTopic;
pub use probe::{Probe, ProbeAttempts, ProbeResult, ProbeTarget};
pub use racks::{CrossRackBytes, ReplicationBucket};
pub use recent_count::RecentCount;
pub use refusal::{RefusalCause, RefusalCounts, Refusals};
pub use restore::{CopyProgress, Restore};
pub use standby::{
    MirrorState, RejoinPreview, RejoinedTopic, Site, Standby, StandbyFork, StandbyProblem, StandbyRole,
    StandbyTopic,
};
pub use throttling::{Quota, QuotaKind, ThrottledClient};
pub use undelete::{RestorableTopic, RestoredTopic, TopicRestores};
pub use vitals::{
    ConnectionUse, Coordinators, ListenerCertificate, OAuthListener, RecentEvents, TransactionHistory,
    UnmatchedPrincipal, Vitals,
};

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Clients choose their names, so the history keeps only this much of them.
const NAME_BYTES_MAX: usize = 200;

/// A field that was added after a release is left out while it is empty, so that reports keep their bytes.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The answer of a broker. It has either the traffic of topics, or all else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The version of Klamm.
    pub version: String,
    /// Only topics that have had traffic.
    pub topics: BTreeMap<String, TopicTraffic>,
    /// By topic, the time since a client last wrote, fetched or was denied access. Earlier versions report none.
    pub unused_millis: BTreeMap<String, u64>,
    /// The time since the broker last denied any client its work. It comes with the traffic.
    pub denied_millis: Option<u64>,
    /// The same by user. The empty name stands for any, such as a deleted user that fails to log in.
    pub denied_users: BTreeMap<String, u64>,
    /// All users of some topics in `unused_millis`.
    pub topic_users: BTreeMap<String, Vec<String>>,
    pub process: Option<Process>,
    pub demotion: Demotion,
    /// By the path of the log directory.
    pub disks: BTreeMap<String, DiskSyncs>,
    pub clients: BTreeMap<ClientName, ClientActivity>,
    /// The consumers outside of the broker's rack.
    pub readers: BTreeMap<ClientName, ClientActivity>,
    pub throttled: Vec<ThrottledClient>,
    pub refusals: Vec<Refusals>,
    pub idle_topics: Vec<IdleTopic>,
    /// The bucket keeps minutes of history, because an earlier version has claimed it and nobody has set more.
    pub has_short_history: bool,
    /// Earlier versions report neither of these two.
    pub quorum: Option<QuorumView>,
    pub bucket: Option<Bucket>,
    /// Earlier versions do not compare clocks.
    pub clock: Option<ClockSkew>,
    /// Idle producers that partitions have forgotten at their limit, since the start of the broker.
    pub evicted_producers: u64,
    /// Partitions without a log, because the name of another topic differs only in case.
    pub name_clashes: usize,
    /// `None` in earlier versions.
    pub vitals: Option<Box<Vitals>>,
    /// `None` if the cluster has never been a standby.
    pub standby: Option<Box<Standby>>,
}

/// The system clock of a broker, compared with those of other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClockSkew {
    /// Positive if it is ahead.
    pub millis: i64,
    /// No other node has responded yet.
    pub is_expiry_paused: bool,
}

impl ClockSkew {
    /// Returns true if the error of the measurement cannot explain it.
    #[must_use]
    pub fn is_excessive(self) -> bool {
        self.millis.unsigned_abs() > 2000
    }
}

/// The metadata quorum as one broker knows it. DescribeQuorum has no answer without a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QuorumView {
    pub voters: Vec<i32>,
    pub is_active_controller: bool,
}

/// The state of the backup and of tiered storage, as in `/bucketz`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Bucket {
    /// False for a broker without a bucket.
    pub is_used: bool,
    /// The name of the hold that keeps the oldest restore point from expiring.
    pub blocking_hold: Option<String>,
    pub restore: Restore,
    /// False until the first attempt to use it has ended.
    pub is_tried: bool,
    pub error: Option<String>,
    /// The backup has all that the broker had acknowledged this long ago. 0 without a backup.
    pub backup_age_millis: u64,
    pub backup_interval_millis: u64,
}

/// Counters since the broker has had a replica of the topic. Replication does not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicTraffic {
    pub bytes_in: u64,
    pub batches_in: u64,
    pub records_in: u64,
    pub bytes_out: u64,
    pub records_out: u64,
    /// This includes replication.
    #[serde(skip_serializing_if = "is_default")]
    pub cross_rack: CrossRackBytes,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Process {
    pub cores: u64,
    pub open_files: u64,
    pub open_files_max: u64,
    pub resident_bytes: u64,
    pub swapped_bytes: u64,
    /// The time for which the current threads have waited for a processor. It falls when a thread ends.
    pub cpu_wait_micros: u64,
}

/// The recent fsyncs of small files in a log directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskSyncs {
    pub samples: u64,
    pub median_micros: u64,
    pub max_micros: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientName {
    pub id: String,
    /// The name of the principal, without its type.
    pub user: String,
}

impl ClientName {
    /// Returns the name as the history keeps it.
    #[must_use]
    pub fn shortened(user: &str, id: &str) -> Self {
        let [user, id] = [user, id].map(|name| name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned());
        Self { id, user }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Part {
    Version(String),
    Topic(String, TopicTraffic),
    Unused(String, u64),
    Denied(u64),
    DeniedUser(String, u64),
    TopicUsers(String, Vec<String>),
    Process(Process),
    Demotion(Demotion),
    Disk(String, DiskSyncs),
    Client(ClientName, ClientActivity),
    Reader(ClientName, ClientActivity),
    Throttled(ThrottledClient),
    Refusals(Refusals),
    IdleTopic(IdleTopic),
    ShortHistory(bool),
    Quorum(QuorumView),
    Bucket(Bucket),
    Clock(ClockSkew),
    EvictedProducers(u64),
    NameClashes(usize),
    Vitals(Box<Vitals>),
    Standby(Box<Standby>),
}

impl Evidence {
    /// Returns the values of the response. There is at least one.
    #[must_use]
    pub fn encode(self) -> Vec<String> {
        let parts = std::iter::once(Part::Version(self.version))
            .chain(self.topics.into_iter().map(|(name, traffic)| Part::Topic(name, traffic)))
            .chain(self.unused_millis.into_iter().map(|(name, millis)| Part::Unused(name, millis)))
            .chain(self.denied_millis.map(Part::Denied))
            .chain(self.denied_users.into_iter().map(|(name, millis)| Part::DeniedUser(name, millis)))
            .chain(self.topic_users.into_iter().map(|(name, users)| Part::TopicUsers(name, users)))
            .chain(self.has_short_history.then_some(Part::ShortHistory(true)))
            .chain(self.quorum.map(Part::Quorum))
            .chain(self.bucket.map(Part::Bucket))
            .chain(self.clock.map(Part::Clock))
            .chain((self.evicted_producers > 0).then_some(Part::EvictedProducers(self.evicted_producers)))
            .chain((self.name_clashes > 0).then_some(Part::NameClashes(self.name_clashes)))
            .chain(self.vitals.map(Part::Vitals))
            .chain(self.standby.map(Part::Standby))
            .chain(self.throttled.into_iter().map(Part::Throttled))
            .chain(self.refusals.into_iter().map(Part::Refusals))
            .chain(self.idle_topics.into_iter().map(Part::IdleTopic))
            .chain(self.process.map(Part::Process))
            .chain((self.demotion != Demotion::default()).then_some(Part::Demotion(self.demotion)))
            .chain(self.disks.into_iter().map(|(path, syncs)| Part::Disk(path, syncs)))
            .chain(self.readers.into_iter().map(|(name, activity)| Part::Reader(name, activity)))
            .chain(self.clients.into_iter().map(|(name, activity)| Part::Client(name, activity)));
        parts.map(|part| serde_json::to_string(&part).expect("it has only numbers and text")).collect()
    }

    /// Returns `None` if the broker does not know the query. Parts that a later version has added are left out.
    pub fn decode<'a>(values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut evidence = Self::default();
        for part in values.filter_map(|value| serde_json::from_str(value).ok()) {
            match part {
                Part::Version(version) => evidence.version = version,
                Part::Topic(name, traffic) => _ = evidence.topics.insert(name, traffic),
                Part::Unused(name, millis) => _ = evidence.unused_millis.insert(name, millis),
                Part::Denied(millis) => evidence.denied_millis = Some(millis),
                Part::DeniedUser(name, millis) => _ = evidence.denied_users.insert(name, millis),
                Part::TopicUsers(name, users) => _ = evidence.topic_users.insert(name, users),
                Part::ShortHistory(is_short) => evidence.has_short_history = is_short,
                Part::Quorum(quorum) => evidence.quorum = Some(quorum),
                Part::Bucket(bucket) => evidence.bucket = Some(bucket),
                Part::Clock(skew) => evidence.clock = Some(skew),
                Part::EvictedProducers(count) => evidence.evicted_producers = count,
                Part::NameClashes(count) => evidence.name_clashes = count,
                Part::Vitals(vitals) => evidence.vitals = Some(vitals),
                Part::Standby(standby) => evidence.standby = Some(standby),
                Part::Throttled(client) => evidence.throttled.push(client),
                Part::Refusals(refusals) => evidence.refusals.push(refusals),
                Part::IdleTopic(topic) => evidence.idle_topics.push(topic),
                Part::Process(process) => evidence.process = Some(process),
                Part::Demotion(demotion) => evidence.demotion = demotion,
                Part::Disk(path, syncs) => _ = evidence.disks.insert(path, syncs),
                Part::Reader(name, activity) => _ = evidence.readers.insert(name, activity),
                Part::Client(name, activity) => _ = evidence.clients.insert(name, activity),
            }
        }
        (!evidence.version.is_empty()).then_some(evidence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_stays_readable() {
        let values = [
            r#"{"version":"0.1.0"}"#,
            r#"{"topic":["orders",{"bytes_in":70,"records_out":2,"added_later":1}]}"#,
            r#"{"unused":["orders",40]}"#,
            r#"{"denied":30}"#,
            r#"{"denied_user":["ann",30]}"#,
            r#"{"topic_users":["orders",["ann"]]}"#,
            r#"{"reader":[{"id":"shop","user":"ann"},{"bytes_without_rack":5}]}"#,
            r#"{"process":{"open_files":9}}"#,
            r#"{"demotion":{"cut_off_peers":[2]}}"#,
            r#"{"disk":["/data",{"median_micros":300}]}"#,
            r#"{"client":[{"id":"shop","user":"ann"},{"batches":4}]}"#,
            r#"{"throttled":{"quota":{"kind":"consumer_byte_rate","limit":10}}}"#,
            r#"{"refusals":{"topic":"orders","cause":"added_later"}}"#,
            r#"{"idle_topic":{"name":"orders","idle_millis":5}}"#,
            r#"{"short_history":true}"#,
            r#"{"quorum":{"voters":[0,2]}}"#,
            r#"{"bucket":{"is_used":true,"error":"denied"}}"#,
            r#"{"clock":{"millis":-5}}"#,
            r#"{"evicted_producers":3}"#,
            r#"{"name_clashes":1}"#,
            r#"{"vitals":{"probes":[{"target":{"peer":2},"result":{"failed":"refused"}}]}}"#,
            r#"{"standby":{"role":"standby"}}"#,
            r#"{"added_later":[]}"#,
        ];
        let client = ClientName { id: "shop".into(), user: "ann".into() };
        let probe = Probe { target: ProbeTarget::Peer(2), result: ProbeResult::Failed("refused".into()) };
        let quota = Quota { kind: QuotaKind::ConsumerByteRate, limit: 10, ..Default::default() };
        let expected = Evidence {
            refusals: vec![Refusals { topic: "orders".into(), ..Default::default() }],
            idle_topics: vec![IdleTopic {
                name: "orders".into(),
                idle_millis: Some(5),
                ..Default::default()
            }],
            throttled: vec![ThrottledClient { quota, ..Default::default() }],
            vitals: Some(Box::new(Vitals { probes: vec![probe], ..Default::default() })),
            standby: Some(Box::new(Standby { role: StandbyRole::Standby, ..Default::default() })),
            version: "0.1.0".into(),
            has_short_history: true,
            clock: Some(ClockSkew { millis: -5, is_expiry_paused: false }),
            evicted_producers: 3,
            name_clashes: 1,
            quorum: Some(QuorumView { voters: vec![0, 2], is_active_controller: false }),
            bucket: Some(Bucket { is_used: true, error: Some("denied".into()), ..Default::default() }),
            topics: [("orders".into(), TopicTraffic { bytes_in: 70, records_out: 2, ..Default::default() })]
                .into(),
            unused_millis: [("orders".into(), 40)].into(),
            denied_millis: Some(30),
            denied_users: [("ann".into(), 30)].into(),
            topic_users: [("orders".into(), vec!["ann".into()])].into(),
            readers: [(client.clone(), ClientActivity { bytes_without_rack: 5, ..Default::default() })]
                .into(),
            process: Some(Process { open_files: 9, ..Default::default() }),
            demotion: Demotion { cut_off_peers: vec![2], ..Default::default() },
            disks: [("/data".into(), DiskSyncs { median_micros: 300, ..Default::default() })].into(),
            clients: [(client, ClientActivity { batches: 4, ..Default::default() })].into(),
        };
        assert_eq!(Evidence::decode(values.into_iter()), Some(expected.clone()));
        assert_eq!(Evidence::decode(expected.clone().encode().iter().map(String::as_str)), Some(expected));
        assert_eq!(Evidence::decode(std::iter::empty()), None);
    }
}
