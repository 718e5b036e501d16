//! Access to the partition of one coordinator.

use klamm_partition::{
    MarkerCheck, Partition, PendingProduce, ProduceItem, ProduceWork, ShardHandle, TransactionGuard,
};
use klamm_protocol::ErrorCode;
use klamm_records::{Batch, ValidatedBatch};
use klamm_storage::Origin;
use klamm_types::{LeaderEpoch, Now, Offset, TopicIdPartition};

/// A led partition of a coordinator's topic in one leader epoch. Each operation fails in a later epoch.
#[derive(Clone)]
pub struct CoordinatorLog {
    /// The partition's log thread.
    pub shard: ShardHandle,
    pub id: TopicIdPartition,
    pub epoch: LeaderEpoch,
}

impl CoordinatorLog {
    /// Runs `work` on the log thread, if this broker still leads in the epoch.
    pub async fn ask<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Partition) -> T + Send + 'static,
    ) -> Result<T, ErrorCode> {
        let (id, epoch) = (self.id, self.epoch);
        let result = self.shard.ask(move |shard| shard.leader(id, epoch).map(work));
        result.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
    }

    /// Like [`CoordinatorLog::ask`], but fails if the log thread is stalled.
    pub(crate) async fn try_ask<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Partition) -> T + Send + 'static,
    ) -> Result<T, ErrorCode> {
        let Self { id, epoch, .. } = *self;
        let result = self.shard.try_ask(move |shard| shard.leader(id, epoch).map(work));
        result.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
    }

    /// Returns true while the partition completes its log before it leads in this epoch.
    pub(crate) async fn is_deferred(&self) -> bool {
        let id = self.id;
        self.shard
            .ask(move |shard| shard.short_log(id))
            .await
            .flatten()
            .is_some_and(|short| short.epoch == self.epoch)
    }

    /// Appends a batch. It is committed when all in-sync replicas have it.
    pub fn append(&self, batch: Batch) -> PendingProduce {
        self.submit(batch, Origin::Broker, None)
    }

    /// Appends the records of a transaction, unless a marker has broken the guard.
    #[must_use]
    pub fn append_in_transaction(&self, batch: Batch, guard: TransactionGuard) -> PendingProduce {
        self.submit(batch, Origin::Broker, Some(guard))
    }

    pub(crate) fn append_marker(&self, batch: Batch, rule: MarkerCheck) -> PendingProduce {
        self.submit(batch, Origin::Marker(rule), None)
    }

    fn submit(&self, batch: Batch, origin: Origin, guard: Option<TransactionGuard>) -> PendingProduce {
        let (pending, batch) = (PendingProduce::new(1), ValidatedBatch::own(batch));
        self.shard.append(ProduceWork {
            // The batch must not be appended in a later leader epoch: its coordinator has already read the log.
            items: vec![ProduceItem { slot: 0, partition: self.id, epoch: self.epoch, batch, guard }],
            origin,
            wait_for_all: true,
            cut_off: false,
            pending: pending.clone(),
            reservation: None,
        });
        pending
    }

    /// Waits until all records before `end` are committed.
    pub async fn wait_for_commit(&self, now: Now, end: Offset) -> Result<(), ErrorCode> {
        let pending = self.ask(move |partition| partition.wait_for_commit(now, end)).await?;
        pending.clone().await;
        outcome_of(&pending)
    }
}

/// The result of a completed append of one batch.
pub fn outcome_of(pending: &PendingProduce) -> Result<(), ErrorCode> {
    let mut outcomes = pending.outcomes_or(ErrorCode::UnknownServerError).into_iter();
    outcomes.try_for_each(|outcome| outcome.map(drop).map_err(|refused| refused.code))
}
