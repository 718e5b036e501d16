//! The state of the schema registry and all its decisions. It does no I/O; `docs/internals/registry.md` explains how
//! the brokers run it.
//!
//! A [`Store`] is the result of the [`Record`]s in the topic `_schemas`. A [`Request`] of the REST API is a [`Query`],
//! which a store answers, or a [`Command`], which becomes new records.

mod command;
mod config;
mod content;
mod contract;
mod error;
mod matching;
mod query;
mod record;
mod resolve;
mod rest;
mod rights;
mod store;
mod subject;

pub use command::{Command, Decision};
pub use contract::{ContractCheck, Part};
pub use error::{Code, Error};
pub use query::Query;
pub use record::{EncodedRecord, Record, UnreadableRecord};
pub use rest::Request;
pub use rights::{AllRights, Right, Rights};
pub use store::Store;
