//! A record between a converter and a connector.

use crate::{Data, Struct, Value};
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Record {
    pub topic: Arc<str>,
    /// A source may leave it to the producer.
    pub partition: Option<i32>,
    /// Milliseconds since 1970.
    pub timestamp: Option<i64>,
    pub key: Data,
    pub value: Data,
    pub headers: Vec<Header>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    pub name: String,
    pub data: Data,
}

impl Record {
    /// An estimate of the bytes that it takes in memory, without its schemas, which records share.
    #[must_use]
    pub fn memory(&self) -> usize {
        let headers = self.headers.iter().map(|header| header.name.len() + memory(&header.data.value));
        size_of::<Self>() + memory(&self.key.value) + memory(&self.value.value) + headers.sum::<usize>()
    }
}

fn memory(value: &Value) -> usize {
    let own = match value {
        Value::String(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(values) | Value::Struct(Struct { values, .. }) => values.iter().map(memory).sum(),
        Value::Map(entries) => entries.iter().map(|(key, value)| memory(key) + memory(value)).sum(),
        _ => 0,
    };
    size_of::<Value>() + own
}
