//! The addresses of Node objects, for listeners with `advertised.nodeAddress`.
//!
//! A pod learns only the primary address of its node. The operator therefore writes the address into the broker's
//! settings once the pod has a node, and restarts a broker that has started with another one.

use super::addresses::previous_status;
use crate::{
    Reason, Refusal,
    cluster::{Observed, ValidatedCluster, ValidatedListener},
};
use k8s_openapi::{api::core::v1::Taint, apimachinery::pkg::apis::meta::v1::Time};
use klamm_metadata::config::parse_listeners;
use klamm_operator_api::{NodeAddressType, Role, TrafficPolicy};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ObservedNode {
    pub addresses: Vec<(NodeAddressType, String)>,
    /// True if the node is ready and not cordoned.
    pub is_in_service: bool,
    pub ready_since: Option<Time>,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
}

impl ObservedNode {
    fn address(&self, kind: NodeAddressType) -> Option<&String> {
        self.addresses.iter().find(|(other, _)| *other == kind).map(|(_, address)| address)
    }
}

/// Returns the host that a broker advertises.
///
/// Each node forwards a node port unless the policy is `Local`. A broker so keeps the address of another node that is
/// in service: a restart for the sake of the address could move the pod again, and so on without end.
pub(in crate::cluster) fn host(
    observed: &Observed,
    listener: &ValidatedListener,
    id: BrokerId,
) -> Option<String> {
    let kind = listener.advertised.node_address?;
    let nodes = || observed.nodes.iter().flat_map(|nodes| nodes.values());
    let works = |host: &String| {
        listener.service.external_traffic_policy != Some(TrafficPolicy::Local)
            && nodes().any(|node| node.is_in_service && node.address(kind) == Some(host))
    };
    let own = || own_node(observed, id)?.1.address(kind).cloned();
    // The next pod of a broker starts with this address.
    let previous = || {
        let addresses = previous_status(observed, listener)?.addresses.as_ref()?;
        Some(addresses.iter().find(|address| address.broker == Some(id.0))?.host.clone())
    };
    running(observed, listener, id).filter(works).or_else(own).or_else(previous)
}

fn running(observed: &Observed, listener: &ValidatedListener, id: BrokerId) -> Option<String> {
    let all = parse_listeners(observed.broker(id)?.advertised_listeners.as_ref()?)?;
    Some(all.iter().find(|one| one.name.eq_ignore_ascii_case(&listener.name))?.host.to_string())
}

fn own_node(observed: &Observed, id: BrokerId) -> Option<(&String, &ObservedNode)> {
    observed.nodes.as_ref()?.get_key_value(observed.pods.get(&id)?.node.as_ref()?)
}

pub(in crate::cluster) fn refusals(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Refusal> {
    let refusal = |listener: &ValidatedListener| {
        let kind = listener.advertised.node_address?;
        let mut nodes = cluster.with_role(Role::Broker).filter_map(|(_, id)| own_node(observed, id));
        let error = match observed.nodes {
            None => "the operator may not read Nodes; set nodeAddresses: true in its chart".to_owned(),
            Some(_) => {
                let (name, _) = nodes.find(|(_, node)| node.address(kind).is_none())?;
                format!("the Node {name} has no address of the type {kind:?}")
            }
        };
        let message = format!("spec.listeners[{}].advertised.nodeAddress: {error}", listener.name);
        Some(Refusal::new(Reason::AddressPending, message))
    };
    cluster.listeners.iter().filter_map(refusal).collect()
}
