//! The pods of the workers.

use crate::{
    context::Context,
    error::{During, Error},
    managers,
    observe::{pods, warnings},
};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use klamm_operator_api::WorkerKind;
use klamm_plan::{
    Kind,
    connect::{PoolNames, REST_PORT, Worker, rest_token},
};
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, Patch},
};
use serde_json::json;
use std::{net::SocketAddr, sync::Arc};

/// Time that a pod needs to start without a warning that matters.
const STARTING_SECONDS: i64 = 10;

/// Returns the workers of both pools.
pub(super) async fn of(context: &Context, names: &PoolNames) -> Result<Vec<Worker>, Error> {
    let mut workers: Vec<_> =
        names.kinds().into_iter().flat_map(|kind| of_pool(context, names, kind)).collect();

    let token = rest_token(&super::read_secrets(context, names, &[]).await?, names);
    for worker in workers.iter_mut().filter(|worker| worker.kind == WorkerKind::Native) {
        worker.token.clone_from(&token);
    }
    Ok(workers)
}

pub(crate) fn of_pool(context: &Context, names: &PoolNames, kind: WorkerKind) -> Vec<Worker> {
    let selector = names.selector(kind);
    let home = names.home();
    let is_worker = |pod: &Pod| {
        pod.metadata.namespace.as_ref() == Some(&home.namespace)
            && selector.iter().all(|(label, value)| pod.labels().get(label) == Some(value))
            && pod.owner_references().iter().any(|owner| owner.name == names.pool(kind))
    };
    let mut workers: Vec<Worker> =
        context.caches.pods.store().state_filter(is_worker).iter().map(|pod| describe(pod, kind)).collect();
    workers.sort_by(|one, other| one.name.cmp(&other.name));
    workers
}

fn describe(pod: &Pod, kind: WorkerKind) -> Worker {
    let status = pod.status.clone().unwrap_or_default();
    let container = status.container_statuses.iter().flatten().find(|container| container.name == "worker");
    let (unready_since, terminating) =
        (pods::unready_since(pod, &status), pod.metadata.deletion_timestamp.is_some());
    let ip = status.pod_ip.as_ref().filter(|_| unready_since.is_none() && !terminating);
    // A worker with a wrong setting runs for some seconds after each restart.
    let last_error =
        container.filter(|container| container.started != Some(true)).and_then(pods::exit_message);
    Worker {
        kind,
        name: pod.name_any(),
        uid: pod.uid().unwrap_or_default(),
        address: ip.and_then(|ip| Some(SocketAddr::new(ip.parse().ok()?, REST_PORT))),
        token: None,
        revision: pod.labels().get("controller-revision-hash").cloned().unwrap_or_default(),
        terminating,
        pending: status.phase.as_deref() == Some("Pending"),
        unready_seconds: unready_since.map_or(0, |since| Timestamp::now().duration_since(since.0).as_secs()),
        trouble: container.and_then(pods::stopped).or(last_error).or_else(|| pods::unschedulable(&status)),
    }
}

/// A pool of brokers can have the same name.
pub(super) fn stateful_set(
    context: &Context,
    names: &PoolNames,
    kind: WorkerKind,
) -> Option<Arc<DynamicObject>> {
    let set = context.caches.objects(Kind::StatefulSet)?.get(&names.home().namespace, &names.pool(kind))?;
    names.selector(kind).iter().all(|(label, value)| set.labels().get(label) == Some(value)).then_some(set)
}

/// Returns the reason why a pod is missing or does not start, if only an Event has it.
pub(super) async fn warning(context: &Context, names: &PoolNames, pool: WorkerKind) -> Option<String> {
    let (set, workers) = (stateful_set(context, names, pool)?, of_pool(context, names, pool));
    let is_stuck =
        |one: &&Worker| one.pending && one.trouble.is_none() && one.unready_seconds >= STARTING_SECONDS;
    let (kind, name) = match workers.iter().find(is_stuck) {
        Some(worker) => ("Pod", worker.name.clone()),
        None if set.data["spec"]["replicas"].as_u64()? > workers.len() as u64 => {
            ("StatefulSet", names.pool(pool))
        }
        None => return None,
    };
    let events = warnings::events(context, &names.home().namespace, kind, &name).await.ok()?;
    Some(warnings::latest(&events, "")?.message)
}

/// The kubelet updates the files of a Secret about once a minute, and at once after a change of the pod.
pub(super) async fn refresh_volumes(
    context: &Context,
    names: &PoolNames,
    workers: &[Worker],
) -> Result<(), Error> {
    let pods: Api<Pod> = Api::namespaced(context.client.clone(), &names.home().namespace);
    let now = Timestamp::now().as_second().to_string();
    let patch =
        Patch::Merge(json!({ "metadata": { "annotations": { "klamm.dev/secrets-requested": now } } }));
    for Worker { name, .. } in workers.iter().filter(|worker| !worker.terminating) {
        pods.patch(name, &managers::patches(managers::CONNECT), &patch)
            .await
            .during(|| format!("annotate pod {name}"))?;
    }
    Ok(())
}
