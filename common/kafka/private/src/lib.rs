//! The requests that only Klamm knows (docs/architecture.md). Each travels in a request of Kafka, its *carrier*.
//!
//! A new request is a type in `requests.rs`, declared with `Format::json()`, and a handler in
//! `broker/server/src/api/private.rs`. Those in `encodings/` were released with an encoding of their own.

mod encodings;
mod envelope;
mod json;
mod requests;

pub use envelope::Key;
pub use klamm_trace::TraceQuery;
pub use requests::*;

use klamm_protocol::{ErrorCode, Refused, Request};
use klamm_security::acl::Operation;
use klamm_types::Str;

/// A row of the table of requests.
pub trait Declared: Sized + Send + Sync {
    type Response: Send;
    const NAME: &'static str;
    const KEY: Key;
    const PERMISSION: Permission;
}

/// The encoding of a request and its response.
pub trait PrivateRequest: Declared {
    type Carrier: Request;

    fn to_carrier(&self) -> Self::Carrier;

    /// Returns `None` for any other request, and an error for a malformed one.
    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>>;

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self>;

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response>;

    /// The answer to a caller that lacks a [`Permission::Cluster`].
    fn denied() -> Outcome<Self::Response> {
        Err(ErrorCode::ClusterAuthorizationFailed.into())
    }
}

pub type CarrierResponse<R> = <<R as PrivateRequest>::Carrier as Request>::Response;

#[derive(Clone, Copy, Debug)]
pub enum Permission {
    Cluster(Operation),
    /// ClusterAction on the cluster. To other callers the request is unknown.
    Node,
    /// The same, and only on a controller listener.
    NodeToController,
    /// It depends on the topics or groups, so the handler checks it.
    PerResource(&'static str),
}

/// The answer of a peer.
pub type Outcome<T> = Result<T, Failure>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The peer does not know the request: it is Apache Kafka or the last release, or has the feature switched off.
    Unsupported,
    Malformed,
    Refused(ErrorCode, Option<Str>),
}

impl From<ErrorCode> for Failure {
    fn from(code: ErrorCode) -> Self {
        Self::Refused(code, None)
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        Self::Refused(refused.code, Some(refused.message.into()))
    }
}

impl Failure {
    #[must_use]
    pub fn into_parts(self) -> (ErrorCode, Option<Str>) {
        match self {
            Self::Unsupported => (ErrorCode::InvalidRequest, Some("the broker is Apache Kafka".into())),
            Self::Malformed => (ErrorCode::UnknownServerError, Some("the message is malformed".into())),
            Self::Refused(code, message) => (code, message),
        }
    }
}
