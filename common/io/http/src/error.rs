//! Why a request has no answer.

use rustls::CertificateError;
use std::io;

/// No variant has the URL, whose user, path or query can be a secret. For the same reason a cause is only the text of
/// the innermost error: the errors around it repeat the URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the URL is not like http://host:port")]
    Url,
    #[error("a URL cannot have `.`, `..` or an empty text as a name")]
    Name,
    /// The server has not received the request, so another server may get it.
    #[error("{0}")]
    Connect(String),
    #[error("timed out")]
    Timeout,
    #[error("the answer exceeds the length limit of {0} bytes")]
    TooLarge(usize),
    #[error("{0}")]
    Transfer(String),
}

pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    // `source` of an `io::Error` skips the error that it wraps.
    if let Some(wrapped) = error.downcast_ref().and_then(io::Error::get_ref) {
        return root_cause(wrapped);
    }
    // rustls would print the reason of our own verifier with `Debug`.
    if let Some(rustls::Error::InvalidCertificate(CertificateError::Other(reason))) = error.downcast_ref() {
        return format!("invalid peer certificate: {reason}");
    }
    error.source().map_or_else(|| error.to_string(), root_cause)
}
