//! Calls of the requests that only Klamm knows.

use crate::{ClientError, Connection};
use klamm_private::{Failure, Outcome, PrivateRequest};

impl Connection {
    pub async fn call_private<R: PrivateRequest>(
        &mut self,
        request: &R,
    ) -> Result<Outcome<R::Response>, ClientError> {
        self.call(&request.to_carrier()).await.map(R::read_response)
    }
}

/// Turns each failure into an error. That of an unsupported request has the code `INVALID_REQUEST`.
pub fn required<T>(outcome: Outcome<T>, what: &str) -> Result<T, ClientError> {
    outcome.map_err(|failure| {
        let (code, message) = failure.into_parts();
        ClientError::Refused { what: what.to_owned(), code, message: message.map(|text| text.to_string()) }
    })
}

/// Like [`required`], with `None` for an unsupported request.
pub fn if_supported<T>(outcome: Outcome<T>, what: &str) -> Result<Option<T>, ClientError> {
    match outcome {
        Err(Failure::Unsupported) => Ok(None),
        outcome => required(outcome, what).map(Some),
    }
}
