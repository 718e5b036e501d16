//! Spreads the voters of a Cluster that has more controllers than voters.

use super::record::{Crowding, Place};
use crate::cluster::{Observed, choose_voters, rollout::is_ready};
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// Like [`choose_voters`], but while all candidates are ready, a voter gives way to one in an emptier zone or node.
///
/// The changes end: new voters join first, and the removal of a voter that was not chosen changes no choice.
pub(in crate::cluster) fn spread_voters(
    observed: &Observed,
    eligible: &BTreeMap<BrokerId, Option<String>>,
    current: &BTreeSet<BrokerId>,
) -> BTreeSet<BrokerId> {
    let kept = choose_voters(eligible, current);
    let place = |id: &BrokerId| {
        let pod = observed.pods.get(id).filter(|_| is_ready(observed, *id))?;
        Some((*id, Place::of(pod)?))
    };
    let Some(places) = eligible.keys().map(place).collect::<Option<BTreeMap<_, _>>>() else { return kept };

    let mut chosen = BTreeSet::new();
    for _ in 0..kept.len() {
        let crowding = |id| Crowding::at(&places[&id], chosen.iter().map(|other| &places[other]));
        let others = places.keys().copied().filter(|id| !chosen.contains(id));
        let best = others.min_by_key(|id| (crowding(*id), !current.contains(id), *id));
        chosen.extend(best);
    }
    chosen
}
