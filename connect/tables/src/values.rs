//! Finds out what the value of a record is.

use crate::config::REGISTRY;
use bytes::Bytes;
use klamm_connect_api::{Converter, Error, Result};
use klamm_connect_converters::{Registered, converter};
use klamm_connect_core::{Data, DataError, Problem, Settings};

/// The first bytes of a record with a schema from `JsonConverter`.
const ENVELOPE: &[u8] = br#"{"schema":{"type":""#;

pub struct Values {
    registered: Option<Registered>,
    enveloped: Box<dyn Converter>,
}

impl Values {
    pub fn new(settings: &Settings) -> Result<Self, Vec<Problem>> {
        let has_registry = !settings.text(&REGISTRY).is_empty();
        let json = Settings::from([("replace.null.with.default", "false")]);
        Ok(Self {
            registered: has_registry.then(|| Registered::new(settings)).transpose()?,
            enveloped: converter("org.apache.kafka.connect.json.JsonConverter", &json, false)?,
        })
    }

    /// Returns `None` for a value without a schema.
    pub async fn decode(&mut self, topic: &str, bytes: &Bytes) -> Result<Option<Data>> {
        match (bytes.first(), &mut self.registered) {
            (Some(0 | 1), Some(registered)) => registered.decode(bytes).await.map(Some),
            (Some(0), None) => Err(Error::Data(DataError(format!(
                "the value has the id of a schema, and {} is not set",
                REGISTRY.name
            )))),
            _ if bytes.starts_with(ENVELOPE) => Ok(self.enveloped.decode(topic, Some(bytes)).await.ok()),
            _ => Ok(None),
        }
    }
}
