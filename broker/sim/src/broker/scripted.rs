//! Fixed sequences of faults for bugs that few random seeds reach. Such seeds stop finding their bugs after most changes of the broker.

mod bucket;
mod bucket_repairs;
mod clocks;
mod compacted_backup;
mod compaction;
mod damage;
mod early_fencing;
mod full_disk;
mod health;
mod isolation;
mod large_uploads;
mod last_flush;
mod last_point;
mod late_partitions;
mod lazy_logs;
mod leases;
mod metadata_damage;
mod only_replica;
mod operations;
mod producers;
mod restored_cluster;
mod returning_voter;
mod slow_election;
mod steps;
mod topics;
mod truncated_journal;
mod undelete;
mod windows;

use super::{
    client::Client,
    cluster::{Cluster, Durability, Layout, Node},
    consumer::high_watermark,
    faults::LOG_DIRECTORY,
    idle::{coordinator, fetch_offsets},
    producer::produce_request,
    voters,
    workload::TOPIC,
};
use crate::{Simulation, Violation, mutants, run_once};
use compaction::{TOPIC_RESOURCE, configure};
use klamm_protocol::{
    CreateTopicsRequest, DeleteRecordsRequest, ErrorCode, FindCoordinatorRequest, RemoveRaftVoterRequest,
    Request,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{Mutant, Offset};
use klamm_world::World;
use std::{path::Path, time::Duration};

/// Enough simulated time for a start, an election or a follower that catches up.
const SETTLE: Duration = Duration::from_secs(20);

/// Three running brokers and a host for clients.
struct Setup {
    cluster: Cluster,
    world: World,
}

impl Setup {
    async fn start(simulation: &Simulation) -> Self {
        Self::start_with_layout(
            simulation,
            Layout { brokers: 3, compacts: true, ..Layout::single(Durability::Replicated) },
        )
        .await
    }

    async fn start_with_layout(simulation: &Simulation, layout: Layout) -> Self {
        let cluster = Cluster::start(simulation, layout);
        simulation.sleep(SETTLE).await;
        Self { cluster, world: simulation.host("clients").boot() }
    }

    async fn call<R: Request>(&self, node: &Node, version: i16, request: &R) -> R::Response {
        Client::connect(&self.world, node.host.name()).await.unwrap().call(version, request).await.unwrap()
    }

    fn node(&self, id: i32) -> &Node {
        &self.cluster.nodes[id as usize - 1]
    }

    fn others(&self, node: &Node) -> Vec<&Node> {
        self.cluster.nodes.iter().filter(|other| other.id != node.id).collect()
    }

    /// Returns the active controller and the high watermark of the metadata log.
    async fn quorum(&self) -> (&Node, i64) {
        let partition =
            self.call(self.node(1), 2, &voters::question()).await.topics.remove(0).partitions.remove(0);
        (self.node(partition.leader_id), partition.high_watermark)
    }

    /// Returns the leader of the topic's partition according to `node`.
    async fn leader(&self, node: &Node) -> &Node {
        let metadata =
            Client::connect(&self.world, node.host.name()).await.unwrap().metadata().await.unwrap();
        self.node(metadata.topics[0].partitions[0].leader_id)
    }

    /// Returns the leader of the new topic's only partition.
    async fn create_topic(&self, policy: &str) -> &Node {
        let configs =
            vec![CreatableTopicConfig { name: "cleanup.policy".into(), value: Some(policy.into()) }];
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: 1,
            replication_factor: self.cluster.layout.replicas(),
            configs,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        self.call(self.node(1), 5, &request).await;
        self.world.sleep(SETTLE).await;
        self.leader(self.node(1)).await
    }

    /// All records have the same key.
    async fn produce(&self, leader: &Node, value: &str, acks: i16) {
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        batch.push(self.world.clock.now().wall, Some(b"key"), Some(value.as_bytes()), &[]);
        assert_eq!(self.send_batch(leader, batch, acks).await, ErrorCode::None);
    }

    async fn send_batch(&self, node: &Node, batch: BatchBuilder, acks: i16) -> ErrorCode {
        let response = self.call(node, 9, &produce_request(0, batch, acks)).await;
        ErrorCode::from_code(response.responses[0].partition_responses[0].error_code).unwrap()
    }
}

fn has_record(node: &Node, value: &str) -> bool {
    read_log(node).contains(value)
}

/// The segments of partition 0, as text.
fn read_log(node: &Node) -> String {
    let folder = Path::new(LOG_DIRECTORY).join(format!("{TOPIC}-0"));
    let mut segments = node.host.list_directory(&folder).unwrap();
    segments.retain(|name| name.ends_with(".log"));
    segments.sort();

    let read = |name| String::from_utf8_lossy(&node.host.read_file(&folder.join(name)).unwrap()).into_owned();
    segments.into_iter().map(read).collect()
}

fn require(condition: bool, violation: &str) -> Result<(), Violation> {
    if condition { Ok(()) } else { Err(Violation(violation.to_owned())) }
}

/// The removal of a voter writes only a control record. The controller compares applied offsets before it unfences a broker.
async fn voter_is_removed(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let (leader, _) = setup.quorum().await;
    let voter = setup.others(leader)[0];
    let request = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: voter.id,
        voter_directory_id: voter.directory().unwrap(),
    };
    assert_eq!(setup.call(leader, 0, &request).await.error_code, 0);
    let (_, committed) = setup.quorum().await;
    simulation.sleep(SETTLE).await;
    let has_applied = |node: &Node| node.broker().unwrap().metadata.image().position.end.0 >= committed;
    require(setup.cluster.nodes.iter().all(has_applied), "a broker reports an old metadata offset")
}

/// A leader dies with a record that nobody else has. The next leader writes another one at its offset, and deletes all records.
async fn diverged_offset_is_deleted(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let old = setup.create_topic("delete").await;
    setup.produce(old, "first", -1).await;
    setup.others(old).iter().for_each(|other| simulation.cut(&old.host, &other.host));
    setup.produce(old, "diverged", 1).await;
    old.host.kill();
    simulation.sleep(SETTLE).await;
    let new = setup.leader(setup.others(old)[0]).await;
    setup.produce(new, "second", -1).await;
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 2 }];
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }],
        timeout_ms: 10_000,
    };
    assert_eq!(setup.call(new, 2, &request).await.topics[0].partitions[0].low_watermark, 2);
    assert!(has_record(old, "diverged"));
    simulation.heal();
    old.host.restart();
    simulation.sleep(SETTLE).await;
    require(!has_record(old, "diverged"), "a follower keeps a record that was never committed")
}

/// A leader without followers fills segments with newer values of a key. Its cleaner runs, and later the leader truncates these values.
async fn cleaner_runs_before_a_truncation(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let old = setup.create_topic("compact").await;
    setup.produce(old, "committed", -1).await;
    setup.others(old).iter().for_each(|other| simulation.cut(&old.host, &other.host));
    for _ in 0..20 {
        setup.produce(old, &"diverged".repeat(2000), 1).await;
    }
    simulation.sleep(SETTLE).await;
    simulation.heal();
    simulation.sleep(SETTLE).await;
    let is_intact = |node| has_record(node, "committed") && !has_record(node, "diverged");
    require(setup.cluster.nodes.iter().all(is_intact), "a replica lacks the last committed value of a key")
}

/// The broker that is away may be elected (KIP-966), so no consumer may see a record that it lacks.
async fn record_arrives_below_the_minimum(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "min.insync.replicas", "3").await;
    setup.others(leader)[0].host.kill();
    simulation.sleep(SETTLE).await;
    setup.produce(leader, "uncommitted", 1).await;
    simulation.sleep(SETTLE).await;

    let mut client = Client::connect(&setup.world, leader.host.name()).await.unwrap();
    let committed = high_watermark(&mut client, (0, -1)).await.ok();
    require(committed == Some(0), "a record is committed without an eligible leader replica")
}

/// A broker stops while a stalled disk delays a flush, and loses its power afterwards.
async fn shutdown_begins_during_a_flush(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    leader.host.stall_disk(Duration::from_secs(10));
    setup.produce(leader, &"filler".repeat(40_000), 1).await; // more than klamm.unflushed.bytes
    simulation.sleep(Duration::from_millis(400)).await;
    leader.host.stall_disk(Duration::ZERO); // only the running flush stays delayed
    let last = "last".repeat(10_000);
    setup.produce(leader, &last, 1).await;
    leader.stop();
    leader.host.ended().await;
    leader.host.power_off();
    require(leader.is_clean() && has_record(leader, &last), "the shutdown has not flushed all records")
}

/// A coordinator stops, and does not learn that another broker has replaced it.
async fn coordinator_misses_its_hand_over(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    coordinator(&setup.world, &setup.cluster.names(), "a").await;
    simulation.sleep(SETTLE).await;
    let (controller, _) = setup.quorum().await;
    let find = |group: &str| FindCoordinatorRequest { key: group.into(), ..Default::default() };
    // The two groups have different coordinators.
    let group = if setup.call(controller, 3, &find("a")).await.node_id == controller.id { "b" } else { "a" };
    let old = setup.node(setup.call(controller, 3, &find(group)).await.node_id);
    let mut client = coordinator(&setup.world, &setup.cluster.names(), group).await;
    simulation.cut(&controller.host, &old.host);
    old.stop();
    while setup.call(controller, 3, &find(group)).await.node_id == old.id {
        simulation.sleep(Duration::from_millis(5)).await;
    }
    let is_answered = matches!(fetch_offsets(&mut client, group).await, Ok(ErrorCode::None));
    require(!is_answered, "a replaced coordinator returns offsets")
}

/// The script must pass with each seed, and report the seeded bug with one of them.
fn check<F>(script: fn(Simulation) -> F, mutant: Mutant)
where
    F: Future<Output = Result<(), Violation>> + Send + 'static,
{
    check_seeds(script, mutant, 0..6);
}

fn check_seeds<F>(script: fn(Simulation) -> F, mutant: Mutant, mut seeds: std::ops::Range<u64>)
where
    F: Future<Output = Result<(), Violation>> + Send + 'static,
{
    for seed in seeds.clone() {
        if let Err(violation) = run_once(seed, script, false).result {
            let mut lines = run_once(seed, script, true).lines;
            lines.retain(|line| line.contains(" log ") || line.contains(" note "));
            panic!("{}\nseed {seed}: {violation}", lines.join("\n"));
        }
    }

    let is_found =
        |seed| crate::run_mutant(seed, script, mutant).is_err_and(|violation| violation.0 != "panic");
    assert!(seeds.any(is_found), "{mutant:?} is not found");
}

#[test]
fn control_records_advance_the_applied_offset() {
    check(voter_is_removed, mutants::IgnoreControlOnlyProgress);
}

#[test]
fn a_follower_drops_records_that_its_leader_cannot_compare() {
    check(diverged_offset_is_deleted, mutants::KeepIncomparableLog);
}

#[test]
fn a_coordinator_returns_no_offsets_during_its_hand_over() {
    check(coordinator_misses_its_hand_over, mutants::ServeGroupsDuringHandOver);
}

#[test]
fn uncommitted_records_do_not_replace_committed_ones() {
    check(cleaner_runs_before_a_truncation, mutants::CompactUncommitted);
}

#[test]
fn nothing_is_committed_below_the_minimum_of_replicas() {
    check_seeds(record_arrives_below_the_minimum, mutants::AdvanceHighWatermarkBelowMinIsr, 0..2);
}

#[test]
fn a_clean_shutdown_flushes_all_records() {
    check(shutdown_begins_during_a_flush, mutants::StopDuringFlush);
}
