//! Requests about brokers, configurations and features.

pub mod alter_configs;
pub mod alter_replica_log_dirs;
pub mod api_versions;
pub mod backup_holds;
pub mod call_registry;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_log_dirs;
pub mod evidence;
pub mod group_history;
pub mod history;
pub mod incremental_alter_configs;
pub mod lineage;
pub mod list_config_resources;
pub mod loggers;
pub mod migration;
pub mod record_traces;
pub mod resource;
pub mod telemetry;
pub mod topic_restores;
pub mod unregister_broker;
pub mod unregister_controller;
pub mod update_features;
