//! Strimzi's Services of external listeners become those of the Cluster, with their load balancers and node ports.
//!
//! 1. A listener inherits the Services with its port and type. The accepted spec records their names, and so does
//!    Strimzi's headless Service, for a Cluster that is deleted and applied again.
//! 2. During the rollback window the plan only reads their addresses.
//! 3. The finalization gives them the Cluster's labels. The ordinary plan then applies and deletes them as its own.

use super::{
    Mark,
    strimzi::{Object, Strimzi, StrimziKind, items},
};
use crate::{
    Reason, Refusal,
    cluster::{
        Accepted, Names, Observed, ObservedService, ValidatedCluster, ValidatedListener, broker_ids,
        pools_or_default,
    },
    resources::external_services,
};
use klamm_operator_api::{ClusterSpec, InheritedService, InheritedServices, Listener, ListenerType, Role};
use klamm_types::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const RECORD_ANNOTATION: &str = "klamm.dev/inherited-services";

pub(super) fn record(spec: &ClusterSpec) -> Option<&InheritedServices> {
    spec.adopt.as_ref()?.services.as_ref()
}

fn inherited(spec: &ClusterSpec) -> impl Iterator<Item = &InheritedService> {
    record(spec).into_iter().flat_map(|record| &record.of_listeners)
}

/// Returns the record for a new Cluster. An adoption that has begun without one inherits nothing.
pub(super) fn discover(names: &Names, spec: &ClusterSpec, strimzi: &Strimzi) -> Option<InheritedServices> {
    if Mark::of(strimzi, names).is_some() {
        let headless = strimzi.find(StrimziKind::SERVICE, &names.strimzi_brokers())?;
        return serde_json::from_str(headless.annotation(RECORD_ANNOTATION)?).ok();
    }

    let internal = [names.strimzi_bootstrap(), names.strimzi_brokers()];
    let services = strimzi.of_nodes(StrimziKind::SERVICE, names);

    let mut record = InheritedServices::default();
    for service in services.filter(|service| internal.iter().all(|name| name != service.name())) {
        let pod = service.selected_pod();
        record.have_pod_names |= pod == Some(service.name());

        let listener = spec.listeners.iter().flatten().find(|listener| serves(service, listener));
        record.of_listeners.extend(listener.map(|listener| InheritedService {
            listener: listener.name.clone(),
            broker: pod.and_then(|pod| pod.rsplit('-').next()?.parse().ok()),
            name: service.name().to_owned(),
            port: service.json["spec"]["ports"][0]["name"].as_str().unwrap_or_default().to_owned(),
        }));
    }
    Some(record)
}

fn serves(service: &Object, listener: &Listener) -> bool {
    let spec = &service.json["spec"];
    let kind = match spec["type"].as_str() {
        Some("LoadBalancer") => ListenerType::Loadbalancer,
        Some("NodePort") => ListenerType::Nodeport,
        _ => ListenerType::ClusterIp,
    };
    listener.kind == Some(kind) && items(&spec["ports"]).any(|port| port["port"] == listener.port)
}

/// Returns what precedes the node id in the names of a pool's internal Services.
pub(crate) fn node_service_prefix(names: &Names, spec: &ClusterSpec, pool: &str) -> String {
    let infix = if record(spec).is_some_and(|record| record.have_pod_names) { "klamm-" } else { "" };
    format!("{}-{infix}", names.stateful_set(pool))
}

/// Returns the host at which the other nodes reach a node. It is a Service, whose address stays the same when the pod
/// is replaced: they would otherwise use an old address until their DNS caches expire. `spec` is the accepted one.
#[must_use]
pub fn node_host(names: &Names, spec: &ClusterSpec, pool: &str, id: BrokerId) -> String {
    names.host(&format!("{}{id}", node_service_prefix(names, spec, pool)))
}

impl ValidatedCluster {
    /// Name of the internal Service that leads to one node. It is that of the pod, unless Strimzi has taken it.
    #[must_use]
    pub fn node_service(&self, pool: &str, id: BrokerId) -> String {
        format!("{}{id}", node_service_prefix(&self.names, &self.accepted.spec, pool))
    }

    /// DNS name of [`Self::node_service`].
    #[must_use]
    pub fn node_host(&self, pool: &str, id: BrokerId) -> String {
        node_host(&self.names, &self.accepted.spec, pool, id)
    }

    /// Name of an external listener's Service for one broker, or of its bootstrap Service.
    pub(crate) fn external_service(&self, listener: &str, broker: Option<BrokerId>) -> String {
        let own = || self.names.external_service(listener, broker);
        self.inherited_service(listener, broker).map_or_else(own, |service| service.name.clone())
    }

    pub(crate) fn inherited_service(
        &self,
        listener: &str,
        broker: Option<BrokerId>,
    ) -> Option<&InheritedService> {
        let mut all = inherited(&self.accepted.spec);
        all.find(|one| one.listener == listener && one.broker.map(BrokerId) == broker)
    }

    /// Returns false after Strimzi's `createBootstrapService: false`. An adoption must not open a new load balancer.
    pub(crate) fn has_bootstrap_service(&self, listener: &ValidatedListener) -> bool {
        listener.kind != ListenerType::Loadbalancer
            || self.inherited_service(&listener.name, None).is_some()
            || inherited(&self.accepted.spec).all(|one| one.listener != listener.name)
    }
}

/// Returns the inherited Service of a broker, or the bootstrap Service.
pub(super) fn find<'a>(
    cluster: &ValidatedCluster,
    strimzi: &'a Strimzi,
    listener: &ValidatedListener,
    broker: Option<BrokerId>,
) -> Option<&'a Object> {
    strimzi.find(StrimziKind::SERVICE, &cluster.inherited_service(&listener.name, broker)?.name)
}

/// Returns the inherited Services that the spec uses, each with its listener and its broker.
pub(super) fn in_use<'a>(
    cluster: &'a ValidatedCluster,
    strimzi: &'a Strimzi,
) -> impl Iterator<Item = (&'a Object, &'a ValidatedListener, Option<BrokerId>)> {
    external_services(cluster).filter_map(move |(listener, broker)| {
        let broker = broker.map(|(_, id)| id);
        Some((find(cluster, strimzi, listener, broker)?, listener, broker))
    })
}

/// Adds the inherited Services that the operator does not watch yet.
pub(super) fn observe(cluster: &ValidatedCluster, strimzi: &Strimzi, observed: &mut Observed) {
    for (service, ..) in in_use(cluster, strimzi) {
        let created = serde_json::from_value(service.json["metadata"]["creationTimestamp"].clone());
        let seen = ObservedService {
            uid: service.uid().to_owned(),
            created: created.unwrap_or_else(|_| observed.now.clone()),
            terminating: service.is_deleted(),
            node_port: service.node_port(),
            ingress: service.ingress(),
        };
        observed.external_services.insert(service.name().to_owned(), seen);
    }
}

/// The finalization applies the spec to the Services. That must not move an address, and the load balancer of a new
/// broker must not admit more sources than the others.
pub(super) fn obstacles(cluster: &ValidatedCluster, strimzi: &Strimzi) -> Vec<String> {
    let mut found = vec![];
    for (service, listener, broker) in in_use(cluster, strimzi) {
        let spec = &service.json["spec"];
        let own = listener.own_options(broker);
        let ranges = Value::from_iter(items(&spec["loadBalancerSourceRanges"]).cloned());
        let own_ranges = listener.service.load_balancer_source_ranges.clone().unwrap_or_default();

        for (field, ours, theirs) in [
            ("externalIPs", json!(own.external_ips), &spec["externalIPs"]),
            ("loadBalancerClass", json!(listener.service.load_balancer_class), &spec["loadBalancerClass"]),
            ("loadBalancerIP", json!(own.load_balancer_ip), &spec["loadBalancerIP"]),
            ("loadBalancerSourceRanges", json!(own_ranges), &ranges),
            ("nodePort", json!(own.node_port), &spec["ports"][0]["nodePort"]),
        ] {
            if !ours.is_null() && ours != *theirs {
                found.push(format!(
                    "spec.listeners[{}].service needs {field}: {theirs}, as the Service {} has it",
                    listener.name,
                    service.name()
                ));
            }
        }
    }
    found
}

/// Returns a listener whose inherited Services would have to change.
pub(super) fn changed_listener<'a>(new: &ClusterSpec, old: &'a ClusterSpec) -> Option<&'a str> {
    let options = |spec: &ClusterSpec, name: &str| {
        let listener = spec.listeners.iter().flatten().find(|listener| listener.name == name);
        listener.map(|listener| (listener.kind, listener.port, listener.service.clone()))
    };
    inherited(old).map(|one| one.listener.as_str()).find(|name| options(new, name) != options(old, name))
}

/// Strimzi's templates for all brokers have become an entry for each broker. A new broker without one would advertise
/// an address that clients cannot reach, or get a public load balancer.
pub(super) fn check_growth(cluster: &ValidatedCluster, accepted: &Accepted) -> Result<(), Refusal> {
    let running: BTreeSet<BrokerId> = pools_or_default(&accepted.spec).iter().flat_map(broker_ids).collect();
    let brokers = cluster.with_role(Role::Broker).map(|(_, id)| id);
    let (old, new): (Vec<_>, Vec<_>) = brokers.partition(|id| running.contains(id));

    for listener in &cluster.listeners {
        let has_address = |id: &BrokerId| listener.own_address(*id).is_some();
        let has_host = |id: &BrokerId| listener.own_address(*id).is_some_and(|own| own.host.is_some());
        let has_options = |id: &BrokerId| listener.service.brokers.iter().flatten().any(|one| one.id == id.0);
        let has_annotations = |id: &BrokerId| listener.own_options(Some(*id)).annotations.is_some();

        // A load balancer has an address of its own, and a pattern gives one to each broker.
        let needs_address = listener.kind != ListenerType::Loadbalancer
            && listener.advertised.host.is_none()
            && old.iter().all(has_host);
        let needs_options = old.iter().all(has_annotations);

        for id in &new {
            let field = if needs_address && !has_address(id) {
                "advertised"
            } else if needs_options && !has_options(id) {
                "service"
            } else {
                continue;
            };
            let message = format!(
                "spec.listeners[{}].{field}.brokers has an entry for every broker but the new one; add one \
                 with id: {id}",
                listener.name
            );
            return Err(Refusal::new(Reason::InvalidSpec, message));
        }
    }
    Ok(())
}
