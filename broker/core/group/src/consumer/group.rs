//! State of a consumer group, and the steps that members of both protocols take.

use super::{
    Partition,
    assignors::{Assignor, Subscriber},
    patterns::Matches,
    persist::ConsumerFormat,
};
use crate::{
    Assignments,
    classic::millis,
    event::LogRecord,
    modern::{
        COMMITS_WITH_EPOCH_FROM, Cluster, Commit, Member, Membership, Roster, Step, Summary, metadata_hash,
    },
};
use klamm_protocol::{
    DecodeError, EncodeError, ErrorCode, consumer_group_member_metadata_value::ClassicMemberMetadata,
    offset_fetch_request::OffsetFetchRequestGroup,
};
use klamm_types::{Mono, Str, Uuid, Wall};
use std::collections::{BTreeMap, BTreeSet};

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Profile {
    pub(super) instance: Option<Str>,
    pub(super) rack: Option<Str>,
    pub(super) client_id: Str,
    pub(super) client_host: Str,
    pub(super) topics: BTreeSet<Str>,
    /// Empty if the member has none.
    pub(super) pattern: Str,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) assignor: Option<Str>,
    /// The member uses the classic protocol.
    pub(super) classic: Option<ClassicMemberMetadata>,
}

#[derive(Debug, Default)]
pub(crate) struct ConsumerGroup {
    pub(super) roster: Roster<ConsumerFormat>,
    /// Of the subscribed topics, in the group's epoch.
    pub(super) metadata_hash: i64,
    /// The version of the cluster that was last compared with the hash.
    compared: Option<i64>,
    /// The topics of each pattern that a member has.
    pub(super) patterns: BTreeMap<Str, Matches>,
    /// Number of members that name each topic.
    named: BTreeMap<Str, usize>,
    /// Number of members with the classic protocol.
    pub(super) classic_members: usize,
}

impl ConsumerGroup {
    pub(crate) fn has_classic_members(&self) -> bool {
        self.classic_members > 0
    }

    pub(crate) fn owns_deleted_topic(&self, cluster: &dyn Cluster) -> bool {
        let mut owned = self.roster.members.values().flat_map(|member| member.progress.owned());
        owned.any(|(topic, _)| cluster.topic_by_id(*topic).is_none())
    }

    /// Adds or changes a member. Returns true if it names other topics than before.
    pub(super) fn set_profile(&mut self, step: &mut Step<'_>, id: &Str, profile: Profile) -> bool {
        let before = self.roster.members.get(id).map(|member| member.profile.clone());
        let names_others =
            before.as_ref().map_or(!profile.topics.is_empty(), |old| old.topics != profile.topics);
        if before.as_ref() != Some(&profile) {
            before.iter().for_each(|before| self.uncount(before));
            self.count(&profile);
            self.roster.set_profile(step, id, profile);
        }
        names_others
    }

    fn count(&mut self, profile: &Profile) {
        profile.topics.iter().for_each(|topic| *self.named.entry(topic.clone()).or_default() += 1);
        self.classic_members += usize::from(profile.classic.is_some());
    }

    fn uncount(&mut self, profile: &Profile) {
        for topic in &profile.topics {
            match self.named.get_mut(topic) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = self.named.remove(topic),
            }
        }
        self.classic_members -= usize::from(profile.classic.is_some());
    }

    pub(super) fn replace(&mut self, step: &mut Step<'_>, old: &Str, new: &Str) {
        if old != new && self.roster.members.contains_key(new) {
            self.remove(step, &BTreeSet::from([new.clone()]));
        }
        self.roster.replace(step, old, new);
    }

    /// Removes members, and starts an epoch without them.
    pub(super) fn remove(&mut self, step: &mut Step<'_>, ids: &BTreeSet<Str>) {
        for id in ids {
            if let Some(member) = self.roster.remove(step, id) {
                self.uncount(&member.profile);
            }
        }
        if !ids.is_empty() {
            self.drop_unused_patterns(step);
            self.update_epoch(step, true);
            self.roster.note_if_empty(step);
        }
    }

    /// Starts an epoch if `has_changed`, or if a subscribed topic has.
    pub(super) fn update_epoch(&mut self, step: &mut Step<'_>, has_changed: bool) {
        if has_changed || self.compared != Some(step.cluster.version()) {
            self.compared = Some(step.cluster.version());
            let hash = self.hash(step.cluster);
            if has_changed || hash != self.metadata_hash {
                self.metadata_hash = hash;
                self.roster.next_epoch(step);
                self.write_epoch(step);
            }
        }
    }

    pub(super) fn hash(&self, cluster: &dyn Cluster) -> i64 {
        let matched = self.patterns.values().flat_map(|matches| &matches.topics);
        let names: BTreeSet<_> = self.named.keys().chain(matched).collect();
        metadata_hash(cluster, names.into_iter())
    }

    /// The assignor that most members ask for.
    pub(super) fn assignor(&self, allowed: &[Assignor]) -> Assignor {
        let votes = |assignor: &&Assignor| {
            let members = self.roster.members.values();
            members.filter(|member| member.profile.assignor.as_deref() == Some(assignor.name())).count()
        };
        // the last maximum wins, so the first allowed assignor does in a tie
        allowed.iter().rev().max_by_key(votes).copied().unwrap_or(Assignor::Uniform)
    }

    /// The names of a member's topics. Some may be there twice.
    fn subscription<'a>(&'a self, profile: &'a Profile) -> impl Iterator<Item = &'a Str> {
        profile
            .topics
            .iter()
            .chain(self.patterns.get(&profile.pattern).into_iter().flat_map(|one| &one.topics))
    }

    fn assign(&mut self, step: &mut Step<'_>) {
        let mut subscriptions: Vec<BTreeMap<Uuid, i32>> = Vec::new();
        let mut known = BTreeMap::new();
        let mut subscribers = Vec::new();
        for Member { profile, target, .. } in self.roster.members.values() {
            let subscription = *known.entry((&profile.pattern, &profile.topics)).or_insert_with(|| {
                let topics = self.subscription(profile).filter_map(|name| step.cluster.topic(name));
                subscriptions.push(topics.map(|topic| (topic.id, topic.partitions)).collect());
                subscriptions.len() - 1
            });
            subscribers.push(Subscriber {
                instance: profile.instance.as_ref(),
                subscription,
                before: target,
            });
        }

        let targets = self.assignor(&step.config.assignors).assign(&subscribers, &subscriptions);
        self.roster.assign(step, targets);
    }

    /// Runs the assignor if that is due, and takes the member one step towards its target.
    pub(super) fn reconcile(
        &mut self,
        step: &mut Step<'_>,
        id: &Str,
        reported: Option<&BTreeSet<Partition>>,
        has_resubscribed: bool,
    ) {
        if self.roster.needs_assignment(step.now.wall, step.settings().consumer.assignment_interval) {
            self.assign(step);
        }
        let (roster, epoch) = (&self.roster, self.roster.target_epoch);
        let Some(member) = roster.members.get(id) else { return };
        if member.progress.has_reached(epoch) && !has_resubscribed {
            return;
        }
        let topics = self.subscription(&member.profile).filter_map(|name| step.cluster.topic(name));
        let topics: BTreeSet<Uuid> = topics.map(|topic| topic.id).collect();
        let is_wanted = |(topic, _): &Partition| topics.contains(topic);
        let is_taken = |partition: &Partition| roster.rivals(partition, id).next().is_some();
        let next = member.progress.advance((epoch, &member.target), reported, is_wanted, is_taken);
        self.roster.set_progress(step, id, next);
    }

    /// Builds what no record has: the counts, the owners and the timers.
    fn index(&mut self, step: &Step<'_>) {
        let profiles: Vec<_> = self.roster.members.values().map(|one| one.profile.clone()).collect();
        profiles.iter().for_each(|profile| self.count(profile));
        let timeout = step.settings().consumer.session_timeout;
        self.roster.loaded(step.now.mono, |profile| {
            profile.classic.as_ref().map_or(timeout, |classic| millis(classic.session_timeout_ms))
        });
    }
}

/// The error for a wrong epoch, which the classic protocol calls a generation.
fn stale(member: &Member<ConsumerFormat>) -> ErrorCode {
    if member.profile.classic.is_some() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}

impl Membership for ConsumerGroup {
    fn summary(&self) -> Summary {
        let (state, epoch, members) = (self.roster.state(), self.roster.epoch, self.roster.members.len());
        Summary { kind: "consumer", protocol_type: "consumer", state, epoch, members }
    }

    fn member_count(&self) -> usize {
        self.roster.members.len()
    }

    fn assignments(&self, cluster: &dyn Cluster) -> Assignments {
        self.roster.target_partitions(cluster)
    }

    fn replay(&mut self, record: &LogRecord) -> Result<bool, DecodeError> {
        self.replay_record(record)
    }

    fn loaded(&mut self, step: &mut Step<'_>) {
        self.index(step);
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

    fn check_commit(&self, commit: Commit<'_>) -> Result<(), ErrorCode> {
        let Some(member) = self.roster.committer(commit)? else { return Ok(()) };
        let has_epochs = commit.transaction.is_some() || commit.api_version >= COMMITS_WITH_EPOCH_FROM;
        if !has_epochs && member.profile.classic.is_none() {
            return Err(ErrorCode::UnsupportedVersion);
        }
        member
            .progress
            .may_commit(commit, |_, id, index| Some((id, index)))
            .then_some(())
            .ok_or(stale(member))
    }

    fn check_fetch(&self, request: &OffsetFetchRequestGroup) -> Result<(), ErrorCode> {
        let outdated =
            self.roster.fetcher(request)?.filter(|member| member.progress.epoch != request.member_epoch);
        outdated.map_or(Ok(()), |member| Err(stale(member)))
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
        self.named.contains_key(topic) || self.patterns.values().any(|matches| matches.topics.contains(topic))
    }

    fn check_invariants(&self) {
        self.roster.check_invariants(|_| true);
    }
}
