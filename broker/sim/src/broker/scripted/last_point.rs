//! Restore points of a cluster that has just started, that stops, or that is restoring a topic.

use super::{
    SETTLE, Setup,
    bucket::{ROUNDS, create, start},
    check, check_seeds, require,
};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::{Buckets, Store},
        client::Client,
        cluster::{Cluster, Durability, Layout, Node},
        producer::produce_request,
        workload::TOPIC,
    },
    mutants, run_once,
};
use klamm_metadata::decide::{DeletedTopic, Origin};
use klamm_protocol::{
    CreateTopicsRequest, DeleteTopicsRequest, FetchRequest,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    fetch_request::{FetchPartition, FetchTopic},
};
use klamm_records::{BatchBuilder, Batches, Compression};
use klamm_types::{Bytes, Offset};
use std::time::Duration;

/// The janitor runs within this time, and a deleted topic stays in the history for longer.
const JANITOR_TURN: Duration = Duration::from_secs(3);

/// Offers records to all brokers until none runs. Returns the end of the acknowledged ones.
async fn produce_to_the_end(setup: &Setup) -> i64 {
    let mut end = 0;
    while setup.cluster.nodes.iter().any(|node| node.host.is_running()) {
        for node in &setup.cluster.nodes {
            let mut batch = BatchBuilder::new(Offset(0), Compression::None);
            batch.push(setup.world.clock.now().wall, None, Some(b"value"), &[]);

            let Ok(mut client) = Client::connect(&setup.world, node.host.name()).await else { continue };
            let Ok(response) = client.call(9, &produce_request(0, batch, -1)).await else { continue };
            let answer = &response.responses[0].partition_responses[0];
            if answer.error_code == 0 {
                end = answer.base_offset + 1;
            }
        }
        setup.world.sleep(Duration::from_millis(5)).await;
    }
    end
}

async fn all_stop_under_a_producer(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    if simulation.random().once_in(2) {
        create(&setup, setup.node(2), TOPIC, 1).await;
    } else {
        setup.create_topic("delete").await;
    }

    let stop = async {
        let millis = simulation.random().within(1000..4000);
        simulation.sleep(Duration::from_millis(millis)).await;
        for node in &setup.cluster.nodes {
            node.stop();
            let millis = simulation.random().within(0..200);
            simulation.sleep(Duration::from_millis(millis)).await;
        }
    };
    let (acknowledged, ()) = tokio::join!(produce_to_the_end(&setup), stop);
    assert!(acknowledged > 0);

    let end = store.with_rules(|rules| Some(rules.points.values().last()?.marks.values().next()?.end.0));
    require(end >= Some(acknowledged), "the last restore point lacks acknowledged records")
}

#[test]
fn brokers_that_stop_together_leave_all_records_in_the_last_point() {
    check(all_stop_under_a_producer, mutants::AppendAfterLastPoint);
}

pub(super) async fn batches(setup: &Setup) -> Vec<Bytes> {
    let leader = setup.leader(setup.node(1)).await;
    let mut batches = Vec::new();
    loop {
        let fetch_offset = batches.len() as i64;
        let partitions =
            vec![FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() }];
        let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
        let request = FetchRequest { max_wait_ms: 2000, min_bytes: 1, topics, ..Default::default() };

        let partition = setup.call(leader, 12, &request).await.responses.remove(0).partitions.remove(0);
        let bytes = partition.records.and_then(|records| records.bytes().cloned()).unwrap_or_default();
        if bytes.is_empty() {
            return batches;
        }
        batches.extend(Batches::new(bytes).map(|batch| batch.unwrap().bytes().clone()));
    }
}

async fn delete_topic(setup: &Setup, controller: &Node) {
    let request =
        DeleteTopicsRequest { topic_names: vec![TOPIC.into()], timeout_ms: 10_000, ..Default::default() };
    assert_eq!(setup.call(controller, 5, &request).await.responses[0].error_code, 0);
}

/// The bucket refuses points until the deletion, so the cluster has had none.
async fn topic_is_deleted_after_the_start(simulation: Simulation) -> Result<(), Violation> {
    let cluster = Cluster::start(&simulation, Layout::single(Durability::Replicated));
    let buckets = Buckets::new(&simulation, None).with_few_rounds();
    buckets.attach(&cluster);
    let store = buckets.own();
    store.refuse(&[".point"]);
    simulation.sleep(ROUNDS / 2).await;

    let setup = Setup { cluster, world: simulation.host("clients").boot() };
    let node = setup.node(1);
    create(&setup, node, TOPIC, 1).await;
    setup.produce(node, "value", -1).await;
    store.refuse(&[]);
    delete_topic(&setup, node).await;

    let has_record = store.with_rules(|rules| rules.points.values().any(|point| !point.marks.is_empty()));
    require(has_record, "no restore point has the deleted topic")
}

#[test]
fn a_deletion_waits_for_the_first_point() {
    for seed in 0..3 {
        assert_eq!(run_once(seed, topic_is_deleted_after_the_start, false).result, Ok(()), "seed {seed}");
    }
}

pub(super) async fn delete_and_restore(setup: &Setup) -> Result<(), Violation> {
    let (controller, _) = setup.quorum().await;
    delete_topic(setup, controller).await;
    restore_topic(setup, controller).await
}

async fn restore_topic(setup: &Setup, controller: &Node) -> Result<(), Violation> {
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: -1,
        replication_factor: -1,
        configs: vec![CreatableTopicConfig { name: "klamm.restore.topic".into(), value: Some(TOPIC.into()) }],
        ..Default::default()
    };
    let restore = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    let answer = setup.call(controller, 5, &restore).await.topics.remove(0);
    require(answer.error_code == 0, &answer.error_message.unwrap_or_default())
}

async fn restored_batches(simulation: &Simulation, setup: &Setup, source: Store) -> Option<Vec<Bytes>> {
    Buckets::new(simulation, Some(source))
        .with_few_rounds()
        .replace_cluster(simulation, &setup.cluster)
        .await;
    simulation.sleep(2 * SETTLE).await;

    setup.node(1).broker()?.metadata.image().topic(TOPIC)?;
    Some(batches(setup).await)
}

/// A topic is deleted and restored twice, and gets new records. The store takes no copy for longer than the history.
async fn volumes_are_lost_during_a_copy(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "first", -1).await;
    simulation.sleep(2 * ROUNDS).await;
    let mut expected = batches(&setup).await;

    store.refuse(&[".records"]);
    for count in [2, 3] {
        let (controller, _) = setup.quorum().await;
        delete_topic(&setup, controller).await;
        simulation.sleep(JANITOR_TURN).await;
        restore_topic(&setup, controller).await?;

        simulation.sleep(ROUNDS).await;
        setup.produce(setup.leader(setup.node(1)).await, "later", -1).await;
        simulation.sleep(2 * SETTLE).await;

        let served = batches(&setup).await;
        require(served.starts_with(&expected) && served.len() == count, "a restored topic lacks records")?;
        expected = served;
    }

    let during = store.frozen();
    let after = same_point_after_the_copy(&setup, &store).await;
    simulation.sleep(SETTLE).await;
    store.result()?;

    let deleted = DeletedTopic::all(&setup.node(1).broker().unwrap().metadata.image()).count();
    require(deleted == 0, "the history does not pass the deletions after the copy")?;

    for source in [during, after] {
        let restored = restored_batches(&simulation, &setup, source).await;
        require(restored.as_ref() == Some(&expected), "a point from the time of a copy lacks records")?;
    }
    Ok(())
}

/// Lets the copy end. Returns the bucket without the lender's objects, and without the entries since this call.
async fn same_point_after_the_copy(setup: &Setup, store: &Store) -> Store {
    let before = store.contents();
    store.refuse(&[]);
    while Origin::own_restores(&setup.node(1).broker().unwrap().metadata.image()).count() > 0 {
        setup.world.sleep(Duration::from_millis(10)).await;
    }

    let after = store.frozen();
    for key in after.contents().keys() {
        if key.ends_with(if before.contains_key(key) { ".records" } else { ".entry" }) {
            after.lose(key);
        }
    }
    after
}

#[test]
fn a_point_borrows_the_records_that_are_not_copied_yet() {
    check_seeds(volumes_are_lost_during_a_copy, mutants::ForgetLoans, 0..2);
    check_seeds(volumes_are_lost_during_a_copy, mutants::ForgetLoansOfDeletedTopic, 2..4);
}
