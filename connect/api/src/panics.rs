//! Keeps the panic of a connector within its task.
//!
//! A panic unwinds only inside of [`catch`] and [`blocking`], whose callers get it as an error. Anywhere else it ends
//! the worker, because nobody would notice that a part is missing. So a connector that starts a task or a thread wraps
//! its work in one of the two, and hands the error on.

use crate::Error;
use futures::FutureExt;
use std::panic::AssertUnwindSafe;

tokio::task_local! {
    static IS_CAUGHT: ();
}

/// The message of the panic stays out of the status, because it can quote a record or a setting.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the connector has panicked; the worker's log has the place")]
pub struct Panicked;

impl From<Panicked> for Error {
    fn from(panicked: Panicked) -> Self {
        Self::Fatal(panicked.to_string())
    }
}

/// Returns true if a panic at this place would reach [`catch`] or [`blocking`].
pub fn is_caught() -> bool {
    IS_CAUGHT.try_with(|()| ()).is_ok()
}

/// Runs `work`. After an error the caller must drop all that `work` was changing.
pub async fn catch<T>(work: impl Future<Output = T>) -> Result<T, Panicked> {
    let marked = IS_CAUGHT.scope((), work);

    AssertUnwindSafe(marked).catch_unwind().await.map_err(|_| Panicked)
}

/// Runs `work` on a thread that may block.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Panicked> {
    let thread = tokio::task::spawn_blocking(|| IS_CAUGHT.sync_scope((), work));

    thread.await.map_err(|_| Panicked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_work_whose_panic_arrives_as_an_error_counts_as_caught() {
        assert_eq!(catch(async { is_caught() }).await, Ok(true));
        assert_eq!(blocking(is_caught).await, Ok(true));
        assert_eq!(catch(async { tokio::spawn(async { is_caught() }).await.unwrap() }).await, Ok(false));

        assert_eq!(catch::<()>(async { panic!("in a task") }).await, Err(Panicked));
        assert_eq!(blocking::<()>(|| panic!("on a thread")).await, Err(Panicked));
        assert!(!is_caught());
    }
}
