//! The Klamm operator. A reconciliation reads the state of Kubernetes and Kafka (`observe`), computes the changes (`klamm_plan`) and
//! carries them out (`apply`). All decisions are in `klamm_plan`.

mod adoption;
mod applied;
mod apply;
mod autoscaling;
mod broker_admin;
mod cache;
mod caches;
mod certificates;
mod connect;
mod console;
mod context;
mod control;
mod deletion;
mod error;
#[cfg(test)]
mod fake_api;
mod groups;
mod health;
mod lease;
mod lenient;
mod managers;
mod metric_registry;
mod metrics;
mod observe;
mod options;
mod pauses;
mod reconcile;
mod rollout_metrics;
mod run;
mod schemas;
#[cfg(test)]
mod silent_peers;
mod standby;
mod topics;
mod users;
mod watch;
mod watch_state;
mod workers;

pub use metric_registry::MetricDefinition;
pub use metrics::metric_definitions;
pub use options::Options;
pub use run::run;
