//! Keeps secrets out of a report.

use crate::connection::{Properties, read_unresolved};
use klamm_sdk::ConfigEntry;
use klamm_security::redaction::{self, HIDDEN, Secrets};
use std::path::Path;

/// Reads the settings of a broker or a client that `klamm up` has written. Other files are ignored.
pub fn learn_from(file: &Path, secrets: &mut Secrets) {
    let settings: Option<Properties> = match file.extension().and_then(|extension| extension.to_str()) {
        Some("properties") => read_unresolved(file).ok(),
        Some("yaml") => {
            std::fs::read_to_string(file).ok().and_then(|text| serde_saphyr::from_str(&text).ok())
        }
        _ => None,
    };
    settings.iter().flatten().for_each(|(name, value)| secrets.learn(name, value));
}

pub fn shown_value(entry: &ConfigEntry) -> Option<String> {
    if entry.sensitive {
        return Some(HIDDEN.to_owned());
    }
    entry.value.as_deref().map(|value| redaction::shown_value(&entry.name, value))
}
