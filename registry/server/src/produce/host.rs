//! The broker's services for the produce routes.

use klamm_auth::session::Client;
use klamm_net::Peer;
use klamm_protocol::Refused;
use klamm_records::BatchBuilder;
use klamm_types::{Mono, Offset, PartitionIndex, Str, TopicId};
use klamm_world::BoxFuture;
use std::sync::Arc;

/// The sender of a request, as a Kafka listener would see it.
pub struct Caller {
    pub peer: Arc<Peer>,
    pub client: Client,
}

/// A topic that the caller may write.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    pub id: TopicId,
    pub partition_count: usize,
    /// The partition for this request's records without a key.
    pub keyless: PartitionIndex,
    /// `max.message.bytes`
    pub batch_bytes_max: usize,
}

/// At most one batch for each partition.
pub type Round = Vec<(PartitionIndex, BatchBuilder)>;

/// The offset of a batch's first record, which all in-sync replicas have.
pub type BatchOutcome = Result<Offset, Undelivered>;

#[derive(Clone, Debug)]
pub struct Undelivered {
    /// The failure of the last attempt.
    pub cause: Refused,
    /// The records for which the leader has refused the batch, by their index in it.
    pub invalid_records: Vec<(i32, Str)>,
    /// An attempt has ended without a clear refusal.
    pub may_be_written: bool,
}

pub trait ProduceHost: Send + Sync {
    /// The end of the pause that a quota imposes on the caller.
    fn paused_until(&self, caller: &Caller) -> Mono;

    /// Creates a missing topic if a Kafka producer of the caller would.
    fn find_topic<'a>(&'a self, caller: &'a Caller, name: &'a str) -> BoxFuture<'a, Result<Target, Refused>>;

    /// Returns an outcome for each batch, in their order. No batch is written twice.
    fn deliver<'a>(
        &'a self,
        caller: &'a Caller,
        topic: TopicId,
        round: Round,
        deadline: Mono,
    ) -> BoxFuture<'a, Vec<BatchOutcome>>;
}
