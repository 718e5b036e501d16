//! The topics that can be restored from the backup, and those that were.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestorableTopic {
    pub name: String,
    pub id: String,
    /// In milliseconds of Unix time. Earlier versions recorded neither this nor the partitions.
    pub deleted_at: Option<i64>,
    pub partitions: Option<u32>,
    /// A restore has replaced it.
    pub is_replaced: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestoredTopic {
    pub name: String,
    pub id: String,
    /// Identifies the last `restoreFrom` of a Topic resource that was carried out.
    pub token: Option<String>,
    /// The reason why the restore of its group offsets waits. `None` once consumers can read it.
    pub waits_for: Option<String>,
    /// The known gaps of the restore.
    pub loss: Option<String>,
}

/// Has only the topics that the user may describe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicRestores {
    pub has_backup: bool,
    /// The most recent deletion comes first.
    pub deleted: Vec<RestorableTopic>,
    pub restored: Vec<RestoredTopic>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Part {
    HasBackup(bool),
    Deleted(RestorableTopic),
    Restored(RestoredTopic),
}

impl TopicRestores {
    #[must_use]
    pub fn encode(self) -> Vec<String> {
        let parts = std::iter::once(Part::HasBackup(self.has_backup))
            .chain(self.deleted.into_iter().map(Part::Deleted))
            .chain(self.restored.into_iter().map(Part::Restored));
        parts.map(|part| serde_json::to_string(&part).expect("it has only numbers and text")).collect()
    }

    /// Returns `None` if the broker does not know the query.
    pub fn decode<'a>(values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut found = None;
        for part in values.filter_map(|value| serde_json::from_str(value).ok()) {
            let all: &mut Self = found.get_or_insert_default();
            match part {
                Part::HasBackup(has_backup) => all.has_backup = has_backup,
                Part::Deleted(topic) => all.deleted.push(topic),
                Part::Restored(topic) => all.restored.push(topic),
            }
        }
        found
    }
}
