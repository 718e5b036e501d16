//! Appends and reads on a real disk.

use crate::common::*;
use klamm_records::{
    BatchBody, BatchBuilder, Batches, Compression, DecodeLimits, Decoder, PatchedBatch, RecordRules,
    TimestampType, ValidatedBatch,
};
use klamm_storage::{
    AppendError, CleanupPolicy, Limit, Log, LogConfig, LogDir, Origin, ReadError, RecentBatches,
    StorageError, read_slice,
};
use klamm_types::{LeaderEpoch, Now, Offset, ProducerId, Uuid, Wall};
use std::sync::Arc;

fn open(folder: &Folder, config: LogConfig) -> (LogDir, Log) {
    let disk = real_disk();
    format(disk.as_ref(), &folder.0);
    let dir = LogDir::open(disk, &folder.0).expect("formatted");
    let log = dir.create_log(&name(0), topic(), Arc::new(config), now(0)).expect("created");
    (dir, log)
}

#[test]
fn reads_the_batch_that_contains_the_offset() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for index in 0..200 {
        let appended = append(&mut log, batch(5, 20, 10 * index)).expect("appends");
        assert_eq!(appended.base_offset, Offset(5 * index));
    }
    assert!(log.segment_count() > 5, "{log:?}");
    for offset in 0..1000 {
        let fetched = log.read(Offset(offset), Limit::HighWatermark, 1, true).expect("in range");
        let first = fetched.first.expect("below the high watermark");
        assert_eq!(first.base_offset.0, offset - offset % 5);
        assert_eq!(fetched.records.expect("some").length, first.size_bytes, "the first batch is complete");
    }
    let nothing = log.read(Offset(0), Limit::HighWatermark, 1, false).expect("in range");
    assert!(nothing.records.is_none(), "the first batch does not fit");
    let all: Vec<_> = (0..200).map(|index| (5 * index, 0)).collect();
    assert_eq!(batches_from(&mut log, 0), all);
}

#[test]
fn recent_bytes_are_those_of_the_file_also_after_a_truncation_or_a_roll() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig::default());
    let recent = RecentBatches::default();
    // Returns the offsets whose reads come from memory.
    let in_memory = |log: &mut Log, max_bytes| {
        let is_in_memory = |offset: &i64| {
            let slice = log.read(Offset(*offset), Limit::End, max_bytes, true).unwrap().records.unwrap();
            let bytes = log.recent_bytes(now(0).mono, Offset(*offset), &slice).map(|pieces| pieces.concat());
            bytes.inspect(|bytes| assert_eq!(*bytes, read_slice(&slice).unwrap())).is_some()
        };
        Vec::from_iter((0..4).filter(is_in_memory))
    };

    append(&mut log, batch(1, 100, 0)).unwrap();
    log.note_reader(log.end(), &recent);
    for size in [200, 300, 400] {
        append(&mut log, batch(1, size, 0)).unwrap();
    }
    for max_bytes in [1, 500, u32::MAX] {
        assert_eq!(in_memory(&mut log, max_bytes), [1, 2, 3], "the first batch had no reader");
    }

    drop(log.truncate_to(Offset(2), now(0)).unwrap());
    append(&mut log, batch(1, 300, 7)).unwrap();
    assert_eq!(log.end(), Offset(3));
    append(&mut log, batch(1, 100_000, 7)).unwrap();
    assert_eq!(in_memory(&mut log, 1), [2]);
    assert_eq!(in_memory(&mut log, u32::MAX), [0; 0], "each read has the large batch");

    log.roll(now(0)).unwrap();
    assert_eq!(in_memory(&mut log, 1), [0; 0]);
}

#[test]
fn long_reads_keep_all_whole_batches_and_omit_the_incomplete_one() {
    let check = |record_bytes: &[usize], incomplete_bytes_max: u32| {
        let folder = Folder::new();
        let (_dir, mut log) = open(&folder, LogConfig::default());
        let mut starts = vec![0];
        for bytes in record_bytes.iter().cycle().take(200) {
            append(&mut log, batch(1, *bytes, 0)).expect("appends");
            starts.push(log.size_bytes() as u32);
        }
        flush(&mut log);
        for offset in 0..200 {
            let ends = || starts[offset + 1..].iter().map(|end| end - starts[offset]);
            let limits = ends().filter(|end| *end > 70_000).take(8).flat_map(|end| [end - 1, end]);
            for limit in limits {
                let read = log.read(Offset(offset as i64), Limit::End, limit, true).expect("in range");
                let whole = ends().rfind(|end| *end <= limit).or(ends().next()).expect("one at least");
                let length = read.records.expect("some").length;
                assert!(
                    (whole..=whole + incomplete_bytes_max).contains(&length),
                    "{offset} {limit}: {length}"
                );
                assert_eq!(length + read.omitted_bytes, limit.max(whole));
            }
        }
    };
    check(&[1000], 1100);
    check(&[30_000], 4096);
    check(&[10, 3000, 50_000, 500, 500, 20_000, 4000], 4096);
    check(&[90_000, 5000], 4096);
}

#[test]
fn limits_and_ranges() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for _ in 0..100 {
        append(&mut log, batch(2, 20, 0)).expect("appends");
    }
    // the position of the high watermark comes from an index, from the tail, and from the log end
    for watermark in [0, 2, 80, 198, 200] {
        log.set_high_watermark(Offset(watermark));
        for offset in 0..=200 {
            let mut next = Offset(offset);
            while let Some(slice) =
                log.read(next, Limit::HighWatermark, u32::MAX, true).expect("in range").records
            {
                let mut bytes = vec![0; slice.length as usize];
                slice.file.read_at(&mut bytes, slice.position).expect("reads");
                let last = Batches::new(bytes.into()).last().expect("one at least").expect("complete");
                next = last.header().next_offset();
            }
            assert_eq!(next.0, offset.max(watermark), "{offset} {watermark}");
        }
    }
    let out_of_range = |offset| ReadError::OutOfRange { offset, start: Offset(0), end: Offset(200) };
    for offset in [Offset(-1), Offset(201)] {
        let error = log.read(offset, Limit::End, 1, true).expect_err("out of range");
        assert_eq!(error, out_of_range(offset));
    }
}

#[test]
fn one_append_rolls_and_detects_duplicates() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    let mut batches: Vec<_> = (0..60).map(|index| idempotent(7, 0, 3 * index, 3)).collect();
    batches.push(idempotent(7, 0, 3 * 58, 3)); // sent again
    batches.push(idempotent(7, 0, 999, 3)); // out of order
    batches.push(batch(1, 10, 0));
    let results = log.append(now(0), LeaderEpoch(4), Origin::Client, &batches);
    for (index, result) in results[..60].iter().enumerate() {
        assert_eq!(result.as_ref().map(|appended| appended.base_offset), Ok(Offset(3 * index as i64)));
    }
    let again = results[60].as_ref().expect("a duplicate");
    assert_eq!((again.base_offset, again.last_offset, again.duplicate), (Offset(174), Offset(176), true));
    assert!(matches!(results[61], Err(AppendError::Producer(_))));
    assert_eq!(results[62].as_ref().map(|appended| appended.base_offset), Ok(Offset(180)));
    assert!(log.segment_count() > 2);
    assert_eq!(batches_from(&mut log, 0).len(), 61);
    assert_eq!(log.end_of_epoch(LeaderEpoch(4)).map(|end| end.end), Some(Offset(181)));
    let stale = AppendError::StaleEpoch { epoch: LeaderEpoch(3), latest: LeaderEpoch(4) };
    assert_eq!(append_in(&mut log, 3, batch(1, 1, 0)), Err(stale));
}

#[test]
fn invalid_batches_are_rejected() {
    let folder = Folder::new();
    let compact = CleanupPolicy { delete: false, compact: true };
    let config = LogConfig { max_message_bytes: 3000, ..small_segments() };
    let (dir, mut log) = open(&folder, config.clone());
    assert!(matches!(append(&mut log, batch(1, 3000, 0)), Err(AppendError::TooLarge { max: 3000, .. })));
    log.set_config(Arc::new(LogConfig { max_message_bytes: 1 << 20, ..config }));
    assert!(matches!(append(&mut log, batch(1, 5000, 0)), Err(AppendError::LargerThanSegment { .. })));
    let config = Arc::new(LogConfig { cleanup_policy: compact, ..small_segments() });
    let mut compacted = dir.create_log(&name(1), topic(), config, now(0)).expect("created");
    assert!(append(&mut compacted, batch(1, 10, 0)).is_ok());
    let mut keyless = klamm_records::BatchBuilder::new(Offset(0), klamm_records::Compression::Gzip);
    keyless.push(Wall(T0), None, Some(b"v"), &[]);
    let keyless = checked(
        &ValidatedBatch::own(keyless.build()),
        RecordRules { needs_keys: true, ..Default::default() },
    );
    assert!(matches!(append(&mut compacted, keyless), Err(AppendError::Invalid(_))));
    assert_eq!((log.end(), compacted.end()), (Offset(0), Offset(1)));
}

#[test]
fn log_append_time_applies_to_all_records() {
    let folder = Folder::new();
    let config = LogConfig { message_timestamp_type: TimestampType::LogAppendTime, ..small_segments() };
    let (_dir, mut log) = open(&folder, config);
    let appended = log.append(now(500), LeaderEpoch(0), Origin::Client, &[batch(2, 10, -9999)]).remove(0);
    assert_eq!(appended.expect("appends").append_time, Some(Wall(T0 + 500)));
    assert_eq!(batches_from(&mut log, 0), [(0, 0)]); // checks the CRC too
    let found = log.offset_for_timestamp(Wall(T0 + 400)).expect("reads").expect("found");
    assert_eq!((found.offset, found.timestamp), (Offset(0), Wall(T0 + 500)));
}

#[test]
fn a_search_by_time_reads_a_batch_that_expands_to_140_mb() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig::default());
    let (mut builder, value) = (BatchBuilder::new(Offset(0), Compression::Zstd), vec![0; 1_000_000]);
    (0..140).for_each(|ms| builder.push(Wall(T0 + ms), None, Some(&value), &[]));
    append(&mut log, ValidatedBatch::own(builder.build())).expect("appends");
    let found = log.offset_for_timestamp(Wall(T0 + 138)).expect("reads").expect("found");
    assert_eq!((found.offset, found.timestamp), (Offset(138), Wall(T0 + 138)));
}

#[test]
fn offsets_by_timestamp() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for index in 0..300 {
        // three records a millisecond apart; every tenth batch is late
        let ms = if index % 10 == 9 { 10 * index - 500 } else { 10 * index };
        append(&mut log, batch(3, 20, ms)).expect("appends");
    }
    let check = |log: &mut Log, ms: i64| {
        let want = (0..900).find(|offset| record_time(*offset) >= ms);
        let found = log.offset_for_timestamp(Wall(T0 + ms)).expect("reads");
        assert_eq!(found.map(|found| found.offset.0), want, "{ms}");
    };
    for ms in (-600..3100).step_by(7) {
        check(&mut log, ms);
    }
    let max = log.offset_of_max_timestamp().expect("reads").expect("found");
    assert_eq!((max.offset.0, max.timestamp.0 - T0), (896, 2982));
}

#[test]
fn the_greatest_timestamp_is_that_of_a_remaining_record() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for ms in [900, 300, 500, 100] {
        append(&mut log, batch(3, 20, ms)).expect("appends"); // three records a millisecond apart
    }
    for (start, offset, ms) in
        [(0, 2, 902), (1, 2, 902), (2, 2, 902), (3, 8, 502), (8, 8, 502), (10, 11, 102)]
    {
        log.delete_records(Offset(start)).expect("below the high watermark");
        let max = log.offset_of_max_timestamp().expect("reads").expect("there are records");
        assert_eq!((max.offset.0, max.timestamp.0 - T0), (offset, ms), "log start {start}");
    }
    log.delete_records(Offset(12)).expect("below the high watermark");
    assert_eq!(log.offset_of_max_timestamp(), Ok(None));
}

fn record_time(offset: i64) -> i64 {
    let (index, record) = (offset / 3, offset % 3);
    record + if index % 10 == 9 { 10 * index - 500 } else { 10 * index }
}

#[test]
fn open_readers_can_read_a_deleted_segment() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig { retention_bytes: 0, ..small_segments() });
    for _ in 0..100 {
        append(&mut log, batch(2, 20, 0)).expect("appends");
    }
    let slice = log.read(Offset(0), Limit::End, 500, true).expect("in range").records.expect("some");
    let removal = log.retain(now(0)).expect("retains");
    assert!(!removal.is_empty());
    removal.run();
    assert_eq!((log.start(), log.segment_count(), log.size_bytes()), (Offset(200), 1, 0));
    let mut bytes = vec![0; slice.length as usize];
    assert_eq!(slice.file.read_at(&mut bytes, slice.position).expect("reads"), bytes.len());
    assert!(matches!(log.read(Offset(0), Limit::End, 500, true), Err(ReadError::OutOfRange { .. })));
    assert_eq!(append(&mut log, batch(1, 1, 0)).map(|appended| appended.base_offset), Ok(Offset(200)));
}

#[test]
fn deleted_records_and_partitions() {
    let folder = Folder::new();
    let (dir, mut log) = open(&folder, small_segments());
    for _ in 0..100 {
        append(&mut log, batch(2, 20, 0)).expect("appends");
    }
    assert_eq!(log.delete_records(Offset(101)), Ok(Offset(101)));
    assert!(log.delete_records(Offset(201)).is_err());
    assert!(log.read(Offset(100), Limit::End, 500, true).is_err());
    let first = log.read(Offset(101), Limit::End, 500, true).expect("in range").first.expect("some");
    assert_eq!(first.base_offset, Offset(100));
    let before = log.segment_count();
    log.retain(now(0)).expect("retains").run();
    assert!(log.segment_count() < before);
    assert_eq!(log.start(), Offset(101));
    dir.delete_log(log, Uuid([3; 16])).expect("renames").run();
    assert!(!folder.0.join("events-0").exists());
}

#[test]
fn clock_jumps_expire_no_producers() {
    const DAY: i64 = 86_400_000;
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig::default());
    append_in(&mut log, 0, idempotent(7, 0, 0, 1)).expect("appends");
    let at = |mono: i64, wall: i64| Now { mono: now(mono).mono, wall: now(wall).wall };
    log.expire_producers(at(1, 2 * DAY));
    assert!(log.producer(ProducerId(7)).is_some(), "it wrote a millisecond ago by the monotonic clock");
    log.expire_producers(at(DAY, DAY - 1));
    assert!(log.producer(ProducerId(7)).is_some(), "its records are not old");
    log.expire_producers(at(DAY, DAY));
    assert!(log.producer(ProducerId(7)).is_none());
}

/// A batch at `ms` with another max timestamp in its header, as a client sends it.
fn with_greatest(ms: i64, greatest: Wall) -> ValidatedBatch {
    let batch = builder(3, 20, ms).build();
    let patched = PatchedBatch::new(batch.header(), batch.bytes(), Offset(0), LeaderEpoch(-1));
    let bytes = patched.with_max_timestamp(greatest).pieces().map(|piece| piece.to_vec()).concat();
    checked(
        &ValidatedBatch::from_client(&bytes.into(), true).expect("its CRC is right"),
        RecordRules::default(),
    )
}

fn checked(batch: &ValidatedBatch, rules: RecordRules) -> ValidatedBatch {
    batch.check_records(&rules, Wall(T0), &mut Decoder::default(), DecodeLimits::WIDEST).expect("well-formed")
}

#[test]
fn a_retry_is_acknowledged_although_the_rules_now_refuse_it() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    let producer = klamm_records::Producer {
        id: ProducerId(7),
        epoch: klamm_types::ProducerEpoch(0),
        base_sequence: klamm_types::Sequence(0),
        transactional: false,
    };
    let batch = ValidatedBatch::own(builder(1, 10, -5000).producer(producer).build());
    let too_old = checked(&batch, RecordRules { before_max_ms: 1000, ..Default::default() });
    assert!(matches!(append(&mut log, too_old.clone()), Err(AppendError::Invalid(_))));
    append(&mut log, batch).expect("appends");
    assert!(append(&mut log, too_old).expect("it is in the log").duplicate);
}

#[test]
fn a_damaged_record_count_makes_no_empty_batch() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for record_count in [1, 0, 1] {
        let batch = builder(1, 10, 0).build();
        let header = klamm_records::BatchHeader { record_count, ..*batch.header() }.to_bytes();
        let batch =
            klamm_records::Batch::parse(&[&header[..], &batch.body()[..]].concat().into()).expect("whole");
        append(&mut log, ValidatedBatch::own(batch)).expect("appends");
    }
    assert_eq!(log.skip_empty_batches(Offset(1), Limit::End), Ok(Offset(1)));
    let read = log.read(Offset(0), Limit::End, 4096, true).expect("in range").records.expect("records");
    let parts = klamm_storage::without_empty_batches(&read).expect("reads");
    assert_eq!(parts.iter().map(|part| part.length).collect::<Vec<_>>(), [read.length]);
}

#[test]
fn empty_batches_are_skipped_up_to_the_limit() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    // as a follower gets them from a compacted log, with each in a segment of its own
    for (offset, has_records) in [(0, false), (3, false), (5, true), (8, false), (9, false), (12, true)] {
        let mut builder = BatchBuilder::new(Offset(offset), Compression::None).leader_epoch(LeaderEpoch(0));
        builder.push(Wall(T0), Some(b"k"), None, &[]);
        let mut decoder = Decoder::default();
        let batch = BatchBody::of(&builder.build(), &mut decoder)
            .and_then(|mut body| body.rebuild(&[has_records], None));
        log.roll(now(0)).expect("rolls");
        log.append_fetched(now(0), LeaderEpoch(0), batch.expect("whole").bytes()).expect("appends");
        assert_eq!(log.may_have_empty_batches(Offset(offset)), !has_records);
    }
    log.set_high_watermark(Offset(10));
    let mut skip = |offset, limit| log.skip_empty_batches(Offset(offset), limit).expect("reads").0;
    assert_eq!([0, 1, 5, 6, 9].map(|offset| skip(offset, Limit::End)), [5, 5, 5, 12, 12]);
    assert_eq!([0, 6, 9].map(|offset| skip(offset, Limit::HighWatermark)), [5, 9, 9]);
}

#[test]
fn a_record_expires_with_its_segment_and_those_before_it() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    assert_eq!(log.retention_timestamp(Offset(0)).expect("reads"), None);

    // a backfill, live traffic, and another backfill
    for times in [[-9000, -8000], [0, -7000], [-6000, -5000]] {
        for time in times {
            append(&mut log, batch(1, 20, time)).expect("appends");
        }
        log.roll(now(0)).expect("rolls");
    }

    let times = [0, 1, 2, 3, 4].map(|offset| log.retention_timestamp(Offset(offset)).expect("reads"));
    assert_eq!(times, [-8000, -8000, 0, 0, 0].map(|time| Some(Wall(T0 + time))));
}

#[test]
fn an_old_timestamp_is_not_the_append_time() {
    let check = |times: &[i64], offset: i64, age: i64| {
        let folder = Folder::new();
        let (_dir, mut log) = open(&folder, small_segments());
        for time in times {
            append(&mut log, batch(1, 300, *time)).expect("appends");
        }

        let estimate = log.estimate_append_time(Offset(offset), Wall(T0 + times[offset as usize]));
        assert_eq!(log.last_write().0 - estimate.expect("reads").0, age, "{times:?}");
    };

    check(&[-3000, -2000, -1000, 0], 1, 2000);
    check(&[-93_000, -92_000, -91_000, -90_000], 1, 2000);
    check(&[-3000, -2000, -90_000, 0], 2, 2000);
    check(&[-3000, 90_000, -1000, 0], 2, 1000);
}

#[test]
fn a_missing_max_timestamp_is_corrected() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig { retention_ms: 1000, ..small_segments() });
    append(&mut log, with_greatest(5000, Wall(-1))).expect("appends");
    let found = log.offset_for_timestamp(Wall(T0 + 5002)).expect("reads").expect("found");
    assert_eq!((found.offset, found.timestamp), (Offset(2), Wall(T0 + 5002)));
    log.retain(now(6002)).expect("retains").run();
    assert_eq!(log.start(), Offset(0), "its last record is a second old");
    log.retain(now(6003)).expect("retains").run();
    assert_eq!(log.start(), Offset(3));
}

#[test]
fn a_follower_expires_only_records_before_its_log_start() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig { retention_ms: 1000, ..small_segments() });
    for _ in 0..100 {
        append(&mut log, batch(2, 20, 0)).expect("appends");
    }

    for start in [0, 150, 200].map(Offset) {
        let before = log.size_bytes();
        log.delete_records(start).expect("it is committed");
        log.retain_as_follower(now(5000)).expect("retains").run();
        assert_eq!((log.start(), log.size_bytes() < before), (start, start > Offset(0)));
    }
    assert_eq!(log.size_bytes(), 0);
}

#[test]
fn records_without_timestamp_expire_by_the_last_write() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig { retention_ms: 1000, ..small_segments() });
    let mut builder = BatchBuilder::new(Offset(0), Compression::None);
    builder.push(Wall(-1), None, Some(b"value"), &[]);
    let batch = ValidatedBatch::own(builder.build());
    for ms in [0, 900, 1800] {
        log.append(now(ms), LeaderEpoch(0), Origin::Client, std::slice::from_ref(&batch))
            .pop()
            .expect("one")
            .expect("appends");
        log.set_high_watermark(log.end());
        log.retain(now(ms + 900)).expect("retains").run();
        assert_eq!(log.start(), Offset(0));
    }
    log.retain(now(2801)).expect("retains").run();
    assert_eq!(log.start(), Offset(3));
}

#[test]
fn only_idle_producers_are_evicted_at_the_limit() {
    const MINUTE: i64 = 60_000;
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, LogConfig { producers_max: 3, ..small_segments() });
    let write = |log: &mut Log, minute: i64, batch| {
        log.append(now(minute * MINUTE), LeaderEpoch(0), Origin::Client, &[batch]).remove(0).expect("appends")
    };
    let evict = |log: &mut Log, minute: i64| {
        let evicted = log.evict_producers(now(minute * MINUTE));
        (evicted, log.producers().map(|(id, _)| id.0).collect::<Vec<_>>())
    };

    let transactional = klamm_records::Producer {
        id: ProducerId(1),
        epoch: klamm_types::ProducerEpoch(0),
        base_sequence: klamm_types::Sequence(0),
        transactional: true,
    };
    write(&mut log, 0, ValidatedBatch::own(builder(1, 1, 0).producer(transactional).build()));
    for (minute, id) in [(0, 6), (1, 5), (10, 4), (11, 3), (12, 2)] {
        write(&mut log, minute, idempotent(id, 0, 0, 1));
    }

    assert_eq!(evict(&mut log, 14), (0, vec![1, 2, 3, 4, 5, 6]));
    assert_eq!(evict(&mut log, 20), (2, vec![1, 2, 3, 4]));
    assert!(write(&mut log, 20, idempotent(4, 0, 0, 1)).duplicate);
    assert_eq!(evict(&mut log, 60), (1, vec![1, 2, 3]));
    assert!(!write(&mut log, 60, idempotent(4, 0, 1, 1)).duplicate, "an evicted producer goes on");
}

#[test]
fn appends_continue_after_damage_to_an_old_segment() {
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, small_segments());
    for _ in 0..100 {
        append(&mut log, batch(2, 20, 0)).expect("appends");
    }
    std::fs::write(folder.0.join("events-0/00000000000000000000.log"), [7; 4096]).expect("written");
    let damaged = log.read(Offset(0), Limit::End, 500, true);
    assert!(matches!(damaged, Err(ReadError::Storage(StorageError::Damaged { .. }))), "{damaged:?}");
    assert_eq!(append(&mut log, batch(1, 1, 0)).map(|appended| appended.base_offset), Ok(Offset(200)));
    assert!(log.read(Offset(199), Limit::End, 500, true).is_ok());
}

#[test]
fn a_backfill_is_retained_from_its_append_and_a_copy_starts_no_clock() {
    const HOUR: i64 = 3_600_000;
    let retention_from = klamm_log::RetentionFrom::Append;
    let config = LogConfig { retention_ms: 10 * HOUR, retention_from, ..LogConfig::default() };
    let is_kept = |log: &mut Log, ms| {
        log.set_high_watermark(log.end());
        log.retain(now(ms)).expect("retains").run();
        log.start() == Offset(0)
    };

    let folder = Folder::new();
    let (_dir, mut leader) = open(&folder, config.clone());
    leader
        .append(now(100 * HOUR), LeaderEpoch(0), Origin::Client, &[batch(3, 20, 0)])
        .remove(0)
        .expect("appends");
    let read = leader.read(Offset(0), Limit::End, 1 << 20, true).expect("in range");
    let records = read_slice(&read.records.expect("some")).expect("reads");

    for has_notes in [true, false] {
        let folder = Folder::new();
        let (_dir, mut copy) = open(&folder, config.clone());
        if has_notes {
            copy.merge_late_appends(&leader.late_appends_for(Offset(0)));
        }
        copy.append_fetched(now(105 * HOUR), LeaderEpoch(0), &records).expect("appends");

        assert_eq!(is_kept(&mut copy, 110 * HOUR), has_notes);
        assert!(!is_kept(&mut copy, 111 * HOUR));
    }

    assert!(is_kept(&mut leader, 110 * HOUR));
    assert!(!is_kept(&mut leader, 110 * HOUR + 1));
}

#[test]
fn a_compacted_log_notes_a_backfill_because_its_policy_can_change() {
    let config = LogConfig {
        cleanup_policy: klamm_log::CleanupPolicy { delete: false, compact: true },
        retention_from: klamm_log::RetentionFrom::Append,
        ..LogConfig::default()
    };
    let folder = Folder::new();
    let (_dir, mut log) = open(&folder, config);

    log.append(now(3_600_000), LeaderEpoch(0), Origin::Client, &[batch(3, 20, 0)])
        .remove(0)
        .expect("appends");
    assert!(log.late_appends().has_note_from(Offset(0)));
}

#[test]
fn a_checked_read_ends_before_its_first_doubtful_batch() {
    // The batch and the byte that change, and the number of batches that pass without and with compaction.
    for (index, byte, whole, compacted) in
        [(0, 70, 0, 0), (2, 70, 2, 2), (2, 16, 2, 2), (2, 6, 2, 2), (3, 6, 3, 4), (3, 70, 3, 3)]
    {
        let folder = Folder::new();
        let (_dir, mut log) = open(&folder, LogConfig::default());
        for _ in 0..4 {
            append(&mut log, batch(2, 20, 0)).expect("appends");
        }
        let read = log.read(Offset(0), Limit::End, 1 << 20, true).expect("in range").records.expect("some");
        let size = read.length / 4;
        let cut = klamm_types::FileSlice { length: read.length - 9, ..read.clone() };
        assert_eq!(klamm_storage::intact_length(&cut, false), cut.length, "an incomplete batch is no damage");

        let path = log.directory().join("00000000000000000000.log");
        let mut bytes = std::fs::read(&path).expect("it exists");
        bytes[(index * size + byte) as usize] ^= 1;
        std::fs::write(&path, bytes).expect("it is writable");

        let lengths = [false, true].map(|may_have_gaps| klamm_storage::intact_length(&read, may_have_gaps));
        assert_eq!(lengths, [whole * size, compacted * size], "byte {byte} of batch {index}");
    }
}
