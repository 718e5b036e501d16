//! The log of a follower. Batches keep the offsets and epochs of the leader, and compaction may leave gaps between
//! them.

use crate::common::*;
use klamm_records::InvalidBatch;
use klamm_storage::{AppendError, Limit, Log, LogDir};
use klamm_types::{Bytes, LeaderEpoch, Offset};
use std::sync::Arc;

fn open(folder: &Folder) -> (LogDir, Log) {
    format(real_disk().as_ref(), &folder.0);
    let dir = LogDir::open(real_disk(), &folder.0).expect("formatted");
    let log = dir.create_log(&name(0), topic(), Arc::new(small_segments()), now(0)).expect("created");
    (dir, log)
}

/// Encodes batches of two records, with these offsets and epochs, as a leader sends them.
fn leader_batches(batches: &[(i64, i32)]) -> Vec<u8> {
    let bytes = batches.iter().flat_map(|(base, epoch)| {
        let batch = builder(2, 30, *base).build();
        let mut header = *batch.header();
        (header.base_offset, header.leader_epoch) = (Offset(*base), LeaderEpoch(*epoch));
        [&header.to_bytes()[..], &batch.body()].concat()
    });
    bytes.collect()
}

fn append(log: &mut Log, bytes: Vec<u8>) -> Result<Offset, AppendError> {
    log.append_fetched(now(0), LeaderEpoch(9), &Bytes::from(bytes))
}

#[test]
fn offsets_and_epochs_come_from_the_leader() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder);
    let cleanup_policy = klamm_storage::CleanupPolicy { delete: false, compact: true }; // the batches have gaps
    log.set_config(klamm_storage::LogConfig { cleanup_policy, ..(**log.config()).clone() }.into());
    let batches: Vec<(i64, i32)> = (0..100).map(|index| (10 * index, (index / 30) as i32)).collect();
    for some in batches.chunks(7) {
        assert_eq!(
            append(&mut log, leader_batches(some)).ok(),
            some.last().map(|(base, _)| Offset(base + 2))
        );
    }
    assert!(log.segment_count() > 2);
    assert_eq!(batches_from(&mut log, 0), batches);
    assert_eq!(log.end_of_epoch(LeaderEpoch(1)).map(|end| end.end), Some(Offset(600)));
    for offset in 0..=991 {
        let first = log.read(Offset(offset), Limit::End, 1, true).expect("in range").first.expect("some");
        assert_eq!(first.base_offset.0, (offset + 8) / 10 * 10, "the batch with {offset}, or the next");
    }
    log.truncate_to(Offset(605), now(0)).expect("truncates").run();
    assert_eq!(log.end(), Offset(602), "the log ends after its last batch");
    assert_eq!(append(&mut log, leader_batches(&[(605, 5)])), Ok(Offset(607)));
    assert_eq!(batches_from(&mut log, 590), [(590, 1), (600, 2), (605, 5)]);
}

#[test]
fn batches_of_later_epochs_are_ignored() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder);
    assert_eq!(append(&mut log, leader_batches(&[(0, 8), (2, 9), (4, 10), (6, 10)])), Ok(Offset(4)));
    assert_eq!(append(&mut log, leader_batches(&[(4, 10)])), Ok(Offset(4)));
}

#[test]
fn truncation_removes_epochs_without_records() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder);
    assert_eq!(append(&mut log, leader_batches(&[(0, 3)])), Ok(Offset(2)));
    log.assign_epoch(LeaderEpoch(4)); // this broker led, but wrote nothing
    log.truncate_to(Offset(2), now(0)).expect("truncates").run();
    assert_eq!(log.latest_epoch().map(|latest| latest.epoch), Some(LeaderEpoch(3)));
    assert_eq!(log.end(), Offset(2));
}

#[test]
fn batches_must_continue_the_log() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder);
    let mut cut = leader_batches(&[(0, 3), (2, 3), (4, 3)]);
    cut.truncate(cut.len() - 1);
    assert_eq!(append(&mut log, cut), Ok(Offset(4)), "the next fetch repeats an incomplete batch");
    let not_next = |base, end| Err(AppendError::NotNext { base: Offset(base), end: Offset(end) });
    assert_eq!(append(&mut log, leader_batches(&[(3, 3)])), not_next(3, 4));
    assert_eq!(
        append(&mut log, leader_batches(&[(4, 3), (5, 3)])),
        not_next(5, 6),
        "the first batch is in the log"
    );
    assert_eq!(log.end(), Offset(6));
    let stale = AppendError::StaleEpoch { epoch: LeaderEpoch(2), latest: LeaderEpoch(3) };
    assert_eq!(append(&mut log, leader_batches(&[(6, 2)])), Err(stale));
    let mut flipped = leader_batches(&[(6, 3)]);
    flipped[70] ^= 1;
    assert_eq!(append(&mut log, flipped), Err(AppendError::Invalid(InvalidBatch::Crc)));
    assert_eq!(batches_from(&mut log, 0), [(0, 3), (2, 3), (4, 3)]);
}

#[test]
fn an_empty_log_may_continue_at_a_distant_offset() {
    const FAR: i64 = 3 << 30;
    let folder = Folder::new();
    let (dir, mut log) = open(&folder);
    for index in 0..100 {
        assert_eq!(
            append(&mut log, leader_batches(&[(FAR + 2 * index, 0)])),
            Ok(Offset(FAR + 2 * index + 2))
        );
    }
    flush(&mut log);
    assert!(log.segment_count() > 2);
    assert_eq!(batches_from(&mut log, 0).len(), 100);
    drop((log, dir));
    let dir = LogDir::open(real_disk(), &folder.0).expect("formatted");
    let mut log = dir.open_log(&name(0), Arc::new(small_segments()), now(0)).expect("opens");
    assert_eq!(log.end(), Offset(FAR + 200));
    assert_eq!(batches_from(&mut log, FAR + 3).len(), 99);
}
