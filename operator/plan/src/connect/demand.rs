//! Decides which pools a Cluster has: those that its spec names, and those that a Connector uses.

use super::Observed;
use crate::{Kind, cluster::backup::standby, table};
use klamm_operator_api::{Cluster, Connect, Connector, WorkerKind};

/// Returns true if the spec itself asks for this pool.
pub(crate) fn is_named(spec: &Connect, kind: WorkerKind) -> bool {
    match kind {
        WorkerKind::Native => spec.native.is_some(),
        WorkerKind::Java => {
            spec.native.is_none() || spec.replicas.is_some() || spec.image.is_some() || spec.plugins.is_some()
        }
    }
}

pub(crate) fn replicas(spec: &Connect, kind: WorkerKind) -> usize {
    let count = match kind {
        WorkerKind::Java => spec.replicas,
        WorkerKind::Native => spec.native.as_ref().and_then(|native| native.replicas),
    };
    usize::try_from(count.unwrap_or(1)).unwrap_or_default()
}

/// Without `spec.connect`, only tables run.
pub(crate) fn may_run(cluster: &Cluster, connector: &Connector) -> bool {
    cluster.spec.connect.is_some() || table::is_derived(connector)
}

/// The pool that has the connector, as its status records it.
#[must_use]
pub fn recorded_pool(connector: &Connector) -> Option<WorkerKind> {
    connector.status.as_ref()?.worker
}

/// Returns the pools that the spec names or that one of these Connectors uses.
#[must_use]
pub fn requested_pools(cluster: &Cluster, connectors: &[Connector]) -> Vec<WorkerKind> {
    let is_requested = |kind: &WorkerKind| {
        let uses = |one: &Connector| [one.spec.worker, recorded_pool(one)].contains(&Some(*kind));
        cluster.spec.connect.as_ref().is_some_and(|spec| is_named(spec, *kind))
            || connectors.iter().any(|one| may_run(cluster, one) && uses(one))
    };
    WorkerKind::ALL.into_iter().filter(is_requested).collect()
}

/// An existing pool also stays while it may have a connector that no status records. Otherwise an edit that adds
/// `native` would end the Java workers with their connectors.
pub(super) fn wanted_pools(observed: &Observed) -> Vec<WorkerKind> {
    if standby::stops_workers(&observed.cluster) {
        return vec![];
    }
    if let Some(tenant) = &observed.tenant {
        let is_wanted = !tenant.is_left_over && tenant_needs_workers(observed);
        return Vec::from_iter(is_wanted.then_some(WorkerKind::Native));
    }

    let cluster = &observed.cluster;
    let names = observed.names();
    let requested = requested_pools(cluster, observed.connectors.as_deref().unwrap_or_default());
    let is_unplaced = |one: &Connector| may_run(cluster, one) && recorded_pool(one).is_none();
    let is_unsure = observed.connectors.as_ref().is_none_or(|all| all.iter().any(is_unplaced));
    let stays = |kind: WorkerKind| {
        let set = observed.object(Kind::StatefulSet, &names.pool(kind));
        is_unsure
            && (kind == WorkerKind::Native || cluster.spec.connect.is_some())
            && set.is_some_and(|set| observed.owns(set, kind, false))
    };
    WorkerKind::ALL.into_iter().filter(|kind| requested.contains(kind) || stays(*kind)).collect()
}

/// The workers outlive the last Connector until they have deleted its connector. The next ones would start it again.
fn tenant_needs_workers(observed: &Observed) -> bool {
    let kind = WorkerKind::Native;
    let set = observed.object(Kind::StatefulSet, &observed.names().pool(kind));
    let exists = set.is_some_and(|set| observed.owns(set, kind, false));

    let is_ready = observed.workers.iter().any(|worker| worker.address.is_some());
    let is_busy = observed.running.get(&kind).map_or(is_ready, |all| !all.is_empty());
    let has_connectors = observed.connectors.as_ref().map_or(exists, |all| !all.is_empty());

    observed.cluster.spec.connect.is_some() && (has_connectors || (exists && is_busy))
}
