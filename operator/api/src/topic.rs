//! The `Topic` resource: a topic of a Cluster.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{ClusterRef, Condition, Config, OnDelete};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

/// Desired state of the topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "Topic",
    plural = "topics",
    shortname = "ktp",
    category = "klamm",
    namespaced,
    status = "TopicStatus",
    derive = "PartialEq",
    selectable = ".spec.clusterRef.name",
    validation = crate::fixed_cluster("Topic", "topicId"),
    validation = crate::fixed_name("topicName", "another name is another topic"),
    doc = "A Kafka topic of a Cluster.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name"),
    printcolumn(
        name = "Partitions",
        type_ = "integer",
        json_path = ".status.partitions",
        description = "Number of partitions"
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        json_path = ".status.replicas",
        description = "Number of replicas per partition"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if the topic exists and every partition has a leader"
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
pub struct TopicSpec {
    /// Cluster of the topic. It cannot be changed once it has taken effect.
    pub cluster_ref: ClusterRef,
    /// Name of the topic in Kafka. It cannot be changed. Default: the name of the Topic object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 249), regex(pattern = "^[a-zA-Z0-9._-]+$"))]
    #[x_kube(validation = Rule::new(
        "!(self in ['.', '..', '__cluster_metadata', '__consumer_offsets', \
         '__transaction_state', '__share_group_state'])")
        .message("Kafka takes no topic of the name ., .. or of one of its internal topics"))]
    pub topic_name: Option<String>,
    /// Number of partitions. It can only be raised. Default: 1, or the current number if the topic existed before the Topic object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub partitions: Option<i32>,
    /// Number of replicas per partition. Default: 3 (fewer if the Cluster has fewer brokers), or the current number if the topic existed
    /// before the Topic object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000))]
    pub replicas: Option<i32>,
    /// Topic settings, by their Kafka names. A setting that is removed here is reset to its default if this object has set it. All
    /// other settings of the topic stay unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
    /// Handling of the Kafka topic when the Topic object is deleted. Default: Delete if the object created the topic, Retain if the
    /// topic existed before. A topic that clients still use is kept, unless the object has the annotation
    /// klamm.dev/delete-in-use=true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_delete: Option<OnDelete>,
    /// Namespaces of other tenants whose Users and Connectors may ask to read the topic and its schemas. A namespace
    /// that is removed loses that access.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 256),
        inner(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))
    )]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub readers: Option<Vec<String>>,
    /// Keeps a table with the topic's records; `{}` is an Iceberg table in the Cluster's bucket. The table stays when
    /// the field or the Topic is removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub table: Option<crate::Table>,
    /// Restores the topic and its consumer group offsets from the Cluster's backup, instead of creating it empty. `{}`
    /// selects the most recently deleted topic of this name. A topic that was restored in this way is left alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub restore_from: Option<TopicRestoreSource>,
}

/// The state of a topic in the backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopicRestoreSource {
    /// Restores the topic as it was at this time, such as 2027-01-31T09:30:00Z.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub time: Option<String>,
    /// Restores the deleted topic with this id, from `klamm topics --deleted`. It excludes `time`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub topic_id: Option<String>,
    /// Replaces a topic that has the name, such as one that a producer has recreated. That one stays restorable.
    /// It needs `topicId` or `time`. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace: Option<bool>,
    /// Restores the topic even if the backup is known to lack records. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<bool>,
}

/// Observed state of the topic. Message counts and sizes are metrics, so that a failed broker does not cause a write for each topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopicStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Namespace of this object, for the validation of `spec.clusterRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub own_namespace: Option<String>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and FullyReplicated and Adopted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Kafka's topic id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Number of partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i32>,
    /// Number of replicas per partition. If partitions differ, the smallest number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,
    /// Names of the settings that this object has set. A setting that is removed from the spec is reset to its default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub config_keys: Option<Vec<String>>,
    /// State of `spec.table`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<crate::TableStatus>,
}
