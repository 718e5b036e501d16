//! The topics that a worker has to reconcile. The code reads no clock.

use super::{BATCH_MAX, TopicName};
use klamm_types::Mono;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Limits the memory of a batch, and the number of logs that brokers create for one request.
const PARTITIONS_MAX: usize = 5000;
const RETRY_MIN: Duration = Duration::from_millis(500);
const RETRY_MAX: Duration = Duration::from_secs(32);

/// The reason why a topic is reconciled again without a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryCause {
    InProgress,
    NoLeader,
    Error,
}

struct Retry {
    cause: RetryCause,
    since: Mono,
    due: Mono,
}

#[derive(Default)]
pub(super) struct Queue {
    /// Topics whose objects have changed. They come first.
    pub(super) changed: BTreeSet<TopicName>,
    /// The remaining topics of a comparison with Kafka.
    pub(super) unchecked: BTreeSet<TopicName>,
    retries: BTreeMap<TopicName, Retry>,
}

impl Queue {
    pub(super) fn is_empty(&self) -> bool {
        self.changed.is_empty() && self.unchecked.is_empty()
    }

    pub(super) fn next_batch(&mut self, now: Mono, partitions: impl Fn(&str) -> usize) -> Vec<TopicName> {
        // Retries wait for the end of a comparison, which they could otherwise prolong for ever.
        if self.unchecked.is_empty() {
            self.unchecked.extend(
                self.retries.iter().filter(|(_, retry)| retry.due <= now).map(|(topic, _)| topic.clone()),
            );
        }
        let (mut batch, mut total) = (vec![], 0);
        while let Some(topic) = self.changed.first().or(self.unchecked.first()).cloned() {
            total += partitions(&topic);
            if batch.len() == BATCH_MAX || total > PARTITIONS_MAX && !batch.is_empty() {
                break;
            }
            self.changed.remove(&topic);
            self.unchecked.remove(&topic);
            batch.push(topic);
        }
        batch
    }

    /// Leaves failed topics to their retries. A step without effect moves the metadata log, and so would never pause.
    pub(super) fn skip_failed(&mut self) {
        let has_failed =
            |topic: &TopicName| self.retries.get(topic).is_some_and(|one| one.cause == RetryCause::Error);
        self.unchecked.retain(|topic| !has_failed(topic));
    }

    /// Returns the time for which all reconciliations of the topic have ended with `cause`.
    pub(super) fn duration(&self, topic: &str, cause: RetryCause, now: Mono) -> Duration {
        self.retries
            .get(topic)
            .filter(|retry| retry.cause == cause)
            .map_or(Duration::ZERO, |retry| now.since(retry.since))
    }

    /// Records the end of a reconciliation. The pause before a retry grows while its cause lasts.
    pub(super) fn finish(&mut self, topic: TopicName, cause: Option<RetryCause>, now: Mono) {
        let previous = self.retries.remove(&topic);
        let Some(cause) = cause else { return };
        let since = previous.filter(|retry| retry.cause == cause).map_or(now, |retry| retry.since);
        let due = now.plus((now.since(since) / 2).clamp(RETRY_MIN, RETRY_MAX));
        self.retries.insert(topic, Retry { cause, since, due });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_limited_by_topics_and_partitions() {
        let check = |topics: usize, partitions: usize, expected: &[usize]| {
            let unchecked: BTreeSet<TopicName> =
                (0..topics).map(|number| number.to_string().into()).collect();
            let mut queue = Queue { changed: ["1".into()].into(), unchecked, ..Queue::default() };
            let next =
                || Some(queue.next_batch(Mono::default(), |_| partitions)).filter(|batch| !batch.is_empty());
            let batches: Vec<_> = std::iter::from_fn(next).collect();
            assert_eq!(Vec::from_iter(batches.iter().map(Vec::len)), expected);
            assert_eq!(&*batches[0][0], "1");
        };
        check(2001, 1, &[1000, 1000, 1]);
        check(120, 100, &[50, 50, 20]);
        check(2, 100_000, &[1, 1]);
    }
}
