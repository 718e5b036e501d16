//! The `ConsumerGroup` resource: the allowed lag and the settings of a group.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{ClusterRef, Condition, Config};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

/// Desired state of the group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "ConsumerGroup",
    plural = "consumergroups",
    shortname = "kcg",
    category = "klamm",
    namespaced,
    status = "ConsumerGroupStatus",
    derive = "PartialEq",
    selectable = ".spec.clusterRef.name",
    validation = crate::fixed_cluster("ConsumerGroup", "configKeys"),
    validation = crate::fixed_name("groupId", "another id is another group"),
    doc = "The allowed lag and the settings of a consumer, share or streams group. Its deletion keeps the offsets.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name"),
    printcolumn(name = "Members", type_ = "integer", json_path = ".status.members"),
    printcolumn(
        name = "Lag",
        type_ = "integer",
        json_path = ".status.lagMessages",
        description = "Messages that wait for the group"
    ),
    printcolumn(
        name = "Seconds",
        type_ = "integer",
        json_path = ".status.lagSeconds",
        description = "Age of the oldest message that waits"
    ),
    printcolumn(name = "Trend", type_ = "string", json_path = ".status.trend"),
    printcolumn(
        name = "KeepingUp",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="KeepingUp")].status"#,
        description = "True if the lag is within the limit"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if the group has the settings of the spec"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Applied")].reason"#,
        description = "Done if the spec is applied, or the reason why it is not"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
pub struct ConsumerGroupSpec {
    /// Cluster of the group. It cannot be changed once it has taken effect.
    pub cluster_ref: ClusterRef,
    /// The consumers' `group.id`. It cannot be changed. Default: the name of the ConsumerGroup object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255))]
    pub group_id: Option<String>,
    /// Longest time for which a record may wait for the group, such as 30s, 5m or 1h30m. It is the group setting
    /// `klamm.max.lag.ms`, and the default target of autoscalers. It ends when the object is deleted. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), regex(pattern = "^([0-9]+(ms|s|m|h))+$"))]
    pub max_lag: Option<String>,
    /// Group settings, by their Kafka names. A setting that is removed here is reset to its default if this object has
    /// set it. The settings stay when the object is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
}

/// Observed state of the group. A large change of a number shows within about a minute, and any other within ten.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConsumerGroupStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Namespace of this object, for the validation of `spec.clusterRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub own_namespace: Option<String>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and KeepingUp.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Names of the settings that this object has set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub config_keys: Option<Vec<String>>,
    /// Number of members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<i32>,
    /// Number of messages after the committed offsets. Absent without offsets, and while a leader does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_messages: Option<i64>,
    /// Age of the oldest message that waits for the group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,
    /// The trend as the console shows it, such as Keeping up, Catching up, Falling behind or Stuck.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trend: Option<String>,
    /// Time at which the members, the lag and the trend were written. It stays while they do not change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub measured_at: Option<Time>,
}
