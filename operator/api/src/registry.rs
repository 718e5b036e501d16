//! The schema registry of a Cluster.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The schema registry, which the brokers serve on port 8081.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Registry {
    /// Name of the listener whose TLS and authentication the registry uses. Default: the one that it has, and
    /// for a new registry the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub listener: Option<String>,
    /// Also accept records over HTTP on this port, with the credentials, ACLs and quotas of that listener. Default:
    /// false, but true in `klamm up`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub produce: Option<bool>,
}

/// Address of the schema registry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct RegistryStatus {
    /// Value for the client setting schema.registry.url, inside Kubernetes.
    pub url: String,
    /// Name of the listener whose TLS and authentication the registry uses.
    pub listener: String,
}
