//! The requests of a sink task to the brokers.

use super::{
    Subscription,
    clients::{Bookmarks, Chunk, Input, Reading, Topics},
};
use crate::{
    heartbeat::{Heartbeat, Standing},
    job::Run,
    retry::BACKOFF,
    settings::clients::{self, ConsumerSettings, error},
    worker::{Resolved, Worker},
};
use klamm_connect_api::{
    Bookmark, COMMIT_MARK, Error, LogId, MemoryShare, Offsets, Result, TopicPartition, async_trait,
};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, Commit, GroupMember, PartitionKey, Reader, ReaderSettings};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicId};
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const LEAVE_MAX: Duration = Duration::from_secs(2);

pub struct Member {
    worker: Arc<Worker>,
    cluster: Cluster,
    settings: ConsumerSettings,
    subscription: Subscription,
    /// The result of the last look-up.
    topics: Topics,
    member: GroupMember,
    heartbeat: Option<Heartbeat>,
    has_evicted: bool,
    is_joining: bool,
    has_plain_commits: bool,
    reader: Reader,
    reads_committed: bool,
    memory: MemoryShare,
    /// Two chunks like the last would exceed that share. A broker sends a whole batch, however small the fetch is.
    is_full: bool,
}

fn key((topic, index): &TopicPartition) -> PartitionKey {
    (Str::from(&**topic), PartitionIndex(*index))
}

fn partition((topic, index): &PartitionKey) -> TopicPartition {
    (topic.into(), index.0)
}

/// Begins the metadata of a sink that has got the types of plain JSON from its first record on.
const TYPED: &str = "typed ";

fn is_plain(Commit { metadata, .. }: &Commit) -> bool {
    metadata.contains(COMMIT_MARK) && !metadata.starts_with(TYPED)
}

fn encode(Bookmark { log, offset, leader_epoch }: &Bookmark, is_plain: bool) -> Commit {
    let typed = if is_plain { "" } else { TYPED };
    let generation =
        log.generation.filter(|time| *time != 0).map(|time| format!("@{time} ")).unwrap_or_default();

    Commit {
        offset: Offset(*offset),
        leader_epoch: leader_epoch.map_or(LeaderEpoch::NONE, LeaderEpoch),
        metadata: format!("{typed}{generation}{COMMIT_MARK}{}:{}", log.topic, log.cluster).into(),
    }
}

/// Of another program's commit only the offset counts. That includes a mirror, which translates the offset to another
/// cluster's topic and copies the metadata.
///
/// Only a generation after a restore is stored. Without one, the leader epoch shows a restore that kept both ids.
fn decode(commit: &Commit, present: &LogId) -> Bookmark {
    let offset = commit.offset.0;
    let generation = commit.metadata.split(' ').find_map(|word| word.strip_prefix('@')?.parse().ok());

    match commit.metadata.split_once(COMMIT_MARK).and_then(|(_, ids)| ids.split_once(':')) {
        Some((topic, cluster)) if topic == present.topic || cluster == present.cluster => Bookmark {
            log: Arc::new(LogId { cluster: cluster.to_owned(), topic: topic.to_owned(), generation }),
            offset,
            leader_epoch: Some(commit.leader_epoch.0).filter(|epoch| *epoch >= 0),
        },
        _ => Bookmark { offset, ..Bookmark::default() },
    }
}

/// A task has the same id on each worker of a group, so it replaces its predecessor without waiting for it.
fn instance_id(Run { worker, job, .. }: &Run) -> String {
    let owner = worker.settings.group().unwrap_or(&worker.id);
    let owner = owner.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let name =
        job.connector.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));

    format!("{owner:.200}-{name:08x}-{}.klamm", job.task.unwrap_or_default())
}

pub fn reads_committed(run: &Run, Resolved { plugin, settings, .. }: &Resolved) -> bool {
    plugin.about().reads_committed
        || ConsumerSettings::of(&run.worker.client_settings(settings, clients::CONSUMER)).reads_committed
}

impl Member {
    pub fn new(run: &Run, resolved: &Resolved) -> Result<Self> {
        let Resolved { settings: connector, context, .. } = resolved;
        let reads_committed = reads_committed(run, resolved);
        let settings = ConsumerSettings::of(&run.worker.client_settings(connector, clients::CONSUMER));
        let group = run.worker.group_of(&run.job.connector, connector);
        let member = GroupMember::new(&context.cluster, group, Vec::new())
            .with_timeouts(settings.session_timeout, settings.poll_interval)
            .with_instance(instance_id(run).into());
        let reading = ReaderSettings {
            read_committed: reads_committed,
            fetch_bytes: settings.fetch_bytes,
            partition_bytes: settings.partition_bytes,
            rack: settings.rack.as_str().into(),
            ..ReaderSettings::default()
        };

        Ok(Self {
            worker: run.worker.clone(),
            cluster: context.cluster.clone(),
            reads_committed,
            subscription: Subscription::of(connector)?,
            topics: Topics::new(),
            heartbeat: None,
            has_evicted: false,
            is_joining: false,
            has_plain_commits: false,
            reader: Reader::new(&context.cluster, reading),
            memory: context.memory.fetches.join(),
            is_full: false,
            settings,
            member,
        })
    }
}

#[async_trait]
impl Input for Member {
    async fn look_up(&mut self) -> Result<Topics> {
        let metadata = self.cluster.metadata(self.subscription.names()).await.map_err(error)?;
        let cluster = metadata.cluster_id.unwrap_or_default();

        let mut subscribed = Vec::new();
        for topic in metadata.topics {
            if self.subscription.includes(&topic.name, topic.internal && self.settings.excludes_internal)? {
                subscribed.push(topic);
            }
        }

        let topics = super::lineage::describe(&self.cluster, &cluster, subscribed, &self.topics).await?;
        self.topics.clone_from(&topics);
        Ok(topics)
    }

    async fn join(&mut self, topics: &Topics) -> Result<BTreeMap<TopicPartition, Option<Bookmark>>> {
        self.reader.clear();
        self.heartbeat = None;
        self.member.subscribe(topics.keys().map(|name| Str::from(&**name)).collect());
        if !self.has_evicted {
            self.member.evict_predecessor().await.map_err(error)?;
            self.has_evicted = true;
        }

        self.is_joining = true;
        let assigned = self.member.join().await;
        self.is_joining = assigned.as_ref().is_err_and(klamm_client::ClientError::is_retriable);
        let assigned = assigned.map_err(|cause| match cause.code() {
            Some(ErrorCode::FencedInstanceId) => {
                Error::Restart("another worker has started this task".to_owned())
            }
            _ => error(cause),
        })?;
        let ConsumerSettings { heartbeat_interval, session_timeout, .. } = self.settings;
        self.heartbeat =
            Some(Heartbeat::start(self.member.clone(), heartbeat_interval, session_timeout, drop));

        let commits = self.member.commits().await.map_err(error)?;
        self.has_plain_commits |= commits.values().any(is_plain);
        let bookmark = |key: &PartitionKey| Some(decode(commits.get(key)?, &topics.get(&*key.0)?.log));
        Ok(assigned.iter().map(|(key, _)| (partition(key), bookmark(key))).collect())
    }

    fn has_plain_commits(&self) -> bool {
        self.has_plain_commits
    }

    fn standing(&self) -> Standing {
        self.heartbeat.as_ref().map_or(Standing::MustJoin, |heartbeat| *heartbeat.standing.borrow())
    }

    async fn commit(&mut self, bookmarks: &Bookmarks) -> Result<()> {
        let commits = bookmarks
            .iter()
            .map(|(partition, at)| (key(partition), encode(at, self.has_plain_commits)))
            .collect();
        let deadline = Instant::now() + self.cluster.timeout();
        let mut backoff = BACKOFF;

        loop {
            let Err(cause) = self.member.put_commits(&commits).await else { return Ok(()) };
            let is_outage = cause.is_retriable() && cause.code() != Some(ErrorCode::UnknownTopicOrPartition);

            if is_outage && Instant::now() < deadline {
                sleep(self.worker.next_pause(&mut backoff)).await;
                let _ = self.member.find_coordinator().await; // the next attempt tells
            } else if GroupMember::must_join(&cause) || cause.code() == Some(ErrorCode::FencedInstanceId) {
                return Err(Error::Retriable(cause.to_string()));
            } else {
                return Err(error(cause));
            }
        }
    }

    /// A member that fails to leave is removed after its session, or by its successor.
    async fn leave(&mut self) {
        self.heartbeat = None;

        // A join that was cancelled has left a member whose id is unknown here.
        let leave =
            if self.is_joining { self.member.evict_predecessor() } else { self.member.clone().leave() };
        let _ = timeout(LEAVE_MAX, leave).await;
    }

    async fn bounds(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Range<i64>>> {
        let keys: Vec<_> = partitions.iter().map(key).collect();
        let marks = self.cluster.all_watermarks(&keys).await.map_err(error)?;

        Ok(marks.iter().map(|(key, marks)| (partition(key), marks.start.0..marks.end.0)).collect())
    }

    async fn stable_ends(&mut self, partitions: &[TopicPartition]) -> Result<Offsets> {
        let keys: Vec<_> = partitions.iter().filter(|_| self.reads_committed).map(key).collect();
        let ends = self.cluster.stable_offsets(&keys).await.map_err(error)?;

        Ok(ends.iter().map(|(key, end)| (partition(key), end.0)).collect())
    }

    async fn epoch_ends(&mut self, epochs: &BTreeMap<TopicPartition, i32>) -> Result<Offsets> {
        let epochs = epochs.iter().map(|(partition, epoch)| (key(partition), LeaderEpoch(*epoch))).collect();
        let ends = self.cluster.epoch_ends(&epochs).await.map_err(error)?;

        Ok(ends.iter().map(|(key, end)| (partition(key), end.0)).collect())
    }

    async fn confirm_leaders(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        let keys: Vec<_> = partitions.iter().map(key).collect();
        self.cluster.confirm_leaders(&keys).await.map_err(error)
    }

    fn assign(&mut self, partition: &TopicPartition, at: &Bookmark) {
        let key = key(partition);
        self.reader.pin(key.0.clone(), TopicId(at.log.topic.parse().unwrap_or_default()));
        self.reader.assign(key, Offset(at.offset), None);
    }

    async fn fetch(&mut self) -> Result<Option<Chunk>> {
        // The caller then delivers its records, which frees their response before the next one arrives.
        if std::mem::take(&mut self.is_full) {
            return Ok(None);
        }
        if self.reader.is_finished() {
            sleep(ReaderSettings::default().wait).await;
        }
        self.reader.limit_memory(self.memory.guaranteed());
        let Some(fetched) = self.reader.next().await.map_err(error)? else { return Ok(None) };

        let bytes: usize = fetched.batches().iter().map(|batch| batch.bytes().len()).sum();
        self.is_full = 2 * bytes > self.memory.guaranteed();

        Ok(Some(Chunk {
            partition: partition(&fetched.partition),
            epochs: fetched.epochs.iter().map(|(first, epoch)| (first.0, epoch.0)).collect(),
            next: fetched.next.0,
            high_watermark: fetched.high_watermark.0,
            is_out_of_range: fetched.lost.is_some(),
            records: Box::new(fetched.into_records().map(|record| record.map_err(error))),
        }))
    }

    fn reading(&self) -> Reading {
        if self.reader.is_failing() {
            Reading::Failing
        } else if self.reader.is_caught_up() {
            Reading::CaughtUp
        } else {
            Reading::Behind
        }
    }

    async fn rest(&mut self, pause: Duration) {
        let interval = if self.settings.has_heartbeat_interval { Duration::ZERO } else { pause };
        if let Some(heartbeat) = &mut self.heartbeat {
            heartbeat.rest(pause, interval).await;
        }
    }
}

/// Leaves the group also after a task was dropped in the middle of a call.
impl Drop for Member {
    fn drop(&mut self) {
        if let (Some(_), Ok(runtime)) = (self.heartbeat.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(self.member.clone().leave());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_keeps_its_bookmark_unless_another_program_has_made_it() {
        let log = |cluster: &str, topic: &str| LogId {
            cluster: cluster.into(),
            topic: topic.into(),
            generation: None,
        };
        let bookmark = Bookmark { log: log("a:b", "t").into(), offset: 7, leader_epoch: Some(3) };
        let plain = Bookmark { offset: 7, ..Bookmark::default() };
        let commit = encode(&bookmark, false);

        let noted = Commit { metadata: "java klamm:t:a:b".into(), ..encode(&bookmark, false) };
        assert_eq!(decode(&noted, &bookmark.log), bookmark);
        assert_eq!(decode(&commit, &log("a:b", "recreated")), bookmark);
        assert_eq!(decode(&commit, &log("restored", "t")), bookmark);
        assert_eq!(decode(&commit, &log("mirror", "copy")), plain);
        assert_eq!(decode(&Commit { metadata: "".into(), ..commit }, &bookmark.log), plain);
    }
}
