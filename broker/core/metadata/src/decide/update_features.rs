//! Changes of finalized feature levels (KIP-584). Every node must support them.

use super::{
    CONSUMER_OFFSETS, Refused, SHARE_GROUP_STATE, TRANSACTION_STATE,
    minimum::{clear_elr, make_cluster_wide},
};
use crate::{
    ELR_VERSION, FeatureRange, Image, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_4_0,
    METADATA_VERSION_4_3, Record,
};
use klamm_protocol::{ErrorCode, FeatureLevelRecord};
use klamm_settings::{
    GROUP_VERSION, METADATA_VERSION_4_4, METADATA_VERSION_NETWORK_ACLS, SHARE_VERSION, STREAMS_VERSION,
    TRANSACTION_VERSION, Values,
};
use klamm_types::Str;

/// The features that clients use, with the topics that have their state.
const STATE_TOPICS: [(&str, &str); 4] = [
    (TRANSACTION_VERSION, TRANSACTION_STATE),
    (GROUP_VERSION, CONSUMER_OFFSETS),
    (SHARE_VERSION, SHARE_GROUP_STATE),
    (STREAMS_VERSION, CONSUMER_OFFSETS),
];

/// The levels of `metadata.version` that add metadata: cordoned log directories, ACLs for networks, and the end of a
/// controller's registration.
const WITH_NEW_METADATA: [i16; 3] =
    [METADATA_VERSION_4_3, METADATA_VERSION_NETWORK_ACLS, METADATA_VERSION_4_4];

/// Allowed direction of a level change. The values are Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeatureChange {
    Upgrade = 1,
    /// A downgrade that loses no stored metadata.
    SafeDowngrade = 2,
    /// A downgrade that may lose stored metadata.
    UnsafeDowngrade = 3,
}

impl FeatureChange {
    #[must_use]
    pub fn from_wire(number: i8) -> Option<Self> {
        [FeatureChange::Upgrade, FeatureChange::SafeDowngrade, FeatureChange::UnsafeDowngrade]
            .into_iter()
            .find(|change| *change as i8 == number)
    }
}

/// A requested feature level.
#[derive(Clone, Debug)]
pub struct FeatureUpdate {
    pub name: Str,
    /// 0 removes the feature.
    pub level: i16,
    /// `None` if the request has an unknown number.
    pub change: Option<FeatureChange>,
}

/// Records that finalize all these levels, or an error. `file` is the configuration file of the active controller.
///
/// # Errors
/// `INVALID_UPDATE_VERSION`, with the name of a node that does not support a level; `INVALID_REQUEST`.
pub fn update_features(
    image: &Image,
    file: &Values,
    updates: &[FeatureUpdate],
) -> Result<Vec<Record>, Refused> {
    let mut records = Vec::new();
    for (place, update) in updates.iter().enumerate() {
        if updates[..place].iter().any(|other| other.name == update.name) {
            let text = format!("{} is in the request twice", update.name);
            return Err(Refused::new(ErrorCode::InvalidRequest, text));
        }
        records.extend(one(image, file, update)?);
    }
    check_dependencies(image, updates)?;
    // readers need the new metadata.version for the records that depend on it
    records.sort_by_key(
        |record| !matches!(record, Record::FeatureLevel(level) if level.name == METADATA_VERSION),
    );
    Ok(records)
}

/// Kafka writes eligible leader replicas only from the `metadata.version` of 4.0 on.
fn check_dependencies(image: &Image, updates: &[FeatureUpdate]) -> Result<(), Refused> {
    let level = |name: &str| {
        updates.iter().find(|one| one.name == name).map_or(image.features.level(name), |one| one.level)
    };
    if level(ELR_VERSION) == 0 || level(METADATA_VERSION) >= METADATA_VERSION_4_0 {
        return Ok(());
    }
    let text = format!("{ELR_VERSION} 1 needs {METADATA_VERSION} {METADATA_VERSION_4_0} or higher");
    Err(Refused::new(ErrorCode::InvalidUpdateVersion, text))
}

fn one(image: &Image, file: &Values, update: &FeatureUpdate) -> Result<Vec<Record>, Refused> {
    let FeatureUpdate { name, level, change } = update;
    let invalid = |text: String| Refused::new(ErrorCode::InvalidUpdateVersion, text);
    let change = change
        .ok_or_else(|| invalid(format!("{name}: the update type is upgrade (1) or downgrade (2, 3)")))?;
    let known = image.supported_features().find(|(supported, _)| supported == name);
    let Some((_, levels)) = known else {
        return Err(invalid(format!("this version of Klamm has no feature {name}")));
    };
    if *level < 0 || (*level == 0 && *levels.start() > 0) || (*level != 0 && !levels.contains(level)) {
        let (from, to) = levels.into_inner();
        return Err(invalid(format!("{name} has levels {from} to {to}, not {level}")));
    }
    let now =
        image.finalized_features().find(|(finalized, _)| finalized == name).map_or(0, |(_, level)| level);
    if *level == now {
        return Ok(Vec::new());
    }
    if *level < now && change == FeatureChange::Upgrade {
        return Err(invalid(format!("{name} is at {now}: {level} needs a safe or an unsafe downgrade")));
    }
    if *level > now && change != FeatureChange::Upgrade {
        return Err(invalid(format!("{name} is at {now}: {level} is an upgrade")));
    }
    if name.as_str() == KRAFT_VERSION {
        return Err(invalid(format!(
            "{name} is at {now} and cannot be downgraded, since the voters are in the metadata log"
        )));
    }
    check_nodes(image, name, *level)?;
    super::migration::check_level(image, name, *level)?;
    let mut records = Vec::new();
    if *level < now {
        records.extend(downgrade(image, name, now, *level, change)?);
    } else if name.as_str() == ELR_VERSION {
        records.extend(make_cluster_wide(image, file));
    }
    records.push(FeatureLevelRecord { name: name.clone(), feature_level: *level }.into());
    Ok(records)
}

/// Records that remove metadata which the lower level does not support.
fn downgrade(
    image: &Image,
    name: &Str,
    now: i16,
    level: i16,
    change: FeatureChange,
) -> Result<Vec<Record>, Refused> {
    match name.as_str() {
        ELR_VERSION => Ok(clear_elr(image, None, false)),
        METADATA_VERSION if WITH_NEW_METADATA.iter().any(|added| level < *added && *added <= now) => {
            check_network_acls(image, level)?;
            if change == FeatureChange::UnsafeDowngrade {
                return Ok(Vec::new());
            }
            Err(Refused::new(
                ErrorCode::InvalidUpdateVersion,
                format!(
                    "{name} {level} does not support all metadata of {now}: this needs an unsafe downgrade"
                ),
            ))
        }
        _ if level == 0 && change != FeatureChange::UnsafeDowngrade => {
            check_unused(image, name).map(|()| Vec::new())
        }
        _ => Ok(Vec::new()),
    }
}

/// Not even an unsafe downgrade admits brokers that would ignore a Deny.
fn check_network_acls(image: &Image, level: i16) -> Result<(), Refused> {
    let found = image.security().acls().iter().find(|(_, acl)| acl.is_for_network());
    let Some((_, acl)) = found.filter(|_| level < METADATA_VERSION_NETWORK_ACLS) else { return Ok(()) };

    let text =
        format!("{METADATA_VERSION} {level} has no ACLs for networks: delete those for {} first", acl.host);
    Err(Refused::new(ErrorCode::InvalidUpdateVersion, text))
}

/// The controller cannot see transactions and groups. So a feature counts as used once its topic exists.
fn check_unused(image: &Image, name: &Str) -> Result<(), Refused> {
    match STATE_TOPICS.iter().find(|(feature, topic)| name == feature && image.topic(topic).is_some()) {
        None => Ok(()),
        Some((_, topic)) => Err(Refused::new(
            ErrorCode::InvalidUpdateVersion,
            format!(
                "{name} may be in use, since {topic} exists: level 0 stops its clients, and needs an unsafe downgrade"
            ),
        )),
    }
}

/// Checks that every node supports a level.
fn check_nodes(image: &Image, name: &Str, level: i16) -> Result<(), Refused> {
    let serves = |features: &[FeatureRange]| {
        let range = features.iter().find(|one| one.name == *name);
        level == 0 || range.is_some_and(|range| (range.min..=range.max).contains(&level))
    };
    let broker = image.brokers().find(|one| !serves(&one.features)).map(|one| format!("broker {}", one.id));
    let controller =
        || image.controllers().find(|one| !serves(&one.features)).map(|one| format!("controller {}", one.id));
    match broker.or_else(controller) {
        None => Ok(()),
        Some(node) => Err(Refused::new(
            ErrorCode::InvalidUpdateVersion,
            format!("{node} does not support {name} {level}: upgrade or unregister it first"),
        )),
    }
}
