//! The steps that follow a fence, an unfence or the failure of a log directory (docs/internals/large-brokers.md).
//!
//! The first decision changes the broker's registration, and from then on no other decision elects the wrong replica or
//! adds it to an ISR. The remaining work is read from the image, so a new active controller continues it.

use super::{DataLoss, Load, Rules, apply, change_first, missing_replicas::add_missing_replicas};
use crate::{Image, Partition, Record, mutants};
use klamm_types::{BrokerId, invariant};

/// In the registration of each node, because the controllers of f4136dd8 look for it. It is never finalized.
pub const STEPS_FEATURE: &str = "klamm.controller.steps";

/// The number of partitions after which a decision may leave the rest to [`follow_up`].
///
/// There is no limit beside Apache Kafka, whose controllers would not continue the steps.
pub(super) fn step_limit(rules: Rules<'_>) -> usize {
    if rules.image.has_kafka_nodes() { usize::MAX } else { rules.step_partitions() }
}

/// The next step. It takes unavailable replicas out of their ISRs, and elects leaders for partitions without one.
/// Returns no records if nothing is left to do.
///
/// A change of settings can permit an election too, such as `unclean.leader.election.enable`.
#[must_use]
pub fn follow_up(rules: Rules<'_>) -> Vec<Record> {
    let concerned = |one: &Partition| !one.has_leader() || next_to_leave(rules.image, one).is_some();
    let records = change_first(rules, step_limit(rules), concerned, |change| {
        if let Some((id, data_loss)) = next_to_leave(rules.image, &change.to) {
            change.to.isr.retain(|one| *one != id);
            change.data_loss = data_loss;
        }
    });

    if !records.is_empty() {
        return with_missing_replicas(rules, records);
    }

    if cfg!(debug_assertions) {
        let mut fenced = rules.image.brokers().filter(|one| one.fenced);
        invariant("steps_end_without_a_fenced_leader", !fenced.any(|one| rules.image.leads_any(one.id)));
    }
    records
}

/// Adds the replicas that topics lack. Only a partition with a leader can get them, so they follow the elections.
pub(super) fn with_missing_replicas(rules: Rules<'_>, mut records: Vec<Record>) -> Vec<Record> {
    let mut next = rules.image.clone();

    // the controller refuses records that do not fit their image
    if apply(&mut next, &records).is_ok() {
        records.extend(add_missing_replicas(rules.on(&next), &mut Load::of(&next)));
    }
    records
}

/// A replica of a fenced broker in the ISR, or one of a failed directory in the ISR or the ELR.
///
/// They leave one at a time, as if each broker had its own decision. The leader is last, because the partition
/// remembers the last one as having the longest log.
fn next_to_leave(image: &Image, partition: &Partition) -> Option<(BrokerId, Option<DataLoss>)> {
    let must_leave = |id: &BrokerId| {
        let broker = image.broker(*id)?;
        let has_failed = !partition.is_online_on(broker) && !mutants::ElectEmptyReplica.active();
        let data_loss = has_failed.then_some(DataLoss { broker: *id, volume: false });

        (has_failed || broker.fenced && partition.isr.contains(id)).then_some((*id, data_loss))
    };

    let members = partition.isr.iter().chain(&partition.elr);
    members.filter_map(must_leave).min_by_key(|(id, _)| *id == partition.leader)
}
