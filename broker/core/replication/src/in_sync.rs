//! The ISR of a partition that this broker leads, and its changes.

use crate::{
    Candidate, InvalidEvent, Leadership, PartitionEpoch, Proposal, ProposalResult, ReplicaSettings,
    event::Extent, follower::Follower, mutants,
};
use klamm_types::{BrokerEpoch, BrokerId, LeaderEpoch, Mono, Offset};
use std::time::Duration;

/// Replicas of a partition that this broker leads.
///
/// Invariant: a proposal is pending until its result is certain. During that time the members of both the committed and the
/// proposed ISR count for the high watermark (the maximal ISR of KIP-497).
#[derive(Clone, Debug)]
pub(crate) struct InSync {
    me: BrokerId,
    epoch: LeaderEpoch,
    followers: Vec<Follower>,
    committed: Vec<BrokerId>,
    proposed: Option<Vec<Candidate>>,
    pub(crate) partition_epoch: PartitionEpoch,
    /// The controller has rejected a proposal. The next one waits for new metadata or the next tick.
    refused: bool,
}

impl InSync {
    pub(crate) fn new(now: Mono, me: BrokerId, leadership: Leadership) -> Self {
        let Leadership { epoch, partition_epoch, replicas, in_sync } = leadership;
        let others = replicas.into_iter().filter(|member| member.id != me);
        let followers = others.map(|member| Follower::new(now, member, in_sync.contains(&member.id)));
        Self {
            me,
            epoch,
            followers: followers.collect(),
            committed: in_sync,
            proposed: None,
            partition_epoch,
            refused: false,
        }
    }

    /// Applies new metadata of the same leader epoch. What is known from fetches is kept. A new partition epoch ends a pending
    /// proposal.
    pub(crate) fn update(&mut self, now: Mono, leadership: Leadership) {
        self.refused = false;
        for member in &leadership.replicas {
            if let Some(known) = self.followers.iter_mut().find(|known| known.id == member.id) {
                known.update_registration(*member);
            }
        }
        if leadership.partition_epoch <= self.partition_epoch {
            return;
        }
        let mut next = Self::new(now, self.me, leadership);
        for follower in &mut next.followers {
            if let Some(known) = self.followers.iter().find(|known| known.id == follower.id) {
                follower.remember(known);
            }

            let has_left = self.committed.contains(&follower.id) && !next.committed.contains(&follower.id);
            if has_left && !mutants::WaitForWithdrawnFollower.active() {
                follower.forget_progress();
            }
        }
        *self = next;
    }

    pub(crate) fn record_fetch(
        &mut self,
        now: Mono,
        id: BrokerId,
        epoch: Option<BrokerEpoch>,
        has: Extent,
        is_full: bool,
        leader_end: Offset,
    ) -> Result<(), InvalidEvent> {
        let found = self.followers.iter_mut().find(|follower| follower.id == id);
        let follower = found.ok_or(InvalidEvent::NotReplica(id))?;
        follower.record_fetch(now, epoch, has, leader_end)?;
        follower.is_full = is_full;
        Ok(())
    }

    pub(crate) fn handle_decision(
        &mut self,
        partition_epoch: PartitionEpoch,
        result: ProposalResult,
    ) -> Result<(), InvalidEvent> {
        if self.proposed.is_none() || partition_epoch != self.partition_epoch {
            return Err(InvalidEvent::NoProposal);
        }
        if let ProposalResult::Accepted { in_sync, .. } = &result {
            // the reassignment may be complete with this member, but the metadata shows that only later
            let joined = self.followers.iter_mut().filter(|follower| in_sync.contains(&follower.id));
            joined.for_each(|follower| follower.adding = false);
        }
        match result {
            ProposalResult::Accepted { partition_epoch, in_sync }
                if partition_epoch > self.partition_epoch =>
            {
                (self.partition_epoch, self.committed, self.proposed) = (partition_epoch, in_sync, None);
            }
            // the ISR is unchanged
            ProposalResult::Accepted { in_sync, .. } => (self.committed, self.proposed) = (in_sync, None),
            // the controller confirms the partition epoch, so no earlier attempt was applied either
            ProposalResult::Rejected => (self.proposed, self.refused) = (None, true),
            ProposalResult::NoAnswer | ProposalResult::Outdated => {}
        }
        Ok(())
    }

    /// The change of the ISR that the controller has not decided yet.
    pub(crate) fn proposal(&self) -> Option<Proposal> {
        let in_sync = self.proposed.clone()?;
        Some(Proposal { epoch: self.epoch, partition_epoch: self.partition_epoch, in_sync })
    }

    /// Proposes an ISR with `id`, if the follower fulfils all conditions:
    /// - It has all committed records.
    /// - It has no records that are deleted here, since it would restore them as a leader.
    /// - It has all records from before this leader epoch, so its log was truncated to match this one.
    /// - It has disk space for the records that it lacks.
    /// - It keeps up. Below `min.insync.replicas` the high watermark stands still, so reaching it does not show that.
    /// - The controller would accept it.
    pub(crate) fn grow(
        &mut self,
        now: Mono,
        settings: &ReplicaSettings,
        id: BrokerId,
        committed: Extent,
        epoch_start: Offset,
        leader_end: Offset,
    ) -> Option<Proposal> {
        let follower = self.followers.iter().find(|follower| follower.id == id)?;
        let past_start = follower.end >= epoch_start || mutants::JoinIsrBeforeEpochStart.active();
        let knows_start =
            follower.log_start >= committed.start || mutants::JoinIsrWithDeletedRecords.active();
        let keeps_up = self.committed.len() >= self.needed(settings.min_in_sync)
            || follower.is_caught_up(now, leader_end, settings.lag_max)
            || mutants::JoinIsrBeforeEpochStart.active(); // a follower that has caught up is past that start
        let joins = !self.committed.contains(&id)
            && follower.end >= committed.end
            && past_start
            && knows_start
            && keeps_up
            && !follower.is_stuck(leader_end)
            && follower.may_join();
        if !joins {
            return None;
        }

        self.propose(self.candidates(|follower| self.committed.contains(&follower.id) || follower.id == id))
    }

    /// Proposes an ISR without the followers that have been behind for longer than `lag_max`.
    pub(crate) fn shrink(&mut self, now: Mono, leader_end: Offset, lag_max: Duration) -> Option<Proposal> {
        self.refused = false;
        let stays = self.candidates(|follower| {
            self.committed.contains(&follower.id) && follower.is_caught_up(now, leader_end, lag_max)
        });
        if stays.len() < self.committed.len() { self.propose(stays) } else { None }
    }

    /// Proposes an ISR without the followers that have no disk space for the leader's records, if enough replicas remain for `acks=all`.
    /// Otherwise producers would wait for `replica.lag.time.max.ms`.
    pub(crate) fn remove_stuck(&mut self, leader_end: Offset, min_in_sync: u32) -> Option<Proposal> {
        let is_member = |follower: &Follower| self.committed.contains(&follower.id);
        if !self.followers.iter().any(|follower| is_member(follower) && follower.is_stuck(leader_end)) {
            return None;
        }
        let stays = self.candidates(|follower| is_member(follower) && !follower.is_stuck(leader_end));
        if stays.len() >= self.needed(min_in_sync) { self.propose(stays) } else { None }
    }

    /// Proposes an ISR without one damaged follower, if enough replicas remain for `acks=all`.
    pub(crate) fn remove_damaged(&mut self, min_in_sync: u32) -> Option<Proposal> {
        let is_member = |follower: &Follower| self.committed.contains(&follower.id);
        let damaged = self.followers.iter().find(|follower| follower.is_damaged() && is_member(follower))?.id;
        let stays = self.candidates(|follower| is_member(follower) && follower.id != damaged);
        if stays.len() >= self.needed(min_in_sync) { self.propose(stays) } else { None }
    }

    /// The ISR without this broker is large enough for `acks=all`, and has only whole replicas.
    pub(crate) fn can_replace_leader(&self, min_in_sync: u32) -> bool {
        let mut members = self.followers.iter().filter(|follower| self.committed.contains(&follower.id));
        self.committed.len() > self.needed(min_in_sync)
            && members.all(|one| one.may_join() && !one.is_damaged())
    }

    /// Proposes an ISR without this broker. The controller then elects one of its members.
    pub(crate) fn remove_leader(&mut self, min_in_sync: u32) -> Option<Proposal> {
        let mut stays = self.candidates(|follower| self.committed.contains(&follower.id));
        stays.retain(|candidate| candidate.id != self.me);
        if self.can_replace_leader(min_in_sync) { self.propose(stays) } else { None }
    }

    fn candidates(&self, wanted: impl Fn(&Follower) -> bool) -> Vec<Candidate> {
        let me = Candidate { id: self.me, epoch: None }; // the sender of the request adds its own broker epoch
        let others = self.followers.iter().filter(|follower| wanted(follower)).map(Follower::candidate);
        std::iter::once(me).chain(others).collect()
    }

    fn propose(&mut self, in_sync: Vec<Candidate>) -> Option<Proposal> {
        if self.proposed.is_some() || self.refused {
            return None;
        }
        self.proposed = Some(in_sync);
        self.proposal()
    }

    /// There are other in-sync replicas, and none of them has fetched within the last `silence`.
    pub(crate) fn is_left_alone(&self, now: Mono, silence: Duration) -> bool {
        self.has_in_sync_followers() && self.in_sync_followers().all(|one| one.is_silent(now, silence))
    }

    /// Returns true if there are followers that are in sync, or may be by a pending proposal.
    pub(crate) fn has_in_sync_followers(&self) -> bool {
        self.in_sync_followers().next().is_some()
    }

    pub(crate) fn followers(&self) -> impl Iterator<Item = &Follower> {
        self.followers.iter()
    }

    pub(crate) fn in_sync_followers(&self) -> impl Iterator<Item = &Follower> {
        self.followers.iter().filter(|one| self.counts(one.id))
    }

    /// The follower among `near` that serves a consumer at `offset`, by the rules of Kafka's RackAwareReplicaSelector
    /// (KIP-392). `None` if the leader itself is near. Only in-sync replicas qualify, since others may fall behind without
    /// limit.
    pub(crate) fn nearest(&self, near: &[BrokerId], offset: Offset) -> Option<BrokerId> {
        if near.contains(&self.me) {
            return None;
        }
        let serves = |one: &&Follower| {
            near.contains(&one.id) && self.committed.contains(&one.id) && one.reaches(offset)
        };
        let best = self.followers.iter().filter(serves).max_by_key(|one| one.freshness());
        best.map(|one| one.id)
    }

    /// Lowest log start of the replicas, for DeleteRecords. As in Kafka, all followers count except fenced ones and those in
    /// controlled shutdown, whether in sync or not. A follower without a fetch in this epoch may have all records. Followers
    /// that do not count learn the log start with their next fetch, before they are in sync. Beyond Kafka, followers that may
    /// lead without being in sync count, too, since they would not learn it then.
    pub(crate) fn low_watermark(&self, own_start: Offset) -> Offset {
        let counted = self.followers.iter().filter(|follower| follower.may_serve());
        counted.map(|follower| follower.log_start).fold(own_start, Offset::min)
    }

    /// Number of in-sync replicas that have disk space, including this broker. `None` if all followers have disk space.
    pub(crate) fn with_space(&self) -> Option<usize> {
        let mut full = self.followers.iter().filter(|follower| follower.is_full).peekable();
        full.peek()?;
        Some(self.committed.len() - full.filter(|follower| self.committed.contains(&follower.id)).count())
    }

    pub(crate) fn committed(&self) -> &[BrokerId] {
        &self.committed
    }

    pub(crate) fn replicas(&self) -> usize {
        self.followers.len() + 1
    }

    /// Number of in-sync replicas that `acks=all` needs. It is at most the number of replicas before an unfinished
    /// reassignment. Otherwise a partition that gets more replicas would reject producers until the first of them is in sync.
    pub(crate) fn needed(&self, min_in_sync: u32) -> usize {
        let join = self.followers.iter().filter(|follower| follower.adding).count();
        (min_in_sync as usize).min((self.replicas() - join).max(1))
    }

    /// End of the records that all members of the maximal ISR have, with `own` as the end of this broker. Followers that are
    /// about to join count as well, since otherwise the high watermark would always be ahead of them.
    pub(crate) fn common_end(&self, now: Mono, own: Offset, leader_end: Offset, lag_max: Duration) -> Offset {
        if mutants::AcknowledgeBeforeReplication.active() {
            return own;
        }
        let joins = |follower: &Follower| {
            !mutants::HighWatermarkOverCommittedIsr.active()
                && follower.may_join()
                && !follower.is_damaged()
                && !follower.is_stuck(leader_end)
                && follower.is_caught_up(now, leader_end, lag_max)
        };
        let counted = self.followers.iter().filter(|follower| self.counts(follower.id) || joins(follower));
        counted.map(|follower| follower.end).fold(own, Offset::min)
    }

    /// All members of the maximal ISR have all records before `end`.
    pub(crate) fn all_have(&self, end: Offset) -> bool {
        self.followers.iter().all(|follower| !self.counts(follower.id) || follower.end >= end)
    }

    /// The replica is in the maximal ISR. The controller may have applied a pending proposal or not, and elects from
    /// the ISR that it has. So a member of either ISR may be the next leader, and must have all committed records.
    fn counts(&self, id: BrokerId) -> bool {
        let asked = || self.proposed.iter().flatten().any(|candidate| candidate.id == id);
        self.committed.contains(&id) || !mutants::HighWatermarkOverCommittedIsr.active() && asked()
    }
}
