//! The errors of connectors and converters. The kind says what the worker does next.

use klamm_connect_core::{DataError, Problem};
use std::fmt::Display;

/// The texts appear in logs and in the status, so they contain no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// An outage. The worker waits, and repeats the call with the same arguments, without a limit. The status has the
    /// cause until the call succeeds.
    #[error("{0}")]
    Retriable(String),
    /// An outage or a conflict in which the task has lost its state. The worker waits, drops the task and starts
    /// another, without a limit. The status has the cause until a task stores records or has nothing to do.
    #[error("{0}")]
    Restart(String),
    /// An error that is not known to pass, such as one of an encoder. It is like [`Error::Restart`], but the task
    /// fails after five of them without progress in between.
    #[error("{0}")]
    Unexpected(String),
    /// One record is bad.
    #[error(transparent)]
    Data(#[from] DataError),
    /// The task fails until somebody restarts it.
    #[error("{0}")]
    Fatal(String),
}

pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// Puts what was being done before the cause, and keeps the kind.
    #[must_use]
    pub fn during(mut self, what: impl Display) -> Self {
        let (Self::Retriable(cause)
        | Self::Restart(cause)
        | Self::Unexpected(cause)
        | Self::Data(DataError(cause))
        | Self::Fatal(cause)) = &mut self;

        *cause = format!("{what}: {cause}");
        self
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        Self::Fatal(problem.to_string())
    }
}

impl From<Vec<Problem>> for Error {
    fn from(problems: Vec<Problem>) -> Self {
        Self::Fatal(problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; "))
    }
}

/// Returns the text of an error with those of its sources. `to_string` of many libraries leaves the cause out.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();

    for source in std::iter::successors(error.source(), |source| source.source()) {
        let cause = source.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Layer(&'static str, #[source] Option<Box<Layer>>);

    #[test]
    fn an_error_keeps_its_kind_and_has_each_cause_once() {
        let inner = Layer("connect: refused", Some(Box::new(Layer("refused", None))));
        let error = Error::Retriable(with_causes(&Layer("no answer", Some(Box::new(inner)))));

        assert_eq!(error.during("table t"), Error::Retriable("table t: no answer: connect: refused".into()));
    }
}
