//! The transaction coordinators of this broker: the machine of `core/transaction` on the partitions of
//! `__transaction_state`. `verify.rs` and `orphans.rs` ask the coordinators for the leaders of other partitions.

mod markers;
mod orphans;
mod queries;
mod service;
mod verify;

pub use orphans::{Standing, confirm_complete, find_standing};
pub use queries::{describe, list, unmarked};
pub use verify::{Enlist, Writer, add_partitions, enlist};

use crate::{group::confirm_leadership, state::Broker};
use futures::future::{Either, join_all, select};
use klamm_coordinator_runtime::Coordinators;
use klamm_group::partition_for;
use klamm_metadata::{Image, decide::TRANSACTION_STATE};
use klamm_monitor::metrics::TransactionCounters;
use klamm_protocol::ErrorCode;
use klamm_settings::{Settings, keys};
use klamm_transaction::{Change, Request, Response, Stats, TransactionCoordinator};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::World;
use service::{Host, TransactionService};
use std::{
    pin::pin,
    sync::{Arc, OnceLock},
};

/// The transactional ids that this broker coordinates.
pub struct Transactions {
    coordinators: Coordinators<TransactionService>,
    host: Arc<OnceLock<Host>>,
}

impl Transactions {
    /// Creates the state of a broker that coordinates no transactions.
    #[must_use]
    pub fn new(world: World, settings: &Settings, counters: TransactionCounters) -> Self {
        let host = Arc::default();
        let service = TransactionService::new(settings, counters, Arc::clone(&host));
        let load_bytes = settings.read(keys::TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE);
        Self { coordinators: Coordinators::new(world, service, load_bytes), host }
    }

    /// See [`Coordinators::apply_metadata`].
    pub fn apply_metadata(&self, broker: &Arc<Broker>, image: &Image) {
        if let Some(topic) = image.topic(TRANSACTION_STATE) {
            self.host
                .get_or_init(|| Host { broker: Arc::downgrade(broker), partitions: topic.partitions.len() });
        }
        self.coordinators.apply_metadata(broker.node.id, &broker.shards, image);
    }

    /// Stops all coordinators. Requests that wait get an error at once.
    pub fn stop(&self) {
        self.coordinators.stop();
    }

    /// The statistics of each coordinator.
    pub async fn stats(&self) -> Vec<Stats> {
        let stats = |index| self.coordinators.inspect(index, TransactionCoordinator::stats);
        join_all(self.coordinators.partitions().into_iter().map(stats)).await.into_iter().flatten().collect()
    }
}

/// Passes a request to the coordinator of a transactional id.
///
/// # Errors
/// The coordinator's; `NOT_COORDINATOR` if it is on another broker.
pub async fn change(broker: &Broker, id: &Str, change: Change) -> Response {
    ask(broker, partition_of(broker, id)?, Request::Change(id.clone(), change)).await
}

/// A deposed coordinator cannot append, but it could answer from old memory. The other answers need no confirmation,
/// because they follow an append or only make the producer try again.
async fn ask(broker: &Broker, index: PartitionIndex, request: Request) -> Response {
    let coordinators = &broker.transactions.coordinators;
    let log = coordinators.log(index).ok_or(ErrorCode::NotCoordinator)?;
    if request.needs_confirmed_leadership() && !confirm_leadership(broker, &log).await {
        return Err(ErrorCode::NotCoordinator);
    }

    let response = coordinators.ask(index, request).await.unwrap_or(Err(ErrorCode::NotCoordinator));
    if ends_producer(&response) && !confirm_leadership(broker, &log).await {
        return Err(ErrorCode::NotCoordinator);
    }

    response
}

fn ends_producer(response: &Response) -> bool {
    matches!(
        response,
        Err(ErrorCode::InvalidTxnState | ErrorCode::ProducerFenced | ErrorCode::InvalidProducerIdMapping)
    )
}

fn partition_of(broker: &Broker, id: &str) -> Result<PartitionIndex, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let partitions = broker.metadata.image().topic(TRANSACTION_STATE).map(|topic| topic.partitions.len());
    let partitions =
        partitions.and_then(|count| i32::try_from(count).ok()).ok_or(ErrorCode::NotCoordinator)?;
    Ok(partition_for(id, partitions))
}

/// `None` if the partition does not exist.
fn leader_of(image: &Image, topic: &str, index: PartitionIndex) -> Option<BrokerId> {
    image.partition(topic, index).map(|partition| partition.leader)
}

/// Gives up on a request to another broker when the metadata makes it pointless. A broker that has lost its power never
/// answers, and its successor is known long before the request times out.
async fn unless<T>(
    broker: &Broker,
    is_outdated: impl Fn(&Image) -> bool,
    work: impl Future<Output = T>,
) -> Option<T> {
    let outdated = async {
        loop {
            let changed = broker.metadata.changed(); // before the check, so that no change in between is missed
            if is_outdated(&broker.metadata.image()) {
                return;
            }
            changed.await;
        }
    };
    match select(pin!(work), pin!(outdated)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}

/// Unknown codes count as `UNKNOWN_SERVER_ERROR`.
fn result_of(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        error => Err(error),
    }
}
