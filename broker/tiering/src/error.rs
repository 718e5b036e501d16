//! The failures of work with a bucket.

use klamm_archive::BadObject;
use klamm_metadata::decide::hidden::Malformed;
use klamm_protocol::ErrorCode;
use klamm_types::Offset;

pub(super) type Result<T> = std::result::Result<T, BucketError>;

/// The texts are for the status, and have no credentials.
#[derive(Clone, Debug, thiserror::Error)]
pub enum BucketError {
    /// The leadership or the log has changed. The next attempt sees the new state, and nobody needs to know.
    #[error("the partition has changed")]
    Outdated,
    /// The condition of a write is false, and the write had no effect.
    #[error("another node has written the object")]
    Conflict,
    /// Retention has deleted the records before this offset.
    #[error("the records before offset {0} are deleted")]
    Expired(Offset),
    #[error("{0} does not exist")]
    Missing(String),
    #[error("{url} has no record at offset {offset}")]
    NotCovered { url: String, offset: Offset },
    #[error("{url} {cause}")]
    Damaged { url: String, cause: BadObject },
    /// The bucket lacks records of a restore point.
    #[error("{0}")]
    Incomplete(String),
    /// The store is slow or down. A write may still take effect.
    #[error("{0}")]
    Unavailable(String),
    /// The same attempt fails until somebody changes something.
    #[error("{0}")]
    Refused(String),
}

impl BucketError {
    pub(super) fn is_usual(&self) -> bool {
        matches!(self, Self::Outdated | Self::Conflict | Self::Expired(_))
    }

    /// The URL of an object that is missing, damaged or archived. One from a later version is none of these.
    pub(super) fn lost_object(&self) -> Option<&str> {
        match self {
            Self::Damaged { cause: BadObject::Version(_), .. } => None,
            Self::Missing(url) | Self::Damaged { url, .. } => Some(url),
            _ => None,
        }
    }
}

impl From<Malformed> for BucketError {
    fn from(error: Malformed) -> Self {
        Self::Refused(error.to_string())
    }
}

/// The answer of a log thread.
impl From<ErrorCode> for BucketError {
    fn from(code: ErrorCode) -> Self {
        match code {
            ErrorCode::KafkaStorageError => {
                Self::Unavailable("a local log cannot be read for its upload".to_owned())
            }
            _ => Self::Outdated,
        }
    }
}

/// Makes a missing object no error.
pub(super) fn if_present<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(BucketError::Missing(_)) => Ok(None),
        other => other.map(Some),
    }
}

/// Makes a missing, damaged or archived object no error.
pub(super) fn if_readable<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.lost_object().is_some() => Ok(None),
        other => other.map(Some),
    }
}
