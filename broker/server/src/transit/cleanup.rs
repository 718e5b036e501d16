//! Deletes this broker's objects. One that goes too early only makes its follower ask again.

use super::{attempt, own_folder};
use crate::state::Broker;
use futures::{StreamExt, stream};
use klamm_monitor::metrics::TransitMethod;
use klamm_net::ShutdownSignal;
use klamm_replication::transit::{DELAY_MAX, TRANSFER_MAX};
use klamm_types::Mono;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The upload, the download, and a second for the response between them.
const LIFETIME: Duration = DELAY_MAX.saturating_add(Duration::from_secs(1));

const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);
const SWEEP_RETRY: Duration = Duration::from_secs(15);

const REQUEST_MAX: Duration = Duration::from_secs(10);
const PARALLEL_DELETES: usize = 32;

pub(crate) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    if broker.transit.open.is_some() && broker.node.settings.is_broker() {
        broker.spawn_until("transit cleanup", shutdown, |broker| async move { run(&broker).await });
    }
}

/// Deletes the last objects of a broker that stops, because it may never start again.
pub(crate) async fn finish(broker: &Broker) {
    let keys = take_uploaded(broker, Mono(u64::MAX));
    if !keys.is_empty() {
        let deadline = broker.node.now().plus(TRANSFER_MAX);
        let _ = broker.node.world.deadline(deadline, delete(broker, keys)).await; // the next start sweeps
    }
}

async fn run(broker: &Broker) {
    let mut next_sweep = broker.node.now();

    loop {
        if broker.node.now() >= next_sweep {
            let pause = if sweep(broker).await { SWEEP_INTERVAL } else { SWEEP_RETRY };
            next_sweep = broker.node.now().plus(pause);
        }

        broker.node.world.sleep(CHECK_INTERVAL).await;
        if !delete(broker, take_uploaded(broker, broker.node.now())).await {
            next_sweep = next_sweep.min(broker.node.now().plus(SWEEP_RETRY));
        }
    }
}

/// Returns the keys whose lifetime is over at `now`.
fn take_uploaded(broker: &Broker, now: Mono) -> Vec<String> {
    let mut uploaded = broker.transit.uploaded.lock();
    let over = uploaded.iter().take_while(|(began, _)| now.since(*began) >= LIFETIME).count();

    uploaded.drain(..over).map(|(_, key)| key).collect()
}

/// Deletes what an earlier process, a failed deletion or a late upload has left. Returns false if something failed.
async fn sweep(broker: &Broker) -> bool {
    let folder = own_folder(broker);
    let listed = attempt(broker, TransitMethod::List, REQUEST_MAX, |store| async move {
        broker.node.metrics.transit.count_request(TransitMethod::List);
        Ok(store.list(&folder).await?)
    });
    let Some(listed) = listed.await else { return false };

    // After the listing: a key is noted before its upload, so each listed one that is still needed is here.
    let needed: BTreeSet<String> =
        broker.transit.uploaded.lock().iter().map(|(_, key)| key.clone()).collect();
    let left = listed.into_iter().map(|object| object.key).filter(|key| !needed.contains(key));

    delete(broker, left.collect()).await
}

/// Returns false if a key may remain.
async fn delete(broker: &Broker, keys: Vec<String>) -> bool {
    let delete_one = |key: String| {
        attempt(broker, TransitMethod::Delete, REQUEST_MAX, move |store| async move {
            broker.node.metrics.transit.count_request(TransitMethod::Delete);
            Ok(store.delete(&key).await?)
        })
    };

    let results: Vec<_> = stream::iter(keys).map(delete_one).buffered(PARALLEL_DELETES).collect().await;
    results.iter().all(Option::is_some)
}
