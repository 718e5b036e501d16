//! Hands a fixed node port from the Service of a removed listener to that of a new one, as when a listener is renamed.
//!
//! An old Service normally stays until all brokers have restarted, and they restart when the new Services exist. With
//! one port for both, each would wait for the other.

use crate::{
    cluster::{Observed, ObservedService, Step, ValidatedCluster},
    resources::external_services,
};
use std::collections::BTreeMap;

/// A Service of the spec whose port an unused Service still has.
struct Handover<'a> {
    successor: String,
    name: &'a String,
    holder: &'a ObservedService,
}

fn handovers<'a>(cluster: &ValidatedCluster, observed: &'a Observed) -> Vec<Handover<'a>> {
    let mut wanted = BTreeMap::new();
    for (listener, broker) in external_services(cluster) {
        let id = broker.map(|(_, id)| id);
        wanted.insert(cluster.external_service(&listener.name, id), listener.own_options(id).node_port);
    }

    let unused = observed.external_services.iter().filter(|(name, _)| !wanted.contains_key(*name));
    let handovers = unused.filter_map(|(name, holder)| {
        let (successor, _) = wanted.iter().find(|(_, port)| port.is_some() && **port == holder.node_port)?;
        Some(Handover { successor: successor.clone(), name, holder })
    });
    handovers.collect()
}

/// Returns the names of the Services that Kubernetes would refuse now, because their ports are taken.
pub(in crate::cluster) fn waiting_services(cluster: &ValidatedCluster, observed: &Observed) -> Vec<String> {
    handovers(cluster, observed).into_iter().map(|handover| handover.successor).collect()
}

/// Deletes the old Services. Their clients need them for as long as a pause keeps the brokers on the old listener.
pub(in crate::cluster) fn release(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Step> {
    let due = handovers(cluster, observed)
        .into_iter()
        .filter(|one| !one.holder.terminating && !cluster.rollout_paused);
    due.map(|one| Step::DeleteService { name: one.name.clone(), uid: one.holder.uid.clone() }).collect()
}
