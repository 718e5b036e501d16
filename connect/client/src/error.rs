//! Errors of requests.

use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The worker has answered with an error. Its message can repeat a secret setting of the connector.
    #[error("{message}")]
    Refused { status: u16, message: String },
    #[error("no answer from {url}: {cause}")]
    Unreachable { url: String, cause: klamm_http::Error },
    #[error("the worker did not answer within {0:?}")]
    Timeout(Duration),
    #[error("no worker is ready")]
    NoWorker,
    /// The worker asks for credentials, and the client cannot get its token.
    #[error("{0}")]
    Login(String),
    /// The answer has an unknown format.
    #[error("{url} is not the REST API of a worker")]
    Foreign { url: String },
    /// The URL or a name cannot be used. Nothing was sent.
    #[error(transparent)]
    Invalid(klamm_http::Error),
}

impl Error {
    /// Returns the status of HTTP.
    pub fn status(&self) -> Option<u16> {
        if let Self::Refused { status, .. } = self { Some(*status) } else { None }
    }
}

/// Turns the answer 404 into `None`.
pub fn optional<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        result => result.map(Some),
    }
}
