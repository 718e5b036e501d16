//! The Service of one broker, which the broker's listeners advertise. Its address stays the same when the pod is replaced, so clients
//! do not have to wait for their DNS caches to expire.

use super::{metadata, own_port, ports};
use crate::{
    Kind, Resource,
    cluster::{Observed, ValidatedCluster, ValidatedPool, port},
};
use klamm_types::BrokerId;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) fn build(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    id: BrokerId,
) -> Resource {
    let name = cluster.node_service(&pool.name, id);
    let controller = ("controller", port::CONTROLLER);
    let brokers = ("brokers", port::BROKERS);

    // Until its restart, a broker that has lost the role controller gets the requests for hand-overs at that port.
    let has_listener = observed.pods.get(&id).is_some_and(|pod| pod.ports.contains(&port::CONTROLLER));
    let ports = match (pool.roles.broker, pool.roles.controller || has_listener) {
        (true, true) => ports(cluster, observed, &[controller, brokers]),
        (true, false) => ports(cluster, observed, &[brokers]),
        (false, _) => vec![own_port(controller)],
    };

    let spec = json!({
        "type": "ClusterIP",
        "publishNotReadyAddresses": true,
        "selector": selector(cluster, pool, id),
        "ports": ports,
    });
    let metadata = metadata(cluster, &name, &cluster.pool_labels(pool));
    Resource::new(Kind::Service, name, json!({ "metadata": metadata, "spec": spec }))
}

pub(super) fn selector(
    cluster: &ValidatedCluster,
    pool: &ValidatedPool,
    id: BrokerId,
) -> BTreeMap<String, String> {
    let mut selector = cluster.peer_labels(pool);
    selector.insert("statefulset.kubernetes.io/pod-name".to_owned(), cluster.names.broker(&pool.name, id));
    selector
}
