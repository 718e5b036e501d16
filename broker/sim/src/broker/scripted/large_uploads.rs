//! A partition that uploads many objects at a time.

use super::{
    SETTLE, Setup,
    bucket::ROUNDS,
    check_seeds,
    compaction::{TOPIC_RESOURCE, configure},
    has_record,
    last_point::batches,
    require,
};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::Buckets,
        cluster::{Durability, Layout},
        workload::TOPIC,
    },
    mutants, run_once,
};
use std::time::Duration;

const OBJECT_BYTES: usize = 32 << 10;

fn label(number: usize) -> String {
    format!("<{number}>")
}

/// Writes a topic in which each record fills an object. The cluster has no bucket yet.
async fn start_with_backlog(simulation: &Simulation, brokers: i32, records: usize) -> (Setup, Buckets) {
    let layout = Layout { brokers, ..Layout::single(Durability::Replicated) };
    let setup = Setup::start_with_layout(simulation, layout).await;
    let leader = setup.create_topic("delete").await;
    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "segment.index.bytes", "96").await;
    for number in 0..records {
        setup.produce(leader, &(label(number) + &"x".repeat(OBJECT_BYTES - 1000)), -1).await;
    }

    (setup, Buckets::new(simulation, None).with_few_rounds().with_object_bytes(OBJECT_BYTES as u64))
}

fn restart_with(setup: &Setup, buckets: &Buckets) {
    buckets.attach(&setup.cluster);
    for node in &setup.cluster.nodes {
        node.host.kill();
        node.host.restart();
    }
}

async fn becomes_true(simulation: &Simulation, condition: impl Fn() -> bool) -> bool {
    let deadline = simulation.elapsed() + 6 * SETTLE;
    while !condition() && simulation.elapsed() < deadline {
        simulation.sleep(ROUNDS / 2).await;
    }
    condition()
}

/// The bucket refuses one object and takes those after it. The leader dies, and its successor meets the same fault.
async fn one_object_fails(simulation: Simulation) -> Result<(), Violation> {
    const RECORDS: usize = 30;
    const REFUSED: &str = "<10>";

    let (setup, buckets) = start_with_backlog(&simulation, 3, RECORDS).await;
    let store = buckets.own();
    store.refuse_text(Some(REFUSED));
    restart_with(&setup, &buckets);
    let has_later = becomes_true(&simulation, || !store.objects_with("<11>").is_empty()).await;
    require(has_later, "the objects are uploaded one after the other")?;

    let old = setup.leader(setup.node(1)).await;
    let millis = simulation.random().within(0..3000);
    simulation.sleep(Duration::from_millis(millis)).await;
    old.host.kill();
    old.host.restart();
    simulation.sleep(SETTLE).await;

    let leader = setup.leader(setup.node(1)).await;
    for (name, value) in [("remote.storage.enable", "true"), ("local.retention.ms", "1")] {
        configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), name, value).await;
    }
    simulation.sleep(3 * ROUNDS).await;
    let is_kept = setup.cluster.nodes.iter().all(|node| has_record(node, REFUSED));
    require(is_kept, "a disk has deleted a record that the bucket lacks")?;
    let has_point = store.with_rules(|rules| {
        rules.points.values().flat_map(|point| point.marks.values()).any(|mark| mark.end.0 > 10)
    });
    require(!has_point, "a restore point has a hole")?;

    store.refuse_text(None);
    let is_tidy = || (0..RECORDS).all(|number| store.objects_with(&label(number)).len() == 1);
    require(
        becomes_true(&simulation, is_tidy).await,
        "the bucket lacks a record, or keeps an abandoned object",
    )?;
    require(
        becomes_true(&simulation, || !has_record(leader, REFUSED)).await,
        "the records stay on the disk",
    )?;
    require(batches(&setup).await.len() == RECORDS, "a consumer misses records")?;
    store.result()
}

#[test]
fn objects_behind_a_failed_one_do_not_count_and_are_deleted() {
    check_seeds(one_object_fails, mutants::CountObjectsAfterFailure, 0..3);
}

async fn first_backup(simulation: Simulation, objects: usize) -> Result<(), Violation> {
    const DISTANCE: Duration = Duration::from_millis(400);

    let (setup, buckets) = start_with_backlog(&simulation, 1, objects).await;
    let store = buckets.own();
    store.set_distance(DISTANCE);
    restart_with(&setup, &buckets);
    let is_stored = becomes_true(&simulation, || !store.objects_with(&label(objects - 1)).is_empty()).await;
    require(is_stored, "the backup does not end")?;

    let puts = store.uploads();
    let mut waits = puts.clone();
    waits.dedup_by(|later, first| *later < *first + DISTANCE);
    let (puts, waits) = (puts.len(), waits.len());
    assert!(puts <= objects + objects / 5 && waits <= 4 + objects / 8, "{puts} puts in {waits} waits");
    store.result()
}

#[test]
fn a_first_backup_takes_a_put_for_each_object_and_few_waits() {
    assert_eq!(run_once(0, |simulation| first_backup(simulation, 24), false).result, Ok(()));
    assert_eq!(run_once(0, |simulation| first_backup(simulation, 240), false).result, Ok(()));
}
