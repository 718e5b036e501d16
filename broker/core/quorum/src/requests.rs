//! Pending requests, and the dispatch of requests and responses.

use crate::{
    After, Answer, Body, CallId, Effect, Failure, InvalidEvent, Quorum, ReplicaKey, Request, RequestId, Role,
    SnapshotId, Target,
};
use klamm_protocol::ErrorCode;
use klamm_types::{LeaderEpoch, Now};

/// A request can move a node to any epoch up to this one, and beyond it only to the next. An epoch never decreases, so
/// one request with an epoch near `i32::MAX` would otherwise leave the quorum without further elections. A node that is
/// further behind learns the epoch from the responses to its own requests.
const LEAP_MAX: LeaderEpoch = LeaderEpoch(1 << 30);

/// A request without a response yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PendingRequest {
    Vote {
        voter: ReplicaKey,
        epoch: LeaderEpoch,
        pre_vote: bool,
    },
    Fetch {
        log: SnapshotId,
    },
    Piece {
        id: SnapshotId,
        position: u64,
    },
    UpdateVoter,
    /// The response does not matter.
    Notice,
}

impl Quorum {
    pub(crate) fn send(
        &mut self,
        to: Target,
        request: Request,
        pending: PendingRequest,
        after: After,
        out: &mut Vec<Effect>,
    ) -> RequestId {
        let id = RequestId(self.next_request);
        self.next_request += 1;
        self.pending_requests.insert(id, pending);
        out.push(Effect::Send { id, to, request, after });
        id
    }

    pub(crate) fn handle_request(&mut self, now: Now, call: CallId, request: Request, out: &mut Vec<Effect>) {
        match request {
            Request::Vote { epoch, .. }
            | Request::BeginEpoch { epoch, .. }
            | Request::EndEpoch { epoch, .. }
                if epoch > LEAP_MAX && epoch.0 - 1 > self.state.epoch.0 =>
            {
                self.refuse(call, ErrorCode::InvalidRequest, None, out);
            }
            Request::Vote { epoch, candidate, voter, log, pre_vote } => {
                self.handle_vote(now, call, epoch, candidate, voter, log, pre_vote, out);
            }
            Request::BeginEpoch { epoch, leader, voter, endpoints } => {
                self.handle_begin_epoch(now, call, epoch, leader, voter, endpoints, out);
            }
            Request::EndEpoch { epoch, leader, preferred } => {
                self.handle_end_epoch(now, call, epoch, leader, &preferred, out);
            }
            Request::Fetch { epoch, replica, log, max_wait, high_watermark } => {
                self.handle_fetch(
                    now,
                    crate::leading::PendingFetch {
                        call,
                        epoch,
                        replica,
                        log,
                        until: now.mono.plus(max_wait),
                        high_watermark,
                    },
                    out,
                );
            }
            Request::FetchSnapshot { epoch, replica, snapshot, position } => {
                self.handle_fetch_snapshot(now, call, epoch, replica, snapshot, position, out);
            }
            Request::UpdateVoter { epoch, voter } => self.update_voter(now, call, epoch, voter, out),
            Request::AddVoter { voter, wait } => self.add_voter(now, call, voter, wait, out),
            Request::RemoveVoter { key } => self.remove_voter(now, call, key, out),
            Request::LogVoters => self.log_static_voters(call, out),
        }
    }

    pub(crate) fn handle_response(
        &mut self,
        now: Now,
        request: RequestId,
        answer: Result<Answer, Failure>,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        let Some(pending) = self.pending_requests.remove(&request) else { return Ok(()) };
        if let Ok(answer) = &answer {
            self.learn_epoch(now, answer, out);
        }
        match pending {
            PendingRequest::Vote { voter, epoch, pre_vote } => {
                self.handle_vote_response(now, voter, epoch, pre_vote, answer, out)
            }
            PendingRequest::Fetch { log } => self.handle_fetch_response(now, request, log, answer, out)?,
            PendingRequest::Piece { id, position } => {
                self.handle_fetch_snapshot_response(now, request, id, position, answer, out)
            }
            PendingRequest::UpdateVoter | PendingRequest::Notice => {}
        }
        Ok(())
    }

    /// Learns a newer epoch, or the leader of the present one, from a response.
    fn learn_epoch(&mut self, now: Now, answer: &Answer, out: &mut Vec<Effect>) {
        let leader = answer.leader.filter(|leader| *leader != self.me.id);
        if answer.epoch > self.state.epoch {
            match leader {
                Some(leader) => self.follow(now, answer.epoch, leader, answer.endpoints.clone(), out),
                None => self.unattach(now, answer.epoch, out),
            }
        } else if let (true, Some(leader)) = (answer.epoch == self.state.epoch, leader) {
            // Only the leader sends these. Its answer to a fetch comes late, but it is alive.
            let is_served = matches!(
                answer.body,
                Body::Records { .. } | Body::Diverging(_) | Body::Snapshot(_) | Body::Piece { .. }
            ) && answer.error == ErrorCode::None;
            let news = match self.role {
                Role::Unattached => true,
                Role::Prospective(_) if is_served && !self.fetcher.resigned => true,
                Role::Prospective(_) | Role::Candidate(_) => self.state.leader.is_none(),
                Role::Leader(_) | Role::Follower | Role::Resigned => false,
            };
            if news {
                let endpoints =
                    if answer.endpoints.is_empty() { &self.leader_endpoints } else { &answer.endpoints };
                self.follow(now, answer.epoch, leader, endpoints.clone(), out);
            }
        }
    }
}
