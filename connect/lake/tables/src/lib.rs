//! Topics as Iceberg, Delta and Hudi tables. docs/internals/tables.md explains the protocol.

mod bounds;
mod catalog;
mod changes;
mod comparison;
mod config;
mod error;
mod evolution;
mod files;
mod foreign;
mod formats;
mod history;
mod inventory;
mod keys;
mod large;
mod output;
mod overlap;
mod partitions;
mod pattern;
mod plugin;
mod reading;
mod receipts;
mod records;
mod replay;
mod restore;
mod routes;
mod rows;
mod scan;
mod storage;
mod store;
mod sweep;
mod table;
mod task;
#[cfg(test)]
mod tests;
mod texts;
mod tombstones;
mod topic;
mod upkeep;
mod values;
mod writer;

use klamm_connect_api::Plugin;
use std::sync::Arc;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(plugin::TableSink)]
}

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}
