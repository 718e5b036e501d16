use super::*;
use klamm_records::{BatchBody, Decoder};
use klamm_types::Bytes;
use std::ops::Range;

fn writer(offsets: Range<i64>) -> DeadLetterWriter {
    DeadLetterWriter {
        group: "g".into(),
        topic: "t".into(),
        partition: PartitionIndex(1),
        letters: DeadLetters {
            offsets: Offset(offsets.start)..Offset(offsets.end),
            deliveries: 2,
            cause: Cause::Rejected,
        },
        now: Wall(2),
        copies: true,
        bytes_max: 2000,
        compression: None,
    }
}

/// Records from offset 10 on, with values of these sizes. Compaction has removed those of size 0.
fn log(compression: Compression, sizes: &[usize]) -> LogExcerpt {
    let mut batch = BatchBuilder::new(Offset(10), compression);
    for size in sizes {
        batch.push(Wall(1), Some(b"key"), Some(&vec![7; *size]), &[("own", Some(b"header"))]);
    }

    let keep: Vec<bool> = sizes.iter().map(|size| *size > 0).collect();
    let batch = BatchBody::of(&batch.build(), &mut Decoder::default()).unwrap().rebuild(&keep, None);
    LogExcerpt::Batch(batch.unwrap().bytes().clone())
}

/// The offset of the original, and what the letter has of key, header, size of the value and reason of an omission.
fn describe(letter: &Record) -> String {
    let header = |name: &str| letter.headers.iter().find(|header| header.key == name)?.value.clone();
    let size = letter.value.as_ref().map(|value| Bytes::from(value.len().to_string()));
    let parts = [
        header("__dlq.errors.offset"),
        letter.key.clone(),
        header("own"),
        size,
        header("__dlq.errors.copy.omitted"),
    ];
    parts.iter().flatten().map(|part| str::from_utf8(part).unwrap()).collect::<Vec<_>>().join(" ")
}

fn check(mut writer: DeadLetterWriter, log: &LogExcerpt, expected: &[&str], expected_incomplete: u64) {
    let mut letters = Vec::new();
    let mut incomplete = 0;
    while !writer.letters.offsets.is_empty() {
        let next = writer.next_batch(log);
        assert!(writer.letters.offsets.contains(&next.end.plus(-1)));
        writer.letters.offsets.start = next.end;
        incomplete += next.incomplete;

        if let Some(batch) = next.batch {
            assert!(batch.bytes().len() <= writer.bytes_max);
            letters.extend(batch.records(1 << 20).unwrap().map(|letter| describe(&letter.unwrap())));
        }
    }
    assert_eq!(letters, expected);
    assert_eq!(incomplete, expected_incomplete);
}

#[test]
fn a_record_that_fits_only_with_compression_is_copied() {
    for compression in Compression::ALL {
        let expected = ["11 key header 2", "12 key header 20000", "13 key header 4"];
        check(writer(11..14), &log(compression, &[1, 2, 20_000, 4, 5]), &expected, 0);
    }
}

#[test]
fn a_copy_that_is_left_out_says_so_and_keeps_its_key() {
    let uncompressed = DeadLetterWriter { compression: Some(Compression::None), ..writer(10..12) };
    check(
        uncompressed,
        &log(Compression::Zstd, &[5000, 1]),
        &["10 key header too-large", "11 key header 1"],
        1,
    );
    check(writer(10..11), &log(Compression::Zstd, &[65 << 20]), &["10 key too-large"], 1);
    check(writer(10..11), &LogExcerpt::Batch(Bytes::from_static(b"damage")), &["10 unreadable"], 1);
    check(writer(10..12), &LogExcerpt::DeletedBefore(Offset(20)), &["10 deleted", "11 deleted"], 2);
}

#[test]
fn records_behind_the_start_of_the_log_do_not_count_as_deleted() {
    assert_eq!(writer(10..20).next_batch(&LogExcerpt::DeletedBefore(Offset(12))).end, Offset(12));
}

#[test]
fn an_offset_without_a_record_gets_no_letter() {
    let log = log(Compression::Lz4, &[&[0, 1][..], &[0; 1200], &[2, 0]].concat());
    check(writer(5..1214), &log, &["11 key header 1", "1212 key header 2"], 0);
    check(DeadLetterWriter { copies: false, ..writer(5..1214) }, &log, &["11", "1212"], 0);
    check(writer(5..9), &LogExcerpt::Compacted, &[], 0);
}
