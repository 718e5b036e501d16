//! The fetch session of this broker, as a follower, with one leader (KIP-227). Requests contain only the partitions that have changed.
//!
//! Pure.

use klamm_partition::FetchPosition;
use klamm_protocol::{
    ErrorCode, FetchRequest, FetchResponse,
    fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
};
use klamm_replication::ThrottleEffect;
use klamm_types::{PartitionIndex, TopicId, TopicIdPartition};
use std::collections::{BTreeMap, BTreeSet};

/// The session epoch of a request for a new session.
const INITIAL_EPOCH: i32 = 0;

/// A new session may send this many partitions again, and four more for each change of the assignment.
const RESENT_MAX: usize = 2000;

/// The partitions that are fetched from one leader.
#[derive(Debug, Default)]
pub(super) struct FollowerSession {
    id: i32,
    epoch: i32,
    positions: BTreeMap<TopicIdPartition, FetchPosition>,
    /// The partitions in the leader's session.
    sent: BTreeSet<TopicIdPartition>,
    /// The partitions that differ from the leader's session.
    changed: BTreeSet<TopicIdPartition>,
    /// The partitions without disk space. Each request asks for them, and must not cost a pass over all positions.
    full: BTreeSet<TopicIdPartition>,
}

impl FollowerSession {
    /// Sets the next position of a partition, or removes it. Returns true if it is another position than before.
    pub(super) fn set_position(&mut self, id: TopicIdPartition, position: Option<FetchPosition>) -> bool {
        let before = match position {
            Some(position) => self.positions.insert(id, position),
            None => self.positions.remove(&id),
        };
        if position.is_some_and(|at| at.is_full) {
            self.full.insert(id);
        } else {
            self.full.remove(&id);
        }
        let place = |at: &FetchPosition| (at.epoch, at.offset, at.last_epoch);
        let moved = before.as_ref().map(place) != position.as_ref().map(place);
        if moved || before != position {
            self.changed.insert(id);
        }
        moved
    }

    /// The next position of a partition.
    pub(super) fn position(&self, id: TopicIdPartition) -> Option<FetchPosition> {
        self.positions.get(&id).copied()
    }

    /// The partitions that must pause while the throttle is exceeded.
    pub(super) fn throttled(&self) -> Vec<TopicIdPartition> {
        let waits = self.positions.iter().filter(|(_, at)| at.throttled == ThrottleEffect::Waits);
        waits.map(|(id, _)| *id).collect()
    }

    /// The partitions without disk space.
    pub(super) fn full(&self) -> Vec<TopicIdPartition> {
        self.full.iter().copied().collect()
    }

    /// Returns true if no partition is fetched.
    pub(super) fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    /// Returns true if so many changes of the assignment justify a new session. If each change began one, the creation
    /// of many topics would cost the square of their number.
    pub(super) fn is_worth_restart(&self, changes: usize) -> bool {
        self.positions.len() <= RESENT_MAX + 4 * changes
    }

    /// Begins a new session with the next request, after a response was lost or the leader has no such session. The request contains the old
    /// id, so that the leader can delete the old session.
    pub(super) fn restart(&mut self) {
        self.epoch = INITIAL_EPOCH;
        self.sent.clear();
    }

    /// Adds the partitions to a request: all of them for a new session, otherwise the changed ones.
    pub(super) fn fill_request(
        &mut self,
        request: &mut FetchRequest,
        partition_bytes_max: i32,
        throttled_bytes_max: i32,
    ) {
        (request.session_id, request.session_epoch) = (self.id, self.epoch);
        if self.epoch == INITIAL_EPOCH {
            self.changed = self.positions.keys().copied().collect();
        }
        while let Some(id) = self.changed.pop_first() {
            let Some(at) = self.positions.get(&id) else {
                if self.sent.remove(&id) {
                    forgotten(request, id.topic).partitions.push(id.partition.0);
                }
                continue;
            };
            self.sent.insert(id);
            let bytes_max =
                if at.throttled == ThrottleEffect::Waits { throttled_bytes_max } else { partition_bytes_max };
            topic(request, id.topic).partitions.push(FetchPartition {
                partition: id.partition.0,
                current_leader_epoch: at.epoch.0,
                fetch_offset: at.offset.0,
                last_fetched_epoch: at.last_epoch.0,
                log_start_offset: at.log_start.0,
                // 0 tells the leader that there is no disk space; a leader that does not know this sends one batch
                partition_max_bytes: if at.is_full { 0 } else { bytes_max.max(1) },
                has_no_consumers: !at.has_consumers,
                ..Default::default()
            });
        }
    }

    /// Applies the session id and the error of a response.
    ///
    /// # Errors
    /// The error of the response. The next request begins a new session.
    pub(super) fn handle_response(&mut self, response: &FetchResponse) -> Result<(), ErrorCode> {
        match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => {}
            error => {
                self.restart();
                return Err(error);
            }
        }
        if self.epoch != INITIAL_EPOCH {
            self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        } else if response.session_id != 0 {
            (self.id, self.epoch) = (response.session_id, 1);
        } else {
            self.restart(); // the leader has no room for sessions: each request contains all partitions
        }
        Ok(())
    }
}

fn topic(request: &mut FetchRequest, id: TopicId) -> &mut FetchTopic {
    if request.topics.last().is_none_or(|last| last.topic_id != id.0) {
        request.topics.push(FetchTopic { topic_id: id.0, ..Default::default() });
    }
    request.topics.last_mut().expect("it was just added")
}

fn forgotten(request: &mut FetchRequest, id: TopicId) -> &mut ForgottenTopic {
    let all = &mut request.forgotten_topics_data;
    if all.last().is_none_or(|last| last.topic_id != id.0) {
        all.push(ForgottenTopic { topic_id: id.0, ..Default::default() });
    }
    all.last_mut().expect("it was just added")
}

/// The partition of a response.
pub(super) fn partition_id(topic: klamm_types::Uuid, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{BrokerId, LeaderEpoch, Offset, Uuid};

    fn at(offset: i64) -> Option<FetchPosition> {
        Some(FetchPosition {
            leader: BrokerId(1),
            epoch: LeaderEpoch(0),
            offset: Offset(offset),
            last_epoch: LeaderEpoch(0),
            log_start: Offset(0),
            high_watermark: Offset(0),
            throttled: ThrottleEffect::No,
            is_full: false,
            has_consumers: false,
        })
    }

    #[test]
    fn a_large_session_is_restarted_only_for_many_changes() {
        let mut session = FollowerSession::default();
        assert!((0..2000).all(|partition| session.set_position(id(1, partition), at(0))));
        assert!(session.is_worth_restart(1));
        assert!((0..8000).all(|partition| session.set_position(id(2, partition), at(0))));
        assert!(!session.is_worth_restart(1000) && session.is_worth_restart(5000));
    }

    fn id(topic: u8, partition: i32) -> TopicIdPartition {
        partition_id(Uuid([topic; 16]), partition)
    }

    /// The session id and epoch of a request, its partitions as (topic, partition, offset), and the removed ones.
    type RequestSummary = ((i32, i32), Vec<(u8, i32, i64)>, Vec<(u8, i32)>);

    fn next_request(session: &mut FollowerSession) -> RequestSummary {
        let mut request = FetchRequest::default();
        session.fill_request(&mut request, 1, 1);
        let asks = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(move |one| (topic.topic_id.0[0], one.partition, one.fetch_offset))
        });
        let forgets = request.forgotten_topics_data.iter();
        let forgets =
            forgets.flat_map(|topic| topic.partitions.iter().map(move |one| (topic.topic_id.0[0], *one)));
        ((request.session_id, request.session_epoch), asks.collect(), forgets.collect())
    }

    fn answer(session_id: i32, error: ErrorCode) -> FetchResponse {
        FetchResponse { session_id, error_code: error.code(), ..Default::default() }
    }

    #[test]
    fn later_requests_contain_changes_only() {
        let mut session = FollowerSession::default();
        assert!(session.set_position(id(1, 0), at(5)));
        assert!(session.set_position(id(1, 1), at(6)));
        assert!(session.set_position(id(2, 0), at(7)));
        assert!(!session.set_position(id(2, 0), at(7)), "the same position");
        assert_eq!(next_request(&mut session), ((0, 0), vec![(1, 0, 5), (1, 1, 6), (2, 0, 7)], vec![]));
        assert_eq!(session.handle_response(&answer(9, ErrorCode::None)), Ok(()));
        session.set_position(id(1, 1), at(8));
        session.set_position(id(2, 0), None);
        session.set_position(id(3, 0), at(1));
        session.set_position(id(3, 0), None);
        assert_eq!(
            next_request(&mut session),
            ((9, 1), vec![(1, 1, 8)], vec![(2, 0)]),
            "the leader never had 3-0"
        );
        assert_eq!(session.handle_response(&answer(9, ErrorCode::None)), Ok(()));
        assert_eq!(next_request(&mut session), ((9, 2), vec![], vec![]));
        assert_eq!(session.position(id(1, 1)), at(8));
    }

    #[test]
    fn throttled_partitions_are_found_and_fetch_less() {
        let mut session = FollowerSession::default();
        let at = |throttled| at(5).map(|at| FetchPosition { throttled, ..at });
        session.set_position(id(1, 0), at(ThrottleEffect::No));
        session.set_position(id(1, 1), at(ThrottleEffect::Counts));
        session.set_position(id(1, 2), at(ThrottleEffect::Waits));
        assert_eq!(session.throttled(), [id(1, 2)]);
        let mut request = FetchRequest::default();
        session.fill_request(&mut request, 9, 2);
        assert!(request.topics[0].partitions.iter().map(|one| one.partition_max_bytes).eq([9, 9, 2]));
        session.set_position(id(1, 2), None);
        assert_eq!(session.throttled(), []);
    }

    #[test]
    fn a_new_session_contains_all_partitions_and_the_old_id() {
        let mut session = FollowerSession::default();
        session.set_position(id(1, 0), at(5));
        next_request(&mut session);
        session.handle_response(&answer(9, ErrorCode::None)).expect("no error");
        next_request(&mut session);
        let result = session.handle_response(&answer(0, ErrorCode::FetchSessionIdNotFound));
        assert_eq!(result, Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(next_request(&mut session), ((9, 0), vec![(1, 0, 5)], vec![]));
    }

    #[test]
    fn requests_without_a_session_contain_all_partitions() {
        let mut session = FollowerSession::default();
        session.set_position(id(1, 0), at(5));
        for _ in 0..2 {
            assert_eq!(next_request(&mut session), ((0, 0), vec![(1, 0, 5)], vec![]));
            session.handle_response(&answer(0, ErrorCode::None)).expect("no error");
        }
    }
}
