//! Searches in indexes that have several blocks, and entries that are not written yet.

use crate::common::{faults::*, memory::MemoryDisk, *};
use klamm_storage::{Limit, Log, LogConfig, LogDir};
use klamm_types::{Offset, Wall};
use klamm_world::Disk;
use std::io::IoSlice;
use std::path::Path;
use std::sync::{Arc, atomic::Ordering};

/// A log in which each batch but the first gets an index entry.
fn open() -> (LogDir, Log, Arc<Faults>) {
    let folder = Path::new("/data");
    let faults = Arc::new(Faults::default());
    let disk = FaultyDisk { inner: Arc::new(MemoryDisk::default()), faults: faults.clone() };
    disk.create_directory(folder).expect("created");
    format(&disk, folder);

    let dir = LogDir::open(Arc::new(disk), folder).expect("formatted");
    let config = LogConfig { index_interval_bytes: 1, ..LogConfig::default() };
    let log = dir.create_log(&name(0), topic(), Arc::new(config), now(0)).expect("created");

    (dir, log, faults)
}

/// Appends batches of one record, whose millisecond is its offset.
fn fill(log: &mut Log, end: i64, bytes: usize) {
    for offset in log.end().0..end {
        append(log, batch(1, bytes, offset)).expect("appended");
    }
}

fn assert_found(log: &mut Log, offset: i64) {
    let read = log.read(Offset(offset), Limit::End, 1, true).expect("readable");
    assert_eq!(read.first.expect("found").base_offset, Offset(offset));

    let by_time = log.offset_for_timestamp(Wall(T0 + offset)).expect("readable");
    assert_eq!(by_time.expect("found").offset, Offset(offset));
}

#[test]
fn a_consumer_needs_few_reads_for_each_fetch() {
    let (_dir, mut log, faults) = open();
    fill(&mut log, 1500, 4000);
    let batch_bytes = log.size_bytes() as u32 / 1500;

    let fetches = 20;
    faults.operations.store(0, Ordering::Relaxed);
    for fetch in 0..fetches {
        let offset = Offset(50 * fetch as i64);
        let limit = 50 * batch_bytes + 100;
        assert!(log.uncached_range(offset, limit).unwrap().is_none());

        let read = log.read(offset, Limit::End, limit, true).unwrap();
        assert_eq!(read.first.unwrap().base_offset, offset);
        assert_eq!(read.records.unwrap().length / batch_bytes, 50);
    }

    let reads = faults.operations.load(Ordering::Relaxed);
    assert!(reads <= 5 * fetches, "{reads} reads for {fetches} fetches");
}

#[test]
fn each_batch_is_found_in_any_order() {
    // The file has a part of a block, whole blocks, or one entry more.
    for written in [2, 128, 129, 130, 257, 400] {
        let (_dir, mut log, _) = open();
        fill(&mut log, written, 10);
        flush(&mut log);
        fill(&mut log, 500, 10);

        for step in [1, 131, 499] {
            (0..500).for_each(|number| assert_found(&mut log, number * step % 500));
        }
    }
}

#[test]
fn entries_from_before_a_truncation_are_forgotten() {
    let (_dir, mut log, _) = open();

    // Without a producer snapshot, the truncation would search for the first batch, and so read the block again.
    append(&mut log, idempotent(7, 0, 0, 1)).unwrap();
    fill(&mut log, 30, 100);
    flush(&mut log);

    fill(&mut log, 1200, 100);
    assert_found(&mut log, 70);

    drop(log.truncate_to(Offset(50), now(0)).unwrap());
    fill(&mut log, 1200, 10);

    assert_found(&mut log, 70);
}

#[test]
fn a_damaged_block_does_not_affect_searches_in_others() {
    let (_dir, mut log, _) = open();
    fill(&mut log, 1200, 10);

    // An entry in the middle of the third block gets the offset 0, and a position within the first batch.
    let index = log.device().disk().open(&log.directory().join("00000000000000000000.index")).unwrap();
    index.write_at(&[IoSlice::new(&1u64.to_be_bytes())], 320 * 8).unwrap();

    assert_found(&mut log, 370);
    assert_found(&mut log, 5);
}
