//! The consumer of a sink task.

use super::{Subscription, topics::LookUpError};
use crate::{
    heartbeat::{Heartbeat, Standing},
    job::{Run, retry},
    settings::clients::{self, error},
    worker::{Resolved, fatal},
};
use futures::{FutureExt, TryFutureExt};
use klamm_client::Position;
use klamm_connect_api::{Error, Offsets, Result, TopicPartition};
use klamm_connect_core::Settings;
use klamm_protocol::ErrorCode;
use klamm_records::Record;
use klamm_sdk::{Cluster, Fetched, GroupMember, PartitionKey, Reader, ReaderSettings};
use klamm_types::{Offset, PartitionIndex, Str};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// A batch ends with the record that exceeds this.
const BATCH_BYTES: usize = 4 << 20;
const LEAVE_MAX: Duration = Duration::from_secs(2);
const LOOK_UP_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Batch {
    pub records: Vec<(TopicPartition, Record)>,
    /// The positions after it. They can move without records.
    pub reached: Offsets,
}

/// The part of a response that no batch has yet.
struct Rest {
    partition: TopicPartition,
    records: Box<dyn Iterator<Item = klamm_sdk::Result<Record>> + Send>,
    next: i64,
}

pub struct Consumer {
    cluster: Cluster,
    settings: Settings,
    subscription: Subscription,
    /// The topics with their numbers of partitions, at the last join.
    topics: Vec<(Str, usize)>,
    looked_up_at: Instant,
    member: GroupMember,
    heartbeat: Option<Heartbeat>,
    is_joining: bool,
    reader: Reader,
    rest: Option<Rest>,
    failures: u32,
    committed: Offsets,
    pub ends: Offsets,
}

fn key((topic, index): &TopicPartition) -> PartitionKey {
    (Str::from(&**topic), PartitionIndex(*index))
}

fn partition((topic, index): &PartitionKey) -> TopicPartition {
    (topic.into(), index.0)
}

impl Consumer {
    pub fn new(run: &Run, Resolved { plugin, settings: connector, context }: &Resolved) -> Result<Self> {
        let (worker, settings) = (&run.worker, run.worker.client_settings(connector, clients::CONSUMER));
        // A task has the same id on each worker of a group, so it replaces its predecessor without waiting for it.
        let owner = worker
            .settings
            .group()
            .unwrap_or(&worker.id)
            .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let name = run
            .job
            .connector
            .bytes()
            .fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
        let instance = format!("{owner:.200}-{name:08x}-{}", run.job.task.unwrap_or_default());
        let member =
            GroupMember::new(&context.cluster, worker.group_of(&run.job.connector, connector), Vec::new())
                .with_timeouts(
                    settings.millis(&clients::SESSION_TIMEOUT),
                    settings.millis(&clients::POLL_INTERVAL),
                )
                .with_instance(instance.into());
        let reading = ReaderSettings {
            read_committed: plugin.about().reads_committed
                || settings.choice(&clients::ISOLATION) == "read_committed",
            fetch_bytes: settings.number(&clients::FETCH_BYTES) as i32,
            partition_bytes: settings.number(&clients::PARTITION_BYTES) as i32,
            rewind_past_end: settings.choice(&clients::RESET) == "earliest",
            ..ReaderSettings::default()
        };
        Ok(Self {
            cluster: context.cluster.clone(),
            subscription: Subscription::of(connector).map_err(|problem| fatal(vec![problem]))?,
            topics: Vec::new(),
            looked_up_at: Instant::now(),
            heartbeat: None,
            is_joining: false,
            reader: Reader::new(&context.cluster, reading),
            rest: None,
            failures: 0,
            committed: Offsets::new(),
            ends: Offsets::new(),
            settings,
            member,
        })
    }

    /// Returns the assigned partitions with the offsets of the group.
    pub async fn join(&mut self, run: &Run) -> Result<BTreeMap<TopicPartition, Option<i64>>> {
        self.reader.clear();
        (self.rest, self.ends) = (None, Offsets::new());
        self.topics = retry!(run, self.subscription.look_up(&self.cluster).map_err(Error::from))?;
        self.looked_up_at = Instant::now();
        self.member.subscribe(self.topics.iter().map(|(name, _)| name.clone()).collect());
        if self.heartbeat.take().is_none() {
            retry!(run, self.member.evict_predecessor().map_err(error))?;
        }
        let error = |cause: klamm_client::ClientError| match cause.code() {
            Some(ErrorCode::FencedInstanceId) => {
                Error::Restart("another worker has started this task".to_owned())
            }
            _ => error(cause),
        };
        self.is_joining = true;
        let assigned = retry!(run, self.member.join().map_err(error));
        self.is_joining = false;
        let assigned = assigned?;
        let (interval, session) = (
            self.settings.millis(&clients::HEARTBEAT_INTERVAL),
            self.settings.millis(&clients::SESSION_TIMEOUT),
        );
        self.heartbeat = Some(Heartbeat::start(self.member.clone(), interval, session, drop));
        let missing = self.subscription.missing(&self.topics);
        run.report_cause(
            missing
                .map(|topic| format!("the topic {topic} does not exist, or the task may not see it"))
                .as_deref(),
        );
        self.committed =
            assigned.iter().filter_map(|(key, offset)| Some((partition(key), (*offset)?.0))).collect();
        Ok(assigned.iter().map(|(key, offset)| (partition(key), offset.map(|offset| offset.0))).collect())
    }

    /// Begins to read. Returns the positions, which `auto.offset.reset` gives for partitions without one.
    pub async fn seek(
        &mut self,
        run: &Run,
        starts: BTreeMap<TopicPartition, Option<i64>>,
    ) -> Result<Offsets> {
        let unknown: Vec<_> =
            starts.iter().filter(|(_, start)| start.is_none()).map(|(one, _)| key(one)).collect();
        let position = match (self.settings.choice(&clients::RESET), unknown.first()) {
            ("none", Some((topic, index))) => {
                return Err(Error::Fatal(format!(
                    "{topic}-{index} has no offset, and auto.offset.reset is none"
                )));
            }
            ("latest", _) => Position::End,
            _ => Position::Start,
        };
        let found = retry!(run, self.cluster.offsets(&unknown, position).map_err(error))?;
        let known = starts.into_iter().filter_map(|(partition, start)| Some((partition, start?)));
        let positions: Offsets =
            known.chain(found.iter().map(|(key, offset)| (partition(key), offset.0))).collect();
        positions
            .iter()
            .for_each(|(partition, start)| self.reader.assign(key(partition), Offset(*start), None));
        Ok(positions)
    }

    fn standing(&self) -> Option<Standing> {
        self.heartbeat.as_ref().map(|heartbeat| *heartbeat.standing.borrow())
    }

    /// Fails if others can already have the partitions, because the task must then store nothing more.
    pub fn check_ownership(&self) -> Result<()> {
        if matches!(self.standing(), Some(Standing::Removed | Standing::Overtaken)) {
            return Err(Error::Restart("the consumer group has removed the task".to_owned()));
        }
        Ok(())
    }

    pub async fn must_join(&mut self) -> Result<bool> {
        self.check_ownership()?;
        if self.standing() != Some(Standing::Member) {
            return Ok(true);
        }
        let is_waiting = self.topics.is_empty() || self.subscription.missing(&self.topics).is_some();
        let age =
            if is_waiting { Duration::from_secs(1) } else { self.settings.millis(&clients::METADATA_AGE) };
        if self.looked_up_at.elapsed() < age {
            return Ok(false);
        }
        let found = timeout(LOOK_UP_MAX.max(age), self.subscription.look_up(&self.cluster)).await;
        self.looked_up_at = Instant::now();
        match found {
            Ok(Ok(topics)) => Ok(topics != self.topics),
            Ok(Err(LookUpError::Pattern(problem))) => Err(fatal(vec![problem])),
            Ok(Err(LookUpError::Cluster(_))) | Err(_) => Ok(false),
        }
    }

    /// Waits for records for at most half a second, and adds those that have arrived with them.
    pub async fn next(&mut self, run: &Run) -> Result<Batch> {
        let (mut batch, mut bytes) = (Batch::default(), 0);
        let most = self.settings.number(&clients::POLL_RECORDS) as usize;
        while batch.records.len() < most && bytes < BATCH_BYTES {
            let Some(rest) = &mut self.rest else {
                let Some(fetched) = self.fetch(run, batch.reached.is_empty()).await? else { break };
                self.take(fetched)?;
                continue;
            };
            if let Some(record) = rest.records.next().transpose().map_err(error)? {
                bytes +=
                    [&record.key, &record.value].into_iter().flatten().map(bytes::Bytes::len).sum::<usize>();
                batch.records.push((rest.partition.clone(), record));
            } else {
                batch.reached.insert(rest.partition.clone(), rest.next);
                self.rest = None;
            }
        }
        if let (Some(rest), Some((partition, record))) = (&self.rest, batch.records.last())
            && rest.partition == *partition
        {
            batch.reached.insert(partition.clone(), record.offset.0 + 1);
        }
        Ok(batch)
    }

    async fn fetch(&mut self, run: &Run, may_wait: bool) -> Result<Option<Fetched>> {
        if !may_wait {
            return match self.reader.next().now_or_never() {
                Some(Err(cause)) if !cause.is_retriable() => Err(error(cause)),
                outcome => Ok(outcome.and_then(Result::ok).flatten()),
            };
        }
        if self.reader.is_finished() {
            run.stop.run_until_cancelled(sleep(Duration::from_millis(500))).await;
        }
        match run.stop.run_until_cancelled(self.reader.next()).await.unwrap_or(Ok(None)) {
            Err(cause) if cause.is_retriable() => {
                run.back_off(&cause.to_string(), &mut self.failures).await;
                Ok(None)
            }
            outcome => {
                if self.failures > 0 && !self.reader.is_failing() {
                    self.failures = 0;
                    run.report_cause(None);
                }
                outcome.map_err(error)
            }
        }
    }

    fn take(&mut self, fetched: Fetched) -> Result<()> {
        let (partition, next) = (partition(&fetched.partition), fetched.next.0);
        if let Some(lost) = &fetched.lost {
            let message = format!("{}-{} does not have the offset {}", partition.0, partition.1, lost.start);
            if self.settings.choice(&clients::RESET) == "none" {
                return Err(Error::Fatal(format!("{message}, and auto.offset.reset is none")));
            }
            tracing::warn!(next, "{message}");
        }
        self.ends.insert(partition.clone(), fetched.high_watermark.0);
        self.rest = Some(Rest { partition, next, records: Box::new(fetched.into_records()) });
        Ok(())
    }

    /// A commit that fails because of an outage or a rebalance only makes the next owner repeat records.
    pub async fn commit(&mut self, mut offsets: Offsets) -> Result<()> {
        offsets.retain(|partition, offset| self.committed.get(partition) != Some(offset));
        let request = offsets.iter().map(|(partition, offset)| (key(partition), Offset(*offset))).collect();
        let deadline = Instant::now() + self.cluster.timeout();
        while !offsets.is_empty() {
            match self.member.commit(&request).await {
                Ok(()) => self.committed.append(&mut offsets),
                Err(cause)
                    if cause.is_retriable()
                        && cause.code() != Some(ErrorCode::UnknownTopicOrPartition)
                        && Instant::now() < deadline =>
                {
                    sleep(Duration::from_millis(100)).await;
                    let _ = self.member.find_coordinator().await; // the next attempt tells
                }
                Err(cause)
                    if GroupMember::must_join(&cause)
                        || cause.code() == Some(ErrorCode::FencedInstanceId) =>
                {
                    tracing::warn!(%cause, "the offsets are not committed");
                    break;
                }
                Err(cause) => return Err(error(cause)),
            }
        }
        Ok(())
    }

    /// A member that fails to leave is removed after its session, or by its successor.
    pub async fn leave(mut self) {
        self.heartbeat = None;
        let leave = async {
            // A join that was cancelled has left a member whose id is unknown here.
            match self.is_joining {
                true => self.member.evict_predecessor().await,
                false => self.member.clone().leave().await,
            }
        };
        let _ = timeout(LEAVE_MAX, leave).await;
    }
}

/// Leaves the group also after a task was dropped in the middle of a call.
impl Drop for Consumer {
    fn drop(&mut self) {
        if let (Some(_), Ok(runtime)) = (self.heartbeat.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(self.member.clone().leave());
        }
    }
}
