//! Connects the machine with the rest of the broker.

use super::markers;
use crate::state::Broker;
use klamm_coordinator_runtime::{CoordinatorLog, Service};
use klamm_metadata::decide::TRANSACTION_STATE;
use klamm_monitor::metrics::TransactionCounters;
use klamm_settings::{Settings, keys};
use klamm_transaction::{Config, Message, Reply, TransactionCoordinator};
use std::{
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

/// What the service learns with the first metadata that has its topic.
pub(super) struct Host {
    pub broker: Weak<Broker>,
    pub partitions: usize,
}

pub(super) struct TransactionService {
    timeout_max: Duration,
    timeout_grace: Duration,
    id_expiration: Duration,
    /// The memory of all partitions of the topic together.
    bytes_max: usize,
    counters: TransactionCounters,
    host: Arc<OnceLock<Host>>,
}

impl TransactionService {
    pub(super) fn new(settings: &Settings, counters: TransactionCounters, host: Arc<OnceLock<Host>>) -> Self {
        Self {
            timeout_max: settings.read(keys::TRANSACTION_MAX_TIMEOUT_MS),
            timeout_grace: settings.read(keys::TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS),
            id_expiration: settings.read(keys::TRANSACTIONAL_ID_EXPIRATION_MS),
            bytes_max: usize::try_from(settings.read(keys::KLAMM_TRANSACTION_STATE_MAX_BYTES))
                .unwrap_or(usize::MAX),
            counters,
            host,
        }
    }

    fn host(&self) -> &Host {
        self.host.get().expect("it is set before a coordinator starts")
    }
}

impl Service for TransactionService {
    type Machine = TransactionCoordinator;
    const TOPIC: &'static str = TRANSACTION_STATE;

    fn create_machine(&self, log: &CoordinatorLog) -> TransactionCoordinator {
        TransactionCoordinator::new(Config {
            partition: log.id.partition,
            epoch: log.epoch,
            timeout_max: self.timeout_max,
            timeout_grace: self.timeout_grace,
            id_expiration: self.id_expiration,
            bytes_max: self.bytes_max / self.host().partitions.max(1),
        })
    }

    fn send(&self, message: Message) -> impl Future<Output = Reply> + Send + 'static {
        let broker = self.host().broker.upgrade();
        async move {
            // the coordinator ends with its broker
            let Some(broker) = broker else { return std::future::pending().await };
            match message {
                Message::AllocateProducerId => Reply::Allocated(broker.next_producer_id().await),
                Message::WriteMarkers(markers) => Reply::Unmarked(markers::write(&broker, &markers).await),
            }
        }
    }

    fn observe_event(&self, machine: &mut TransactionCoordinator) {
        self.counters.add(machine.take_tally());
    }

    fn observe_load(&self, log: &CoordinatorLog, machine: &TransactionCoordinator, took: Duration) {
        self.counters.record_load(took);
        let (partition, unreadable) = (log.id.partition, machine.unreadable_records());
        if unreadable > 0 {
            tracing::warn!(%partition, unreadable, "unreadable records of __transaction_state are ignored");
        }
    }
}
