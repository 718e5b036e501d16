//! Reconciles a Connector.

use super::{NOT_IN_CHARGE, read_secrets, rest, steps, tenant, workers};
use crate::{apply, context::Context, error::Error, observe};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_connect_client::{Client, Error as RestError, optional};
use klamm_operator_api::{Connector, WorkerKind};
use klamm_operator_connectors::responses;
use klamm_plan::{
    cluster::is_labelled,
    connect::{PoolNames, recorded_pool},
    connector::{Instance, Observed, Outcome, next_step, report},
};
use kube::{ResourceExt, runtime::controller::Action};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tracing::info;

pub(crate) async fn reconcile(connector: Arc<Connector>, context: Arc<Context>) -> Result<Action, Error> {
    let names = PoolNames::of_connector(&connector);
    // A Connector that has run may belong to an operator for more namespaces.
    let is_foreign = !context.watches(&names.cluster.namespace) && recorded_pool(&connector).is_some();
    if is_foreign || !observe::is_in_charge(&context, &names.cluster) {
        return Ok(Action::requeue(NOT_IN_CHARGE));
    }
    let observed = read(&context, &names, &connector).await?;
    let mut outcome = None;
    if let Some(step) = next_step(&observed) {
        outcome = Some(steps::carry_out(&observed, &step).await);
    }
    let report = report(&observed, outcome.as_ref());
    if let Some(repetition) = report.repetition {
        let mut all = context.repetitions.lock();
        all.retain(|(namespace, name), _| context.caches.connectors.get(namespace, name).is_some());
        all.insert(key(&connector), repetition);
    }
    if connector.status.as_ref() != Some(&report.status) {
        apply::write_status(&context, &context.caches.connectors, &connector, &report.status).await?;
        let state = report.status.conditions.iter().flatten().next().map(|ready| &ready.message);
        info!(namespace = connector.namespace(), connector = connector.name_any(), state, "wrote the status");
    }
    if matches!(outcome, Some(Outcome::SecretsPending)) {
        workers::refresh_volumes(&context, &names, &observed.workers).await?;
    }
    Ok(Action::requeue(Duration::from_millis(report.requeue_millis)))
}

fn key(connector: &Connector) -> (String, String) {
    (connector.namespace().unwrap_or_default(), connector.name_any())
}

async fn read(context: &Context, names: &PoolNames, connector: &Connector) -> Result<Observed, Error> {
    let caches = &context.caches;
    let home = names.home();
    let workers = workers::of(context, names).await?;
    let exists = |kind: WorkerKind| {
        workers.iter().any(|worker| worker.kind == kind)
            || workers::stateful_set(context, names, kind).is_some()
    };
    let mut instances = BTreeMap::new();
    for kind in names.kinds() {
        if recorded_pool(connector).map_or_else(|| exists(kind), |recorded| recorded == kind) {
            let answer = instance(&rest::client(&workers, kind), &connector.name_any()).await;
            instances.insert(kind, answer.map_err(|error| error.to_string()));
        }
    }

    let (cluster, tenant) = match caches.clusters.get(&names.cluster.namespace, &names.cluster.cluster) {
        Some(cluster) if names.tenant.is_some() => {
            let (view, tenant) = tenant::view(context, names, &cluster);
            (Some(Arc::new(view)), tenant)
        }
        cluster => (cluster, None),
    };
    Ok(Observed {
        instances,
        secrets: read_secrets(context, names, std::slice::from_ref(connector)).await?,
        cluster,
        tenant,
        is_watched: context.watches(&names.cluster.namespace),
        user: caches
            .users
            .get(&home.namespace, &names.user())
            .filter(|user| is_labelled(&user.metadata, &home)),
        connector: connector.clone(),
        now: Time(Timestamp::now()),
        workers,
        // A Connector without a status may be the successor of a deleted one.
        repetition: context.repetitions.lock().remove(&key(connector)).filter(|_| connector.status.is_some()),
    })
}

async fn instance(rest: &Client, name: &str) -> Result<Option<Instance>, RestError> {
    let Some(info) = optional(rest.info(name).await)? else { return Ok(None) };
    let status = optional(rest.status(name).await)?;
    Ok(Some(responses::instance(&info, &status.unwrap_or_default())))
}
