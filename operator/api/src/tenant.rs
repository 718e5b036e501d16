//! Other namespaces that use a Cluster.

use crate::{Config, Quotas, Resources, Template};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// A namespace whose resources may use the Cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Tenant {
    /// Name of the namespace.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: String,
    /// Beginning of the names of the namespace's topics, subjects, users, groups and transactional ids, for example
    /// `shop.`. The value `*` gives the namespace full access to the Cluster.
    #[schemars(length(max = 100), regex(pattern = "^([*]|[a-zA-Z0-9][a-zA-Z0-9._-]*)$"))]
    pub prefix: String,
    /// Highest quotas of each User of the namespace. A User without a quota gets the one here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quotas: Option<Quotas>,
    /// Limits for the namespace as a whole. It needs a prefix other than `*`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    /// The native workers that run in the namespace while it has Connectors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker: Option<TenantWorker>,
}

/// What a tenant may use. A Topic or a User that asks for more is refused, and a lower budget deletes nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Budget {
    /// Partitions of all topics with the prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub partitions: Option<i64>,
    /// Bytes of all replicas of these topics, such as 100Gi. A Topic that is not only compacted must set
    /// retention.bytes, and counts with that or with its present size, whichever is more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub storage: Option<String>,
    /// Bytes per second that all Users together may write to each broker. Users without a quota share what the others
    /// leave.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub producer_byte_rate: Option<i64>,
    /// The same for reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub consumer_byte_rate: Option<i64>,
}

/// The native workers of a tenant. Of `spec.connect` they get only `native.image`. The tenant can read all values here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct TenantWorker {
    /// Number of workers. 0 stops the tenant's connectors, and keeps their offsets. Default: 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 100))]
    pub replicas: Option<i32>,
    /// Name of the listener that the workers use. Default: an internal one, with authentication and TLS if there is
    /// such a listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 11))]
    pub listener: Option<String>,
    /// CPU and memory of each worker, unless a Connector has `workerResources`. Default: requests of 50m and 64Mi, and
    /// a memory limit of 1Gi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Labels, annotations and scheduling of the pods. The Secrets and volumes that it names are the tenant's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<Template>,
    /// Worker settings, by their Kafka names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
}
