//! Reads of a partition for consumers and followers.

use super::{
    AbortedRange, ArchivedRange, Partition, ResponseRoom, TopicCounters,
    watch::{Interest, PartitionEvent},
};
use crate::mutants;
use klamm_group::RecordAge;
use klamm_protocol::{ErrorCode, fetch_response::EpochEndOffset};
use klamm_records::HEADER_BYTES;
use klamm_replication::{EpochEnd, Event, ThrottleEffect};
use klamm_storage::{Limit, RecentBatches};
use klamm_types::{
    BrokerEpoch, BrokerId, Bytes, Chunk, FileSlice, LeaderEpoch, Now, Offset, TopicIdPartition,
};
use std::{sync::Arc, time::Duration};

/// The replica id of tools and brokers that read from any replica, up to the end of its log. Apache Kafka answers their
/// fetches up to its high watermark.
pub const ANY_REPLICA: i32 = -2;

/// The time that a consumer may take from the leader to a follower, and the follower to report it.
const REDIRECT_NOTICE: Duration = Duration::from_secs(10);

/// Younger batches were checked at their append, and still come from the page cache.
const UNCHECKED_MAX: Duration = Duration::from_secs(1);

/// The most bytes of a consumer's response that are in memory instead of files. No budget counts them, but a
/// connection has only one large response at a time.
pub const IN_MEMORY_BYTES_MAX: u32 = 64 << 10;

/// The part of a fetch request for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionFetch {
    /// The first offset.
    pub offset: Offset,
    /// The maximum size of the records, in bytes. 0 if a follower has no disk space.
    pub bytes_max: u32,
    /// The leader epoch that the client knows. `NONE` accepts any.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of a follower's last record. `NONE` for consumers.
    pub last_fetched_epoch: LeaderEpoch,
    /// The start of a follower's log. `NONE` for consumers.
    pub log_start: Offset,
    /// The client is a follower, and consumers may wait there for the high watermark.
    pub has_consumers: bool,
}

/// The records that a follower does not get yet. Its fetch counts all the same, and it gets the offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holdback {
    None,
    /// The leader throttle is exceeded.
    Throttled,
    /// The follower's records pile up for the replication bucket.
    All,
}

/// A read of one partition.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    pub partition: TopicIdPartition,
    pub fetch: PartitionFetch,
    /// The end of the readable records.
    pub limit: Limit,
    pub client: FetchClient,
    pub holdback: Holdback,
    /// Notified of later changes of the partition.
    pub interest: Option<Arc<Interest>>,
    /// True if the log thread may wait for the device. Otherwise [`ReadResult::uncached`] contains the data to load first.
    pub waits: bool,
    /// True if the records may be bytes in memory. Otherwise they are a slice of a file.
    pub takes_bytes: bool,
}

/// The client of a fetch. It determines the replicas that may serve it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchClient {
    /// A follower, served by the leader. It has all records before the requested offset.
    Follower(FollowerId),
    /// Another replica that repairs its log, served by any replica up to the log end.
    Peer,
    /// A consumer before Fetch version 11, served by the leader.
    LeaderOnlyConsumer,
    /// A consumer, served by any replica. The leader may send it to a replica in its rack (KIP-392).
    Consumer {
        /// The brokers in the consumer's rack. Empty if the leader sends it to no other replica.
        same_rack: Arc<[BrokerId]>,
        /// A standby gets the times of late appends, which it needs after its promotion.
        is_standby: bool,
    },
}

/// The follower's id and epoch in a fetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerId {
    pub id: BrokerId,
    /// The broker epoch, from Fetch version 15 on (KIP-903).
    pub epoch: Option<BrokerEpoch>,
}

/// The result of a read.
#[derive(Clone, Debug)]
pub struct ReadResult {
    /// The records, as slices of files unless the request [takes bytes](ReadRequest::takes_bytes).
    pub records: Vec<Chunk>,
    /// The bytes of an incomplete last batch that Kafka would send too.
    pub omitted_bytes: u32,
    pub high_watermark: Offset,
    pub last_stable: Offset,
    /// In a partition without followers, the end of the records with `acks=0` or `acks=1`. Otherwise `NONE`.
    pub acknowledged_end: Offset,
    pub log_start: Offset,
    /// The end of the last common epoch, if the follower's log differs (KIP-595). Then there are no records.
    pub diverging: Option<EpochEndOffset>,
    /// The replica that the consumer should read from (KIP-392). Then there are no records.
    pub preferred: Option<BrokerId>,
    /// The effect of the leader throttle on the client.
    pub throttled: ThrottleEffect,
    /// True if the client has all records that it may read.
    pub at_end: bool,
    /// The aborted transactions of a read up to the last stable offset. `None` if the log must be searched for them.
    pub aborted: Option<Vec<AbortedRange>>,
    /// True if the records are for a consumer, and may have batches that it must not get (docs/internals/log.md).
    pub may_have_empty_batches: bool,
    /// True if the records are for a consumer, and must pass [`klamm_storage::intact_length`] first.
    pub needs_check: bool,
    /// For a follower: the encoded times of late appends, if it may lack them.
    pub late_appends: Bytes,
    /// The data to load into the page cache before the read can succeed.
    pub uncached: Option<FileSlice>,
    /// Set if the bucket has the records. The caller reads them.
    pub archived: Option<Box<ArchivedRange>>,
    /// For a consumer's records: the counters of the topic, and the number of offsets.
    pub consumed: Option<(Arc<TopicCounters>, u64)>,
    /// For a fetch request: the counters of the topic.
    pub fetched: Option<Arc<TopicCounters>>,
}

impl ReadResult {
    pub(crate) fn empty(log_start: Offset, high_watermark: Offset) -> Self {
        Self {
            records: Vec::new(),
            omitted_bytes: 0,
            high_watermark,
            last_stable: Offset::NONE,
            acknowledged_end: Offset::NONE,
            log_start,
            diverging: None,
            preferred: None,
            throttled: ThrottleEffect::No,
            at_end: false,
            aborted: Some(Vec::new()),
            may_have_empty_batches: false,
            needs_check: false,
            late_appends: Bytes::new(),
            uncached: None,
            archived: None,
            consumed: None,
            fetched: None,
        }
    }

    /// The high watermark and the last stable offset of a response.
    ///
    /// Kafka's only replica commits a record with its append, so consumers stop at these offsets and expect to have all
    /// that was acknowledged. They must go on fetching while such records wait for the disk.
    #[must_use]
    pub fn reported_ends(&self) -> (Offset, Offset) {
        let end = self.high_watermark.max(self.acknowledged_end);
        (end, if self.last_stable == self.high_watermark { end } else { self.last_stable })
    }

    /// Counts the fetch and the records sent to a consumer. A read does not, because a waiting fetch repeats it.
    pub fn count_sent(&self) {
        if let Some(counters) = &self.fetched {
            counters.count_fetch(false);
        }
        if let Some((counters, offsets)) = self.consumed.as_ref().filter(|_| !self.records.is_empty()) {
            counters.count_sent(self.bytes().into(), *offsets);
        }
    }

    /// The size of the records, in bytes.
    #[must_use]
    pub fn bytes(&self) -> u32 {
        self.records.iter().map(|chunk| chunk.len() as u32).sum()
    }

    /// The size that counts for the minimum and the maximum of a request.
    #[must_use]
    pub fn counted_bytes(&self) -> u32 {
        self.bytes() + self.omitted_bytes
    }
}

impl Partition {
    /// Reads at most `left` bytes. With `first_whole` the first batch may be larger.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE`, `KAFKA_STORAGE_ERROR`.
    pub fn read(
        &mut self,
        now: Now,
        item: &ReadRequest,
        left: u32,
        first_whole: bool,
    ) -> Result<ReadResult, ErrorCode> {
        let read = self.read_log(now, item, left, first_whole);
        let offset = item.fetch.offset;
        if read.as_ref().is_ok_and(|read| read.aborted.is_none()) {
            self.check_aborted_index();
        }
        let is_suspicious = match (&read, &item.client) {
            (Ok(read), FetchClient::Follower(follower)) if !read.records.is_empty() => {
                self.repeated_fetches.is_refused(follower.id, offset)
            }
            (read, _) => matches!(read, Err(ErrorCode::KafkaStorageError)),
        };
        if is_suspicious {
            self.suspect(offset);
        }
        read
    }

    /// Like [`Partition::read`]. An error ends the wait of a fetch, so it is counted at once.
    pub(crate) fn read_for_fetch(
        &mut self,
        now: Now,
        item: &ReadRequest,
        room: ResponseRoom,
        recent: &RecentBatches,
    ) -> Result<ReadResult, ErrorCode> {
        if matches!(item.client, FetchClient::Consumer { .. }) {
            self.last_consumer_fetch = Some(now.mono);
        }

        let mut result = self.read(now, item, room.left_bytes(), room.is_unused());
        match &mut result {
            Ok(read) => {
                read.fetched = Some(Arc::clone(&self.counters));
                if self.replica.is_leader() && !self.replica.has_followers() {
                    read.acknowledged_end = self.acknowledged_end.min(self.log.end());
                }
                if item.takes_bytes {
                    self.log.note_reader(item.fetch.offset, recent);
                    self.take_from_memory(now, item, room, read);
                }
            }
            Err(code) => self.counters.count_fetch(*code == ErrorCode::KafkaStorageError),
        }
        result
    }

    /// Replaces the range of a file with the bytes that were just appended, if they are still there.
    fn take_from_memory(&self, now: Now, item: &ReadRequest, room: ResponseRoom, read: &mut ReadResult) {
        let [Chunk::File(slice)] = &read.records[..] else { return };

        // Unknown aborted transactions and empty batches are searched for in the file.
        let is_final = read.aborted.is_some() && !read.may_have_empty_batches;
        let fits = match item.client {
            FetchClient::Follower(_) => true,
            _ => room.used_bytes().saturating_add(slice.length) <= IN_MEMORY_BYTES_MAX,
        };

        if is_final
            && fits
            && let Some(pieces) = self.log.recent_bytes(now.mono, item.fetch.offset, slice)
        {
            read.records.clear();
            read.records.extend(pieces.into_iter().map(Chunk::Bytes));
        }
    }

    /// Returns true if a follower may have a consumer that its waiting fetch does not mention yet.
    pub(super) fn has_redirected(&self, now: Now) -> bool {
        self.last_redirect.is_some_and(|last| now.mono.since(last) < REDIRECT_NOTICE)
    }

    /// Corrects the consumed bytes for a reader that sends only a part of what it has just read.
    pub fn correct_consumed_bytes(&mut self, read: u32, sent: u32) {
        let consumed = &mut self.traffic.window.consumed;
        *consumed = (*consumed + u64::from(sent)).saturating_sub(read.into());
    }

    fn read_log(
        &mut self,
        now: Now,
        item: &ReadRequest,
        left: u32,
        first_whole: bool,
    ) -> Result<ReadResult, ErrorCode> {
        // After a crash, the only replica must first sync its log. Its old high watermark would hide acknowledged records
        // from a consumer that stops there.
        if !self.replica.has_followers()
            && !self.replica.high_watermark_is_known()
            && item.limit != Limit::End
        {
            return Err(ErrorCode::NotLeaderOrFollower);
        }

        let fetch = &item.fetch;
        let mut nothing = ReadResult {
            last_stable: self.log.last_stable_offset(),
            throttled: match item.client {
                FetchClient::Follower(follower) => self.replica.throttled_for(follower.id),
                FetchClient::Peer | FetchClient::LeaderOnlyConsumer | FetchClient::Consumer { .. } => {
                    ThrottleEffect::No
                }
            },
            ..ReadResult::empty(self.log.earliest(), self.log.high_watermark())
        };
        if let FetchClient::Consumer { same_rack, .. } = &item.client
            && let Some(preferred) = self.replica.nearest(same_rack, fetch.offset)
        {
            self.last_redirect = Some(now.mono);
            self.watchers.notify(PartitionEvent::ConsumerRedirected);
            return Ok(ReadResult { preferred: Some(preferred), ..nothing });
        }
        if let Some(diverging) = self.diverging(fetch) {
            if diverging.epoch == LeaderEpoch::NONE.0 {
                return Err(ErrorCode::OffsetOutOfRange); // the leader has deleted all common records
            }
            return Ok(ReadResult { diverging: Some(diverging), ..nothing });
        }
        if fetch.offset < self.log.start() && fetch.offset >= self.log.earliest() {
            return match item.client {
                FetchClient::Follower(_) => Err(ErrorCode::OffsetMovedToTieredStorage),
                // The peer of a frozen log may be saving its records for a rejoin.
                FetchClient::Peer if self.log.config().mirroring != klamm_log::Mirroring::Frozen => {
                    Err(ErrorCode::OffsetOutOfRange)
                }
                FetchClient::Peer | FetchClient::LeaderOnlyConsumer | FetchClient::Consumer { .. } => {
                    let (archived, consumed) =
                        (self.archived().map(Box::new), Some((Arc::clone(&self.counters), 0)));
                    Ok(ReadResult { archived, consumed, ..nothing })
                }
            };
        }
        let is_full = matches!(item.client, FetchClient::Follower(_)) && fetch.bytes_max == 0;
        let held_back = match item.holdback {
            Holdback::None => is_full,
            Holdback::Throttled => is_full || nothing.throttled == ThrottleEffect::Waits,
            Holdback::All => true,
        };
        let bytes_max = if held_back { 0 } else { fetch.bytes_max.min(left) };
        if !item.waits
            && bytes_max > 0
            && let Some(uncached) = self
                .log
                .uncached_range(fetch.offset, bytes_max)
                .map_err(|error| self.read_error(&error.into()))?
        {
            return Ok(ReadResult { uncached: Some(uncached), ..nothing });
        }
        if !item.waits
            && item.limit == Limit::LastStable
            && let Some(uncached) = self.log.uncached_aborted(fetch.offset)
        {
            return Ok(ReadResult { uncached: Some(uncached), ..nothing });
        }
        let limit = match item.limit {
            _ if !self.replica.is_leader() && mutants::ServeUncommittedFromFollower.active() => Limit::End,
            limit => limit,
        };
        let read = self.log.read(fetch.offset, limit, bytes_max, first_whole && !held_back);
        let mut fetched = read.map_err(|error| self.read_error(&error))?;
        if let FetchClient::Follower(FollowerId { id: follower, epoch: broker_epoch }) = item.client {
            // The follower's log is identical up to the offset, because its last epoch was checked above (KIP-320).
            let (log_start, own_start, end) = (fetch.log_start, self.log.earliest(), fetch.offset);
            nothing.late_appends = self.log.late_appends_for(end);
            let has = Event::Fetched { follower, broker_epoch, log_start, own_start, end, is_full };
            self.apply_replica_event(now, has);
            self.execute_effects(now);
            fetched.high_watermark = self.log.high_watermark();
        } else if let Some(records) = fetched.records.as_ref().filter(|_| item.client != FetchClient::Peer) {
            if fetched.first.is_some_and(|first| first.size_bytes as usize == HEADER_BYTES) {
                let offset = self.log.skip_empty_batches(fetch.offset, limit);
                let offset = offset.map_err(|error| self.read_error(&error.into()))?;
                if offset > fetch.offset {
                    let later =
                        ReadRequest { fetch: PartitionFetch { offset, ..fetch.clone() }, ..item.clone() };
                    return self.read(now, &later, left, first_whole);
                }
            }
            if matches!(item.client, FetchClient::Consumer { is_standby: true, .. }) {
                nothing.late_appends = self.log.late_appends_for(fetch.offset);
            }
            nothing.may_have_empty_batches = self.log.may_have_empty_batches(fetch.offset);
            let age = self.append_times.age(now.mono, fetch.offset);
            let is_new = matches!(age, RecordAge::Known(age) if age < UNCHECKED_MAX);
            nothing.needs_check = self.log.config().checks_reads && !is_new;
            self.traffic.window.consumed += u64::from(records.length);
            nothing.consumed = Some((Arc::clone(&self.counters), fetched.offsets));
        }
        let end = match item.limit {
            Limit::HighWatermark => fetched.high_watermark,
            Limit::LastStable => fetched.last_stable,
            Limit::End => self.log.end(),
        };
        Ok(ReadResult {
            at_end: fetch.offset >= end,
            records: fetched.records.map(Chunk::File).into_iter().collect(),
            omitted_bytes: fetched.omitted_bytes,
            high_watermark: fetched.high_watermark,
            last_stable: fetched.last_stable,
            aborted: fetched.aborted,
            ..nothing
        })
    }

    fn diverging(&self, fetch: &PartitionFetch) -> Option<EpochEndOffset> {
        let follower = EpochEnd { epoch: fetch.last_fetched_epoch, end: fetch.offset };
        let common = follower.diverges_from(|epoch| {
            let (epoch, end) = self.end_of_epoch(epoch);
            EpochEnd { epoch, end }
        })?;
        Some(EpochEndOffset { epoch: common.epoch.0, end_offset: common.end.0 })
    }
}
