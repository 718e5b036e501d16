//! Makes consecutive objects side by side. They can end in any order, but only those before the first failure count.

#[cfg(test)]
mod tests;

use crate::{
    budget::{Account, Room},
    error::Result,
    mutants,
};
use futures::{StreamExt, stream::FuturesOrdered};
use klamm_archive::UNCONFIRMED_OBJECTS_MAX;
use klamm_types::Mono;
use klamm_world::BoxFuture;
use std::pin::pin;

/// The calls advance only within the methods, so its user waits for nothing else until [`Pipeline::finish`].
pub(crate) struct Pipeline<'a, T> {
    account: Account,
    /// No object but the first begins after this time.
    until: Mono,
    calls: FuturesOrdered<BoxFuture<'a, Result<T>>>,
    values: Vec<T>,
    result: Result<()>,
}

impl<'a, T: Send> Pipeline<'a, T> {
    pub fn new(account: Account, until: Mono) -> Self {
        Self { account, until, calls: FuturesOrdered::new(), values: Vec::new(), result: Ok(()) }
    }

    /// Waits for the memory of the next object. `None` after a failure, and when the time is over.
    pub async fn room(&mut self, bytes: usize) -> Option<Room> {
        let is_first = self.calls.is_empty() && self.values.is_empty();
        let (account, until) = (self.account.clone(), self.until);

        self.prepare(async move { Ok(account.next_room(bytes, until, is_first).await) }).await?
    }

    /// Runs `work` for the next object, while the earlier ones go on. `None` if it or one of them has failed.
    pub async fn prepare<U>(&mut self, work: impl Future<Output = Result<U>>) -> Option<U> {
        let mut work = pin!(work);
        while self.result.is_ok() {
            let is_in_doubt = self.account.is_retry && self.values.is_empty();
            let has_place = self.calls.len() < if is_in_doubt { 1 } else { UNCONFIRMED_OBJECTS_MAX };
            tokio::select! {
                biased;
                Some(ended) = self.calls.next() => self.count(ended),
                prepared = &mut work, if has_place => match prepared {
                    Ok(value) => return Some(value),
                    Err(error) => self.result = Err(error),
                },
            }
        }
        None
    }

    pub fn push(&mut self, call: impl Future<Output = Result<T>> + Send + 'a) {
        self.calls.push_back(Box::pin(call));
    }

    /// Returns the results before the first failure, in order. After a failure, later objects may exist or arrive.
    pub async fn finish(mut self) -> (Vec<T>, Result<()>) {
        while let Some(ended) = self.calls.next().await {
            self.count(ended);
        }
        (self.values, self.result)
    }

    fn count(&mut self, ended: Result<T>) {
        match ended {
            Ok(value) => self.values.push(value),
            Err(error) => {
                self.result = Err(error);
                if !mutants::CountObjectsAfterFailure.active() {
                    self.calls = FuturesOrdered::new();
                }
            }
        }
    }
}
