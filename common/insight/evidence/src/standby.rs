//! The state of a standby cluster, as its active controller knows it (docs/internals/standby.md).

use serde::{Deserialize, Serialize};

/// With these limits the evidence fits into a string of the protocol.
const ENTRIES_MAX: usize = 5;
const CHARS_MAX: usize = 300;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StandbyRole {
    /// The cluster has never been a standby.
    #[default]
    Primary,
    Standby,
    Promoted,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standby {
    pub role: StandbyRole,
    /// Its addresses.
    pub source: Option<String>,
    pub source_cluster_id: Option<String>,
    /// The standby has all that the source had this long ago. `None` until each partition of the source has a copy
    /// that has caught up once.
    pub rpo_millis: Option<u64>,
    /// The groups have the offsets that they had in the source this long ago. `None` before the first copy.
    pub offsets_age_millis: Option<u64>,
    /// The number of groups that have got offsets.
    pub groups: u64,
    /// The records that the source is known to have beyond the copies.
    pub lag_records: u64,
    pub mirrored_partitions: u64,
    pub stopped_partitions: u64,
    pub problems: Vec<StandbyProblem>,
    /// Facts that need no action.
    pub notes: Vec<String>,
    pub skipped_settings: Vec<String>,
    /// The users of the source whose password cannot be copied, and who have none here.
    pub missing_principals: Vec<String>,
    /// What cannot be copied or read. A planned promotion needs consent to it.
    pub differences: Vec<String>,
    /// The users, ACLs, quotas and group settings that were changed here, and no longer follow the source.
    pub own_access: Vec<String>,
    /// The names and prefixes that are promoted, while the others follow.
    pub promoted_patterns: Vec<String>,
    /// What a rejoin has yet to do before the copy goes on.
    pub rejoin_waits_for: Vec<String>,
    /// The topics with the records that rejoins have cut.
    pub cut_topics: Vec<String>,
    pub topics: Vec<StandbyTopic>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StandbyProblem {
    pub topic: Option<String>,
    pub partition: Option<i32>,
    /// A sentence without its capital and its full stop.
    pub text: String,
    pub remedy: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorState {
    #[default]
    Following,
    /// At least one partition cannot follow.
    Stopped,
    Promoting,
    Promoted,
    Demoted,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StandbyTopic {
    pub name: String,
    pub state: MirrorState,
    pub partitions: u64,
    pub rpo_millis: Option<u64>,
    pub lag_records: u64,
    /// A failover aborts them.
    pub open_transactions: u64,
    pub fork: Option<StandbyFork>,
    /// The source has answered that it has no topic of this name.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_deleted_in_source: bool,
}

/// What the operators of two sites know of each other. All fields are from one state of the metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Site {
    pub cluster_id: String,
    pub is_standby: bool,
    /// It is no standby, but some topics are not writable yet.
    pub is_promoting: bool,
    /// The cluster that it follows, or was promoted from. `None` from a demotion until it follows.
    pub source_cluster_id: Option<String>,
    /// It grows with each promotion. A standby has that of its source.
    pub term: u64,
    /// A text of the operator, which the brokers only store.
    pub note: Option<String>,
}

impl Site {
    /// A change with this condition is refused once the role or the note is another.
    #[must_use]
    pub fn version(&self) -> String {
        format!("{},{},{}", self.is_standby, self.term, self.note.as_deref().unwrap_or_default())
    }
}

/// The place at which a promoted topic has left its source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StandbyFork {
    /// For each partition, the offset before which it has the records of the source.
    pub ends: Vec<i64>,
    /// The topic has all that the source had at this time, in milliseconds since 1970. `None` if that is unknown.
    pub complete_until_millis: Option<i64>,
    pub is_planned: bool,
}

/// What a rejoin would do. The caller adds the ends of the partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RejoinPreview {
    pub source: String,
    pub topics: Vec<RejoinedTopic>,
    /// The users, ACLs, quotas and group settings that the source lacks, and that this cluster would lose.
    pub lost_access: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RejoinedTopic {
    pub name: String,
    /// For each partition, the offset from which only this cluster has the records. `None` if there are no such.
    pub forks: Vec<Option<i64>>,
    pub is_in_source: bool,
    /// The reason why the whole topic is copied again in any case.
    pub recopy: Option<String>,
    /// It is copied again if any record is cut.
    pub is_compacted: bool,
}

impl Standby {
    /// Adds the time since this status was made.
    #[must_use]
    pub fn aged(mut self, millis: u64) -> Self {
        let of_topics = self.topics.iter_mut().map(|topic| &mut topic.rpo_millis);
        for age in of_topics.chain([&mut self.rpo_millis, &mut self.offsets_age_millis]).flatten() {
            *age = age.saturating_add(millis);
        }
        self
    }

    /// Leaves out the topics, and all but the first entries of each list.
    #[must_use]
    pub fn summary(mut self) -> Self {
        let shorten = |text: &mut String| text.truncate(text.floor_char_boundary(CHARS_MAX));

        self.topics.clear();
        self.problems.truncate(2 * ENTRIES_MAX);
        for problem in &mut self.problems {
            problem.text.truncate(problem.text.floor_char_boundary(3 * CHARS_MAX));
        }
        for list in [
            &mut self.notes,
            &mut self.skipped_settings,
            &mut self.missing_principals,
            &mut self.differences,
            &mut self.own_access,
            &mut self.promoted_patterns,
            &mut self.rejoin_waits_for,
            &mut self.cut_topics,
        ] {
            list.truncate(ENTRIES_MAX);
            list.iter_mut().for_each(shorten);
        }
        self.source.iter_mut().for_each(shorten);
        self
    }
}
