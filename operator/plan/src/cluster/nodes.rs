//! Distribution of the brokers over nodes.
//!
//! The pods of a new Cluster must not share a node while another node has no broker. Kubernetes cannot always satisfy this, for example if
//! the other node has no room. The operator then allows it for this Cluster, so that the brokers can start.

use super::{
    Observed, ObservedPod, ValidatedCluster,
    status::problem::{age_millis, list},
};
use crate::{ConditionState, Reason};
use klamm_operator_api::Role;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Condition that is false while the loss of one node can stop the Cluster.
pub(super) const CONDITION: &str = "NodeLossTolerated";

/// Time for which a pod waits for a node without a broker.
const PATIENCE_MILLIS: u64 = 10_000;

/// Returns true if a pod has waited in vain for a node without a broker.
pub(super) fn is_spread_impossible(observed: &Observed) -> bool {
    let is_stuck = |pod: &ObservedPod| {
        let is_cause = |trouble: &String| trouble.contains("topology spread constraints");
        pod.spread
            && pod.trouble.as_ref().is_some_and(is_cause)
            && pod.unready_since.as_ref().is_some_and(|since| age_millis(observed, since) >= PATIENCE_MILLIS)
    };
    observed.pods.values().any(is_stuck)
}

/// Returns the condition [`CONDITION`]. With fewer than three brokers, no distribution tolerates the loss of each node. While a pod has no
/// node, the condition stays as it was.
pub(super) fn condition(valid: &ValidatedCluster, observed: &Observed) -> Option<ConditionState> {
    if valid.brokers().count() < 3 {
        return None;
    }
    let mut nodes: BTreeMap<&str, Vec<BrokerId>> = BTreeMap::new();
    for (_, id) in valid.brokers() {
        let Some(node) = observed.pods.get(&id).and_then(|pod| pod.node.as_deref()) else {
            let status = observed.cluster.status.as_ref();
            return ConditionState::find(status.and_then(|status| status.conditions.as_ref()), CONDITION);
        };
        nodes.entry(node).or_default().push(id);
    }
    let controllers = valid.with_role(Role::Controller).map(|(_, id)| id);
    let voters: Vec<BrokerId> = match &observed.quorum_members {
        // A new quorum begins with one voter.
        Some(quorum) if quorum.voters.len() >= 3 => quorum.voters.iter().map(|voter| voter.broker).collect(),
        _ => controllers.collect(),
    };
    let impacts = nodes.iter().filter_map(|(node, ids)| {
        let brokers = valid.with_role(Role::Broker).filter(|(_, id)| ids.contains(id)).count();
        let left = voters.iter().filter(|voter| !ids.contains(voter)).count();

        // A broker and a controller may share a node: neither is a copy of the other.
        let impact = if left <= voters.len() / 2 {
            "stops the Cluster, because the metadata quorum loses its majority"
        } else if brokers > 1 {
            "can stop partitions that have two replicas there"
        } else {
            return None;
        };
        let subject = match ids.as_slice() {
            [id] => format!("Broker {id} runs"),
            ids => format!("Brokers {} run", list(ids)),
        };
        Some(format!("{subject} on node {node}: its loss {impact}"))
    });
    let impacts: Vec<String> = impacts.collect();
    Some(match impacts.is_empty() {
        true => ConditionState::yes(Reason::NodePerBroker, "Each broker runs on its own node"),
        false => ConditionState::no(Reason::SharedNode, impacts.join(". ")),
    })
}
