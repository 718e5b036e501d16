//! Carries out the plan of a Topic.

use crate::{
    context::Context,
    error::{During, Error},
    managers,
    observe::TopicView,
    topic_owners,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Topic, TopicStatus};
use klamm_plan::{
    Refusal,
    topic::{FINALIZER, Owner, Plan, Step, failed_status, kafka_name},
};
use kube::{Api, ResourceExt, api::Patch};
use serde_json::json;
use tracing::info;

pub(crate) async fn topic(context: &Context, view: &TopicView, plan: &Plan) -> Result<(), Error> {
    let topic = &view.observed.topic;
    if let Some(step) = &plan.step {
        match (step, &view.admin) {
            (Step::Own | Step::Disown, _) => {
                let owner = (*step == Step::Own).then(|| Owner::new(topic));
                if let Some(cluster) = &view.cluster {
                    topic_owners::write(context, cluster, &kafka_name(topic), owner.as_ref()).await?;
                }
            }
            (Step::RemoveFinalizer, _) => remove_finalizer(context, topic).await?,
            (Step::RecordSettings, _) => {}
            (step, Some(admin)) => admin.carry_out(&kafka_name(topic), step).await?,
            (_, None) => {} // the plan has no such step if the Cluster is not available
        }
        info!(namespace = topic.namespace(), topic = topic.name_any(), ?step, "carried out a step");
    }
    match &plan.status {
        Some(status) => write_status(context, topic, status).await,
        None => Ok(()),
    }
}

/// Writes the error of a reconciliation into the status.
pub(crate) async fn topic_failure(context: &Context, topic: &Topic, error: &Refusal) -> Result<(), Error> {
    // The reconciliation may have written a newer status.
    let current = context.caches.topics.get(&topic.namespace().unwrap_or_default(), &topic.name_any());
    match current.and_then(|current| failed_status(&current, Time(Timestamp::now()), error)) {
        Some(status) => write_status(context, topic, &status).await,
        None => Ok(()),
    }
}

/// Removes the operator's finalizer. The patch contains the object's version, so that it does not overwrite other finalizers.
async fn remove_finalizer(context: &Context, topic: &Topic) -> Result<(), Error> {
    let finalizers: Vec<&String> = topic.finalizers().iter().filter(|name| *name != FINALIZER).collect();
    let patch =
        json!({ "metadata": { "resourceVersion": topic.resource_version(), "finalizers": finalizers } });
    let name = topic.name_any();
    let result =
        api(context, topic).patch(&name, &managers::patches(managers::TOPIC), &Patch::Merge(&patch)).await;
    context.caches.topics.add(result.during(|| format!("remove the finalizer of Topic {name}"))?);
    Ok(())
}

async fn write_status(context: &Context, topic: &Topic, status: &TopicStatus) -> Result<(), Error> {
    super::write_status(context, &context.caches.topics, topic, status).await
}

fn api(context: &Context, topic: &Topic) -> Api<Topic> {
    Api::namespaced(context.client.clone(), &topic.namespace().unwrap_or_default())
}
