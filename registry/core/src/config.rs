//! The settings and the mode of a subject, of a context, or of the whole registry.

use crate::content::Object;
use klamm_registry_formats::Level;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// The subject for which this one stands.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normalize: Option<bool>,
    /// False permits Avro defaults that do not fit their types.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_new_schemas: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_level: Option<Level>,
    /// A property of the metadata. Only versions with the same value must be compatible.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_metadata: Option<Object>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_metadata: Option<Object>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_rule_set: Option<Object>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_rule_set: Option<Object>,
}

impl Config {
    /// Takes from `lower` the fields that are not set.
    pub fn over(self, lower: &Self) -> Self {
        let lower = lower.clone();
        Self {
            alias: self.alias.or(lower.alias),
            normalize: self.normalize.or(lower.normalize),
            validate_new_schemas: self.validate_new_schemas.or(lower.validate_new_schemas),
            compatibility_level: self.compatibility_level.or(lower.compatibility_level),
            compatibility_group: self.compatibility_group.or(lower.compatibility_group),
            default_metadata: self.default_metadata.or(lower.default_metadata),
            override_metadata: self.override_metadata.or(lower.override_metadata),
            default_rule_set: self.default_rule_set.or(lower.default_rule_set),
            override_rule_set: self.override_rule_set.or(lower.override_rule_set),
        }
    }

    /// Unsets fields, by their names in JSON.
    pub fn without(&self, names: &[String]) -> Self {
        let mut fields = serde_json::json!(self);
        for name in names {
            fields[name] = serde_json::Value::Null;
        }
        serde_json::from_value(fields).expect("every field may be null")
    }

    pub fn level(&self) -> Level {
        self.compatibility_level.unwrap_or_default()
    }

    /// Returns true if new versions get metadata or rules from these settings.
    pub fn adds_to_schemas(&self) -> bool {
        [&self.default_metadata, &self.override_metadata, &self.default_rule_set, &self.override_rule_set]
            .iter()
            .any(|object| object.is_some())
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    #[default]
    #[serde(rename = "READWRITE")]
    ReadWrite,
    #[serde(rename = "READONLY")]
    ReadOnly,
    /// Read-only, whatever the modes of the subjects below are.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// New versions bring their ids, and need not be compatible.
    #[serde(rename = "IMPORT")]
    Import,
}
