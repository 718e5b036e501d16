//! The invariants of a node. `docs/internals/quorum.md` argues why they hold, and what follows from them.

use crate::{After, Body, Effect, ElectionState, Quorum, Request, Role};
use klamm_types::{Offset, invariant};

/// The state before an event, as far as the invariants compare with it.
#[derive(Clone, Copy)]
pub(crate) struct Before {
    state: ElectionState,
    committed: Option<Offset>,
    leads: bool,
    last_voter_change: Option<Offset>,
}

impl Quorum {
    pub(crate) fn before(&self) -> Before {
        Before {
            state: self.state,
            committed: self.committed,
            leads: matches!(self.role, Role::Leader(_)),
            last_voter_change: self.voters.last_change(),
        }
    }

    /// Checks the state after an event, and the effects of that event.
    pub(crate) fn check_invariants(&self, before: Before, effects: &[Effect]) {
        invariant("epoch_never_decreases", self.state.epoch >= before.state.epoch);
        invariant("one_vote_per_epoch", keeps_vote(before.state, self.state));
        let persisted = effects.iter().rev().find_map(|effect| match effect {
            Effect::Persist(state) => Some(*state),
            _ => None,
        });
        invariant("election_state_is_persisted", persisted.unwrap_or(before.state) == self.state);
        invariant("promises_wait_for_the_disk", effects.iter().all(waits_for_disk));
        invariant("high_watermark_never_decreases", self.committed >= before.committed);
        let commits_durable = self.committed == before.committed || self.committed <= Some(self.durable);
        invariant("commits_are_durable", commits_durable && self.durable <= self.log.end());
        let loses =
            |effect: &Effect| matches!(effect, Effect::Truncate { end } if Some(*end) < self.committed);
        invariant("committed_records_stay", !effects.iter().any(loses));
        self.check_leader(before);
    }

    fn check_leader(&self, before: Before) {
        let Role::Leader(leader) = &self.role else { return };
        let is_stored = leader.epoch == self.state.epoch && self.state.leader == Some(self.me.id);
        let votes = || leader.granted.iter().filter(|key| self.voters().contains(**key)).count();
        invariant("leader_is_elected", is_stored && (before.leads || votes() >= self.voters().majority()));
        invariant(
            "leader_commits_own_epoch",
            leader.high_watermark.is_none_or(|end| end > leader.epoch_start),
        );
        if before.leads && self.voters.last_change() > before.last_voter_change {
            invariant("one_voter_change_at_a_time", before.last_voter_change < self.committed);
        }
    }
}

/// A node votes in an epoch only while it has neither a vote nor a leader. A winner replaces its own vote by its
/// leadership, so a leader must stay known for the rest of the epoch.
fn keeps_vote(before: ElectionState, after: ElectionState) -> bool {
    if after.epoch != before.epoch {
        return true;
    }
    let was_free = before.voted.is_none() && before.leader.is_none();
    match (after.voted, after.leader) {
        (Some(_), leader) => {
            (was_free || after.voted == before.voted) && (leader.is_some() || before.leader.is_none())
        }
        (None, leader) => was_free || leader.is_some(),
    }
}

fn waits_for_disk(effect: &Effect) -> bool {
    match effect {
        Effect::Send {
            request: Request::Vote { epoch, log, .. } | Request::Fetch { epoch, log, .. },
            after,
            ..
        } => *after == After::StateAndLog(*epoch, log.end),
        Effect::Answer { answer, after, .. } if matches!(answer.body, Body::Vote { .. }) => {
            *after == After::State(answer.epoch)
        }
        Effect::Append { epoch, after, .. } => *after == After::State(*epoch),
        Effect::AppendFetched { after, .. } => *after != After::Nothing,
        _ => true,
    }
}

#[cfg(test)]
#[cfg(debug_assertions)]
mod tests {
    use crate::*;
    use klamm_types::{BrokerId, DirectoryId, LeaderEpoch, Now, Offset};
    use std::{panic::catch_unwind, time::Duration};

    fn key(id: i32) -> ReplicaKey {
        ReplicaKey { id: BrokerId(id), directory: DirectoryId::default() }
    }

    /// The only voter, which leads epoch 1 and has committed its first records.
    fn leader() -> Quorum {
        let second = Duration::from_secs(1);
        let voters =
            Voters::from_iter([Voter { key: key(0), endpoints: Vec::new(), kraft_versions: (0, 1) }]);
        let start = Start {
            me: key(0),
            endpoints: Vec::new(),
            voters: VoterHistory::new(voters, false),
            static_voters: Voters::default(),
            state: None,
            log: LogShape::default(),
            snapshot: SnapshotId::BOOTSTRAP,
            bytes_since_snapshot: 0,
            policy: SnapshotPolicy { bytes: u64::MAX, interval: None },
            timeouts: Timeouts::new(second, second, second, second),
            bootstrap: 0,
            trusts_empty_log: false,
            seed: 0,
        };
        let mut quorum = Quorum::new(Now::default(), start);
        for event in [Event::Tick, Event::Durable { end: Offset(3) }] {
            quorum.on_event(Now::default(), event, &mut Vec::new()).unwrap();
        }
        quorum
    }

    #[test]
    fn broken_steps_are_caught() {
        let check = |name: &str, step: fn(&mut Quorum, &mut Vec<Effect>)| {
            let panic = catch_unwind(|| {
                let (mut quorum, mut effects) = (leader(), Vec::new());
                let before = quorum.before();
                step(&mut quorum, &mut effects);
                quorum.check_invariants(before, &effects);
            });
            let message = panic.expect_err(name).downcast::<String>().unwrap();
            assert!(message.contains(name), "{message}");
        };
        check("epoch_never_decreases", |quorum, _| quorum.state.epoch = LeaderEpoch(0));
        check("one_vote_per_epoch", |quorum, _| quorum.state.voted = Some(key(1)));
        check("election_state_is_persisted", |quorum, _| quorum.state.epoch = LeaderEpoch(2));
        check("high_watermark_never_decreases", |quorum, _| quorum.committed = Some(Offset(2)));
        check("commits_are_durable", |quorum, out| quorum.commit(Offset(4), out));
        check("committed_records_stay", |_, out| out.push(Effect::Truncate { end: Offset(2) }));
    }

    #[test]
    #[should_panic(expected = "leader_is_elected")]
    fn each_event_is_checked() {
        let mut quorum = leader();
        quorum.state.leader = Some(BrokerId(1));
        let _ = quorum.on_event(Now::default(), Event::Tick, &mut Vec::new());
    }
}
