//! Carries out the plan of a Cluster.

use super::{object, steps};
use crate::{
    context::Context,
    error::{During, Error, rejection},
    managers,
    observe::ClusterView,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, ClusterStatus};
use klamm_plan::{
    Refusal,
    cluster::{Plan, failed_status, names},
};
use kube::api::Patch;

/// Applies the objects, carries out the steps and writes the status. The status is also written after an error, unless Kubernetes has
/// refused a request: then the caller writes a status with this error.
pub(crate) async fn cluster(context: &Context, view: &ClusterView, plan: &Plan) -> Result<(), Error> {
    let cluster = &view.observed.cluster;
    for resource in &plan.apply {
        object::apply(context, &names(cluster), resource).await?;
    }
    let mut outcome = Ok(());
    if let Some(valid) = &view.valid {
        for step in &plan.steps {
            outcome = steps::carry_out(context, view, valid, step).await;
            if outcome.is_err() {
                break;
            }
        }
    }
    if let (Some(status), None) = (&plan.status, outcome.as_ref().err().and_then(Error::refusal)) {
        self::status(context, cluster, status, outcome.is_ok()).await?;
    }
    outcome
}

/// Applies objects as a dry run. Returns the error if Kubernetes refuses one. Only Kubernetes can validate a pod template.
pub(crate) async fn dry_run(
    context: &Context,
    view: &ClusterView,
    plan: &Plan,
) -> Result<Option<String>, Error> {
    let params = managers::applies(managers::CLUSTER).dry_run();
    for resource in &plan.dry_run {
        let names = names(&view.observed.cluster);
        let api = object::api(context, &names, resource.kind);
        // A conflict with the fields of others is no error of the template.
        object::take_back_fields(context, &names, &api, resource).await?;
        let result = api.patch(&resource.name, &params, &Patch::Apply(&resource.manifest)).await;
        if let Some(message) = result.as_ref().err().and_then(rejection) {
            return Ok(Some(message));
        }
        result.during(|| format!("apply {:?} {} as a dry run", resource.kind, resource.name))?;
    }
    Ok(None)
}

/// Writes the status of a plan. `balance` keeps its value unless all steps have succeeded, because it lists the throttles that exist.
pub(crate) async fn status(
    context: &Context,
    cluster: &Cluster,
    status: &ClusterStatus,
    has_succeeded: bool,
) -> Result<(), Error> {
    // Connect and the console have their own field managers.
    let mut status = ClusterStatus { connect: None, console: None, ..status.clone() };
    if !has_succeeded {
        status.balance = cluster.status.as_ref().and_then(|previous| previous.balance.clone());
    }
    super::write_status(context, &context.caches.clusters, cluster, &status).await
}

/// Writes an error into the status of the Cluster. The other fields stay as they are.
pub(crate) async fn failure(context: &Context, cluster: &Cluster, refusal: &Refusal) -> Result<(), Error> {
    let names = names(cluster);
    // The reconciliation may have written a status before the error.
    let Some(current) = context.caches.clusters.get(&names.namespace, &names.cluster) else { return Ok(()) };
    match failed_status(&current, Time(Timestamp::now()), refusal) {
        Some(status) => self::status(context, &current, &status, false).await,
        None => Ok(()),
    }
}
