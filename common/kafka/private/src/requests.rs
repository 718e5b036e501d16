//! All private requests, with their responses, keys and permissions.

use crate::{
    Declared,
    Key::{self, ResourceType, Setting, TopicSetting},
    Permission::{self, Cluster, Node, NodeToController, PerResource},
    PrivateRequest,
    encodings::{evidence_format, groups_format, latency_format, restores_format},
    json::{Format, JsonRequest},
};
use klamm_evidence::{
    Evidence, GroupReport, RejoinPreview, Site, Standby, TopicRestores,
    history::{
        audit::AuditEvent,
        journal::{Cursor, Page},
        period::Period,
        rates::RatesAnswer,
        timeline::TimelineAnswer,
        writers::WritersAnswer,
    },
};
use klamm_protocol::{ApiKey, Request};
use klamm_security::acl::Operation::{Alter, ClusterAction, Describe, DescribeConfigs, Read};
use klamm_settings::migration::{MIGRATION, Program, Stage};
use klamm_trace::{TraceQuery, TraceReport};
use klamm_types::{
    BrokerId, Bytes, LeaderEpoch, Lineage, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Wall,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// A request without a format implements [`PrivateRequest`] in `encodings/`.
macro_rules! declare {
    ($(#[doc = $purpose:literal] $name:ident -> $response:ty: $key:expr, $permission:expr $(, $format:expr)?;)*) => {
        $(
            impl Declared for $name {
                type Response = $response;
                const NAME: &'static str = stringify!($name);
                const KEY: Key = $key;
                const PERMISSION: Permission = $permission;
            }

            $(impl JsonRequest for $name {
                fn format() -> Format<$response> {
                    $format
                }
            })?
        )*

        /// The name, carrier, key, permission and purpose of each request.
        pub const ALL: &[(&str, ApiKey, Key, Permission, &str)] = &[$(
            ($name::NAME, <<$name as PrivateRequest>::Carrier as Request>::KEY, $key, $permission, $purpose),
        )*];
    };
}

declare! {
    /// the uncorrected [system clock](internals/clocks.md) of a node, in milliseconds
    Clock -> i64: Setting("klamm.clock"), Node, Format::json();
    /// the typical and the worst latency of the slowest disk, for a [demotion](internals/demotion.md)
    DiskLatency -> Option<(Duration, Duration)>: Setting("klamm.disk.latency"), Node, latency_format();
    /// whether the peer can connect to a broker
    ConnectTo -> Option<bool>: Setting("klamm.connect.to.*"), Node, Format::json();
    /// a node's last fetch of the metadata log, in nanoseconds of the active controller's monotonic clock
    LastFetchOf -> Option<u64>: Setting("klamm.last.fetch.of.*"), Node, Format::json();
    /// tells the active controller that the sender is demoted
    Demoted -> (): Setting("klamm.demoted.*"), Node, Format::json();
    /// how far a replica has compacted its logs
    CompactedEnds -> Vec<CompactedEnd>: Setting("klamm.compacted.ends"), Cluster(ClusterAction);
    /// collects and reports hand-overs of leaders
    CollectOrders -> Vec<HandOverOrder>: ResourceType(88), NodeToController;
    /// reports that the group offsets of an [undeleted topic](internals/undelete.md) are restored
    GroupsRestored -> (): ResourceType(89), NodeToController;
    /// polls for the next step of a [restore point](internals/bucket.md)
    BackupPoll -> Bytes: ResourceType(90), NodeToController;
    /// the next events of a voter's timeline, unfiltered
    CopyEvents -> Page: Setting(r#"klamm.history:{"copy":*}"#), Cluster(ClusterAction), Format::history();
    /// a call of the [schema registry](internals/registry.md)
    RegistryCall -> RegistryReply: ResourceType(98), Cluster(ClusterAction);

    // Describe on the cluster also shows all partitions in DescribeLogDirs, and the names of users in ACLs.
    /// records the slowest produced batches, for `klamm trace`
    TraceQuery -> TraceReport: ResourceType(99), Cluster(Describe);
    /// the process, disks, clients, quorum and bucket of a broker, for [health checks](internals/health.md)
    BrokerEvidence -> Evidence: Setting("klamm.evidence.broker"), Cluster(Describe), evidence_format();
    /// the traffic of topics
    Traffic -> Evidence: Setting("klamm.evidence.traffic"), TOPICS, evidence_format();
    /// the trends of a coordinator's groups, or the history of one
    GroupReports -> BTreeMap<String, GroupReport>: Setting("klamm.evidence.groups"), GROUPS;
    /// the past lag of a coordinator's groups together, under an empty name
    TotalLag -> BTreeMap<String, GroupReport>: Setting("klamm.evidence.groups.total"), GROUPS, groups_format();
    /// the past rates of one topic, or the sum of all
    Rates -> RatesAnswer: Setting(r#"klamm.history:{"rates":*}"#), TOPICS, Format::history();
    /// the recent producers of topics
    Writers -> WritersAnswer: Setting(r#"klamm.history:"writers""#), Cluster(Describe), Format::history();
    /// the events of a period
    Timeline -> TimelineAnswer: Setting(r#"klamm.history:{"timeline":*}"#), Cluster(Describe), Format::history();
    /// an [audit event](guides/audit.md) of a console or a worker
    ReportAudit -> (): Setting("klamm.audit:*"), PerResource("none; it gets the sender's principal"), Format::json();
    /// the stage of an in-place migration, and the program of each node
    Migration -> MigrationState: Setting(MIGRATION), Cluster(DescribeConfigs);

    /// the records that a [share group](internals/share-groups.md#discarded-records) has discarded
    ListDiscards -> Vec<DiscardedRecords>: Setting("klamm.discards:*"), GROUPS, Format::json();
    /// has a partition's leader redeliver or forget discarded records; returns their number
    ChangeDiscards -> i64: Setting("klamm.discards.change:*"), READER, Format::json();

    /// the restores that topics have gone through, for sink connectors
    Lineages -> BTreeMap<Str, TopicLineage>: TopicSetting(Lineage::KEY), TOPICS;
    /// when the cluster was restored, and whether for a drill, for Connect workers
    DescribeOrigin -> Origin: Setting("klamm.origin"), PerResource("none"), Format::json();
    /// the deleted topics in the backup, and the restored ones
    ListRestores -> TopicRestores: Setting("klamm.evidence.restores"), TOPICS, restores_format();
    /// restores a topic from the backup
    RestoreTopic -> RestoreOutcome: TopicSetting("klamm.restore.topic"), RESTORE;
    /// the names and times of the held restore points
    ListHolds -> Vec<(Str, Wall)>: ResourceType(91), Cluster(Describe);
    /// holds or releases a restore point
    ChangeHold -> Vec<(Str, Wall)>: ResourceType(91), Cluster(Alter);

    /// the RPO, the topics and the problems of a [standby](internals/standby.md)
    DescribeStandby -> Standby: Setting("klamm.standby.status"), Cluster(Describe), Format::json();
    /// the role and the term of the cluster, and its operator's note, for a [switchover](internals/switchover.md)
    DescribeSite -> Site: Setting("klamm.standby.site"), Cluster(Describe), Format::json();
    /// the same of the cluster at the address of the source
    DescribeOtherSite -> Site: Setting("klamm.standby.site.other"), Cluster(Describe), Format::json();
    /// the SCRAM keys of all users, for a standby; a cluster without an authorizer refuses it
    ExportCredentials -> Vec<ExportedCredential>: Setting("klamm.standby.credentials"), Cluster(Read), Format::json();
    /// what a rejoin would cut
    PreviewRejoin -> RejoinPreview: Setting("klamm.standby.rejoin:*"), Cluster(Alter), Format::json();
    /// promotes, fails over, demotes, rejoins or stores a note; returns what that still waits for
    ChangeStandby -> Vec<String>: ResourceType(92), Cluster(Alter);
    /// what a planned promotion still waits for; it changes nothing, and has no audit event
    AwaitPromotion -> Vec<String>: ResourceType(92), Cluster(Alter);
    /// reports a broker's mirrored partitions, and collects the group offsets that it may commit
    StandbyPoll -> String: ResourceType(93), NodeToController;
}

const TOPICS: Permission = PerResource("Describe on each topic");
const GROUPS: Permission = PerResource("Describe on each group and its topics");
const READER: Permission = PerResource("Read on the group and on the topic");
const RESTORE: Permission = PerResource("Alter on the cluster, Read on the topic, Delete on a replaced one");

#[derive(Serialize, Deserialize)]
pub struct Clock;

#[derive(Serialize, Deserialize)]
pub struct DiskLatency;

#[derive(Serialize, Deserialize)]
pub struct ConnectTo(pub i32);

#[derive(Serialize, Deserialize)]
pub struct LastFetchOf(pub i32);

#[derive(Serialize, Deserialize)]
pub struct Demoted(pub i32);

pub struct CompactedEnds(pub Vec<TopicIdPartition>);

pub struct CompactedEnd {
    pub id: TopicIdPartition,
    pub offset: Offset,
    pub partition_epoch: i32,
    /// The end of the backup. Only the leader reports it.
    pub backup: Option<(Offset, LeaderEpoch)>,
}

pub struct CollectOrders {
    pub sender: BrokerId,
    /// The tickets of the orders that are carried out.
    pub done: Vec<Str>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HandOverOrder {
    /// Random, so that a report for a former controller completes no order of the next one.
    pub ticket: Str,
    pub partitions: Vec<(Str, PartitionIndex, LeaderEpoch)>,
}

pub struct GroupsRestored {
    pub topic: TopicId,
    pub sender: BrokerId,
    /// The coordinators that are done.
    pub done: Vec<(PartitionIndex, LeaderEpoch)>,
}

pub struct BackupPoll(pub Bytes);

#[derive(Serialize, Deserialize)]
pub struct CopyEvents(pub Cursor);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryCall {
    pub method: String,
    /// The path and the query.
    pub target: String,
    pub body: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryReply {
    /// The status of HTTP. It is 501 if the broker's registry is off.
    pub status: u16,
    pub body: Bytes,
}

#[derive(Serialize, Deserialize)]
pub struct BrokerEvidence;

#[derive(Serialize, Deserialize)]
pub struct Traffic;

pub struct GroupReports(pub Option<Str>);

#[derive(Serialize, Deserialize)]
pub struct TotalLag;

#[derive(Serialize, Deserialize)]
pub struct Rates {
    pub topic: Option<String>,
    pub span_millis: u64,
}

#[derive(Serialize, Deserialize)]
pub struct Writers;

#[derive(Serialize, Deserialize)]
pub struct Timeline(pub Period);

#[derive(Serialize, Deserialize)]
pub struct ReportAudit(pub AuditEvent);

pub struct Migration;

#[derive(Default)]
pub struct MigrationState {
    pub stage: Option<Stage>,
    pub programs: BTreeMap<BrokerId, Program>,
}

#[derive(Serialize, Deserialize)]
pub struct ListDiscards {
    pub group: String,
    /// Asks for each range of one partition. Otherwise each partition has one entry for each cause.
    pub partition: Option<(String, i32)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscardedRecords {
    pub topic: String,
    pub partition: i32,
    pub cause: DiscardCause,
    pub first: i64,
    pub last: i64,
    /// If they are fewer than the offsets, other records lie between them.
    pub records: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiscardCause {
    Exhausted,
    Rejected,
}

impl DiscardCause {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Exhausted => "delivery-limit",
            Self::Rejected => "rejected",
        }
    }
}

#[derive(Serialize, Deserialize)]
pub struct ChangeDiscards {
    pub group: String,
    /// Selects the discarded records of this cause between these offsets.
    pub selection: DiscardedRecords,
    pub action: DiscardAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiscardAction {
    /// Leaves out the records whose exact offsets are no longer known.
    Redeliver,
    /// Also redelivers those, together with all records between them.
    RedeliverWithAccepted,
    Forget,
}

pub struct Lineages(pub Vec<Str>);

#[derive(Default)]
pub struct TopicLineage {
    /// `None` for a topic that is unknown or hidden.
    pub id: Option<String>,
    /// The input of [`Lineage::decode`].
    pub settings: Vec<(String, String)>,
}

#[derive(Serialize, Deserialize)]
pub struct DescribeOrigin;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// In milliseconds since 1970.
    pub restored_millis: Option<i64>,
    pub is_drill: bool,
    /// The cluster is a standby, or its promotion has not ended.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_standby: bool,
    /// See [`Site::term`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct ListRestores;

/// The values are text, because any Kafka client can send them as the configuration of a new topic.
pub struct RestoreTopic {
    pub name: Str,
    /// The name in the backup.
    pub former: Option<Str>,
    pub time: Option<Str>,
    pub id: Option<Str>,
    pub replace: Option<Str>,
    pub accept_loss: Option<Str>,
    pub offsets: Option<Str>,
    pub token: Option<Str>,
    pub timeout_ms: i32,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOutcome {
    pub id: TopicId,
    pub partitions: i32,
    /// The time of the restore point.
    pub time: Wall,
    /// Groups get their offsets back.
    pub has_offsets: bool,
    pub warnings: Vec<String>,
}

pub struct ListHolds;

pub enum ChangeHold {
    /// The time is as people type it. The default is the latest restore point.
    Hold {
        name: Str,
        time: Option<Str>,
    },
    Release {
        name: Str,
    },
}

#[derive(Serialize, Deserialize)]
pub struct DescribeStandby;

#[derive(Serialize, Deserialize)]
pub struct DescribeSite;

#[derive(Serialize, Deserialize)]
pub struct DescribeOtherSite;

#[derive(Serialize, Deserialize)]
pub struct ExportCredentials;

#[derive(Serialize, Deserialize)]
pub struct ExportedCredential {
    pub user: String,
    pub mechanism: i8,
    pub iterations: i32,
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

/// `to` is that of [`ChangeStandby`].
#[derive(Serialize, Deserialize)]
pub struct PreviewRejoin {
    pub to: Option<String>,
}

/// The caller repeats it until it waits for nothing. A rejoin is sent once, and shows its progress in the status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeStandby {
    pub action: StandbyAction,
    /// Names, and prefixes that end with `*`. Without any it concerns the whole cluster.
    pub topics: Vec<Str>,
    /// A promotion accepts the differences of the status, and a failover a source that is alive.
    pub is_forced: bool,
    /// The addresses of the source of a rejoin. The default is the present one. For a note, its text.
    pub to: Option<Str>,
    /// A [`Site::version`]. With another one, all but a rejoin fail with `INVALID_UPDATE_VERSION`.
    pub condition: Option<Str>,
}

impl From<StandbyAction> for ChangeStandby {
    fn from(action: StandbyAction) -> Self {
        Self { action, topics: Vec::new(), is_forced: false, to: None, condition: None }
    }
}

/// A promotion that is not carried out. The controller reads the source more often while the caller repeats it.
pub struct AwaitPromotion(pub ChangeStandby);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StandbyAction {
    Promote,
    Failover,
    Demote,
    Rejoin,
    /// Stores [`Site::note`].
    Note,
}

impl StandbyAction {
    pub const ALL: [Self; 5] = [Self::Promote, Self::Failover, Self::Demote, Self::Rejoin, Self::Note];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Promote => "promote",
            Self::Failover => "failover",
            Self::Demote => "demote",
            Self::Rejoin => "rejoin",
            Self::Note => "note",
        }
    }
}

/// `broker/core/standby` defines the JSON of the request and of its response.
pub struct StandbyPoll(pub String);
