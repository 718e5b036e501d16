//! The state machine of one replica.

mod damage;
mod invariants;
mod resignation;
mod space;

pub use damage::DAMAGED_LOG_START;

use crate::{
    Acks, Durability, Effect, Event, InvalidEvent, Leadership, PartitionEpoch, ProposalResult, Refusal,
    ReplicaSettings,
    ack_queue::AckQueue,
    event::Extent,
    follow,
    in_sync::InSync,
    leader::{HandOver, Leader, OwnEnd, Resignation},
    mutants,
    throttle::ThrottleEffect,
    transit,
};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Now, Offset};
use std::time::Duration;

/// One replica of a partition on this broker.
#[derive(Clone, Debug)]
pub struct Replica<T> {
    me: BrokerId,
    epoch: LeaderEpoch,
    high_watermark: Offset,
    end: OwnEnd,
    settings: ReplicaSettings,
    role: Role,
    /// The value of [`Replica::is_caught_up`] at the end of the previous leader epoch.
    was_caught_up: bool,
    is_damaged: bool,
    pending_acks: AckQueue<T>,
}

#[derive(Clone, Debug)]
enum Role {
    Leader(Leader),
    Follower { leader: Option<BrokerId>, committed: Option<Offset> },
}

impl Role {
    /// Without a leader.
    const ALONE: Role = Role::Follower { leader: None, committed: None };
}

/// Leader, epoch and offset for the next fetch of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
    /// Fetch offset. To the leader it means that this replica has all records before.
    pub offset: Offset,
}

impl<T> Replica<T> {
    /// A replica without a leader. `high_watermark` is the checkpointed one. The log ends at `end` and is on disk up to
    /// `synced`. After the death of a process the rest may be in the page cache only.
    #[must_use]
    pub fn new(me: BrokerId, high_watermark: Offset, end: Offset, synced: Offset) -> Self {
        let synced = if mutants::AssumeOpenedLogIsSynced.active() { end } else { synced.min(end) };
        Self {
            me,
            epoch: LeaderEpoch::NONE,
            high_watermark: high_watermark.min(end),
            end: OwnEnd { log: end, synced },
            settings: ReplicaSettings::default(),
            role: Role::ALONE,
            was_caught_up: false,
            is_damaged: false,
            pending_acks: AckQueue::default(),
        }
    }

    /// Handles an event and adds the resulting effects to `out`.
    pub fn on_event(
        &mut self,
        now: Now,
        event: Event<T>,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        let before = self.before(&event);
        let result = self.handle(now.mono, event, out);
        if cfg!(debug_assertions) {
            self.check_invariants(before);
        }
        result
    }

    fn handle(&mut self, now: Mono, event: Event<T>, out: &mut Vec<Effect<T>>) -> Result<(), InvalidEvent> {
        match event {
            Event::Lead(leadership) => self.lead(now, leadership, out)?,
            Event::Follow { epoch, leader } => self.follow(epoch, leader, out)?,
            Event::Appended { end } => self.end.log = end,
            Event::Await { end, token } => self.enqueue_ack(end, token, out),
            Event::Synced { end } => self.end.synced = self.end.synced.max(end),
            Event::Truncated { start, end, synced } => self.handle_truncation(start, end, synced, out),
            Event::Fetched { follower, broker_epoch, log_start, own_start, end, is_full } => {
                let (leader_end, has) = (self.end.log, Extent { start: log_start, end });
                let in_sync = &mut self.leader_mut()?.in_sync;
                in_sync.record_fetch(now, follower, broker_epoch, has, is_full, leader_end)?;
                self.advance(now, out); // first, since the follower may join the ISR at the new high watermark
                self.grow(now, follower, own_start, out);
            }
            Event::Decided { epoch, partition_epoch, result } => {
                self.handle_decision(epoch, partition_epoch, result, out)?;
            }
            Event::Drain { until } => {
                let leader = self.leader_mut()?;
                let until = leader.hand_over.map_or(until, |before| before.until.max(until));
                leader.hand_over = Some(HandOver { until, done: false });
            }
            Event::LeaderOffsets { high_watermark, log_start, own_start } => {
                self.update_from_leader(high_watermark, out)?;
                let log_start = log_start.min(self.high_watermark);
                if log_start > own_start {
                    out.push(Effect::LogStart(log_start));
                }
            }
            Event::Diverged { leader, own } => {
                self.follower()?;
                out.push(Effect::Truncate(follow::cut(leader, own, self.end.log)?));
            }
            Event::OutOfRange { start, end } => self.out_of_range(start, end, out)?,
            Event::Configured(settings) => self.settings = settings,
            Event::Damaged(is_damaged) => self.is_damaged = is_damaged,
            Event::OutOfSpace => self.handle_own_full_disk(now),
            Event::Tick => self.tick(now, out),
        }
        self.advance(now, out);
        self.handle_full_followers(out);
        self.end_overdue_hand_over(now, out);
        self.handle_damage(now, out);
        self.continue_resignation(out);
        self.report_drained(out);
        Ok(())
    }

    /// Checks whether a batch may be appended.
    pub fn check_append(&self, acks: Acks) -> Result<(), Refusal> {
        let leader = self.leader().ok_or(Refusal::NotLeader)?;
        if leader.hand_over.is_some() {
            return Err(Refusal::Draining);
        }
        match self.shortage_of_space(leader).or_else(|| self.shortage(leader)) {
            Some(shortage) if acks == Acks::All => Err(shortage),
            _ => Ok(()),
        }
    }

    /// The shortage of in-sync replicas if `acks=all` is not possible. Replicas that have left the ISR may then be eligible to
    /// lead (KIP-966).
    fn shortage(&self, leader: &Leader) -> Option<Refusal> {
        let (in_sync, needed) =
            (leader.in_sync.committed().len(), leader.in_sync.needed(self.settings.min_in_sync));
        (in_sync < needed).then_some(Refusal::NotEnoughReplicas { in_sync, needed })
    }

    /// Offset up to which records are committed.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The high watermark has reached the log end from before this leadership, so it is not below what consumers may have seen.
    /// Until then ListOffsets answers a request for the latest offset with OFFSET_NOT_AVAILABLE (KIP-207).
    #[must_use]
    pub fn high_watermark_is_known(&self) -> bool {
        self.leader().is_none_or(|leader| self.high_watermark >= leader.epoch_start)
    }

    #[must_use]
    pub fn end(&self) -> Offset {
        self.end.log
    }

    #[must_use]
    pub fn durability(&self) -> Durability {
        self.settings.durability
    }

    /// Next fetch of a follower. `None` on a leader and without a leader. With `klamm.durability=fsync` also `None` until the
    /// log is on disk, since the leader counts the fetch offset as durable.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        let Role::Follower { leader: Some(leader), .. } = self.role else { return None };
        let offset = self.end.counted(self.settings.durability);
        (offset == self.end.log).then_some(Position { leader, epoch: self.epoch, offset })
    }

    /// A follower must replace its log by an empty one at the leader's log start, according to the first response of a leader.
    /// This is the case if the leader's log starts where this one ends. All records here are deleted at the leader, so their
    /// epochs cannot be compared. They may differ from the committed ones, and consumers could read them if a crash lost the
    /// new log start.
    #[must_use]
    pub fn begins_anew(&self, own_start: Offset, leader_start: Offset) -> bool {
        matches!(self.role, Role::Follower { committed: None, .. })
            && own_start < leader_start
            && leader_start == self.end.log
            && !mutants::KeepIncomparableLog.active()
    }

    /// Number of committed records that a follower lacks. `None` before the first response of its leader.
    #[must_use]
    pub fn lag(&self) -> Option<u64> {
        let Role::Follower { leader: Some(_), committed: Some(committed) } = self.role else { return None };
        Some(u64::try_from(committed.0 - self.end.log.0).unwrap_or(0))
    }

    /// Effect of the follower throttle on this replica.
    #[must_use]
    pub fn throttled(&self) -> ThrottleEffect {
        ThrottleEffect::of(self.settings.throttled_follower, self.is_caught_up())
    }

    /// The lag is unknown at the start of an epoch. A throttle must not delay a member of the ISR then, because producers wait for it.
    fn is_caught_up(&self) -> bool {
        self.lag().map_or(self.was_caught_up || self.is_leader(), |lag| lag == 0)
    }

    /// Effect of the leader throttle on the fetches of `follower`.
    #[must_use]
    pub fn throttled_for(&self, follower: BrokerId) -> ThrottleEffect {
        ThrottleEffect::of(self.settings.throttled_leader, self.in_sync().contains(&follower))
    }

    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.leader().is_some()
    }

    /// This broker leads, but another one may have been elected. There are two cases:
    /// - Other replicas are in sync, or may be by a pending proposal, and none has fetched for 1.2 times the maximum wait of a
    ///   fetch.
    /// - This broker is `cut_off` from the active controller and has no lease, or hands over, and another replica may lead.
    ///
    /// This is a guess. A wrong one must not cause a loss.
    #[must_use]
    pub fn may_be_deposed(&self, now: Mono, cut_off: bool) -> bool {
        if mutants::ServeGroupsWhenDeposed.active() {
            return false;
        }
        self.leader().is_some_and(|leader| {
            leader.in_sync.is_left_alone(now, self.silence_max()) || self.may_be_replaced(leader, cut_off)
        })
    }

    /// A healthy follower fetches within this time.
    fn silence_max(&self) -> Duration {
        let transfers = if self.settings.through_bucket { transit::DELAY_MAX } else { Duration::ZERO };
        self.settings.fetch_wait_max + self.settings.fetch_wait_max / 5 + transfers
    }

    /// The followers that may lead by now without this leader knowing. There are none unless it is `cut_off` or
    /// hands over.
    ///
    /// The controller's ISR is a part of the maximal one, because only this leader adds members. Below
    /// `min.insync.replicas`, former members can be elected too (KIP-966).
    #[must_use]
    pub fn rivals(&self, cut_off: bool) -> Vec<BrokerId> {
        match self.leader().filter(|leader| self.may_be_replaced(leader, cut_off)) {
            None => Vec::new(),
            Some(_) if mutants::ServeGroupsWhenDeposed.active() => Vec::new(),
            Some(leader) if self.shortage(leader).is_some() => {
                leader.in_sync.followers().map(|one| one.id).collect()
            }
            Some(leader) => leader.in_sync.in_sync_followers().map(|one| one.id).collect(),
        }
    }

    fn may_be_replaced(&self, leader: &Leader, cut_off: bool) -> bool {
        let hands_over = leader.hand_over.is_some() && !mutants::ServeGroupsDuringHandOver.active();
        (cut_off || hands_over) && (leader.in_sync.has_in_sync_followers() || self.shortage(leader).is_some())
    }

    /// This broker leads, and the partition has other replicas. Then [`Event::Tick`] is needed.
    #[must_use]
    pub fn has_followers(&self) -> bool {
        self.leader().is_some_and(|leader| leader.in_sync.replicas() > 1)
    }

    /// The ISR according to the metadata log. Empty on a follower.
    #[must_use]
    pub fn in_sync(&self) -> &[BrokerId] {
        self.leader().map_or(&[], |leader| leader.in_sync.committed())
    }

    /// The follower from which a consumer at `offset` should read, if the brokers `near` are in its rack. `None` if it should
    /// read from this broker (KIP-392).
    #[must_use]
    pub fn nearest(&self, near: &[BrokerId], offset: Offset) -> Option<BrokerId> {
        self.leader()?.in_sync.nearest(near, offset)
    }

    /// Lowest log start of all live replicas, with `own_start` as that of this leader. Records before it are deleted everywhere
    /// (KIP-107). `None` on a follower.
    #[must_use]
    pub fn low_watermark(&self, own_start: Offset) -> Option<Offset> {
        self.leader().map(|leader| leader.in_sync.low_watermark(own_start))
    }

    /// Partition epoch that this leader knows.
    #[must_use]
    pub fn partition_epoch(&self) -> Option<PartitionEpoch> {
        self.leader().map(|leader| leader.in_sync.partition_epoch)
    }

    /// Number of producers that wait for an acknowledgement.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.pending_acks.len()
    }

    /// The producers that wait for an acknowledgement.
    pub fn waiting_tokens(&self) -> impl Iterator<Item = &T> {
        self.pending_acks.tokens()
    }

    fn lead(
        &mut self,
        now: Mono,
        leadership: Leadership,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        self.check_epoch(leadership.epoch)?;
        let epoch = leadership.epoch;
        match &mut self.role {
            Role::Leader(leader) if epoch == self.epoch => leader.in_sync.update(now, leadership),
            _ => {
                self.resign(out); // also after a former leadership, since the waiting producers appended in its epoch
                let in_sync = InSync::new(now, self.me, leadership);
                self.role = Role::Leader(Leader {
                    in_sync,
                    epoch_start: self.end.log,
                    hand_over: None,
                    resignation: Resignation::Possible,
                });
                self.epoch = epoch;
            }
        }
        Ok(())
    }

    fn follow(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<BrokerId>,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        self.check_epoch(epoch)?;
        self.was_caught_up = self.is_caught_up();
        let committed = match self.role {
            Role::Follower { leader: before, committed } if (before, self.epoch) == (leader, epoch) => {
                committed
            }
            _ => None,
        };
        self.resign(out);
        let to_high_watermark =
            mutants::TruncateToHighWatermark.active() || mutants::ForgetHighWatermarks.active();
        if epoch > self.epoch && to_high_watermark {
            out.push(Effect::Truncate(self.high_watermark));
        }
        self.role = Role::Follower { leader, committed };
        self.epoch = epoch;
        Ok(())
    }

    fn check_epoch(&self, received: LeaderEpoch) -> Result<(), InvalidEvent> {
        if received < self.epoch {
            Err(InvalidEvent::OldEpoch { received, known: self.epoch })
        } else {
            Ok(())
        }
    }

    fn resign(&mut self, out: &mut Vec<Effect<T>>) {
        self.role = Role::ALONE;
        out.extend(self.pending_acks.drain().map(|token| Effect::Refuse(token, Refusal::NotLeader)));
    }

    fn enqueue_ack(&mut self, end: Offset, token: T, out: &mut Vec<Effect<T>>) {
        if !self.is_leader() {
            out.push(Effect::Refuse(token, Refusal::NotLeader));
        } else if end <= self.high_watermark {
            out.push(Effect::Acknowledge(token));
        } else {
            self.pending_acks.push(end, token);
        }
    }

    /// A new log beyond the former end is on disk as a whole. If it counted as unflushed, no flush would follow and a topic
    /// with `klamm.durability=fsync` would never fetch again.
    fn handle_truncation(&mut self, start: Offset, end: Offset, synced: Offset, out: &mut Vec<Effect<T>>) {
        let synced = if mutants::KeepSyncedEndOnReset.active() { self.end.synced } else { synced };
        self.end = OwnEnd { log: end, synced: synced.min(end) };
        self.high_watermark = self.high_watermark.min(end);
        self.raise(start.min(end), out);
    }

    fn update_from_leader(
        &mut self,
        high_watermark: Offset,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        let Role::Follower { committed, .. } = &mut self.role else { return Err(InvalidEvent::IsLeader) };
        *committed = Some(high_watermark);
        self.raise(high_watermark.min(self.end.log), out);
        Ok(())
    }

    /// If the leader's log starts after our end, nothing here can be continued. If it ends before our end, the leader was
    /// elected uncleanly, and its log is the valid one.
    fn out_of_range(
        &mut self,
        start: Offset,
        end: Offset,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        self.follower()?;
        if start > self.end.log {
            out.push(Effect::BeginAt(start));
        } else if end < self.end.log {
            out.push(Effect::Truncate(end.max(start)));
        }
        Ok(())
    }

    fn leader(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower { .. } => None,
        }
    }

    fn leader_mut(&mut self) -> Result<&mut Leader, InvalidEvent> {
        match &mut self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Follower { .. } => Err(InvalidEvent::NotLeader),
        }
    }

    fn follower(&self) -> Result<(), InvalidEvent> {
        if self.is_leader() { Err(InvalidEvent::IsLeader) } else { Ok(()) }
    }

    fn grow(&mut self, now: Mono, follower: BrokerId, own_start: Offset, out: &mut Vec<Effect<T>>) {
        let (committed, end) = (Extent { start: own_start, end: self.high_watermark }, self.end.log);
        if let Role::Leader(Leader { in_sync, epoch_start, .. }) = &mut self.role {
            let proposal = in_sync.grow(now, &self.settings, follower, committed, *epoch_start, end);
            out.extend(proposal.map(Effect::Propose));
        }
    }

    fn handle_decision(
        &mut self,
        epoch: LeaderEpoch,
        partition_epoch: PartitionEpoch,
        result: ProposalResult,
        out: &mut Vec<Effect<T>>,
    ) -> Result<(), InvalidEvent> {
        self.check_epoch(epoch)?;
        let in_sync = &mut self.leader_mut()?.in_sync;
        let again = result == ProposalResult::NoAnswer;
        in_sync.handle_decision(partition_epoch, result)?;
        out.extend(in_sync.proposal().filter(|_| again).map(Effect::Propose));
        Ok(())
    }

    fn tick(&mut self, now: Mono, out: &mut Vec<Effect<T>>) {
        let (end, lag_max) = (self.end.log, self.settings.lag_max);
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.resignation == Resignation::Tried && leader.hand_over.is_none() {
            leader.resignation = Resignation::Possible;
        }
        out.extend(leader.in_sync.shrink(now, end, lag_max).map(Effect::Propose));
    }

    /// Ends a hand-over that has timed out. Fetches and ticks provide the time.
    fn end_overdue_hand_over(&mut self, now: Mono, out: &mut Vec<Effect<T>>) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.hand_over.is_some_and(|hand_over| now >= hand_over.until) {
            leader.hand_over = None;
            out.push(Effect::Resume);
        }
    }

    fn report_drained(&mut self, out: &mut Vec<Effect<T>>) {
        let end = self.end.log;
        let Role::Leader(Leader { in_sync, hand_over: Some(hand_over), .. }) = &mut self.role else { return };
        if !hand_over.done && in_sync.all_have(end) {
            hand_over.done = true;
            out.push(Effect::Drained);
        }
    }

    /// Advances the high watermark of a leader. It stands still while the ISR is below `min.insync.replicas`, also for
    /// records of `acks=1`: the controller may elect a replica that left such an ISR (KIP-966), which is safe only if
    /// nothing was committed without that replica.
    fn advance(&mut self, now: Mono, out: &mut Vec<Effect<T>>) {
        let Role::Leader(Leader { in_sync, .. }) = &self.role else { return };
        let enough = in_sync.committed().len() >= in_sync.needed(self.settings.min_in_sync);
        if enough || mutants::AdvanceHighWatermarkBelowMinIsr.active() {
            let own = self.end.counted(self.settings.durability);
            let committed = in_sync.common_end(now, own, self.end.log, self.settings.lag_max);
            self.raise(committed, out);
        }
    }

    fn raise(&mut self, to: Offset, out: &mut Vec<Effect<T>>) {
        if to <= self.high_watermark {
            return;
        }
        self.high_watermark = to;
        out.push(Effect::HighWatermark(to));
        while let Some(token) = self.pending_acks.pop(to) {
            out.push(Effect::Acknowledge(token));
        }
    }
}
