//! What a registry needs of its broker.

use klamm_audit::AuditLog;
use klamm_auth::session::{Accounts, Client};
use klamm_client::{ClientError, Connection};
use klamm_protocol::ErrorCode;
use klamm_records::Batch;
use klamm_security::acl::{Operation, Resource};
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset, TopicId};
use klamm_world::BoxFuture;
use std::sync::Arc;

/// The leader of `_schemas-0` in this broker's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    pub topic: TopicId,
    /// Negative if there is none.
    pub id: BrokerId,
    pub epoch: LeaderEpoch,
}

/// The end of the records that a reader has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub next: Offset,
    /// The leader epoch of the last batch. `NONE` before the first one.
    pub epoch: LeaderEpoch,
}

#[derive(Clone, Debug)]
pub enum LogChunk {
    /// Committed batches from `start` on. That is the reader's position, unless the log starts later.
    Batches { start: Offset, bytes: Bytes },
    /// The reader has records that the log lacks, as after an unclean election.
    Diverged,
}

/// The methods with a [`Leader`] work on this broker's log, and fail unless it leads in that epoch.
pub trait Host: Accounts + Send + 'static {
    fn id(&self) -> BrokerId;

    fn cluster_id(&self) -> &str;

    /// Returns `None` if the topic does not exist.
    fn leader(&self) -> Option<Leader>;

    /// The same for each topic in which a rejoin has saved `_schemas`, with the id of that rejoin.
    fn leaders_of_cuts(&self) -> Vec<(u64, Leader)>;

    /// Returns true if the topic's `cleanup.policy` deletes no record that counts.
    fn keeps_records(&self) -> bool;

    /// The offsets at which restores have cut the log, oldest first.
    fn restored_ends(&self) -> Vec<Offset>;

    /// Waits until [`Host::leader`] has the topic, if it exists by now. Returns false if that is uncertain.
    fn learn_topic(self: Arc<Self>) -> BoxFuture<'static, bool>;

    fn create_topic(self: Arc<Self>) -> BoxFuture<'static, Result<(), ErrorCode>>;

    /// Returns the present end of the log, once it is committed and no other broker can lead. It includes the batches
    /// of all earlier calls of [`Host::append`].
    fn committed_end(&self, leader: Leader) -> BoxFuture<'_, Result<Offset, ErrorCode>>;

    fn read(&self, leader: Leader, from: Position) -> BoxFuture<'_, Result<LogChunk, ErrorCode>>;

    /// Completes when the batch is committed. After an error it may still be in the log.
    fn append(&self, leader: Leader, batch: Batch) -> BoxFuture<'_, Result<(), ErrorCode>>;

    fn connect(&self, broker: BrokerId) -> BoxFuture<'_, Result<Connection, ClientError>>;

    fn audit(&self) -> &AuditLog;

    fn permits(&self, client: &Client, operation: Operation, resource: Resource<'_>) -> bool;
}
