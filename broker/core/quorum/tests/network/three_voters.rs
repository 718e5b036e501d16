//! Three voters on a perfect network, with states and requests that no correct quorum produces.

use klamm_protocol::ErrorCode;
use klamm_quorum::{
    Answer, Body, CallId, Effect, ElectionState, Event, FetchedBatch, InvalidEvent, LogShape, Quorum,
    ReplicaKey, Request, SnapshotId, SnapshotPolicy, Start, Target, Timeouts, Voter, VoterHistory,
};
use klamm_types::{BrokerId, Bytes, DirectoryId, LeaderEpoch, Mono, Now, Offset, Uuid, Wall};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

const TICK: Duration = Duration::from_millis(10);
/// The call of a request that no voter has sent.
const OUTSIDE: CallId = CallId(u64::MAX);

fn key(id: usize) -> ReplicaKey {
    ReplicaKey { id: BrokerId(id as i32), directory: DirectoryId(Uuid([7; 16])) }
}

struct Network {
    now: Now,
    nodes: BTreeMap<usize, Quorum>,
    /// Sender and id of each request, by the number of its call.
    calls: Vec<(usize, klamm_quorum::RequestId)>,
    outside_answer: Option<Answer>,
}

impl Network {
    fn new() -> Self {
        let now = Now { mono: Mono(0), wall: Wall(0) };
        Self { now, nodes: BTreeMap::new(), calls: vec![], outside_answer: None }
    }

    /// Starts a voter whose log has one record of `last_epoch`.
    fn start(&mut self, id: usize, epoch: i32, leader: Option<BrokerId>, last_epoch: i32) {
        let state = ElectionState { epoch: LeaderEpoch(epoch), leader, ..ElectionState::default() };
        self.start_with(id, |start| {
            start.log.append(LeaderEpoch(last_epoch), Offset(1));
            start.state = Some(state);
        });
    }

    /// Without changes, the voter has a new disk.
    fn start_with(&mut self, id: usize, change: impl FnOnce(&mut Start)) {
        let voter = |id| Voter { key: key(id), endpoints: vec![], kraft_versions: (0, 1) };
        let millis = Duration::from_millis;
        let mut start = Start {
            me: key(id),
            endpoints: vec![],
            voters: VoterHistory::new((0..3).map(voter).collect(), true),
            static_voters: Default::default(),
            state: None,
            log: LogShape::default(),
            snapshot: SnapshotId::BOOTSTRAP,
            bytes_since_snapshot: 0,
            policy: SnapshotPolicy { bytes: u64::MAX, interval: None },
            timeouts: Timeouts::new(millis(300), millis(600), millis(200), millis(20)),
            bootstrap: 0,
            trusts_empty_log: false,
            seed: id as u64,
        };
        change(&mut start);
        self.nodes.insert(id, Quorum::new(self.now, start));
    }

    /// Voters 0 and 1 after they have elected the leader of the epoch after `epoch`.
    fn of_two(epoch: i32) -> Self {
        let mut this = Self::new();
        (0..2).for_each(|id| this.start(id, epoch, None, 1));
        assert_eq!(this.run(), Ok(()));
        assert_eq!(this.working_epoch(), Some(epoch + 1));
        this
    }

    /// Runs for ten seconds.
    fn run(&mut self) -> Result<(), InvalidEvent> {
        for _ in 0..1000 {
            self.now.mono = self.now.mono.plus(TICK);
            (0..3).try_for_each(|node| self.deliver(node, Event::Tick))?;
        }
        Ok(())
    }

    /// Delivers an event and all that follow from it. Disks and links take no time.
    fn deliver(&mut self, node: usize, event: Event) -> Result<(), InvalidEvent> {
        let mut events = VecDeque::from([(node, event)]);
        while let Some((node, event)) = events.pop_front() {
            let (Some(quorum), mut effects) = (self.nodes.get_mut(&node), vec![]) else { continue };
            quorum.on_event(self.now, event, &mut effects)?;
            events.extend(effects.into_iter().filter_map(|effect| self.carry_out(node, effect)));
        }
        Ok(())
    }

    fn carry_out(&mut self, node: usize, effect: Effect) -> Option<(usize, Event)> {
        let quorum = &self.nodes[&node];
        match effect {
            Effect::Append { .. } | Effect::AppendFetched { .. } => {
                Some((node, Event::Durable { end: quorum.end() }))
            }
            Effect::Send { id, to: Target::Node(to), request, .. } => {
                let call = CallId(self.calls.len() as u64);
                self.calls.push((node, id));
                Some((to.0 as usize, Event::Request { call, request }))
            }
            Effect::Answer { call: OUTSIDE, answer, .. } => {
                self.outside_answer = Some(answer);
                None
            }
            Effect::Answer { call, mut answer, .. } => {
                if let Body::Records { from, batches, .. } = &mut answer.body {
                    batches.extend((from.0..quorum.end().0).map(|base| {
                        let (base, end) = (Offset(base), Offset(base + 1));
                        FetchedBatch {
                            epoch: quorum.epoch_before(end),
                            base,
                            end,
                            voters: None,
                            bytes: Bytes::new(),
                        }
                    }));
                }
                let (sender, request) = self.calls[call.0 as usize];
                Some((sender, Event::Response { request, answer: Ok(answer) }))
            }
            _ => None,
        }
    }

    /// The epoch in which all nodes have a working leader.
    fn working_epoch(&self) -> Option<i32> {
        let epoch = self.nodes[&0].epoch();
        self.nodes.values().all(|one| one.has_working_leader() && one.epoch() == epoch).then_some(epoch.0)
    }

    /// The one of the voters 0 and 1 that does not lead.
    fn follower(&self) -> Option<BrokerId> {
        self.nodes[&0].leader().map(|leader| BrokerId(1 - leader.0))
    }
}

#[test]
fn only_all_voters_found_a_cluster_unless_they_trust_their_empty_logs() {
    for trusts in [false, true] {
        let mut network = Network::new();
        (0..2).for_each(|id| network.start_with(id, |start| start.trusts_empty_log = trusts));
        assert_eq!(network.run(), Ok(()));
        assert_eq!(network.working_epoch().is_some(), trusts);
        assert_eq!(network.nodes[&0].awaited_voters(), Vec::from_iter((!trusts).then_some(BrokerId(2))));

        network.start_with(2, |_| ());
        assert_eq!(network.run(), Ok(()));
        assert!(network.working_epoch().is_some());
        assert!(network.nodes.values().all(|one| !one.state().is_refilling));
    }
}

#[test]
fn a_voter_that_restarts_before_it_has_caught_up_elects_no_stale_one() {
    let mut network = Network::new();
    network.start_with(0, |_| ());
    let request =
        Request::BeginEpoch { epoch: LeaderEpoch(3), leader: BrokerId(2), voter: key(0), endpoints: vec![] };
    assert_eq!(network.deliver(0, Event::Request { call: OUTSIDE, request }), Ok(()));
    let stored = ElectionState::from_json(&network.nodes[&0].state().to_json()).ok();

    network.start_with(0, |start| {
        start.log.append(LeaderEpoch(1), Offset(1));
        start.state = stored;
    });
    network.start(1, 1, None, 1);
    assert_eq!(network.run(), Ok(()));
    assert_eq!(network.working_epoch(), None);

    network.start(2, 3, None, 3);
    assert_eq!(network.run(), Ok(()));
    assert_eq!(network.nodes[&0].leader(), Some(BrokerId(2)));
}

#[test]
fn a_voter_with_the_leader_of_a_copy_rejoins() {
    let mut network = Network::of_two(5);
    network.start(2, 6, network.follower(), 1);
    assert_eq!(network.run(), Ok(()));
    assert!(network.working_epoch() > Some(6), "{:#?}", network.nodes);
}

#[test]
fn a_voter_with_the_records_of_a_copy_stops() {
    let mut network = Network::of_two(5);
    let leader = network.nodes[&0].leader().expect("the quorum works");
    network.start(2, 6, network.follower(), 6);
    assert_eq!(network.run(), Err(InvalidEvent::ForeignRecords { epoch: LeaderEpoch(6), leader }));
    assert_eq!(network.nodes[&2].epoch(), LeaderEpoch(6), "after a restart it stops again");
}

#[test]
fn no_request_uses_up_the_epochs() {
    let (log, leader) = (SnapshotId::BOOTSTRAP, BrokerId(2));
    for (epoch, is_refused) in
        [(1 << 30, false), ((1 << 30) + 1, true), (i32::MAX - 1, true), (i32::MAX, true)]
    {
        let epoch = LeaderEpoch(epoch);
        for request in [
            Request::Vote { epoch, candidate: key(2), voter: key(0), log, pre_vote: false },
            Request::Vote { epoch, candidate: key(2), voter: key(0), log, pre_vote: true },
            Request::BeginEpoch { epoch, leader, voter: key(0), endpoints: vec![] },
            Request::EndEpoch { epoch, leader, preferred: vec![] },
        ] {
            let (mut network, text) = (Network::of_two(1), format!("{request:?}"));
            assert_eq!(network.deliver(0, Event::Request { call: OUTSIDE, request }), Ok(()));
            let error = network.outside_answer.take().map(|answer| answer.error);
            assert_eq!(error == Some(ErrorCode::InvalidRequest), is_refused, "{text}");
            // a voter that has missed all this catches up
            network.start(2, 1, None, 1);
            assert_eq!(network.run(), Ok(()));
            let expected = if is_refused { 2..3 } else { epoch.0..epoch.0 + 10 };
            assert!(network.working_epoch().is_some_and(|now| expected.contains(&now)), "{text}");
        }
    }
}

#[test]
fn the_last_epoch_has_no_successor() {
    let mut network = Network::of_two(i32::MAX - 1);
    (0..2).for_each(|id| network.start(id, i32::MAX, None, 1));
    assert_eq!(network.deliver(0, Event::BecomeOnlyVoter), Ok(()));
    assert_eq!(network.run(), Ok(()));
    assert!(network.nodes.values().all(|one| one.epoch() == LeaderEpoch(i32::MAX) && one.leader().is_none()));
}

#[test]
fn a_candidate_without_pre_votes_and_with_a_short_log_delays_no_election() {
    let mut network = Network::of_two(5);
    let end = network.nodes[&0].end();

    // it stands more often than the election timeout of the others expires
    for _ in 0..20 {
        let epoch = LeaderEpoch(network.nodes[&0].epoch().0 + 1);
        let log = SnapshotId::BOOTSTRAP;
        for node in 0..2 {
            let request = Request::Vote { epoch, candidate: key(2), voter: key(node), log, pre_vote: false };
            assert_eq!(network.deliver(node, Event::Request { call: OUTSIDE, request }), Ok(()));
        }
        network.now.mono = network.now.mono.plus(TICK * 20);
        assert_eq!((0..2).try_for_each(|node| network.deliver(node, Event::Tick)), Ok(()));
    }
    assert!(network.nodes[&0].committed() > Some(end), "no leader has committed a record");
}
