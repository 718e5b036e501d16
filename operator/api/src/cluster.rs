//! The `Cluster` resource: a Kafka cluster.

#![allow(clippy::duplicated_attributes)] // printer columns repeat attribute names

use crate::{Certificates, ClusterStatus, Config, Connect, Listener, Pool, Tenant};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Desired state of the Cluster. All fields are optional.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "klamm.dev",
    version = "v1alpha1",
    kind = "Cluster",
    plural = "clusters",
    shortname = "kcl",
    category = "klamm",
    namespaced,
    status = "ClusterStatus",
    derive = "PartialEq",
    doc = "A Kafka cluster: brokers that the Klamm operator runs.",
    printcolumn(
        name = "Brokers",
        type_ = "integer",
        json_path = ".status.summary.brokers",
        description = "Number of brokers"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "True if clients can use the cluster"
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.version",
        description = "Klamm version of the brokers"
    ),
    printcolumn(
        name = "In sync",
        type_ = "string",
        json_path = ".status.summary.inSync",
        description = "Brokers that are in sync with all their partitions, for example 3/3"
    ),
    printcolumn(
        name = "Rollout",
        type_ = "string",
        json_path = ".status.summary.rollout",
        description = "Restarted brokers, for example 1/3, or the reason why the operator cannot continue"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Applied")].reason"#,
        description = "Done if the spec is applied, or the reason why it is not"
    ),
    printcolumn(
        name = "Healthy",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Healthy")].status"#,
        description = "True if all health checks pass"
    ),
    printcolumn(name = "Role", type_ = "string", json_path = ".status.standby.role"),
    printcolumn(
        name = "RPO",
        type_ = "integer",
        json_path = ".status.standby.rpoSeconds",
        description = "Seconds by which a standby is behind its source at most"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.matches('^[a-z][-a-z0-9]{0,29}$')")
        .message("a Cluster's name has at most 30 lower-case letters, digits and hyphens, and begins with a letter")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("!has(self.connect) || !has(self.pools) || self.pools.all(pool, pool.name != 'connect')")
    .message("the workers of spec.connect need the name of the pool connect"))]
#[x_kube(validation = Rule::new(
    "!has(self.connect) || !has(self.listeners) || self.listeners.all(one, one.name != 'connect' || !has(one.type) || one.type == 'internal')")
    .message("the workers of spec.connect need the name of the external listener connect"))]
#[x_kube(validation = Rule::new(
    "has(self.sites) ? has(self.primary) && self.sites.exists(one, one.name == self.primary) : !has(self.primary)")
    .message("primary must name one of the two sites"))]
#[x_kube(validation = Rule::new(
    "!has(self.standby) || (has(self.sites) ? !has(self.standby.bootstrapServers) && !has(self.standby.secretRef) \
     : has(self.standby.bootstrapServers))")
    .message("the source and its credentials belong either into standby or into sites"))]
pub struct ClusterSpec {
    /// Klamm version of the brokers. A change restarts the brokers one at a time. Removing the field reverts an upgrade that is not
    /// finished. Default: the version of the operator that created the Cluster. A newer operator does not change it,
    /// and an older one refuses a newer version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
    /// Container image of the brokers. Default: klamm-broker with the tag `version`, from the operator's registry.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub image: Option<String>,
    /// Pools of brokers with the same configuration. Default: one pool, named brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    #[x_kube(validation = Rule::new("size(self) == 1 || self.all(pool, has(pool.firstId))")
        .message("every pool needs firstId once there are two pools"))]
    pub pools: Option<Vec<Pool>>,
    /// Pod label that contains the broker's rack. Kubernetes 1.35 and later copy topology.kubernetes.io/zone (default)
    /// and topology.kubernetes.io/region from nodes to pods. Any other label must be in the template of each pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 317))]
    pub rack_key: Option<String>,
    /// DNS domain of the Kubernetes cluster, for the fully qualified names in certificates. Default: cluster.local.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 120),
        regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$")
    )]
    pub cluster_domain: Option<String>,
    /// Listeners for Kafka clients. Default: one listener named plain on port 9092, without TLS and authentication.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    #[x_kube(validation = Rule::new("self.all(a, self.exists_one(b, b.port == a.port))")
        .message("two listeners cannot have one port: choose another port for one of them"))]
    pub listeners: Option<Vec<Listener>>,
    /// Your own CA, or an issuer of cert-manager, as the root of all certificates. A change restarts no broker.
    /// Default: self-signed CAs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificates: Option<Certificates>,
    /// Principal of a client with a certificate. It cannot be changed while a listener has mtls.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mtls_principal: Option<crate::MtlsPrincipal>,
    /// Access control with ACLs; `{}` turns it on, and so does a listener with a login, or a tenant. Without it, every
    /// client may do everything.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub authorization: Option<Authorization>,
    /// Other namespaces whose resources may use the Cluster. A removed namespace loses its users and workers, and its
    /// topics and subjects stay.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["namespace".into()]))]
    pub tenants: Option<Vec<Tenant>>,
    /// Broker settings, by their Kafka names. Defaults are Kafka's, with these exceptions: auto.create.topics.enable is false; brokers
    /// and controllers have shorter time-outs; with three or more brokers, min.insync.replicas is 2 and default.replication.factor is 3.
    /// Settings that Kafka can change at run time change without a restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
    /// Policy for restarting brokers after a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutPolicy>,
    /// Distribution of partitions over brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub balance: Option<Balance>,
    /// Workers of Kafka Connect, which run the Connectors of this Cluster. Removing the field stops them, and keeps
    /// their offsets.
    #[serde(skip_serializing_if = "Option::is_none")]
    // Server-side apply turns a granular map into null when it removes the last field, so `{}` would turn this off.
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub connect: Option<Connect>,
    /// Schema registry on port 8081 of the brokers; `{}` turns it on. A change restarts the brokers. Removing the field
    /// keeps the schemas.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub registry: Option<crate::Registry>,
    /// Web console on port 3030 of the Service `<cluster>-console`; `{}` turns it on. A change restarts no broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = MapMerge::Atomic)]
    pub console: Option<crate::Console>,
    /// Bucket for the backup, tiered storage and tables. A change restarts the brokers, and copies nothing from the
    /// previous bucket. Another URL, or none, needs the condition BucketNeeded to be False, or the old URL in the
    /// annotation klamm.dev/leave-bucket.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bucket: Option<crate::Bucket>,
    /// Bucket of another Cluster, whose backup a new Cluster starts with. Nothing is written there. Keep the field
    /// until the condition Restoring is False, which needs `bucket`. Each listener must state its `authentication`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<crate::RestoreSource>,
    /// Bucket through which topics with `klamm.replication.transport: bucket` reach followers in other zones
    /// (preview). It never has the only copy of a record. A change restarts the brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replication_bucket: Option<crate::ReplicationBucket>,
    /// Cluster that a new Cluster copies with identical offsets, for disaster recovery or a migration. Afterwards only
    /// `klamm standby` changes the role, whatever this field says. A change restarts the brokers. Each listener must
    /// state its `authentication`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<crate::Standby>,
    /// Two sites that take the same manifests, of which one is the standby of the other. The annotation klamm.dev/site
    /// tells each Cluster which it is. A change restarts the brokers. Each listener must state its `authentication`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 2, max = 2))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub sites: Option<Vec<crate::Site>>,
    /// Name of the site that takes records. Once both sites have a new value, they switch over without a loss and
    /// without a restart. It never causes a failover.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub primary: Option<String>,
    /// Takes over a paused Strimzi cluster on its volumes. The field cannot be added or removed later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adopt: Option<crate::Adopt>,
    /// Level of the brokers' log. A change restarts the brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_level: Option<crate::LogLevel>,
    /// NetworkPolicies of the brokers, the workers and the console. A change restarts nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network_policy: Option<crate::NetworkPolicy>,
    /// Export of telemetry, in addition to the /metrics endpoint of each broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<Metrics>,
}

/// Access control.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Authorization {
    /// Allows clients only the operations that ACLs allow. Default: true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// Principals with all permissions, for example `User:admin`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(max = 512), regex(pattern = "^(User|Group):[^;]*$")))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub super_users: Option<Vec<String>>,
}

/// Policy for restarting brokers after a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct RolloutPolicy {
    /// Order in which brokers are restarted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strategy: Option<RolloutStrategy>,
    /// Time for which the first restarted broker must stay healthy before the others are restarted, and all upgraded brokers
    /// before feature levels are raised. Default: 30s.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16), regex(pattern = "^([0-9]+(ms|s|m|h))+$"))]
    pub soak: Option<String>,
    /// Pauses restarts: changes that need a restart wait until the field is false. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<bool>,
}

/// Order in which brokers are restarted. Canary restarts one broker, and restores its previous pod if it fails within `soak`. OneByOne
/// does not wait. Parallel restarts brokers of one rack together. Default: Canary for a new image or if `soak` is set, otherwise OneByOne.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RolloutStrategy {
    /// One broker first. The others follow when it has stayed healthy for the time `soak`.
    Canary,
    /// One broker at a time.
    OneByOne,
    /// As many brokers at once as is possible without making a partition unavailable.
    Parallel,
}

/// Distribution of partitions over brokers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Balance {
    /// Handling of unevenly distributed partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<BalanceMode>,
    /// Rate at which each broker copies the replicas that move to it. It must exceed the rate of their producers. By default it adapts to the producers' latency, from 4000000 to 50000000.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1024))]
    pub bytes_per_second: Option<i64>,
}

/// Handling of unevenly distributed partitions. Auto moves them, and Suggest lists the moves in the status. Partitions leave a
/// removed broker in every mode. By default, partitions also move once after brokers have joined or a rack has
/// returned; Off prevents this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum BalanceMode {
    /// Moves partitions to other brokers.
    Auto,
    /// Lists the moves in the status, without making them.
    Suggest,
    /// Leaves partitions on their brokers.
    Off,
}

/// Export of telemetry, in addition to the /metrics endpoint of each broker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Metrics {
    /// OpenTelemetry collector that receives the brokers' metrics, logs and traces. A change restarts the brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otlp: Option<Otlp>,
}

/// An OpenTelemetry collector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Otlp {
    /// URL of the collector, such as http://collector.monitoring:4317. Port 4317 selects gRPC, and other ports select HTTP.
    #[schemars(length(max = 512))]
    pub endpoint: String,
}
