//! The roles of pools, and the move of the metadata quorum from one pool to another.
//!
//! The accepted spec has the roles with which the pods run, so each step follows from the observed state:
//!
//! 1. A pool that gains the role controller gets it at once. Its pods restart with a controller listener.
//! 2. The voters change one at a time, new ones first (`voters.rs`). Only a pod with that listener becomes a voter.
//! 3. A pool that loses the role keeps it until none of its nodes is a voter. Its pods then restart without it.

use crate::cluster::{Observed, ValidatedCluster, ValidatedPool, Wait, port, removal, validated::broker_ids};
use klamm_operator_api::{ClusterSpec, Pool, Role};
use klamm_types::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Label that tells the pods of brokers from those of nodes that are only controllers.
const COMPONENT_LABEL: &str = "app.kubernetes.io/component";

/// Kafka's `process.roles` of a pool's nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    pub broker: bool,
    pub controller: bool,
}

impl Roles {
    pub const BOTH: Self = Self { broker: true, controller: true };

    #[must_use]
    pub fn of(pool: &Pool) -> Self {
        let Some(roles) = &pool.roles else { return Self::BOTH };
        Self { broker: roles.contains(&Role::Broker), controller: roles.contains(&Role::Controller) }
    }

    #[must_use]
    pub fn contains(self, role: Role) -> bool {
        match role {
            Role::Broker => self.broker,
            Role::Controller => self.controller,
        }
    }

    /// Returns the value of `process.roles`.
    #[must_use]
    pub fn setting(self) -> &'static str {
        match (self.broker, self.controller) {
            (true, true) => "broker,controller",
            (true, false) => "broker",
            (false, _) => "controller",
        }
    }
}

impl ValidatedCluster {
    /// Returns the nodes that have this role, with their pools.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = (&ValidatedPool, BrokerId)> {
        self.brokers().filter(move |(pool, _)| pool.roles.contains(role))
    }

    /// Returns the labels of a pool's objects.
    #[must_use]
    pub fn pool_labels(&self, pool: &ValidatedPool) -> BTreeMap<String, String> {
        with_component(self.names.pool_labels(&pool.name), pool)
    }

    /// Returns the labels that select all brokers, or for a pool of controllers all nodes that are only controllers.
    #[must_use]
    pub fn peer_labels(&self, pool: &ValidatedPool) -> BTreeMap<String, String> {
        with_component(self.names.selector(), pool)
    }

    /// Returns the `LabelSelector` for the pods of all pools.
    #[must_use]
    pub fn node_selector(&self) -> Value {
        let mut labels = self.names.selector();
        if self.pools.iter().all(|pool| pool.roles.broker) {
            return json!({ "matchLabels": labels });
        }

        labels.remove(COMPONENT_LABEL);
        let components =
            json!({ "key": COMPONENT_LABEL, "operator": "In", "values": ["broker", "controller"] });
        json!({ "matchLabels": labels, "matchExpressions": [components] })
    }
}

/// The Services for clients select brokers by this label. It never changes for a pool, because the role broker cannot.
fn with_component(mut labels: BTreeMap<String, String>, pool: &ValidatedPool) -> BTreeMap<String, String> {
    if !pool.roles.broker {
        labels.insert(COMPONENT_LABEL.to_owned(), "controller".to_owned());
    }
    labels
}

/// Returns the number of nodes with this role.
pub(in crate::cluster) fn count(pools: &[Pool], role: Role) -> usize {
    pools.iter().filter(|pool| Roles::of(pool).contains(role)).flat_map(broker_ids).count()
}

/// Returns true if the pools have a broker and a controller.
pub(in crate::cluster) fn are_complete(pools: &[Pool]) -> bool {
    count(pools, Role::Broker) > 0 && count(pools, Role::Controller) > 0
}

/// Gives the pool the role controller back if its pods still run with it.
pub(in crate::cluster) fn keep_controller(pool: &mut Pool, running: &Pool) {
    if Roles::of(running) == Roles::BOTH && is_only_broker(pool) {
        pool.roles.clone_from(&running.roles);
    }
}

fn is_only_broker(pool: &Pool) -> bool {
    Roles::of(pool) == Roles { broker: true, controller: false }
}

/// Returns the pools that run with the role controller although `spec` takes it away.
pub(in crate::cluster) fn resigning<'a>(spec: &ClusterSpec, running: &'a [Pool]) -> Vec<&'a Pool> {
    let Some(desired) = removal::replacement(spec, &removal::nodes_of(running)) else { return vec![] };

    let has_lost_role = |pool: &&Pool| desired.iter().any(|new| new.name == pool.name && is_only_broker(new));
    running.iter().filter(|pool| Roles::of(pool).controller).filter(has_lost_role).collect()
}

/// Returns the nodes of the pools that [`resigning`] returns.
pub(in crate::cluster) fn resigning_nodes(cluster: &ValidatedCluster, spec: &ClusterSpec) -> Vec<BrokerId> {
    let running = crate::cluster::pools_or_default(&cluster.accepted.spec);
    resigning(spec, &running).into_iter().flat_map(broker_ids).collect()
}

/// Takes the role controller from the accepted pools that the quorum has left.
pub(in crate::cluster) fn release(pools: &mut [Pool], observed: &Observed) {
    let resigning = resigning(&observed.cluster.spec, pools);
    let released: Vec<String> = resigning
        .into_iter()
        .filter(|pool| has_left_quorum(pool, observed))
        .map(|pool| pool.name.clone())
        .collect();

    for pool in pools.iter_mut().filter(|pool| released.contains(&pool.name)) {
        pool.roles = Some(vec![Role::Broker]);
    }
}

/// A former voter must have read its own removal. It would otherwise start as a voter that nobody can reach.
fn has_left_quorum(pool: &Pool, observed: &Observed) -> bool {
    let Some(quorum) = &observed.quorum_members else { return is_unformed(observed) };

    broker_ids(pool).all(|id| {
        quorum.voters.iter().all(|voter| voter.broker != id)
            && quorum.observers.iter().any(|observer| observer.broker == id && observer.is_live())
    })
}

/// Returns true if nothing shows that the Cluster has ever had a quorum.
pub(in crate::cluster) fn is_unformed(observed: &Observed) -> bool {
    let is_formatted = observed.claims.values().any(|claim| claim.cluster_id.is_some())
        || observed.brokers.values().flatten().any(|broker| broker.cluster_id.is_some());
    observed.quorum.is_none() && !is_formatted && !crate::cluster::was_ready(observed)
}

/// Returns true if the node's pod has a controller listener.
pub(in crate::cluster) fn can_vote(observed: &Observed, id: BrokerId) -> bool {
    observed.pods.get(&id).is_some_and(|pod| pod.ports.contains(&port::CONTROLLER))
}

/// Returns true if the pool has gained the role controller, and some of its pods still run without it.
pub(in crate::cluster) fn awaits_restart(pool: &ValidatedPool, observed: &Observed) -> bool {
    pool.roles.controller
        && pool.brokers.iter().any(|id| observed.pods.contains_key(id) && !can_vote(observed, *id))
}

/// Returns the event to wait for while pools lose the role controller.
pub(in crate::cluster) fn event(cluster: &ValidatedCluster, observed: &Observed) -> Option<Wait> {
    let nodes = resigning_nodes(cluster, &observed.cluster.spec);
    (!nodes.is_empty()).then_some(Wait::Resignation(nodes))
}
