//! The disks and the bucket repair each other.

use super::{
    Setup,
    bucket::{ROUNDS, create},
    check_seeds, has_record, require,
};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::Buckets,
        cluster::{Cluster, Durability, Layout},
        workload::TOPIC,
    },
    mutants,
};
use std::time::Duration;

const VALUES: [&str; 3] = ["<first>", "<second>", "<third>"];

/// The last broker has the only replica. Each value is uploaded before the next is written.
async fn start(simulation: &Simulation, brokers: i32, buckets: &Buckets) -> Setup {
    let cluster = Cluster::start(simulation, Layout { brokers, ..Layout::single(Durability::Replicated) });
    buckets.attach(&cluster);
    simulation.sleep(ROUNDS).await;

    let setup = Setup { cluster, world: simulation.host("clients").boot() };
    create(&setup, setup.node(brokers), TOPIC, 1).await;
    simulation.sleep(ROUNDS).await;

    for value in VALUES {
        setup.produce(setup.node(brokers), value, -1).await;
        simulation.sleep(ROUNDS).await;
    }
    setup
}

/// A bit flips in an object of an idle partition, and the store has faults during the repair.
async fn idle_object_rots(simulation: Simulation) -> Result<(), Violation> {
    let buckets = Buckets::new(&simulation, None).with_few_rounds();
    let _setup = start(&simulation, 1, &buckets).await;
    let store = buckets.own();

    store.damage(&store.objects_with(VALUES[1])[0], VALUES[1]);
    for is_faulty in [true, false] {
        store.set_faulty(is_faulty);
        simulation.sleep(5 * ROUNDS).await;
    }

    store.result()?;
    require(VALUES.iter().all(|value| !store.objects_with(value).is_empty()), "the backup stays damaged")
}

#[test]
fn the_scrub_replaces_a_damaged_object_of_an_idle_partition() {
    check_seeds(idle_object_rots, mutants::ScrubOnlyLists, 0..2);
    check_seeds(idle_object_rots, mutants::RepairDropsLaterRecords, 2..4);
}

/// The broker returns with an empty disk during an outage of the bucket, and crashes while it waits.
async fn only_disk_is_lost(simulation: Simulation) -> Result<(), Violation> {
    let buckets = Buckets::new(&simulation, None).with_few_rounds().with_long_journal();
    let setup = start(&simulation, 3, &buckets).await;
    let node = setup.node(3);

    buckets.own().fail_for(4 * ROUNDS);
    node.destroy();
    node.host.restart();
    let millis = simulation.random().within(0..10_000);
    simulation.sleep(3 * ROUNDS + Duration::from_millis(millis)).await;
    node.host.kill();
    node.host.restart();
    simulation.sleep(4 * ROUNDS).await;

    require(VALUES.iter().all(|value| has_record(node, value)), "the leader lacks records of the bucket")?;
    setup.produce(node, "<later>", -1).await;
    simulation.sleep(ROUNDS).await;
    buckets.result()
}

#[test]
fn a_lost_last_replica_continues_from_the_bucket() {
    check_seeds(only_disk_is_lost, mutants::LeadWithLostLog, 0..2);
    check_seeds(only_disk_is_lost, mutants::RecoverWithoutJournal, 2..4);
}
