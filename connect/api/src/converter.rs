//! Between the bytes of a record and Connect's data.

use crate::Result;
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_core::{Data, Distortions, SchemaRef};

/// What the record says about a key or a value.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// Returns the last header with a name. A header may name the schema.
    pub header: &'a (dyn Fn(&str) -> Option<Bytes> + Sync),
}

/// Converts the keys or the values of one task. `None` is null. A bad record gives [`crate::Error::Data`].
#[async_trait]
pub trait Converter: Send {
    /// Returns those of the last conversion.
    fn take_distortions(&mut self) -> Distortions;

    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>>;
    async fn decode(&mut self, topic: &str, bytes: Option<&Bytes>) -> Result<Data>;

    /// Like `decode`, for a part of a fetched record.
    async fn decode_fetched(
        &mut self,
        topic: &str,
        bytes: Option<&Bytes>,
        _surroundings: Surroundings<'_>,
    ) -> Result<Data> {
        self.decode(topic, bytes).await
    }

    /// Returns the schemas that converters with these settings have registered for a topic. It returns none if the
    /// registry does not show which fields they had as optional.
    async fn registered(&mut self, _topic: &str) -> Result<Vec<SchemaRef>> {
        Ok(Vec::new())
    }
}

/// [`Converter::registered`] for the values of a connector. The schemas outlast the records.
#[async_trait]
pub trait TopicSchemas: Send + Sync {
    async fn of(&self, topic: &str) -> Result<Vec<SchemaRef>>;
}
