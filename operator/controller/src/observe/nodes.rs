//! Reads the addresses of Nodes, and which pods they accept.

use crate::context::Context;
use k8s_openapi::api::core::v1::{Node, NodeAddress, NodeStatus};
use klamm_plan::cluster::{ObservedNode, ValidatedCluster};
use kube::ResourceExt;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) fn of(context: &Context, valid: &ValidatedCluster) -> Option<BTreeMap<String, ObservedNode>> {
    let cache = &context.caches.nodes;
    let is_needed = valid.listeners.iter().any(|listener| listener.advertised.node_address.is_some());
    let is_useful = valid.accepted.spread_record.is_lost();
    ((is_needed && cache.demand()) || (is_useful && cache.is_complete()))
        .then(|| cache.store().state().iter().map(|node| (node.name_any(), describe(node))).collect())
}

fn describe(node: &Node) -> ObservedNode {
    let status = node.status.clone().unwrap_or_default();
    let ready = status.conditions.iter().flatten().find(|one| one.type_ == "Ready" && one.status == "True");
    let is_cordoned = node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true));
    let typed = |one: NodeAddress| Some((serde_json::from_value(json!(one.type_)).ok()?, one.address));
    ObservedNode {
        addresses: status.addresses.into_iter().flatten().filter_map(typed).collect(),
        is_in_service: ready.is_some() && !is_cordoned,
        ready_since: ready.and_then(|ready| ready.last_transition_time.clone()),
        labels: node.labels().clone(),
        taints: node.spec.as_ref().and_then(|spec| spec.taints.clone()).unwrap_or_default(),
    }
}

/// Keeps what [`describe`] reads. The list of a node's images alone has several KiB.
pub(crate) fn trim_node(node: &mut Node) {
    let NodeStatus { addresses, mut conditions, .. } = node.status.take().unwrap_or_default();
    conditions.iter_mut().for_each(|all| all.retain(|condition| condition.type_ == "Ready"));
    node.status = Some(NodeStatus { addresses, conditions, ..NodeStatus::default() });
    (node.metadata.annotations, node.metadata.managed_fields) = (None, None);
}
