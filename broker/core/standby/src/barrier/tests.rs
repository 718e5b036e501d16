use crate::{
    GroupOutcome, Listing, OpenTransactions, Orders, PartitionReport, Position, Report, Sample, Supervisor,
    TopicSample,
};
use klamm_metadata::{
    Image,
    decide::{
        apply,
        standby::{Mirror, Role, Stage},
    },
};
use klamm_protocol::{PartitionRecord, TopicRecord};
use klamm_types::{BrokerId, Mono, Offset, TopicId, Uuid, Wall};

const INPUT: &str = "input";
const OUTPUT: &str = "output";
const PRODUCER: i64 = 7;

/// A copy has the id of its source here.
fn id(name: &str) -> TopicId {
    TopicId(Uuid([name.as_bytes()[0]; 16]))
}

struct Standby {
    image: Image,
    supervisor: Supervisor,
    now: Mono,
}

impl Standby {
    fn new() -> Self {
        let mut image = Image::default();
        apply(&mut image, &[Role::default().record()]).unwrap();

        for name in [INPUT, OUTPUT] {
            let topic_id = id(name).0;
            let partition = PartitionRecord {
                partition_id: 0,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                leader_epoch: 0,
                partition_epoch: 0,
                ..Default::default()
            };
            apply(&mut image, &[TopicRecord { name: name.into(), topic_id }.into(), partition.into()])
                .unwrap();

            let mirror = Mirror {
                stage: Stage::Following,
                source_topic: id(name),
                synced: Wall(0),
                source_cluster: "source".into(),
            };
            let records = mirror.records(&image, image.topic(name).unwrap());
            apply(&mut image, &records).unwrap();
        }
        Self { image, supervisor: Supervisor::default(), now: Mono(0) }
    }

    /// Each topic has its start and its end. A group has read all of the input.
    fn sample(&mut self, topics: &[(&str, i64, i64)], undecided: &[i64]) {
        self.now.0 += 1;
        let undecided = undecided.iter().copied().collect();
        let mut sample = Sample { began: self.now, ended: self.now, undecided, ..Sample::default() };

        for &(name, start, end) in topics {
            let (starts, ends) = (vec![Offset(start)], vec![Offset(end)]);
            let mut topic = TopicSample { id: id(name), starts, ends, ..TopicSample::default() };
            if name == INPUT {
                topic.add(&"app".into(), 0, Position { offset: end, ..Position::default() });
            }
            sample.topics.insert(name.into(), topic);
        }
        self.supervisor.take_sample(&self.image, &Listing::default(), sample);
    }

    fn report(&mut self, name: &str, partition: PartitionReport) {
        let report =
            Report { topics: [(id(name).to_string(), [(0, partition)].into())].into(), ..Report::default() };
        self.supervisor.take_report(&self.image, report, self.now);
    }

    fn orders(&self) -> Orders {
        self.supervisor.orders(&self.image, BrokerId(1), |_| Some(BrokerId(1)), self.now)
    }

    fn released_offset(&self) -> Option<i64> {
        Some(self.orders().release?.groups["app"].topics[&id(INPUT).to_string()][&0].offset)
    }
}

fn at(end: i64) -> PartitionReport {
    PartitionReport { end, stable: end, checked_age: Some(0), ..PartitionReport::default() }
}

/// The transaction of `PRODUCER` is open from offset 0 on.
fn open(end: i64, log_end: i64) -> PartitionReport {
    let transactions = Some(OpenTransactions { log_end, open: vec![(PRODUCER, 0)] });
    PartitionReport { stable: 0, transactions, ..at(end) }
}

#[test]
fn a_log_start_is_released_once_the_offsets_are_committed() {
    let mut standby = Standby::new();
    standby.sample(&[(INPUT, 10, 10), (OUTPUT, 0, 5)], &[]);
    standby.report(INPUT, at(10));
    standby.report(OUTPUT, at(4));
    assert_eq!((standby.released_offset(), standby.orders().starts.len()), (None, 0));

    standby.report(OUTPUT, at(5));
    assert_eq!((standby.released_offset(), standby.orders().starts.len()), (Some(10), 0));

    let release = standby.orders().release.unwrap().id;
    let done =
        Report { release, groups: [("app".to_owned(), GroupOutcome::Copied)].into(), ..Report::default() };
    standby.supervisor.take_report(&standby.image, done, standby.now);
    assert_eq!(standby.orders().starts, [(id(INPUT).to_string(), vec![10])].into());
}

#[test]
fn only_a_transaction_that_is_known_to_be_undecided_may_stay_open() {
    let mut standby = Standby::new();
    let topics = [(INPUT, 0, 10), (OUTPUT, 0, 5)];
    standby.sample(&topics, &[PRODUCER + 1]);
    standby.report(INPUT, at(10));
    standby.report(OUTPUT, open(5, 5));
    assert_eq!(standby.released_offset(), None);

    standby.sample(&topics, &[PRODUCER]);
    standby.report(INPUT, at(10));
    standby.report(OUTPUT, open(5, 5));
    assert_eq!(standby.released_offset(), Some(10));
}

#[test]
fn a_marker_counts_once_it_is_committed() {
    let mut standby = Standby::new();
    standby.sample(&[(INPUT, 0, 10), (OUTPUT, 0, 5)], &[PRODUCER]);
    standby.report(INPUT, at(10));
    standby.report(OUTPUT, open(5, 6));
    assert_eq!(standby.released_offset(), None);

    standby.report(OUTPUT, open(6, 8));
    assert_eq!(standby.released_offset(), Some(10));
}

#[test]
fn partitions_that_were_never_written_hold_back_nothing() {
    for (end, expected) in [(0, Some(10)), (1, None)] {
        for name in [OUTPUT, "without a copy"] {
            let mut standby = Standby::new();
            standby.sample(&[(INPUT, 0, 10), (name, 0, end)], &[]);
            standby.report(INPUT, at(10));
            assert_eq!(standby.released_offset(), expected, "{name}");
        }
    }
}

#[test]
fn records_may_be_missing_only_below_the_start_of_the_sample() {
    let mut standby = Standby::new();
    for (start, expected) in [(0, None), (3, None), (4, Some(10))] {
        standby.sample(&[(INPUT, 0, 10), (OUTPUT, start, 5)], &[]);
        standby.report(INPUT, at(10));
        standby.report(OUTPUT, PartitionReport { missed: vec![(2, 4), (5, 8)], ..at(9) });
        assert_eq!(standby.released_offset(), expected, "{start}");
    }
}

#[test]
fn the_offsets_of_a_deleted_topic_end_with_its_copy() {
    let mut standby = Standby::new();
    standby.sample(&[(INPUT, 0, 10)], &[]);
    standby.report(INPUT, at(6));
    standby.sample(&[], &[]);
    assert_eq!(standby.released_offset(), Some(6));
}
