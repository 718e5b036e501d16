//! An error code with its message.

use crate::ErrorCode;
use std::fmt::Display;
use thiserror::Error;

/// A rejected request, as in the response to the client.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{message}")]
pub struct Refused {
    pub code: ErrorCode,
    /// Begins with Kafka's sentence for the same mistake, unchanged, because applications match on it. The cause and
    /// the remedy may follow.
    pub message: String,
}

impl Refused {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// For a mistake to which Kafka answers with the default message of the code, or with none.
    pub fn with_detail(code: ErrorCode, detail: impl Display) -> Self {
        Self::new(code, format!("{} {detail}", code.message()))
    }

    #[must_use]
    pub fn unknown_topic(name: &str) -> Self {
        Self::with_detail(ErrorCode::UnknownTopicOrPartition, format!("There is no topic {name}."))
    }
}
