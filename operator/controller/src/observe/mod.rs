//! Reads the state of Kubernetes, the brokers and Kafka.

mod broker;
mod certificates;
mod claims;
mod cluster;
mod external_services;
pub(crate) mod issuer;
mod nodes;
pub(crate) mod objects;
mod placement;
pub(crate) mod pods;
mod quorum;
mod routes;
pub(crate) mod secrets;
mod stateful_sets;
mod tls_routes;
mod topic;
pub(crate) mod warnings;

pub(crate) use broker::address as broker_address;
pub(crate) use certificates::{Authorities, AuthoritySecrets, parse_referenced, refers_to_secret};
pub(crate) use cluster::{
    ClusterView, accepted, cluster, is_in_charge, recorded_operator, tenancy, tenancy_with_readers,
};
pub(crate) use nodes::trim_node;
pub(crate) use topic::{admin, availability, cluster_of_topics, is_ending};
