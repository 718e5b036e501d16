//! Requests that write, read and delete records.

mod empty_batches;

mod archived;
pub mod delete_records;
pub mod fetch;
mod fetch_check;
mod fetch_racks;
mod fetch_read;
mod fetch_records;
mod fetch_topics;
pub mod http;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;
mod produce_activity;
mod produce_checks;
pub mod produce_connection;
pub mod produce_forward;
mod produce_trace;
mod produce_transaction;
