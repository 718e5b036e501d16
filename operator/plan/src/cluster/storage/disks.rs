//! Brokers whose disks are full.

use super::expansion::volume_of;
use crate::{
    ConditionState, Reason,
    cluster::{Observed, ObservedDisk, ValidatedCluster, ValidatedPool, status::problem::Problem},
};
use klamm_types::BrokerId;

/// Returns the condition Ready. It is false while brokers refuse producers for lack of disk space.
pub(in crate::cluster) fn ready(
    valid: Option<&ValidatedCluster>,
    observed: &Observed,
    ready: ConditionState,
) -> ConditionState {
    match valid.and_then(|valid| full(valid, observed)) {
        Some((reason, message)) if ready.is_true => ConditionState::no(reason, message),
        _ => ready,
    }
}

/// Returns a message that names the full disks and the remedies.
pub(in crate::cluster) fn full(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    let disks = |id: BrokerId| observed.broker(id).map(|broker| &broker.disks);
    let mut full = valid.brokers().flat_map(|(pool, id)| {
        let full = disks(id).into_iter().flatten().filter(|disk| disk.is_full);
        full.map(move |disk| (describe(&valid.node_name(id), disk), enlargement(valid, pool, id, disk)))
    });
    let (first, enlargement) = full.next()?;
    let others = full.count();
    let others = if others > 0 { format!(", and {others} other disks are full") } else { String::new() };
    let message = format!(
        "{first}{others}: its replicas take no records. Lower the retention of topics, delete topics or records, \
         or {enlargement}"
    );
    Some((Reason::DiskFull, message))
}

fn enlargement(valid: &ValidatedCluster, pool: &ValidatedPool, id: BrokerId, disk: &ObservedDisk) -> String {
    match volume_of(pool, disk).filter(|_| !pool.storage.is_ephemeral) {
        Some(volume) => {
            let claim = valid.names.claim(&volume.name, &pool.name, id);
            format!("raise storage.size, which enlarges volume claims such as {claim}")
        }
        None => "make room on the disk of the node".to_owned(),
    }
}

fn describe(node: &str, disk: &ObservedDisk) -> String {
    let free = disk.free_bytes.map_or_else(|| "no".to_owned(), |bytes| format!("only {} MiB", bytes >> 20));
    format!("The log directory {} of {node} has {free} free space", disk.path)
}
