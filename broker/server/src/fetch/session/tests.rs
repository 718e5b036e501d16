//! Tests of the fetch sessions.

use super::*;
use crate::fetch::sweep::{CONSUMER_LOOKS_AGAIN, FOLLOWER_LOOKS_AGAIN};
use klamm_partition::{PartitionEvent, Watchers};
use klamm_types::{LeaderEpoch, PartitionIndex, Str, TopicId};

fn key(partition: i32) -> PartitionKey {
    PartitionKey { id: TopicId::default(), name: Str::from("t"), partition: PartitionIndex(partition) }
}

fn fetch(offset: i64) -> PartitionFetch {
    PartitionFetch {
        offset: Offset(offset),
        bytes_max: 100,
        current_leader_epoch: LeaderEpoch::NONE,
        last_fetched_epoch: LeaderEpoch::NONE,
        log_start: Offset::NONE,
        has_consumers: false,
    }
}

fn request(session: i32, epoch: i32, partitions: &[(i32, i64)], forgotten: &[i32]) -> SessionRequest {
    SessionRequest {
        session,
        epoch,
        by_id: false,
        reader: Reader::Consumer,
        limit: Limit::HighWatermark,
        partitions: partitions.iter().map(|&(p, offset)| (key(p), fetch(offset))).collect(),
        forgotten: forgotten.iter().map(|&p| key(p)).collect(),
    }
}

fn order(resolved: &SessionFetch) -> Vec<(i32, i64)> {
    resolved.due.iter().map(|due| (due.key.partition.0, due.fetch.offset.0)).collect()
}

impl FetchSessions {
    /// Resolves the first request of a connection.
    fn resolve_anew(&self, now: Mono, request: SessionRequest, id: u64) -> Result<SessionFetch, ErrorCode> {
        self.resolve(now, request, &SessionHandle::default(), || id)
    }

    fn handle(&self, id: i32) -> SessionHandle {
        SessionHandle { id, session: Arc::downgrade(&self.sessions.lock()[&id]) }
    }
}

const REPORTED: ReportedOffsets = ReportedOffsets { high_watermark: Offset(9), log_start: Offset(0) };

#[test]
fn a_session_keeps_partitions_and_reported_offsets() {
    let sessions = FetchSessions::new(10);
    let first = sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 5), (1, 6)], &[]), 7).expect("new");
    assert_eq!((first.session.id, first.incremental), (7, false));
    assert!(sessions.handle(7).record_result(&key(0), REPORTED, ReadOutcome::Records));
    let second = sessions.resolve_anew(Mono(1), request(7, 1, &[(0, 9)], &[]), 0).expect("known");
    assert!(second.incremental);
    assert_eq!(order(&second), [(1, 6), (0, 9)], "a partition that returned records comes last");
    assert!(!sessions.handle(7).record_result(&key(0), REPORTED, ReadOutcome::Empty), "no change");
    assert!(sessions.handle(7).record_result(&key(1), REPORTED, ReadOutcome::Empty), "not reported yet");
    assert!(
        sessions.handle(7).record_result(&key(1), REPORTED, ReadOutcome::Error),
        "errors are always reported"
    );
    assert!(
        sessions.handle(7).record_result(&key(1), REPORTED, ReadOutcome::NoRoom),
        "so are offsets after them"
    );
    assert!(
        sessions.handle(7).record_result(&key(1), REPORTED, ReadOutcome::PreferredReplica),
        "a preferred replica is always reported"
    );
    let third = sessions.resolve_anew(Mono(2), request(7, 2, &[], &[0]), 0).expect("known");
    assert_eq!(order(&third), [(1, 6)]);
}

#[test]
fn the_last_entry_of_a_repeated_partition_applies() {
    let sessions = FetchSessions::new(10);
    for epoch in [FINAL_EPOCH, INITIAL_EPOCH] {
        let request = request(0, epoch, &[(0, 5), (1, 6), (0, 7)], &[]);
        let resolved = sessions.resolve_anew(Mono(0), request, 7).expect("new");
        assert_eq!(order(&resolved), [(0, 7), (1, 6)], "session epoch {epoch}");
    }
}

#[test]
fn a_new_log_start_is_reported_once_to_a_follower() {
    let sessions = FetchSessions::new(10);
    let request = |session, epoch, own_start| {
        let fetch = PartitionFetch { log_start: Offset(own_start), ..fetch(5) };
        let partitions = vec![(key(0), fetch)];
        SessionRequest { reader: Reader::Follower, partitions, ..request(session, epoch, &[], &[]) }
    };
    let due = |session, epoch, own_start| {
        sessions.resolve_anew(Mono(0), request(session, epoch, own_start), 7).expect("known").due.remove(0)
    };
    let first = due(0, 0, 3);
    assert!(first.lacks_log_start(Offset(4)));
    assert!(!first.lacks_log_start(Offset(3)), "its own log start");

    let session = sessions.handle(7);
    session.record_result(&key(0), ReportedOffsets { log_start: Offset(4), ..REPORTED }, ReadOutcome::NoRoom);
    let told = session.due_again([].into_iter()).expect("known").remove(0);
    assert!(!told.lacks_log_start(Offset(4)), "the follower may be unable to apply it");
    assert!(told.lacks_log_start(Offset(5)));
    assert!(due(7, 1, 3).lacks_log_start(Offset(4)), "it still has the earlier log start");
    assert!(!due(7, 2, 5).lacks_log_start(Offset(5)));
}

#[test]
fn only_changed_partitions_are_due() {
    let sessions = FetchSessions::new(10);
    let first = sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 0), (1, 0), (2, 0), (3, 0)], &[]), 7);
    let due = first.expect("new").due;
    let mut partition = Watchers::default();
    partition.add(&due[0].interest);
    partition.notify(PartitionEvent::Committed);
    for (at, outcome) in [ReadOutcome::Empty, ReadOutcome::Empty, ReadOutcome::Error, ReadOutcome::Records]
        .into_iter()
        .enumerate()
    {
        sessions.handle(7).record_result(&key(at as i32), REPORTED, outcome);
    }
    let next = sessions.resolve_anew(Mono(1), request(7, 1, &[], &[]), 0).expect("known");
    assert_eq!(order(&next), [(0, 0), (2, 0), (3, 0)], "0: something came before it was told of");
    for at in [0, 2, 3] {
        sessions.handle(7).record_result(&key(at), REPORTED, ReadOutcome::Empty);
    }
    let next = sessions.resolve_anew(Mono(2), request(7, 2, &[], &[]), 0).expect("known");
    assert_eq!(order(&next), []);
    partition.notify(PartitionEvent::Committed);
    assert_eq!(
        sessions.handle(7).due_again([].into_iter()).expect("known").len(),
        1,
        "a change during the wait"
    );
    assert!(sessions.handle(7).record_result(&key(0), REPORTED, ReadOutcome::Records));
    let next = sessions.resolve_anew(Mono(3), request(7, 3, &[(1, 1)], &[0]), 0).expect("known");
    assert_eq!(order(&next), [(1, 1)], "changed by the client; the other one was removed");
    partition.notify(PartitionEvent::Committed);
    assert_eq!(
        sessions.handle(7).due_again([].into_iter()).expect("known").len(),
        1,
        "removed partitions have no interest"
    );
}

#[test]
fn a_waiting_request_reads_settled_partitions_again_only_after_a_change() {
    let sessions = FetchSessions::new(10);
    let all = [(0, 9), (1, 9), (2, 9)];
    let first = sessions.resolve_anew(Mono(0), request(0, 0, &all, &[]), 7).expect("new");
    let mut changing = Watchers::default();
    changing.add(&first.due[2].interest);
    for (partition, _) in all {
        sessions.handle(7).record_result(&key(partition), REPORTED, ReadOutcome::Empty);
    }

    let waiting = sessions.resolve_anew(Mono(1), request(7, 1, &all, &[]), 0).expect("known");
    assert_eq!(order(&waiting), all);
    changing.notify(PartitionEvent::Committed);
    let offsets = [REPORTED, ReportedOffsets { high_watermark: Offset(10), ..REPORTED }, REPORTED];

    let due = waiting.session.due_again(waiting.due.iter().zip(offsets)).expect("known");
    assert!(due.iter().map(|due| due.key.partition.0).eq([1, 2]), "1 has news, and 2 changed after its read");
}

#[test]
fn a_session_keeps_the_reported_high_watermark() {
    let sessions = FetchSessions::new(10);
    sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 0), (1, 0)], &[]), 7).expect("new");
    sessions.handle(7).record_result(&key(0), REPORTED, ReadOutcome::Empty);
    let due = sessions.resolve_anew(Mono(1), request(7, 1, &[(0, 0)], &[]), 0).expect("known").due;

    assert!(due[0].lacks_high_watermark(Offset(10)) && !due[0].lacks_high_watermark(Offset(9)));
    assert!(due[1].lacks_high_watermark(Offset(10)), "nothing was reported");
}

#[test]
fn all_partitions_are_due_after_a_while_and_after_a_change_of_the_limit() {
    let sessions = FetchSessions::new(10);
    sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 0), (1, 0)], &[]), 7).expect("new");
    let due = |epoch, now, limit| {
        for partition in [0, 1] {
            sessions.handle(7).record_result(&key(partition), REPORTED, ReadOutcome::Empty);
        }
        let request = SessionRequest { limit, ..request(7, epoch, &[], &[]) };
        sessions.resolve_anew(now, request, 0).expect("known").due.len()
    };
    let later = Mono(0).plus(CONSUMER_LOOKS_AGAIN);
    assert_eq!(due(1, Mono(1), Limit::HighWatermark), 0);
    assert_eq!(due(2, later, Limit::HighWatermark), 2);
    assert_eq!(due(3, later, Limit::HighWatermark), 0);
    assert_eq!(due(4, later, Limit::LastStable), 2);
    assert_eq!(due(5, later, Limit::End), 2);
    assert_eq!(due(6, later, Limit::End), 0);
    assert_eq!(due(7, later.plus(FOLLOWER_LOOKS_AGAIN), Limit::End), 2);
}

#[test]
fn wrong_epochs_and_ids_are_refused() {
    let sessions = FetchSessions::new(10);
    sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 5)], &[]), 7).expect("new");
    let refused = |request| sessions.resolve_anew(Mono(0), request, 0).expect_err("refused");
    assert_eq!(refused(request(8, 1, &[], &[])), ErrorCode::FetchSessionIdNotFound);
    assert_eq!(refused(request(7, 2, &[], &[])), ErrorCode::InvalidFetchSessionEpoch);
    let by_id = SessionRequest { by_id: true, ..request(7, 1, &[(1, 1)], &[]) };
    assert_eq!(refused(by_id), ErrorCode::FetchSessionTopicIdError);
    let closed = sessions.resolve_anew(Mono(0), request(7, -1, &[(0, 5)], &[]), 0).expect("closed");
    assert_eq!((closed.session.id, sessions.sessions.lock().len()), (0, 0));
}

#[test]
fn only_idle_sessions_are_evicted() {
    let sessions = FetchSessions::new(1);
    assert_eq!(sessions.resolve_anew(Mono(0), request(0, 0, &[], &[]), 7).expect("new").session.id, 7);
    assert_eq!(sessions.resolve_anew(Mono(1), request(0, 0, &[], &[]), 8).expect("none").session.id, 0);
    let later = Mono(0).plus(EVICTABLE_AFTER);
    assert_eq!(sessions.resolve_anew(later, request(0, 0, &[], &[]), 9).expect("new").session.id, 9);
}

#[test]
fn a_connection_finds_its_session_until_another_one_closes_it() {
    let sessions = FetchSessions::new(10);
    let own = sessions.resolve_anew(Mono(0), request(0, 0, &[(0, 5)], &[]), 7).expect("new").session;
    sessions.resolve_anew(Mono(0), request(0, 0, &[(1, 6)], &[]), 8).expect("new");
    let resolve = |id, epoch| sessions.resolve(Mono(1), request(id, epoch, &[], &[]), &own, || 0);

    assert_eq!(order(&resolve(7, 1).expect("known")), [(0, 5)]);
    assert_eq!(order(&resolve(8, 1).expect("known")), [(1, 6)]);

    sessions.resolve_anew(Mono(2), request(7, FINAL_EPOCH, &[], &[]), 0).expect("closed");
    assert_eq!(resolve(7, 2).expect_err("closed"), ErrorCode::FetchSessionIdNotFound);
    assert!(own.due_again([].into_iter()).is_none());
}
