//! A cluster at one time, as far as one user can see it.

use crate::{Losses, Traffic};
use klamm_evidence::{Demotion, Evidence};
use klamm_protocol::describe_transactions_response::TransactionState;
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

/// A part of the state, or the reason why it is unknown.
pub type Seen<T> = Result<T, String>;

/// A topic and the index of one of its partitions.
pub type PartitionName = (String, i32);

/// A member of the quorum fetches twice a second.
const BEHIND_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub struct State {
    pub cluster_id: Option<String>,
    /// The node that has built this state for its own health checks. The others judge their disks and evidence.
    pub viewpoint: Option<i32>,
    /// The start and the end of the observation, on a monotonic clock.
    pub began: Duration,
    pub ended: Duration,
    /// The brokers that the metadata lists.
    pub brokers: BTreeMap<i32, Broker>,
    /// Brokers that are registered and send no heartbeats.
    pub fenced: BTreeSet<i32>,
    /// Of all registered brokers.
    pub places: BTreeMap<i32, Place>,
    pub quorum: Quorum,
    pub topics: BTreeMap<String, Topic>,
    pub groups: BTreeMap<String, Group>,
    /// The reason why `groups` may be incomplete.
    pub groups_missing: Option<String>,
    /// The open transactions.
    pub transactions: Vec<Transaction>,
    pub transactions_missing: Option<String>,
    pub connect: Connect,
    pub traffic: Traffic,
}

impl State {
    /// True if the metadata may be from before an outage. Only a controller changes leaders and in-sync replicas.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        matches!(self.quorum, Quorum::Silent(_))
    }

    #[must_use]
    pub fn condition(&self, id: i32) -> Condition {
        match self.brokers.get(&id) {
            None => Condition::Fenced,
            Some(broker) if broker.unreachable.is_some() => Condition::Silent,
            Some(broker) if broker.disks.iter().flatten().any(|disk| disk.is_offline) => {
                Condition::DiskFailed
            }
            Some(_) => Condition::Running,
        }
    }

    pub(crate) fn observed_brokers(&self) -> impl Iterator<Item = (&i32, &Broker)> {
        self.brokers.iter().filter(|(id, _)| self.viewpoint.is_none_or(|own| own == **id))
    }

    /// The broker runs, and keeps replicas out of their ISRs on purpose.
    pub(crate) fn is_demoted(&self, id: i32) -> bool {
        let of_live = self.brokers.get(&id).and_then(|broker| Some(&broker.evidence.as_ref().ok()?.demotion));
        let report = of_live.or_else(|| self.places.get(&id)?.demotion.as_ref());

        report.is_some_and(|report| {
            report.withdrawn_replicas > 0
                || report.was_unreachable
                || report.disks.iter().any(|disk| disk.is_demoted)
        })
    }

    pub(crate) fn brokers_in(&self, conditions: &[Condition]) -> Vec<i32> {
        self.places.keys().copied().filter(|id| conditions.contains(&self.condition(*id))).collect()
    }

    pub fn partitions(&self) -> impl Iterator<Item = &Partition> {
        self.topics.values().flat_map(|topic| topic.partitions.values())
    }

    /// Returns the number of partitions that a broker leads, if that is known.
    #[must_use]
    pub fn leaders_on(&self, id: i32) -> Option<usize> {
        (!self.is_stale()).then(|| self.partitions().filter(|one| one.leader == Some(id)).count())
    }

    #[must_use]
    pub fn replicas_on(&self, id: i32) -> usize {
        self.partitions().filter(|one| one.replicas.contains(&id) || one.adding.contains(&id)).count()
    }

    /// Returns `None` if the broker has not told them.
    #[must_use]
    pub fn disks_of(&self, id: i32) -> Option<&[Disk]> {
        self.brokers.get(&id)?.disks.as_deref().ok()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Running,
    DiskFailed,
    /// The metadata lists it, and it does not answer.
    Silent,
    Fenced,
}

#[derive(Clone, Debug, Default)]
pub struct Place {
    /// The advertised host and port.
    pub address: String,
    pub rack: Option<String>,
    /// The report of a broker that is fenced, but still answers.
    pub demotion: Option<Demotion>,
    pub isolation: Option<String>,
}

#[derive(Clone, Debug)]
pub enum Quorum {
    Led {
        leader: i32,
        /// Empty from the viewpoint of a node that does not lead the quorum.
        voters: Vec<Voter>,
        observers: Vec<Voter>,
    },
    /// A broker has answered, and no controller behind it. This is the error.
    Silent(String),
    /// The question was refused, for this reason.
    Hidden(String),
}

impl Default for Quorum {
    fn default() -> Self {
        Quorum::Hidden("the quorum was not observed".to_owned())
    }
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
    /// With their bytes on this disk, the largest first.
    #[serde(skip)]
    pub largest_topics: Vec<(String, u64)>,
}

impl Disk {
    /// Returns [`Disk::largest_topics`] from the topic and the size of each log.
    pub fn largest<'a>(logs: impl Iterator<Item = (&'a str, u64)>) -> Vec<(String, u64)> {
        let mut sizes: BTreeMap<&str, u64> = BTreeMap::new();
        for (topic, bytes) in logs.filter(|(_, bytes)| *bytes > 0) {
            let sum = sizes.entry(topic).or_default();
            *sum = sum.saturating_add(bytes);
        }

        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        sizes.into_iter().take(3).map(|(topic, bytes)| (topic.to_owned(), bytes)).collect()
    }
}

/// A voter or an observer.
#[derive(Clone, Copy, Debug)]
pub struct Voter {
    pub id: i32,
    /// The time since it last had the whole metadata log. `None` if the leader has not seen that.
    pub behind: Option<Duration>,
}

impl Voter {
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.behind.is_none_or(|behind| behind > BEHIND_MAX)
    }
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
    pub is_excluded_from_backup: bool,
    pub is_tiered: bool,
    pub segment_bytes: u64,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Partition {
    pub leader: Option<i32>,
    /// Without those that a reassignment adds. The first is the preferred leader.
    pub replicas: Vec<i32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub adding: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The size of the leader's log.
    pub bytes: Option<u64>,
}

impl Partition {
    /// Returns the replicas that are not in sync.
    pub fn lagging(&self) -> impl Iterator<Item = i32> {
        self.replicas.iter().copied().filter(|id| !self.in_sync.contains(id))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Group {
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: String,
    /// Kafka's name of the state.
    pub state: String,
    pub members: Vec<Member>,
    /// The partitions for which it has an offset.
    pub progress: BTreeMap<PartitionName, Progress>,
    /// The other partitions of its members, with the offsets in their logs.
    pub uncommitted: BTreeMap<PartitionName, Range<i64>>,
    /// The partitions for which it has an offset, and whose leader does not answer.
    pub unknown: BTreeSet<PartitionName>,
    /// From the history that its coordinator keeps. The rules with an alert need no other field.
    pub trend: Option<klamm_evidence::Trend>,
}

impl Group {
    /// Returns the partitions for which it has an offset or a member.
    #[must_use]
    pub fn partitions(&self) -> BTreeSet<&PartitionName> {
        let assigned = self.members.iter().flat_map(|member| &member.partitions);
        self.progress.keys().chain(&self.unknown).chain(assigned).collect()
    }
}

#[derive(Clone, Debug, Default)]
pub struct Member {
    pub client_id: String,
    pub partitions: BTreeSet<PartitionName>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    pub committed: i64,
    /// The first offset of the log, if it is known.
    pub start: Option<i64>,
    pub end: i64,
    /// The records that a consumer can read now.
    pub lag: i64,
    /// The offsets after those, behind an open transaction.
    pub held: i64,
    /// The time since the first record of the lag was appended. Only Klamm knows it.
    pub age: Option<Duration>,
    /// How much older than `age` that record is for retention. Only the group's coordinator knows it.
    pub timestamp_delay: Duration,
    pub share: ShareProgress,
}

/// Numbers of records of a share group. Only the group's coordinator knows them.
#[derive(Clone, Copy, Debug, Default)]
pub struct ShareProgress {
    /// The finished records after the start offset, which a record that waits for its redelivery holds back.
    pub finished: i64,
    /// The discarded records, by their cause.
    pub exhausted: i64,
    pub rejected: i64,
}

#[derive(Clone, Debug)]
pub struct Transaction {
    pub id: String,
    pub age: Duration,
    pub timeout: Duration,
    pub partitions: BTreeSet<PartitionName>,
}

impl Transaction {
    pub const OPEN_STATES: [&str; 3] = ["Ongoing", "PrepareCommit", "PrepareAbort"];

    /// Returns `None` if it has ended. `now` is the Unix time.
    #[must_use]
    pub fn open(state: &TransactionState, now: Duration) -> Option<Self> {
        let start = u64::try_from(state.transaction_start_time_ms).map_or(now, Duration::from_millis);
        let partitions = state
            .topics
            .iter()
            .flat_map(|of| of.partitions.iter().map(|index| (of.topic.to_string(), *index)));

        Self::OPEN_STATES.contains(&state.transaction_state.as_str()).then(|| Self {
            id: state.transactional_id.to_string(),
            age: now.saturating_sub(start),
            timeout: Duration::from_millis(u64::try_from(state.transaction_timeout_ms).unwrap_or(0)),
            partitions: partitions.collect(),
        })
    }
}

/// The workers of Kafka Connect. The brokers do not know them, so the view that has their addresses adds this part.
#[derive(Clone, Debug, Default)]
pub struct Connect {
    /// True if a worker has answered.
    pub has_worker: bool,
    pub connectors: BTreeMap<String, Connector>,
    /// The error of each worker that should run and does not answer.
    pub silent_workers: Vec<String>,
    /// The addresses of the native workers that have credentials, and lend them to any caller.
    pub open_workers: Vec<String>,
    /// The addresses of the Java workers that have answered a user of a secured cluster without asking who it is.
    pub open_java_workers: Vec<String>,
    /// The reason why a worker was not asked, or has refused to answer.
    pub hidden: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Connector {
    pub is_table: bool,
    pub is_source: bool,
    /// The time for which a table may hold a record before it commits, if its settings tell that.
    pub commit_interval: Option<Duration>,
    /// The topics that a sink names, or that a source has written. They can include some that the user may not see.
    pub topics: BTreeSet<String>,
    pub activity: Activity,
    /// The cause of `Failed` or `Retrying`, if the user may see it.
    pub error: Option<String>,
    /// Of each task that has any.
    pub losses: Vec<Losses>,
}

/// The state of a task. That of a connector is the first that it or one of its tasks has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    Failed,
    /// It runs, and makes no progress.
    Retrying,
    Starting,
    Stopped,
    Paused,
    Running,
}
