//! Errors of a reconciliation. The operator always retries.

use klamm_plan::{Reason, Refusal};
use std::time::Duration;
use thiserror::Error;

#[derive(Debug, Error)]
pub(crate) enum Error {
    /// Error of a request to the Kubernetes API.
    #[error("{what}: {source}")]
    Api {
        /// The attempted action.
        what: String,
        source: Box<kube::Error>,
    },
    /// An object of the operator has unexpected content.
    #[error("{0}")]
    Unreadable(String),
    /// Error while a key or certificate was created.
    #[error("create the key or certificate of {subject}: {source}")]
    Certificate { subject: String, source: rcgen::Error },
    /// Error of a broker's control service.
    #[error("control service of node {broker}: {message}")]
    Control { broker: i32, message: String },
    /// Error of a request over the Kafka protocol.
    #[error(transparent)]
    Kafka(#[from] klamm_client::ClientError),
    #[error("schema registry: {0}")]
    Registry(#[from] klamm_registry_client::Error),
    #[error(
        "the pods of {name} keep running as they are, because Kubernetes would refuse their successors: {refusal}. \
         Change their resources or template, or the quota, LimitRange or policy that refuses them"
    )]
    NotAdmitted { name: String, refusal: String },
    #[error("Kafka accepts this change, but does not show it afterwards: {0}")]
    NoEffect(String),
    #[error("the reconciliation did not end within {0:?}")]
    Overdue(Duration),
}

impl Error {
    /// Returns the error for the status if Kubernetes refused a request. A retry only helps after a person has resolved the cause.
    pub(crate) fn refusal(&self) -> Option<Refusal> {
        if matches!(self, Self::NotAdmitted { .. }) {
            return Some(Refusal { reason: Reason::Refused, message: self.to_string() });
        }
        let Self::Api { what, source } = self else { return None };
        let message = rejection(source).or_else(|| refused_request(source))?;
        Some(Refusal { reason: Reason::Refused, message: format!("Kubernetes refused to {what}: {message}") })
    }

    /// Returns the message of Kubernetes if the operator's role lacks the right for a request.
    pub(crate) fn missing_right(&self) -> Option<String> {
        let Self::Api { source, .. } = self else { return None };
        let kube::Error::Api(status) = source.as_ref() else { return None };
        let is_of_role =
            status.message.contains(" is forbidden: User \"") && status.message.contains("\" cannot ");
        (status.code == 403 && is_of_role).then(|| status.message.clone())
    }

    /// Returns the error for the status if it has occurred several times. An eviction may wait for a disruption budget as long as it takes.
    pub(crate) fn lasting(&self) -> Option<Refusal> {
        let waits = match self {
            Self::Api { source, .. } => match source.as_ref() {
                kube::Error::Api(status) => status.code == 429,
                kube::Error::Service(_) => true,
                _ => false,
            },
            _ => false,
        };
        let message = format!("The operator has tried several times: {self}");
        let reason = if matches!(self, Self::NoEffect(_)) { Reason::NoEffect } else { Reason::RequestFailed };
        (!waits).then_some(Refusal { reason, message })
    }
}

/// Adds the attempted action to an error.
pub(crate) trait During<T> {
    /// `what` returns a verb with its object, for example "read Secret a".
    fn during(self, what: impl FnOnce() -> String) -> Result<T, Error>;
}

impl<T> During<T> for Result<T, kube::Error> {
    fn during(self, what: impl FnOnce() -> String) -> Result<T, Error> {
        self.map_err(|source| Error::Api { what: what(), source: Box::new(source) })
    }
}

/// Returns the message if Kubernetes refuses the content of an object: because it is invalid, or because an admission webhook or policy
/// denies it. Kubernetes uses status 500 for a field of the wrong type.
pub(crate) fn rejection(error: &kube::Error) -> Option<String> {
    let kube::Error::Api(status) = error else { return None };
    let is_rejected = match status.code {
        400 | 422 => true,
        403 => status.message.contains("denied"),
        500 => ["failed to create typed patch object", "failed to convert new object"]
            .iter()
            .any(|text| status.message.contains(text)),
        _ => false,
    };
    is_rejected.then(|| status.message.clone())
}

/// Returns the message if Kubernetes refuses a request because of a quota or the operator's role, because an admission webhook does not
/// answer, or because a second PodDisruptionBudget selects the brokers' pods.
fn refused_request(error: &kube::Error) -> Option<String> {
    let kube::Error::Api(status) = error else { return None };
    let texts = ["failed calling webhook", "more than one PodDisruptionBudget"];
    let is_known = || status.code >= 500 && texts.iter().any(|text| status.message.contains(text));
    (status.code == 403 || is_known()).then(|| status.message.clone())
}

/// Returns true if the object exists already or was changed by another client.
pub(crate) fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

/// Returns true if the object does not exist.
pub(crate) fn is_absent(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 404)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::core::Status;

    #[test]
    fn errors_that_need_a_person_are_told_at_once() {
        let check = |code: u16, message: &str, is_rejected: bool, is_refused: bool| {
            let api = || kube::Error::Api(Box::new(Status::failure(message, "").with_code(code)));
            assert_eq!(rejection(&api()).is_some(), is_rejected, "{code} {message}");
            let error = Err::<(), _>(api()).during(|| "apply StatefulSet a".to_owned()).unwrap_err();
            assert_eq!(error.refusal().is_some(), is_refused, "{code} {message}");
            assert!(
                error.lasting().is_some_and(|lasting| lasting.message.contains(message)) != (code == 429)
            );
        };
        check(403, "exceeded quota", false, true);
        check(403, "admission webhook \"w\" denied the request: no", true, true);
        check(500, "This pod has more than one PodDisruptionBudget", false, true);
        check(422, "invalid", true, true);
        check(500, "failed to create typed patch object (shop/a; apps/v1): expected list", true, true);
        check(500, "Internal error occurred: failed calling webhook \"w\": connection refused", false, true);
        check(500, "failed to convert new object (shop/a; apps/v1) to proper version", true, true);
        check(500, "etcdserver: leader changed", false, false);
        check(409, "the object has been modified", false, false);
        check(429, "the disruption budget a needs 2 healthy pods", false, false);
        check(503, "apiserver not ready", false, false);
    }
}
