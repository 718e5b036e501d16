//! The Services of an external listener: one for bootstrap.servers, and one for each broker.

use super::{bootstrap_service::has_unready_brokers, broker_service, metadata, service_port};
use crate::{
    Kind, Resource,
    cluster::{LISTENER_LABEL, Observed, ValidatedCluster, ValidatedListener, ValidatedPool},
};
use klamm_operator_api::ListenerType;
use klamm_types::BrokerId;
use serde_json::json;

/// A listener, and the broker to which the Service leads. A bootstrap Service has no broker.
type Target<'a> = (&'a ValidatedListener, Option<(&'a ValidatedPool, BrokerId)>);

pub(crate) fn external_services(cluster: &ValidatedCluster) -> impl Iterator<Item = Target<'_>> {
    let external = cluster.listeners.iter().filter(|listener| listener.is_external());
    external
        .flat_map(|listener| cluster.brokers().map(Some).chain([None]).map(move |broker| (listener, broker)))
}

pub(super) fn name(cluster: &ValidatedCluster, (listener, broker): Target<'_>) -> String {
    cluster.names.external_service(&listener.name, broker.map(|(_, id)| id))
}

pub(super) fn build(cluster: &ValidatedCluster, observed: &Observed, target: Target<'_>) -> Resource {
    let ((listener, broker), name) = (target, name(cluster, target));
    let spec = json!({
        "type": if listener.kind == ListenerType::Nodeport { "NodePort" } else { "LoadBalancer" },
        "publishNotReadyAddresses": broker.is_some() || has_unready_brokers(cluster, observed),
        "selector": broker.map_or(cluster.names.selector(), |(pool, id)| broker_service::selector(cluster, pool, id)),
        "ports": [service_port((&listener.name, listener.port))],
    });
    let mut metadata = metadata(cluster, &name, &cluster.names.labels());
    metadata["labels"][LISTENER_LABEL] = json!(listener.name);
    metadata["annotations"] = json!(listener.service_annotations);
    Resource::new(Kind::Service, name, json!({ "metadata": metadata, "spec": spec }))
}
