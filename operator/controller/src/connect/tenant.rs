//! Reconciles the pools of tenants. Their objects have no owner, so this also removes those of a deleted Cluster.

use super::{NOT_IN_CHARGE, connectors_of, pool};
use crate::{
    context::Context,
    error::Error,
    observe, reconcile,
    topics::{Brokers, Kafka, Query},
    workers::Worker,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, ClusterSpec, ConnectStatus, Connector, WorkerKind, annotation};
use klamm_plan::{
    Kind,
    cluster::{Names, for_workers},
    connect::{PoolNames, Tenant, unread_status},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tracing::warn;

/// Name of this reconciler in logs and metrics.
const KIND: &str = "TenantPool";

/// Returns the Cluster as the plan of this pool sees it.
pub(super) fn view(context: &Context, names: &PoolNames, cluster: &Cluster) -> (Cluster, Option<Tenant>) {
    let accepted = for_workers(cluster, observe::accepted(context, cluster).as_ref());
    let Some(namespace) = &names.tenant else { return (accepted, None) };

    let offsets = context.caches.topics.get(namespace, &names.offsets());
    let tenant = Tenant::new(&accepted, namespace, offsets.as_deref())
        .with_shared_topics(&observe::tenancy_with_readers(context, cluster));
    let status = context.tenant_pools.lock().get(names).cloned();

    (tenant.view(&accepted, &connectors_of(&context.caches, names), status), Some(tenant))
}

/// Asks Kafka which names the workers have had, unless their Topic says it.
pub(super) async fn find_topics(
    context: &Context,
    names: &Names,
    cluster: &Cluster,
    tenant: &mut Tenant,
) -> Result<(), Error> {
    let Some(topics) = tenant.topics_to_find(cluster) else { return Ok(()) };
    let query: Query = topics.iter().map(|topic| (topic.as_str().into(), vec![])).collect();

    let found = Brokers { context, names }.read(&query).await?.topics;
    tenant.learn(|topic| found.contains_key(topic));
    Ok(())
}

/// Its key has the tenant's namespace, so a worker that hangs delays no other tenant.
#[derive(Default)]
pub(crate) struct TenantPools;

impl Worker for TenantPools {
    async fn reconcile(&mut self, context: &Context, home: &Names) -> Option<Duration> {
        let pools = pools(context, home);
        context.tenant_pools.lock().retain(|names, _| names.home() != *home || pools.contains(names));

        let mut pauses = Vec::new();
        for names in &pools {
            let Names { namespace, cluster } = &names.cluster;
            let key = (KIND, home.namespace.clone(), format!("{namespace}/{cluster}"));

            let started = context.now();
            let outcome = converge(context, names, &key).await;
            context.metrics.reconciled(KIND, outcome.is_ok(), context.now().since(started));

            pauses.push(match outcome {
                Ok(pause) => {
                    context.retries().succeeded(&key);
                    pause
                }
                Err(error) => {
                    warn!(namespace = home.namespace, cluster, %error, "cannot reconcile a tenant's workers");
                    context.retries().failed(key, context.now())
                }
            });
        }
        pauses.into_iter().min()
    }
}

/// Returns the pools that Connectors ask for, and the existing one. Clusters of several namespaces can have one name.
fn pools(context: &Context, home: &Names) -> BTreeSet<PoolNames> {
    let is_near = |one: &Connector| one.metadata.namespace.as_ref() == Some(&home.namespace);
    let connectors = context.caches.connectors.store().state_filter(is_near);
    let requested = connectors.iter().map(|one| PoolNames::of_connector(one));

    let name =
        PoolNames { cluster: home.clone(), tenant: Some(home.namespace.clone()) }.pool(WorkerKind::Native);
    let service = context.caches.objects(Kind::Service).and_then(|cache| cache.get(&home.namespace, &name));
    let existing = service.and_then(|service| PoolNames::of_tenant_object(&service.metadata));

    requested.chain(existing).filter(|names| names.tenant.is_some() && names.home() == *home).collect()
}

/// Returns the time until the next reconciliation.
async fn converge(context: &Context, names: &PoolNames, key: &reconcile::Key) -> Result<Duration, Error> {
    // A Cluster or a Connector that the caches lack may well exist.
    let is_known = context.watches(&names.cluster.namespace) && context.watches(&names.home().namespace);
    if !is_known || !observe::is_in_charge(context, &names.cluster) {
        return Ok(NOT_IN_CHARGE);
    }

    let cluster = observe::cluster_of_topics(context, &names.cluster).unwrap_or_else(|| {
        let mut without_tenants = Cluster::new(&names.cluster.cluster, ClusterSpec::default());
        without_tenants.metadata.namespace = Some(names.cluster.namespace.clone());
        Arc::new(without_tenants)
    });
    if annotation::is_paused(&*cluster) {
        return Ok(NOT_IN_CHARGE);
    }

    let observed = pool::read(context, names, &cluster).await.inspect_err(|error| {
        if let Some(refusal) = pool::failure(context, key, error) {
            record(context, names, Some(unread_status(refusal, Time(Timestamp::now()))));
        }
    })?;
    let (plan, outcome) = pool::converge(context, names, observed, key).await;
    let pause =
        plan.as_ref().and_then(|plan| plan.requeue_millis).map_or(NOT_IN_CHARGE, Duration::from_millis);

    if let Some(plan) = plan {
        record(context, names, plan.status);
    }
    outcome.map(|()| pause)
}

fn record(context: &Context, names: &PoolNames, status: Option<ConnectStatus>) {
    let mut all = context.tenant_pools.lock();
    match status {
        Some(status) => all.insert(names.clone(), status),
        None => all.remove(names),
    };
}
