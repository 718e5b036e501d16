//! The `Schema` resource: a subject in the schema registry of a Cluster.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{ClusterRef, Condition, OnDelete};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Desired state of the subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "Schema",
    plural = "schemas",
    shortname = "ksc",
    category = "klamm",
    namespaced,
    status = "SchemaStatus",
    derive = "PartialEq",
    selectable = ".spec.clusterRef.name",
    validation = crate::fixed_cluster("Schema", "id"),
    validation = crate::fixed_name("subject", "create another Schema for another subject"),
    doc = "A subject in the schema registry of a Cluster. Each change of the schema adds a version.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name"),
    printcolumn(name = "Version", type_ = "integer", json_path = ".status.version"),
    printcolumn(name = "Id", type_ = "integer", json_path = ".status.id"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if the subject has the schema"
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
pub struct SchemaSpec {
    /// Cluster with the registry. It cannot be changed once it has taken effect.
    pub cluster_ref: ClusterRef,
    /// Name of the subject; for the values of a topic it is TOPIC-value. It cannot be changed. Default: the name of
    /// the Schema object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255))]
    pub subject: Option<String>,
    /// Format of the schema. Default: Avro.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<SchemaType>,
    /// Text of the schema: the content of an .avsc, .proto or .json file.
    #[schemars(length(min = 1, max = 1_048_576))]
    pub schema: String,
    /// Schemas of other subjects that this one uses.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub references: Option<Vec<SchemaReference>>,
    /// Compatibility level of the subject. Default: the level that the subject has, else that of the registry, which
    /// is Backward unless it was changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility: Option<Compatibility>,
    /// Handling of the subject when the Schema object is deleted. After Delete its ids stay readable. Default: Retain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_delete: Option<OnDelete>,
}

/// Format of a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SchemaType {
    /// Apache Avro.
    Avro,
    /// Protocol Buffers.
    Protobuf,
    /// JSON Schema.
    Json,
}

/// The versions that a new schema must be compatible with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Compatibility {
    /// Any change is accepted.
    None,
    /// The new schema reads the records of the latest version.
    Backward,
    /// The new schema reads the records of all versions.
    BackwardTransitive,
    /// The latest version reads the records of the new schema.
    Forward,
    /// All versions read the records of the new schema.
    ForwardTransitive,
    /// Both Backward and Forward.
    Full,
    /// Both BackwardTransitive and ForwardTransitive.
    FullTransitive,
}

/// A version of another subject.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct SchemaReference {
    /// Name in the schema: the full name of an Avro type, the path of a Protobuf import, or the URI of a $ref.
    #[schemars(length(min = 1, max = 1000))]
    pub name: String,
    /// Name of the other subject.
    #[schemars(length(min = 1, max = 255))]
    pub subject: String,
    /// Its version. Default: the latest, so that each new version of it adds a version to this subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub version: Option<i32>,
}

/// Observed state of the subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SchemaStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Namespace of this object, for the validation of `spec.clusterRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub own_namespace: Option<String>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus. A refusal names each incompatible
    /// change.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Id of the last schema of this object that the registry has accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    /// Version of that schema in the subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
}
