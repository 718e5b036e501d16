//! Reads the brokers' volume claims.

use crate::{
    context::Context,
    error::{During, Error},
};
use k8s_openapi::{
    api::core::v1::{PersistentVolumeClaim, PersistentVolumeClaimStatus},
    apimachinery::pkg::api::resource::Quantity,
};
use klamm_plan::cluster::{
    BrokerClaim, CLUSTER_ID_ANNOTATION, Names, Observed, ObservedClaim, RETIRED_ANNOTATION,
    VOTERS_ANNOTATION, ValidatedCluster, ValidatedPool,
};
use klamm_types::BrokerId;
use kube::{Api, ResourceExt};
use std::{collections::BTreeMap, sync::Arc};

/// Reads the claims of the Cluster's nodes, and those of removed ones. It needs [`Observed::external_services`].
pub(super) async fn read(
    context: &Context,
    valid: &ValidatedCluster,
    observed: &mut Observed,
) -> Result<(), Error> {
    for (pool, id) in valid.brokers().filter(|(pool, _)| !pool.storage.is_ephemeral) {
        for volume in &pool.storage.volumes {
            let name = valid.names.claim(&volume.name, &pool.name, id);
            let Some(claim) = find(context, &valid.names.namespace, &name).await? else { continue };

            if volume.is_metadata {
                observed.claims.insert(id, view(&claim));
            } else {
                observed.further_claims.insert((id, volume.name.clone()), view(&claim));
            }
        }
    }

    observed.former_claims = former(context, valid);
    for pool in valid.pools.iter().filter(|pool| pool.storage.is_ephemeral) {
        take_services(context, valid, pool, observed);
    }
    Ok(())
}

/// Returns the claims of the brokers that their pools do not have any more.
fn former(context: &Context, valid: &ValidatedCluster) -> Vec<BrokerClaim> {
    let mut claims = in_service(context, &valid.names);
    claims.retain(|one| {
        !one.claim.terminating
            && valid.pools.iter().any(|pool| pool.name == one.pool && !pool.brokers.contains(&one.broker))
    });
    claims
}

/// Lets the Services of an ephemeral pool's removed brokers stand for claims. See [`BrokerClaim::volume`].
fn take_services(context: &Context, valid: &ValidatedCluster, pool: &ValidatedPool, observed: &mut Observed) {
    let names = &valid.names;

    observed.external_services.retain(|name, service| {
        let id = name.rsplit('-').next().and_then(|id| id.parse().ok()).map(BrokerId);
        let id = id.filter(|id| valid.node_service(&pool.name, *id) == *name);
        let Some(broker) = id.filter(|_| !service.terminating) else { return true };

        observed.former_claims.push(BrokerClaim {
            pool: pool.name.clone(),
            broker,
            volume: None,
            claim: ObservedClaim { uid: service.uid.clone(), ..ObservedClaim::default() },
            has_pod: context.caches.pods.get(&names.namespace, &names.broker(&pool.name, broker)).is_some(),
        });
        false
    });
}

/// Returns the formatted claims that an earlier Cluster of the same name has left.
pub(super) fn kept(context: &Context, names: &Names) -> Vec<BrokerClaim> {
    in_service(context, names).into_iter().filter(|one| one.claim.cluster_id.is_some()).collect()
}

/// Returns the claims of the Cluster's StatefulSets that are not retired, ordered by broker id.
fn in_service(context: &Context, names: &Names) -> Vec<BrokerClaim> {
    let is_mine = |claim: &PersistentVolumeClaim| {
        claim.namespace().as_ref() == Some(&names.namespace)
            && claim.labels().get("klamm.dev/cluster") == Some(&names.cluster)
            && !claim.annotations().contains_key(RETIRED_ANNOTATION)
    };
    let describe = |claim: &Arc<PersistentVolumeClaim>| {
        let (name, pool) = (claim.name_any(), claim.labels().get("klamm.dev/pool")?.clone());
        let broker = BrokerId(name.rsplit('-').next()?.parse().ok()?);
        let has_pod = context.caches.pods.get(&names.namespace, &names.broker(&pool, broker)).is_some();
        let volume = name.strip_suffix(&names.claim("", &pool, broker))?;
        let is_data =
            volume == "data" || volume.strip_prefix("data-").is_some_and(|id| id.parse::<u32>().is_ok());
        is_data.then(|| BrokerClaim {
            pool,
            broker,
            volume: Some(volume.to_owned()),
            claim: view(claim),
            has_pod,
        })
    };
    let mut claims: Vec<_> =
        context.caches.claims.store().state_filter(is_mine).iter().filter_map(describe).collect();
    claims.sort_by_key(|one| one.broker);
    claims
}

/// Returns a claim. A claim that a user has created may not have the labels with which it would be in the cache.
async fn find(
    context: &Context,
    namespace: &str,
    name: &str,
) -> Result<Option<Arc<PersistentVolumeClaim>>, Error> {
    if let Some(claim) = context.caches.claims.get(namespace, name) {
        return Ok(Some(claim));
    }
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(context.client.clone(), namespace);
    let found = claims.get_opt(name).await.during(|| format!("read the volume claim {name}"))?;
    Ok(found.map(Arc::new))
}

fn view(claim: &PersistentVolumeClaim) -> ObservedClaim {
    let annotation = |name: &str| claim.annotations().get(name).cloned();
    let phase = claim.status.as_ref().and_then(|status| status.phase.as_deref());
    let size = |sizes: Option<&BTreeMap<String, Quantity>>| {
        sizes.and_then(|all| all.get("storage").cloned()).unwrap_or_default().0
    };
    ObservedClaim {
        retired: annotation(RETIRED_ANNOTATION).is_some(),
        owned: claim.owner_references().iter().any(|owner| owner.kind == "StatefulSet"),
        requested_size: size(claim.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref())),
        capacity: size(claim.status.as_ref().and_then(|status| status.capacity.as_ref())),
        resize_error: claim.status.as_ref().and_then(resize_error),
        uid: claim.uid().unwrap_or_default(),
        resource_version: claim.resource_version().unwrap_or_default(),
        pending: phase == Some("Pending"),
        has_source: claim.spec.as_ref().is_some_and(|spec| {
            spec.data_source.is_some()
                || spec.data_source_ref.is_some()
                || spec.volume_name.is_some()
                || spec.selector.is_some()
        }),
        node: annotation("volume.kubernetes.io/selected-node"),
        cluster_id: annotation(CLUSTER_ID_ANNOTATION),
        voters: annotation(VOTERS_ANNOTATION),
        annotations: claim.annotations().clone(),
        terminating: claim.metadata.deletion_timestamp.is_some(),
    }
}

fn resize_error(status: &PersistentVolumeClaimStatus) -> Option<String> {
    let mut conditions = status.conditions.iter().flatten();
    let condition = conditions.find(|one| one.type_.ends_with("ResizeError") && one.status == "True");
    let state = status.allocated_resource_statuses.as_ref().and_then(|all| all.get("storage"));
    condition
        .map(|one| one.message.clone().unwrap_or_else(|| one.type_.clone()))
        .or_else(|| state.filter(|state| state.ends_with("Infeasible")).cloned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn errors_of_a_growth_are_read() {
        let check = |status: Value, expected: Option<&str>| {
            assert_eq!(resize_error(&serde_json::from_value(status).unwrap()).as_deref(), expected);
        };
        let condition =
            |kind: &str| json!({"conditions": [{"type": kind, "status": "True", "message": "at most 16Ti"}]});
        check(condition("ControllerResizeError"), Some("at most 16Ti"));
        check(condition("NodeResizeError"), Some("at most 16Ti"));
        check(condition("Resizing"), None);
        check(
            json!({"allocatedResourceStatuses": {"storage": "NodeResizeInfeasible"}}),
            Some("NodeResizeInfeasible"),
        );
        check(json!({"allocatedResourceStatuses": {"storage": "NodeResizePending"}}), None);
    }
}
