//! An error code with its message.

use crate::ErrorCode;
use thiserror::Error;

/// A rejected request, as in the response to the client.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{message}")]
pub struct Refused {
    pub code: ErrorCode,
    /// One sentence that names the cause and, if possible, the remedy.
    pub message: String,
}

impl Refused {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}
