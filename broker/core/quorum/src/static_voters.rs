//! A static quorum (`kraft.version` 0), as Apache Kafka leaves it. Its voters are in the file of each node, and have no
//! directory ids. Klamm continues such a quorum, but never forms one.
//!
//! Only the log says that a quorum is static. The first leader of a dynamic quorum writes the voters in its first
//! batch, so a log with records and without voters is that of a static one. The setting proves nothing: it also lists
//! addresses for a dynamic quorum, where two nodes with new disks must not take it as a right to elect each other.

use crate::{
    CallId, ControlRecord, Effect, Leader, Payload, Progress, Quorum, ReplicaKey, Role, Voter, Voters,
    leader::Change, mutants,
};
use klamm_protocol::ErrorCode;
use klamm_types::Offset;

impl Quorum {
    /// The voters are those of `controller.quorum.voters`.
    #[must_use]
    pub fn is_static(&self) -> bool {
        !self.voters.are_logged() && self.log.end() > Offset(0)
    }

    /// A request for `key` is for this replica. The nodes of a static quorum name no directory.
    pub(crate) fn is_me(&self, key: ReplicaKey) -> bool {
        let is_any_directory = key.directory.0.is_zero() || mutants::VoteForFormerDisk.active();

        key == self.me || (key.id == self.me.id && is_any_directory)
    }

    /// Lets the leader of a static quorum count the requests of `replica` for the voter with its id.
    pub(crate) fn identify_voter(&mut self, replica: ReplicaKey) {
        if self.is_static()
            && replica.id != self.me.id
            && let Role::Leader(leader) = &mut self.role
        {
            leader.set_directory(replica);
        }
    }

    /// Raises `kraft.version` to 1. The nodes stay the same, so majorities before and after the record overlap.
    pub(crate) fn log_static_voters(&mut self, call: CallId, out: &mut Vec<Effect>) {
        let voters = match self.identified_voters() {
            Ok(voters) => voters,
            Err((error, message)) => return self.refuse(call, error, message, out),
        };

        let offset = self.log.end().plus(1);
        if let Role::Leader(leader) = &mut self.role {
            leader.change = Some(Change { offset, call: Some(call) });
        }
        self.append(
            Payload::Control(vec![ControlRecord::KRaftVersion(1), ControlRecord::Voters(voters)]),
            out,
        );
    }

    /// The static voters with the directories from which they fetch.
    fn identified_voters(&self) -> Result<Voters, (ErrorCode, Option<String>)> {
        let leader = self.settled_leader()?;
        if !self.is_static() {
            return Err((ErrorCode::InvalidUpdateVersion, Some("kraft.version is at 1 already".to_owned())));
        }

        // both are ordered by id
        let pairs = self.static_voters.iter().zip(leader.voters.keys());
        let voters: Voters = pairs.map(|(voter, key)| Voter { key: *key, ..voter.clone() }).collect();
        if let Some(silent) = voters.iter().find(|voter| voter.key.directory.0.is_zero()) {
            let text =
                format!("voter {} has not fetched from this leader: start it, and try again", silent.key.id);
            return Err((ErrorCode::InvalidUpdateVersion, Some(text)));
        }
        Ok(voters)
    }
}

impl Leader {
    /// A voter that returns with another directory has lost its log, so its progress starts anew.
    fn set_directory(&mut self, replica: ReplicaKey) {
        let known = self.voters.keys().find(|key| key.id == replica.id).copied();
        if let Some(known) = known.filter(|known| *known != replica) {
            self.voters.remove(&known);
            self.voters.insert(replica, Progress::default());
        }
    }
}

/// Gives the own entry its directory, so that the node finds itself among the voters.
pub(crate) fn with_own_directory(voters: Voters, me: ReplicaKey) -> Voters {
    match voters.get(me.id) {
        Some(own) => voters.with(Voter { key: me, ..own.clone() }),
        None => voters,
    }
}
