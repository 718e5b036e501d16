//! Carries out plans: writes to Kubernetes, the brokers and Kafka.

mod balance;
mod certificates;
mod cluster;
pub(crate) mod object;
mod secret;
mod status;
mod steps;
mod topic;

pub(crate) use cluster::{cluster, dry_run, failure, status};
pub(crate) use object::record_operator;
pub(crate) use secret::write_secret;
pub(crate) use status::{write_status, write_status_with_manager};
pub(crate) use topic::{topic, topic_failure};
