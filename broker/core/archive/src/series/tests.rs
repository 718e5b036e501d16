use super::*;
use crate::{Mark, names::Dated};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, TopicId, Uuid, Wall};

const NODE: BrokerId = BrokerId(1);
const EPOCH: LeaderEpoch = LeaderEpoch(0);
const ROUNDS: u64 = 60;
const NEVER: u64 = 1000;

fn id(topic: usize) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(Uuid([topic as u8; 16])), partition: PartitionIndex(0) }
}

fn journal(id: TopicIdPartition, end: Offset) -> JournalRef {
    JournalRef { period: 1, key: format!("{id:?} {end}").into(), bytes: 1 }
}

/// Each topic gets a record in each round. After the first round, its uploads take `durations` rounds.
fn uploads(durations: &[u64], round: u64, now: u64) -> Uploads {
    let start = Offset(0);
    let end = Offset(round as i64);
    let mark =
        Mark { epoch: EPOCH, start, stable: end, end, is_compacted: false, generation: 0, archived: start };

    let mut uploads = Uploads::default();
    for (topic, duration) in durations.iter().enumerate() {
        if round == 1 || round + duration <= now {
            uploads.stored.marks.insert(id(topic), mark);
            uploads.stored.journals.push(journal(id(topic), end));
        } else {
            uploads.delays.insert(id(topic), Delay::Uploading);
        }
    }
    uploads
}

fn check_point(point: &Point, round: u64) {
    for (id, mark) in &point.marks {
        let sampled = point.lag.late.get(id).map_or(round, |late| late.base.unwrap().sampled);
        assert_eq!(mark.end.0 as u64, sampled);
        assert!(point.journals.contains(&journal(*id, mark.end)));
    }
    assert!(point.journals.len() <= point.marks.len().pow(2), "the list grows");
}

fn check(durations: &[u64]) {
    let mut series = Series::default();
    for now in 1..=ROUNDS {
        let mut sample = Sample { round: now, ..Sample::default() };
        for id in (0..durations.len()).map(id) {
            sample.topics.insert(id.topic);
            sample.awaited.insert(id, (NODE, EPOCH));
        }

        let rounds = series.unfinished_rounds().into_iter().chain([now]);
        let uploads = rounds.map(|round| (round, uploads(durations, round, now))).collect();
        series.add_report(&mut sample, NODE, &Report { uploads, ..Report::default() }, 1);
        while let Some(revision) = series.due_revision(0) {
            check_point(&revision.point, revision.round);
            series.note_revision(revision, true);
        }

        let point = series.compose(&sample, 1);
        check_point(&point, now);
        assert_eq!(Point::decode(point.encode()).as_ref(), Ok(&point));
        for (topic, duration) in durations.iter().enumerate() {
            assert!(
                now - point.marks[&id(topic)].end.0 as u64 <= 2 * duration,
                "{durations:?}: {topic} at {now}"
            );
        }

        let exact = if point.is_exact() { now } else { point.lag.last_exact.unwrap().sampled };
        assert!(now - exact <= 2 * durations.iter().max().unwrap(), "{durations:?}: {exact} at {now}");

        let reference = PointRef { name: Dated::default(), sampled: now, time: Wall(0) };
        series.add_point(sample, reference, point);
        series.follow_history(Some(reference));
    }
}

#[test]
fn a_topic_is_behind_only_by_its_own_uploads() {
    let durations = [0, 1, 3, 7, NEVER];
    for first in durations {
        for second in durations {
            for third in durations {
                check(&[0, first, second, third]);
            }
        }
    }
}

#[test]
fn a_partition_gets_one_grace_period() {
    let patience = Patience { for_sample: true, for_uploads: true };
    let mut series = Series::default();
    let mut sample = Sample { topics: [id(0).topic].into(), ..Sample::default() };
    sample.delays.insert(id(0), Delay::Offline);
    assert_eq!(series.readiness(&sample, patience), Readiness::Disturbed);

    let reference = PointRef { name: Dated::default(), sampled: 1, time: Wall(0) };
    series.add_point(sample.clone(), reference, series.compose(&sample, 1));
    assert_eq!(series.readiness(&sample, patience), Readiness::Ready);

    sample.delays.insert(id(0), Delay::Uploading);
    assert_eq!(series.readiness(&sample, patience), Readiness::Uploading);
}
