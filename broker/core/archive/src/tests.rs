mod upkeep;

use crate::*;
use klamm_log::{AbortedRange, LeaderEpochCache, LogConfig};
use klamm_metadata::decide::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use klamm_protocol::{
    ShareSnapshotKey, ShareSnapshotValue,
    coordinator::{decode_value, encode_key, encode_value},
    offset_commit_key::OffsetCommitKey,
    offset_commit_value::OffsetCommitValue,
    share_snapshot_value::{DiscardedRange, StateBatch},
};
use klamm_records::{Batch, BatchBuilder, Compression};
use klamm_types::{
    BrokerId, Bytes, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId, TopicIdPartition, Uuid, Wall,
};
use std::{ops::Range, sync::Arc};

const ID: TopicIdPartition = TopicIdPartition { topic: TopicId(Uuid([1; 16])), partition: PartitionIndex(0) };

fn epochs(entries: &[(i32, i64)]) -> LeaderEpochCache {
    let mut epochs = LeaderEpochCache::default();
    for (epoch, start) in entries {
        epochs.assign(LeaderEpoch(*epoch), Offset(*start));
    }
    epochs
}

/// A batch for each offset, with the offset as its timestamp.
fn batches(offsets: Range<i64>) -> Bytes {
    let batch = |offset| {
        let mut builder = BatchBuilder::new(Offset(offset), Compression::None);
        builder.push(Wall(offset), None, Some(b"value"), &[]);
        builder.build().bytes().to_vec()
    };
    offsets.flat_map(batch).collect()
}

fn content(offsets: Range<i64>, aborted: &[AbortedRange]) -> Content {
    let mut content = Content::new(Offset(offsets.start));
    assert!(content.add(&batches(offsets.clone()), aborted, Offset(offsets.end)));
    content
}

/// A head with extents of ten offsets.
fn head(end: i64, entries: &[(i32, i64)]) -> Head {
    let mut head =
        Head { claim: epochs(entries).latest().unwrap().epoch, ..Head::empty(Offset(0), Offset(0)) };
    for start in (0..end).step_by(10) {
        let mut object = ObjectBuilder::new(ObjectName::Records(LeaderEpoch(0), start as u64), 200);
        head.append(object.add(content(start..start + 10, &[]), Bytes::new(), Wall(0)), &epochs(entries));
    }
    head
}

#[test]
fn each_flipped_bit_and_each_cut_of_a_head_is_found() {
    let head = head(20, &[(0, 0), (3, 15)]);
    let bytes = head.encode();
    assert_eq!(Head::decode(bytes.clone()), Ok(head));
    for bit in 0..bytes.len() * 8 {
        let mut damaged = bytes.to_vec();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(
            matches!(Head::decode(damaged.into()), Err(BadObject::Checksum | BadObject::Malformed)),
            "{bit}"
        );
        assert!(Head::decode(bytes.slice(..bit / 8)).is_err());
    }
    let mut newer = bytes[..bytes.len() - 4].to_vec();
    newer[6] = 2;
    newer.extend(klamm_types::crc32c(&newer).to_be_bytes());
    assert_eq!(Head::decode(newer.into()), Err(BadObject::Version(2)));
    assert_eq!(Page::decode(bytes), Err(BadObject::Malformed));
}

#[test]
fn a_damaged_batch_is_not_uploaded() {
    let size = batches(0..1).len();
    // the offset of the third batch, which its checksum does not cover, and a byte of its record
    for position in [2 * size + 6, 3 * size - 2] {
        let (mut bytes, mut content) = (batches(0..5).to_vec(), Content::new(Offset(0)));
        bytes[position] ^= 1;
        assert!(content.add(&bytes.into(), &[], Offset(5)));
        assert_eq!(content.end, Offset(2));
    }
}

#[test]
fn a_read_has_only_the_aborted_transactions_that_reach_into_it() {
    let aborted = |first, marker| AbortedRange {
        producer: ProducerId(1),
        first: Offset(first),
        marker: Offset(marker),
        stable: Offset(marker + 1),
    };
    let all = [aborted(0, 2), aborted(4, 6), aborted(8, 50)];
    let mut object = ObjectBuilder::new(ObjectName::Records(LeaderEpoch(0), 0), 1 << 20);
    let extent = object.add(content(0..10, &all), Bytes::new(), Wall(0));
    let bytes = Bytes::from(object.finish().concat());
    let part = |range: Range<u64>| bytes.slice(range.start as usize..range.end as usize);
    let footer = Footer::decode(part(extent.index_range())).unwrap();
    let block = footer.blocks[0].check(part(footer.blocks[0].range())).unwrap();
    for (offsets, expected) in [(0..10, &all[..]), (3..4, &[]), (3..8, &all[1..2]), (7..10, &all[2..])] {
        let selection =
            Selection::of(&block, &footer, Offset(offsets.start)..Offset(offsets.end), usize::MAX);
        assert_eq!((selection.records, &selection.aborted[..]), (batches(offsets), expected));
    }
    assert_eq!(Selection::of(&block, &footer, Offset(3)..Offset(9), 1).next, Offset(4));
    assert_eq!(first_record_at(block, Wall(2), Offset(5)..Offset(9)).map(|found| found.1), Some(Offset(5)));
}

fn log(end: i64, config: LogConfig) -> LogView {
    LogView {
        id: ID,
        epoch: LeaderEpoch(9),
        start: Offset(0),
        local_start: Offset(0),
        stable: Offset(end),
        committed: Offset(end),
        end: Offset(end),
        local_bytes: 0,
        offloadable: Offset(0),
        compaction_reach: Offset(0),
        belongs_in_backup: true,
        late_appends: Default::default(),
        last_write: Wall(i64::MAX),
        config: Arc::new(config),
    }
}

#[test]
fn a_new_leader_sets_aside_what_it_lacks() {
    let check = |end: i64, entries: &[(i32, i64)], kept: i64, set_aside: usize| {
        let log = log(end, LogConfig::default());
        let mut head = head(30, &[(0, 0), (3, 15)]);
        head.take_over(&log, &epochs(entries));
        assert_eq!((head.end, head.set_aside.len(), head.claim), (Offset(kept), set_aside, LeaderEpoch(9)));
        assert_eq!(Head::decode(head.encode()), Ok(head));
    };
    check(40, &[(0, 0), (3, 15), (9, 40)], 30, 0);
    check(40, &[(0, 0), (3, 15), (9, 25)], 25, 1);
    check(40, &[(0, 0), (9, 17)], 15, 2);
    check(12, &[(0, 0), (9, 12)], 12, 2);
    check(0, &[(9, 0)], 0, 3);
}

#[test]
fn tombstones_wait_for_a_rewrite_too() {
    let head = head(30, &[(0, 0)]);
    let mut agenda = Agenda::default();
    assert_eq!(agenda.backup_end(&head), Offset(30));

    agenda.rewritten.push(head.extents[0]);
    assert_eq!(agenda.backup_end(&head), Offset(10));
}

#[test]
fn a_restore_follows_the_latest_leader() {
    let piece = |writer, offsets: Range<i64>, entries: &[(i32, i64)]| {
        let mut journal =
            JournalBuilder::new(BrokerId(1), names::Dated { period: 1, unique: offsets.start as u64 }, 200);
        journal.add((ID, LeaderEpoch(writer)), content(offsets, &[]), epochs(entries), Wall(0));
        let bytes = Bytes::from(journal.finish().1.concat());
        let index = Journal::index_range(bytes.len() as u64, &bytes).unwrap();
        Journal::decode(bytes.slice(index.start as usize..index.end as usize)).unwrap().pieces.remove(0)
    };
    let check = |pieces: &[Piece], end: i64, last_epoch: i32| {
        let mut head = head(10, &[(0, 0)]);
        head.continue_with(pieces);
        assert_eq!((head.end, head.epochs.latest().unwrap().epoch), (Offset(end), LeaderEpoch(last_epoch)));
        assert_eq!(Head::decode(head.encode()), Ok(head));
    };
    let (first, second) = (piece(0, 5..20, &[(0, 0)]), piece(0, 20..40, &[(0, 0)]));
    check(&[second.clone(), first.clone()], 40, 0);
    check(std::slice::from_ref(&second), 10, 0);
    // after an unclean election at offset 15, the rest of the former leader does not fit
    check(&[first, second, piece(1, 10..25, &[(0, 0), (1, 15)])], 25, 1);
}

#[test]
fn pages_keep_the_head_small_and_retention_exact() {
    let mut head = head(200, &[(0, 0)]);
    let (all, mut pages) = (head.extents.clone(), Vec::new());
    while let Some(indexes) = head.foldable(4) {
        let (bytes, page) =
            Page::build(ObjectName::Page(LeaderEpoch(0), 0), &head.extents[indexes.clone()]).unwrap();
        pages.push(Page::decode(bytes).unwrap());
        head.extents.splice(indexes, [page]);
    }
    assert_eq!(head.extents.len(), 4 + 4);
    assert_eq!(head.retained_start(-1, |one| one.is_expired(100, Wall(125))), Offset(20));
    assert_eq!(head.retained_start(all[0].bytes as i64 * 17, |_| false), Offset(30));
    let mut dropped = head.drop_before(Offset(65));
    head.unfold_first(&pages[0]);
    dropped.extend(head.drop_before(Offset(65)));
    assert!(dropped.into_iter().eq(all[..6].iter().map(|extent| extent.object)));
    assert_eq!(head.covered(), Offset(65)..Offset(200));
}

struct EndsAt(i64);

impl RestoredEnds for EndsAt {
    fn by_name(&self, _: &str, _: PartitionIndex) -> Offset {
        Offset(self.0)
    }

    fn by_id(&self, _: TopicIdPartition) -> Offset {
        Offset(self.0)
    }
}

fn lowered(topic: &str, key: &[u8], value: &[u8], end: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Offset(7), Compression::Zstd).leader_epoch(LeaderEpoch(2));
    builder.push(Wall(0), Some(key), Some(value), &[]);
    let batch: Batch = lower_group_offsets(topic, builder.build(), &EndsAt(end));
    assert!(batch.crc_matches());
    assert_eq!((batch.header().base_offset, batch.header().leader_epoch), (Offset(7), LeaderEpoch(2)));
    batch.records(1 << 20).unwrap().next().unwrap().unwrap().value.unwrap()
}

#[test]
fn offsets_of_groups_end_with_their_partition() {
    let key = encode_key(&OffsetCommitKey::default()).unwrap();
    let value = encode_value(&OffsetCommitValue { offset: 50, ..Default::default() }, 3).unwrap();
    for (end, expected) in [(60, 50), (50, 50), (40, 40)] {
        let value: OffsetCommitValue = decode_value(lowered(CONSUMER_OFFSETS, &key, &value, end)).unwrap();
        assert_eq!(value.offset, expected);
    }
    assert_eq!(lowered("of-a-user", &key, &value, 0), value);

    let key = encode_key(&ShareSnapshotKey::default()).unwrap();
    let state_batches = vec![StateBatch { first_offset: 55, last_offset: 70, ..Default::default() }];
    let discards = vec![DiscardedRange { first_offset: 35, last_offset: 45, ..Default::default() }];
    let value = ShareSnapshotValue { start_offset: 50, state_batches, discards, ..Default::default() };
    let value = encode_value(&value, 0).unwrap();
    for (end, expected) in [(80, (50, Some(70))), (60, (50, Some(59))), (40, (40, None))] {
        let value: ShareSnapshotValue = decode_value(lowered(SHARE_GROUP_STATE, &key, &value, end)).unwrap();
        assert_eq!((value.start_offset, value.state_batches.first().map(|one| one.last_offset)), expected);
        assert_eq!(value.discards[0].last_offset, 45.min(end - 1));
    }
}

#[test]
fn a_rebuild_follows_the_latest_writer_and_names_the_last_hole() {
    let check = |objects: &[(i32, Range<i64>)], log: &[(i32, i64)], expected: Result<&[i64], Range<i64>>| {
        let extent = |(writer, offsets): &(i32, Range<i64>)| {
            let mut object = ObjectBuilder::new(ObjectName::Records(LeaderEpoch(*writer), 0), 200);
            object.add(content(offsets.clone(), &[]), Bytes::new(), Wall(0))
        };
        let mut head = Head::empty(Offset(0), Offset(0));
        let result = head.rebuild(&objects.iter().map(extent).collect::<Vec<_>>(), Offset(30), &epochs(log));
        let ends: Vec<_> = head.extents.iter().map(|extent| extent.end.0).collect();
        assert_eq!(result.map(|()| &ends[..]).map_err(|hole| hole.start.0..hole.end.0), expected);
    };
    check(&[(0, 10..40), (0, 0..5), (0, 0..10)], &[(0, 0)], Ok(&[10, 30]));
    check(&[(0, 0..30), (1, 15..30)], &[], Ok(&[15, 30]));
    check(&[(0, 5..10), (0, 20..30)], &[(0, 0)], Err(10..20));
    // the object of a deposed leader does not stand in for a lost one of its successor
    check(&[(0, 0..30)], &[(0, 0), (1, 15)], Err(15..30));
}

#[test]
fn only_its_own_seals_give_a_cluster_the_bucket() {
    use klamm_metadata::decide::{History, Seal};
    let seal = |value| Seal { value, ..Seal::default() };
    let history = History { number: 7, last: seal(70), next: seal(80), ..History::default() };
    for (number, seal, expected) in [
        (7, 70, Standing::Ours),
        (8, 80, Standing::Ours),
        (7, 71, Standing::Foreign),
        (8, 70, Standing::Foreign),
        (9, 80, Standing::Foreign),
        (6, 70, Standing::Behind),
    ] {
        assert_eq!(Standing::of(&history, Some(&Entry { number, seal, ..Entry::default() })), expected);
    }
    assert_eq!(Standing::of(&history, None), Standing::Behind);
}

#[test]
fn an_empty_mark_does_not_prove_that_later_records_are_unused() {
    let mut last = Head::empty(Offset(0), Offset(20));
    last.begin_generation();

    for (start, end, generation, expected) in
        [(0, 10, 1, true), (0, 30, 2, false), (10, 10, 0, true), (20, 20, 0, false), (30, 30, 0, false)]
    {
        let mark = Mark {
            epoch: LeaderEpoch(0),
            start: Offset(start),
            stable: Offset(end),
            end: Offset(end),
            is_compacted: false,
            generation,
            archived: Offset(end),
        };

        assert_eq!(mark.may_lead_to(&last), expected, "{mark:?}");
    }
}
