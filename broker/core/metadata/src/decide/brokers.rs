//! Registration of brokers and controllers.

use super::{
    Change, DataLoss, Refused, Rules, change::TopicRules, fencing::fence_record, follow_up::step_limit,
};
use crate::{Endpoint, FeatureRange, Image, Partition, Record, Release, mutants};
use klamm_protocol::{ErrorCode, RegisterBrokerRecord, RegisterControllerRecord, UnregisterControllerRecord};
use klamm_settings::{METADATA_VERSION, METADATA_VERSION_4_4};
use klamm_types::{BrokerEpoch, BrokerId, DirectoryId, Offset, Str, Uuid};
use std::collections::BTreeSet;

/// Registration request of a node.
#[derive(Clone, Debug)]
pub struct Registration {
    pub id: BrokerId,
    /// Random id of the process.
    pub incarnation: Uuid,
    pub endpoints: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<Str>,
    pub directories: Vec<DirectoryId>,
    /// Broker epoch at the last clean shutdown; −1 after a crash (KIP-966); or [`Self::epoch_of_empty`].
    pub previous_epoch: BrokerEpoch,
}

impl Default for Registration {
    /// A node of this release.
    fn default() -> Self {
        Self::of(Release::THIS)
    }
}

impl Registration {
    /// An initial voter gets the same directory id on a new disk. This previous epoch says that the directory with this
    /// index is empty nevertheless. Kafka takes it for a crash.
    #[must_use]
    pub fn epoch_of_empty(index: usize) -> BrokerEpoch {
        BrokerEpoch(-2 - index as i64)
    }

    /// Returns the index of the directory that `previous_epoch` calls empty.
    #[must_use]
    pub fn empty_directory(&self) -> Option<usize> {
        (0..self.directories.len()).find(|index| Self::epoch_of_empty(*index) == self.previous_epoch)
    }

    /// A node that supports the features of `release`.
    #[must_use]
    pub fn of(release: &Release) -> Self {
        let served = |one: &crate::SupportedFeature| FeatureRange {
            name: Str::from_static(one.name),
            min: one.min,
            max: one.max,
        };
        Self {
            id: BrokerId::default(),
            incarnation: Uuid::default(),
            endpoints: Vec::new(),
            features: release.features.iter().map(served).collect(),
            rack: None,
            directories: Vec::new(),
            previous_epoch: BrokerEpoch(-1),
        }
    }
}

/// Registers a broker as fenced. A new process of the broker takes its replicas out of their ISRs.
///
/// The broker epoch is `at`, the offset of the first record. A process that registers again keeps its epoch. `has_session`: a
/// process with this id has sent a heartbeat within the session timeout.
///
/// # Errors
/// `DUPLICATE_BROKER_REGISTRATION` if another process with this id is alive; `INVALID_REGISTRATION`; `UNSUPPORTED_VERSION`.
pub fn register_broker(
    rules: Rules<'_>,
    new: &Registration,
    has_session: bool,
    at: Offset,
) -> Result<(BrokerEpoch, Vec<Record>), Refused> {
    check_broker(rules.image, new, has_session)?;

    let same = rules.image.broker(new.id).filter(|broker| broker.incarnation == new.incarnation);
    let epoch = same.map_or(BrokerEpoch(at.0), |broker| broker.epoch);
    // a failed directory stays offline until the process ends
    let directories = same.map_or(&new.directories, |broker| &broker.directories);
    let record = RegisterBrokerRecord {
        broker_id: new.id.0,
        incarnation_id: new.incarnation,
        broker_epoch: epoch.0,
        end_points: new.endpoints.iter().map(Into::into).collect(),
        features: new.features.iter().map(Into::into).collect(),
        rack: new.rack.clone(),
        fenced: same.is_none_or(|broker| broker.fenced),
        in_controlled_shutdown: same.is_some_and(|broker| broker.in_controlled_shutdown),
        log_dirs: directories.iter().map(|id| id.0).collect(),
        ..Default::default()
    };
    let mut records = vec![Record::from(record)];
    if same.is_none() {
        records.extend(replace_process(rules, new, usize::MAX));
        records.extend(unregister_former_controller(rules.image, new));
    }
    Ok((epoch, records))
}

/// The next step before [`register_broker`]. Returns no records if that decision can take the remaining partitions.
///
/// The registration comes last, because the image does not say afterwards whether the former process has lost records.
/// The broker repeats its request until then, also to another active controller. The first step fences the former
/// process, so that it is not elected again.
///
/// # Errors
/// The errors of [`register_broker`].
pub fn step_before_registration(
    rules: Rules<'_>,
    new: &Registration,
    has_session: bool,
) -> Result<Vec<Record>, Refused> {
    check_broker(rules.image, new, has_session)?;

    let former = rules.image.broker(new.id).filter(|broker| broker.incarnation != new.incarnation);
    let limit = step_limit(rules);
    let Some(former) = former.filter(|_| limit < usize::MAX) else { return Ok(Vec::new()) };

    let changes = replace_process(rules, new, limit);
    if changes.len() < limit {
        return Ok(Vec::new());
    }
    Ok(fence_record(former).into_iter().chain(changes).collect())
}

fn check_broker(image: &Image, new: &Registration, has_session: bool) -> Result<(), Refused> {
    if let Some(other) = image.broker(new.id).filter(|one| one.incarnation != new.incarnation && has_session)
    {
        let text = format!(
            "broker {} is registered in epoch {} by another process that is alive: stop it, or use another node.id",
            new.id, other.epoch
        );
        return Err(Refused::new(ErrorCode::DuplicateBrokerRegistration, text));
    }

    check_directories(image, new)?;
    check_features(image, "broker", new)
}

/// The record that ends the registration of a controller, which would block later upgrades of features.
///
/// Klamm reads it at each level. So without Kafka, it also removes a controller that blocks the level of 4.4 itself.
///
/// # Errors
/// `INVALID_REQUEST` for a voter, `UNSUPPORTED_VERSION`, `CONTROLLER_ID_NOT_REGISTERED`.
pub fn unregister_controller(image: &Image, voters: &[BrokerId], id: BrokerId) -> Result<Record, Refused> {
    // without its registration, a voter would not keep a level that it cannot read from being finalized
    if voters.contains(&id) {
        let text = format!("controller {id} is a voter: remove it from the quorum first");
        return Err(Refused::new(ErrorCode::InvalidRequest, text));
    }

    let may_meet_kafka = image.has_kafka_nodes() || super::migration::is_trial(image);
    if may_meet_kafka && image.features.level(METADATA_VERSION) < METADATA_VERSION_4_4 {
        let text = format!("Apache Kafka needs {METADATA_VERSION} 4.4-IV2 to unregister a controller");
        return Err(Refused::new(ErrorCode::UnsupportedVersion, text));
    }

    if !image.controllers().any(|one| one.id == id) {
        return Err(Refused::new(
            ErrorCode::ControllerIdNotRegistered,
            format!("controller {id} is not registered"),
        ));
    }
    Ok(UnregisterControllerRecord { controller_id: id.0 }.into())
}

/// Ends the controller registration of a node that is now only a broker. It would block later upgrades of features, and
/// hand-overs would go to a listener that is closed.
///
/// A process of Klamm with both roles registers as controller first, with the same incarnation. Kafka does not, and
/// before 4.4 it cannot read the record.
fn unregister_former_controller(image: &Image, new: &Registration) -> Option<Record> {
    let is_former = image.controllers().any(|one| one.id == new.id && one.incarnation != new.incarnation);
    let may_meet_kafka = image.has_kafka_nodes()
        || super::migration::is_trial(image)
        || FeatureRange::program_of(&new.features).is_kafka();

    (is_former && !may_meet_kafka).then(|| UnregisterControllerRecord { controller_id: new.id.0 }.into())
}

/// The replicas of an ended process leave the ISR. After a crash or with a new volume they also leave the ELR.
fn replace_process(rules: Rules<'_>, new: &Registration, most: usize) -> Vec<Record> {
    let is_clean = rules.image.broker(new.id).is_some_and(|broker| broker.epoch == new.previous_epoch)
        || mutants::AssumeCleanShutdown.active();
    let empty = new.empty_directory().map(|index| new.directories[index]);
    let has_new_volume = |partition: &Partition| {
        // An only replica can cut no other one, and continues from the bucket.
        let is_empty = |id| empty == Some(id) && partition.replicas.len() > 1;
        let directory = partition.directory_of(new.id);
        directory.is_some_and(|id| !id.is_reserved() && (!new.directories.contains(&id) || is_empty(id)))
            && !mutants::ElectEmptyReplica.active()
    };
    let concerned = |partition: &Partition| {
        partition.isr.contains(&new.id)
            || partition.elr.contains(&new.id)
            || partition.leader == new.id
            || has_new_volume(partition)
    };
    change_first(rules, most, concerned, |change| {
        let volume = has_new_volume(&change.to);
        let may_have_lost = volume || (!is_clean && rules.has_elr());
        change.going = Some(new.id);
        change.to.isr.retain(|id| *id != new.id);
        let may_have_lost = may_have_lost && !mutants::ElectEmptyReplica.active();
        change.data_loss = may_have_lost.then_some(DataLoss { broker: new.id, volume });
        if volume {
            let place = change.to.replicas.iter().position(|id| *id == new.id);
            if let Some(directory) = place.and_then(|place| change.to.directories.get_mut(place)) {
                *directory = match new.directories.as_slice() {
                    [only] => *only,
                    _ => DirectoryId::UNASSIGNED,
                };
            }
        }
    })
}

/// Records of a change to each of the `concerned` partitions.
pub(super) fn change_each(
    rules: Rules<'_>,
    concerned: impl Fn(&Partition) -> bool,
    change: impl FnMut(&mut Change<'_>),
) -> Vec<Record> {
    change_first(rules, usize::MAX, concerned, change)
}

/// Like [`change_each`], but ends after `most` records.
pub(super) fn change_first(
    rules: Rules<'_>,
    most: usize,
    concerned: impl Fn(&Partition) -> bool,
    mut change: impl FnMut(&mut Change<'_>),
) -> Vec<Record> {
    let mut records = Vec::new();
    for topic in rules.image.topics() {
        let mut topic_rules = None;
        for (index, partition) in topic.indexed().filter(|(_, partition)| concerned(partition)) {
            let topic_rules = *topic_rules.get_or_insert_with(|| TopicRules::of(rules, topic));
            let mut one = Change::within(rules, topic_rules, index, partition);
            change(&mut one);

            records.extend(one.finish());
            if records.len() == most {
                return records;
            }
        }
    }
    records
}

fn check_directories(image: &Image, new: &Registration) -> Result<(), Refused> {
    let invalid = |text: String| Refused::new(ErrorCode::InvalidRegistration, text);
    if new.directories.is_empty() {
        return Err(invalid(format!("broker {} has no log directory", new.id)));
    }
    let mut seen = BTreeSet::new();
    for id in &new.directories {
        if id.is_reserved() {
            return Err(invalid(format!("broker {} has a log directory with the reserved id {id}", new.id)));
        }
        if !seen.insert(*id) {
            return Err(invalid(format!("broker {} has the log directory id {id} twice", new.id)));
        }
        let taken = image.brokers().find(|other| other.id != new.id && other.directories.contains(id));
        if let Some(other) = taken {
            return Err(invalid(format!(
                "the log directory {id} of broker {} belongs to broker {}: each broker needs its own volume",
                new.id, other.id
            )));
        }
    }
    Ok(())
}

/// Checks that a node supports all finalized feature levels.
fn check_features(image: &Image, what: &str, new: &Registration) -> Result<(), Refused> {
    super::migration::check_program(image, new.id, &new.features)?;
    for (name, level) in image.features.iter() {
        let range = new.features.iter().find(|one| one.name == *name);
        if range.is_none_or(|range| !(range.min..=range.max).contains(&level)) {
            let supports = range.map_or_else(
                || "does not support it".to_owned(),
                |one| format!("supports {} to {}", one.min, one.max),
            );
            return Err(Refused::new(
                ErrorCode::UnsupportedVersion,
                format!("the cluster has finalized {name} {level}, but {what} {} {supports}", new.id),
            ));
        }
    }
    Ok(())
}

/// Registers a controller.
///
/// # Errors
/// `UNSUPPORTED_VERSION` if it does not support a finalized feature level.
pub fn register_controller(image: &Image, new: &Registration) -> Result<Vec<Record>, Refused> {
    check_features(image, "controller", new)?;
    let record = RegisterControllerRecord {
        controller_id: new.id.0,
        incarnation_id: new.incarnation,
        end_points: new.endpoints.iter().map(Into::into).collect(),
        features: new.features.iter().map(Into::into).collect(),
        ..Default::default()
    };
    Ok(vec![record.into()])
}
