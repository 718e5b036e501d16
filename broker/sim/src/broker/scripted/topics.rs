//! Topics that are created and deleted while a broker or the active controller fails.

use super::{Client, LOG_DIRECTORY, SETTLE, Setup, TOPIC, check_seeds, has_record, require, voters};
use crate::{Simulation, Violation, mutants, run_once};
use klamm_protocol::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, ErrorCode, Request,
    create_partitions_request::CreatePartitionsTopic, create_topics_request::CreatableTopic,
};
use klamm_types::Str;
use std::{io::IoSlice, path::Path, time::Duration};

fn creation(names: &[&str]) -> CreateTopicsRequest {
    let topics = names.iter().map(|name| CreatableTopic {
        name: Str::from(*name),
        num_partitions: 1,
        replication_factor: 3,
        ..Default::default()
    });
    CreateTopicsRequest { topics: topics.collect(), timeout_ms: 10_000, validate_only: false }
}

fn deletion(names: &[&str]) -> DeleteTopicsRequest {
    DeleteTopicsRequest { topic_names: names.iter().copied().map(Str::from).collect(), ..Default::default() }
}

/// The active controller commits the request, and dies before the forwarding broker gets its answer.
async fn call_during_election<R: Request>(
    simulation: &Simulation,
    setup: &Setup,
    version: i16,
    request: &R,
) -> R::Response {
    let (controller, _) = setup.quorum().await;
    let forwarder = setup.others(controller)[0];
    let mut client = Client::connect(&setup.world, forwarder.host.name()).await.unwrap();
    client.call(2, &voters::question()).await.unwrap(); // the broker now has a connection to the controller

    simulation.cut(&controller.host, &forwarder.host);
    client.send(version, request).await.unwrap();
    simulation.sleep(Duration::from_millis(200)).await;
    controller.host.power_off();
    let response = client.receive::<R>(version).await.unwrap();

    simulation.heal();
    controller.host.restart();
    simulation.sleep(SETTLE).await;
    response
}

/// The second topic of each request deserves its error.
async fn answers_are_lost(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    setup.create_topic("delete").await;

    let created = call_during_election(&simulation, &setup, 7, &creation(&["new", TOPIC])).await.topics;
    let results = created.iter().map(|one| (one.error_code, one.num_partitions));
    require(
        results.eq([(0, 1), (ErrorCode::TopicAlreadyExists.code(), -1)]),
        "a creation has a wrong result",
    )?;

    let topics = [("new", 2), (TOPIC, 1)].map(|(name, count)| CreatePartitionsTopic {
        name: name.into(),
        count,
        assignments: None,
    });
    let request = CreatePartitionsRequest { topics: topics.into(), ..Default::default() };
    let grown = call_during_election(&simulation, &setup, 3, &request).await.results;
    let codes = grown.iter().map(|one| one.error_code);
    require(codes.eq([0, ErrorCode::InvalidPartitions.code()]), "new partitions have a wrong result")?;

    let deleted =
        call_during_election(&simulation, &setup, 5, &deletion(&["new", "unknown"])).await.responses;
    let codes = deleted.iter().map(|one| one.error_code);
    require(codes.eq([0, ErrorCode::UnknownTopicOrPartition.code()]), "a deletion has a wrong result")
}

/// One of the topics is created again. The broker also finds a folder that only has the name of a deleted topic.
async fn topics_are_deleted_while_a_broker_is_away(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    setup.call(setup.node(1), 7, &creation(&["gone"])).await;
    setup.produce(setup.create_topic("delete").await, "old record", -1).await;
    let away = setup.node(3);
    away.host.kill();
    away.host.boot().disk.create_directory(&Path::new(LOG_DIRECTORY).join("gone-7")).unwrap();
    away.host.kill();
    simulation.sleep(SETTLE).await;
    setup.call(setup.node(1), 5, &deletion(&["gone", TOPIC])).await;
    assert_eq!(setup.call(setup.node(1), 7, &creation(&[TOPIC])).await.topics[0].error_code, 0);

    away.host.restart();
    simulation.sleep(SETTLE).await;
    let mut left = away.host.list_directory(Path::new(LOG_DIRECTORY)).unwrap();
    left.retain(|name| name.starts_with("gone") || name.starts_with(&format!("{TOPIC}-0.")));
    let is_right = matches!(&left[..], [only] if only.starts_with("gone-7.") && only.ends_with("-stray"));
    require(is_right && !has_record(away, "old record"), &format!("these folders are left: {left:?}"))
}

/// A topic is deleted by mistake. An administrator puts its directory back on a broker that has applied the deletion.
async fn directory_is_put_back(simulation: Simulation) -> Result<(), Violation> {
    const SEGMENT: &str = "00000000000000000000.log";

    let setup = Setup::start(&simulation).await;
    setup.produce(setup.create_topic("delete").await, "precious", -1).await;

    let host = &setup.node(3).host;
    let root = Path::new(LOG_DIRECTORY);
    let directory = root.join(format!("{TOPIC}-0"));
    let backup =
        [SEGMENT, "partition.metadata"].map(|name| (name, host.read_file(&directory.join(name)).unwrap()));
    setup.call(setup.node(1), 5, &deletion(&[TOPIC])).await;
    simulation.sleep(SETTLE).await;

    host.kill();
    let disk = host.boot().disk;
    disk.create_directory(&directory).unwrap();
    for (name, bytes) in &backup {
        disk.create(&directory.join(name)).unwrap().write_at(&[IoSlice::new(bytes)], 0).unwrap();
    }
    host.kill();
    host.restart();
    simulation.sleep(SETTLE).await;

    let stray = host.list_directory(root).unwrap().into_iter().find(|name| name.ends_with("-stray"));
    let kept = stray.and_then(|name| host.read_file(&root.join(name).join(SEGMENT)).ok());
    require(kept.as_ref() == Some(&backup[0].1), "the records from the backup are gone")
}

#[test]
fn a_directory_from_a_backup_is_kept() {
    check_seeds(directory_is_put_back, mutants::RepeatAppliedDeletion, 0..1);
}

#[test]
fn a_forwarded_request_does_not_fail_because_of_its_first_attempt() {
    check_seeds(answers_are_lost, mutants::RefuseRepeatedRequest, 0..1);
}

#[test]
fn only_the_logs_of_deleted_topics_are_removed_at_the_start() {
    assert_eq!(run_once(0, topics_are_deleted_while_a_broker_is_away, false).result, Ok(()));
}
