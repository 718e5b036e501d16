//! The impact of a broker's restart on clients. Partitions that cannot stay available do not delay a rolling restart: the impact is
//! announced in an Event and in the status.

use crate::cluster::{Observed, ObservedPartition, ValidatedCluster};
use klamm_operator_api::Role;
use klamm_types::BrokerId;

/// Describes the impact while `broker` is down. Returns `None` if clients are not affected.
pub(in crate::cluster) fn of_restart(
    broker: BrokerId,
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Option<String> {
    let is_only = |role| cluster.with_role(role).map(|(_, id)| id).eq([broker]);
    if is_only(Role::Broker) {
        return Some("the Cluster is unavailable until the broker is back".to_owned());
    }
    if is_only(Role::Controller) && cluster.with_role(Role::Broker).all(|(_, id)| id != broker) {
        return Some("topics and leaders cannot change until the only controller is back".to_owned());
    }
    impact_on_partitions(broker, observed.partitions.as_deref().unwrap_or_default())
}

/// Describes the partitions that cannot stay available while `broker` is down.
#[must_use]
pub fn impact_on_partitions(broker: BrokerId, partitions: &[ObservedPartition]) -> Option<String> {
    let left = |one: &ObservedPartition| one.in_sync.iter().filter(|id| **id != broker).count();
    let affected = partitions.iter().filter(|one| one.in_sync.contains(&broker));
    let (offline, others): (Vec<_>, Vec<_>) = affected.partition(|one| left(one) == 0);
    let read_only: Vec<_> = others.into_iter().filter(|one| left(one) < one.min_in_sync).collect();
    let offline =
        count(&offline).map(|which| format!("{which} will be unavailable until the broker is back"));
    let read_only = count(&read_only)
        .map(|which| format!("{which} will not accept writes with acks=all until the broker is back"));
    let all: Vec<String> = offline.into_iter().chain(read_only).collect();
    (!all.is_empty()).then(|| all.join(", "))
}

fn count(partitions: &[&ObservedPartition]) -> Option<String> {
    let name = &partitions.first()?.name;
    Some(match partitions.len() {
        1 => format!("1 partition ({name})"),
        count => format!("{count} partitions ({name} and {} more)", count - 1),
    })
}
