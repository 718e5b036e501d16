//! End-to-end tests. Each file tests one behaviour that users rely on, in its own namespace.

mod applying_twice_changes_nothing;
mod argocd_health;
mod broker_killed_and_node_lost;
mod brokers_on_different_nodes;
mod connector_life_cycle;
mod debezium;
mod deletion_follows_on_delete;
mod drift;
mod helm;
mod invalid_resources;
mod kubernetes_basics;
mod operator_killed_during_creation;
mod pods_are_restricted;
mod quickstart;
mod reasons_of_kubernetes;
mod recreated_cluster_keeps_its_data;
mod refused_fields_keep_their_values;
mod rotation;
mod scaling_and_rolling_restart;
mod security_switched_on;
mod stock_clients;
mod three_brokers;
mod topic_deletion;
mod topic_life_cycle;
mod uninstall;
mod users;
