//! Changes of client quotas (KIP-546).

use super::Refused;
use crate::{Image, QuotaEntity, Record, image::quota_record};
use klamm_protocol::ErrorCode;
use klamm_types::Str;
use std::collections::BTreeMap;

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";

/// Kinds of values, by Kafka's types.
#[derive(Clone, Copy)]
enum Kind {
    Fraction,
    /// A whole number up to this one, and the name of its type in messages.
    Whole(f64, &'static str),
}

const OF_CLIENTS: [(&str, Kind); 4] = [
    ("producer_byte_rate", Kind::Whole(i64::MAX as f64, "a LONG")),
    ("consumer_byte_rate", Kind::Whole(i64::MAX as f64, "a LONG")),
    ("request_percentage", Kind::Fraction),
    ("controller_mutation_rate", Kind::Fraction),
];
const OF_ADDRESSES: [(&str, Kind); 1] =
    [("connection_creation_rate", Kind::Whole(i32::MAX as f64, "an INT"))];

/// Sets and removes limits of one entity. `None` removes a limit.
///
/// # Errors
/// `INVALID_REQUEST`.
pub fn alter_quotas(
    image: &Image,
    entity: &QuotaEntity,
    changes: &[(Str, Option<f64>)],
) -> Result<Vec<Record>, Refused> {
    check_entity(entity)?;
    let limits: &[(&str, Kind)] = if entity.contains_key(IP) { &OF_ADDRESSES } else { &OF_CLIENTS };
    let mut last: BTreeMap<&Str, Option<f64>> = BTreeMap::new();
    for (key, value) in changes {
        if last.insert(key, *value).is_some() {
            return invalid(format!("Duplicate quota key {key} not updating quota for this entity"));
        }
        if let Some(value) = value {
            check_value(limits, key, *value)?;
        }
    }
    let current = image.security().quota(entity);
    let current = |key: &Str| current.and_then(|values| values.get(key)).copied();
    let changed = last.into_iter().filter(|(key, value)| current(key) != *value);
    Ok(changed.map(|(key, value)| quota_record(entity, key, value).into()).collect())
}

fn check_entity(entity: &QuotaEntity) -> Result<(), Refused> {
    if let Some(kind) = entity.keys().find(|kind| ![USER, CLIENT_ID, IP].contains(&kind.as_str())) {
        return invalid(format!("Unhandled client quota entity type: {kind}; use user, client-id or ip"));
    }
    if let Some((kind, _)) = entity.iter().find(|(_, name)| name.as_ref().is_some_and(|name| name.is_empty()))
    {
        return invalid(format!("Empty {kind} not supported"));
    }
    match entity.get(IP) {
        Some(_) if entity.len() > 1 => {
            // Kafka's text lacks the space.
            let text =
                "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
            invalid(text.to_owned())
        }
        Some(Some(address)) if address.parse::<std::net::IpAddr>().is_err() => {
            invalid(format!("{address} is not a valid IP or resolvable host. Klamm takes only IP addresses."))
        }
        None if entity.is_empty() => invalid("Invalid empty client quota entity".to_owned()),
        _ => Ok(()),
    }
}

fn check_value(limits: &[(&str, Kind)], key: &str, value: f64) -> Result<(), Refused> {
    /// Kafka's tolerance for whole numbers.
    const TOLERANCE: f64 = 1e-6;
    let Some((_, kind)) = limits.iter().find(|(name, _)| *name == key) else {
        let names: Vec<&str> = limits.iter().map(|(name, _)| *name).collect();
        return invalid(format!("Invalid configuration key {key}; this entity has {}", names.join(", ")));
    };
    if value.is_nan() || value <= 0.0 {
        return invalid(format!("Quota {key} must be greater than 0"));
    }
    match kind {
        Kind::Whole(max, name) if value > *max => {
            invalid(format!("Proposed value for {key} is too large for {name}."))
        }
        Kind::Whole(..) if value % 1.0 > TOLERANCE => invalid(format!("{key} cannot be a fractional value.")),
        _ => Ok(()),
    }
}

fn invalid<T>(message: String) -> Result<T, Refused> {
    Err(Refused::new(ErrorCode::InvalidRequest, message))
}
