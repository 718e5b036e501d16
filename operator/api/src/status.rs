//! The status of a Cluster.

use crate::{AuthenticationType, Condition, ConnectStatus, ListenerType};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Observed state of the Cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and BucketAvailable, BucketNeeded,
    /// Damaged, Degraded, Established, Healthy, NodeLossTolerated, Restoring, SpreadLost and UpgradeAvailable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Kafka's cluster id, with which the brokers' volumes are formatted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// Klamm version of the brokers. During an upgrade: the oldest version that a broker still runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Addresses for clients, one entry per listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub listeners: Option<Vec<ListenerStatus>>,
    /// State of each broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["id".into()]))]
    pub brokers: Option<Vec<BrokerStatus>>,
    /// State of each node that is only a controller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["id".into()]))]
    pub controllers: Option<Vec<BrokerStatus>>,
    /// Pools whose volumes Kubernetes would now delete with the Cluster. It follows `storage.onDelete` with a delay.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub pools_with_owned_volumes: Option<Vec<String>>,
    /// Progress of a rolling restart. Absent when no broker has to be restarted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStatus>,
    /// Result of the last rolling restart that has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_rollout: Option<RolloutStatus>,
    /// Planned and running moves of partitions. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub balance: Option<BalanceStatus>,
    /// The activities that wait for something. One that makes no progress for too long sets the condition Stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub waits: Option<Vec<WaitStatus>>,
    /// The topics and subjects of deleted Topics and Schemas that are about to be deleted, or are kept for clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["kind".into(), "name".into()]))]
    pub deletions: Option<Vec<crate::DeletionStatus>>,
    /// Values for the columns of `kubectl get`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<ClusterSummary>,
    /// State of the workers of `spec.connect`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect: Option<ConnectStatus>,
    /// Address of the schema registry of `spec.registry`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registry: Option<crate::RegistryStatus>,
    /// Address and state of the web console of `spec.console`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<crate::ConsoleStatus>,
    /// Age and size of the backup. Absent before the first one, and with the backup off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<crate::BackupStatus>,
    /// Bytes and time that running restores have left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<crate::RestoreProgress>,
    /// Role, RPO and stopped partitions of a Cluster that has a source, or was demoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<crate::StandbyStatus>,
    /// Progress of `spec.adopt`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adoption: Option<crate::AdoptionPhase>,
}

/// The progress of an activity that waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct WaitStatus {
    /// Name of the activity, for example Rollout.
    pub activity: String,
    /// Time of the last progress. It is updated at most every 30 seconds.
    pub last_progress_time: Time,
    /// Hashes of the latest states. A return to one of them does not count as progress.
    #[schemars(length(max = 16))]
    pub states: Vec<String>,
}

/// Values for the columns of `kubectl get`, which cannot compute them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSummary {
    /// Number of brokers.
    pub brokers: i32,
    /// Brokers that are in sync with all their partitions, for example 3/3.
    pub in_sync: String,
    /// Restarted brokers, for example 1/3; Forming; Done; or the reason of the condition Stalled.
    pub rollout: String,
}

/// Addresses of a listener.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListenerStatus {
    /// Name of the listener.
    pub name: String,
    /// Kind of access to the listener.
    #[serde(rename = "type")]
    pub kind: ListenerType,
    /// True if the listener has TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<bool>,
    /// Authentication of the clients, if the listener has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authentication: Option<AuthenticationType>,
    /// Value for the client setting bootstrap.servers. It is empty until an external listener has an address.
    pub bootstrap_servers: String,
    /// Advertised address of each broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub addresses: Option<Vec<Address>>,
    /// CA certificates, as PEM, with which clients verify the brokers. Only set for listeners with TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    pub certificates: Option<Vec<String>>,
}

/// A host and a port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Address {
    /// Broker id. Only set if the address is not that of the broker's internal Service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<i32>,
    /// Host name or IP address.
    pub host: String,
    /// Port number.
    pub port: i32,
}

/// State of a broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct BrokerStatus {
    /// Broker id.
    pub id: i32,
    /// Name of the broker's pod.
    pub pod: String,
    /// Name of the broker's pool.
    pub pool: String,
    /// Rack of the broker, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
    /// True if the pod is ready.
    pub ready: bool,
    /// True if the broker is in the ISR of all its partitions.
    pub in_sync: bool,
    /// Role in the metadata quorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub controller: Option<ControllerRole>,
    /// Id of the log directory with which the broker is a voter of the metadata quorum. A broker with a new volume is a new voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory_id: Option<String>,
    /// Klamm version of the broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// StatefulSet revision of the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
}

/// Role of a broker in the metadata quorum: Leader is the active controller, a Voter takes part in elections, an Observer only
/// replicates the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ControllerRole {
    /// The active controller.
    Leader,
    /// Takes part in elections.
    Voter,
    /// Replicates the metadata log and does not vote.
    Observer,
}

/// Progress of a rolling restart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutStatus {
    /// Reason of the restart, for example a changed setting.
    pub reason: String,
    /// Number of brokers that are up to date.
    pub done: i32,
    /// Number of all brokers.
    pub total: i32,
    /// Id of the broker that is restarted now or next.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<i32>,
    /// Event that the operator waits for before it continues.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_on: Option<String>,
    /// Start time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// End time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// Effect on producers, as the brokers have measured it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disruption: Option<Disruption>,
}

/// Effect of a rolling restart on producers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Disruption {
    /// Longest time for which a busy partition committed no new records. Pauses of its producers count only at a leader change, or up to 250 ms.
    pub longest_produce_gap_millis: i64,
    /// Refused batches that clients send again by themselves, usually to the new leader.
    pub retriable_errors: i64,
    /// Refused batches whose error reaches the application.
    pub fatal_errors: i64,
    /// False if a broker has stopped without reporting its last figures, or if partitions had no other replica to measure their gap.
    pub complete: bool,
    /// The counters that the operator has read last. Absent when the measurement has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readings: Option<Vec<DisruptionReading>>,
}

/// The counters of a broker process.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DisruptionReading {
    /// Broker id.
    pub id: i32,
    /// Id of the process.
    pub incarnation: String,
    /// Number of produce gaps.
    pub gaps: i64,
    /// Number of produced batches with a retriable error.
    pub retriable_errors: i64,
    /// Number of produced batches with a fatal error.
    pub fatal_errors: i64,
    /// True if the operator has stopped the process right after this reading.
    pub last: bool,
}

/// Planned and running moves of partitions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct BalanceStatus {
    /// Number of partitions that have to move for the current goal.
    pub partitions: i32,
    /// The next moves, for example `orders-3: 0,1,2 -> 0,1,4`.
    pub moves: Vec<String>,
    /// Topics whose throttles the operator has to remove after the moves.
    pub throttled_topics: Vec<String>,
    /// Rate of the throttle that is in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<i64>,
    /// State of the adaptive rate. It is absent if `spec.balance.bytesPerSecond` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adaptive_rate: Option<AdaptiveRate>,
}

/// A rate of moves that adapts to the latency of producers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct AdaptiveRate {
    /// Rate that the throttle should have.
    pub bytes_per_second: i64,
    /// The slowest broker's p99 of produce requests before the moves. It is absent if no broker had enough requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline_micros: Option<i64>,
    /// Time of the last comparison with the baseline.
    pub checked_at: Time,
    /// Time from which the rate of the running batch rises regardless of the latency.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overdue_at: Option<Time>,
}
