//! The PodDisruptionBudgets. Each lets Kubernetes evict one of its pods at a time (docs/internals/operator.md).
//!
//! Kubernetes evicts no pod that two budgets select, and any pod that none selects. So the budgets overlap while they
//! change: the first one gives up the controllers only when theirs exists, and takes them back before it is deleted.

use super::metadata;
use crate::{
    Kind, Resource,
    cluster::{
        Observed, Step, ValidatedCluster, has_controller_budget, has_spare_voter, is_replacing_stateful_set,
    },
};
use klamm_operator_api::Role;
use serde_json::{Value, json};

struct Budget<'a> {
    cluster: &'a ValidatedCluster,
    name: String,
    selector: Value,
    pods: usize,
    has_voters: bool,
}

pub(super) fn all(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Resource> {
    let controllers = Budget::of_controllers(cluster).filter(|_| has_controller_budget(cluster, observed));
    let is_split = controllers.is_some() && uid_of_controller_budget(cluster, observed).is_some();
    let first = if is_split { Budget::of_brokers(cluster) } else { Budget::of_all(cluster) };

    [first].into_iter().chain(controllers).map(|budget| budget.build(observed)).collect()
}

/// Deletes the controllers' budget when it is not needed any more.
pub(crate) fn budget_removal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Step> {
    let uid = uid_of_controller_budget(cluster, observed)?;
    let shared = Budget::of_all(cluster);
    let is_covered = shared.is_applied(observed, 0) || shared.is_applied(observed, 1);

    (is_covered && !has_controller_budget(cluster, observed))
        .then(|| Step::DeleteBudget { name: cluster.names.controller_budget(), uid })
}

fn uid_of_controller_budget(cluster: &ValidatedCluster, observed: &Observed) -> Option<String> {
    let seen = observed.objects.get(&(Kind::PodDisruptionBudget, cluster.names.controller_budget()))?;
    seen.dependent.clone().or_else(|| seen.orphan.clone())
}

impl<'a> Budget<'a> {
    fn of_all(cluster: &'a ValidatedCluster) -> Self {
        Self {
            cluster,
            name: cluster.names.cluster.clone(),
            selector: cluster.node_selector(),
            pods: cluster.brokers().count(),
            has_voters: true,
        }
    }

    fn of_brokers(cluster: &'a ValidatedCluster) -> Self {
        Self {
            selector: json!({ "matchLabels": cluster.names.selector() }),
            pods: cluster.with_role(Role::Broker).count(),
            has_voters: false,
            ..Self::of_all(cluster)
        }
    }

    fn of_controllers(cluster: &'a ValidatedCluster) -> Option<Self> {
        let (pool, _) = cluster.dedicated_controllers().next()?;
        Some(Self {
            cluster,
            name: cluster.names.controller_budget(),
            selector: json!({ "matchLabels": cluster.peer_labels(pool) }),
            pods: cluster.dedicated_controllers().count(),
            has_voters: true,
        })
    }

    fn build(&self, observed: &Observed) -> Resource {
        // Nothing would create an evicted pod again while its StatefulSet is replaced.
        let is_closed = (self.has_voters && self.lacks_voter(observed))
            || is_replacing_stateful_set(self.cluster, observed);
        self.with_evictions(if is_closed { 0 } else { 1 })
    }

    fn lacks_voter(&self, observed: &Observed) -> bool {
        match &observed.quorum_members {
            Some(quorum) => !has_spare_voter(observed, quorum),
            None if self.pods == 1 => false,
            // A failed request must not open the budget, and the budget must close before a new volume is formatted.
            None => {
                self.is_applied(observed, 0)
                    || (observed.quorum_leader().is_some()
                        && observed.brokers.values().flatten().any(|broker| broker.cluster_id.is_none()))
            }
        }
    }

    fn is_applied(&self, observed: &Observed, evictions: usize) -> bool {
        let applied = observed.objects.get(&(Kind::PodDisruptionBudget, self.name.clone()));
        applied.is_some_and(|applied| applied.hash == Some(self.with_evictions(evictions).hash))
    }

    fn with_evictions(&self, evictions: usize) -> Resource {
        let metadata = metadata(self.cluster, &self.name, &self.cluster.names.labels());
        let spec = json!({
            "minAvailable": self.pods.saturating_sub(evictions),
            "selector": self.selector,
            "unhealthyPodEvictionPolicy": "IfHealthyBudget",
        });

        let manifest = json!({ "metadata": metadata, "spec": spec });
        Resource::new(Kind::PodDisruptionBudget, self.name.clone(), manifest)
    }
}
