//! The order of the nodes, and whether one may stop now.

use super::observe::Observed;
use crate::output::counted;
use klamm_settings::migration::Program;
use klamm_types::BrokerId;

/// The nodes that do not run Klamm yet. Brokers come before separate controllers, because only a broker of Klamm can
/// say what those run. The active controller is the last of its kind, which saves elections.
pub fn remaining(observed: &Observed) -> Vec<BrokerId> {
    let mut nodes: Vec<_> =
        observed.nodes.iter().filter(|(_, node)| node.program != Some(Program::Klamm)).collect();
    nodes.sort_by_key(|(id, node)| (!node.is_broker, observed.active_controller == Some(**id), **id));
    nodes.into_iter().map(|(id, _)| *id).collect()
}

/// The reasons why no node should stop now.
pub fn reasons_to_wait(observed: &Observed) -> Vec<String> {
    let down = observed.nodes.iter().filter(|(_, node)| node.is_down);
    let mut reasons: Vec<_> = down.map(|(id, _)| format!("node {id} is down or has not caught up")).collect();

    let partitions = observed.metadata.partitions();
    let lacking: Vec<_> =
        partitions.filter(|(_, one)| one.leader.is_none() || one.has_replica_out_of_sync()).collect();
    if let Some((topic, partition)) = lacking.first() {
        let count = counted(lacking.len(), "partition");
        reasons
            .push(format!("replicas of {count} are not in sync, such as {}-{}", topic.name, partition.index));
    }
    reasons
}
