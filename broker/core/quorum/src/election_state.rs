//! The durable election state of a node: the file `quorum-state`, in the format of Kafka.
//!
//! ```text
//! {"leaderId":0,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
//! ```
//! Kafka writes version 0, without the directory, in a static quorum. Since 3.9 it reads both in either kind.

use crate::ReplicaKey;
use klamm_types::{BrokerId, DirectoryId, LeaderEpoch, Uuid};
use serde_json::Value;
use thiserror::Error;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ElectionState {
    /// 0 before the first election.
    pub epoch: LeaderEpoch,
    /// Leader of the epoch, if known.
    pub leader: Option<BrokerId>,
    /// Vote of this replica in the epoch. A leader does not store its own.
    pub voted: Option<ReplicaKey>,
    /// The log was empty at a start, and has not caught up since. Kafka ignores the field, which is absent if false.
    pub is_refilling: bool,
}

/// The file is no valid `quorum-state`.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("quorum-state has no valid {field}")]
pub struct BadElectionState {
    pub field: &'static str,
}

impl ElectionState {
    #[must_use]
    pub fn to_json(&self) -> String {
        let voted =
            self.voted.unwrap_or(ReplicaKey { id: BrokerId::NONE, directory: DirectoryId::default() });
        let refilling = if self.is_refilling { "\"refilling\":true," } else { "" };
        format!(
            "{{{refilling}\"leaderId\":{},\"leaderEpoch\":{},\"votedId\":{},\"votedDirectoryId\":\"{}\",\"data_version\":1}}",
            self.leader.unwrap_or(BrokerId::NONE),
            self.epoch,
            voted.id,
            voted.directory,
        )
    }

    /// Fails with the name of the first missing or invalid field.
    pub fn from_json(text: &str) -> Result<Self, BadElectionState> {
        let bad = |field| BadElectionState { field };
        let file: Value = serde_json::from_str(text).map_err(|_| bad("JSON"))?;
        let number = |field| {
            let number =
                file.get(field).and_then(Value::as_i64).and_then(|number| i32::try_from(number).ok());
            number.ok_or(bad(field))
        };
        let some = |id: i32| (id >= 0).then_some(BrokerId(id));
        let directory = match number("data_version")? {
            0 => Some(Uuid::ZERO),
            1 => file.get("votedDirectoryId").and_then(Value::as_str).and_then(|id| id.parse::<Uuid>().ok()),
            _ => return Err(bad("data_version")),
        };
        let directory = DirectoryId(directory.ok_or(bad("votedDirectoryId"))?);
        let epoch = LeaderEpoch(number("leaderEpoch")?);
        if epoch.0 < 0 {
            return Err(bad("leaderEpoch"));
        }
        Ok(Self {
            epoch,
            leader: some(number("leaderId")?),
            voted: some(number("votedId")?).map(|id| ReplicaKey { id, directory }),
            is_refilling: file.get("refilling").is_some(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_and_writes_the_format_of_kafka() {
        // written by Kafka 4.3.1
        let text = r#"{"leaderId":0,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}"#;
        let state = ElectionState {
            epoch: LeaderEpoch(1),
            leader: Some(BrokerId(0)),
            voted: None,
            is_refilling: false,
        };
        assert_eq!(ElectionState::from_json(text), Ok(state));
        assert_eq!(state.to_json(), text);
        let directory = DirectoryId(Uuid(*b"0123456789abcdef"));
        let voted =
            ElectionState { leader: None, voted: Some(ReplicaKey { id: BrokerId(3), directory }), ..state };
        assert_eq!(ElectionState::from_json(&voted.to_json()), Ok(voted));
    }

    #[test]
    fn reads_the_file_of_a_static_quorum() {
        let text = r#"{"clusterId":"","leaderId":-1,"leaderEpoch":4,"votedId":2,"appliedOffset":0,
            "currentVoters":[{"voterId":1},{"voterId":2}],"data_version":0}"#;
        let voted = Some(ReplicaKey { id: BrokerId(2), directory: DirectoryId::default() });
        assert_eq!(
            ElectionState::from_json(text),
            Ok(ElectionState { epoch: LeaderEpoch(4), leader: None, voted, is_refilling: false })
        );
    }

    #[test]
    fn errors_name_the_invalid_field() {
        let check = |text, field| assert_eq!(ElectionState::from_json(text), Err(BadElectionState { field }));
        check("", "JSON");
        check(r#"{"data_version":2}"#, "data_version");
        check(r#"{"data_version":1,"votedDirectoryId":"x"}"#, "votedDirectoryId");
        check(r#"{"data_version":1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA"}"#, "leaderEpoch");
    }
}
