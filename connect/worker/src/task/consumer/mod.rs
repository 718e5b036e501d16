//! The consumer of a sink task. It gives the task one history of each partition (docs/internals/connect.md).
//!
//! 1. After a join, it compares the bookmarks of the group and of the task with the logs.
//! 2. It fetches by topic id, so that no record of a topic that was created again can arrive.
//! 3. Other records at known offsets need a new leader epoch. So when it meets one, in a fetch or in the metadata, it
//!    asks where the old epoch ends.
//! 4. If the topic's id or the history has changed, it reads no more and joins again, which leads to step 1.

mod forks;
mod starts;
mod tombstones;

use super::{
    Subscription,
    clients::{Bookmarks, Chunk, Input, Leader, Reading, Topics},
    positions::Trail,
};
use crate::{
    bugs::Bug,
    heartbeat::Standing,
    job::Run,
    progress::Subject,
    retry::{Attempts, BACKOFF, BROKERS, GROUP, retry},
    settings::clients::{self, ConsumerSettings},
    worker::Resolved,
};
use futures::FutureExt;
use klamm_connect_api::{Bookmark, Error, LogId, Logs, Offsets, Origin, Result, Starts, TopicPartition};
use klamm_records::Record;
use klamm_sdk::Cluster;
use klamm_types::{Backoff, PartitionIndex};
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// A batch ends with the record that exceeds this.
const BATCH_BYTES: usize = 4 << 20;
const LOOK_UP_MAX: Duration = Duration::from_secs(2);

pub struct Received {
    pub origin: Origin,
    pub record: Record,
}

#[derive(Default)]
pub struct Batch {
    pub records: Vec<Received>,
    /// The positions after it. They can move without records.
    pub reached: Offsets,
    /// The partitions whose records after this batch have expired.
    pub expired: Starts,
}

pub struct Consumer<'a> {
    run: &'a Run,
    input: Box<dyn Input>,
    cluster: Cluster,
    settings: ConsumerSettings,
    /// See [`klamm_connect_api::SinkTask::deletes_rows`].
    pub deletes_rows: bool,
    /// See [`klamm_connect_api::SinkTask::replaces_rows`].
    pub is_copy: bool,
    tombstones: tombstones::TombstoneWatches,
    subscription: Subscription,
    /// As they were at the last join, with the leaders that were last checked.
    topics: Topics,
    looked_up_at: Instant,
    /// The assigned partitions with the group's offsets.
    committed: BTreeMap<TopicPartition, Option<Bookmark>>,
    /// It keeps those of deleted topics, whose offsets the group forgets.
    trails: BTreeMap<TopicPartition, Trail>,
    /// The partitions whose position the task has given.
    own_positions: BTreeSet<TopicPartition>,
    has_forked: bool,
    /// The part of a response that no batch has yet.
    rest: Option<Chunk>,
    backoff: Backoff,
    pub ends: Offsets,
}

/// The memory of a record. An empty header takes some too.
pub fn size(record: &Record) -> usize {
    let names: usize = record.headers.iter().map(|header| size_of_val(header) + header.key.len()).sum();
    let values = record.headers.iter().map(|header| &header.value).chain([&record.key, &record.value]);

    size_of::<Received>() + names + values.flatten().map(|bytes| bytes.len()).sum::<usize>()
}

fn find<'a>(topics: &'a Topics, (name, index): &TopicPartition) -> Option<(&'a Arc<LogId>, Leader)> {
    let topic = topics.get(name)?;
    Some((&topic.log, *topic.leaders.get(*index as usize)?))
}

/// The group does not store the generation 0.
fn is_same_commit(one: &Bookmark, other: &Bookmark) -> bool {
    (one.offset, one.leader_epoch) == (other.offset, other.leader_epoch)
        && (&one.log.cluster, &one.log.topic) == (&other.log.cluster, &other.log.topic)
        && one.log.generation.unwrap_or(0) == other.log.generation.unwrap_or(0)
}

/// An assignment depends only on these.
fn shapes(topics: &Topics) -> impl Iterator<Item = (&str, &LogId, usize)> {
    topics.iter().map(|(name, topic)| (&**name, &*topic.log, topic.leaders.len()))
}

impl<'a> Consumer<'a> {
    pub fn new(run: &'a Run, resolved: &Resolved) -> Result<Self> {
        Ok(Self {
            run,
            input: run.worker.clients.input(run, resolved)?,
            settings: ConsumerSettings::of_sink(
                &run.worker.client_settings(&resolved.settings, clients::CONSUMER),
                &resolved.settings,
                resolved.plugin.about().keys,
            ),
            cluster: resolved.context.cluster.clone(),
            deletes_rows: false,
            is_copy: false,
            tombstones: BTreeMap::new(),
            subscription: Subscription::of(&resolved.settings)?,
            topics: Topics::new(),
            looked_up_at: Instant::now(),
            committed: BTreeMap::new(),
            trails: BTreeMap::new(),
            own_positions: BTreeSet::new(),
            has_forked: false,
            rest: None,
            backoff: BACKOFF,
            ends: Offsets::new(),
        })
    }

    /// Returns the assigned partitions.
    pub async fn join(&mut self) -> Result<Logs> {
        self.rest = None;
        self.has_forked = false;
        self.ends.clear();

        self.topics = retry!(self.run, BROKERS, self.input.look_up())?;
        self.looked_up_at = Instant::now();
        let missing = self.subscription.missing(&self.topics);
        let missing =
            missing.map(|topic| format!("the topic {topic} does not exist, or the task may not see it"));
        self.run.show(Subject::MissingTopic, missing.as_deref());

        self.committed = match retry!(self.run, GROUP, self.input.join(&self.topics)) {
            Err(Error::Restart(cause)) => return Err(self.lose_assignment(cause)),
            joined => joined?,
        };
        self.run.show(Subject::Assignment, None);
        self.run.show(Subject::Fetch, None);

        // The group's leader can know newer partitions. The next look-up shows them, and leads to another join.
        self.committed.retain(|partition, _| find(&self.topics, partition).is_some());
        for (partition, trail) in &mut self.trails {
            trail.is_handed_over |=
                !self.committed.contains_key(partition) && find(&self.topics, partition).is_some();
        }
        Ok(self.committed.keys().map(|one| (one.clone(), self.topics[&one.0].log_of(one.1))).collect())
    }

    fn lose_assignment(&self, cause: String) -> Error {
        self.run.show(Subject::Assignment, Some(&cause));
        Error::Restart(cause)
    }

    /// Fails if others can already have the partitions, because the task must then store nothing more.
    pub fn check_ownership(&self) -> Result<()> {
        if matches!(self.input.standing(), Standing::Removed | Standing::Overtaken) {
            return Err(self.lose_assignment("the consumer group has removed the task".to_owned()));
        }
        Ok(())
    }

    pub fn has_plain_commits(&self) -> bool {
        self.input.has_plain_commits()
    }

    pub fn is_caught_up(&self) -> bool {
        self.rest.is_none() && self.input.reading() == Reading::CaughtUp
    }

    /// Reads nothing for this time, or until the task must stop or join.
    pub async fn rest(&mut self, pause: Duration) {
        self.run.stop.run_until_cancelled(self.input.rest(pause)).await;
    }

    pub async fn must_join(&mut self) -> Result<bool> {
        self.check_ownership()?;
        if self.has_forked || self.input.standing() != Standing::Member {
            return Ok(true);
        }

        let is_waiting = self.topics.is_empty()
            || self.subscription.missing(&self.topics).is_some()
            || self.input.reading() == Reading::Failing;
        let age = if is_waiting { Duration::from_secs(1) } else { self.settings.metadata_age };
        if self.looked_up_at.elapsed() < age {
            return Ok(false);
        }

        let changed = timeout(LOOK_UP_MAX.max(age), self.have_topics_changed()).await;
        self.looked_up_at = Instant::now();
        match changed {
            // The fetches show an outage.
            Ok(Err(Error::Retriable(_))) | Err(_) => Ok(false),
            Ok(changed) => changed,
        }
    }

    /// No fetch shows a log that was cut and has grown to the same end again.
    async fn have_topics_changed(&mut self) -> Result<bool> {
        let topics = self.input.look_up().await?;
        if shapes(&topics).ne(shapes(&self.topics)) {
            return Ok(true);
        }

        let has_new_leader = |partition: &&TopicPartition| {
            let found = find(&topics, partition);
            found.is_some_and(|(_, leader)| leader.is_online) && found != find(&self.topics, partition)
        };
        let elected: Vec<_> = self.committed.keys().filter(has_new_leader).cloned().collect();
        let are_intact = self.are_intact(&elected).await?;
        self.topics = topics;
        Ok(!are_intact)
    }

    /// True if the logs still have all that was fetched.
    async fn are_intact(&mut self, partitions: &[TopicPartition]) -> Result<bool> {
        let epoch = |one: &TopicPartition| Some((one.clone(), self.trails[one].end().leader_epoch?));
        let epochs: BTreeMap<_, _> = partitions.iter().filter_map(epoch).collect();
        let ends = self.input.epoch_ends(&epochs).await?;

        Ok(epochs.keys().all(|one| ends.get(one).is_some_and(|end| *end >= self.trails[one].end().offset)))
    }

    /// Waits for records for at most half a second, and adds those that have arrived with them.
    pub async fn next(&mut self, records_max: usize) -> Result<Batch> {
        let mut batch = Batch::default();
        let mut bytes = 0;
        while batch.records.len() < self.settings.poll_records.min(records_max) && bytes < BATCH_BYTES {
            let Some(rest) = &mut self.rest else {
                let Some(chunk) = self.fetch(batch.reached.is_empty()).await? else { break };
                if let Some(doubted) = self.accept(chunk).await {
                    batch.expired = self.reposition(doubted).await?;
                    break;
                }
                continue;
            };

            let partition = rest.partition.clone();
            if let Some(record) = rest.records.next().transpose()? {
                let offset = record.offset.0;
                let Bookmark { log, leader_epoch, .. } = self.trails[&partition].bookmark(offset + 1);
                bytes += size(&record);

                let lineage = &self.topics[&partition.0].lineage;
                let generation = lineage.generation_at(PartitionIndex(partition.1), record.offset);
                self.pass(&partition, offset, offset + 1);

                let origin = Origin { partition, offset, log, leader_epoch, generation, ..Origin::default() };
                batch.records.push(Received { origin, record });
            } else {
                let next = rest.next;
                self.pass(&partition, next, next);
                batch.reached.insert(partition, next);
                self.rest = None;
            }
        }

        if let (Some(rest), Some(Received { origin: last, .. })) = (&self.rest, batch.records.last())
            && rest.partition == last.partition
        {
            batch.reached.insert(last.partition.clone(), last.offset + 1);
        }
        Ok(batch)
    }

    async fn fetch(&mut self, may_wait: bool) -> Result<Option<Chunk>> {
        let outcome = if may_wait {
            let mut attempt = Attempts::new(self.run, BROKERS);
            self.run.stop.run_until_cancelled(attempt.watch(pin!(self.input.fetch()))).await
        } else {
            self.input.fetch().now_or_never()
        };

        // The caller repeats the fetch, so that a partition that fails does not keep it from the group.
        if let Some(Err(Error::Retriable(cause))) = outcome {
            self.run.show(Subject::Fetch, Some(&cause));
            if may_wait {
                self.run.back_off(&mut self.backoff).await;
            }
            return Ok(None);
        }
        if self.run.cause(Subject::Fetch).is_some() && self.input.reading() != Reading::Failing {
            self.run.show(Subject::Fetch, None);
            self.backoff.reset();
        }
        outcome.unwrap_or(Ok(None))
    }

    /// Drops a chunk that is not known to continue what was fetched, and returns its partition.
    async fn accept(&mut self, chunk: Chunk) -> Option<TopicPartition> {
        let partition = chunk.partition.clone();
        let last_epoch = self.trails[&partition].end().leader_epoch;
        let has_new_epoch =
            chunk.epochs.first().map(|first| first.1) > last_epoch && !Bug::TrustNewEpoch.is_active();
        if chunk.is_out_of_range
            || (has_new_epoch && self.are_intact(std::slice::from_ref(&partition)).await != Ok(true))
        {
            return Some(partition);
        }

        self.trail(&partition).extend(&chunk.epochs, chunk.next);
        self.ends.insert(partition, chunk.high_watermark);
        self.rest = Some(chunk);
        None
    }

    fn trail(&mut self, partition: &TopicPartition) -> &mut Trail {
        self.trails.get_mut(partition).expect("a partition gets its trail before it is read")
    }

    /// A commit that fails because of an outage or a rebalance only makes the next owner repeat records.
    pub async fn commit(&mut self, offsets: &Offsets) -> Result<()> {
        self.note_progress(offsets).await;

        let mut bookmarks: Bookmarks =
            offsets.iter().map(|(one, offset)| (one.clone(), self.trails[one].bookmark(*offset))).collect();
        bookmarks.retain(|partition, bookmark| {
            self.committed[partition].as_ref().is_none_or(|known| !is_same_commit(known, bookmark))
        });
        if bookmarks.is_empty() {
            return Ok(());
        }

        match self.input.commit(&bookmarks).await {
            Ok(()) => self.committed.extend(bookmarks.into_iter().map(|(one, at)| (one, Some(at)))),
            Err(Error::Retriable(cause)) => tracing::warn!(cause, "the offsets are not committed"),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub async fn leave(mut self) {
        self.input.leave().await;
    }
}
