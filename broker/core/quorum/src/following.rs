//! Followers and observers: fetching of records and snapshots from the leader (KIP-595, KIP-630).

use crate::{
    After, Answer, Body, Effect, Failure, FetchedBatch, InvalidEvent, Quorum, Request, RequestId, Role,
    SnapshotId, Target, Voter, Voters, mutants, requests::PendingRequest,
};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Mono, Now, Offset};
use std::time::Duration;

/// Fetch state of this node. It waits for one request at a time, but also accepts late answers to earlier ones.
#[derive(Clone, Debug)]
pub(crate) struct Fetcher {
    under_way: Option<RequestId>,
    not_before: Mono,
    /// Time at which an observer without a leader stops waiting for `under_way`, and asks the next address.
    search_until: Mono,
    /// The leader has responded in this epoch.
    pub leader_responded: bool,
    /// The leader has resigned.
    pub resigned: bool,
    /// High watermark of the leader.
    leader_high_watermark: Option<Offset>,
    download: Option<Download>,
    update_at: Mono,
    pub bootstrap: usize,
    next_address: usize,
}

/// A snapshot that is being fetched or installed.
#[derive(Clone, Copy, Debug)]
struct Download {
    /// Epoch of the leader that sends it. Another leader's snapshot with the same id has other bytes.
    epoch: LeaderEpoch,
    id: SnapshotId,
    position: u64,
    installing: bool,
}

impl Fetcher {
    pub fn new(now: Mono, bootstrap: usize) -> Self {
        Self {
            under_way: None,
            not_before: now,
            search_until: now,
            leader_responded: false,
            resigned: false,
            leader_high_watermark: None,
            download: None,
            update_at: now,
            bootstrap,
            next_address: 0,
        }
    }

    /// High watermark of the leader.
    pub fn leader_high_watermark(&self) -> Option<Offset> {
        self.leader_high_watermark
    }

    /// The leader has sent its high watermark, or sends a snapshot.
    pub fn is_served(&self) -> bool {
        self.leader_responded && (self.leader_high_watermark.is_some() || self.download.is_some())
    }

    /// Starts with a new leader. If that cannot be reached, the search continues with the next address, not with the first. The
    /// first may be that of this node, which knows the leader but not its endpoints.
    /// A download continues if the leader is the same as before.
    pub fn of_new_leader(&self, now: Mono, epoch: LeaderEpoch) -> Self {
        let next_address = if mutants::RetryFirstAddressOnly.active() { 0 } else { self.next_address };
        let download = self.download.filter(|one| one.installing || one.epoch == epoch);
        Self { download, next_address, ..Self::new(now, self.bootstrap) }
    }

    /// Starts without a leader. A download is kept, since the leader may only be slow.
    pub fn forget_leader(&mut self, now: Mono) {
        *self = Self {
            download: self.download,
            next_address: self.next_address,
            ..Self::new(now, self.bootstrap)
        };
    }
}

impl Quorum {
    pub(crate) fn is_installing(&self) -> bool {
        self.fetcher.download.is_some_and(|one| one.installing)
    }

    fn wants_to_fetch(&self) -> bool {
        let role = match self.role {
            Role::Follower => !self.fetcher.resigned,
            Role::Unattached => !self.is_voter(), // the leader announces itself to voters
            _ => false,
        };
        role && self.fetcher.under_way.is_none() && self.durable == self.log.end() && !self.is_installing()
    }

    pub(crate) fn fetch_due(&self) -> Option<Mono> {
        let fetch = (self.wants_to_fetch() && self.has_target()).then_some(self.fetcher.not_before);
        let update = self.wants_update().then_some(self.fetcher.update_at);
        [fetch, update, self.search_due(), self.vote_request_due()].into_iter().flatten().min()
    }

    fn search_due(&self) -> Option<Mono> {
        (self.role == Role::Unattached && self.fetcher.under_way.is_some())
            .then_some(self.fetcher.search_until)
    }

    /// Sends the requests that are due: fetches, repeated vote requests and updates of this voter.
    pub(crate) fn fetch(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.repeat_vote_requests(now, out);
        if self.wants_update() && now.mono >= self.fetcher.update_at {
            self.send_update_voter(now, out);
        }
        if self.search_due().is_some_and(|due| now.mono >= due) {
            self.fetcher.under_way = None;
        }
        if !self.wants_to_fetch() || now.mono < self.fetcher.not_before {
            return;
        }
        let Some(to) = self.target() else { return };
        let epoch = self.state.epoch;
        let (request, pending) = match self.fetcher.download.filter(|_| self.role == Role::Follower) {
            Some(Download { id, position, .. }) => (
                Request::FetchSnapshot { epoch, replica: self.me, snapshot: id, position },
                PendingRequest::Piece { id, position },
            ),
            None => {
                let log = SnapshotId { end: self.log.end(), epoch: self.log.last_epoch() };
                // the first fetch only checks that the leader is alive, so it does not wait for records
                let max_wait =
                    if self.fetcher.leader_responded { self.timeouts.fetch_wait } else { Duration::ZERO };
                let high_watermark = Some(self.committed.unwrap_or(Offset::NONE));
                (
                    Request::Fetch { epoch, replica: self.me, log, max_wait, high_watermark },
                    PendingRequest::Fetch { log },
                )
            }
        };
        // The leader counts the fetch offset as this node's copy of all records before it, and may commit them. So they
        // must be on disk, and so must the epoch: after a restart this node must not help a leader of an earlier one.
        let id = self.send(to, request, pending, After::StateAndLog(epoch, self.log.end()), out);
        self.fetcher.under_way = Some(id);
        self.fetcher.search_until = now.mono.plus(self.timeouts.fetch);
    }

    fn has_target(&self) -> bool {
        self.role == Role::Follower
            || self.fetcher.bootstrap > 0
            || self.voters().iter().any(|voter| voter.key.id != self.me.id)
    }

    /// The leader. An observer without one tries all known addresses in turn.
    fn target(&mut self) -> Option<Target> {
        if let (Role::Follower, Some(leader)) = (&self.role, self.state.leader) {
            return Some(Target::Node(leader));
        }
        let mut known: Vec<_> = (0..self.fetcher.bootstrap).map(Target::Bootstrap).collect();
        known.extend(
            self.voters().iter().map(|voter| voter.key.id).filter(|id| *id != self.me.id).map(Target::Node),
        );
        let at = self.fetcher.next_address.checked_rem(known.len())?;
        self.fetcher.next_address = at + 1;
        known.get(at).copied()
    }

    /// This node is a voter, and its endpoints differ from those in the log.
    fn wants_update(&self) -> bool {
        let moved = |voter: &Voter| voter.key == self.me && voter.endpoints != self.endpoints;
        self.role == Role::Follower
            && !self.is_static()
            && self.fetcher.leader_responded
            && self.voters().get(self.me.id).is_some_and(moved)
    }

    fn send_update_voter(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Some(leader) = self.known_leader() else { return };
        let Some(voter) = self.voters().get(self.me.id).cloned() else { return };
        let voter = Voter { endpoints: self.endpoints.clone(), ..voter };
        let request = Request::UpdateVoter { epoch: self.state.epoch, voter };
        self.fetcher.update_at = now.mono.plus(self.timeouts.fetch);
        self.send(Target::Node(leader), request, PendingRequest::UpdateVoter, After::Nothing, out);
    }

    /// Handles the response to a fetch.
    pub(crate) fn handle_fetch_response(
        &mut self,
        now: Now,
        request: RequestId,
        log: SnapshotId,
        answer: Result<Answer, Failure>,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        let current = self.fetcher.under_way == Some(request);
        if let Some(other) = answer.as_ref().ok().filter(|_| current).and_then(|one| self.other_leader(one)) {
            return self.leave_shared_epoch(now, other, out);
        }
        let Some(body) = self.accept_leader_response(now, current, answer, out) else { return Ok(()) };
        if log != (SnapshotId { end: self.log.end(), epoch: self.log.last_epoch() }) {
            return Ok(()); // the log has changed since the request
        }
        match body {
            _ if self.is_installing() => {}
            Body::Records { batches, high_watermark, .. } => {
                self.fetcher.download = None; // its installation would remove these records
                self.append_batches(now, batches, out);
                self.fetcher.leader_high_watermark = self.fetcher.leader_high_watermark.max(high_watermark);
                self.commit_leader_high_watermark(out);
            }
            Body::Diverging(theirs) => self.truncate(theirs, out)?,
            Body::Snapshot(id) if self.fetcher.download.is_some_and(|one| one.id == id) => {}
            Body::Snapshot(id) if Some(id.end) > self.committed => {
                self.fetcher.download =
                    Some(Download { epoch: self.state.epoch, id, position: 0, installing: false });
            }
            _ => self.fetcher.not_before = now.mono.plus(self.timeouts.retry),
        }
        Ok(())
    }

    /// The leader that a response names for this node's epoch, if this voter follows another one. An observer cannot
    /// cause an election, and takes any leader after its fetch timeout.
    fn other_leader(&self, answer: &Answer) -> Option<BrokerId> {
        let is_comparable =
            self.role == Role::Follower && self.is_voter() && answer.epoch == self.state.epoch;
        answer.leader.filter(|leader| is_comparable && Some(*leader) != self.state.leader)
    }

    /// The node that this one follows says that `other` leads their epoch. One quorum never elects two leaders, so this
    /// node has heard from a copy of the quorum: nodes with copied disks, and therefore with the same identities.
    ///
    /// It would wait for its leader until the next election, and a quorum that works has none. So it moves to the next
    /// epoch, which causes one. With records of this epoch it stops instead. They would pass for those of `other`,
    /// because replication compares only epochs and offsets.
    fn leave_shared_epoch(
        &mut self,
        now: Now,
        other: BrokerId,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        let epoch = self.state.epoch;
        let next = self.next_epoch().filter(|_| self.log.last_epoch() < epoch);
        self.unattach(now, next.ok_or(InvalidEvent::ForeignRecords { epoch, leader: other })?, out);
        Ok(())
    }

    /// The body of the response, if it comes from the leader that this node follows.
    fn accept_leader_response(
        &mut self,
        now: Now,
        current: bool,
        answer: Result<Answer, Failure>,
        out: &mut Vec<Effect>,
    ) -> Option<Body> {
        if current {
            self.fetcher.under_way = None;
        }
        let later = now.mono.plus(self.timeouts.retry);
        match answer {
            Ok(answer)
                if answer.error == ErrorCode::None
                    && answer.epoch == self.state.epoch
                    && answer.leader.is_some()
                    && answer.leader == self.state.leader
                    && self.role == Role::Follower =>
            {
                self.fetcher.leader_responded = true;
                if !self.fetcher.resigned {
                    self.timer = now.mono.plus(self.timeouts.fetch);
                }
                return Some(answer.body);
            }
            // the leader's process is dead: a voter starts a pre-vote at once
            Err(Failure::Refused) if current && self.role == Role::Follower => {
                self.fetcher.leader_responded = false;
                self.fetcher.not_before = later;
                self.timer = now.mono;
                self.check_timer(now, out);
            }
            Ok(_) | Err(_) if current => self.fetcher.not_before = later,
            Ok(_) | Err(_) => {}
        }
        None
    }

    fn append_batches(&mut self, now: Now, batches: Vec<FetchedBatch>, out: &mut Vec<Effect>) {
        let mut after = (self.log.end(), self.log.last_epoch());
        for batch in &batches {
            if batch.base != after.0
                || batch.end <= batch.base
                || batch.epoch < after.1
                || batch.epoch > self.state.epoch
            {
                self.fetcher.not_before = now.mono.plus(self.timeouts.retry);
                return; // no correct leader sends such batches
            }
            after = (batch.end, batch.epoch);
        }
        for batch in &batches {
            self.log.append(batch.epoch, batch.end);
            self.since.bytes += batch.bytes.len() as u64;
            if let Some((offset, voters)) = &batch.voters {
                self.voters.push(*offset, voters.clone());
            }
        }
        if !batches.is_empty() {
            out.push(Effect::AppendFetched { batches, after: After::State(self.state.epoch) });
        }
    }

    fn truncate(&mut self, theirs: SnapshotId, out: &mut Vec<Effect>) -> Result<(), InvalidEvent> {
        let end = theirs.end.min(self.log.end_of(theirs.epoch).end);
        let committed = self.committed.unwrap_or(self.log.start()).max(self.log.start());
        if end < committed {
            return Err(InvalidEvent::CommittedLost { epoch: self.state.epoch, end, committed });
        }
        if end < self.log.end() {
            self.log.truncate(end);
            self.voters.truncate(end);
            self.durable = self.durable.min(end);
            out.push(Effect::Truncate { end });
        }
        Ok(())
    }

    /// Advances the high watermark to that of the leader, as far as the log is durable here.
    pub(crate) fn commit_leader_high_watermark(&mut self, out: &mut Vec<Effect>) {
        if let (Role::Follower, Some(end)) = (&self.role, self.fetcher.leader_high_watermark) {
            if self.refill.take_if(|_| end <= self.durable).is_some() {
                self.set_state(self.state, out);
            }
            let end = end.min(self.durable);
            if end > self.log.start() {
                self.commit(end, out);
            }
        }
    }

    pub(crate) fn handle_fetch_snapshot_response(
        &mut self,
        now: Now,
        request: RequestId,
        id: SnapshotId,
        position: u64,
        answer: Result<Answer, Failure>,
        out: &mut Vec<Effect>,
    ) {
        let current = self.fetcher.under_way == Some(request);
        let refused = answer.as_ref().is_ok_and(|answer| answer.error != ErrorCode::None);
        let body = self.accept_leader_response(now, current, answer, out);
        let Some(download) = &mut self.fetcher.download else { return };
        if download.id != id || download.position != position || download.installing {
            return;
        }
        match body {
            Some(Body::Piece { position: at, size_bytes, bytes }) if at == position && !bytes.is_empty() => {
                download.position += bytes.len() as u64;
                let whole = download.position >= size_bytes;
                download.installing = whole;
                store(id, position, bytes, out);
                if whole {
                    out.push(Effect::InstallSnapshot(id));
                }
            }
            // the leader may have a later snapshot by now
            _ if refused && current => self.fetcher.download = None,
            _ => {}
        }
    }

    pub(crate) fn snapshot_installed(
        &mut self,
        now: Now,
        id: SnapshotId,
        voters: Voters,
        out: &mut Vec<Effect>,
    ) -> Result<(), InvalidEvent> {
        if !self.fetcher.download.is_some_and(|one| one.installing && one.id == id) {
            return Err(InvalidEvent::StraySnapshot { id });
        }
        self.fetcher.download = None;
        self.log = crate::LogShape::after(id);
        self.durable = id.end;
        self.voters = crate::VoterHistory::new(voters, true);
        self.since.begin_at(now.mono, id);
        self.commit(id.end, out);
        Ok(())
    }

    /// Drops a snapshot that could not be installed.
    pub(crate) fn install_failed(&mut self, now: Now, id: SnapshotId) {
        if self.fetcher.download.is_some_and(|one| one.id == id) {
            self.fetcher.download = None;
            self.fetcher.not_before = now.mono.plus(self.timeouts.fetch);
        }
    }
}

fn store(id: SnapshotId, position: u64, bytes: Bytes, out: &mut Vec<Effect>) {
    out.push(Effect::StorePiece { id, position, bytes });
}
