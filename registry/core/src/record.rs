//! The records of `_schemas`, in the JSON of Confluent's Schema Registry.
//!
//! Compaction compares the bytes of keys. So keys have Confluent's fields in Confluent's order.

use crate::{
    config::{Config, Mode},
    content::{Content, Guid, Object, Reference},
    subject::Subject,
};
use klamm_registry_formats::Format;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    Version {
        subject: Subject,
        version: i32,
        value: Option<VersionValue>,
    },
    /// The versions up to this one are soft-deleted.
    DeleteSubject {
        subject: Subject,
        version: Option<i32>,
    },
    Config {
        scope: Subject,
        config: Option<Box<Config>>,
    },
    Mode {
        scope: Subject,
        mode: Option<Mode>,
    },
    /// The highest id of each context. It survives the compaction of a version that was deleted permanently, so that
    /// the id is not given again. Its key is that of a no-op, which other registries skip.
    LastIds(BTreeMap<String, i32>),
    /// Repeats a tombstone of the same batch, with the key as another registry has spelled it.
    ForeignTombstone(String),
    /// A record of another registry that changes nothing here.
    Other,
}

#[derive(Clone, Debug, PartialEq)]
pub struct VersionValue {
    pub id: i32,
    /// Older registries write none.
    pub guid: Option<Guid>,
    pub content: Content,
    pub deleted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedRecord {
    pub key: String,
    pub value: Option<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("a record of _schemas is unreadable: {0}")]
pub struct UnreadableRecord(#[from] serde_json::Error);

#[derive(Deserialize)]
struct Key {
    keytype: String,
    subject: Option<Subject>,
    #[serde(default)]
    version: i32,
}

/// The fields of [`Content`] stand here again, because `flatten` would double the time of a load.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredVersion {
    id: i32,
    guid: Option<Guid>,
    schema_type: Option<Format>,
    references: Option<Vec<Reference>>,
    metadata: Option<Box<Object>>,
    rule_set: Option<Box<Object>>,
    schema: String,
    #[serde(default)]
    deleted: bool,
}

#[derive(Serialize)]
struct WrittenVersion<'a> {
    subject: &'a Subject,
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<Guid>,
    #[serde(flatten)]
    content: &'a Content,
    deleted: bool,
}

#[derive(Deserialize)]
struct StoredDeletion {
    version: i32,
}

#[derive(Deserialize)]
struct StoredMode {
    mode: Mode,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredLastIds {
    last_ids: BTreeMap<String, i32>,
}

impl Record {
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Self, UnreadableRecord> {
        fn read<T: serde::de::DeserializeOwned>(value: Option<&[u8]>) -> serde_json::Result<Option<T>> {
            value.filter(|value| !value.is_empty()).map_or(Ok(None), serde_json::from_slice)
        }
        let Key { keytype, subject, version } = serde_json::from_slice(key)?;
        let subject = subject.unwrap_or_default();
        Ok(match keytype.as_str() {
            "SCHEMA" => {
                Self::Version { subject, version, value: read(value)?.map(StoredVersion::into_value) }
            }
            "DELETE_SUBJECT" => Self::DeleteSubject {
                subject,
                version: read::<StoredDeletion>(value)?.map(|one| one.version),
            },
            "CONFIG" => Self::Config { scope: subject, config: read(value)? },
            "MODE" => Self::Mode { scope: subject, mode: read::<StoredMode>(value)?.map(|one| one.mode) },
            "NOOP" => match read::<StoredLastIds>(value) {
                Ok(Some(stored)) => Self::LastIds(stored.last_ids),
                _ => Self::Other,
            },
            _ => Self::Other,
        })
    }

    /// Reserves the id of a version that cannot be decoded, such as one in a format of a plug-in.
    pub(crate) fn salvage(key: &[u8], value: &[u8]) -> Option<Self> {
        let subject = serde_json::from_slice::<Key>(key).ok()?.subject?;
        let id = serde_json::from_slice::<serde_json::Value>(value).ok()?.get("id")?.as_i64()?;
        Some(Self::LastIds(BTreeMap::from([(subject.context().to_owned(), id.try_into().ok()?)])))
    }

    /// Returns `None` for [`Record::Other`].
    #[must_use]
    pub fn encode(&self) -> Option<EncodedRecord> {
        let value = match self {
            Self::Version { subject, version, value } => {
                value.as_ref().map(|VersionValue { id, guid, content, deleted }| {
                    to_json(&WrittenVersion {
                        subject,
                        version: *version,
                        id: *id,
                        guid: *guid,
                        content,
                        deleted: *deleted,
                    })
                })
            }
            Self::DeleteSubject { subject, version } => {
                version.map(|version| json!({"subject": subject, "version": version}).to_string())
            }
            Self::Config { config, .. } => config.as_ref().map(to_json),
            Self::Mode { mode, .. } => mode.map(|mode| json!({"mode": mode}).to_string()),
            Self::LastIds(ids) => Some(json!({"lastIds": ids}).to_string()),
            Self::ForeignTombstone(_) | Self::Other => None,
        };
        Some(EncodedRecord { key: self.key()?, value })
    }

    pub(crate) fn key(&self) -> Option<String> {
        let name = |subject: &Subject| json!(Some(subject.as_str()).filter(|name| !name.is_empty()));
        let key = |kind, subject| format!(r#"{{"keytype":"{kind}","subject":{},"magic":0}}"#, name(subject));
        Some(match self {
            Self::Version { subject, version, .. } => {
                format!(r#"{{"keytype":"SCHEMA","subject":{},"version":{version},"magic":1}}"#, name(subject))
            }
            Self::DeleteSubject { subject, .. } => key("DELETE_SUBJECT", subject),
            Self::Config { scope, .. } => key("CONFIG", scope),
            Self::Mode { scope, .. } => key("MODE", scope),
            Self::LastIds(_) => r#"{"keytype":"NOOP","magic":0}"#.to_owned(),
            Self::ForeignTombstone(key) => key.clone(),
            Self::Other => return None,
        })
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Version { value: None, .. }
                | Self::DeleteSubject { version: None, .. }
                | Self::Config { config: None, .. }
                | Self::Mode { mode: None, .. }
                | Self::ForeignTombstone(_)
        )
    }
}

impl StoredVersion {
    fn into_value(self) -> VersionValue {
        let Self { id, guid, schema_type, references, metadata, rule_set, schema, deleted } = self;
        let (format, references) = (schema_type.unwrap_or_default(), references.unwrap_or_default());
        VersionValue {
            id,
            guid,
            content: Content { format, references, metadata, rule_set, schema },
            deleted,
        }
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys of maps are strings")
}
