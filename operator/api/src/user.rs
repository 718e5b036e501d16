//! The `User` resource: the credentials, permissions and quotas of a Kafka user.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{Access, AclRule, ClusterRef, Condition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Desired state of the user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "User",
    plural = "users",
    shortname = "kus",
    category = "klamm",
    namespaced,
    status = "UserStatus",
    derive = "PartialEq",
    selectable = ".spec.clusterRef.name",
    validation = crate::fixed_cluster("User", "binding"),
    validation = crate::fixed_name("username", "another name is another user"),
    doc = "A Kafka user of a Cluster. The Secret of the same name has the settings for its clients.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name"),
    printcolumn(name = "Secret", type_ = "string", json_path = ".status.binding.name"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if clients can use the Secret"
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
pub struct UserSpec {
    /// Cluster of the user. It cannot be changed once it has taken effect.
    pub cluster_ref: ClusterRef,
    /// Name of the user in Kafka, without the prefix `User:`. It cannot be changed. Default: the name of the User object.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub username: Option<String>,
    /// Credentials of the user. Default: scram-sha-512 with a generated password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authentication: Option<UserAuthentication>,
    /// Name of the listener whose address the Secret has. Default: the first listener with the user's type of authentication. Internal
    /// listeners come before external ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 11))]
    pub listener: Option<String>,
    /// Permissions of producers and consumers, as a short form of `acls`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub access: Option<Vec<Access>>,
    /// Kafka's ACLs. The operator removes all other ACLs of the user, except those for `access`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub acls: Option<Vec<AclRule>>,
    /// Limits of the user on each broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quotas: Option<Quotas>,
    /// Labels and annotations of the User's Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretMetadata>,
}

/// Labels and annotations of a User's Secret. Those of other tools stay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretMetadata {
    /// Labels, except those that begin with klamm.dev/ and app.kubernetes.io/managed-by.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub labels: Option<BTreeMap<String, String>>,
    /// Annotations, for example for a tool that copies the Secret or restarts its pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub annotations: Option<BTreeMap<String, String>>,
}

/// Credentials of a user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct UserAuthentication {
    /// Kind of the credentials.
    #[serde(rename = "type")]
    pub kind: CredentialType,
    /// Source of the password. Default: a generated password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<PasswordSecretRef>,
    /// Revokes the user's client certificates, from any CA, whose validity began before this time. Removing the field
    /// does not undo that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoke_certificates_before: Option<Time>,
}

/// Kind of a user's credentials. A user of the type none gets its credentials elsewhere, for example from an OAuth server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CredentialType {
    /// A password for SASL SCRAM-SHA-512.
    #[default]
    #[serde(rename = "scram-sha-512")]
    ScramSha512,
    /// A password for SASL SCRAM-SHA-256.
    #[serde(rename = "scram-sha-256")]
    ScramSha256,
    /// A password for SASL PLAIN.
    Plain,
    /// A client certificate.
    Mtls,
    /// No credentials.
    None,
}

/// A password in a Secret of the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct PasswordSecretRef {
    /// Name of the Secret. It must differ from the name of the User.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key of the password. A line break at the end of the value is ignored.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Limits of a user on each broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Quotas {
    /// Produced bytes per second.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub producer_byte_rate: Option<i64>,
    /// Fetched bytes per second.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub consumer_byte_rate: Option<i64>,
    /// Time for the user's requests, in percent of one thread.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0.001))]
    pub request_percentage: Option<f64>,
    /// Created or deleted partitions per second.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0.001))]
    pub controller_mutation_rate: Option<f64>,
}

/// Observed state of the user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct UserStatus {
    /// `metadata.generation` of the spec that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Namespace of this object, for the validation of `spec.clusterRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub own_namespace: Option<String>,
    /// Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Name of the user in Kafka.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Secret with the settings for clients, as servicebinding.io defines it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<Binding>,
}

/// Reference to the Secret of a user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Binding {
    /// Name of the Secret.
    pub name: String,
}
