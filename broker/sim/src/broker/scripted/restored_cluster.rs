//! A second disaster during the copy of a restored cluster.

use super::{
    SETTLE, Setup,
    bucket::{ROUNDS, start},
    check_seeds,
    last_point::batches,
    require,
};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::{Buckets, Store},
        workload::TOPIC,
    },
    mutants,
};
use klamm_metadata::{Resource, decide::lineage};
use klamm_protocol::{
    DeleteRecordsRequest,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};

async fn start_with_a_record(simulation: &Simulation) -> (Setup, Store) {
    let (setup, store) = start(simulation).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "first", -1).await;

    simulation.sleep(2 * ROUNDS).await;
    (setup, store)
}

/// Returns the bucket of the new cluster. It takes no copy, and new records only in the journal.
async fn restore_without_copy(
    simulation: &Simulation,
    setup: &Setup,
    source: Store,
) -> Result<Store, Violation> {
    let buckets = Buckets::new(simulation, Some(source)).with_few_rounds();
    buckets.own().refuse(&[".records"]);
    buckets.replace_cluster(simulation, &setup.cluster).await;
    simulation.sleep(2 * SETTLE).await;

    let has_topic =
        setup.node(1).broker().is_some_and(|broker| broker.metadata.image().topic(TOPIC).is_some());
    require(has_topic, "the backup is not restored")?;
    Ok(buckets.own())
}

async fn volumes_are_lost_again_and_again(simulation: Simulation) -> Result<(), Violation> {
    let (setup, mut store) = start_with_a_record(&simulation).await;

    for _ in 0..3 {
        let expected = batches(&setup).await;
        store = restore_without_copy(&simulation, &setup, store.frozen()).await?;
        require(batches(&setup).await == expected, "a point from the time of a copy lacks records")?;

        setup.produce(setup.leader(setup.node(1)).await, "later", -1).await;
        simulation.sleep(2 * ROUNDS).await;
        store.result()?;
    }

    let image = setup.node(1).broker().unwrap().metadata.image();
    let forks = lineage(image.config(&Resource::topic(TOPIC.into()))).forks;
    require(forks.iter().map(|fork| fork.ends[0].0).eq([1, 2, 3]), "the lineage lacks a restore")
}

#[test]
fn a_restored_cluster_has_a_backup_during_its_copy() {
    check_seeds(volumes_are_lost_again_and_again, mutants::ForgetParentBucket, 0..2);
}

async fn source_deletes_uncopied_records(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start_with_a_record(&simulation).await;
    let source = store.frozen();

    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    setup
        .call(setup.leader(setup.node(1)).await, 2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 })
        .await;
    simulation.sleep(10 * ROUNDS).await;
    assert!(store.objects_with("first").is_empty(), "the history has passed the deletion");

    let own = restore_without_copy(&simulation, &setup, source.clone()).await?;
    source.advance_to(&store);
    simulation.sleep(ROUNDS).await;
    own.refuse(&[]);
    simulation.sleep(2 * SETTLE).await;

    for node in &setup.cluster.nodes {
        let report = node.broker().unwrap().bucket_report().unwrap();
        require(!report.is_restoring, "the copy does not end")?;
        require(
            report.restore.loss.is_some_and(|loss| loss.contains("offsets 0 to 0")),
            "the loss is not reported",
        )?;
    }
    own.result()
}

#[test]
fn a_restore_that_outlives_its_point_ends_and_names_its_loss() {
    check_seeds(source_deletes_uncopied_records, mutants::HideRestoreLoss, 0..2);
}
