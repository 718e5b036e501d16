//! Reconciles Users. All Users of a Cluster are reconciled together, so three requests read their state from Kafka.

mod batch;
mod kafka;
mod owners;
mod user;

use crate::context::Context;
use futures::{StreamExt, channel::mpsc::UnboundedReceiver};
use klamm_operator_api::User;
use klamm_plan::cluster::Names;
use kube::ResourceExt;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep_until},
};

/// Time for which changes are collected into one reconciliation.
const DEBOUNCE: Duration = Duration::from_millis(100);

pub(crate) fn cluster_of(user: &User) -> Names {
    Names { namespace: user.namespace().unwrap_or_default(), cluster: user.spec.cluster_ref.name.clone() }
}

/// Returns true if this is the User's own Secret or the one with its password.
pub(crate) fn uses_secret(user: &User, name: &str) -> bool {
    user.metadata.name.as_deref() == Some(name)
        || user::password_reference(user).is_some_and(|one| one.name == name)
}

/// Reconciles the Users of the Clusters in `changed` until the shutdown. kube's scheduler does not fit, because it skips a Cluster that does
/// not exist.
pub(crate) async fn run(
    context: &Arc<Context>,
    mut changed: UnboundedReceiver<Names>,
    mut stopping: watch::Receiver<bool>,
) {
    let (mut scheduled, mut running) = (BTreeMap::<Names, Instant>::new(), BTreeSet::new());
    let mut tasks = JoinSet::new();
    loop {
        let waiting = scheduled.iter().filter(|(names, _)| !running.contains(*names));
        let next = waiting.map(|(names, time)| (*time, names.clone())).min();
        let next = async {
            let (time, names) = next?;
            sleep_until(time).await;
            Some(names)
        };
        let (names, pause) = tokio::select! {
            _ = stopping.wait_for(|stop| *stop) => return,
            Some(names) = changed.next() => (names, Some(DEBOUNCE)),
            Some(names) = next => {
                scheduled.remove(&names);
                running.insert(names.clone());
                let context = Arc::clone(context);
                tasks.spawn(async move { (batch::reconcile(&context, &names).await, names) });
                continue;
            }
            Some(done) = tasks.join_next() => {
                let (pause, names) = done.expect("a reconciliation neither panics nor is aborted");
                running.remove(&names);
                (names, pause)
            }
        };
        if let Some(time) = pause.map(|pause| Instant::now() + pause) {
            scheduled.entry(names).and_modify(|other| *other = time.min(*other)).or_insert(time);
        }
    }
}
