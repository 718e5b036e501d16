//! The partitions of one fetcher: those in its fetch session, and those that are paused.
//!
//! Pure: times are arguments.

use super::{awaiting_flush::AwaitingFlush, session::FollowerSession};
use klamm_partition::FetchPosition;
use klamm_types::{Backoff, BrokerId, LeaderEpoch, Mono, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The first pause after an error. It is short, because a leader often learns of its leadership a moment after its followers.
pub(super) const BACKOFF_MIN: Duration = Duration::from_millis(20);

/// The pause of a partition after an error.
struct Pause {
    epoch: LeaderEpoch,
    until: Mono,
    backoff: Backoff,
}

/// The partitions of one fetcher.
pub(super) struct FetchSchedule {
    leader: BrokerId,
    backoff_max: Duration,
    /// The partitions that are fetched now.
    pub session: FollowerSession,
    /// The partitions that had an error. An entry stays until the partition is fetched without one.
    backoffs: BTreeMap<TopicIdPartition, Pause>,
    /// The partitions whose records must be flushed before the next fetch.
    pub awaiting_flush: AwaitingFlush,
    /// The partitions that are paused while the throttle is exceeded.
    throttled: BTreeSet<TopicIdPartition>,
}

impl FetchSchedule {
    pub fn new(leader: BrokerId, backoff_max: Duration) -> Self {
        Self {
            leader,
            backoff_max,
            session: FollowerSession::default(),
            backoffs: BTreeMap::new(),
            awaiting_flush: AwaitingFlush::default(),
            throttled: BTreeSet::new(),
        }
    }

    /// Returns true if there is no partition, not even a paused one.
    pub fn is_empty(&self) -> bool {
        self.session.is_empty()
            && self.backoffs.is_empty()
            && self.awaiting_flush.is_empty()
            && self.throttled.is_empty()
    }

    /// Removes a partition that this fetcher does not fetch any more.
    pub fn remove(&mut self, id: TopicIdPartition) {
        self.session.set_position(id, None);
        self.backoffs.remove(&id);
        self.awaiting_flush.remove(id);
        self.throttled.remove(&id);
    }

    /// Adds a partition, or updates it after a change of the metadata. A pause continues unless the epoch has changed. Returns true if
    /// the partition must be fetched from another position than before.
    pub fn assign(&mut self, now: Mono, id: TopicIdPartition, position: Option<FetchPosition>) -> bool {
        let paused_in = self.backoffs.get(&id).map(|backoff| backoff.epoch);
        if paused_in.is_some() && paused_in == position.map(|position| position.epoch) {
            return false;
        }
        self.backoffs.remove(&id);
        self.set_position(now, id, position) && position.is_some()
    }

    /// Sets the next position after a fetch without an error.
    pub fn succeeded(&mut self, now: Mono, id: TopicIdPartition, position: Option<FetchPosition>) {
        self.backoffs.remove(&id);
        self.set_position(now, id, position);
    }

    /// Sets the position from which a partition is fetched next. Without one the partition waits for a flush. Returns true if the
    /// position is another than before.
    pub fn set_position(&mut self, now: Mono, id: TopicIdPartition, position: Option<FetchPosition>) -> bool {
        // the partition may follow another leader by now: then a change of the assignment is about to arrive
        let position = position.filter(|position| position.leader == self.leader);
        if position.is_some() {
            self.awaiting_flush.remove(id);
        } else {
            self.awaiting_flush.add(id, now);
        }
        self.throttled.remove(&id);
        self.session.set_position(id, position)
    }

    /// Pauses a partition after an error. Each pause is twice as long as the one before.
    pub fn back_off(&mut self, now: Mono, id: TopicIdPartition, position: FetchPosition) {
        let last = self.backoffs.get(&id).filter(|last| last.epoch == position.epoch);
        let mut backoff = last.map_or(Backoff::new(BACKOFF_MIN, self.backoff_max), |last| last.backoff);
        let until = now.plus(backoff.next_pause());
        self.session.set_position(id, None);
        self.backoffs.insert(id, Pause { epoch: position.epoch, until, backoff });
    }

    /// The partitions whose pause after an error is over.
    pub fn backoffs_over(&self, now: Mono) -> Vec<TopicIdPartition> {
        let over = self.paused_by_error().filter(|(_, backoff)| backoff.until <= now);
        over.map(|(id, _)| *id).collect()
    }

    /// The end of the next pause after an error.
    pub fn next_backoff_end(&self) -> Option<Mono> {
        self.paused_by_error().map(|(_, backoff)| backoff.until).min()
    }

    fn paused_by_error(&self) -> impl Iterator<Item = (&TopicIdPartition, &Pause)> {
        let is_paused =
            |id: &TopicIdPartition| self.session.position(*id).is_none() && !self.throttled.contains(id);
        self.backoffs.iter().filter(move |(id, _)| is_paused(id))
    }

    /// Pauses the partitions that are subject to the throttle (KIP-73).
    pub fn pause_throttled(&mut self) {
        for id in self.session.throttled() {
            self.session.set_position(id, None);
            self.throttled.insert(id);
        }
    }

    /// The partitions that are paused by the throttle.
    pub fn throttled(&self) -> Vec<TopicIdPartition> {
        self.throttled.iter().copied().collect()
    }
}
