//! `cargo xtask compare-protocol`: compares the schema in common/kafka/protocol/schema with Apache Kafka's jars.

mod bytes;
mod definitions;
mod kafka;

pub use kafka::VERSION as KAFKA_VERSION;

use anyhow::Result;
use klamm_schema::{Field, Message, element};

/// The tagged fields from here on are Klamm's own.
const OWN_TAGS_FROM: u32 = 10_000;

/// Compares the schema with Kafka's definitions, and its messages with what Kafka's classes read and write.
pub fn compare() -> Result<()> {
    definitions::compare()?;
    bytes::compare()
}

/// Returns the part of the schema that Kafka has too.
fn read_schema() -> Result<Vec<Message>> {
    let mut messages = klamm_tools::schema::read_schema()?;
    messages.iter_mut().for_each(remove_own_fields);
    Ok(messages)
}

/// Removes Klamm's own tagged fields, and the structures that they hold.
fn remove_own_fields(message: &mut Message) {
    let is_own = |field: &mut Field| field.tag.is_some_and(|tag| tag >= OWN_TAGS_FROM);
    let mut own_fields = Vec::new();
    for structure in &mut message.structures {
        own_fields.extend(structure.fields.extract_if(.., is_own));
    }
    let own_structures: Vec<&str> = own_fields.iter().filter_map(|field| element(&field.kind)).collect();
    message.structures.retain(|structure| !own_structures.contains(&structure.name.as_str()));
}
