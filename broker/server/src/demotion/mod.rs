//! Notices grey failures of this broker, and gives up the replicas that they affect (`docs/internals/demotion.md`).
//!
//! One task looks at the disks and links several times a second, and starts the jobs that need other nodes. Nothing
//! here waits for a log thread, because that may be what hangs.

mod controllers;
mod disks;
mod links;
pub(crate) mod questions;
mod withdrawal;

use crate::state::Broker;
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use klamm_metadata::Image;
use klamm_net::ShutdownSignal;
use klamm_settings::keys;
use klamm_types::BrokerId;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use withdrawal::Withdrawals;

const TICK: Duration = Duration::from_millis(200);

/// Each runs at most once at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Job {
    Probe(usize),
    CompareDisks,
    CheckLink(BrokerId),
    Withdraw,
    ResignAsController,
    ReportDemotion,
    RequestFence,
}

/// Starts the task, which ends with the shutdown signal. The listeners must be open.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    broker.spawn_until("demotion", shutdown, |broker| async move { watch(&broker).await });
}

async fn watch(broker: &Broker) {
    let withdrawals = Withdrawals::default();
    let mut applied = Arc::<Image>::default();
    let mut is_enabled = false;
    let mut running = BTreeSet::new();
    let mut jobs = FuturesUnordered::new();

    loop {
        broker.demotions.note_awake(broker.node.now());

        let image = broker.metadata.image();
        if !Arc::ptr_eq(&image, &applied) {
            is_enabled = apply_metadata(broker, &image);
            applied = image;
        }

        let due = disks::review(broker, is_enabled).into_iter().chain(links::review(broker));
        for job in due.chain(controllers::review(broker)).chain([Job::Withdraw]) {
            if running.insert(job) {
                jobs.push(run(broker, &withdrawals, job).boxed());
            }
        }

        let mut tick = broker.node.world.sleep(TICK);
        loop {
            tokio::select! {
                biased;
                Some(job) = jobs.next() => {
                    running.remove(&job);
                }
                () = &mut tick => break,
            }
        }
    }
}

async fn run(broker: &Broker, withdrawals: &Withdrawals, job: Job) -> Job {
    match job {
        Job::Probe(dir) => disks::probe(broker, dir).await,
        Job::CompareDisks => disks::compare(broker).await,
        Job::CheckLink(peer) => links::check(broker, peer).await,
        Job::Withdraw => withdrawals.apply(broker).await,
        Job::ResignAsController => disks::resign_as_controller(broker).await,
        Job::ReportDemotion => controllers::report_demotion(broker).await,
        Job::RequestFence => controllers::request_fence(broker).await,
    }
    job
}

/// Returns true if this broker may be demoted. Apache Kafka's controller lets no replica withdraw, and its leaders
/// would add one to the ISR again at once.
fn apply_metadata(broker: &Broker, image: &Image) -> bool {
    let layers = image.layers(broker.node.id, broker.node.settings.values());
    let is_enabled = layers.read(keys::KLAMM_LEADER_DEMOTION_ENABLE) && !image.has_kafka_nodes();

    let has_peers = image.brokers().count() > 1;
    for shard in broker.shards.all() {
        shard.lend_for_writes(!(is_enabled && has_peers));
    }

    links::apply_metadata(broker, image, is_enabled);
    is_enabled
}
