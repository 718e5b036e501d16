//! The `Connector` resource: a connector on the workers of a Cluster.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{Access, ClusterRef, Condition, Config, Resources, WorkerKind};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Desired state of the connector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "Connector",
    plural = "connectors",
    shortname = "kco",
    category = "klamm",
    namespaced,
    status = "ConnectorStatus",
    derive = "PartialEq",
    selectable = ".spec.clusterRef.name",
    validation = crate::fixed_cluster("Connector", "worker"),
    doc = "A connector of Kafka Connect on the workers of a Cluster.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Tasks", type_ = "string", json_path = ".status.runningTasks"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if the connector and all its tasks match the spec"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Applied")].reason"#,
        description = "Done if the spec is applied, or the reason why it is not"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Worker", type_ = "string", json_path = ".status.worker", priority = 1)
)]
#[serde(rename_all = "camelCase")]
pub struct ConnectorSpec {
    /// Cluster of the connector. If it is in another namespace, a native worker in this one runs the connector. It
    /// cannot be changed once it has taken effect.
    pub cluster_ref: ClusterRef,
    /// Java class of the connector, or its short name, for example FileStreamSink.
    #[schemars(length(min = 1, max = 512))]
    pub class: String,
    /// Pool that runs the connector. A change moves it with its offsets. Default: the pool that has it. A new connector
    /// is native if the Cluster has `spec.connect.native` and those workers have all its classes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker: Option<WorkerKind>,
    /// Only for tenants: CPU and memory of the namespace's workers. Each amount is the highest that one of its
    /// Connectors has, and `{}` leaves all to a LimitRange. Default: `worker.resources` of the tenant in the Cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker_resources: Option<Resources>,
    /// Maximum number of tasks. Default: 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 500))]
    pub tasks_max: Option<i32>,
    /// Desired state. Default: Running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<TargetState>,
    /// Settings of the connector, by their names in Kafka Connect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
    /// Settings whose values are in Secrets. Kafka stores only references to them. A new value restarts the connector.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["key".into()]))]
    pub secret_config: Option<Vec<SecretSetting>>,
    /// Permissions that the connector needs, in addition to those for the topics in its settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub access: Option<Vec<Access>>,
    /// Automatic restarts after failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart: Option<RestartPolicy>,
    /// Request to read or change the offsets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offsets: Option<OffsetsRequest>,
}

/// Desired state of a connector. A paused connector keeps its tasks, and a stopped one has none. Default: Running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TargetState {
    /// The tasks copy records.
    #[default]
    Running,
    /// The tasks exist and copy nothing.
    Paused,
    /// The connector has no tasks.
    Stopped,
}

/// A setting whose value is in a Secret.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretSetting {
    /// Name of the setting, for example database.password.
    #[schemars(length(min = 1, max = 512))]
    pub key: String,
    /// Source of the value.
    pub secret_key_ref: SecretKeyRef,
}

/// A value in a Secret of the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key of the value, which is text of at most 64 KiB. A line break at its end is ignored.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Automatic restarts after failures.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestartPolicy {
    /// Maximum number of consecutive restarts. The pause between two of them doubles from 10 seconds to 10 minutes. Default: 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub max_attempts: Option<i32>,
}

/// Request to read or change the offsets of a connector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[x_kube(validation = Rule::new("has(self.values) == (self.action == 'Set')").message("the action Set needs values, and the others have none"))]
pub struct OffsetsRequest {
    /// Action of the request.
    pub action: OffsetsAction,
    /// Any text. The operator carries out a request once; a new id repeats it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub id: Option<String>,
    /// New offsets for the action Set, in the format of `status.offsets.values`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1000))]
    pub values: Option<Vec<PartitionOffset>>,
}

/// Action for offsets: Read copies them into the status, Reset deletes all, Set changes some. Reset and Set stop the connector for a moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OffsetsAction {
    /// Copies the offsets into the status.
    #[default]
    Read,
    /// Deletes all offsets.
    Reset,
    /// Changes the offsets of some partitions.
    Set,
}

/// Position of a connector in a partition of its source.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct PartitionOffset {
    /// Partition, as the connector defines it. For a sink: kafka_topic and kafka_partition.
    pub partition: Config,
    /// Offset, as the connector defines it. For a sink: kafka_offset. Without it, the action Set deletes the offset of the partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<Config>,
}

/// Observed state of the connector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConnectorStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Namespace of this object, for the validation of `spec.clusterRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub own_namespace: Option<String>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, Healthy and Warning.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Pool that has the connector, or gets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker: Option<WorkerKind>,
    /// State of the connector on its worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<RunState>,
    /// Tasks that run, for example 2/3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_tasks: Option<String>,
    /// State of each task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<TaskStatus>>,
    /// Automatic restarts. The field is removed after a change of the spec, or after 10 minutes without a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts: Option<Restarts>,
    /// Last value of the annotation klamm.dev/restart that the operator has handled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_restart: Option<String>,
    /// Hashes of its earlier values. A revert to one of them restarts nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub earlier_restarts: Option<Vec<String>>,
    /// Result of `spec.offsets`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offsets: Option<OffsetsStatus>,
    /// Resyncs of a source's tables.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resync: Option<ResyncStatus>,
}

/// Resyncs of a source's tables.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct ResyncStatus {
    /// Last value of the annotation klamm.dev/resync that the workers have accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed: Option<String>,
    /// Name, resync id and progress of up to 20 tables. Those that are done come last.
    pub tables: Vec<String>,
}

/// State of a connector or task. Unassigned means that no ready worker has it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RunState {
    /// No ready worker has it.
    #[default]
    Unassigned,
    /// It runs.
    Running,
    /// It is paused.
    Paused,
    /// It is stopped.
    Stopped,
    /// It has ended with an exception.
    Failed,
    /// Its worker restarts it.
    Restarting,
}

/// State of a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct TaskStatus {
    /// Number of the task.
    pub id: i32,
    /// State of the task.
    pub state: RunState,
    /// Name of the worker's pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker: Option<String>,
    /// First lines and causes of the exception of a failed task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
}

/// Consecutive automatic restarts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Restarts {
    /// Number of restarts.
    pub attempts: i32,
    /// Time of the last restart.
    pub last_time: Time,
}

/// Result of a request for offsets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct OffsetsStatus {
    /// Hash of the request.
    pub request_hash: String,
    /// Time at which the operator has carried out the request.
    pub time: Time,
    /// Offsets after the request.
    pub values: Vec<PartitionOffset>,
    /// Number of further partitions. `values` has at most 1000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omitted: Option<i32>,
}
