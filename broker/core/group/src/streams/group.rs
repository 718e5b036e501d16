//! State of a streams group.

use super::{
    Role, Task,
    assignor::{self, Thread},
    persist::StreamsFormat,
    plan::Plan,
    task_offsets::TaskOffsets,
    topology::Topology,
};
use crate::{
    Assignments,
    event::LogRecord,
    modern::{COMMITS_WITH_EPOCH_FROM, Cluster, Commit, Membership, Roster, Step, Summary, metadata_hash},
};
use klamm_protocol::{DecodeError, EncodeError, ErrorCode, offset_fetch_request::OffsetFetchRequestGroup};
use klamm_types::{Mono, Str, Wall};
use std::collections::{BTreeMap, BTreeSet};

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Profile {
    pub(super) instance: Option<Str>,
    pub(super) rack: Option<Str>,
    pub(super) client_id: Str,
    pub(super) client_host: Str,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) topology_epoch: i32,
    pub(super) process: Str,
    /// The host and port for interactive queries.
    pub(super) endpoint: Option<(Str, u16)>,
    pub(super) tags: BTreeMap<Str, Str>,
}

impl Profile {
    /// A static member starts no epoch by a change of its other fields, such as its address after a restart.
    pub(super) fn keeps_assignment_of(&self, before: &Self) -> bool {
        before.instance.is_some()
            && self.topology_epoch == before.topology_epoch
            && self.rack == before.rack
            && self.tags == before.tags
            && self.process == before.process
    }
}

/// What an assignment depends on, beside the members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Basis {
    pub(super) metadata_hash: i64,
    /// The epoch of the topology, if all its topics are ready.
    pub(super) ready_epoch: Option<i32>,
    pub(super) standbys: u32,
}

#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub(super) roster: Roster<StreamsFormat>,
    /// A group has one from its first member on.
    pub(super) topology: Option<Topology>,
    /// In the group's epoch.
    pub(super) basis: Basis,
    pub(super) plan: Plan,
    /// The version of the cluster that the plan is for, and the hash of the topics in it.
    pub(super) planned: Option<(i64, i64)>,
    /// A group that was empty waits for more members until then.
    pub(super) delayed_until: Option<Mono>,
    /// The member that has asked all to stop. As in Kafka, no record has it.
    pub(super) stopped_by: Option<Str>,
    /// Changes with the tasks of the members that have endpoints. No record has it.
    pub(super) endpoints_epoch: i32,
    /// By member id.
    pub(super) task_offsets: BTreeMap<Str, TaskOffsets>,
}

impl StreamsGroup {
    pub(super) fn state(&self) -> &'static str {
        if self.roster.members.is_empty() || self.basis.ready_epoch.is_some() {
            self.roster.state()
        } else {
            "NotReady"
        }
    }

    /// Makes the plan again if the topics may have changed, and returns the present basis.
    pub(super) fn replan(&mut self, step: &Step<'_>) -> Basis {
        let (version, Some(topology)) = (step.cluster.version(), &self.topology) else { return self.basis };
        let hash = match self.planned {
            Some((seen, hash)) if seen == version => hash,
            _ => {
                self.plan = Plan::new(topology, step.cluster);
                metadata_hash(step.cluster, topology.required_topics().into_iter())
            }
        };
        self.planned = Some((version, hash));
        let ready_epoch = self.plan.problem.is_none().then_some(topology.value.epoch);
        Basis { metadata_hash: hash, ready_epoch, standbys: step.settings().streams_standby_replicas }
    }

    pub(super) fn next_epoch(&mut self, step: &mut Step<'_>) {
        self.roster.next_epoch(step);
        self.write_epoch(step);
    }

    /// Removes members, and starts an epoch without them.
    pub(super) fn remove(&mut self, step: &mut Step<'_>, ids: &BTreeSet<Str>) {
        for id in ids {
            self.task_offsets.remove(id);
            if self.roster.remove(step, id).is_some_and(|member| member.profile.endpoint.is_some()) {
                self.note_endpoints();
            }
        }
        if !ids.is_empty() {
            self.next_epoch(step);
            self.roster.note_if_empty(step);
        }
        if self.roster.members.is_empty() {
            self.stopped_by = None;
        }
    }

    pub(super) fn replace(&mut self, step: &mut Step<'_>, old: &Str, new: &Str) {
        if old != new && self.roster.members.contains_key(new) {
            self.remove(step, &BTreeSet::from([new.clone()]));
        }
        self.task_offsets.remove(old);
        self.roster.replace(step, old, new);
    }

    pub(super) fn note_endpoints(&mut self) {
        self.endpoints_epoch = self.endpoints_epoch.checked_add(1).unwrap_or(1);
    }

    /// A group that is not ready has no tasks.
    pub(super) fn assign(&mut self, step: &mut Step<'_>) {
        let mut tasks = Vec::new();
        for one in self.topology.iter().flat_map(|topology| &topology.value.subtopologies) {
            let standbys =
                if one.state_changelog_topics.is_empty() { 0 } else { self.basis.standbys as usize };
            let indexes =
                Vec::from_iter(0..self.plan.tasks.get(&one.subtopology_id).copied().unwrap_or_default());
            tasks.extend(
                Task::listed(Role::Active, &one.subtopology_id, &indexes).map(|task| (task, standbys)),
            );
        }
        let threads = self
            .roster
            .members
            .values()
            .map(|one| Thread { process: &one.profile.process, before: &one.target });
        let targets = assignor::assign(&threads.collect::<Vec<_>>(), tasks);
        self.roster.assign(step, targets);
    }

    /// Takes the member one step towards its target. An active task waits for its former owner. Each task also waits
    /// for the other members of the same process, since they share its state directory.
    pub(super) fn reconcile(&mut self, step: &mut Step<'_>, id: &Str, reported: Option<&BTreeSet<Task>>) {
        let (roster, epoch) = (&self.roster, self.roster.target_epoch);
        let Some(member) = roster.members.get(id).filter(|member| !member.progress.has_reached(epoch)) else {
            return;
        };
        let is_sibling = |other: &Str| {
            roster.members.get(other).is_some_and(|one| one.profile.process == member.profile.process)
        };
        let is_taken = |task: &Task| {
            Role::ALL.into_iter().any(|role| {
                let is_exclusive = role == Role::Active && task.role == Role::Active;
                roster.rivals(&task.in_role(role), id).any(|rival| is_exclusive || is_sibling(rival))
            })
        };
        let next = member.progress.advance((epoch, &member.target), reported, |_| true, is_taken);
        self.roster.set_progress(step, id, next);
    }
}

impl Membership for StreamsGroup {
    fn summary(&self) -> Summary {
        let (state, epoch, members) = (self.state(), self.roster.epoch, self.roster.members.len());
        Summary { kind: "streams", protocol_type: "streams", state, epoch, members }
    }

    fn member_count(&self) -> usize {
        self.roster.members.len()
    }

    fn assignments(&self, _: &dyn Cluster) -> Assignments {
        let mut inputs: BTreeMap<&Str, Vec<&Str>> = BTreeMap::new();
        for (topic, subtopology) in self.topology.iter().flat_map(|topology| &topology.readers) {
            inputs.entry(subtopology).or_default().push(topic);
        }

        let partitions = |target: &BTreeSet<Task>| {
            let mut partitions = Vec::new();
            for task in target.iter().filter(|task| task.role == Role::Active) {
                let topics = inputs.get(&task.subtopology).into_iter().flatten();
                partitions.extend(topics.map(|topic| ((*topic).clone(), task.index)));
            }
            partitions
        };
        self.roster.members.values().map(|member| partitions(&member.target)).collect()
    }

    fn replay(&mut self, record: &LogRecord) -> Result<bool, DecodeError> {
        self.replay_record(record)
    }

    fn loaded(&mut self, step: &mut Step<'_>) {
        let timeout = step.settings().streams.session_timeout;
        self.roster.loaded(step.now.mono, |_| timeout);
        if self.roster.members.values().any(|member| member.profile.endpoint.is_some()) {
            // far from the count of the former coordinator, so that each member gets the endpoints again
            self.endpoints_epoch = step.now.wall.0.rem_euclid(i32::MAX.into()) as i32;
        }
    }

    fn wake(&self) -> Option<Mono> {
        self.roster.timers.next()
    }

    fn tick(&mut self, step: &mut Step<'_>) {
        let expired = self.roster.take_expired(step);
        self.remove(step, &expired);
    }

    fn remove_all(&mut self, step: &mut Step<'_>) {
        self.remove(step, &self.roster.members.keys().cloned().collect());
    }

    fn tombstones(&self, group: &Str) -> Result<Vec<LogRecord>, EncodeError> {
        self.all_tombstones(group)
    }

    /// An older epoch is valid for the partitions of the active tasks that the member has owned since then.
    fn check_commit(&self, commit: Commit<'_>) -> Result<(), ErrorCode> {
        let Some(member) = self.roster.committer(commit)? else { return Ok(()) };
        if commit.transaction.is_none() && commit.api_version < COMMITS_WITH_EPOCH_FROM {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let task = |topic: &Str, _, index| {
            Some(Task {
                role: Role::Active,
                subtopology: self.topology.as_ref()?.readers.get(topic)?.clone(),
                index,
            })
        };
        member.progress.may_commit(commit, task).then_some(()).ok_or(ErrorCode::StaleMemberEpoch)
    }

    fn check_fetch(&self, request: &OffsetFetchRequestGroup) -> Result<(), ErrorCode> {
        let is_stale =
            self.roster.fetcher(request)?.is_some_and(|member| member.progress.epoch != request.member_epoch);
        if is_stale { Err(ErrorCode::StaleMemberEpoch) } else { Ok(()) }
    }

    fn check_delete_offsets(&self) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn expires(&self) -> bool {
        true
    }

    fn emptied_at(&self) -> Option<Wall> {
        self.roster.emptied_at()
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.roster.members.is_empty()
            && self.topology.as_ref().is_some_and(|one| one.readers.contains_key(topic))
    }

    fn check_invariants(&self) {
        self.roster.check_invariants(|task| task.role == Role::Active);
    }
}
