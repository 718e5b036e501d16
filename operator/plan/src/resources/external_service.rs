//! The Services of an external listener: one for bootstrap.servers, and one for each broker.

use super::{bootstrap_service::has_unready_brokers, broker_service, metadata, service_port};
use crate::{
    Kind, Resource,
    cluster::{LISTENER_LABEL, Observed, ValidatedCluster, ValidatedListener, ValidatedPool},
};
use klamm_operator_api::{InheritedService, ListenerType, Role};
use klamm_types::BrokerId;
use serde_json::json;
use std::collections::BTreeMap;

/// A listener, and the broker to which the Service leads. A bootstrap Service has no broker.
pub(super) type Target<'a> = (&'a ValidatedListener, Option<(&'a ValidatedPool, BrokerId)>);

pub(crate) fn external_services(cluster: &ValidatedCluster) -> impl Iterator<Item = Target<'_>> {
    let external = cluster.listeners.iter().filter(|listener| listener.is_external());
    external.flat_map(|listener| {
        let bootstrap = cluster.has_bootstrap_service(listener).then_some(None);
        cluster.with_role(Role::Broker).map(Some).chain(bootstrap).map(move |broker| (listener, broker))
    })
}

/// Leaves out the Services that a rollback would give back to Strimzi.
pub(super) fn applied(cluster: &ValidatedCluster) -> impl Iterator<Item = Target<'_>> {
    external_services(cluster)
        .filter(|target| !cluster.is_on_trial() || inherited(cluster, *target).is_none())
}

fn inherited<'a>(
    cluster: &'a ValidatedCluster,
    (listener, broker): Target<'_>,
) -> Option<&'a InheritedService> {
    cluster.inherited_service(&listener.name, broker.map(|(_, id)| id))
}

pub(super) fn name(cluster: &ValidatedCluster, (listener, broker): Target<'_>) -> String {
    cluster.external_service(&listener.name, broker.map(|(_, id)| id))
}

pub(super) fn build(cluster: &ValidatedCluster, observed: &Observed, target: Target<'_>) -> Resource {
    let ((listener, broker), name) = (target, name(cluster, target));
    let (all, own) = (&listener.service, listener.own_options(broker.map(|(_, id)| id)));
    let kind = match listener.kind {
        ListenerType::Nodeport => "NodePort",
        ListenerType::Loadbalancer => "LoadBalancer",
        ListenerType::Internal | ListenerType::Sni | ListenerType::ClusterIp => "ClusterIP",
    };
    let mut spec = json!({
        "type": kind,
        "publishNotReadyAddresses": broker.is_some() || has_unready_brokers(cluster, observed),
        "selector": broker.map_or(cluster.names.selector(), |(pool, id)| broker_service::selector(cluster, pool, id)),
        "ports": [service_port((&listener.name, listener.port))],
    });
    let options = [
        ("allocateLoadBalancerNodePorts", json!(all.allocate_load_balancer_node_ports)),
        ("externalIPs", json!(own.external_ips)),
        ("externalTrafficPolicy", json!(all.external_traffic_policy)),
        ("ipFamilyPolicy", json!(all.ip_family_policy)),
        ("loadBalancerClass", json!(all.load_balancer_class)),
        ("loadBalancerIP", json!(own.load_balancer_ip)),
        ("loadBalancerSourceRanges", json!(all.load_balancer_source_ranges)),
    ];
    // A field that the manifest lacks stays with whoever has set it.
    for (field, value) in options.into_iter().filter(|(_, value)| !value.is_null()) {
        spec[field] = value;
    }
    // A Gateway may refuse a backend whose protocol it does not know.
    if let Some(port) = spec["ports"][0].as_object_mut().filter(|_| listener.gateway.is_some()) {
        port.remove("appProtocol");
    }
    // Kubernetes keeps an assigned node port only while the port keeps its name.
    if let Some(inherited) = inherited(cluster, target) {
        let port = listener.port;
        spec["ports"][0] =
            json!({ "name": inherited.port, "port": port, "targetPort": port, "protocol": "TCP" });
    }
    if let Some(port) = own.node_port {
        spec["ports"][0]["nodePort"] = json!(port);
    }
    let labels = all.labels.clone().into_iter().flatten().chain(cluster.names.labels()).collect();
    let annotations = all.annotations.iter().chain(&own.annotations).flatten();
    let mut metadata = metadata(cluster, &name, &labels);
    metadata["labels"][LISTENER_LABEL] = json!(listener.name);
    metadata["annotations"] = json!(annotations.collect::<BTreeMap<_, _>>());
    Resource::new(Kind::Service, name, json!({ "metadata": metadata, "spec": spec }))
}
