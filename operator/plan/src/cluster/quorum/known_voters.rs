//! The voters of a quorum that has no leader to report them.
//!
//! The volume claims of the voters record them, because the Cluster and its status may be deleted or restored without
//! the volumes.

use crate::cluster::{Observed, Step, ValidatedCluster};
use klamm_operator_api::{BrokerStatus, ControllerRole};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// The log directory of each voter, if it is known.
pub(in crate::cluster) type Voters = BTreeMap<BrokerId, Option<String>>;

/// Records the voters on their claims, and on all claims that have an older record.
pub(in crate::cluster) fn record(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Step> {
    // The voters of a static quorum have no directories.
    let Some(quorum) = observed.quorum_members.as_ref().filter(|_| !cluster.is_on_trial()) else {
        return vec![];
    };
    let entries: BTreeMap<_, _> =
        quorum.voters.iter().map(|voter| (voter.broker, &voter.directory)).collect();
    let voters = Vec::from_iter(entries.iter().map(|(id, directory)| format!("{id}={directory}"))).join(",");
    let step = |(pool, id): (&crate::cluster::ValidatedPool, BrokerId)| {
        let claim = observed
            .claims
            .get(&id)
            .filter(|claim| claim.cluster_id.is_some() && !claim.terminating && !claim.retired)?;
        let is_due = claim.voters.as_ref().map_or(entries.contains_key(&id), |recorded| *recorded != voters);
        let name = cluster.names.claim(&pool.storage.metadata_volume().name, &pool.name, id);
        is_due.then(|| Step::RecordVoters { claim: name, uid: claim.uid.clone(), voters: voters.clone() })
    };
    cluster.brokers().filter_map(step).collect()
}

/// Returns the record of the volume with the longest metadata log. Claims of earlier operators have none; the status
/// then has the voters, or they are unknown and the result is empty.
pub(in crate::cluster) fn read(observed: &Observed) -> Voters {
    let log_end = |id| observed.broker(id).and_then(|broker| broker.metadata.as_ref()).map(|one| one.log_end);
    let claims = observed.claims.iter().filter(|(_, claim)| !claim.retired);
    let records = claims.filter_map(|(id, claim)| Some((log_end(*id), parse(claim.voters.as_ref()?)?)));
    records.max_by_key(|(log_end, _)| *log_end).map_or_else(|| of_status(observed), |(_, voters)| voters)
}

pub(in crate::cluster) fn parse(text: &str) -> Option<Voters> {
    let voter = |entry: &str| {
        let (id, directory) = entry.split_once('=')?;
        Some((BrokerId(id.parse().ok()?), Some(directory.to_owned())))
    };
    text.split(',').map(voter).collect()
}

fn of_status(observed: &Observed) -> Voters {
    let is_voter =
        |one: &&BrokerStatus| matches!(one.controller, Some(ControllerRole::Leader | ControllerRole::Voter));
    let brokers = crate::cluster::status::previous_nodes(&observed.cluster);
    brokers.filter(is_voter).map(|one| (BrokerId(one.id), one.directory_id.clone())).collect()
}
