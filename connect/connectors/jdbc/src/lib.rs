//! The source and the sink for MySQL, MariaDB and PostgreSQL, with the settings of Confluent's JDBC connectors.
//!
//! Values reach the database only as parameters or through `Statement::inline`, and names only through
//! `Dialect::quote`.

mod database;
mod mapping;
mod rest;
mod sink;
mod source;
mod time;

use klamm_connect_api::Plugin;
use std::sync::Arc;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(source::Source), Arc::new(sink::Sink)]
}
