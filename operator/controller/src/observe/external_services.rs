//! Reads the addresses that Kubernetes has given to the Services of external listeners, and finds the Services of removed brokers.

use crate::context::Context;
use klamm_plan::{
    Kind,
    cluster::{LISTENER_LABEL, ObservedService, Ownership, ValidatedCluster, ownership},
};
use klamm_types::BrokerId;
use kube::{ResourceExt, api::DynamicObject};
use std::collections::BTreeMap;

pub(super) fn of(context: &Context, valid: &ValidatedCluster) -> BTreeMap<String, ObservedService> {
    let is_ours = |service: &DynamicObject| {
        service.metadata.namespace.as_ref() == Some(&valid.names.namespace)
            && (service.labels().contains_key(LISTENER_LABEL) || is_of_removed_broker(service, valid))
            && ownership(&service.metadata, &valid.names, &valid.uid) != Ownership::Foreign
    };
    let services = context.caches.objects(Kind::Service).map(|cache| cache.store().state_filter(is_ours));
    services.iter().flatten().filter_map(|service| Some((service.name_any(), describe(service)?))).collect()
}

fn is_of_removed_broker(service: &DynamicObject, valid: &ValidatedCluster) -> bool {
    let name = service.name_any();
    let Some(id) = name.rsplit('-').next().and_then(|id| id.parse().ok()).map(BrokerId) else { return false };
    valid.pools.iter().any(|pool| valid.node_service(&pool.name, id) == name && !pool.brokers.contains(&id))
}

fn describe(service: &DynamicObject) -> Option<ObservedService> {
    let ingress = &service.data["status"]["loadBalancer"]["ingress"][0];
    Some(ObservedService {
        uid: service.uid()?,
        created: service.creation_timestamp()?,
        terminating: service.metadata.deletion_timestamp.is_some(),
        node_port: service.data["spec"]["ports"][0]["nodePort"]
            .as_i64()
            .and_then(|port| port.try_into().ok()),
        ingress: ingress["hostname"].as_str().or(ingress["ip"].as_str()).map(str::to_owned),
    })
}

#[cfg(test)]
mod tests {
    use crate::reconcile::tests::{CLUSTER, created, parse};
    use klamm_plan::cluster::effective_spec;
    use serde_json::json;

    #[tokio::test]
    async fn only_services_of_removed_brokers_are_unused() {
        let (api, operator) = created().await;
        let path = |name: &str| format!("/api/v1/namespaces/shop/services/{name}");
        let service = api.get(&path("orders-brokers-0")).unwrap();
        for name in ["orders-brokers-0", "orders-brokers-1", "orders-copy-1"] {
            api.merge(&path(name), &service);
            api.merge(
                &path(name),
                &json!({"metadata": {"name": name, "creationTimestamp": "2026-11-23T00:00:00Z"}}),
            );
            operator.report(&path(name));
        }
        let valid =
            effective_spec(&parse(&api.get(CLUSTER).unwrap()), None, &operator.context.defaults).unwrap();
        assert_eq!(Vec::from_iter(super::of(&operator.context, &valid).keys()), ["orders-brokers-1"]);
    }
}
