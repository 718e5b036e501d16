//! The partitions of a broker. [`Shards`] is the interface: [`ShardHandle::append`] appends batches,
//! [`Shard::read_all`] reads them, and [`PendingProduce`] completes when they are committed. The rules are in
//! `broker/core/replication` and `broker/core/log`.
//!
//! A shard is a log thread with its partitions. Each thread owns its partitions, so there are no locks, tasks, timers or channels for single partitions.
//!
//! All appends of one mailbox batch need one write for each partition. Work that waits for a device, such as fsync and unlink, is done by
//! other tasks.

mod ack_gate;
mod backlog;
mod by_shard;
mod compaction;
mod delete;
mod follower;
mod host;
mod lost_log;
mod mailbox;
mod maintenance;
mod mirror;
pub mod mutants;
mod outbox;
mod partition;
mod pending;
mod produce_errors;
mod produce_gap;
mod read;
mod relocate;
mod repair;
mod response_room;
mod shards;
mod stall;
#[cfg(test)]
mod tests;
mod tiered;
mod topic_traffic;
pub mod trace;
mod traffic;
mod transactions;
mod watch;

pub use ack_gate::AckGate;
pub use backlog::UnreadRange;
pub use by_shard::ByShard;
pub use compaction::{Assignment, BackupEnd, CompactedLog};
pub use delete::DeletionProgress;
pub use follower::{FetchPosition, FetchedPartition};
pub use host::{LogDirs, OpenProgress, Placement, ReplicaSpec, Role};
pub use klamm_log::{AbortedRange, MarkerCheck, TransactionGuard};
pub use lost_log::LostLog;
pub use mailbox::ShardHandle;
pub use maintenance::{LogBounds, LogSize};
pub use mirror::{MirrorAppend, MirrorLog, MirrorPosition};
pub use outbox::{IsrChange, Outbox, PartitionRequests};
pub use partition::{Partition, TimestampAndOffset};
pub use pending::{AppendInfo, PendingProduce, ProduceError, ProduceResult};
pub use produce_gap::ProduceGaps;
pub use read::{
    ANY_REPLICA, FetchClient, FollowerId, Holdback, IN_MEMORY_BYTES_MAX, PartitionFetch, ReadRequest,
    ReadResult,
};
pub use repair::ShortLog;
pub use response_room::ResponseRoom;
pub use shards::{LocalPartition, Shards};
pub use tiered::{ArchiveStart, ArchivedRange};
pub use topic_traffic::{ANY_USER, RackPath, RequestTotals, TopicCounters, TopicTraffic};
pub use traffic::ClientBytes;
pub use transactions::Guarded;
pub use watch::{Interest, PartitionEvent, PartitionKey, Reader, Watch, Watchers};

use klamm_net::Reservation;
use klamm_protocol::ErrorCode;
use klamm_records::ValidatedBatch;
use klamm_replication::{Event, ProposalResult};
use klamm_storage::{Origin, RecentBatches};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, TopicIdPartition};
use klamm_world::World;
use partition::QueuedBatch;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::oneshot;

/// The batches of one request for the partitions of one shard.
pub struct ProduceWork {
    pub items: Vec<ProduceItem>,
    /// The writer of the batches: a client, or the broker itself.
    pub origin: Origin,
    /// True for acks=all.
    pub wait_for_all: bool,
    /// True if the broker has no lease, so that another broker may lead the partitions.
    pub cut_off: bool,
    /// Receives the results.
    pub pending: PendingProduce,
    /// The memory of the request. It is released when all its batches are written. `None` for the broker's own batches.
    pub reservation: Option<Arc<Reservation>>,
}

/// A batch for one partition.
pub struct ProduceItem {
    /// The index of its result in [`PendingProduce`].
    pub slot: usize,
    pub partition: TopicIdPartition,
    /// The required leader epoch. `NONE` accepts any.
    pub epoch: LeaderEpoch,
    pub batch: ValidatedBatch,
    /// Set for the records of a transaction.
    pub guard: Option<TransactionGuard>,
}

/// The state of a log thread.
pub struct Shard {
    world: World,
    me: BrokerId,
    dirs: Arc<LogDirs>,
    /// Boxed, because the nodes of the map are half empty, and a search would touch a page for each node.
    partitions: BTreeMap<TopicIdPartition, Box<Partition>>,
    waiting: BTreeMap<TopicIdPartition, host::WaitingReplica>,
    unopened: host::Unopened,
    queued: Vec<TopicIdPartition>,
    recent: RecentBatches,
    is_closed: bool,
    outbox: Arc<Outbox>,
    /// Set by [`Shard::stop`]. It is the last field, so that the logs are closed before it is dropped.
    stopped: Option<oneshot::Sender<()>>,
}

impl Shard {
    fn new(world: World, me: BrokerId, dirs: Arc<LogDirs>, outbox: Arc<Outbox>) -> Self {
        Self {
            world,
            me,
            dirs,
            partitions: BTreeMap::new(),
            waiting: BTreeMap::new(),
            unopened: host::Unopened::default(),
            queued: Vec::new(),
            recent: RecentBatches::default(),
            is_closed: false,
            outbox,
            stopped: None,
        }
    }

    /// Returns a partition that this broker leads. `epoch` is the required leader epoch. `NONE` accepts any.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`, `FENCED_LEADER_EPOCH`, `UNKNOWN_LEADER_EPOCH`.
    pub fn leader(&mut self, id: TopicIdPartition, epoch: LeaderEpoch) -> Result<&mut Partition, ErrorCode> {
        let partition = self.partition(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        partition.check_leads()?;
        partition.check_epoch(epoch)?;
        Ok(partition)
    }

    /// Returns a partition that this broker leads or follows. `epoch` is the required leader epoch. `NONE` accepts any.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`, `FENCED_LEADER_EPOCH`, `UNKNOWN_LEADER_EPOCH`.
    pub fn replica(&mut self, id: TopicIdPartition, epoch: LeaderEpoch) -> Result<&mut Partition, ErrorCode> {
        let partition = self.partition(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        partition.check_epoch(epoch)?;
        Ok(partition)
    }

    /// Reads partitions in turn, with as many records as `room` allows. The interests of the requests are notified of later changes.
    pub fn read_all(
        &mut self,
        items: Vec<(usize, ReadRequest)>,
        mut room: ResponseRoom,
    ) -> Vec<(usize, Result<ReadResult, ErrorCode>)> {
        let mut done = Vec::with_capacity(items.len());
        let now = self.world.clock.now();
        let recent = self.recent.clone();
        for (slot, item) in items {
            let (id, epoch) = (item.partition, item.fetch.current_leader_epoch);
            let partition = match item.client {
                // it asks again soon, and its other partitions do not wait for the disk
                FetchClient::Follower(_) if self.unopened.contains(&id) => {
                    Err(ErrorCode::NotLeaderOrFollower)
                }
                FetchClient::Consumer { .. } | FetchClient::Peer => self.replica(id, epoch),
                FetchClient::Follower(_) | FetchClient::LeaderOnlyConsumer => self.leader(id, epoch),
            };
            let result = partition.and_then(|partition| {
                if let Some(interest) = &item.interest {
                    interest.set_has_consumers(item.fetch.has_consumers || partition.has_redirected(now));
                    partition.watch(interest);
                }
                partition.read_for_fetch(now, &item, room, &recent)
            });
            if let Ok(read) = &result {
                room.take(read.counted_bytes());
            }
            done.push((slot, result));
        }
        done
    }

    /// The positions from which these partitions are fetched next. `None` for those that are not fetched. Unopened
    /// logs are left out, until [`Shards::open_remaining`] reports them.
    #[must_use]
    pub fn positions(&self, ids: &[TopicIdPartition]) -> Vec<(TopicIdPartition, Option<FetchPosition>)> {
        let open = ids.iter().filter(|id| !self.unopened.contains(id));
        open.map(|id| (*id, self.partitions.get(id).and_then(|one| one.position()))).collect()
    }

    /// Applies fetch responses. Returns the next positions.
    pub fn append_fetched(
        &mut self,
        all: Vec<(TopicIdPartition, FetchedPartition)>,
    ) -> Vec<(TopicIdPartition, Option<FetchPosition>)> {
        let now = self.world.clock.now();
        let take = |(id, sent)| {
            let partition = self.partitions.get_mut(&id);
            let position = partition.and_then(|partition| {
                partition.append_fetched(now, sent);
                partition.position()
            });
            (id, position)
        };
        all.into_iter().map(take).collect()
    }

    /// Applies the start and the end of the leader's log, after a fetch was out of range. Returns the next position.
    pub fn handle_out_of_range(
        &mut self,
        id: TopicIdPartition,
        epoch: LeaderEpoch,
        bounds: (Offset, Offset),
    ) -> Option<FetchPosition> {
        let now = self.world.clock.now();
        let partition = self.partitions.get_mut(&id)?;
        partition.handle_out_of_range(now, epoch, bounds.0, bounds.1);
        partition.position()
    }

    /// Applies the result of an ISR change.
    pub fn apply_isr_result(&mut self, change: &IsrChange, result: ProposalResult) {
        let now = self.world.clock.now();
        if let Some(partition) = self.partitions.get_mut(&change.id) {
            partition.apply_isr_result(now, &change.proposal, result);
        }
    }

    /// Removes followers that lag from the ISRs.
    pub fn tick(&mut self) {
        let now = self.world.clock.now();
        for partition in self.partitions.values_mut().filter(|one| one.replica.has_followers()) {
            partition.apply_event(now, Event::Tick);
            partition.execute_effects(now);
        }
    }

    /// The log end, the high watermark, and the epochs of the records.
    pub fn log_of(&mut self, id: TopicIdPartition) -> Option<(i64, i64, Vec<i32>)> {
        let log = self.partitions.get(&id)?.log();
        let epochs = (0..log.end().0).filter_map(|at| log.epoch_of(Offset(at)));
        Some((log.end().0, log.high_watermark().0, epochs.map(|epoch| epoch.0).collect()))
    }

    /// The log start, and the number of acknowledgements that wait for the high watermark.
    pub fn start_and_waiting_of(&mut self, id: TopicIdPartition) -> Option<(i64, usize)> {
        self.partitions.get(&id).map(|one| (one.log().earliest().0, one.replica.waiting()))
    }

    /// Starts the hand-over of the led and replicated partitions that a filter accepts. They append no more records until another broker
    /// leads them, or until `until`. Each receiver completes when every in-sync replica has all records.
    pub fn drain(
        &mut self,
        filter: impl Fn(&TopicIdPartition) -> bool,
        until: Mono,
    ) -> Vec<oneshot::Receiver<()>> {
        self.unopened.drain(&filter, until);

        let now = self.world.clock.now();
        let led = self.partitions.values_mut().filter(|one| one.replica.has_followers() && filter(&one.id));
        led.map(|partition| {
            let (drained, is_drained) = oneshot::channel();
            partition.drain(now, until, drained);
            is_drained
        })
        .collect()
    }

    /// Refuses all further batches, also for partitions that this broker leads only later. Followers go on.
    pub fn close(&mut self) {
        self.is_closed = true;
        self.write_queued();

        // A hand-over that times out would append the batches that it holds.
        self.partitions.values_mut().for_each(|partition| partition.reject_unwritten());
    }

    /// Queues batches for the next write.
    fn enqueue(&mut self, work: ProduceWork) {
        let now = self.world.clock.now();
        for ProduceItem { slot, partition: id, epoch, batch, guard } in work.items {
            self.open_now(id);
            let partition = self.partitions.get_mut(&id).filter(|one| one.check_epoch(epoch).is_ok());
            let Some(partition) = partition.filter(|_| !self.is_closed) else {
                work.pending.refuse(slot, ErrorCode::NotLeaderOrFollower.into());
                continue;
            };
            let first = partition.enqueue(
                now,
                QueuedBatch {
                    batch,
                    guard,
                    origin: work.origin,
                    slot,
                    wait_for_all: work.wait_for_all,
                    cut_off: work.cut_off,
                    pending: work.pending.clone(),
                    _reservation: work.reservation.clone(),
                },
            );
            if first {
                self.queued.push(id);
            }
        }
    }

    /// Writes the queued batches, with one write for each partition.
    fn write_queued(&mut self) {
        if self.queued.is_empty() {
            return;
        }
        let now = self.world.clock.now();
        for id in self.queued.drain(..) {
            if let Some(partition) = self.partitions.get_mut(&id) {
                partition.write_queued(now);
            }
        }
    }

    fn is_stopped(&self) -> bool {
        self.stopped.is_some()
    }

    /// Ends the thread after the current batch of work. `ended` is dropped when the logs are closed.
    fn stop(&mut self, ended: oneshot::Sender<()>) {
        self.stopped = Some(ended);
    }
}
