//! A partition without followers, whose records wait for the disk.

use super::{Client, Durability, Layout, SETTLE, Setup, TOPIC, check, has_record, high_watermark, require};
use crate::{
    Simulation, Violation,
    broker::consumer::{EARLIEST, fetch, list_offset},
    mutants, run_once,
};
use klamm_protocol::{
    DeleteRecordsRequest, ErrorCode,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};
use std::time::Duration;

/// A cloud volume needs this long for a burst of 600 MB.
const BACKLOG: Duration = Duration::from_secs(5);

async fn end_is_read_after_a_burst(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start_with_layout(&simulation, Layout::single(Durability::Fsync)).await;
    let leader = setup.create_topic("delete").await;

    leader.host.stall_disk(BACKLOG);
    setup.produce(leader, "unsynced", 1).await;

    let mut client = Client::connect(&setup.world, leader.host.name()).await.unwrap();
    let start = list_offset(&mut client, (0, -1), EARLIEST).await.ok();
    let fetched = fetch(&mut client, (0, -1), 0, ("", 0), false).await.ok();
    let ends = fetched.map(|fetched| (fetched.next, fetched.high_watermark));
    require(start == Some(0) && ends == Some((0, 1)), "a consumer does not wait for an acknowledged record")?;

    let end = high_watermark(&mut client, (0, -1)).await.ok();
    require(end == Some(1), "the end offset lacks an acknowledged record")?;

    leader.host.stall_disk(BACKLOG * 2);
    setup.produce(leader, "unsynced", 1).await;

    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: -1 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    let response = setup.call(leader, 2, &DeleteRecordsRequest { topics, timeout_ms: 1000 }).await;
    let has_failed = response.topics[0].partitions[0].error_code == ErrorCode::RequestTimedOut.code();

    simulation.sleep(SETTLE).await;
    let start = list_offset(&mut client, (0, -1), EARLIEST).await.ok();
    require(has_failed && start == Some(0), "a deletion of all records has taken only a part")
}

#[test]
fn end_offsets_and_deletions_include_records_with_acks_1() {
    for seed in 0..2 {
        assert_eq!(run_once(seed, end_is_read_after_a_burst, false).result, Ok(()));
    }
}

/// A kill leaves a record in the page cache. It is too large for the journal.
async fn power_fails_after_a_kill(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start_with_layout(&simulation, Layout::single(Durability::Fsync)).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "first", -1).await;

    let large = "large".repeat(8_000);
    leader.host.stall_disk(BACKLOG);
    setup.produce(leader, &large, 1).await;
    leader.host.kill();
    leader.host.stall_disk(Duration::ZERO);
    leader.host.restart();
    simulation.sleep(SETTLE).await;

    let mut client = Client::connect(&setup.world, leader.host.name()).await.unwrap();
    assert_eq!(high_watermark(&mut client, (0, -1)).await.ok(), Some(2));
    leader.host.power_off();
    require(has_record(leader, &large), "a committed record is lost")
}

#[test]
fn recovered_records_are_committed_after_their_sync() {
    check(power_fails_after_a_kill, mutants::AssumeOpenedLogIsSynced);
}
