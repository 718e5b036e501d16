//! A broker that serves clients, and its shutdown.

use crate::{
    background,
    membership::registration::{RegistrationHandle, others_are_active},
    mutants,
    state::Broker,
    status::process_status::{ProcessStatus, Stage},
};
use futures::future::join;
use klamm_metadata::decide::RestartTicket;
use klamm_monitor::report::unless_disk_hangs;
use klamm_net::ShutdownSignal;
use klamm_settings::keys;
use klamm_types::Str;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::mpsc;

/// The longest wait until in-sync replicas have fetched the last records, before the leaderships move. A slower replica is about to leave
/// the ISR.
const CATCH_UP_MAX: Duration = Duration::from_secs(2);

/// The further wait if they lack records with `acks=1`. A paused follower is back or fenced by then, with the default
/// session. Until that it could be elected.
const PAUSED_FOLLOWER_MAX: Duration = Duration::from_secs(9);

/// The longest wait for a step in which other brokers take over partitions of this one.
const HAND_OVER_MAX: Duration = Duration::from_secs(10);

/// Outlasts any stop. Records that the broker accepted after its hand-over had begun would reach no other replica.
const DRAIN_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// The longest wait until connections have their last responses.
const CLOSE_MAX: Duration = Duration::from_secs(2);

/// The interval between two looks at the open connections.
const CLOSE_CHECK: Duration = Duration::from_millis(5);

/// The time for which a broker with the restart ticket outlives its connections. Clients then refresh their metadata, and may connect to
/// this broker for that. Its pod refuses such a connection at once. A deleted pod does not answer, so that the attempt would last for ten
/// seconds and block the client when the leaderships return. The Java client delays a refresh by up to `retry.backoff.max.ms`, one second.
const LINGER: Duration = Duration::from_millis(1100);

/// The longest wait for the last flush. A recovery at the next start takes less time than a longer wait.
const FLUSH_MAX: Duration = Duration::from_secs(60);

/// The longest wait for logs that the start has left closed. With such logs, the shutdown is not clean.
const OPEN_MAX: Duration = Duration::from_secs(30);

/// A broker that serves clients.
pub struct Running {
    /// The broker's state.
    pub broker: Arc<Broker>,
    /// The bound address of each listener.
    pub addresses: BTreeMap<Str, SocketAddr>,
    /// Receives the reason when the broker cannot go on.
    pub failed: mpsc::Receiver<String>,
    pub(crate) shutdown: ShutdownSignal,
    /// Ends the HTTP and the control service. They serve until the shutdown is complete.
    pub(crate) admin_shutdown: ShutdownSignal,
    pub(crate) status: Arc<ProcessStatus>,
    pub(crate) registration: RegistrationHandle,
}

impl Running {
    /// Shuts the broker down: other brokers take over its partitions, connections get their last responses, all logs are flushed.
    /// Returns true if the shutdown is clean. Each step has a time limit.
    pub async fn stop(mut self) -> bool {
        self.status.set_stage(Stage::Stopping);
        let (broker, node) = (&self.broker, &self.broker.node);
        klamm_tiering::complete_backup(&**broker).await;
        let controlled = node.settings.read(keys::CONTROLLED_SHUTDOWN_ENABLE);
        if controlled && node.settings.is_broker() && others_are_active(&broker.metadata.image(), node.id) {
            hand_over(broker, &mut self.registration).await;
        }

        if broker.shards.is_opening() {
            let opened = unless_disk_hangs(&**broker, broker.shards.wait_until_open());
            let _ = node.world.deadline(node.now().plus(OPEN_MAX), opened).await;
        }

        // before the connections close: the other voters must receive the resignation
        broker.controller.resign().await;
        self.shutdown.close();
        broker.groups.stop();
        broker.shares.stop();
        broker.transactions.stop();
        wait_for_connections(broker).await;
        let closed = node.now();
        let flush = async {
            broker.controller.stop().await;
            background::shut_down(broker).await
        };
        let clean = node.world.deadline(node.now().plus(FLUSH_MAX), flush).await.unwrap_or_else(|_| {
            tracing::error!("the logs were not flushed within {FLUSH_MAX:?}: the shutdown is not clean");
            false
        });
        crate::transit::cleanup::finish(broker).await;
        broker.audit.flush();
        klamm_monitor::history::record_stop(&**broker, clean).await;
        if RestartTicket::of(&broker.metadata.image()).contains(node.id)
            && !mutants::ExitWithConnections.active()
        {
            node.world.sleep(LINGER.saturating_sub(node.now().since(closed))).await;
        }
        self.admin_shutdown.close();
        clean
    }
}

/// Moves all leaderships to other brokers.
async fn hand_over(broker: &Broker, registration: &mut RegistrationHandle) {
    let now = broker.node.now();
    let catch_up_max = broker.controller.stretch(CATCH_UP_MAX);
    let mut deadline = now.plus(broker.controller.stretch(HAND_OVER_MAX) + catch_up_max - CATCH_UP_MAX);

    // After this every in-sync replica can lead at once, and no acknowledged record is lost.
    let mut drain = std::pin::pin!(broker.drain(|_| true, now.plus(DRAIN_FOR)));
    let mut drained = broker.node.world.deadline(now.plus(catch_up_max), &mut drain).await;

    let can_be_replaced = !broker.session.has_expired(broker.node.now());
    if drained.is_err() && can_be_replaced && broker.shards.dirs().count_unreplicated() > 0 {
        drained = broker.node.world.deadline(now.plus(catch_up_max + PAUSED_FOLLOWER_MAX), drain).await;
        deadline = deadline.plus(PAUSED_FOLLOWER_MAX);
    }
    if drained != Ok(true) {
        tracing::warn!(
            "some in-sync replicas lack records: those that only this broker has acknowledged may be lost"
        );
    }

    let mut left = count_in_sync(broker);
    while !registration.leave(broker, deadline).await {
        let before = std::mem::replace(&mut left, count_in_sync(broker));
        if left == 0 || left >= before {
            tracing::warn!("the broker stops before the active controller has moved all its leaderships");
            return;
        }
        deadline = broker.node.now().plus(broker.controller.stretch(HAND_OVER_MAX));
    }

    if others_are_active(&broker.metadata.image(), broker.node.id) {
        join(broker.linger.wait(&broker.node.world, now), crate::registry::drain(broker, now)).await;
    }
}

/// The number of partitions that the steps of the controlled shutdown have not reached.
fn count_in_sync(broker: &Broker) -> usize {
    let image = broker.metadata.image();
    let partitions = image.topics().flat_map(|topic| &topic.partitions);

    partitions.filter(|partition| partition.isr.contains(&broker.node.id)).count()
}

async fn wait_for_connections(broker: &Broker) {
    let deadline = broker.node.now().plus(CLOSE_MAX);
    let open = || broker.listeners.iter().map(|one| one.counters.open.load(Ordering::Relaxed)).sum::<u64>();
    let has_http = || broker.registry.as_ref().is_some_and(|registry| registry.has_connections());
    while (open() > 0 || has_http()) && broker.node.now() < deadline {
        broker.node.world.sleep(CLOSE_CHECK).await;
    }
}
