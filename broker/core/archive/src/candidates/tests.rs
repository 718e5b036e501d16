use super::*;
use crate::ObjectName;
use klamm_types::{LeaderEpoch, Wall};

const MARK: Mark = Mark {
    epoch: LeaderEpoch(1),
    start: Offset(0),
    stable: Offset(20),
    end: Offset(20),
    is_compacted: false,
    generation: 0,
    archived: Offset(20),
};

fn extent(epoch: i32, offsets: Range<i64>) -> Extent {
    Extent {
        object: ObjectName::Records(LeaderEpoch(epoch), offsets.end as u64),
        start: Offset(offsets.start),
        end: Offset(offsets.end),
        bytes: 1,
        max_timestamp: Wall(0),
        uploaded: Wall(0),
        index_position: 0,
        index_length: 0,
    }
}

fn head(generation: u64, extent: Extent) -> Head {
    let mut head = Head { extents: vec![extent], ..Head::empty(extent.start, extent.end) };
    (0..generation).for_each(|_| head.begin_generation());
    head
}

fn check(candidates: &Candidates, mark: Mark, expected: Result<&[Extent], Undecided>) {
    let objects = |extents: &[Extent]| extents.iter().map(|extent| extent.object).collect::<Vec<_>>();
    assert_eq!(candidates.at_mark(&mark, &[]).map(|head| objects(&head.extents)), expected.map(objects));
}

#[test]
fn the_head_of_the_generation_comes_first() {
    let original = extent(1, 0..30);
    let rewritten = extent(1, 0..40);
    let mut candidates = Candidates { current: Some(head(0, original)), ..Candidates::default() };
    check(&candidates, MARK, Ok(&[original]));

    candidates.current = Some(head(1, rewritten));
    check(&candidates, MARK, Err(Undecided::NeedsChange(0)));

    candidates.ended.insert(0, Some(head(0, original)));
    check(&candidates, MARK, Ok(&[original]));

    candidates.ended.insert(0, None);
    check(&candidates, MARK, Err(Undecided::NeedsChanges));

    candidates.changes = Some(Changes { generations: Vec::new(), newest: candidates.current.clone() });
    check(&candidates, MARK, Ok(&[rewritten]));
    check(&candidates, Mark { is_compacted: true, ..MARK }, Err(Undecided::LostChange(0)));
}

#[test]
fn a_lost_head_is_rebuilt_without_the_objects_of_later_leaders() {
    let mut candidates =
        Candidates { ended: [(0, None)].into(), changes: Some(Changes::default()), ..Candidates::default() };
    check(&candidates, MARK, Err(Undecided::NeedsObjects));

    candidates.objects = Some(vec![extent(0, 0..10), extent(2, 10..20)]);
    check(&candidates, MARK, Err(Undecided::LostRecords(Offset(10))));
    assert_eq!(candidates.latest(&[]).unwrap().unwrap().end, Offset(20));

    candidates.objects = Some(vec![extent(0, 0..10), extent(2, 10..20), extent(1, 10..20)]);
    check(&candidates, MARK, Ok(&[extent(0, 0..10), extent(1, 10..20)]));
}

#[test]
fn the_objects_behind_a_failed_upload_do_not_hide_the_log() {
    let covered = |runs: &[Range<i64>]| {
        let objects = runs.iter().cloned().flatten().map(|offset| extent(0, offset..offset + 1)).collect();
        let candidates =
            Candidates { changes: Some(Changes::default()), objects: Some(objects), ..Candidates::default() };
        let head = candidates.latest(&[]).unwrap().unwrap();
        (head.covered().start.0..head.end.0, head.is_complete())
    };

    assert_eq!(covered(&[0..100, 101..104, 106..120]), (0..100, true));
    assert_eq!(covered(&[0..100, 101..140]), (101..140, false));
    assert_eq!(covered(&[0..100, 101..140, 141..143]), (101..140, false));
    assert_eq!(covered(&[0..2, 3..10]), (3..10, false));
}
