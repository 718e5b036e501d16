//! Ends a drain that a local volume blocks (ADR 27).
//!
//! An evicted broker cannot start while its volume is on the drained node. The disruption budget then protects the other brokers of this
//! node for ever. The evicted broker therefore gets a new volume on another node.

use super::eviction;
use crate::cluster::{
    Observed, ObservedPod, Step, Successor, ValidatedCluster, ValidatedPool, admission,
    status::problem::age_millis,
};
use klamm_operator_api::Role;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// A broker whose pod gets no node, because the node of its volume does not accept it.
pub(in crate::cluster) struct PendingBroker<'a> {
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
    pool: &'a ValidatedPool,
    id: BrokerId,
    pod: &'a ObservedPod,
    /// The uids of the claims whose volumes are on the node, by name.
    claims: BTreeMap<String, String>,
    node: &'a str,
    is_cordoned: bool,
}

/// Returns the brokers and controllers that block a drain.
pub(in crate::cluster) fn blockers<'a>(
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
) -> impl Iterator<Item = PendingBroker<'a>> {
    cluster
        .brokers()
        .filter_map(|(_, id)| PendingBroker::find(cluster, observed, id))
        .filter(|broker| !broker.blocked().is_empty())
}

impl<'a> PendingBroker<'a> {
    /// The operator may not read Nodes, so it uses the scheduler's message. The scheduler checks volumes after taints, node selectors and
    /// resources: a conflict with the volume shows that another node has room.
    pub(in crate::cluster) fn find(
        cluster: &'a ValidatedCluster,
        observed: &'a Observed,
        id: BrokerId,
    ) -> Option<Self> {
        let pod = observed.pods.get(&id).filter(|pod| pod.node.is_none() && !pod.terminating)?;
        let message = pod.trouble.as_ref().filter(|message| {
            message.contains("volume node affinity") || message.contains("PersistentVolume's node affinity")
        })?;
        let (pool, _) = cluster.brokers().find(|(_, other)| *other == id)?;
        let bound = || observed.claims_of(pool, id).filter(|(_, claim)| !claim.pending && !claim.terminating);
        let node = bound().find_map(|(_, claim)| claim.node.as_deref())?;
        let claims = bound()
            .filter(|(_, claim)| claim.node.as_deref() == Some(node))
            .map(|(volume, claim)| (cluster.names.claim(&volume.name, &pool.name, id), claim.uid.clone()))
            .collect();
        let is_cordoned = message.contains("were unschedulable");
        Some(Self { cluster, observed, pool, id, pod, claims, node, is_cordoned })
    }

    /// Returns the pods that a drain can never evict while this one has its volume.
    ///
    /// Two drains block each other if one has evicted its broker and the other its controller. The controller then
    /// gives way, because it has less to copy.
    fn blocked(&self) -> Vec<String> {
        let mut blocked = self.protected_on_node_of(self);
        if blocked.is_empty() && !self.pool.roles.broker {
            let brokers = self.cluster.with_role(Role::Broker);
            let mut pending = brokers.filter_map(|(_, id)| Self::find(self.cluster, self.observed, id));
            if let Some(broker) = pending.find(|broker| !broker.protected_on_node_of(self).is_empty()) {
                blocked = self.protected_on_node_of(&broker);
            }
        }
        blocked
    }

    /// Names the pods of this one's disruption budget that still run on the node from which `evicted` was drained.
    fn protected_on_node_of(&self, evicted: &Self) -> Vec<String> {
        let is_there = |id: &BrokerId| {
            self.observed.pods.get(id).is_some_and(|pod| pod.node.as_deref() == Some(evicted.node))
        };

        let members = eviction::budget_members(self.cluster, self.observed, self.pool).into_iter();
        let protected = members.filter(|(_, id)| evicted.is_cordoned && is_there(id));
        protected.map(|(_, id)| self.cluster.node_name(id)).collect()
    }

    /// Returns true if the volume is replaced once Kubernetes admits the [`Self::successor`].
    pub(in crate::cluster) fn is_due(&self) -> bool {
        let waited_millis = self.pod.unready_since.as_ref().map(|since| age_millis(self.observed, since));
        self.replacement_delay_millis().is_ok_and(|delay| waited_millis >= Some(delay))
    }

    pub(in crate::cluster) fn successor(&self) -> Option<Successor> {
        Successor::returning(self.cluster, self.observed, self.pool, self.id, &self.claims)
    }

    pub(in crate::cluster) fn replacement(&self) -> Option<Step> {
        admission::check(self.observed, self.successor().as_ref()).ok()?;
        Some(Step::ReplaceVolume {
            broker: self.id,
            node: self.node.to_owned(),
            claims: self.claims.clone(),
            pod: self.cluster.names.broker(&self.pool.name, self.id),
            pod_uid: self.pod.uid.clone(),
        })
    }

    /// Returns the text for the condition `Degraded`.
    pub(in crate::cluster) fn remedy(&self) -> String {
        let node = self.node;
        let name = self.cluster.node_name(self.id);
        let blocked = self.blocked();

        let uncordon = format!(
            "The volume of {name} is on node {node}. Let the node accept pods again (kubectl uncordon {node})"
        );
        if blocked.is_empty() {
            return format!(
                "{uncordon}, or delete the broker's volume claim and pod while all other brokers are in sync: it then replicates its \
                 partitions to a new volume"
            );
        }
        let delay = match admission::check(self.observed, self.successor().as_ref()) {
            Err(refused @ admission::Obstacle::Refused(_)) => Err(refused.reason()),
            _ => self.replacement_delay_millis(),
        };
        let outcome = match delay {
            Ok(millis) => format!("replaces the volume when the pod has waited for {} s", millis / 1000),
            Err(reason) => format!("does not replace the volume, because {reason}"),
        };
        format!(
            "{uncordon}. A drain cannot evict {} until {name} runs. The operator {outcome}",
            blocked.join(" and ")
        )
    }

    /// The error is the reason to keep the volume.
    fn replacement_delay_millis(&self) -> Result<u64, String> {
        let millis =
            self.pool.storage.replace_on_drain_millis.ok_or("storage.replaceOnDrainAfter is Never")?;
        eviction::check_copies(self.cluster, self.observed, self.pool, self.id)?;
        Ok(millis)
    }
}
