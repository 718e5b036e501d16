//! Errors of requests.

use klamm_registry_formats::{BadRecord, Invalid, UnknownName};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The registry has answered with an error.
    #[error("{message}")]
    Refused { status: u16, message: String },
    /// A schema references a version that does not exist, or too many.
    #[error("{0}")]
    Reference(String),
    /// There is no answer, or one that is not from a registry.
    #[error("{0}")]
    Unusable(String),
    #[error(transparent)]
    Kafka(#[from] klamm_client::ClientError),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
}

/// The registry has answered, and to ask again does not help.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Unreadable {
    #[error(transparent)]
    Format(#[from] UnknownName),
    #[error(transparent)]
    Schema(#[from] Invalid),
    #[error(transparent)]
    Record(#[from] BadRecord),
}

impl Error {
    /// Returns the status of HTTP.
    pub fn status(&self) -> Option<u16> {
        if let Error::Refused { status, .. } = self { Some(*status) } else { None }
    }

    pub fn is_incompatible(&self) -> bool {
        self.status() == Some(409)
    }

    /// The broker has no registry.
    pub fn is_off(&self) -> bool {
        self.status() == Some(501)
    }
}
