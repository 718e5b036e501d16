//! docs/reference/protocol.md: the APIs that a broker serves, and the other messages of the schema.
//!
//! This is a generator of its own, because it needs a compiled broker, and the broker needs the generated codec.

use anyhow::Result;
use klamm_schema::{Kind, Message};

use super::Generated;
use crate::shell;

const HEAD: &str =
    "<!-- Generated from the served APIs and the schema by `cargo xtask gen protocol-page`. -->
# Protocol

## APIs

A broker serves these versions of Kafka's APIs on its listeners for clients and brokers, and on its controller
listeners. Any other request closes the connection, except that another version of ApiVersions gets an error.

- ConsumerGroupHeartbeat and ShareGroupHeartbeat are served only to refuse
  [these kinds of groups](beside-kafka.md#not-supported-yet) with a clear error.
- InitProducerId serves idempotent producers, and refuses transactional ones.

| Key | API | Client listeners | Controller listeners |
|--:|---|---|---|
";

const DATA_HEAD: &str = "
## Records and other data

Klamm can encode and decode these messages. *Flexible from* is the first version with tagged fields (KIP-482).

| Message | Used in | Type | Versions | Flexible from |
|---|---|--:|---|---|
";

pub fn generate() -> Result<Generated> {
    let page = [HEAD, &shell::run_example("served_apis")?, DATA_HEAD, &data(&super::read_schema()?)].concat();
    Ok(Generated { files: vec![("docs/reference/protocol.md".into(), page)], folder: None })
}

fn data(messages: &[Message]) -> String {
    let mut page = String::new();
    let mut others: Vec<_> =
        messages.iter().filter_map(|message| Some((place(message.kind)?, message))).collect();
    others.sort_by_key(|(place, message)| (*place, message.key));
    for (place, message) in others {
        let key = message.key.map_or("–".to_owned(), |key| key.to_string());
        page += &format!(
            "| {} | {place} | {key} | {} | {} |\n",
            message.name,
            message.versions,
            flexible(message)
        );
    }
    page
}

fn flexible(message: &Message) -> String {
    message.flexible.map_or("–".to_owned(), |from| from.to_string())
}

fn place(kind: Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Request | Kind::Response => return None,
        Kind::Header => "header",
        Kind::Data => "data",
        Kind::Metadata => "`__cluster_metadata`",
        Kind::CoordinatorKey => "`__consumer_offsets`, key",
        Kind::CoordinatorValue => "`__consumer_offsets`, value",
    })
}
