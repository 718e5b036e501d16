//! Between the bytes of a record and Connect's data.

use crate::Result;
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_core::Data;

/// Converts the keys or the values of one task. `None` is null. A bad record gives [`crate::Error::Data`].
#[async_trait]
pub trait Converter: Send {
    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>>;
    async fn decode(&mut self, topic: &str, bytes: Option<&Bytes>) -> Result<Data>;
}
