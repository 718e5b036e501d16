//! Reconciles a Topic. Several steps can follow each other in one reconciliation.

use crate::{apply, context::Context, error::Error, observe};
use klamm_operator_api::Topic;
use klamm_plan::{
    cluster::Names,
    topic::{ClusterState, plan},
};
use kube::{ResourceExt, runtime::controller::Action};
use std::{sync::Arc, time::Duration};
use tracing::debug;

/// Interval of the checks for topics that were changed directly in Kafka.
const CHECK_EVERY: Duration = Duration::from_secs(60);
/// Requeue time while the Cluster is not available. Changes of the Cluster also trigger a reconciliation.
const CLUSTER_AWAY: Duration = Duration::from_secs(5);
/// Requeue time while partitions are being reassigned or the topic of a deleted Topic is being deleted.
const IN_PROGRESS: Duration = Duration::from_secs(1);
/// Requeue time after too many steps, and for a deletion that the watch has not reported yet.
const AGAIN: Duration = Duration::from_secs(2);
/// Maximum number of steps of a reconciliation. It is never reached unless a plan does not converge.
const STEPS_MAX: usize = 8;

pub(crate) async fn topic(topic: Arc<Topic>, context: Arc<Context>) -> Result<Action, Error> {
    let started = context.now();
    let outcome = reconcile(&topic, &context).await;
    if let Err(error) = &outcome {
        report(&topic, &context, error).await;
    }
    super::record(&context, &super::key("Topic", &*topic), started, &outcome);
    outcome
}

async fn reconcile(topic: &Topic, context: &Context) -> Result<Action, Error> {
    let namespace = topic.namespace().unwrap_or_default();
    let names = Names { namespace, cluster: topic.spec.cluster_ref.name.clone() };
    if !observe::is_in_charge(context, &names) {
        return Ok(Action::requeue(CHECK_EVERY)); // another operator reconciles the Cluster and its Topics
    }
    let mut failed = None;
    for _ in 0..STEPS_MAX {
        // After a step the cache has the changed object.
        let Some(current) = context.caches.topics.get(&names.namespace, &topic.name_any()) else {
            return Ok(Action::await_change());
        };
        // The watch reports changes in order. When it has reported this deletion, the cache has all Topics that were created before.
        if observe::is_deleted(&current) && !observe::is_deleted(topic) {
            return Ok(Action::requeue(AGAIN));
        }
        let mut view = observe::topic(context, current).await?;
        view.observed.failed = failed.take();
        let plan = plan(&view.observed);
        match apply::topic(context, &view, &plan).await {
            Ok(()) if plan.step.is_some() => {}
            Ok(()) if matches!(view.observed.cluster, ClusterState::Unavailable(_)) => {
                return Ok(Action::requeue(CLUSTER_AWAY));
            }
            Ok(()) if plan.in_progress => return Ok(Action::requeue(IN_PROGRESS)),
            Ok(()) => return Ok(Action::requeue(CHECK_EVERY)),
            // An error that a retry cannot resolve goes into the status.
            Err(Error::Kafka(error)) if !error.is_retriable() && error.code().is_some() => {
                failed = Some(error.to_string());
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Action::requeue(AGAIN))
}

/// Writes the error into the status if a person has to resolve it or if it lasts.
async fn report(topic: &Topic, context: &Context, error: &Error) {
    let is_lasting = context.retries().is_lasting(&super::key("Topic", topic));
    let Some(refusal) = error.refusal().or_else(|| error.lasting().filter(|_| is_lasting)) else { return };
    if let Err(error) = apply::topic_failure(context, topic, &refusal).await {
        debug!(%error, "cannot write the error into the status");
    }
}

pub(crate) fn topic_failed(topic: Arc<Topic>, error: &Error, context: Arc<Context>) -> Action {
    super::schedule_retry(&context, super::key("Topic", &*topic), error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        error::During,
        reconcile::tests::{TOPICS, created},
    };
    use kube::core::Status;

    #[tokio::test]
    async fn errors_of_kubernetes_are_in_the_status_until_they_end() {
        for (code, message, attempts, reason) in
            [(403, "exceeded quota", 1, "Refused"), (500, "etcd is full", 4, "RequestFailed")]
        {
            let (api, operator) = created().await;
            let stalled = || {
                let topic = api.get(&format!("{TOPICS}/events")).unwrap();
                let mut conditions = topic["status"]["conditions"].as_array().unwrap().iter();
                conditions.find(|one| one["type"] == "Stalled" && one["status"] == "True").cloned()
            };
            let error = kube::Error::Api(Box::new(Status::failure(message, "").with_code(code)));
            let error = Err::<(), _>(error).during(|| "write a ConfigMap".to_owned()).unwrap_err();
            let topic = operator.context.caches.topics.get("shop", "events").unwrap();
            for _ in 0..attempts {
                assert_eq!(stalled(), None);
                report(&topic, &operator.context, &error).await;
                let _ = topic_failed(Arc::clone(&topic), &error, Arc::clone(&operator.context));
            }
            assert_eq!(stalled().unwrap()["reason"], reason);
            assert!(stalled().unwrap()["message"].as_str().unwrap().contains(message));
            api.take_requests();
            report(&topic, &operator.context, &error).await;
            assert_eq!(api.take_requests(), [""; 0], "the status has the error already");
            operator.settle().await;
            assert_eq!(stalled(), None);
        }
    }
}
