use super::*;
use crate::{BatchBuilder, Producer, compress, varint};
use klamm_types::{ProducerEpoch, ProducerId, Sequence};
use proptest::{prelude::*, test_runner::RngSeed};

const NOW: Wall = Wall(10_000);

fn check(batch: &Batch, rules: &RecordRules) -> Result<ValidatedBatch, InvalidBatch> {
    let batch = ValidatedBatch::from_client(batch.bytes(), true)?;
    batch.check_records(rules, NOW, &mut Decoder::default(), DecodeLimits::WIDEST)
}

fn refusal(batch: &Batch, rules: &RecordRules) -> Option<InvalidBatch> {
    check(batch, rules).expect("well-formed").refusal().cloned()
}

/// A record whose fields are these varints. A field with the length 1 and the content 0 is `1, 0`.
fn record(fields: &[i64]) -> Vec<u8> {
    let (mut body, mut out) = (vec![0], Vec::new());
    fields.iter().for_each(|field| varint::put(&mut body, *field));
    varint::put(&mut out, body.len() as i64);
    [out, body].concat()
}

fn plain(offset_delta: i64) -> Vec<u8> {
    record(&[0, offset_delta, -1, 1, 0, 0])
}

/// A batch that claims `count` records.
fn claiming(compression: Compression, count: i32, records: &[u8]) -> Batch {
    let header = *BatchBuilder::new(Offset(0), compression).build().header();
    let header = BatchHeader { record_count: count, last_offset_delta: count - 1, ..header };
    seal(BatchHeader { base_timestamp: NOW, max_timestamp: NOW, ..header }, &compress(compression, records))
}

fn built(compression: Compression, records: &[(i64, Option<&[u8]>)]) -> Batch {
    let producer = Producer {
        id: ProducerId(7),
        epoch: ProducerEpoch(1),
        base_sequence: Sequence(20),
        transactional: false,
    };
    let mut builder = BatchBuilder::new(Offset(0), compression).producer(producer);
    for (timestamp, key) in records {
        builder.push(Wall(*timestamp), *key, Some(&[b'v'; 50_000]), &[("h", Some(b"1")), ("", None)]);
    }
    builder.build()
}

#[test]
fn malformed_records_are_refused_in_each_compression() {
    let overlong = [&[22, 0, 0][..], &[0x80, 0x80, 0x80, 0x80, 0x80, 0], &[1, 1, 0]].concat();
    let cases: [(i32, Vec<u8>, &str); 13] = [
        (3, [plain(0), plain(0), plain(0)].concat(), "record 1 of the batch has the offset delta 0"),
        (2, [plain(1), plain(0)].concat(), "record 0 of the batch has the offset delta 1"),
        (2, [plain(3), plain(4)].concat(), "malformed: offset delta"),
        (1, [plain(0), plain(1)].concat(), "malformed: bytes after the last record"),
        (
            2,
            record(&[0, 0, -1, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            "record 1 of the batch at offset 0 is malformed: length",
        ),
        (1, plain(0)[..7].to_vec(), "malformed: header count"),
        (1, record(&[0, 0, -2, -1, 0]), "malformed: key"),
        (1, record(&[0, 0, -1, 9, 0, 0]), "malformed: value"),
        (1, record(&[0, 0, -1, -1, -1]), "malformed: header count"),
        (1, record(&[0, 0, -1, -1, 1, -1, -1]), "malformed: key of a header"),
        (1, record(&[0, 0, -1, -1, i32::MAX.into(), 0, -1]), "malformed: key of a header"),
        (1, record(&[0, 0, -1, -1, 0, 0]), "malformed: bytes after the headers"),
        (1, overlong, "malformed: offset delta"),
    ];
    let opted_out = RecordRules { checks_records: false, ..RecordRules::default() };
    for compression in Compression::ALL {
        assert_eq!(
            refusal(&claiming(compression, 2, &[plain(0), plain(1)].concat()), &RecordRules::default()),
            None
        );
        for (count, records, want) in &cases {
            let batch = claiming(compression, *count, records);
            let error = check(&batch, &RecordRules::default()).expect_err(want);
            assert!(error.to_string().contains(want) && !error.exceeds_limits(), "{compression:?}: {error}");
            assert_eq!(refusal(&batch, &opted_out), None);
            assert_eq!(check(&batch, &RecordRules { needs_keys: true, ..opted_out }).err(), Some(error));
        }
        assert!(check(&claiming(compression, i32::MAX, &plain(0)), &RecordRules::default()).is_err());
    }
}

#[test]
fn the_limit_of_a_decompressed_record_applies_to_compressed_batches() {
    let rules = |max| RecordRules {
        checks_records: false,
        decompressed_record_bytes_max: Some(max),
        ..RecordRules::default()
    };
    for compression in Compression::ALL {
        let batch = claiming(compression, 2, &[plain(0), plain(1)].concat());
        let error =
            (compression != Compression::None).then_some(InvalidBatch::RecordTooLarge { bytes: 7, max: 6 });

        assert_eq!(refusal(&batch, &rules(7)), None);
        assert_eq!(refusal(&batch, &rules(6)), error);
    }
}

#[test]
fn each_record_must_meet_the_rules_of_the_topic() {
    let rules =
        RecordRules { needs_keys: true, before_max_ms: 100, after_max_ms: 10, ..RecordRules::default() };
    let (key, now) = (Some(&b"k"[..]), NOW.0);
    let late = |timestamp, side, records| Some(InvalidBatch::Timestamp { timestamp, now, side, records });
    for compression in Compression::ALL {
        let check = |records: &[_], want| assert_eq!(refusal(&built(compression, records), &rules), want);
        check(&[(now, key), (now - 100, key), (now + 10, Some(b"")), (-1, key)], None);
        check(&[(now, None), (now, key), (0, None)], Some(InvalidBatch::NoKey(vec![0, 2])));
        check(&[(now, key), (now - 101, key), (now, None)], late(now - 101, "before", vec![1, 2]));
        check(&[(now + 11, key)], late(now + 11, "after", vec![0]));
    }
}

#[test]
fn a_timestamp_must_be_valid_by_one_of_the_clocks() {
    for checks_records in [true, false] {
        let rules =
            RecordRules { checks_records, before_max_ms: 100, after_max_ms: 10, ..RecordRules::default() };
        let rules = rules.for_any_of(&(Wall(5000)..=NOW));

        for (timestamp, expected) in
            [(-1, None), (4899, Some("before")), (4900, None), (10_010, None), (10_011, Some("after"))]
        {
            let side =
                refusal(&built(Compression::None, &[(timestamp, None)]), &rules).map(|error| match error {
                    InvalidBatch::Timestamp { side, .. } => side,
                    other => panic!("{other}"),
                });
            assert_eq!(side, expected, "{timestamp}");
        }
    }
}

#[test]
fn the_max_timestamp_is_that_of_the_records() {
    let batch = built(Compression::Lz4, &[(5, None), (9, None), (7, None)]);
    for (claimed, checks_records, want) in
        [(6, true, Some(9)), (99, true, Some(9)), (-1, false, Some(9)), (6, false, None)]
    {
        let batch = seal(BatchHeader { max_timestamp: Wall(claimed), ..*batch.header() }, &batch.body());
        let checked =
            check(&batch, &RecordRules { checks_records, ..RecordRules::default() }).expect("valid");
        assert_eq!(checked.max_timestamp(), want.map(Wall));
    }
}

#[test]
fn batches_get_the_compression_of_the_topic() {
    let records = |batch: &Batch| batch.records(1 << 20).expect("decompresses").collect::<Vec<_>>();
    for (from, to) in Compression::ALL.into_iter().flat_map(|from| Compression::ALL.map(|to| (from, to))) {
        let batch = built(from, &[(5, Some(b"a")), (9, None), (7, Some(b"b"))]);
        let rules = RecordRules {
            encoding: Some(Encoding { compression: to, level: Some(1) }),
            ..Default::default()
        };
        let checked = check(&batch, &rules).expect("valid");
        let (stored, header) = (checked.batch(), checked.batch().header());
        assert!(stored.crc_matches() && records(stored) == records(&batch), "{from:?} to {to:?}");
        assert_eq!((header.attributes.compression(), header.last_sequence()), (Some(to), Sequence(22)));
        assert_eq!(stored == &batch, from == to);
    }
}

#[test]
fn the_size_limit_applies_before_and_after_recompression() {
    let rules = RecordRules {
        batch_bytes_max: 40_000,
        encoding: Some(Compression::None.into()),
        ..Default::default()
    };
    let error = refusal(&built(Compression::Zstd, &[(5, None)]), &rules);
    assert_eq!(error, Some(InvalidBatch::TooLargeRecompressed { name: "none", max: 40_000 }));
    let rules = RecordRules { encoding: Some(Compression::Zstd.into()), ..rules };
    let error = refusal(&built(Compression::None, &[(5, None)]), &rules);
    assert!(matches!(error, Some(InvalidBatch::TooLarge { max: 40_000, .. })), "{error:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Each frame of zstd is a chunk, so that the cuts fall into every field.
    #[test]
    fn the_verdict_does_not_depend_on_the_chunks(
        changes in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..2),
        chunk_bytes in 1usize..20,
    ) {
        let mut builder = BatchBuilder::new(Offset(0), Compression::None);
        builder.push(NOW, Some(b"key"), Some(&[b'v'; 70]), &[("name", Some(b"value"))]);
        builder.push(Wall(1 << 40), Some(b"other"), None, &[]);
        let mut records = builder.build().body().to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut records) = byte;
        }
        let whole = claiming(Compression::None, 2, &records);
        let frames: Vec<_> = records.chunks(chunk_bytes).flat_map(|chunk| compress(Compression::Zstd, chunk)).collect();
        let cut = seal(*claiming(Compression::Zstd, 2, &[]).header(), &frames);
        let rules = RecordRules { needs_keys: true, ..RecordRules::default() };
        let verdict = |batch| check(batch, &rules).map(|checked| (checked.max_timestamp(), checked.refusal().cloned()));
        prop_assert_eq!(verdict(&whole), verdict(&cut));
        // the parser of whole batches is a second opinion
        let is_readable = whole.records(1000).expect("plain").all(|record| record.is_ok());
        prop_assert!(is_readable || verdict(&whole).is_err());
    }
}

#[test]
fn a_contract_sees_whole_records_in_each_compression() {
    let keys: Vec<_> =
        (0..40).map(|index| (NOW.0, Some(if index % 19 == 1 { &b"bad"[..] } else { b"" }))).collect();
    for compression in
        [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd]
    {
        let batch = ValidatedBatch::from_client(built(compression, &keys).bytes(), true).unwrap();
        let mut contract = |record: crate::RecordContent<'_>| {
            assert_eq!(record.value, Some(&[b'v'; 50_000][..]));
            assert_eq!(
                [record.header("h"), record.header(""), record.header("x")],
                [Some(&b"1"[..]), None, None]
            );
            if record.key == Some(b"bad") { Err("no".to_owned()) } else { Ok(()) }
        };
        let rules = RecordRules { checks_records: false, ..RecordRules::default() };
        let checked = batch.check_with_contract(
            &rules,
            Some(&mut contract),
            NOW,
            &mut Decoder::default(),
            DecodeLimits::WIDEST,
        );
        let expected = InvalidBatch::Contract([1, 20, 39].map(|index| (index, "no".to_owned())).into());
        assert_eq!(checked.unwrap().refusal(), Some(&expected), "{compression:?}");
    }
}
