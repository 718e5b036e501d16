//! A group: its offsets, and the membership of its protocol.
//!
//! The offsets of all kinds of groups have the same records and the same requests. They ask the membership only the
//! questions in [`Kind`].

use crate::{
    Phase,
    classic::{ClassicGroup, State},
    event::GroupView,
    exits::Attendance,
    in_flight::Turn,
    kind::{
        Either::{Classic, Modern},
        Kind,
    },
    modern::{Journal, Membership, Step, Summary},
    offsets::Offsets,
    restore::Release,
    snapshot::Turnover,
};
use klamm_protocol::{ErrorCode, list_groups_response::ListedGroup};
use klamm_types::{Mono, Now, Str, Uuid, Wall};
use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct Group {
    id: Str,
    pub(crate) offsets: Offsets,
    pub(crate) kind: Kind,
    pub(crate) journal: Journal,
    pub(crate) turnover: Turnover,
    pub(crate) attendance: Attendance,
    /// The tombstones of the group are in progress. It refuses members and commits until they are committed or fail.
    pub(crate) is_being_deleted: bool,
    /// The last check of the offsets that found no member, or else the first check since the load.
    pub(crate) vacant_at: Option<Wall>,
    /// By the id of a restored topic.
    pub(crate) releases: BTreeMap<Uuid, Release>,
}

impl Group {
    pub(crate) fn new(id: Str, now: Now, phase: Phase) -> Self {
        let kind = Kind::Classic(ClassicGroup::new(id.clone(), now));
        Self {
            id,
            offsets: Offsets::default(),
            kind,
            journal: Journal::default(),
            turnover: Turnover::new(now, phase == Phase::Active),
            attendance: Attendance::default(),
            is_being_deleted: false,
            vacant_at: None,
            releases: BTreeMap::new(),
        }
    }

    pub(crate) fn id(&self) -> &Str {
        &self.id
    }

    /// Time of the next tick.
    pub(crate) fn wake(&self) -> Option<Mono> {
        let of_kind = match self.kind.modern() {
            Classic(group) => group.wake,
            Modern(group) => group.wake(),
        };
        of_kind.into_iter().chain(self.journal.wake()).min()
    }

    /// The group can be removed: it has no members and no offsets, and the log does not contain it.
    pub(crate) fn is_unused(&self) -> bool {
        let has_no_membership = match self.kind.modern() {
            Classic(group) => self.kind.is_vacant() && !group.stored,
            Modern(_) => !self.journal.stored,
        };
        has_no_membership && self.offsets.is_empty() && self.journal.is_settled()
    }

    /// Runs `act` with the journal. A consumer group that is left with classic members only becomes classic again.
    pub(crate) fn step<T>(
        &mut self,
        turn: &mut Turn<'_>,
        act: impl FnOnce(&mut Kind, &mut Step<'_>) -> T,
    ) -> T {
        let mut step = Step::new(turn.reborrow(), &self.id, &mut self.journal);
        let result = act(&mut self.kind, &mut step);
        self.kind.downgrade_if_possible(&mut step);
        result
    }

    /// Runs `classic` or `modern`, whichever fits the kind.
    pub(crate) fn dispatch(
        &mut self,
        turn: &mut Turn<'_>,
        classic: impl FnOnce(&mut ClassicGroup, &mut Turn<'_>),
        modern: impl FnOnce(&mut dyn Membership, &mut Step<'_>),
    ) {
        // nothing may be written behind the tombstones
        let is_open = !self.is_being_deleted;
        self.step(turn, |kind, step| match kind.modern_mut() {
            Classic(group) => classic(group, &mut step.turn),
            Modern(group) if is_open => modern(group, step),
            Modern(_) => {}
        });
    }

    pub(crate) fn tick(&mut self, turn: &mut Turn<'_>) {
        self.journal.refuse(turn, turn.now.mono, ErrorCode::CoordinatorNotAvailable);
        self.step(turn, |kind, step| match kind.modern_mut() {
            Classic(group) => group.tick(&mut step.turn),
            Modern(group) => group.tick(step),
        });
    }

    /// Fails all waiting requests.
    pub(crate) fn reject_waiting_requests(&mut self, turn: &mut Turn<'_>, error: ErrorCode) {
        self.journal.refuse(turn, Mono(u64::MAX), error);
        if let Some(group) = self.kind.classic_mut() {
            group.reject_waiting_requests(turn, error);
        }
    }

    pub(crate) fn set_being_deleted(&mut self, is_being_deleted: bool, now: Now) {
        self.is_being_deleted = is_being_deleted;
        if let Some(group) = self.kind.classic_mut() {
            group.enter(if is_being_deleted { State::Dead } else { State::Empty }, now);
        }
    }

    pub(crate) fn summary(&self) -> Summary {
        let summary = self.kind.summary();
        Summary { state: if self.is_being_deleted { State::Dead.name() } else { summary.state }, ..summary }
    }

    /// The entry of the group in a list with these filters. An empty filter matches all groups.
    pub(crate) fn list(&self, states: &[Str], types: &[Str]) -> Option<ListedGroup> {
        let has = |wanted: &[Str], mine: &str| {
            wanted.is_empty() || wanted.iter().any(|wanted| wanted.eq_ignore_ascii_case(mine))
        };
        let summary = self.summary();
        let chosen = self.kind.classic().and_then(|group| group.protocol_type.clone());
        (has(states, summary.state) && has(types, summary.kind)).then(|| ListedGroup {
            group_id: self.id.clone(),
            protocol_type: chosen.unwrap_or(Str::from_static(summary.protocol_type)),
            group_state: Str::from_static(summary.state),
            group_type: Str::from_static(summary.kind),
        })
    }

    pub(crate) fn view(&self, in_flight: bool) -> GroupView {
        let offsets = self.offsets.committed();
        let offsets = offsets.map(|(topic, partition, offset)| (topic.clone(), partition, offset.clone()));
        let (summary, in_flight) = (self.summary(), in_flight || !self.journal.is_settled());
        match self.kind.classic() {
            Some(group) => group.view(offsets.collect(), in_flight),
            None => GroupView {
                state: summary.state,
                generation: summary.epoch,
                protocol_type: Some(Str::from_static(summary.protocol_type)),
                protocol: None,
                leader: None,
                members: Vec::new(),
                offsets: offsets.collect(),
                settled: !in_flight,
            },
        }
    }
}
