//! Decisions that only the operator requests: at the end of an upgrade, after the removal of a broker, and after a lost quorum.

use super::{
    ElectionType, FeatureChange, FeatureUpdate, Refused, Rules, apply, elect_leaders, fence_broker,
    unregister_broker,
};
use crate::{Image, Record, Release, SupportedFeature};
use klamm_protocol::{ErrorCode, UnregisterControllerRecord};
use klamm_types::{BrokerId, Str};

/// The upgrades that give the cluster the feature levels of a new cluster of this release.
#[must_use]
pub fn newer_features(image: &Image, release: &Release) -> Vec<FeatureUpdate> {
    let level = |name: &str| {
        image.finalized_features().find(|(other, _)| other.as_str() == name).map_or(0, |(_, level)| level)
    };
    let upgrade = |feature: &SupportedFeature| FeatureUpdate {
        name: Str::from_static(feature.name),
        level: feature.initial,
        change: Some(FeatureChange::Upgrade),
    };
    release.features.iter().filter(|feature| level(feature.name) < feature.initial).map(upgrade).collect()
}

/// Records that unregister a node as broker and as controller. Either registration would block later upgrades of features.
///
/// # Errors
/// `POLICY_VIOLATION` if the broker runs or has replicas.
pub fn unregister_node(rules: Rules<'_>, id: BrokerId) -> Result<Vec<Record>, Refused> {
    let mut partitions = rules.image.topics().flat_map(|topic| &topic.partitions);
    if rules.is_active(id) || partitions.any(|one| one.replicas.contains(&id)) {
        return Err(Refused::new(
            ErrorCode::PolicyViolation,
            format!("broker {id} still runs or has replicas"),
        ));
    }
    let mut records = unregister_broker(rules, id).unwrap_or_default(); // a repeated request finds no broker
    // Kafka up to 4.3 cannot read this record
    if rules.image.controllers().any(|controller| controller.id == id)
        && !super::migration::is_trial(rules.image)
    {
        records.push(UnregisterControllerRecord { controller_id: id.0 }.into());
    }
    Ok(records)
}

/// Records that fence brokers with lost volumes, and then give each partition without a leader to any replica that runs.
pub fn elect_surviving_replicas(rules: Rules<'_>, lost: &[BrokerId]) -> Result<Vec<Record>, Refused> {
    let (mut image, mut records) = (rules.image.clone(), Vec::new());
    for broker in lost.iter().filter_map(|id| rules.image.broker(*id)) {
        let fencing = fence_broker(rules.on(&image), broker.id, broker.epoch)?;
        apply(&mut image, &fencing)?;
        records.extend(fencing);
    }
    records.extend(elect_leaders(rules.on(&image), ElectionType::Unclean, None).1);
    Ok(records)
}
