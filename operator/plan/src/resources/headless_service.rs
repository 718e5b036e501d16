//! The headless Service, which gives the pods DNS names.

use super::{metadata, ports};
use crate::{
    Kind, Resource,
    cluster::{Observed, ValidatedCluster, port},
};
use serde_json::json;

pub(super) fn build(cluster: &ValidatedCluster, observed: &Observed) -> Resource {
    let name = cluster.names.headless();
    let own = [("controller", port::CONTROLLER), ("brokers", port::BROKERS), ("control", port::CONTROL)];
    let spec = json!({
        "clusterIP": "None",
        // Brokers must reach each other before they are ready. Readiness only controls evictions.
        "publishNotReadyAddresses": true,
        "selector": cluster.names.selector(),
        "ports": ports(cluster, observed, &own),
    });
    let metadata = metadata(cluster, &name, &cluster.names.labels());
    Resource::new(Kind::Service, name, json!({ "metadata": metadata, "spec": spec }))
}
