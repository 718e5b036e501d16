//! Predicts the effects of changed pools on nodes, volumes and the metadata quorum.

use super::{Effect, START_SECONDS, effect, named};
use crate::cluster::{
    ValidatedCluster, ValidatedPool, ValidatedVolume, choose_voters, size_bytes,
    status::{previous_nodes, problem::list},
};
use klamm_operator_api::{Cluster, ControllerRole, Role};
use klamm_types::BrokerId;
use std::{cmp::Ordering, collections::BTreeSet};

fn named_as(is_broker: bool, ids: &[BrokerId]) -> String {
    match ids {
        _ if is_broker => named(ids),
        [id] => format!("controller {id}"),
        ids => format!("controllers {}", list(ids)),
    }
}

/// Names nodes of one pool.
pub(super) fn named_in(cluster: &ValidatedCluster, ids: &[BrokerId]) -> String {
    named_as(cluster.with_role(Role::Broker).any(|(_, id)| ids.contains(&id)), ids)
}

pub(super) fn additions(pool: &ValidatedPool, old: Option<&ValidatedPool>) -> Option<Effect> {
    let new = pool.brokers.get(old.map_or(0, |old| old.brokers.len())..).filter(|new| !new.is_empty())?;

    let sizes = Vec::from_iter(pool.storage.volumes.iter().map(|volume| volume.size.as_str())).join(" and ");
    let volumes = match pool.storage.is_ephemeral {
        true => "ephemeral volumes".to_owned(),
        false => format!("volumes of {sizes}"),
    };
    Some(effect("add", format!("{}, with {volumes}", named_as(pool.roles.broker, new)), START_SECONDS))
}

pub(super) fn removals(cluster: &ValidatedCluster, leaving: &BTreeSet<BrokerId>) -> Vec<Effect> {
    let mut effects = vec![];
    for is_broker in [true, false] {
        let nodes =
            cluster.brokers().filter(|(pool, id)| pool.roles.broker == is_broker && leaving.contains(id));
        let mut ids: Vec<BrokerId> = nodes.map(|(_, id)| id).collect();
        ids.sort_unstable();

        if !ids.is_empty() {
            effects.push(effect("remove", named_as(is_broker, &ids), START_SECONDS));
        }
    }
    effects
}

/// The limit of an ephemeral volume is part of the pod template, so its change is a restart.
pub(super) fn resize(old: &ValidatedPool, new: &ValidatedPool) -> Vec<Effect> {
    let nodes = named_as(old.roles.broker, &old.brokers);
    let resize = |(from, to): (&ValidatedVolume, &ValidatedVolume)| {
        let name = if old.storage.volumes.len() > 1 { format!(" {}", to.name) } else { String::new() };
        let volumes = format!("the volumes{name} of {nodes}");
        match size_bytes(&to.size).cmp(&size_bytes(&from.size)) {
            Ordering::Equal => None,
            Ordering::Greater => {
                Some(effect("resize", format!("{volumes} from {} to {}", from.size, to.size), 0))
            }
            Ordering::Less => Some(effect("warn", format!("{volumes} do not shrink to {}", to.size), 0)),
        }
    };

    let volumes = old.storage.volumes.iter().zip(&new.storage.volumes);
    volumes.filter(|_| !new.storage.is_ephemeral).filter_map(resize).collect()
}

pub(super) fn annotations(old: &ValidatedPool, new: &ValidatedPool) -> Option<Effect> {
    let detail =
        format!("the annotations of the volume claims of {}", named_as(old.roles.broker, &old.brokers));
    (old.storage.annotations != new.storage.annotations).then(|| effect("configure", detail, 0))
}

pub(super) fn lost_volumes(pool: &ValidatedPool, restarted: &[BrokerId]) -> Option<Effect> {
    let detail = format!(
        "a restart empties the ephemeral volumes of {}, and waits until other nodes have their data",
        named_as(pool.roles.broker, restarted)
    );
    pool.storage.is_ephemeral.then(|| effect("warn", detail, 0))
}

/// Predicts the voters if the quorum moves between pools with different roles. The racks of new nodes are unknown, so
/// the operator may choose others of the same pools.
pub(super) fn quorum(
    current: &Cluster,
    before: &ValidatedCluster,
    last: &ValidatedCluster,
) -> Option<Effect> {
    if before.brokers().chain(last.brokers()).all(|(pool, _)| pool.roles.broker && pool.roles.controller) {
        return None;
    }

    let voters: BTreeSet<BrokerId> = previous_nodes(current)
        .filter(|node| matches!(node.controller, Some(ControllerRole::Leader | ControllerRole::Voter)))
        .map(|node| BrokerId(node.id))
        .collect();
    let eligible = last.with_role(Role::Controller).map(|(_, id)| (id, None)).collect();
    let desired = choose_voters(&eligible, &voters);
    if voters.is_empty() || desired == voters {
        return None;
    }

    let changes = voters.symmetric_difference(&desired).count() as u64;
    let detail = format!(
        "the votes of the metadata quorum from {} to {}, one at a time",
        list(&Vec::from_iter(voters)),
        list(&Vec::from_iter(desired))
    );
    Some(effect("move", detail, changes))
}
