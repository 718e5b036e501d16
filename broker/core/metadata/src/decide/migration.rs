//! The trial of Klamm in a cluster of Apache Kafka: until its end, the metadata stays what that Kafka can take back
//! (ADR 65).
//!
//! A cluster is in its trial while a controller of Kafka is registered. The last of these registrations can be replaced
//! only by an active controller of Klamm, which first stores a marker. So the trial outlasts Kafka's last node.

use super::{
    Refused, apply,
    hidden::{Fields, KAFKA_LEVELS, MIGRATION, Value},
    newer_features, update_features,
};
use crate::{FeatureRange, Image, Record, Release};
use klamm_protocol::{ErrorCode, UnregisterControllerRecord};
use klamm_settings::{METADATA_VERSION, METADATA_VERSION_4_4, SKIP_DAMAGED, Values, migration::Stage};
use klamm_types::{BrokerId, Str};
use std::collections::BTreeMap;

/// Settings of topics and groups that Kafka does not know. It drops them, or refuses each later change of the topic.
const OWN_SETTINGS: [&str; 2] = ["klamm.", "confluent."];

/// The same for Kafka before 4.4.
const SETTINGS_OF_4_4: [&str; 10] = [
    "consumer.assignor.offload.",
    "errors.deadletterqueue.",
    "max.decompressed.message.bytes",
    "remote.copy.lag.",
    "share.assignor.offload.",
    "streams.acceptable.recovery.lag",
    "streams.assignor.",
    "streams.num.warmup.replicas",
    "streams.rack.aware.",
    "streams.task.offset.",
];

const REMEDY: &str = "close the rollback window with `klamm migrate finish` first";

impl Value for Stage {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        Self::of_name(fields.next()?)
    }

    fn text(&self) -> String {
        self.name().to_owned()
    }
}

/// A malformed stage keeps the way back to Kafka open.
#[must_use]
pub fn migration_stage(image: &Image) -> Stage {
    let stored = MIGRATION.stored(image).map(|text| Stage::from_text(text).unwrap_or(Stage::Trial));
    let is_of_kafka = image.has_kafka_controllers() || image.has_level_of_kafka();
    stored.unwrap_or(if is_of_kafka { Stage::Trial } else { Stage::None })
}

pub(super) fn is_trial(image: &Image) -> bool {
    migration_stage(image) == Stage::Trial
}

/// Records that keep the markers of the trial current. The active controller proposes them before each decision.
#[must_use]
pub fn mark_trial(image: &Image) -> Vec<Record> {
    if !image.has_kafka_controllers() || !is_trial(image) {
        return Vec::new();
    }

    let levels = Some(kafka_levels(image));
    let stage = MIGRATION.stored(image).is_none().then(|| MIGRATION.set(Some(&Stage::Trial)));
    let levels = (KAFKA_LEVELS.of(image) != levels).then(|| KAFKA_LEVELS.set(levels.as_ref()));
    stage.into_iter().chain(levels).collect()
}

/// The highest levels that all controllers of Kafka support, or that the last of them supported.
fn kafka_levels(image: &Image) -> BTreeMap<Str, i16> {
    let controllers: Vec<_> = image.controllers().filter(|one| one.program().is_kafka()).collect();
    let Some(first) = controllers.first() else {
        return KAFKA_LEVELS.of(image).unwrap_or_default();
    };

    let mut levels: BTreeMap<_, _> = first.features.iter().map(|one| (one.name.clone(), one.max)).collect();
    for controller in &controllers {
        for (name, level) in &mut levels {
            let range = controller.features.iter().find(|one| one.name == *name);
            *level = range.map_or(0, |range| range.max.min(*level));
        }
    }
    levels
}

pub(super) fn check_level(image: &Image, name: &str, level: i16) -> Result<(), Refused> {
    if !is_trial(image) || level <= kafka_levels(image).get(name).copied().unwrap_or(0) {
        return Ok(());
    }
    MIGRATION.check(image).and(KAFKA_LEVELS.check(image))?;
    let text = format!("the Apache Kafka of this cluster could not return at {name} {level}: {REMEDY}");
    Err(Refused::new(ErrorCode::InvalidUpdateVersion, text))
}

/// Checks the settings that a topic or a group gets. What it had before may stay.
///
/// [`SKIP_DAMAGED`] is allowed, and is removed after its use: damage can keep a replica out of sync, and neither the
/// end of the trial nor the way back begins without that replica.
pub(super) fn check_settings(image: &Image, before: &Values, values: &Values) -> Result<(), Refused> {
    let mut changed = values.iter().filter(|(name, value)| before.get(*name) != Some(value));
    let own = changed.find(|(name, value)| {
        let is_tiered = name.as_str() == "remote.storage.enable" && value.trim().eq_ignore_ascii_case("true");
        let is_own = OWN_SETTINGS.iter().any(|prefix| name.starts_with(prefix));
        let is_too_new = SETTINGS_OF_4_4.iter().any(|prefix| name.starts_with(prefix))
            && check_level(image, METADATA_VERSION, METADATA_VERSION_4_4).is_err();
        is_tiered || is_too_new || (is_own && name.as_str() != SKIP_DAMAGED)
    });
    match own.filter(|_| is_trial(image)) {
        None => Ok(()),
        Some((name, _)) => {
            let text = format!("Apache Kafka could not take this cluster back with {name}: {REMEDY}");
            Err(Refused::new(ErrorCode::InvalidConfig, text))
        }
    }
}

pub(super) fn check_program(image: &Image, id: BrokerId, features: &[FeatureRange]) -> Result<(), Refused> {
    if migration_stage(image) != Stage::Finished || !FeatureRange::program_of(features).is_kafka() {
        return Ok(());
    }
    let text =
        format!("node {id} runs Apache Kafka, but `klamm migrate finish` has closed the rollback window");
    Err(Refused::new(ErrorCode::UnsupportedVersion, text))
}

/// Records that end the trial, and give the cluster the feature levels of a new one. `members` are the voters, and the
/// observers that fetch the metadata log.
///
/// # Errors
/// `INVALID_UPDATE_VERSION` while a node runs Kafka, and for a cluster that never was Kafka's.
pub fn finish_migration(
    image: &Image,
    file: &Values,
    release: &Release,
    members: &[BrokerId],
) -> Result<Vec<Record>, Refused> {
    MIGRATION.check(image)?;
    let refuse = |text: String| Err(Refused::new(ErrorCode::InvalidUpdateVersion, text));
    match migration_stage(image) {
        Stage::None => return refuse("this cluster was never one of Apache Kafka".to_owned()),
        Stage::Finished => return Ok(Vec::new()),
        Stage::Trial => {}
    }

    if let Some(broker) = image.brokers().find(|one| one.program().is_kafka()) {
        return refuse(format!(
            "broker {} last ran Apache Kafka: exchange it, or remove it with `kafka-cluster unregister`",
            broker.id
        ));
    }

    // Kafka up to 4.3 keeps the registration of a removed controller for ever, and it would block the new levels
    let mut records: Vec<Record> = Vec::new();
    for controller in image.controllers().filter(|one| one.program().is_kafka()) {
        if members.contains(&controller.id) {
            return refuse(format!("controller {} last ran Apache Kafka: exchange it", controller.id));
        }
        records.push(UnregisterControllerRecord { controller_id: controller.id.0 }.into());
    }

    records.extend([MIGRATION.set(Some(&Stage::Finished)), KAFKA_LEVELS.set(None)]);

    let mut next = image.clone();
    apply(&mut next, &records)?;
    records.extend(update_features(&next, file, &newer_features(&next, release))?);
    Ok(records)
}

/// Returns true if new transactional producers are served. Level 0 keeps the way back to a version of Klamm without
/// transactions open (docs/internals/migration.md), but in a cluster of Kafka it only selects the oldest protocol.
#[must_use]
pub fn serves_transactions(image: &Image) -> bool {
    image.features.level(klamm_settings::TRANSACTION_VERSION) > 0 || is_trial(image)
}
