//! The tasks of the fetchers.

use super::{assignment::NewFetchers, fetcher::Fetcher};
use crate::state::Broker;
use klamm_net::ShutdownSignal;
use std::sync::Arc;

/// Starts a task for each fetcher that the assignment needs, until the shutdown.
pub fn start(broker: &Arc<Broker>, mut new_fetchers: NewFetchers, shutdown: &ShutdownSignal) {
    let (owner, shutdown) = (Arc::clone(broker), shutdown.clone());
    let task = async move {
        loop {
            let partitions = tokio::select! {
                biased;
                () = shutdown.wait() => return,
                partitions = new_fetchers.recv() => partitions,
            };
            let Some(partitions) = partitions else { return };
            let (fetcher, shutdown) = (Fetcher::new(Arc::clone(&owner), partitions), shutdown.clone());
            let task = async move {
                tokio::select! {
                    biased;
                    () = shutdown.wait() => {}
                    () = fetcher.run() => {}
                }
            };
            owner.node.world.spawn.spawn("fetcher", Box::pin(task));
        }
    };
    broker.node.world.spawn.spawn("fetchers", Box::pin(task));
}
