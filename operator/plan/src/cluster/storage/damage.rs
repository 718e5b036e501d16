//! Damaged logs and their repair (`docs/guides/damage.md`). The brokers repair by themselves; the operator reports it.

use crate::{
    ConditionState, Reason,
    cluster::{Observed, status::problem::list},
};
use klamm_types::BrokerId;

/// Condition that is true while a broker has records that it cannot read.
pub(in crate::cluster) const CONDITION: &str = "Damaged";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedDamage {
    /// Number of damaged partitions.
    pub partitions: u64,
    /// Some of them. Those with unavailable offsets come first.
    pub examples: Vec<DamagedPartition>,
    /// Since the start of the broker.
    pub repaired_segments: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DamagedPartition {
    pub topic: String,
    pub index: i32,
    /// The first offset of each range that no other replica has provided.
    pub unavailable_offsets: Vec<i64>,
}

/// Returns the condition [`CONDITION`]. It stays as it was while no broker reports, and it stays true while a broker
/// does not answer: that may be the damaged one.
pub(in crate::cluster) fn condition(observed: &Observed) -> Option<ConditionState> {
    let report = |id: &BrokerId| Some((*id, observed.broker(*id)?.damage.as_ref()?));
    let reports: Vec<_> = observed.brokers.keys().filter_map(report).collect();
    let conditions = observed.cluster.status.as_ref().and_then(|status| status.conditions.as_ref());
    let is_silent = |id: &BrokerId| observed.broker(*id).is_none_or(|broker| !broker.serving);
    let previous = ConditionState::find(conditions, CONDITION)
        .filter(|old| reports.is_empty() || (old.is_true && observed.with_volumes().any(is_silent)));
    unavailable(&reports).or_else(|| repairing(&reports)).or(previous).or_else(|| whole(&reports))
}

type Report<'a> = (BrokerId, &'a ObservedDamage);

fn unavailable(reports: &[Report<'_>]) -> Option<ConditionState> {
    let mut places = vec![];
    for (id, damage) in reports {
        for DamagedPartition { topic, index, unavailable_offsets } in &damage.examples {
            let place = |offset| format!("{topic}-{index} at offset {offset} on broker {id}");
            places.extend(unavailable_offsets.iter().map(place));
        }
    }
    let message = format!(
        "No replica provides the damaged records of {}. Bring the other replicas back, or give the records up with \
         the topic setting klamm.skip.damaged",
        places.join(", ")
    );
    (!places.is_empty()).then(|| ConditionState::yes(Reason::RecordsUnavailable, message))
}

fn repairing(reports: &[Report<'_>]) -> Option<ConditionState> {
    let describe = |(id, damage): &Report<'_>| {
        let names: Vec<_> =
            damage.examples.iter().map(|one| format!("{}-{}", one.topic, one.index)).collect();
        format!("Damaged partitions that broker {id} repairs: {} ({})", damage.partitions, names.join(", "))
    };
    let all: Vec<_> = reports.iter().filter(|(_, damage)| damage.partitions > 0).map(describe).collect();
    (!all.is_empty()).then(|| ConditionState::yes(Reason::Repairing, all.join(". ")))
}

fn whole(reports: &[Report<'_>]) -> Option<ConditionState> {
    let repaired = || reports.iter().filter(|(_, damage)| damage.repaired_segments > 0);
    let count: u64 = repaired().map(|(_, damage)| damage.repaired_segments).sum();
    if count == 0 {
        return (!reports.is_empty())
            .then(|| ConditionState::no(Reason::NoDamage, "No broker reports damage"));
    }
    let ids = list(&Vec::from_iter(repaired().map(|(id, _)| *id)));
    let message = format!("Segments that were repaired: {count}. Check the disks of these brokers: {ids}");
    Some(ConditionState::no(Reason::Repaired, message))
}
