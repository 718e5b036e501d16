//! The data of deleted resources, in the status of their Cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// A topic or a subject whose Topic or Schema was deleted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeletionStatus {
    /// Topic or Schema.
    pub kind: String,
    /// Name of the topic or the subject.
    pub name: String,
    /// Time from which the operator deletes it. Absent for a topic that is kept because clients use it, or that the
    /// source of a standby still has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// What happens to it, and what you can do.
    pub message: String,
}
