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

const REPORTED: ReportedOffsets = ReportedOffsets { high_watermark: Offset(9), log_start: Offset(0) };

#[test]
fn a_session_keeps_partitions_and_reported_offsets() {
    let mut sessions = FetchSessions::new(10);
    let first = sessions.resolve(Mono(0), request(0, 0, &[(0, 5), (1, 6)], &[]), || 7).expect("new");
    assert_eq!((first.session, first.incremental), (7, false));
    assert!(sessions.record_result(7, &key(0), REPORTED, ReadOutcome::Records));
    let second = sessions.resolve(Mono(1), request(7, 1, &[(0, 9)], &[]), || 0).expect("known");
    assert!(second.incremental);
    assert_eq!(order(&second), [(1, 6), (0, 9)], "a partition that returned records comes last");
    assert!(!sessions.record_result(7, &key(0), REPORTED, ReadOutcome::Empty), "no change");
    assert!(sessions.record_result(7, &key(1), REPORTED, ReadOutcome::Empty), "not reported yet");
    assert!(sessions.record_result(7, &key(1), REPORTED, ReadOutcome::Error), "errors are always reported");
    assert!(sessions.record_result(7, &key(1), REPORTED, ReadOutcome::NoRoom), "so are offsets after them");
    assert!(
        sessions.record_result(7, &key(1), REPORTED, ReadOutcome::PreferredReplica),
        "a preferred replica is always reported"
    );
    let third = sessions.resolve(Mono(2), request(7, 2, &[], &[0]), || 0).expect("known");
    assert_eq!(order(&third), [(1, 6)]);
}

#[test]
fn the_last_entry_of_a_repeated_partition_applies() {
    let mut sessions = FetchSessions::new(10);
    for epoch in [FINAL_EPOCH, INITIAL_EPOCH] {
        let request = request(0, epoch, &[(0, 5), (1, 6), (0, 7)], &[]);
        let resolved = sessions.resolve(Mono(0), request, || 7).expect("new");
        assert_eq!(order(&resolved), [(0, 7), (1, 6)], "session epoch {epoch}");
    }
}

#[test]
fn a_new_log_start_is_reported_once_to_a_follower() {
    let mut sessions = FetchSessions::new(10);
    let request = |session, epoch, own_start| {
        let fetch = PartitionFetch { log_start: Offset(own_start), ..fetch(5) };
        let partitions = vec![(key(0), fetch)];
        SessionRequest { reader: Reader::Follower, partitions, ..request(session, epoch, &[], &[]) }
    };
    sessions.resolve(Mono(0), request(0, 0, 3), || 7).expect("new");
    assert!(sessions.lacks_log_start(7, &key(0), Offset(4)));
    assert!(!sessions.lacks_log_start(7, &key(0), Offset(3)), "its own log start");
    assert!(!sessions.lacks_log_start(7, &key(1), Offset(4)), "not in the session");
    assert!(!sessions.lacks_log_start(0, &key(0), Offset(4)), "no session");
    sessions.record_result(
        7,
        &key(0),
        ReportedOffsets { log_start: Offset(4), ..REPORTED },
        ReadOutcome::Empty,
    );
    assert!(!sessions.lacks_log_start(7, &key(0), Offset(4)), "the follower may be unable to apply it");
    assert!(sessions.lacks_log_start(7, &key(0), Offset(5)));
    sessions.resolve(Mono(1), request(7, 1, 3), || 0).expect("known");
    assert!(sessions.lacks_log_start(7, &key(0), Offset(4)), "it still has the earlier log start");
    sessions.resolve(Mono(1), request(7, 2, 5), || 0).expect("known");
    assert!(!sessions.lacks_log_start(7, &key(0), Offset(5)));
}

#[test]
fn only_changed_partitions_are_due() {
    let mut sessions = FetchSessions::new(10);
    let first = sessions.resolve(Mono(0), request(0, 0, &[(0, 0), (1, 0), (2, 0), (3, 0)], &[]), || 7);
    let due = first.expect("new").due;
    let mut partition = Watchers::default();
    partition.add(&due[0].interest);
    partition.notify(PartitionEvent::Committed);
    for (at, outcome) in [ReadOutcome::Empty, ReadOutcome::Empty, ReadOutcome::Error, ReadOutcome::Records]
        .into_iter()
        .enumerate()
    {
        sessions.record_result(7, &key(at as i32), REPORTED, outcome);
    }
    let next = sessions.resolve(Mono(1), request(7, 1, &[], &[]), || 0).expect("known");
    assert_eq!(order(&next), [(0, 0), (2, 0), (3, 0)], "0: something came before it was told of");
    for at in [0, 2, 3] {
        sessions.record_result(7, &key(at), REPORTED, ReadOutcome::Empty);
    }
    let next = sessions.resolve(Mono(2), request(7, 2, &[], &[]), || 0).expect("known");
    assert_eq!(order(&next), []);
    partition.notify(PartitionEvent::Committed);
    assert_eq!(sessions.due(7).expect("known").len(), 1, "a change during the wait");
    assert!(sessions.record_result(7, &key(0), REPORTED, ReadOutcome::Records));
    let next = sessions.resolve(Mono(3), request(7, 3, &[(1, 1)], &[0]), || 0).expect("known");
    assert_eq!(order(&next), [(1, 1)], "changed by the client; the other one was removed");
    partition.notify(PartitionEvent::Committed);
    assert_eq!(sessions.due(7).expect("known").len(), 1, "removed partitions have no interest");
}

#[test]
fn a_waiting_request_reads_settled_partitions_again_only_after_a_change() {
    let mut sessions = FetchSessions::new(10);
    let all = [(0, 9), (1, 9), (2, 9)];
    let first = sessions.resolve(Mono(0), request(0, 0, &all, &[]), || 7).expect("new");
    let mut changing = Watchers::default();
    changing.add(&first.due[2].interest);
    for (partition, _) in all {
        sessions.record_result(7, &key(partition), REPORTED, ReadOutcome::Empty);
    }

    let waiting = sessions.resolve(Mono(1), request(7, 1, &all, &[]), || 0).expect("known");
    assert_eq!(order(&waiting), all);
    changing.notify(PartitionEvent::Committed);
    sessions.settle(7, &key(0), REPORTED);
    sessions.settle(7, &key(1), ReportedOffsets { high_watermark: Offset(10), ..REPORTED });
    sessions.settle(7, &key(2), REPORTED);

    let due = sessions.due(7).expect("known");
    assert!(due.iter().map(|due| due.key.partition.0).eq([1, 2]), "1 has news, and 2 changed after its read");
}

#[test]
fn a_session_keeps_the_reported_high_watermark() {
    let mut sessions = FetchSessions::new(10);
    sessions.resolve(Mono(0), request(0, 0, &[(0, 0), (1, 0)], &[]), || 7).expect("new");
    sessions.record_result(7, &key(0), REPORTED, ReadOutcome::Empty);
    let check = |session, partition, high_watermark| {
        sessions.lacks_high_watermark(session, &key(partition), Offset(high_watermark))
    };
    assert!(check(7, 0, 10) && !check(7, 0, 9));
    assert!(check(7, 1, 10), "nothing was reported");
    assert!(!check(8, 0, 10) && !check(7, 2, 10), "no such session or partition");
}

#[test]
fn all_partitions_are_due_after_a_while_and_after_a_change_of_the_limit() {
    let mut sessions = FetchSessions::new(10);
    sessions.resolve(Mono(0), request(0, 0, &[(0, 0), (1, 0)], &[]), || 7).expect("new");
    let mut due = |epoch, now, limit| {
        for partition in [0, 1] {
            sessions.record_result(7, &key(partition), REPORTED, ReadOutcome::Empty);
        }
        let request = SessionRequest { limit, ..request(7, epoch, &[], &[]) };
        sessions.resolve(now, request, || 0).expect("known").due.len()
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
    let mut sessions = FetchSessions::new(10);
    sessions.resolve(Mono(0), request(0, 0, &[(0, 5)], &[]), || 7).expect("new");
    let refused = |sessions: &mut FetchSessions, request| {
        sessions.resolve(Mono(0), request, || 0).expect_err("refused")
    };
    assert_eq!(refused(&mut sessions, request(8, 1, &[], &[])), ErrorCode::FetchSessionIdNotFound);
    assert_eq!(refused(&mut sessions, request(7, 2, &[], &[])), ErrorCode::InvalidFetchSessionEpoch);
    let by_id = SessionRequest { by_id: true, ..request(7, 1, &[(1, 1)], &[]) };
    assert_eq!(refused(&mut sessions, by_id), ErrorCode::FetchSessionTopicIdError);
    let closed = sessions.resolve(Mono(0), request(7, -1, &[(0, 5)], &[]), || 0).expect("closed");
    assert_eq!((closed.session, sessions.len()), (0, 0));
}

#[test]
fn only_idle_sessions_are_evicted() {
    let mut sessions = FetchSessions::new(1);
    assert_eq!(sessions.resolve(Mono(0), request(0, 0, &[], &[]), || 7).expect("new").session, 7);
    assert_eq!(sessions.resolve(Mono(1), request(0, 0, &[], &[]), || 8).expect("none").session, 0);
    let later = Mono(0).plus(EVICTABLE_AFTER);
    assert_eq!(sessions.resolve(later, request(0, 0, &[], &[]), || 9).expect("new").session, 9);
}
