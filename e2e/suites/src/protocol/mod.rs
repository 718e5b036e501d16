//! `cargo xtask compare-protocol`: compares the schema in common/kafka/protocol/schema with Apache Kafka's jars.

mod bytes;
mod definitions;
mod kafka;

pub use kafka::VERSION as KAFKA_VERSION;

use anyhow::Result;
use klamm_tools::schema::read_schema;

/// Compares the schema with Kafka's definitions, and its messages with what Kafka's classes read and write.
pub fn compare() -> Result<()> {
    definitions::compare()?;
    bytes::compare()
}
