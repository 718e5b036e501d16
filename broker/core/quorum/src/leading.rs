//! The leader: it appends records, answers fetches, advances the high watermark, and resigns if a majority stops fetching.

use crate::{
    After, Body, CallId, ControlRecord, Effect, InvalidEvent, Leader, Payload, Quorum, ReplicaKey, Request,
    Role, SnapshotId, Target, Voter, leader::Change, mutants, requests::PendingRequest,
};
use klamm_protocol::ErrorCode;
use klamm_types::{Bytes, LeaderEpoch, Mono, Now, Offset};
use std::{collections::BTreeSet, mem, time::Duration};

/// Additional time for the voters while records are uncommitted. A voter does not fetch while it syncs records, or the
/// two syncs of `quorum-state`, and a leader with a fast disk cannot measure that beforehand.
const VOTER_SYNC_MAX: Duration = Duration::from_secs(2);

/// A fetch without an answer yet, since there are no new records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingFetch {
    pub call: CallId,
    pub epoch: LeaderEpoch,
    pub replica: ReplicaKey,
    pub log: SnapshotId,
    pub until: Mono,
    pub high_watermark: Option<Offset>,
}

impl Quorum {
    pub(crate) fn lead(&mut self, now: Now, granted: BTreeSet<ReplicaKey>, out: &mut Vec<Effect>) {
        let epoch = self.state.epoch;
        self.refill = None;
        // as in Kafka, the vote is not stored once this node is the leader
        self.set_state(
            crate::ElectionState { epoch, leader: Some(self.me.id), voted: None, ..self.state },
            out,
        );
        let voters = self.voters().clone();
        let mut records = vec![ControlRecord::LeaderChange {
            leader: self.me.id,
            voters: voters.iter().map(|voter| voter.key.id).collect(),
            granted: granted.iter().map(|key| key.id).collect(),
        }];
        let first = !self.voters.are_logged() && (!self.is_static() || mutants::LogStaticVoters.active());
        if first {
            records.extend([ControlRecord::KRaftVersion(1), ControlRecord::Voters(voters.clone())]);
        }
        let mut leader = Leader::new(epoch, self.log.end(), granted, &voters, now.mono);
        // an uncommitted change of the voters, begun by an earlier leader, is still pending
        let inherited = self.voters.last_change().filter(|offset| self.committed <= Some(*offset));
        leader.change = inherited.map(|offset| Change { offset, call: None });
        if first {
            leader.change = Some(Change { offset: self.log.end().plus(2), call: None });
        }
        self.role = Role::Leader(leader);
        self.append(Payload::Control(records), out);
    }

    /// Ends the leadership. Pending requests fail with NOT_LEADER_OR_FOLLOWER.
    pub(crate) fn yield_leadership(&mut self, out: &mut Vec<Effect>) {
        if !matches!(self.role, Role::Leader(_)) {
            return;
        }
        let Role::Leader(leader) = mem::replace(&mut self.role, Role::Unattached) else { return };
        out.push(Effect::Yield { epoch: leader.epoch });
        let waiting = leader
            .pending_fetches
            .iter()
            .map(|one| one.call)
            .chain(leader.change.and_then(|change| change.call));
        for call in waiting {
            self.refuse(call, ErrorCode::NotLeaderOrFollower, None, out);
        }
    }

    /// Runs the periodic work of a leader: answers due fetches, announces itself to voters that do not fetch, and resigns
    /// without a majority.
    pub(crate) fn tick_leader(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.resign_without_majority(now, out);
        if !matches!(self.role, Role::Leader(_)) {
            return;
        }
        self.answer_fetches(now, out);
        self.begin_epoch(now, out);
        self.update_own_endpoints(out);
    }

    pub(crate) fn resign_without_majority(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Role::Leader(leader) = &self.role else { return };
        if leader.majority_contact(self.me).is_some_and(|at| now.mono.since(at) >= self.voter_silence_max()) {
            self.resign(now, out);
        }
    }

    /// Time without fetches of a majority after which the leader resigns.
    fn voter_silence_max(&self) -> Duration {
        let may_sync = self.committed < Some(self.log.end()) && !mutants::FixedQuorumTimeouts.active();
        self.timeouts.check_quorum() + if may_sync { VOTER_SYNC_MAX } else { Duration::ZERO }
    }

    /// This node leads, and a majority of the voters has fetched within the fetch timeout. After that time the others may have
    /// elected a new leader. (A voter that misses a response may start an election earlier, by the time that it waited for it.)
    /// A leader with a stalled disk does not receive the news of that election, since it processes no events.
    /// The configured timeout applies, because the other voters may have measured no delay.
    #[must_use]
    pub fn is_followed(&self, now: Mono) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.majority_contact(self.me).is_none_or(|at| now.since(at) < self.pace.configured.fetch)
            || mutants::AnswerHeartbeatsWhenDeposed.active()
    }

    pub(crate) fn leading_due(&self) -> Option<Mono> {
        let Role::Leader(leader) = &self.role else { return None };
        let check = leader.majority_contact(self.me).map(|at| at.plus(self.voter_silence_max()));
        let fetch = leader.pending_fetches.iter().map(|one| one.until).min();
        let begin = self.silent(leader).next().map(|_| leader.begin_at);
        [check, fetch, begin].into_iter().flatten().min()
    }

    /// Voters without a recent fetch.
    fn silent<'a>(&'a self, leader: &'a Leader) -> impl Iterator<Item = ReplicaKey> + 'a {
        let (me, often) = (self.me, self.timeouts.begin_epoch());
        leader.voters.iter().filter_map(move |(key, progress)| {
            let silent = progress.last_fetch.is_none_or(|at| at.plus(often) <= leader.begin_at);
            (*key != me && silent).then_some(*key)
        })
    }

    fn begin_epoch(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Role::Leader(leader) = &self.role else { return };
        if now.mono < leader.begin_at {
            return;
        }
        let silent: Vec<_> = self.silent(leader).collect();
        for voter in silent {
            let (epoch, endpoints) = (self.state.epoch, self.endpoints_of(self.me.id).to_vec());
            let request = Request::BeginEpoch { epoch, leader: self.me.id, voter, endpoints };
            self.send(Target::Node(voter.id), request, PendingRequest::Notice, After::State(epoch), out);
        }
        let next = now.mono.plus(self.timeouts.begin_epoch());
        if let Role::Leader(leader) = &mut self.role {
            leader.begin_at = next;
        }
    }

    /// Writes the new endpoints of this node to the log if they have changed, as soon as a change of the voters is possible.
    fn update_own_endpoints(&mut self, out: &mut Vec<Effect>) {
        let moved = |voter: &&Voter| voter.key == self.me && voter.endpoints != self.endpoints;
        let Some(voter) = self.voters().get(self.me.id).filter(moved).cloned() else { return };
        if self.may_change_voters().is_ok() {
            let voters = self.voters().with(Voter { endpoints: self.endpoints.clone(), ..voter });
            self.change_voters(voters, None, out);
        }
    }

    pub(crate) fn propose(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        records: Vec<Bytes>,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        let leads = matches!(&self.role, Role::Leader(leader) if leader.epoch == epoch);
        if !leads {
            return Err(InvalidEvent::NotLeader { asked: epoch, current: self.state.epoch });
        }
        if records.is_empty() {
            return Err(InvalidEvent::NoRecords);
        }
        self.since.bytes += records.iter().map(|record| record.len() as u64).sum::<u64>();
        self.append(Payload::Data(records), out);
        self.answer_fetches(now, out);
        Ok(())
    }

    pub(crate) fn handle_durable_log_end(
        &mut self,
        now: Now,
        durable: Offset,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        if durable > self.log.end() {
            return Err(InvalidEvent::DurableBeyondEnd { end: self.log.end(), durable });
        }
        self.durable = self.durable.max(durable);
        self.commit_leader_high_watermark(out);
        let (me, end) = (self.me, self.log.end());
        if let Role::Leader(leader) = &mut self.role {
            if leader.voters.contains_key(&me) {
                leader.record_fetch(me, durable, now.mono, end);
            }
            self.advance_high_watermark(now, out);
        }
        Ok(())
    }

    /// Commits the records that a majority of the voters has.
    pub(crate) fn advance_high_watermark(&mut self, now: Now, out: &mut Vec<Effect>) {
        let durable = self.durable;
        let Role::Leader(leader) = &mut self.role else { return };
        let (epoch, first) = (leader.epoch, leader.high_watermark.is_none());
        let Some(end) = leader.advance(durable) else { return };
        let done = leader.change.filter(|change| end > change.offset);
        if done.is_some() {
            leader.change = None;
        }
        self.commit(end, out);
        if first {
            out.push(Effect::Lead { epoch });
        }
        if let Some(call) = done.and_then(|change| change.call) {
            let answer = self.answer(ErrorCode::None, Body::Empty);
            out.push(Effect::Answer { call, answer, after: After::Nothing });
        }
        if done.is_some() && !self.voters().contains(self.me) {
            self.resign(now, out); // the removal of this node from the voters is committed
        }
    }

    /// Checks that a request of `epoch` is for this leader.
    pub(crate) fn leads(&self, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        if epoch < self.state.epoch {
            Err(ErrorCode::FencedLeaderEpoch)
        } else if epoch > self.state.epoch {
            Err(ErrorCode::UnknownLeaderEpoch)
        } else if matches!(self.role, Role::Leader(_)) {
            Ok(())
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    pub(crate) fn refuse(
        &self,
        call: CallId,
        error: ErrorCode,
        message: Option<String>,
        out: &mut Vec<Effect>,
    ) {
        let answer = crate::Answer { message, ..self.answer(error, Body::Empty) };
        out.push(Effect::Answer { call, answer, after: After::State(self.state.epoch) });
    }

    /// Handles a fetch: answers at once if the logs diverge or a snapshot is needed, otherwise once there is news.
    pub(crate) fn handle_fetch(&mut self, now: Now, fetch: PendingFetch, out: &mut Vec<Effect>) {
        if let Err(error) = self.leads(fetch.epoch) {
            self.refuse(fetch.call, error, None, out);
            return;
        }
        self.identify_voter(fetch.replica);
        let body = if self.reaches_back_to(fetch.log) {
            let theirs = self.log.end_of(fetch.log.epoch);
            let parts = theirs.epoch != fetch.log.epoch || theirs.end < fetch.log.end;
            (parts && fetch.log.end > Offset(0)).then_some(Body::Diverging(theirs))
        } else {
            Some(Body::Snapshot(self.since.last))
        };
        let end = self.log.end();
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(body) = body {
            leader.record_contact(fetch.replica, now.mono);
            let answer = self.answer(ErrorCode::None, body);
            out.push(Effect::Answer { call: fetch.call, answer, after: After::Nothing });
            return;
        }
        // a replica has one pending fetch; an earlier one came over a connection that is closed
        let earlier: Vec<_> = leader
            .pending_fetches
            .iter()
            .filter(|one| one.replica == fetch.replica)
            .map(|one| one.call)
            .collect();
        leader.pending_fetches.retain(|one| one.replica != fetch.replica);
        if fetch.replica.id >= klamm_types::BrokerId(0) {
            leader.record_fetch(fetch.replica, fetch.log.end, now.mono, end);
        }
        // Kafka before 4.1 does not say which high watermark it knows, and expects an answer when that moves
        let high_watermark = fetch.high_watermark.or(leader.high_watermark);
        leader.pending_fetches.push(PendingFetch { high_watermark, ..fetch });
        for call in earlier {
            self.refuse(call, ErrorCode::NotLeaderOrFollower, None, out);
        }
        self.advance_high_watermark(now, out);
        self.answer_fetches(now, out);
    }

    fn reaches_back_to(&self, log: SnapshotId) -> bool {
        let begin = self.log.begin();
        log.end > begin.end || begin.end == Offset(0) || log == begin
    }

    /// Answers the fetches with new records, with a new high watermark, or past their maximum wait.
    fn answer_fetches(&mut self, now: Now, out: &mut Vec<Effect>) {
        let (end, committed) = (self.log.end(), self.committed);
        let Role::Leader(leader) = &mut self.role else { return };
        let high_watermark = leader.high_watermark.and(committed);
        let news = |one: &PendingFetch| {
            one.log.end < end
                || one.until <= now.mono
                || one.high_watermark.is_some_and(|known| Some(known) < high_watermark)
        };
        let (ready, pending): (Vec<_>, Vec<_>) =
            mem::take(&mut leader.pending_fetches).into_iter().partition(news);
        leader.pending_fetches = pending;
        for one in ready {
            let body = Body::Records { from: one.log.end, batches: Vec::new(), high_watermark };
            let answer = self.answer(ErrorCode::None, body);
            out.push(Effect::Answer { call: one.call, answer, after: After::State(self.state.epoch) });
        }
    }

    #[expect(clippy::too_many_arguments, reason = "they are the request's fields")]
    pub(crate) fn handle_fetch_snapshot(
        &mut self,
        now: Now,
        call: CallId,
        epoch: LeaderEpoch,
        replica: ReplicaKey,
        snapshot: SnapshotId,
        position: u64,
        out: &mut Vec<Effect>,
    ) {
        if let Err(error) = self.leads(epoch) {
            self.refuse(call, error, None, out);
            return;
        }
        let is_kept = self.log.begin() == snapshot || self.since.last == snapshot;
        if let Role::Leader(leader) = &mut self.role {
            leader.record_contact(replica, now.mono);
        }
        if !is_kept {
            self.refuse(call, ErrorCode::SnapshotNotFound, None, out);
            return;
        }
        let body = Body::Piece { position, size_bytes: 0, bytes: Bytes::new() };
        let answer = self.answer(ErrorCode::None, body);
        out.push(Effect::Answer { call, answer, after: After::Nothing });
    }
}
