//! Leader election: pre-votes, votes, and election timeouts (KIP-595, KIP-996).

use crate::{
    After, Answer, Body, CallId, Campaign, Effect, ElectionState, Endpoint, Failure, Quorum, ReplicaKey,
    Request, Role, SnapshotId, Target, mutants, requests::PendingRequest,
};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, LeaderEpoch, Mono, Now, Offset};
use std::{cmp::Reverse, mem, time::Duration};

impl Quorum {
    /// Acts when the timer of the present role has expired.
    pub(crate) fn check_timer(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.timer_due().is_none_or(|end| now.mono < end) {
            return;
        }
        match &self.role {
            Role::Unattached => self.start_pre_vote(now, out),
            Role::Follower if self.is_voter() => self.start_pre_vote(now, out),
            // an observer looks for another leader; it keeps the present one in its state, since it may be a voter without
            // knowing it
            Role::Follower | Role::Resigned => self.wait_for_leader(now),
            Role::Prospective(_) => match self.known_leader() {
                Some(leader) => {
                    // The leader may be alive and only this node cut off from it. It is asked again at once, and has the
                    // shorter of the election and the fetch timeout to answer.
                    let (epoch, endpoints) = (self.state.epoch, self.leader_endpoints.clone());
                    self.follow(now, epoch, leader, endpoints, out);
                    self.timer = now.mono.plus(self.timeouts.election.min(self.timeouts.fetch));
                }
                None => self.start_pre_vote(now, out),
            },
            Role::Candidate(_) => self.start_pre_vote(now, out),
            Role::Leader(_) => {}
        }
    }

    /// Expiry of the timer. `None` if the role has none.
    pub(crate) fn timer_due(&self) -> Option<Mono> {
        let patient = match self.role {
            Role::Leader(_) => true,
            Role::Unattached => !self.is_voter() || self.is_installing(),
            Role::Prospective(_) | Role::Candidate(_) | Role::Follower | Role::Resigned => {
                self.is_installing()
            }
        };
        let alone = self.role == Role::Unattached && self.voters().is_only(self.me);
        (!patient).then_some(if alone { Mono(0) } else { self.timer })
    }

    /// Starts a pre-vote in the present epoch.
    fn start_pre_vote(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.role = Role::Prospective(Campaign { granted: [self.me].into(), ..Campaign::default() });
        self.timer = now.mono.plus(self.jittered(self.timeouts.election));
        self.request_votes(now, true, out);
    }

    /// Starts an election: a new epoch, with this node's own vote.
    fn start_election(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Some(epoch) = self.next_epoch() else {
            self.wait_for_leader(now);
            return self.role = Role::Resigned; // an only voter that is unattached would try again at once
        };
        self.set_state(ElectionState { epoch, leader: None, voted: Some(self.me), ..self.state }, out);
        self.role = Role::Candidate(Campaign { granted: [self.me].into(), ..Campaign::default() });
        self.timer = now.mono.plus(self.jittered(self.timeouts.election));
        self.request_votes(now, false, out);
    }

    fn request_votes(&mut self, now: Now, pre_vote: bool, out: &mut Vec<Effect>) {
        if self.count_votes(now, out) {
            return;
        }
        let others: Vec<_> =
            self.voters().iter().map(|voter| voter.key).filter(|key| *key != self.me).collect();
        for voter in others {
            self.request_vote(voter, pre_vote, out);
        }
    }

    fn request_vote(&mut self, voter: ReplicaKey, pre_vote: bool, out: &mut Vec<Effect>) {
        let (epoch, log) = (self.state.epoch, self.log_end());
        let request = Request::Vote { epoch, candidate: self.me, voter, log, pre_vote };
        // The state must be on disk because it has this node's own vote, which the campaign already counts. Without it
        // a restart would free that vote for another candidate of the same epoch. The log must be on disk because the
        // request names its end: voters then never judge a candidate by records that a power loss can remove.
        let after = After::StateAndLog(epoch, log.end);
        self.send(
            Target::Node(voter.id),
            request,
            PendingRequest::Vote { voter, epoch, pre_vote },
            after,
            out,
        );
    }

    /// Counts the votes. Returns true if a majority has granted theirs. If a majority has rejected, the next attempt starts
    /// after a backoff.
    fn count_votes(&mut self, now: Now, out: &mut Vec<Effect>) -> bool {
        let voters = self.voters();
        let Some(campaign) = campaign_of(&self.role) else { return false };
        let granted = campaign.granted.iter().filter(|key| voters.contains(**key)).count();
        let rejections = campaign.rejected.union(&campaign.dead);
        let rejected =
            rejections.filter(|key| voters.contains(**key) && !campaign.granted.contains(key)).count();
        if granted >= voters.majority() && self.may_elect(self.log_end()) {
            match mem::replace(&mut self.role, Role::Unattached) {
                Role::Candidate(campaign) => self.lead(now, campaign.granted, out),
                _ => self.start_election(now, out),
            }
            return true;
        }
        if !campaign.lost && voters.len() - rejected < voters.majority() {
            // another candidate may have won these votes, and syncs its state before it announces that
            let may_have_winner =
                matches!(self.role, Role::Candidate(_)) && campaign.rejected.len() >= voters.majority();
            let announcement = if may_have_winner { self.pace.delay(now.mono) * 2 } else { Duration::ZERO };
            let backoff = announcement + self.random_up_to(self.timeouts.backoff_max);
            self.timer = self.timer.min(now.mono.plus(self.timeouts.retry + backoff));
            if let Some(campaign) = campaign_of_mut(&mut self.role) {
                campaign.lost = true;
            }
        }
        false
    }

    /// Handles the response to a vote request, or its failure.
    pub(crate) fn handle_vote_response(
        &mut self,
        now: Now,
        voter: ReplicaKey,
        epoch: LeaderEpoch,
        pre_vote: bool,
        answer: Result<Answer, Failure>,
        out: &mut Vec<Effect>,
    ) {
        let is_current = match self.role {
            Role::Prospective(_) => pre_vote,
            Role::Candidate(_) => !pre_vote,
            _ => false,
        };
        let again = now.mono.plus(self.timeouts.retry);
        let same = PendingRequest::Vote { voter, epoch, pre_vote };
        let is_repeated = self.pending_requests.values().any(|pending| *pending == same);
        let Some(campaign) =
            campaign_of_mut(&mut self.role).filter(|_| is_current && epoch == self.state.epoch)
        else {
            return;
        };
        match answer {
            Ok(Answer { error: ErrorCode::None, body: Body::Vote { granted: true }, .. }) => {
                campaign.granted.insert(voter);
            }
            Ok(_) => {
                campaign.rejected.insert(voter);
            }
            Err(failure) => {
                if !is_repeated {
                    campaign.again.insert(voter, again);
                }
                if failure == Failure::Refused {
                    campaign.dead.insert(voter);
                }
            }
        }
        self.count_votes(now, out);
    }

    /// Repeats vote requests that failed.
    pub(crate) fn repeat_vote_requests(&mut self, now: Now, out: &mut Vec<Effect>) {
        let pre_vote = matches!(self.role, Role::Prospective(_));
        let Some(campaign) = campaign_of_mut(&mut self.role) else { return };
        let due: Vec<_> =
            campaign.again.iter().filter(|(_, at)| **at <= now.mono).map(|(key, _)| *key).collect();
        for voter in due {
            if let Some(campaign) = campaign_of_mut(&mut self.role) {
                campaign.again.remove(&voter);
            }
            self.request_vote(voter, pre_vote, out);
        }
    }

    pub(crate) fn vote_request_due(&self) -> Option<Mono> {
        campaign_of(&self.role)?.again.values().min().copied()
    }

    #[expect(clippy::too_many_arguments, reason = "they are the request's fields")]
    pub(crate) fn handle_vote(
        &mut self,
        now: Now,
        call: CallId,
        epoch: LeaderEpoch,
        candidate: ReplicaKey,
        voter: ReplicaKey,
        log: SnapshotId,
        pre_vote: bool,
        out: &mut Vec<Effect>,
    ) {
        let mut error = ErrorCode::None;
        let mut granted = false;
        if let Some(refill) = &mut self.refill {
            refill.hear(candidate.id, log);
        }
        if !self.is_me(voter) {
            error = ErrorCode::InvalidVoterKey;
        } else if epoch < self.state.epoch {
            error = ErrorCode::FencedLeaderEpoch;
        } else {
            let timer = self.timer;
            if epoch > self.state.epoch {
                self.unattach(now, epoch, out);
            }
            granted = self.would_grant(candidate, log, pre_vote);
            if granted && !pre_vote {
                self.refill.take_if(|_| log.end == Offset(0)); // it founds the cluster
                self.grant(now, candidate, out);
            } else if !pre_vote {
                // Kafka 3.9 has no pre-votes. Its candidate with a short log starts epoch after epoch, and no better
                // candidate would ever stand if each of them restarted the timer.
                self.timer = self.timer.min(timer);
            }
        }
        // The answer waits for the state, or a restart could forget the vote and grant a second one. It need not wait
        // for the log, since it claims nothing about it. The vote was decided by the log in memory, which has all
        // records that this node has reported to a leader. Further records in it only make a refusal more likely.
        let answer = self.answer(error, Body::Vote { granted });
        out.push(Effect::Answer { call, answer, after: After::State(self.state.epoch) });
    }

    /// This node would grant its vote in the present epoch to `candidate`, whose log ends at `log`.
    fn would_grant(&self, candidate: ReplicaKey, log: SnapshotId, pre_vote: bool) -> bool {
        let up_to_date = (log.epoch, log.end) >= (self.log.last_epoch(), self.log.end())
            || mutants::VoteForShorterLog.active();
        let free = self.state.leader.is_none() && self.state.voted.is_none_or(|voted| voted == candidate);
        up_to_date
            && self.may_elect(log)
            && match &self.role {
                Role::Unattached | Role::Prospective(_) | Role::Resigned => pre_vote || free,
                // a candidate has voted for itself
                Role::Candidate(_) => pre_vote,
                Role::Leader(_) => false,
                // a node that is cut off must not depose a leader that this voter still hears from
                Role::Follower => pre_vote && !self.fetcher.leader_responded,
            }
    }

    fn grant(&mut self, now: Now, candidate: ReplicaKey, out: &mut Vec<Effect>) {
        let state = ElectionState { voted: Some(candidate), ..self.state };
        if mutants::ForgetVote.active() {
            self.state = state;
        } else {
            self.set_state(state, out);
        }
        self.wait_for_leader(now);
    }

    /// Moves to `epoch`, whose leader is unknown.
    pub(crate) fn unattach(&mut self, now: Now, epoch: LeaderEpoch, out: &mut Vec<Effect>) {
        self.yield_leadership(out);
        self.set_state(ElectionState { epoch, leader: None, voted: None, ..self.state }, out);
        self.wait_for_leader(now);
    }

    /// Becomes unattached, until a leader is known or the election timeout expires.
    pub(crate) fn wait_for_leader(&mut self, now: Now) {
        self.role = Role::Unattached;
        self.leader_endpoints.clear();
        self.timer = now.mono.plus(self.jittered(self.timeouts.election));
        self.fetcher.forget_leader(now.mono);
    }

    pub(crate) fn follow(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: BrokerId,
        endpoints: Vec<Endpoint>,
        out: &mut Vec<Effect>,
    ) {
        self.yield_leadership(out);
        let voted = self.state.voted.filter(|_| epoch == self.state.epoch);
        self.set_state(ElectionState { epoch, leader: Some(leader), voted, ..self.state }, out);
        self.role = Role::Follower;
        self.leader_endpoints = endpoints;
        self.timer = now.mono.plus(self.timeouts.fetch);
        self.fetcher = self.fetcher.of_new_leader(now.mono, epoch);
    }

    #[expect(clippy::too_many_arguments, reason = "they are the request's fields")]
    pub(crate) fn handle_begin_epoch(
        &mut self,
        now: Now,
        call: CallId,
        epoch: LeaderEpoch,
        leader: BrokerId,
        voter: ReplicaKey,
        endpoints: Vec<Endpoint>,
        out: &mut Vec<Effect>,
    ) {
        let mut error = ErrorCode::None;
        if epoch < self.state.epoch {
            error = ErrorCode::FencedLeaderEpoch;
        } else if !self.is_me(voter) {
            error = ErrorCode::InvalidVoterKey;
        } else if leader == self.me.id {
            error = ErrorCode::InvalidRequest;
        } else if epoch > self.state.epoch || self.role != Role::Follower {
            match self.state.leader.filter(|known| epoch == self.state.epoch && *known != leader) {
                Some(_) => error = ErrorCode::InvalidRequest,
                None => self.follow(now, epoch, leader, endpoints, out),
            }
        }
        let answer = self.answer(error, Body::Empty);
        out.push(Effect::Answer { call, answer, after: After::State(self.state.epoch) });
    }

    /// Handles the resignation of the leader. Its preferred successor starts an election at once, the others follow after a
    /// delay.
    pub(crate) fn handle_end_epoch(
        &mut self,
        now: Now,
        call: CallId,
        epoch: LeaderEpoch,
        leader: BrokerId,
        preferred: &[ReplicaKey],
        out: &mut Vec<Effect>,
    ) {
        let mut error = ErrorCode::None;
        if epoch < self.state.epoch {
            error = ErrorCode::FencedLeaderEpoch;
        } else if leader == self.me.id {
            error = ErrorCode::InvalidRequest;
        } else {
            if epoch > self.state.epoch || self.known_leader().is_none() {
                self.follow(now, epoch, leader, Vec::new(), out);
            }
            if self.role == Role::Follower && self.state.leader == Some(leader) {
                let place = preferred.iter().position(|key| self.is_me(*key));
                let wait = match place.and_then(|place| u32::try_from(place).ok()) {
                    Some(place) => self.timeouts.backoff_max / 4 * place,
                    None => self.jittered(self.timeouts.election),
                };
                self.fetcher.leader_responded = false; // this voter now grants pre-votes to others
                self.fetcher.resigned = true;
                self.timer = now.mono.plus(wait);
            }
        }
        let answer = self.answer(error, Body::Empty);
        out.push(Effect::Answer { call, answer, after: After::State(self.state.epoch) });
    }

    /// Resigns as leader. No effect if there is no other voter.
    pub(crate) fn resign(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Role::Leader(leader) = &self.role else { return };
        if self.voters().is_only(self.me) {
            return;
        }
        let mut successors: Vec<_> = leader.voters.iter().filter(|(key, _)| **key != self.me).collect();
        successors.sort_by_key(|(_, progress)| Reverse(progress.end));
        let preferred: Vec<_> = successors.into_iter().map(|(key, _)| *key).collect();
        let epoch = self.state.epoch;
        self.yield_leadership(out);
        self.wait_for_leader(now);
        self.role = Role::Resigned;
        for voter in &preferred {
            let request = Request::EndEpoch { epoch, leader: self.me.id, preferred: preferred.clone() };
            self.send(Target::Node(voter.id), request, PendingRequest::Notice, After::Nothing, out);
        }
    }

    /// `None` if the epochs are used up.
    pub(crate) fn next_epoch(&self) -> Option<LeaderEpoch> {
        self.state.epoch.0.checked_add(1).map(LeaderEpoch)
    }

    fn log_end(&self) -> SnapshotId {
        SnapshotId { end: self.log.end(), epoch: self.log.last_epoch() }
    }
}

fn campaign_of(role: &Role) -> Option<&Campaign> {
    match role {
        Role::Prospective(campaign) | Role::Candidate(campaign) => Some(campaign),
        _ => None,
    }
}

fn campaign_of_mut(role: &mut Role) -> Option<&mut Campaign> {
    match role {
        Role::Prospective(campaign) | Role::Candidate(campaign) => Some(campaign),
        _ => None,
    }
}
