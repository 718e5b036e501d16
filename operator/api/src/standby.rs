//! The source of a standby Cluster, and the state of its copy.

use crate::{Condition, SecretRef};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A cluster of Klamm or Apache Kafka, which a standby copies with identical offsets.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Standby {
    /// Addresses of the source, as host:port,host:port. It is required without `spec.sites`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(min = 1, max = 4096))]
    pub bootstrap_servers: String,
    /// Secret with the key client.properties, which has the TLS and SASL settings for the source. The files that it
    /// names are further keys, in /run/klamm/standby. Default: neither TLS nor SASL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// Regular expressions, without commas, for the topics that are not copied. Only these topics can be created on
    /// the standby.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100), inner(length(min = 1, max = 1024)))]
    pub exclude_topics: Option<Vec<String>>,
    /// Regular expressions, without commas, for the topics in which source connectors store their offsets. They are
    /// copied only after the records that were written before them. That of this Cluster's workers is always one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100), inner(length(min = 1, max = 1024)))]
    pub connector_offsets_topics: Option<Vec<String>>,
}

/// One of the two places in which a Cluster runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Site {
    /// Name of the site. The Cluster there has it in the annotation klamm.dev/site.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Addresses at which the other site reaches this one, as host:port,host:port.
    #[schemars(length(min = 1, max = 4096))]
    pub bootstrap_servers: String,
    /// Secret in the other site, with the key client.properties for these addresses. The files that it names are
    /// further keys, in /run/klamm/standby. Default: neither TLS nor SASL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
}

/// Role of a Cluster. `spec.primary` and `klamm standby` change it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StandbyRole {
    /// It has never followed the source. `klamm standby demote` makes it do so.
    Primary,
    /// It follows the source.
    Standby,
    /// It has followed the source, and is an ordinary cluster now.
    Promoted,
}

/// State of the copy. Its ages are rounded up, and absent while they are unknown.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct StandbyStatus {
    /// Primary, Standby or Promoted.
    pub role: StandbyRole,
    /// Conditions: Ready, Reconciling, Stalled and Applied. They say what a switchover or a new standby waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Option<Vec<Condition>>,
    /// Name of this site in `spec.sites`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// True while the Connect workers are stopped for a switchover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workers_stopped: Option<bool>,
    /// The standby has all records that the source had this long ago (RPO).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rpo_seconds: Option<i64>,
    /// The consumer groups have the offsets that they had in the source this long ago.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offsets_age_seconds: Option<i64>,
    /// Number of partitions that cannot follow the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_partitions: Option<i64>,
    /// The first stopped partitions and other faults, each with its remedy. `klamm standby status` shows all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    pub problems: Option<Vec<String>>,
}
