//! The web console of a Cluster.

use crate::{Condition, Resources, Template};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The web console. It has no credentials: people log in as their Kafka user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Console {
    /// Refuses all changes, whatever the user may do. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_only: Option<bool>,
    /// Name of the listener that the console uses. Default: one with passwords, or else one without authentication.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 11))]
    pub listener: Option<String>,
    /// Host names under which an Ingress or a Gateway publishes the console. With them, all namespaces can reach its
    /// port. Default: none, and only the Cluster's namespace can.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16), inner(length(max = 253)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub hosts: Option<Vec<String>>,
    /// Path below which the Ingress or the Gateway publishes the console, such as /kafka. It may pass the path on or
    /// remove it. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub base_path: Option<String>,
    /// CPU and memory of the pod. Default: requests of 10m and 32Mi, and a memory limit of 256Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Labels, annotations and scheduling of the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<Template>,
}

/// Observed state of the console.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct ConsoleStatus {
    /// Conditions of the console: Ready, Reconciling and Stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Address of the console, inside Kubernetes.
    pub url: String,
}
