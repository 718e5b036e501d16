//! Fencing and unfencing of brokers, controlled shutdown, failed log directories and unregistration.
//!
//! While a node decides or applies a change, it answers no request of the quorum. So a broker that is fenced or stops
//! loses its partitions in steps (docs/internals/large-brokers.md).

use super::{
    DataLoss, Refused, Rules, change_first,
    follow_up::{step_limit, with_missing_replicas},
};
use crate::{Broker, Image, Partition, Record, mutants};
use klamm_protocol::{BrokerRegistrationChangeRecord, ErrorCode, UnregisterBrokerRecord};
use klamm_types::{BrokerEpoch, BrokerId, DirectoryId, Offset};
use std::sync::Arc;

/// The registration of a broker in `epoch`.
///
/// # Errors
/// `BROKER_ID_NOT_REGISTERED`; `STALE_BROKER_EPOCH` if it has registered again since.
pub fn registered(image: &Image, id: BrokerId, epoch: BrokerEpoch) -> Result<&Arc<Broker>, Refused> {
    let broker = image.broker(id).ok_or_else(|| not_registered(id))?;
    if broker.epoch == epoch {
        return Ok(broker);
    }
    let text = format!("broker {id} is registered in epoch {}, not in {epoch}", broker.epoch);
    Err(Refused::new(ErrorCode::StaleBrokerEpoch, text))
}

fn not_registered(id: BrokerId) -> Refused {
    Refused::new(ErrorCode::BrokerIdNotRegistered, format!("Broker ID {id} is not currently registered"))
}

/// A BrokerHeartbeat request.
#[derive(Clone, Debug, Default)]
pub struct Heartbeat {
    pub id: BrokerId,
    pub epoch: BrokerEpoch,
    /// Offset of the last metadata record that the broker has applied.
    pub applied: Offset,
    pub want_fence: bool,
    pub want_shut_down: bool,
    /// Failed log directories.
    pub offline: Vec<DirectoryId>,
}

/// The response to a BrokerHeartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeartbeatAnswer {
    /// The broker has applied its own registration.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    /// The controlled shutdown is complete.
    pub should_shut_down: bool,
}

/// Handles a heartbeat. `handed_over`: all other brokers have applied that this one leads no partition.
///
/// # Errors
/// The errors of [`registered`].
pub fn heartbeat(
    rules: Rules<'_>,
    beat: &Heartbeat,
    handed_over: bool,
) -> Result<(HeartbeatAnswer, Vec<Record>), Refused> {
    let broker = registered(rules.image, beat.id, beat.epoch)?;
    let is_caught_up = beat.applied.0 >= beat.epoch.0;
    let answer = |is_fenced, should_shut_down| HeartbeatAnswer { is_caught_up, is_fenced, should_shut_down };
    let offline: Vec<_> = beat.offline.iter().copied().filter(|id| broker.directories.contains(id)).collect();
    if !offline.is_empty() {
        return Ok((answer(broker.fenced, false), directories_offline(rules, broker, &offline)));
    }
    Ok(match (broker.fenced, beat.want_shut_down) {
        (true, true) => (answer(true, true), Vec::new()),
        (true, false) if !beat.want_fence && is_caught_up => {
            (answer(false, false), unfence_broker(rules, beat.id, beat.epoch)?)
        }
        (true, false) => (answer(true, false), Vec::new()),
        (false, false) if beat.want_fence => {
            (answer(true, false), fence_and_follow_up(rules, beat.id, beat.epoch)?)
        }
        (false, false) => (answer(false, false), Vec::new()),
        (false, true) if beat.want_fence || (broker.in_controlled_shutdown && handed_over) => {
            (answer(true, true), fence_and_follow_up(rules, beat.id, beat.epoch)?)
        }
        (false, true) => (answer(false, false), shutdown_step(rules, broker)),
    })
}

/// The next records of a controlled shutdown. Each heartbeat takes a step, until there are none.
///
/// The first one marks the broker. It still fetches, and its leaders would otherwise add it to the ISRs again.
fn shutdown_step(rules: Rules<'_>, broker: &Broker) -> Vec<Record> {
    let mark = BrokerRegistrationChangeRecord { in_controlled_shutdown: 1, ..registration_change(broker) };
    let mark = (!broker.in_controlled_shutdown).then(|| Record::from(mark));

    let changes = remove_from_isrs(rules, broker.id, rules.step_partitions(), |_| true);
    mark.into_iter().chain(changes).collect()
}

/// One decision of [`fence_in_steps`].
#[derive(Clone, Debug)]
pub struct FencingStep {
    pub records: Vec<Record>,
    /// The broker is fenced after these records.
    pub is_last: bool,
}

/// The next decision that fences a broker, after `taken` earlier ones.
///
/// Only the last step fences the broker, and only that one leaves partitions without a leader. So each image in between
/// is an ordinary one: another controller need not know of the steps, and may find that the broker is alive.
///
/// # Errors
/// The errors of [`registered`].
pub fn fence_in_steps(
    rules: Rules<'_>,
    id: BrokerId,
    epoch: BrokerEpoch,
    taken: usize,
) -> Result<FencingStep, Refused> {
    let step = rules.step_partitions();
    let partitions: usize = rules.image.topics().map(|topic| topic.partitions.len()).sum();

    // the limit ends the steps for a broker that still reaches its leaders, and joins the ISRs again
    if !registered(rules.image, id, epoch)?.fenced && (taken + 1) * step < partitions {
        let has_successor = |one: &Partition| {
            one.isr.iter().any(|other| *other != id && rules.is_active(*other))
                || mutants::LeaveLeaderlessBeforeFence.active()
        };
        let records = remove_from_isrs(rules, id, step, has_successor);
        if records.len() == step {
            return Ok(FencingStep { records, is_last: false });
        }
    }

    Ok(FencingStep { records: fence_and_follow_up(rules, id, epoch)?, is_last: true })
}

/// Like [`fence_broker`]. If that is more than a step, the partitions that no other replica can lead are left to
/// [`super::follow_up()`]. They lose nothing by waiting.
///
/// # Errors
/// The errors of [`registered`].
pub fn fence_and_follow_up(
    rules: Rules<'_>,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<Vec<Record>, Refused> {
    let broker = registered(rules.image, id, epoch)?;
    let partitions = rules.image.topics().flat_map(|topic| &topic.partitions);
    if partitions.filter(|one| one.isr.contains(&id)).count() <= step_limit(rules) {
        return fence_broker(rules, id, epoch);
    }

    let has_successor =
        |one: &Partition| one.isr.iter().chain(&one.elr).any(|other| *other != id && rules.is_active(*other));
    let changes = remove_from_isrs(rules, id, usize::MAX, has_successor);
    Ok(fence_record(broker).into_iter().chain(changes).collect())
}

/// Records that fence a broker. It loses its leaderships and leaves all ISRs.
///
/// # Errors
/// The errors of [`registered`].
pub fn fence_broker(rules: Rules<'_>, id: BrokerId, epoch: BrokerEpoch) -> Result<Vec<Record>, Refused> {
    let broker = registered(rules.image, id, epoch)?;
    let changes = remove_from_isrs(rules, id, usize::MAX, |_| true);

    Ok(fence_record(broker).into_iter().chain(changes).collect())
}

/// Returns `None` if the broker is fenced already.
pub(super) fn fence_record(broker: &Broker) -> Option<Record> {
    let record = BrokerRegistrationChangeRecord { fenced: 1, ..registration_change(broker) };
    (!broker.fenced).then(|| record.into())
}

/// Changes of up to `most` `chosen` partitions, after which the broker neither leads them nor is in sync. It stays a
/// replica.
fn remove_from_isrs(
    rules: Rules<'_>,
    id: BrokerId,
    most: usize,
    chosen: impl Fn(&Partition) -> bool,
) -> Vec<Record> {
    let concerned = |one: &Partition| (one.isr.contains(&id) || one.leader == id) && chosen(one);
    change_first(rules, most, concerned, |change| {
        change.going = Some(id);
        change.to.isr.retain(|one| *one != id);
    })
}

fn registration_change(broker: &Broker) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: broker.id.0,
        broker_epoch: broker.epoch.0,
        ..Default::default()
    }
}

/// Records that unfence a broker. The broker becomes the leader of partitions without a leader if it is in their ISR or ELR.
/// Topics that were created with too few brokers get more replicas. [`super::follow_up()`] takes further steps.
///
/// # Errors
/// The errors of [`registered`].
pub fn unfence_broker(rules: Rules<'_>, id: BrokerId, epoch: BrokerEpoch) -> Result<Vec<Record>, Refused> {
    let broker = registered(rules.image, id, epoch)?;
    let record = BrokerRegistrationChangeRecord { fenced: -1, ..registration_change(broker) };
    let mut records = vec![Record::from(record)];
    let leaderless = |one: &Partition| !one.has_leader() && one.replicas.contains(&id);
    records.extend(change_first(rules, step_limit(rules), leaderless, |change| change.coming = Some(id)));

    Ok(with_missing_replicas(rules, records))
}

/// Marks log directories as failed. Their replicas leave the ISR and the ELR, since they may have lost records.
/// [`super::follow_up()`] takes further steps.
fn directories_offline(rules: Rules<'_>, broker: &Broker, offline: &[DirectoryId]) -> Vec<Record> {
    let left: Vec<_> = broker.directories.iter().filter(|id| !offline.contains(id)).map(|id| id.0).collect();
    let mut record = registration_change(broker);
    if left.is_empty() {
        // no directory is left: the broker is fenced, since an empty list in the record means "no change"
        if broker.fenced {
            return Vec::new();
        }
        record.fenced = 1;
    }
    record.log_dirs = left;
    let mut records = vec![Record::from(record)];
    let concerned = |one: &Partition| one.directory_of(broker.id).is_some_and(|id| offline.contains(&id));
    records.extend(change_first(rules, step_limit(rules), concerned, |change| {
        change.going = Some(broker.id);
        change.to.isr.retain(|one| *one != broker.id);
        change.data_loss = Some(DataLoss { broker: broker.id, volume: false });
    }));
    records
}

/// Records that unregister a broker. It stays a replica of its partitions until they are reassigned.
///
/// # Errors
/// `BROKER_ID_NOT_REGISTERED`.
pub fn unregister_broker(rules: Rules<'_>, id: BrokerId) -> Result<Vec<Record>, Refused> {
    let broker = rules.image.broker(id).ok_or_else(|| not_registered(id))?;
    let mut records = remove_from_isrs(rules, id, usize::MAX, |_| true);
    records.push(UnregisterBrokerRecord { broker_id: id.0, broker_epoch: broker.epoch.0 }.into());
    Ok(records)
}
