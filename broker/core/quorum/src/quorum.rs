//! One node of the metadata quorum: a state machine that turns events into effects.

use crate::{
    After, Answer, Body, ControlRecord, Effect, ElectionState, Endpoint, Event, InvalidEvent, LogShape,
    Payload, ReplicaKey, RequestId, Role, SnapshotId, SnapshotPolicy, Timeouts, VoterHistory, Voters,
    following::Fetcher, pace::Pace, refill::Refill, requests::PendingRequest, snapshot::SinceSnapshot,
    static_voters::with_own_directory,
};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, LeaderEpoch, Mono, Now, Offset};
use std::{collections::BTreeMap, time::Duration};

/// State on disk and settings of a starting node.
#[derive(Clone, Debug)]
pub struct Start {
    /// This replica.
    pub me: ReplicaKey,
    /// Its controller listeners.
    pub endpoints: Vec<Endpoint>,
    /// Voters in the latest snapshot and in the log after it.
    pub voters: VoterHistory,
    /// `controller.quorum.voters`, without directory ids. They count only if [`Quorum::is_static`].
    pub static_voters: Voters,
    /// Content of `quorum-state`.
    pub state: Option<ElectionState>,
    /// The log. All of it must be on disk: the driver flushes it at startup.
    pub log: LogShape,
    /// The latest snapshot.
    pub snapshot: SnapshotId,
    /// Size of the metadata records in the log after the snapshot.
    pub bytes_since_snapshot: u64,
    pub policy: SnapshotPolicy,
    pub timeouts: Timeouts,
    /// Number of addresses in `controller.quorum.bootstrap.servers`.
    pub bootstrap: usize,
    /// `klamm.quorum.trust.empty.log`: a voter with an empty log votes like any other, as in Kafka.
    pub trusts_empty_log: bool,
    /// Seed of random timeouts, which keep voters from starting elections at the same time.
    pub seed: u64,
}

/// One node of the metadata quorum.
#[derive(Clone, Debug)]
pub struct Quorum {
    pub(crate) me: ReplicaKey,
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) voters: VoterHistory,
    pub(crate) static_voters: Voters,
    pub(crate) state: ElectionState,
    pub(crate) role: Role,
    pub(crate) log: LogShape,
    pub(crate) durable: Offset,
    pub(crate) committed: Option<Offset>,
    pub(crate) policy: SnapshotPolicy,
    pub(crate) since: SinceSnapshot,
    pub(crate) pace: Pace,
    /// The timeouts of `pace` at the last event.
    pub(crate) timeouts: Timeouts,
    pub(crate) fetcher: Fetcher,
    /// Present from a start with an empty log until this node has caught up.
    pub(crate) refill: Option<Refill>,
    /// Controller listeners that the leader reported. They may be newer than those in `voters`.
    pub(crate) leader_endpoints: Vec<Endpoint>,
    /// Election or fetch timeout of the present role.
    pub(crate) timer: Mono,
    pub(crate) pending_requests: BTreeMap<RequestId, PendingRequest>,
    pub(crate) next_request: u64,
    pub(crate) random: u64,
}

impl Quorum {
    /// Starts a node. A former leader starts unattached, since it may have lost its last records.
    #[must_use]
    pub fn new(now: Now, start: Start) -> Self {
        let mut state = start.state.unwrap_or_default();
        let is_refilling = (state.is_refilling || start.log.end() == Offset(0)) && !start.trusts_empty_log;
        if state.epoch < start.log.last_epoch() {
            state = ElectionState { epoch: start.log.last_epoch(), ..ElectionState::default() };
        }
        let mut this = Self {
            me: start.me,
            endpoints: start.endpoints,
            voters: start.voters,
            static_voters: with_own_directory(start.static_voters, start.me),
            state,
            role: Role::Unattached,
            durable: start.log.end(),
            committed: None,
            policy: start.policy,
            since: SinceSnapshot::new(now.mono, start.snapshot, start.bytes_since_snapshot),
            pace: Pace::new(start.timeouts),
            timeouts: start.timeouts,
            fetcher: Fetcher::new(now.mono, start.bootstrap),
            refill: is_refilling.then(Refill::default),
            leader_endpoints: Vec::new(),
            timer: now.mono,
            pending_requests: BTreeMap::new(),
            next_request: 0,
            random: start.seed,
            log: start.log,
        };
        if this.voters().is_only(this.me) {
            this.refill = None;
        }
        if start.snapshot.end > Offset(0) {
            this.committed = Some(start.snapshot.end);
        }
        this.timer = now.mono.plus(this.jittered(this.timeouts.election));
        if this.known_leader().is_some() {
            this.role = Role::Follower;
        }
        this
    }

    /// Handles one event and adds the resulting effects to `out`.
    pub fn on_event(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) -> Result<(), InvalidEvent> {
        let (before, first) = (self.before(), out.len());
        let result = self.handle(now, event, out);
        if cfg!(debug_assertions) {
            self.check_invariants(before, &out[first..]);
        }
        result
    }

    fn handle(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) -> Result<(), InvalidEvent> {
        // a sync reports its delay before its result
        let precedes_commit = matches!(event, Event::Propose { .. } | Event::Delay(_));
        self.timeouts = self.pace.timeouts(now.mono);
        match event {
            Event::Tick => {}
            Event::Delay(delay) => self.record_delay(now.mono, delay),
            Event::Propose { epoch, records } => self.propose(now, epoch, records, out)?,
            Event::Durable { end } => self.handle_durable_log_end(now, end, out)?,
            Event::Request { call, request } => {
                // First, because a fetch that has waited in its socket during a pause looks like a new one.
                self.resign_without_majority(now, out);
                self.handle_request(now, call, request, out);
            }
            Event::Response { request, answer } => self.handle_response(now, request, answer, out)?,
            Event::SnapshotWritten(id) => self.snapshot_written(now, id, out),
            Event::SnapshotFailed(id) => self.snapshot_failed(now, id),
            Event::SnapshotInstalled { id, voters } => self.snapshot_installed(now, id, voters, out)?,
            Event::Resign => self.resign(now, out),
            Event::BecomeOnlyVoter => self.become_only_voter(now, out),
        }
        if self.has_working_leader() {
            self.pace.failed_epochs = 0;
        }
        self.check_timer(now, out);
        self.tick_leader(now, out);
        self.fetch(now, out);
        if !precedes_commit {
            self.request_snapshot(now, out); // the proposed bytes count already, but the records are not committed yet
        }
        Ok(())
    }

    pub(crate) fn set_state(&mut self, state: ElectionState, out: &mut Vec<Effect>) {
        // A node stores its leader before it fetches, so this is on the disk before the first record.
        let state = ElectionState { is_refilling: self.refill.is_some(), ..state };

        if state.epoch > self.state.epoch {
            self.pace.failed_epochs = self.pace.failed_epochs.saturating_add(1);
        }
        if self.state != state {
            self.state = state;
            out.push(Effect::Persist(state));
        }
    }

    pub(crate) fn append(&mut self, payload: Payload, out: &mut Vec<Effect>) {
        let (base, epoch) = (self.log.end(), self.state.epoch);
        self.log.append(epoch, base.plus(payload.record_count()));
        if let Payload::Control(records) = &payload {
            for (index, record) in (0..).zip(records) {
                if let ControlRecord::Voters(voters) = record {
                    self.voters.push(base.plus(index), voters.clone());
                }
            }
        }
        out.push(Effect::Append { epoch, base, payload, after: After::State(epoch) });
    }

    /// Raises the high watermark to `end`.
    pub(crate) fn commit(&mut self, end: Offset, out: &mut Vec<Effect>) {
        if self.committed < Some(end) {
            self.committed = Some(end);
            out.push(Effect::Commit { end });
        }
    }

    /// A random time between `least` and twice that.
    pub(crate) fn jittered(&mut self, least: Duration) -> Duration {
        least + self.random_up_to(least)
    }

    /// A random time up to `most` (splitmix64).
    pub(crate) fn random_up_to(&mut self, most: Duration) -> Duration {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.random;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^= mixed >> 31;
        let nanos = u64::try_from(most.as_nanos()).unwrap_or(u64::MAX);
        Duration::from_nanos(mixed.checked_rem(nanos).unwrap_or(0))
    }

    /// The leader in `state`, unless it is this node and it has resigned or restarted.
    pub(crate) fn known_leader(&self) -> Option<BrokerId> {
        let mine = matches!(self.role, Role::Leader(_));
        self.state.leader.filter(|leader| mine || *leader != self.me.id)
    }

    /// This node may become a candidate: it is a voter, or its removal is uncommitted. In the second case it may have the
    /// longest log, so that without it no leader could be elected (Raft thesis, §4.2.2).
    pub(crate) fn is_voter(&self) -> bool {
        let committed = self.committed.unwrap_or(self.log.start());
        self.voters().contains(self.me) || self.voters.before(committed).contains(self.me)
    }

    pub(crate) fn answer(&self, error: ErrorCode, body: Body) -> Answer {
        let leader = self.known_leader();
        Answer {
            error,
            message: None,
            epoch: self.state.epoch,
            leader,
            endpoints: leader.map(|leader| self.endpoints_of(leader).to_vec()).unwrap_or_default(),
            body,
        }
    }

    /// Time of the next [`Event::Tick`].
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        let due = [self.timer_due(), self.leading_due(), self.fetch_due(), self.snapshot_due()];
        due.into_iter().flatten().min()
    }

    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.state.epoch
    }

    /// The leader of the present epoch, if known.
    #[must_use]
    pub fn leader(&self) -> Option<BrokerId> {
        self.known_leader()
    }

    /// Controller listeners of a node.
    #[must_use]
    pub fn endpoints_of(&self, id: BrokerId) -> &[Endpoint] {
        // a static voter need not advertise an address that others can reach
        if let Some(voter) = self.static_voters.get(id).filter(|_| self.is_static()) {
            return &voter.endpoints;
        }
        if id == self.me.id {
            return &self.endpoints;
        }
        if Some(id) == self.known_leader() && !self.leader_endpoints.is_empty() {
            return &self.leader_endpoints;
        }
        self.voters.latest().get(id).map_or(&[], |voter| &voter.endpoints)
    }

    /// The high watermark, if known.
    #[must_use]
    pub fn committed(&self) -> Option<Offset> {
        self.committed
    }

    /// This node knows all committed records: as a follower those of the last response of the leader, as a leader those of all
    /// epochs.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => leader.high_watermark.is_some(),
            Role::Follower => {
                self.fetcher.leader_high_watermark().is_some_and(|end| self.committed >= Some(end))
            }
            _ => false,
        }
    }

    /// The log end, including records that are not on disk yet.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.log.end()
    }

    /// The end of the log on disk.
    #[must_use]
    pub fn durable(&self) -> Offset {
        self.durable
    }

    /// Role of this node, for DescribeQuorum.
    #[must_use]
    pub fn role(&self) -> &Role {
        &self.role
    }

    #[must_use]
    pub fn voters(&self) -> &Voters {
        if self.is_static() { &self.static_voters } else { self.voters.latest() }
    }

    /// The voters of a snapshot that ends at `end`. Empty in a static quorum.
    #[must_use]
    pub fn voters_before(&self, end: Offset) -> &Voters {
        self.voters.logged_before(end)
    }

    /// Epoch of the last record before `end`.
    #[must_use]
    pub fn epoch_before(&self, end: Offset) -> LeaderEpoch {
        self.log.epoch_before(end)
    }

    /// The latest snapshot.
    #[must_use]
    pub fn snapshot(&self) -> SnapshotId {
        self.since.last
    }

    #[must_use]
    pub fn me(&self) -> ReplicaKey {
        self.me
    }

    /// Content of `quorum-state`.
    #[must_use]
    pub fn state(&self) -> ElectionState {
        self.state
    }
}
