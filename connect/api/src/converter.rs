//! Between the bytes of a record and Connect's data.

use crate::Result;
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_core::Data;

pub type FindHeader<'a> = &'a (dyn Fn(&str) -> Option<Bytes> + Sync);

/// Converts the keys or the values of one task. `None` is null. A bad record gives [`crate::Error::Data`].
#[async_trait]
pub trait Converter: Send {
    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>>;
    async fn decode(&mut self, topic: &str, bytes: Option<&Bytes>) -> Result<Data>;

    /// Like `decode`, for a record that may name its schema in a header. `header` returns the last one with a name.
    async fn decode_with_headers(
        &mut self,
        topic: &str,
        bytes: Option<&Bytes>,
        _header: FindHeader<'_>,
    ) -> Result<Data> {
        self.decode(topic, bytes).await
    }
}
