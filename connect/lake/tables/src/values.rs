//! Finds out what the value of a record is.

use crate::config::REGISTRY;
use bytes::Bytes;
use klamm_connect_api::{Converter, Error, Result};
use klamm_connect_converters::{Registered, converter};
use klamm_connect_core::{Data, DataError, Problem, Settings};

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
            _ if may_be_envelope(bytes) => Ok(self.enveloped.decode(topic, Some(bytes)).await.ok()),
            _ => Ok(None),
        }
    }
}

/// True if the first member is one of the two of `JsonConverter`. Other values are then parsed only once.
fn may_be_envelope(bytes: &[u8]) -> bool {
    let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii_start();
    let first = text.strip_prefix(b"{").unwrap_or_default().trim_ascii_start();
    first.starts_with(br#""schema""#) || first.starts_with(br#""payload""#)
}
