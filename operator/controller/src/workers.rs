//! Runs one worker per Cluster. kube's scheduler does not fit, because it skips a Cluster that does not exist.

use crate::context::Context;
use futures::{StreamExt, channel::mpsc::UnboundedReceiver};
use klamm_plan::cluster::Names;
use std::{any::type_name, collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

/// Changes are collected for a multiple of the last reconciliation's duration. A long `kubectl apply` so causes few, large batches.
const DEBOUNCE_FACTOR: u32 = 5;
const DEBOUNCE_MIN: Duration = Duration::from_millis(50);
const DEBOUNCE_MAX: Duration = Duration::from_secs(1);

pub(crate) trait Worker: Default + Send + 'static {
    /// Returns the longest time until the next call, or `None` if the Cluster needs no worker.
    fn reconcile(
        &mut self,
        context: &Context,
        names: &Names,
    ) -> impl Future<Output = Option<Duration>> + Send;
}

/// Starts or wakes the workers of the Clusters in `changed` until the shutdown.
pub(crate) async fn run<W: Worker>(
    context: &Arc<Context>,
    mut changed: UnboundedReceiver<Names>,
    mut stopping: watch::Receiver<bool>,
) {
    let (mut running, mut tasks) = (BTreeMap::<Names, Arc<Notify>>::new(), JoinSet::new());
    loop {
        let names = tokio::select! {
            _ = stopping.wait_for(|stop| *stop) => return,
            Some(names) = changed.next() => names,
            Some(done) = tasks.join_next() => {
                let names = done.expect("a worker neither panics nor is aborted");
                // A change may have arrived during the worker's last reconciliation.
                if !running.remove(&names).is_some_and(|wake| take_notification(&wake)) {
                    continue;
                }
                names
            }
        };
        let wake = running.entry(names).or_insert_with_key(|names| {
            let wake = Arc::default();
            tasks.spawn(work::<W>(Arc::clone(context), names.clone(), Arc::clone(&wake)));
            wake
        });
        wake.notify_one();
    }
}

async fn work<W: Worker>(context: Arc<Context>, names: Names, wake: Arc<Notify>) -> Names {
    let mut worker = W::default();
    sleep(DEBOUNCE_MIN).await;
    loop {
        take_notification(&wake);
        let started = Instant::now();
        let Some(pause) = reconcile(&mut worker, &context, &names).await else { return names };
        let debounce = (started.elapsed() * DEBOUNCE_FACTOR).clamp(DEBOUNCE_MIN, DEBOUNCE_MAX);
        let _ = timeout(pause, futures::future::join(wake.notified(), sleep(debounce))).await;
    }
}

/// Replaces a worker that hangs. A new one reads everything again, as after a restart of the operator.
pub(crate) async fn reconcile<W: Worker>(
    worker: &mut W,
    context: &Context,
    names: &Names,
) -> Option<Duration> {
    let outcome = context.in_time(worker.reconcile(context, names)).await;
    outcome.unwrap_or_else(|error| {
        let kind = type_name::<W>();
        warn!(namespace = names.namespace, cluster = names.cluster, kind, %error, "starting the worker again");
        *worker = W::default();
        Some(DEBOUNCE_MAX)
    })
}

fn take_notification(wake: &Notify) -> bool {
    std::pin::pin!(wake.notified()).enable()
}
