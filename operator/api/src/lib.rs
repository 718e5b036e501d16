//! The custom resources of the API group `klamm.dev`, one file per kind.
//!
//! The CRDs and the Helm chart are generated from these types, and the doc comments become the descriptions of the fields.
//! The types have no default values: a field that a user leaves out stays absent in Kubernetes, so GitOps tools see no drift.
//! Defaults are applied in `operator/plan`.

#![allow(rustdoc::bare_urls)] // the comments are the descriptions of the CRDs, which are plain text
#![warn(missing_docs)] // the comments are the descriptions in the CRDs

mod adopt;
mod bucket;
mod certificates;
mod cluster;
mod cluster_ref;
mod config;
mod connect;
mod connector;
mod console;
mod consumer_group;
mod deletion;
mod listener;
mod log_level;
mod network_policy;
mod permissions;
mod pool;
mod registry;
mod resources;
mod schema;
mod service;
mod standby;
mod status;
mod table;
mod template;
mod tenant;
mod topic;
mod user;

pub use adopt::*;
pub use bucket::*;
pub use certificates::*;
pub use cluster::*;
pub use cluster_ref::ClusterRef;
pub use config::*;
pub use connect::*;
pub use connector::*;
pub use console::*;
pub use consumer_group::*;
pub use deletion::*;
pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
pub use listener::*;
pub use log_level::*;
pub use network_policy::*;
pub use permissions::*;
pub use pool::*;
pub use registry::*;
pub use resources::*;
pub use schema::*;
pub use service::*;
pub use standby::*;
pub use status::*;
pub use table::*;
pub use template::*;
pub use tenant::*;
pub use topic::*;
pub use user::*;

use cluster_ref::{fixed_cluster, fixed_name};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;

/// API group of all kinds.
pub const GROUP: &str = "klamm.dev";

/// Annotations that users set on Klamm's resources.
pub mod annotation {
    /// The value `"true"` stops the operator from changing anything for this object.
    pub const PAUSE: &str = "klamm.dev/pause";
    /// A new value restarts all brokers of the Cluster, one at a time. On a broker's pod, it restarts that broker. On a
    /// Connector, it restarts the connector and its tasks.
    pub const RESTART: &str = "klamm.dev/restart";
    /// A new value on a source Connector resyncs the copies of the tables that it names.
    pub const RESYNC: &str = "klamm.dev/resync";
    /// The value of `status.clusterId` lets a Cluster with a lost quorum continue with the data that is left.
    pub const ACCEPT_DATA_LOSS: &str = "klamm.dev/accept-data-loss";
    /// The present `spec.bucket.url` lets a Cluster change or remove it although topics have records only there.
    pub const LEAVE_BUCKET: &str = "klamm.dev/leave-bucket";
    /// The value `"true"` lets the deletion of a Topic delete its topic although clients still use it.
    pub const DELETE_IN_USE: &str = "klamm.dev/delete-in-use";
    /// A new value balances the partitions of the Cluster once.
    pub const REBALANCE: &str = "klamm.dev/rebalance";
    /// While it is "true", the operator accepts the present spread of the pods over nodes and zones.
    pub const ACCEPT_SPREAD: &str = "klamm.dev/accept-spread";
    /// A new value replaces the certificate authorities of the Cluster and all certificates that they have signed.
    pub const RENEW_CERTIFICATES: &str = "klamm.dev/renew-certificates";
    /// The value of [`RENEW_CERTIFICATES`] lets that renewal drop the CAs of the previous one before their overlap ends.
    pub const DROP_PREVIOUS_CA: &str = "klamm.dev/drop-previous-ca";
    /// The name in `spec.sites` of the site in which this Cluster is.
    pub const SITE: &str = "klamm.dev/site";

    /// The reason why the operator cannot decode an object. It exists only in the operator's memory.
    pub const UNREADABLE: &str = "klamm.dev/unreadable";

    /// Returns true if the annotation [`PAUSE`] is `"true"`, or if the object is unreadable.
    #[must_use]
    pub fn is_paused(object: &impl kube::ResourceExt) -> bool {
        object.annotations().get(PAUSE).is_some_and(|value| value == "true") || unreadable(object).is_some()
    }

    /// Returns the value of the annotation [`UNREADABLE`].
    #[must_use]
    pub fn unreadable(object: &impl kube::ResourceExt) -> Option<&String> {
        object.annotations().get(UNREADABLE)
    }
}

/// Returns the CustomResourceDefinitions of all kinds.
#[must_use]
pub fn definitions() -> Vec<CustomResourceDefinition> {
    vec![Cluster::crd(), Topic::crd(), User::crd(), Connector::crd(), Schema::crd(), ConsumerGroup::crd()]
}
