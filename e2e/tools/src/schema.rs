//! The files that describe Kafka's messages, for the generator of the codec and for the comparisons with Kafka.

use anyhow::{Context, Result};
use klamm_schema::Message;

use crate::shell;

const SCHEMA: &str = "common/kafka/protocol/schema";

/// The messages of the schema, sorted by name.
pub fn read_schema() -> Result<Vec<Message>> {
    let mut messages = Vec::new();
    for entry in std::fs::read_dir(shell::root().join(SCHEMA))? {
        let path = entry?.path();
        let text = std::fs::read_to_string(&path)?;
        messages.extend(klamm_schema::messages(&text).with_context(|| path.display().to_string())?);
    }
    messages.sort_by(|one, two| one.name.cmp(&two.name));
    Ok(messages)
}
