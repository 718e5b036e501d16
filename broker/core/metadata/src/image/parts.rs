//! Parts of the metadata image.

use klamm_types::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, PartitionIndex, Str, TopicId, Uuid};
use std::sync::Arc;

/// Advertised address of a broker or controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Name of the listener.
    pub listener: Str,
    pub host: Str,
    pub port: u16,
    /// 0 plain text, 1 TLS, 2 SASL, 3 SASL over TLS.
    pub security_protocol: i16,
}

/// Levels of a feature that a node supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureRange {
    pub name: Str,
    pub min: i16,
    pub max: i16,
}

impl Endpoint {
    /// Copies the texts, so that the record or request they come from can be freed.
    #[must_use]
    pub fn new(listener: &Str, host: &Str, port: u16, security_protocol: i16) -> Self {
        Self { listener: listener.detached(), host: host.detached(), port, security_protocol }
    }
}

impl FeatureRange {
    /// Copies the name, so that the record or request it comes from can be freed.
    #[must_use]
    pub fn new(name: &Str, min: i16, max: i16) -> Self {
        Self { name: name.detached(), min, max }
    }
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    pub id: BrokerId,
    /// Epoch of this registration.
    pub epoch: BrokerEpoch,
    /// Random id of the process.
    pub incarnation: Uuid,
    pub endpoints: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<Str>,
    /// A fenced broker must not lead, and is hidden from clients.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    /// Log directories that work.
    pub directories: Vec<DirectoryId>,
}

impl Broker {
    /// The broker may lead and be in sync: it is neither fenced nor in controlled shutdown.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// The log directory works, or is not known yet (KIP-858). As in Kafka, a registration without directories comes from an
    /// older version with one directory, which works.
    #[must_use]
    pub fn has_online(&self, directory: DirectoryId) -> bool {
        match directory {
            DirectoryId::LOST => false,
            id => id.is_reserved() || self.directories.is_empty() || self.directories.contains(&id),
        }
    }

    /// Advertised address of a listener. As in Kafka, the case of the name is ignored.
    #[must_use]
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|one| one.listener.eq_ignore_ascii_case(listener))
    }
}

/// A registered controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Controller {
    pub id: BrokerId,
    /// Random id of the process.
    pub incarnation: Uuid,
    pub endpoints: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
}

/// A topic. A change of one partition copies the topic and shares the other partitions.
#[derive(Clone, Debug, PartialEq)]
pub struct Topic {
    pub name: Str,
    pub id: TopicId,
    /// Ordered by index, without gaps.
    pub partitions: Vec<Arc<Partition>>,
}

/// A partition.
///
/// Invariants: ISR and ELR are disjoint subsets of the replicas. The leader is in the ISR, or there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// The preferred leader comes first.
    pub replicas: Vec<BrokerId>,
    /// Log directory of each replica, in the order of `replicas`.
    pub directories: Vec<DirectoryId>,
    /// In-sync replicas.
    pub isr: Vec<BrokerId>,
    /// Eligible leader replicas: they left the ISR with all committed records (KIP-966).
    pub elr: Vec<BrokerId>,
    /// Last leader, kept while the ISR is empty (KIP-966).
    pub last_known_elr: Vec<BrokerId>,
    /// Replicas that a reassignment removes.
    pub removing: Vec<BrokerId>,
    /// Replicas that a reassignment adds.
    pub adding: Vec<BrokerId>,
    /// −1 if there is none.
    pub leader: BrokerId,
    pub leader_epoch: LeaderEpoch,
    /// Number of changes of the partition.
    pub partition_epoch: i32,
    /// 1 after an unclean election until the leader has recovered, otherwise 0 (KIP-704).
    pub recovery_state: i8,
}

/// A resource with dynamic settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    pub kind: ResourceKind,
    /// Name of the topic, or id of the broker. Empty for all brokers.
    pub name: Str,
}

/// Kind of a resource. The values are Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum ResourceKind {
    Topic = 2,
    /// One broker, or all brokers.
    Broker = 4,
    /// A subscription to the metrics of clients.
    ClientMetrics = 16,
    Group = 32,
}

impl ResourceKind {
    #[must_use]
    pub fn from_wire(number: i8) -> Option<Self> {
        match number {
            2 => Some(ResourceKind::Topic),
            4 => Some(ResourceKind::Broker),
            16 => Some(ResourceKind::ClientMetrics),
            32 => Some(ResourceKind::Group),
            _ => None,
        }
    }

    #[must_use]
    pub fn wire(self) -> i8 {
        self as i8
    }
}

impl Resource {
    #[must_use]
    pub fn topic(name: Str) -> Self {
        Self { kind: ResourceKind::Topic, name }
    }

    #[must_use]
    pub fn broker(id: BrokerId) -> Self {
        Self { kind: ResourceKind::Broker, name: Str::from(id.to_string()) }
    }

    #[must_use]
    pub fn group(name: Str) -> Self {
        Self { kind: ResourceKind::Group, name }
    }

    #[must_use]
    pub fn all_brokers() -> Self {
        Self { kind: ResourceKind::Broker, name: Str::default() }
    }
}

impl Topic {
    #[must_use]
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<Partition>> {
        self.partitions.get(usize::try_from(index.0).ok()?)
    }

    /// All partitions with their index.
    pub fn indexed(&self) -> impl Iterator<Item = (PartitionIndex, &Arc<Partition>)> {
        (0..).map(PartitionIndex).zip(&self.partitions)
    }
}

impl Partition {
    /// The number of in-sync replicas that `acks=all` needs. Replicas that a reassignment adds do not raise it.
    #[must_use]
    pub fn needed_in_sync(&self, min_in_sync: usize) -> usize {
        let settled = self.replicas.iter().filter(|id| !self.adding.contains(id)).count();
        min_in_sync.min(settled).max(1)
    }

    #[must_use]
    pub fn has_leader(&self) -> bool {
        self.leader != BrokerId::NONE
    }

    /// Redundancy is lost. As in Kafka's `UnderReplicatedPartitions`, a replica that is being added is not missing.
    #[must_use]
    pub fn is_under_replicated(&self) -> bool {
        self.isr.len() + self.adding.len() < self.replicas.len()
    }

    /// Also a replica that is being added counts. Clients and kafka_exporter call this under-replicated.
    #[must_use]
    pub fn has_replica_out_of_sync(&self) -> bool {
        self.isr.len() < self.replicas.len()
    }

    /// A reassignment is under way.
    #[must_use]
    pub fn is_reassigned(&self) -> bool {
        !(self.adding.is_empty() && self.removing.is_empty())
    }

    /// Log directory of the replica on broker `id`. `None` if there is no such replica.
    #[must_use]
    pub fn directory_of(&self, id: BrokerId) -> Option<DirectoryId> {
        let place = self.replicas.iter().position(|one| *one == id)?;
        self.directories.get(place).copied()
    }

    /// The log directory of the replica on `broker` works, as far as is known.
    #[must_use]
    pub fn is_online_on(&self, broker: &Broker) -> bool {
        self.directory_of(broker.id).is_none_or(|directory| broker.has_online(directory))
    }
}
