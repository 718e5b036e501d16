//! A record between a converter and a connector.

use crate::Data;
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
