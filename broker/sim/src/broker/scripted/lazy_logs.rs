//! A broker serves, stops or loses its power while logs are not open yet (docs/internals/large-brokers.md).

use super::{Client, Cluster, Durability, Layout, Node, SETTLE, Setup, TOPIC, check, has_record, require};
use crate::{
    Simulation, Violation,
    broker::consumer::{EARLIEST, high_watermark, list_offset},
    mutants, run_once,
};
use klamm_protocol::{
    DeleteRecordsRequest,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};
use std::time::Duration;

/// After a start and [`SETTLE`], only the logs that were needed are open.
const OPEN_DELAY: Duration = Duration::from_secs(30);

/// The topic has two records.
async fn start(simulation: &Simulation, brokers: i32) -> Setup {
    // With the default interval, the scrubber could open the log just before the first checkpoint.
    let settings = "log.flush.start.offset.checkpoint.interval.ms=2000\n";
    let single = Layout::single(Durability::Replicated);
    let layout = Layout { brokers, open_delay: Some(OPEN_DELAY), settings, ..single };
    let cluster = Cluster::start(simulation, layout);
    simulation.sleep(SETTLE).await;

    let setup = Setup { cluster, world: simulation.host("clients").boot() };
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "first", -1).await;
    setup.produce(leader, "second", -1).await;
    setup
}

fn open_logs(node: &Node) -> u64 {
    node.broker().expect("it serves").shards.dirs().open_progress().done
}

async fn restart(simulation: &Simulation, node: &Node) {
    node.host.kill();
    node.host.restart();
    simulation.sleep(SETTLE).await;

    assert_eq!(open_logs(node), 0, "nothing has needed the log");
}

fn passes<F>(script: fn(Simulation) -> F)
where
    F: Future<Output = Result<(), Violation>> + Send + 'static,
{
    for seed in 0..4 {
        assert_eq!(run_once(seed, script, false).result, Ok(()), "seed {seed}");
    }
}

#[test]
fn the_first_request_recovers_a_log() {
    passes(|simulation| async move {
        let setup = start(&simulation, 1).await;
        let node = setup.node(1);
        restart(&simulation, node).await;

        setup.produce(node, "third", -1).await;
        let mut client = Client::connect(&setup.world, node.host.name()).await.unwrap();
        let end = high_watermark(&mut client, (0, -1)).await.ok();
        require(end == Some(3), "the record does not follow the earlier ones")
    });
}

#[test]
fn a_follower_fetches_when_its_log_is_open() {
    passes(|simulation| async move {
        let setup = start(&simulation, 3).await;
        let leader = setup.leader(setup.node(1)).await;
        let follower = setup.others(leader)[0];
        restart(&simulation, follower).await;

        setup.produce(setup.leader(leader).await, "third", -1).await;
        simulation.sleep(OPEN_DELAY).await;
        require(has_record(follower, "third"), "the follower does not fetch")
    });
}

#[test]
fn a_clean_shutdown_flushes_logs_that_were_never_needed() {
    passes(|simulation| async move {
        let setup = start(&simulation, 1).await;
        let node = setup.node(1);
        restart(&simulation, node).await;

        node.stop();
        node.host.ended().await;
        node.host.power_off();
        require(node.is_clean() && has_record(node, "second"), "the shutdown has not flushed all records")
    });
}

/// Only a checkpoint file has the log start, and the broker writes that file again while the log is closed.
async fn checkpoint_is_written_before_the_log_opens(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 1).await;
    let node = setup.node(1);

    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    setup.call(node, 2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;

    restart(&simulation, node).await;
    restart(&simulation, node).await;

    let mut client = Client::connect(&setup.world, node.host.name()).await.unwrap();
    let start = list_offset(&mut client, (0, -1), EARLIEST).await.ok();
    require(start == Some(1), "a deleted record is back")
}

#[test]
fn checkpoints_keep_the_offsets_of_unopened_logs() {
    check(checkpoint_is_written_before_the_log_opens, mutants::CheckpointOnlyOpenLogs);
}
