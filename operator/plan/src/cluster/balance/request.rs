//! A single run of balancing: after brokers have joined, and for the annotation `klamm.dev/rebalance`. After the
//! return of a rack, or the move of a broker to another one, a run only spreads the replicas over the racks.

use crate::cluster::{
    Accepted, Observed, ValidatedCluster, pools_or_default, rollout::is_ready, validated::broker_ids,
    was_ready,
};
use klamm_operator_api::{ClusterSpec, Role, annotation::REBALANCE};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The part of [`Accepted`] that remembers the request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RebalanceRequest {
    /// True until the partitions are balanced.
    #[serde(rename = "rebalancing", default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_open: bool,
    #[serde(rename = "rebalance", skip_serializing_if = "Option::is_none")]
    annotation: Option<String>,
    /// True until the replicas are spread over the racks again.
    #[serde(rename = "spreadingReplicas", default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_open_for_racks: bool,
    /// The last known rack by broker id. serde reads no numeric keys in a flattened struct.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    racks: BTreeMap<String, String>,
}

impl RebalanceRequest {
    pub(in crate::cluster) fn new(
        commands: &crate::Commands,
        spec: &ClusterSpec,
        accepted: Option<&Accepted>,
    ) -> Self {
        let annotation = commands.last(REBALANCE).cloned();
        let brokers = |spec| pools_or_default(spec).iter().flat_map(broker_ids).count();
        let mode = |spec: &ClusterSpec| spec.balance.as_ref().and_then(|balance| balance.mode);
        let is_open = accepted.is_some_and(|previous| {
            // A new mode ends the run.
            (previous.rebalance.is_open && mode(spec) == mode(&previous.spec))
                || (annotation.is_some() && annotation != previous.rebalance.annotation)
                || (mode(spec).is_none() && brokers(spec) > brokers(&previous.spec))
        });

        let previous = accepted.filter(|_| mode(spec).is_none()).map(|previous| previous.rebalance.clone());
        Self { is_open, annotation, ..previous.unwrap_or_default() }
    }

    /// Opens the request if replicas may have come to share a rack: a broker has changed its rack, or new partitions
    /// get no replica in a rack that is down. An explicit mode either balances all the time or forbids moves.
    pub(super) fn watch_racks(&mut self, cluster: &ValidatedCluster, observed: &Observed) {
        if cluster.accepted.spec.balance.as_ref().is_some_and(|balance| balance.mode.is_some()) {
            return;
        }

        let previous = std::mem::take(&mut self.racks);
        let mut live = BTreeSet::new();
        let mut has_moved = false;
        for (_, id) in cluster.with_role(Role::Broker) {
            let before = previous.get(&id.to_string());
            let now = observed.pods.get(&id).and_then(|pod| pod.rack.as_ref());
            let Some(rack) = now.or(before) else { continue };

            has_moved |= before.is_some_and(|before| before != rack);
            live.extend(is_ready(observed, id).then_some(rack));
            self.racks.insert(id.to_string(), rack.clone());
        }

        let racks = BTreeSet::from_iter(self.racks.values()).len();
        let has_choice = 1 < racks && racks < self.racks.len();
        self.is_open_for_racks |= has_choice && was_ready(observed) && (has_moved || live.len() < racks);
    }
}
