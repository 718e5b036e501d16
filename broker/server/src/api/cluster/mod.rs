//! Requests about brokers, configurations and features.

pub mod alter_configs;
pub mod alter_replica_log_dirs;
pub mod api_versions;
mod backup_holds;
mod call_registry;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_log_dirs;
mod evidence;
mod group_history;
mod history;
pub mod incremental_alter_configs;
mod lineage;
pub mod list_config_resources;
mod loggers;
mod migration;
mod own_questions;
mod record_traces;
mod resource;
pub mod telemetry;
mod topic_restores;
pub mod unregister_broker;
pub mod unregister_controller;
pub mod update_features;
