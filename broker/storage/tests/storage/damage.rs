//! A flipped bit in any byte of a segment or of its indexes is found, and a repair restores the log.

#![allow(clippy::unwrap_used)]

use crate::common::{
    Folder, T0, append, append_in, batch, flush, format, name, now, real_disk, stop, topic,
    write_recovery_point,
};
use klamm_storage::{CleanupPolicy, Limit, Log, LogConfig, LogDir, RepairStep, StorageError, read_slice};
use klamm_types::{Bytes, Offset, Wall};
use std::{path::PathBuf, sync::Arc};

const BATCHES: i64 = 8;

type Damage = Box<dyn Fn(&Log)>;

/// A complete segment with batches of two records, every third one indexed, and one more batch after it.
fn filled(dir: &LogDir, partition: i32) -> Log {
    let config = Arc::new(LogConfig { index_interval_bytes: 200, ..LogConfig::default() });
    let mut log = dir.create_log(&name(partition), topic(), config, now(0)).unwrap();
    for number in 0..=BATCHES {
        if number == BATCHES {
            log.roll(now(0)).unwrap();
        }
        append(&mut log, batch(2, 4, number)).unwrap();
    }
    log.set_high_watermark(log.end());
    flush(&mut log);
    log
}

fn open(folder: &Folder) -> LogDir {
    format(real_disk().as_ref(), &folder.0);
    LogDir::open(real_disk(), &folder.0).unwrap()
}

fn file(log: &Log, extension: &str) -> PathBuf {
    log.directory().join(format!("{:020}.{extension}", 0))
}

fn flip(log: &Log, extension: &str, position: usize, mask: u8) {
    let mut bytes = std::fs::read(file(log, extension)).unwrap();
    bytes[position] ^= mask;
    std::fs::write(file(log, extension), bytes).unwrap();
}

fn read(log: &mut Log, offset: Offset) -> Option<Bytes> {
    Some(read_slice(&log.read(offset, Limit::End, 1 << 20, true).ok()?.records?).unwrap())
}

fn scrub(log: &mut Log) {
    let mut scrub = log.begin_scrub(Offset(0)).unwrap().unwrap();
    while scrub.step(300).unwrap() > 0 {}
    assert!(log.finish_scrub(scrub));
}

fn repair(log: &mut Log, whole: &mut Log) {
    let mut repair = log.begin_repair(Offset(0), now(0)).unwrap().expect("the scrubber has found the damage");
    loop {
        match repair.step(300).unwrap() {
            RepairStep::Copied => {}
            RepairStep::Needs(offsets) => {
                assert_eq!(read(log, offsets.start), None, "damaged records are not served");
                let offer = repair.check_offer(&offsets, &read(whole, offsets.start).unwrap()).unwrap();
                repair.fill(&offer);
            }
            RepairStep::Complete(segment) => return log.finish_repair(segment).unwrap().run(),
        }
    }
}

/// Applies each damage to the file in turn.
fn check(extension: &str, damages: impl Fn(usize, usize) -> Vec<Damage>) {
    let folder = Folder::new();
    let dir = open(&folder);
    let (mut log, mut whole) = (filled(&dir, 0), filled(&dir, 1));
    let expected = std::fs::read(file(&whole, extension)).unwrap();
    scrub(&mut log);
    assert_eq!(log.damage().count(), 0);
    for (number, damage) in damages(expected.len(), expected.len() / BATCHES as usize).iter().enumerate() {
        damage(&log);
        scrub(&mut log);
        assert_eq!(log.is_damaged(), extension == "log", "damage {number}");
        repair(&mut log, &mut whole);
        assert_eq!(log.damage().count(), 0);
        assert!(std::fs::read(file(&log, extension)).unwrap() == expected, "damage {number}");
    }
}

fn flips(extension: &'static str, positions: impl Iterator<Item = usize>) -> Vec<Damage> {
    positions.map(|at| Box::new(move |log: &Log| flip(log, extension, at, 1 << (at % 7))) as _).collect()
}

#[test]
fn each_byte_of_a_batch_is_checked() {
    check("log", |_, batch| flips("log", (0..17).chain(3 * batch..4 * batch)));
}

#[test]
fn a_cut_segment_is_completed() {
    let cut = |length: usize| {
        let cut = move |log: &Log| {
            std::fs::File::options().write(true).open(file(log, "log"))?.set_len(length as u64)
        };
        Box::new(move |log: &Log| cut(log).unwrap()) as _
    };
    check("log", |length, batch| [0, 5, 2 * batch, length - 1].map(cut).into());
}

#[test]
fn a_copy_from_the_bucket_needs_the_epoch_and_in_a_compacted_log_the_size() {
    let folder = Folder::new();
    let dir = open(&folder);
    let cleanup_policy = CleanupPolicy { delete: false, compact: true };
    let config = Arc::new(LogConfig { cleanup_policy, ..LogConfig::default() });
    let written = |partition, epoch, value_bytes| {
        let mut log = dir.create_log(&name(partition), topic(), Arc::clone(&config), now(0)).unwrap();
        append_in(&mut log, epoch, batch(2, value_bytes, 0)).unwrap();
        log.roll(now(0)).unwrap();
        log.set_high_watermark(log.end());
        flush(&mut log);
        log
    };
    let mut log = written(0, 1, 4);
    flip(&log, "log", 70, 1);
    scrub(&mut log);
    let repair = log.begin_repair(Offset(0), now(0)).unwrap().unwrap();
    let needed = repair.needs().next().unwrap();

    for (partition, epoch, value_bytes, is_taken) in [(1, 1, 4, true), (2, 2, 4, false), (3, 1, 40, false)] {
        let copy = read(&mut written(partition, epoch, value_bytes), Offset(0)).unwrap();
        assert_eq!(
            repair.check_copy(&needed, &copy).is_some(),
            is_taken,
            "epoch {epoch}, {value_bytes} bytes"
        );
    }
}

#[test]
fn wrong_indexes_are_written_again() {
    check("index", |_, _| flips("index", 4..8));
    check("timeindex", |_, _| flips("timeindex", 0..8));
}

#[test]
fn a_wrong_index_entry_hides_no_records() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let index_bytes = std::fs::read(file(&log, "index")).unwrap().len();

    for bit in 0..8 * index_bytes {
        flip(&log, "index", bit / 8, 1 << (bit % 8));
        log.close_idle_files();

        for number in 0..BATCHES {
            let offset = Offset(2 * number);
            let read = log.read(offset, Limit::End, 1, true).unwrap();
            assert_eq!(read.first.map(|first| first.base_offset), Some(offset), "bit {bit}");
        }

        flip(&log, "index", bit / 8, 1 << (bit % 8));
    }
}

#[test]
fn a_wrong_time_index_entry_hides_no_records() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let index_bytes = std::fs::read(file(&log, "timeindex")).unwrap().len();

    for bit in 0..8 * index_bytes {
        flip(&log, "timeindex", bit / 8, 1 << (bit % 8));
        log.close_idle_files();

        // The second record of each batch is the first one with its timestamp.
        for number in 0..BATCHES {
            let found = log.offset_for_timestamp(Wall(T0 + number + 1)).unwrap().unwrap();
            assert_eq!(found.offset, Offset(2 * number + 1), "bit {bit}");
        }

        flip(&log, "timeindex", bit / 8, 1 << (bit % 8));
    }
}

#[test]
fn a_search_by_timestamp_does_not_pass_a_damaged_batch() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let batch_bytes = std::fs::read(file(&log, "log")).unwrap().len() / BATCHES as usize;
    let magic_byte = 16;

    flip(&log, "log", batch_bytes + magic_byte, 0x40);

    let found = log.offset_for_timestamp(Wall(T0 + 3));
    assert!(matches!(found, Err(StorageError::Damaged { .. })), "{found:?}");
}

/// Damages a file of a segment whose newest record is not at its end. Retention must go by that record.
fn check_retention(last_millisecond: i64, extension: &str, damage: fn(&mut Vec<u8>)) {
    for is_clean_stop in [true, false] {
        let folder = Folder::new();
        let dir = open(&folder);
        let config =
            Arc::new(LogConfig { index_interval_bytes: 1, retention_ms: 1000, ..LogConfig::default() });
        let mut log = dir.create_log(&name(0), topic(), Arc::clone(&config), now(0)).unwrap();

        for millisecond in [0, 1, 5000, 2, last_millisecond] {
            append(&mut log, batch(1, 4, millisecond)).unwrap();
        }
        flush(&mut log);
        write_recovery_point(&log).unwrap();
        if is_clean_stop {
            stop(&mut log).unwrap();
        }

        let path = file(&log, extension);
        drop((dir, log));

        let mut bytes = std::fs::read(&path).unwrap();
        damage(&mut bytes);
        std::fs::write(&path, bytes).unwrap();

        for (millisecond, start) in [(6000, 0), (6000, 0), (6001, 5)] {
            let dir = LogDir::open(real_disk(), &folder.0).unwrap();
            let mut log = dir.open_log(&name(0), Arc::clone(&config), now(5000)).unwrap();
            log.set_high_watermark(log.end());

            log.retain(now(millisecond)).unwrap().run();
            assert_eq!(log.start(), Offset(start), "clean stop: {is_clean_stop}");
        }
    }
}

#[test]
fn retention_does_not_trust_a_wrong_time_index() {
    check_retention(0, "timeindex", |bytes| bytes[14] = 0);
    check_retention(0, "timeindex", |bytes| bytes[20] = 1);
    check_retention(0, "timeindex", |bytes| bytes.fill(0));
}

#[test]
fn retention_does_not_trust_a_shortened_time_index() {
    check_retention(3, "timeindex", |bytes| bytes.truncate(12));
    check_retention(0, "timeindex", Vec::clear);
}

#[test]
fn retention_keeps_the_indexed_timestamp_of_a_damaged_batch() {
    fn newest_batch(bytes: &mut [u8]) -> &mut [u8] {
        let position = bytes.len() / 5 * 2;
        &mut bytes[position..]
    }

    // The base offset, the magic byte, and the greatest timestamp.
    check_retention(0, "log", |bytes| newest_batch(bytes)[6] = 4);
    check_retention(0, "log", |bytes| newest_batch(bytes)[16] = 0);
    check_retention(0, "log", |bytes| newest_batch(bytes)[37] = 0);
}

#[test]
fn a_wrong_base_offset_hides_no_records() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let batch_bytes = std::fs::read(file(&log, "log")).unwrap().len() / BATCHES as usize;
    for (byte, mask) in [(4, 1), (7, 4), (7, 8)] {
        flip(&log, "log", 2 * batch_bytes + byte, mask);
        assert_eq!(read(&mut log, Offset(4)), None, "byte {byte}, mask {mask}");
        flip(&log, "log", 2 * batch_bytes + byte, mask);
        assert!(read(&mut log, Offset(4)).is_some());
    }
}

#[test]
fn a_truncation_ends_after_a_batch_and_can_keep_the_others() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let cut = [read(&mut log, Offset(4)).unwrap(), read(&mut log, Offset(2 * BATCHES)).unwrap()];
    log.truncate_and_keep(Offset(5), now(T0)).unwrap().run();
    assert_eq!(log.end(), Offset(4));
    let kept = [4, 2 * BATCHES]
        .map(|base| std::fs::read(log.directory().join(format!("{base:020}.0.cut"))).unwrap());
    assert_eq!(kept.map(Bytes::from), cut);
}

#[test]
fn records_that_are_cut_twice_are_kept_once() {
    let folder = Folder::new();
    let mut log = filled(&open(&folder), 0);
    let copies = |log: &Log| {
        let files = std::fs::read_dir(log.directory()).unwrap().map(|entry| entry.unwrap().path());
        files.filter(|path| path.extension().is_some_and(|extension| extension == "cut")).count()
    };
    // cuts the last batch of the first segment and the whole second segment, then appends them again
    let mut cut_and_append = |last_timestamp: i64| {
        log.truncate_and_keep(Offset(2 * (BATCHES - 1)), now(0)).unwrap().run();
        append(&mut log, batch(2, 4, BATCHES - 1)).unwrap();
        log.roll(now(0)).unwrap();
        append(&mut log, batch(2, 4, last_timestamp)).unwrap();
        copies(&log)
    };
    assert_eq!(cut_and_append(BATCHES), 2);
    assert_eq!(cut_and_append(BATCHES + 1), 2);
    assert_eq!(cut_and_append(BATCHES), 3, "other bytes at the same offset are kept too");
}
