//! The coordinator of the groups in one partition of `__consumer_offsets`.
//!
//! It owns the groups, the order of events and the deadlines. It knows no logs and sockets: events report what is committed,
//! and effects contain the records to append and the responses to send.

use crate::{
    Exit,
    classic::ClassicGroup,
    config::GroupConfig,
    event::{Context, Effect, Event, GroupView, LogStarts, Notice, Request, Response},
    failure::refusal,
    group::Group,
    in_flight::{Append, InFlight, Turn},
    kind::{Either, Kind},
    modern::{Cluster, NoTopics, Step},
    mutants,
    offsets::{DeferredFetches, Logs, Offsets, OpenTransactions},
    request,
    stats::{GroupStats, Phase, Tally, TopicOffsets},
};
use klamm_coordinator::{Entry, Load, Machine};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::{Mono, Now, Str, Wall, invariant};
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::Arc,
};

/// A pure state machine. See [`Event`] and [`Effect`].
#[derive(Debug)]
pub struct GroupCoordinator {
    pub(crate) config: GroupConfig,
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) phase: Phase,
    groups: BTreeMap<Str, Group>,
    pub(crate) in_flight: InFlight,
    pub(crate) deferred_fetches: DeferredFetches,
    pub(crate) transactions: OpenTransactions,
    /// Time of the next tick of each group with a deadline.
    wakes: BTreeSet<(Mono, Str)>,
    /// Time of the next search for expired offsets.
    next_expiry: Mono,
    expiry_time: Wall,
    log_starts: Arc<LogStarts>,
    /// Number of records that could not be decoded. They stay in the log.
    pub(crate) unreadable: u64,
    pub(crate) tally: Tally,
    /// Empty between two events.
    exits: Vec<(Str, Exit)>,
}

impl Machine for GroupCoordinator {
    type Request = (Context, Box<Request>);
    type Response = Response;
    type Notice = Notice;
    type Message = Infallible;
    type Reply = Infallible;

    fn set_expiry_time(&mut self, time: Wall) {
        self.expiry_time = time;
    }

    fn load(&mut self, now: Now, step: Load, out: &mut Vec<Effect>) {
        match step {
            Load::Begin => {
                self.forget_all(now, out);
                self.phase = Phase::Loading;
            }
            Load::Entries(entries) => entries.into_iter().for_each(|entry| self.replay(now, entry)),
            Load::Done => self.loaded(now, out),
        }
        self.finish_event(now, out);
    }

    fn on_event(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) {
        self.handle(now, event, out);
        self.finish_event(now, out);
    }

    fn deadline(&self) -> Option<Mono> {
        let wake = self.wakes.first().map(|(wake, _)| *wake);
        let expiry = (self.phase == Phase::Active).then_some(self.next_expiry);
        let requests = [self.in_flight.next_deadline(), self.deferred_fetches.next_deadline()];
        [wake, expiry].into_iter().chain(requests).flatten().min()
    }
}

impl GroupCoordinator {
    /// An inactive coordinator. [`Load::Begin`] starts it.
    #[must_use]
    pub fn new(config: GroupConfig) -> Self {
        Self {
            config,
            cluster: Arc::new(NoTopics),
            phase: Phase::Elsewhere,
            groups: BTreeMap::new(),
            in_flight: InFlight::default(),
            deferred_fetches: DeferredFetches::default(),
            transactions: OpenTransactions::default(),
            wakes: BTreeSet::new(),
            next_expiry: Mono(u64::MAX),
            expiry_time: Wall(i64::MAX),
            log_starts: Arc::default(),
            unreadable: 0,
            tally: Tally::default(),
            exits: Vec::new(),
        }
    }

    /// Sets the cluster until the first [`Notice::Cluster`].
    #[must_use]
    pub fn in_cluster(self, cluster: Arc<dyn Cluster>) -> Self {
        Self { cluster, ..self }
    }

    /// Changes the settings. They apply from the next event on.
    pub fn reconfigure(&mut self, config: GroupConfig) {
        self.config = config;
    }

    /// Number of records in the log that could not be decoded.
    #[must_use]
    pub fn unreadable_records(&self) -> u64 {
        self.unreadable
    }

    #[must_use]
    pub fn view(&self) -> BTreeMap<Str, GroupView> {
        let view = |(id, group): (&Str, &Group)| (id.clone(), group.view(self.in_flight.concerns(id)));
        self.groups.iter().map(view).collect()
    }

    #[must_use]
    pub fn stats(&self) -> GroupStats {
        let mut stats = GroupStats::new(self.phase);
        self.groups.values().for_each(|group| stats.count(group.summary(), group.offsets.count()));
        stats
    }

    /// The number of members of each group. There are no groups before the log is loaded.
    #[must_use]
    pub fn member_counts(&self) -> Vec<(Str, usize)> {
        let groups = self.groups.values().filter(|_| self.phase == Phase::Active);
        groups.map(|group| (group.id().clone(), group.summary().members)).collect()
    }

    /// The committed offsets of all groups. There are none before the log is loaded.
    #[must_use]
    pub fn topic_offsets(&self) -> Vec<TopicOffsets> {
        let mut all: Vec<TopicOffsets> = Vec::new();
        for group in self.groups.values().filter(|_| self.phase == Phase::Active) {
            for (topic, partition, committed) in
                group.offsets.committed().filter(|(_, _, one)| one.offset.0 >= 0)
            {
                let offset = (partition, committed.offset);
                match all.last_mut() {
                    Some(last) if last.group == *group.id() && last.topic == *topic => {
                        last.offsets.push(offset)
                    }
                    _ => all.push(TopicOffsets {
                        group: group.id().clone(),
                        topic: topic.clone(),
                        has_members: group.summary().members > 0,
                        offsets: vec![offset],
                    }),
                }
            }
        }
        all
    }

    /// Returns the counts since the previous call.
    pub fn take_tally(&mut self) -> Tally {
        std::mem::take(&mut self.tally)
    }

    fn finish_event(&mut self, now: Now, out: &mut Vec<Effect>) {
        while let Some(id) = self.in_flight.pop_unwritable() {
            self.failed(now, id, ErrorCode::UnknownServerError, out);
        }
        self.answer_deferred_fetches(now, out);
        if cfg!(debug_assertions) {
            self.check_invariants();
        }
    }

    /// Each group that an event touches is checked in [`Self::with`].
    fn check_invariants(&self) {
        invariant("appends_wait_for_the_load", self.phase == Phase::Active || self.in_flight.is_empty());
        invariant(
            "former_coordinator_keeps_nothing",
            self.phase != Phase::Elsewhere || self.groups.is_empty(),
        );
    }

    fn handle(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::Unload => self.forget_all(now, out),
            Event::Request { caller, request: (context, request) } => match self.phase {
                Phase::Elsewhere => {
                    request::answer_error(caller, &context, &request, ErrorCode::NotCoordinator, out)
                }
                Phase::Loading if !mutants::ServeGroupsWhileLoading.active() => {
                    request::answer_error(
                        caller,
                        &context,
                        &request,
                        ErrorCode::CoordinatorLoadInProgress,
                        out,
                    );
                }
                Phase::Active | Phase::Loading => self.serve(now, caller, &context, &request, out),
            },
            Event::Committed(id) => self.committed(now, id, out),
            Event::Failed(id, error) => self.failed(now, id, error, out),
            Event::Notice(Notice::TopicsDeleted(topics)) if self.phase == Phase::Active => {
                self.for_all(now, out, |group, turn| {
                    group.forget_topics(turn, &topics);
                    group.dispatch(turn, |_, _| {}, |group, step| group.topics_deleted(step, &topics));
                });
            }
            Event::Notice(Notice::Cluster(cluster)) => self.cluster = cluster,
            Event::Notice(Notice::LogStarts(starts)) => self.log_starts = starts,
            Event::Notice(_) => {}
            Event::Marker(marker) => self.replay(now, Entry::Marker(marker)),
            Event::Tick => self.tick(now, out),
        }
    }

    /// Runs `act` on a group if it exists. Afterwards appends its records, updates its deadline, and removes it if it is unused.
    pub(crate) fn with<T>(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        id: &str,
        act: impl FnOnce(&mut Group, &mut Turn<'_>) -> T,
    ) -> Option<T> {
        let group = self.groups.get_mut(id)?;
        let before = group.wake();
        let counts = (group.kind.member_count(), self.tally);
        let is_active = self.phase == Phase::Active;
        let generation = group.kind.classic().filter(|_| is_active).map(|classic| classic.generation);
        let (config, cluster) = (&self.config, &*self.cluster);
        let mut turn = Turn {
            now,
            config,
            cluster,
            in_flight: &mut self.in_flight,
            tally: &mut self.tally,
            exits: &mut self.exits,
            out,
        };
        let result = act(group, &mut turn);
        group.journal.flush(&mut turn, &group.id().clone());
        for (member, exit) in self.exits.drain(..) {
            group.attendance.note_exit(now.mono, member, exit);
        }
        if is_active {
            group.count_turnover(now, cluster, counts, self.tally);
        }
        match group.kind.modern() {
            Either::Classic(classic) if cfg!(debug_assertions) => classic.check_invariants(generation),
            Either::Modern(modern) if cfg!(debug_assertions) && is_active => modern.check_invariants(),
            _ => {}
        }
        let (after, id) = (group.wake(), group.id().clone());
        if group.is_unused() {
            self.remove(&id, before);
        } else {
            self.rewake(&id, before, after);
        }
        Some(result)
    }

    /// As [`Self::with`], for the membership of a classic group.
    pub(crate) fn with_classic<T>(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        id: &str,
        act: impl FnOnce(&mut ClassicGroup, &mut Turn<'_>) -> T,
    ) -> Option<T> {
        self.with(now, out, id, |group, turn| Some(act(group.kind.classic_mut()?, turn)))?
    }

    /// As [`Self::with`], for a membership that writes its records to the journal.
    pub(crate) fn with_step<T>(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        id: &str,
        act: impl FnOnce(&mut Kind, &mut Step<'_>) -> T,
    ) -> Option<T> {
        self.with(now, out, id, |group, turn| group.step(turn, act))
    }

    /// As [`Self::with`], for a change of offsets that has no effects.
    pub(crate) fn with_offsets(&mut self, id: &Str, act: impl FnOnce(&mut Offsets)) {
        let Some(group) = self.groups.get_mut(id) else { return };
        act(&mut group.offsets);
        if group.is_unused() {
            let wake = group.wake();
            self.remove(id, wake);
        }
    }

    pub(crate) fn is_being_deleted(&self, id: &str) -> bool {
        self.group(id).is_some_and(|group| group.is_being_deleted)
    }

    /// Refuses a request that would write behind the tombstones of its group. The client repeats it.
    pub(crate) fn check_open(&self, id: &str) -> Result<(), Refused> {
        if self.is_being_deleted(id) { Err(refusal(ErrorCode::CoordinatorNotAvailable)) } else { Ok(()) }
    }

    fn rewake(&mut self, id: &Str, before: Option<Mono>, after: Option<Mono>) {
        if before != after {
            before.map(|wake| self.wakes.remove(&(wake, id.clone())));
            after.map(|wake| self.wakes.insert((wake, id.clone())));
        }
    }

    pub(crate) fn remove(&mut self, id: &Str, wake: Option<Mono>) -> Option<Group> {
        self.rewake(id, wake, None);
        self.groups.remove(id)
    }

    pub(crate) fn group(&self, id: &str) -> Option<&Group> {
        self.groups.get(id)
    }

    /// Notes a heartbeat or a commit for the health checks, whether or not it will be accepted.
    pub(crate) fn note_attendance(&mut self, now: Now, context: &Context, request: &Request) {
        match request {
            Request::Heartbeat(beat) => {
                if let Some(group) = self.groups.get_mut(&beat.group_id) {
                    group.attendance.note_request(&beat.member_id);
                }
            }
            Request::CommitOffsets(commit) | Request::CommitInTransaction(commit, _) => {
                if let Some(group) = self.groups.get_mut(&commit.group_id) {
                    let members = group.kind.member_count();
                    group.attendance.note_commit(now.mono, &commit.member_id, context, members);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values()
    }

    pub(crate) fn create(&mut self, now: Now, id: &Str) {
        if !self.groups.contains_key(id) {
            let id = id.detached();
            self.groups.insert(id.clone(), Group::new(id, now, self.phase));
        }
    }

    /// Creates a group of another kind than the classic one, if there is none with this id.
    pub(crate) fn create_as(&mut self, now: Now, id: &Str, kind: impl FnOnce() -> Kind) {
        if !self.groups.contains_key(id) {
            let mut group = Group::new(id.detached(), now, self.phase);
            group.kind = kind();
            self.groups.insert(group.id().clone(), group);
        }
    }

    pub(crate) fn turn<'a>(&'a mut self, now: Now, out: &'a mut Vec<Effect>) -> Turn<'a> {
        let (config, cluster) = (&self.config, &*self.cluster);
        Turn {
            now,
            config,
            cluster,
            in_flight: &mut self.in_flight,
            tally: &mut self.tally,
            exits: &mut self.exits,
            out,
        }
    }

    pub(crate) fn for_all(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        mut act: impl FnMut(&mut Group, &mut Turn<'_>),
    ) {
        let ids: Vec<Str> = self.groups.keys().cloned().collect();
        for id in ids {
            self.with(now, out, &id, &mut act);
        }
    }

    fn loaded(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.phase == Phase::Loading {
            self.phase = Phase::Active;
            self.next_expiry = now.mono.plus(self.config.offsets_retention_check_interval);
            self.for_all(now, out, |group, turn| {
                group.dispatch(turn, ClassicGroup::loaded, |group, step| group.loaded(step))
            });
        }
    }

    fn forget_all(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.phase = Phase::Elsewhere;
        self.refuse_deferred_fetches(now, out);
        self.transactions = OpenTransactions::default();
        let appends: Vec<Append> = self.in_flight.drain().collect();
        let groups = std::mem::take(&mut self.groups);
        let mut turn = self.turn(now, out);
        for (caller, response) in appends.into_iter().filter_map(|append| append.answer) {
            turn.answer(caller, response.failed(ErrorCode::NotCoordinator));
        }
        for mut group in groups.into_values() {
            group.reject_waiting_requests(&mut turn, ErrorCode::NotCoordinator);
        }
        self.wakes.clear();
    }

    fn tick(&mut self, now: Now, out: &mut Vec<Effect>) {
        while let Some(id) = self.in_flight.overdue(now.mono) {
            self.time_out(now, id, out);
        }
        // each group once: a deadline that is due again at once is handled by the next tick
        let due: Vec<Str> =
            self.wakes.iter().take_while(|(wake, _)| *wake <= now.mono).map(|(_, id)| id.clone()).collect();
        for id in due {
            self.with(now, out, &id, Group::tick);
        }
        if self.phase == Phase::Active && self.next_expiry <= now.mono {
            self.next_expiry = now.mono.plus(self.config.offsets_retention_check_interval);
            let expiry_time = now.wall.min(self.expiry_time);
            let (cluster, starts) = (Arc::clone(&self.cluster), Arc::clone(&self.log_starts));
            let logs = Logs { cluster: &*cluster, starts: &starts };
            self.for_all(now, out, |group, turn| group.expire(turn, expiry_time, &logs));
        }
    }
}
