//! The client's side of an incremental fetch session (KIP-227). With it, an idle partition costs the source nothing.

use klamm_protocol::{
    FetchRequest,
    fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
};
use klamm_types::{Offset, TopicIdPartition};
use std::collections::BTreeMap;

/// The fetch offset, the leader epoch and the most bytes of each partition.
pub type Wanted = BTreeMap<TopicIdPartition, (Offset, i32, i32)>;

#[derive(Debug, Default)]
pub struct FetchSession {
    /// 0 without a session.
    id: i32,
    epoch: i32,
    known: Wanted,
    full_requests: usize,
}

impl FetchSession {
    /// Returns true if a response leaves out the partitions that have not changed.
    #[must_use]
    pub fn is_incremental(&self) -> bool {
        self.epoch > 0
    }

    /// The caller adds the limits of the whole request.
    pub fn request(&mut self, wanted: Wanted) -> FetchRequest {
        let mut changed: Vec<_> = wanted.iter().filter(|(id, at)| self.known.get(*id) != Some(*at)).collect();
        if !self.is_incremental() && !changed.is_empty() {
            // A broker fills its response in this order. Without a session, the last partitions would starve.
            self.full_requests += 1;
            let first = self.full_requests % changed.len();
            changed.rotate_left(first);
        }

        let topics = changed.chunk_by(|(one, _), (next, _)| one.topic == next.topic).map(|run| {
            let partitions = run.iter().map(|(id, (offset, epoch, bytes))| FetchPartition {
                partition: id.partition.0,
                current_leader_epoch: *epoch,
                fetch_offset: offset.0,
                partition_max_bytes: *bytes,
                ..Default::default()
            });
            FetchTopic { topic_id: run[0].0.topic.0, partitions: partitions.collect(), ..Default::default() }
        });
        let forgotten = self.known.keys().filter(|id| !wanted.contains_key(*id)).map(|id| ForgottenTopic {
            topic_id: id.topic.0,
            partitions: vec![id.partition.0],
            ..Default::default()
        });

        let request = FetchRequest {
            session_id: self.id,
            session_epoch: self.epoch,
            topics: topics.collect(),
            forgotten_topics_data: forgotten.collect(),
            ..Default::default()
        };
        self.known = wanted;
        request
    }

    /// `id` is the session of a response without an error.
    pub fn advance(&mut self, id: i32) {
        match id {
            // A throttled response of Apache Kafka has no session either.
            0 => self.reset(),
            _ => (self.id, self.epoch) = (id, self.epoch.checked_add(1).unwrap_or(1)),
        }
    }

    /// The next request has all partitions, and closes the session that the broker may still have.
    pub fn reset(&mut self) {
        self.epoch = 0;
        self.known.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{PartitionIndex, TopicId};

    /// Returns the partitions that the request names, and those that it forgets.
    fn request(session: &mut FetchSession, offsets: &[(i32, i64)]) -> (Vec<i32>, Vec<i32>) {
        let id = |index| TopicIdPartition { topic: TopicId::default(), partition: PartitionIndex(index) };
        let wanted = offsets.iter().map(|(index, offset)| (id(*index), (Offset(*offset), 0, 1))).collect();

        let request = session.request(wanted);
        let named = request.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.partition);
        (named.collect(), request.forgotten_topics_data.into_iter().flat_map(|one| one.partitions).collect())
    }

    #[test]
    fn a_session_sends_only_changes() {
        let mut session = FetchSession::default();
        assert_eq!(request(&mut session, &[(0, 5), (1, 5), (2, 5)]), (vec![1, 2, 0], vec![]));

        session.advance(7);
        assert_eq!(request(&mut session, &[(0, 5), (1, 6)]), (vec![1], vec![2]));

        session.advance(0);
        assert_eq!(request(&mut session, &[(0, 5), (1, 6)]), (vec![0, 1], vec![]));
    }
}
