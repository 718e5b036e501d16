//! The sink for Elasticsearch and OpenSearch, with the settings of Confluent's and of Aiven's connectors.

mod action;
mod answer;
mod client;
mod config;
mod conflict;
mod document;
mod index;
mod keys;
mod mapping;
mod plugin;
mod renewal;
mod routing;
mod task;

pub use plugin::plugins;
