//! Runs the work on many files at once, so that its requests overlap.

use crate::error::Result;
use futures::{StreamExt, TryStreamExt, stream};
use klamm_connect_api::MemoryBudget;
use klamm_world::BoxFuture;
use tokio::sync::Semaphore;

/// The requests that one table has in flight.
pub const IN_FLIGHT: usize = 32;

/// Returns the results in the order of the items. The first failure drops the other work, like a crash.
///
/// `bytes` estimates the memory of an item's work, which waits until the worker has that much. So work with an estimate
/// must itself overlap only work without one.
pub fn overlap<'a, I: Send + 'a, T: Send + 'a, F: Future<Output = Result<T>> + Send + 'a>(
    memory: &'a MemoryBudget,
    items: Vec<I>,
    bytes: impl Fn(&I) -> usize + Send + Sync + 'a,
    work: impl Fn(I) -> F + Send + Sync + 'a,
) -> BoxFuture<'a, Result<Vec<T>>> {
    Box::pin(async move {
        // The worker's reservations expire while a store hangs. This one keeps the table from taking more and more.
        let most_kib = u32::try_from(memory.work_bytes() >> 10).unwrap_or(u32::MAX);
        let own = Semaphore::new(most_kib as usize);

        let run = |(index, item): (usize, I)| {
            let (own, work, bytes) = (&own, &work, bytes(&item));
            async move {
                let _own = own.acquire_many((bytes >> 10).min(most_kib as usize) as u32).await;
                let _memory = if bytes > 0 { Some(memory.reserve(bytes).await) } else { None };
                work(item).await.map(|result| (index, result))
            }
        };
        let runs = stream::iter(items.into_iter().enumerate()).map(run).buffer_unordered(IN_FLIGHT);

        let mut results: Vec<(usize, T)> = runs.try_collect().await?;
        results.sort_unstable_by_key(|(index, _)| *index);
        Ok(results.into_iter().map(|(_, result)| result).collect())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::{Instant, sleep};

    /// Returns the hours that the work takes if each item hangs for one.
    async fn hours(items: usize, bytes: usize) -> u64 {
        let memory = MemoryBudget::new(400 << 20);
        let began = Instant::now();
        let hang = |item: usize| async move {
            sleep(Duration::from_secs(3600 + 100 - item as u64)).await;
            Ok(item)
        };

        let results = overlap(&memory, Vec::from_iter(0..items), |_| bytes, hang).await.unwrap();
        assert_eq!(results, Vec::from_iter(0..items));
        began.elapsed().as_secs() / 3600
    }

    #[tokio::test(start_paused = true)]
    async fn work_overlaps_as_far_as_the_memory_allows() {
        assert_eq!(hours(3 * IN_FLIGHT, 0).await, 3);
        assert_eq!(hours(20, 25 << 20).await, 5);
        assert_eq!(hours(4, usize::MAX).await, 4);
    }
}
