//! A share group: its members and their heartbeats.

use super::{Partition, ShareAnswer, assignor, persist::ShareFormat, topics::Topics};
use crate::{
    Assignments,
    event::{Context, LogRecord},
    modern::{
        Cluster, JOIN, LEAVE, MemberState, Membership, Progress, Roster, Step, Summary, metadata_hash, nest,
    },
};
use klamm_protocol::{
    DecodeError, EncodeError, ErrorCode, Refused, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
    share_group_heartbeat_response::{Assignment, TopicPartitions},
};
use klamm_types::{Mono, Str, Wall, invariant};
use std::collections::{BTreeMap, BTreeSet};

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Profile {
    pub(super) rack: Option<Str>,
    pub(super) client_id: Str,
    pub(super) client_host: Str,
    pub(super) topics: BTreeSet<Str>,
}

#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    pub(super) roster: Roster<ShareFormat>,
    pub(super) topics: Topics,
    pub(super) hash: i64,
    /// The version of the cluster with which the subscriptions were last compared.
    pub(super) compared: Option<i64>,
}

impl ShareGroup {
    pub(super) fn heartbeat(
        &mut self,
        step: &mut Step<'_>,
        context: &Context,
        request: &ShareGroupHeartbeatRequest,
    ) -> Result<ShareAnswer, Refused> {
        let (id, epoch) = (request.member_id.detached(), request.member_epoch);
        let mut response = ShareGroupHeartbeatResponse {
            member_id: Some(id.clone()),
            member_epoch: epoch,
            ..Default::default()
        };
        if epoch == LEAVE {
            self.roster.member(&id)?;
            self.remove(step, &BTreeSet::from([id]));
            return Ok(ShareAnswer { heartbeat: Some(response), ..ShareAnswer::default() });
        }
        self.roster.check_room("share", &id, None, step.config.share_max_size)?;
        if epoch != JOIN {
            let progress = &self.roster.member(&id)?.progress;
            if ![progress.epoch, progress.previous_epoch].contains(&epoch) {
                let message =
                    format!("the member has the epoch {}, not {epoch}: it must join again", progress.epoch);
                return Err(Refused::new(ErrorCode::FencedMemberEpoch, message));
            }
        }
        let has_subscribed = self.update_profile(step, context, &id, request);
        let partitions = self.follow_cluster(step, has_subscribed);
        let timing = step.settings().share;
        if self.roster.needs_assignment(step.now.wall, timing.assignment_interval) {
            self.assign(step);
        }
        let has_changed = self.reconcile(step, &id, epoch);
        self.roster.extend_session(step.now.mono, &id, timing.session_timeout);
        let member = self.roster.member(&id)?;
        // a member with its previous epoch has lost an answer
        let has_missed = epoch != member.progress.epoch && has_changed.is_none();
        if has_changed == Some(true) || has_missed || request.subscribed_topic_names.is_some() {
            let topics = nest(member.progress.assigned.keys().copied()).into_iter();
            let topics = topics.map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
            response.assignment = Some(Assignment { topic_partitions: topics.collect() });
        }
        response.member_epoch = member.progress.epoch;
        response.heartbeat_interval_ms =
            self.roster.heartbeat_interval_ms(step, member, timing.heartbeat_interval);
        Ok(ShareAnswer {
            heartbeat: Some(response),
            state_epoch: self.roster.epoch,
            added: partitions.iter().copied().filter(|one| self.topics.is_added(*one)).collect(),
            partitions,
            ..ShareAnswer::default()
        })
    }

    /// Returns true if the member is new or has other topics.
    fn update_profile(
        &mut self,
        step: &mut Step<'_>,
        context: &Context,
        id: &Str,
        request: &ShareGroupHeartbeatRequest,
    ) -> bool {
        let known = self.roster.members.get(id).map(|member| &member.profile);
        let topics =
            request.subscribed_topic_names.as_ref().map(|names| names.iter().map(Str::detached).collect());
        let profile = Profile {
            rack: request.rack_id.as_ref().map(Str::detached).or_else(|| known?.rack.clone()),
            client_id: context.client_id.clone(),
            client_host: context.client_host.clone(),
            topics: topics.or_else(|| Some(known?.topics.clone())).unwrap_or_default(),
        };
        let has_subscribed = known.is_none_or(|known| known.topics != profile.topics);
        self.roster.set_profile(step, id, profile);
        has_subscribed
    }

    /// The indexes of the members that subscribe to each topic.
    fn subscribers(&self) -> BTreeMap<&Str, Vec<usize>> {
        let mut subscribers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, member) in self.roster.members.values().enumerate() {
            member.profile.topics.iter().for_each(|name| subscribers.entry(name).or_default().push(index));
        }
        subscribers
    }

    /// Starts an epoch if the subscriptions or their topics have changed. Returns the partitions that need a state.
    fn follow_cluster(&mut self, step: &mut Step<'_>, has_subscribed: bool) -> Vec<Partition> {
        let cluster = step.cluster;
        if self.compared.replace(cluster.version()) == Some(cluster.version())
            && !has_subscribed
            && self.topics.is_settled()
        {
            return Vec::new();
        }
        self.forget_deleted_topics(step);
        let subscribers = self.subscribers();
        let hash = metadata_hash(cluster, subscribers.keys().copied());
        let topics = subscribers.keys().filter(|name| !cluster.is_restoring(name, step.group));
        let topics = topics.filter_map(|name| cluster.topic(name));
        let missing: Vec<_> = topics.flat_map(|topic| self.topics.missing(step.now.mono, &topic)).collect();
        if std::mem::replace(&mut self.hash, hash) != hash || has_subscribed || !missing.is_empty() {
            self.next_epoch(step);
        }
        self.topics.note_added(&missing);
        self.begin_initialization(step, &missing);
        missing
    }

    /// The epoch must be new, so that it fences all earlier initializations.
    pub(super) fn begin_initialization(&mut self, step: &mut Step<'_>, partitions: &[Partition]) {
        if !partitions.is_empty() {
            let until = step.now.mono.plus(step.config.share_retry_interval);
            self.topics.begin_initialization(step.cluster, partitions, self.roster.epoch, until);
            self.write_topics(step);
        }
    }

    /// The new partitions are assigned at the next heartbeat, however recent the last assignment is.
    pub(super) fn finish_initialization(
        &mut self,
        step: &mut Step<'_>,
        epoch: i32,
        partitions: &[Partition],
    ) {
        if self.topics.finish_initialization(epoch, partitions) {
            self.write_topics(step);
            if !self.roster.members.is_empty() {
                self.next_epoch(step);
                self.roster.assigned_at = Wall(0);
            }
        }
        self.compared = None;
    }

    pub(super) fn next_epoch(&mut self, step: &mut Step<'_>) {
        self.roster.next_epoch(step);
        self.write_epoch(step);
    }

    /// The share coordinators delete the state of such topics themselves.
    pub(super) fn forget_deleted_topics(&mut self, step: &mut Step<'_>) {
        if self.topics.remove(|id, _| step.cluster.topic_by_id(id).is_none()) {
            self.write_topics(step);
        }
    }

    fn assign(&mut self, step: &mut Step<'_>) {
        let topics = self.subscribers().into_iter().filter_map(|(name, members)| {
            Some((members, self.topics.initialized(step.cluster.topic(name)?.id).collect()))
        });
        let current: Vec<_> = self.roster.members.values().map(|member| &member.target).collect();
        let targets = assignor::assign(topics, &current);
        self.roster.assign(step, targets);
    }

    /// Gives a member its target. Returns whether the member lacks its partitions, or `None` if it has the epoch of the
    /// target already. The epoch of its request stays valid, since the answer may be lost.
    fn reconcile(&mut self, step: &mut Step<'_>, id: &Str, request_epoch: i32) -> Option<bool> {
        let epoch = self.roster.target_epoch;
        let member = self.roster.members.get(id).filter(|member| member.progress.epoch != epoch)?;
        let has_changed =
            !member.progress.assigned.keys().eq(&member.target) || request_epoch != member.progress.epoch;
        let progress = Progress {
            epoch,
            previous_epoch: request_epoch,
            state: MemberState::Stable,
            assigned: member.target.iter().map(|partition| (*partition, JOIN)).collect(),
            revoking: BTreeMap::new(),
        };
        self.roster.set_progress(step, id, progress);
        Some(has_changed)
    }

    fn remove(&mut self, step: &mut Step<'_>, members: &BTreeSet<Str>) {
        if !members.is_empty() {
            members.iter().for_each(|id| drop(self.roster.remove(step, id)));
            self.hash = metadata_hash(step.cluster, self.subscribers().into_keys());
            self.next_epoch(step);
            self.roster.note_if_empty(step);
        }
    }
}

impl Membership for ShareGroup {
    fn summary(&self) -> Summary {
        let members = self.roster.members.len();
        let state = if members == 0 { "Empty" } else { "Stable" };
        Summary { kind: "share", protocol_type: "share", state, epoch: self.roster.epoch, members }
    }

    fn member_count(&self) -> usize {
        self.roster.members.len()
    }

    fn assignments(&self, cluster: &dyn Cluster) -> Assignments {
        self.roster.target_partitions(cluster)
    }

    fn replay(&mut self, record: &LogRecord) -> Result<bool, DecodeError> {
        self.apply(record)
    }

    /// The deletions of the previous coordinator may still arrive. Its initializations are fenced by their epoch.
    fn loaded(&mut self, step: &mut Step<'_>) {
        let timeout = step.settings().share.session_timeout;
        self.roster.loaded(step.now.mono, |_| timeout);
        for topic in self.topics.0.values_mut().filter(|topic| topic.is_deleting) {
            topic.busy_until = step.now.mono.plus(step.config.share_retry_interval);
        }
    }

    fn wake(&self) -> Option<Mono> {
        self.roster.timers.next()
    }

    fn tick(&mut self, step: &mut Step<'_>) {
        let expired = self.roster.take_expired(step);
        self.remove(step, &expired);
    }

    fn tombstones(&self, group: &Str) -> Result<Vec<LogRecord>, EncodeError> {
        self.all_tombstones(group)
    }

    /// The state at the share coordinators must be deleted first. Otherwise nobody would know of it.
    fn check_delete(&self) -> Result<(), ErrorCode> {
        match (self.roster.members.is_empty(), self.topics.0.is_empty()) {
            (false, _) => Err(ErrorCode::NonEmptyGroup),
            (true, false) => Err(ErrorCode::CoordinatorNotAvailable),
            (true, true) => Ok(()),
        }
    }

    fn topics_deleted(&mut self, step: &mut Step<'_>, _: &[Str]) {
        self.forget_deleted_topics(step);
    }

    fn check_invariants(&self) {
        self.roster.check_invariants(|_| false);
        let has_state = |(id, index): &Partition| {
            self.topics.0.get(id).is_none_or(|topic| topic.initialized.contains(index))
        };
        let mut targets = self.roster.members.values().flat_map(|member| &member.target);
        invariant("assigned_partitions_have_a_state", targets.all(has_state));
    }
}
