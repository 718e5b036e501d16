//! The state that all tasks of a broker share: [`Broker`] and its parts. They know nothing of the tasks.

mod accounts;
mod broker;
pub mod broker_session;
mod check_memory;
pub mod client_metrics;
pub(crate) mod client_quotas;
mod cluster_clock;
mod coordinator_caches;
pub mod demotions;
pub(crate) mod host_info;
pub(crate) mod linger;
mod links;
pub(crate) mod log_moves;
pub(crate) mod loggers;
pub mod metadata_view;
mod node;
mod own_topics;
mod peer;
mod producer_ids;
pub(crate) mod protection;
#[cfg(test)]
pub(crate) mod samples;
pub(crate) mod throttle;
pub(crate) mod unreachable_leaders;

pub(crate) use broker::listener_certificates;
pub use broker::{Broker, RequiredRole};
pub(crate) use check_memory::CheckMemory;
pub use cluster_clock::ClusterClock;
pub(crate) use links::Links;
pub use node::Node;
pub use own_topics::OwnTopics;
pub(crate) use peer::Peer;
