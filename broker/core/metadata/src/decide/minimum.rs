//! The cluster-wide default of `min.insync.replicas`.
//!
//! Eligible leader replicas (KIP-966) are safe only if leaders and controllers use the same minimum. A leader with a lower one
//! would commit records that an eligible replica does not have. So the value is stored in the metadata, as the setting of all
//! brokers, and single brokers must not have their own. As in Kafka, the first value is that of the active controller's file.
//!
//! Beyond Kafka, a later active controller with another value in its file replaces the stored one, unless that was set
//! dynamically. Otherwise a change of the files would have no effect. A file without the setting changes nothing.

use super::Refused;
use crate::{ELR_VERSION, Image, Record, Resource, ResourceKind};
use klamm_protocol::{ClearElrRecord, ConfigRecord, ErrorCode, PartitionChangeRecord};
use klamm_settings::Values;
use klamm_types::{BrokerId, Str};

pub(super) const MIN_IN_SYNC: &str = "min.insync.replicas";

/// Marker next to the value of all brokers. It has the same value if that comes from a file. It is not a setting, so it is
/// never shown.
pub(super) const FROM_FILE: &str = "klamm.min.insync.replicas.from.file";

/// Records with which a new active controller, whose file sets `file`, establishes the cluster-wide minimum.
#[must_use]
pub fn agree_on_minimum(image: &Image, file: &Values) -> Vec<Record> {
    let present = image.config(&Resource::all_brokers());
    match (present.get(MIN_IN_SYNC), file.get(MIN_IN_SYNC)) {
        _ if has_elr(image) && !is_cluster_wide(image) => make_cluster_wide(image, file),
        (Some(now), Some(wanted)) if now != wanted && present.get(FROM_FILE) == Some(now) => {
            let mut records = set_by_file(wanted);
            if has_elr(image) {
                records.extend(clear_elr(image, None, true));
            }
            records
        }
        _ => Vec::new(),
    }
}

/// Records that set the minimum for all brokers and remove those of single brokers.
pub(super) fn make_cluster_wide(image: &Image, file: &Values) -> Vec<Record> {
    let mut records = Vec::new();
    if !image.config(&Resource::all_brokers()).contains_key(MIN_IN_SYNC) {
        let value = file.get(MIN_IN_SYNC).cloned().unwrap_or(Str::from_static("1"));
        records.extend(set_by_file(&value));
    }
    let brokers: Vec<_> = brokers_with_minimum(image).collect();
    records.extend(brokers.iter().map(|resource| set(resource, MIN_IN_SYNC, None)));
    if has_elr(image) && !brokers.is_empty() {
        records.extend(clear_elr(image, None, true));
    }
    records
}

/// Rejects a change of a resource's settings from `before` to `values` if the minimum would no longer be cluster-wide.
///
/// # Errors
/// `INVALID_CONFIG`, as in Kafka.
pub(super) fn check_cluster_wide(
    image: &Image,
    resource: &Resource,
    before: &Values,
    values: &Values,
) -> Result<(), Refused> {
    let no = |text: &str| Err(Refused::new(ErrorCode::InvalidConfig, text));
    if !has_elr(image) || resource.kind != ResourceKind::Broker {
        return Ok(());
    }
    match (resource.name.is_empty(), before.get(MIN_IN_SYNC), values.get(MIN_IN_SYNC)) {
        (false, _, Some(_)) => no(
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled. Leaders and controllers must \
             use the same value: set it on all brokers (--entity-default), or on a topic.",
        ),
        (true, Some(_), None) => no(
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled. Leaders and controllers \
             must use the same value: set it to another value.",
        ),
        _ => Ok(()),
    }
}

/// Marks the value of all brokers as set dynamically, so that no file replaces it.
pub(super) fn forget_file(values: &mut Values) {
    values.remove(FROM_FILE);
}

fn has_elr(image: &Image) -> bool {
    image.features.level(ELR_VERSION) > 0
}

fn is_cluster_wide(image: &Image) -> bool {
    let set = image.config(&Resource::all_brokers()).contains_key(MIN_IN_SYNC);
    set && brokers_with_minimum(image).next().is_none()
}

/// Brokers with their own `min.insync.replicas`. They may be unregistered.
fn brokers_with_minimum(image: &Image) -> impl Iterator<Item = &Resource> {
    let is_one = |resource: &Resource| resource.kind == ResourceKind::Broker && !resource.name.is_empty();
    let all = image.configs().filter(move |(resource, _)| is_one(resource));
    all.filter(|(_, values)| values.contains_key(MIN_IN_SYNC)).map(|(resource, _)| resource)
}

fn set_by_file(value: &Str) -> Vec<Record> {
    [MIN_IN_SYNC, FROM_FILE].map(|name| set(&Resource::all_brokers(), name, Some(value))).into()
}

pub(super) fn set(resource: &Resource, name: &str, value: Option<&Str>) -> Record {
    Record::from(ConfigRecord {
        resource_type: resource.kind.wire(),
        resource_name: resource.name.clone(),
        name: name.into(),
        value: value.cloned(),
    })
}

/// Records that clear the ELR of one topic or of all, since it was determined with another minimum, or since the feature is
/// turned off (KIP-966).
///
/// Partitions with an empty ISR keep a possible leader. Nothing has been committed since their replicas became eligible, and no
/// other replica could ever lead. With `has_elr` they keep their ELR. Without it, the best eligible replica becomes the ISR, as
/// if the feature had never been on.
pub(super) fn clear_elr(image: &Image, topic: Option<&Str>, has_elr: bool) -> Vec<Record> {
    let ids = |all: &[BrokerId]| Some(all.iter().map(|id| id.0).collect());
    let mut records = vec![ClearElrRecord { topic_name: topic.cloned().unwrap_or_default() }.into()];
    for topic in image.topics().filter(|one| topic.is_none_or(|name| one.name == *name)) {
        for (index, partition) in (0..).zip(&topic.partitions).filter(|(_, one)| one.isr.is_empty()) {
            let (elr, last) = (&partition.elr, &partition.last_known_elr);
            let both = elr.iter().find(|id| last.contains(id)); // the last leader alone may have lost records in a crash
            let Some(last) = both.or(elr.first()).or(last.first()) else { continue };
            let same =
                PartitionChangeRecord { partition_id: index, topic_id: topic.id.0, ..Default::default() };
            records.push(Record::from(match has_elr {
                true => PartitionChangeRecord {
                    eligible_leader_replicas: ids(&partition.elr),
                    last_known_elr: ids(&partition.last_known_elr),
                    ..same
                },
                false => PartitionChangeRecord { isr: ids(&[*last]), ..same },
            }));
        }
    }
    records
}
