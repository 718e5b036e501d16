//! The steps after a fence, an unfence and a failed directory, and those before a registration.

use super::steps::{assert_same_partitions, steps_of_three};
use super::*;
use crate::FeatureRange;
use crate::sessions::{SessionEvent, SessionSettings, Sessions};
use klamm_types::{Mono, TopicIdPartition};
use std::{sync::LazyLock, time::Duration};

const ONE: BrokerId = BrokerId(1);
const TWO: BrokerId = BrokerId(2);
const EPOCH: BrokerEpoch = BrokerEpoch(5);

fn in_steps(image: &Image) -> Rules<'_> {
    static FILE: LazyLock<Values> = LazyLock::new(steps_of_three);
    Rules { file: &FILE, ..rules(image) }
}

fn process(id: BrokerId, incarnation: u8) -> Registration {
    Registration {
        id,
        incarnation: Uuid([incarnation; 16]),
        directories: vec![volume(id.0), volume(id.0 + 10)],
        ..Registration::default()
    }
}

/// Two brokers, and seven partitions on `replicas`. Those of broker 1 are in its first directory.
fn cluster(replicas: &[BrokerId]) -> Image {
    let mut image = brokers(&[]);
    for id in [ONE, TWO] {
        image = registered_as(&image, &process(id, 1));
        image = unfenced(rules(&image), id);
    }

    let assignments = (0..7).map(|index| (PartitionIndex(index), replicas.to_vec())).collect();
    image = create(&image, DEFAULTS, &NewTopic { assignments, ..wanted("a", -1, -1) }).unwrap();

    for partition in (0..7).map(PartitionIndex) {
        let id = TopicIdPartition { topic: image.topic("a").unwrap().id, partition };
        image = apply_all(&image, assign_directory(rules(&image), ONE, id, volume(1)).unwrap().as_slice());
    }
    image
}

fn registered_as(image: &Image, new: &Registration) -> Image {
    apply_all(image, &register_broker(rules(image), new, false, Offset(EPOCH.0)).unwrap().1)
}

fn fenced(rules: Rules<'_>, id: BrokerId) -> Image {
    apply_all(rules.image, &fence_and_follow_up(rules, id, EPOCH).unwrap())
}

fn unfenced(rules: Rules<'_>, id: BrokerId) -> Image {
    apply_all(rules.image, &unfence_broker(rules, id, EPOCH).unwrap())
}

/// Returns the image after all steps, and their numbers of records.
fn take_all(mut image: Image, step: impl Fn(Rules<'_>) -> Vec<Record>) -> (Image, Vec<usize>) {
    let mut sizes = Vec::new();
    loop {
        let records = step(in_steps(&image));
        if records.is_empty() {
            return (image, sizes);
        }

        sizes.push(records.len());
        assert!(sizes.len() < 20, "the steps do not end");
        image = apply_all(&image, &records);
    }
}

#[test]
fn sole_replicas_lose_and_regain_their_leaderships_in_steps() {
    let start = cluster(&[ONE]);

    let (away, sizes) = take_all(fenced(in_steps(&start), ONE), follow_up);
    assert_eq!(sizes, [3, 3, 1]);
    assert_same_partitions(&away, &fenced(rules(&start), ONE));

    let (back, sizes) = take_all(unfenced(in_steps(&away), ONE), follow_up);
    assert_eq!(sizes, [3, 1]);
    assert_same_partitions(&back, &unfenced(rules(&away), ONE));
}

#[test]
fn failed_directories_lose_their_replicas_in_steps() {
    for offline in [vec![volume(1)], vec![volume(1), volume(11)]] {
        let start = cluster(&[ONE, TWO]);
        let beat = Heartbeat { id: ONE, epoch: EPOCH, offline, ..Heartbeat::default() };
        let report = |rules| apply_all(&start, &heartbeat(rules, &beat, false).unwrap().1);

        let (end, sizes) = take_all(report(in_steps(&start)), follow_up);
        assert_eq!(sizes, [3, 1]);
        assert_same_partitions(&end, &report(rules(&start)));
    }
}

#[test]
fn a_registration_follows_its_steps() {
    let crashed = process(ONE, 2);
    let clean = Registration { previous_epoch: EPOCH, ..crashed.clone() };
    let empty = Registration { directories: vec![volume(50)], ..crashed.clone() };

    for start in [cluster(&[ONE]), cluster(&[ONE, TWO])] {
        for new in [&crashed, &clean, &empty] {
            let (end, sizes) =
                take_all(start.clone(), |rules| step_before_registration(rules, new, false).unwrap());
            assert_eq!(sizes, [4, 3]);
            assert_same_partitions(&registered_as(&end, new), &registered_as(&start, new));
        }

        let duplicate = step_before_registration(in_steps(&start), &crashed, true);
        refused(duplicate, ErrorCode::DuplicateBrokerRegistration, "is alive");
    }
}

#[test]
fn the_last_whole_replica_stays_eligible_if_it_is_fenced_between_two_steps() {
    let crashed = process(ONE, 2);
    let mut image = cluster(&[ONE, TWO]);

    image = apply_all(&image, &step_before_registration(in_steps(&image), &crashed, false).unwrap());
    image = take_all(fenced(in_steps(&image), TWO), follow_up).0;
    image = registered_as(&image, &crashed);
    image = unfenced(rules(&image), ONE);

    assert!(image.topic("a").unwrap().partitions.iter().all(|one| !one.has_leader() && one.elr == [TWO]));
}

#[test]
fn no_steps_are_left_to_apache_kafka() {
    let start = cluster(&[ONE]);
    // Only Kafka supports such low levels.
    let features =
        start.features.iter().map(|(name, max)| FeatureRange { name: name.clone(), min: 0, max }).collect();
    let kafka = register_controller(&start, &Registration { features, ..Registration::default() }).unwrap();

    let mixed = apply_all(&start, &kafka);
    assert!(!fenced(in_steps(&mixed), ONE).leads_any(ONE));
    assert!(step_before_registration(in_steps(&mixed), &process(ONE, 2), false).unwrap().is_empty());

    let downgraded = apply_all(&fenced(in_steps(&start), ONE), &kafka);
    assert_eq!(take_all(downgraded, follow_up).1, [7]);
}

#[test]
fn a_broker_stays_fenced_until_it_has_applied_the_last_step() {
    let timeout = Duration::from_secs(1);
    let settings = SessionSettings { me: TWO, interval: timeout, timeout };
    let mut sessions = Sessions::new(settings);

    let mut first = fenced(in_steps(&cluster(&[ONE])), ONE);
    first.position.end = Offset(10);
    sessions.on_event(Mono(0), SessionEvent::Image(&first), &mut Vec::new());
    assert!(!sessions.knows_its_fence(ONE, first.offset()));

    let (mut last, _) = take_all(first.clone(), follow_up);
    last.position.end = Offset(17);
    sessions.on_event(Mono(0), SessionEvent::Image(&last), &mut Vec::new());
    assert!(!sessions.knows_its_fence(ONE, first.offset()));
    assert!(sessions.knows_its_fence(ONE, last.offset()));
}
