//! A second fault between two steps in which a broker loses or regains its partitions
//! (docs/internals/large-brokers.md).

use super::{Cluster, Durability, Layout, Node, SETTLE, Setup, check, require};
use crate::{Simulation, Violation, mutants, run_once};
use klamm_metadata::Partition;
use klamm_protocol::{CreateTopicsRequest, create_topics_request::CreatableTopic};
use klamm_types::BrokerId;
use std::time::Duration;

const PARTITIONS: usize = 9;
const SOLE_REPLICAS: usize = 20;
/// With a heartbeat each 30 ms, a shutdown takes longer than the limit for one step.
const MANY_PARTITIONS: usize = 300;

/// Three brokers whose steps have one partition. The first topic has one replica, and the second three.
async fn start(simulation: &Simulation, partitions: usize) -> Setup {
    let layout = Layout { brokers: 3, step_partitions: 1, ..Layout::single(Durability::Replicated) };
    let cluster = Cluster::start(simulation, layout);
    simulation.sleep(SETTLE).await;
    let setup = Setup { cluster, world: simulation.host("clients").boot() };

    let topics = [("alone", 1), ("replicated", 3)].map(|(name, replication_factor)| CreatableTopic {
        name: name.into(),
        num_partitions: partitions as i32,
        replication_factor,
        ..Default::default()
    });
    let request = CreateTopicsRequest { topics: topics.into(), timeout_ms: 10_000, validate_only: false };
    setup.call(setup.node(1), 5, &request).await;

    simulation.sleep(SETTLE).await;
    setup
}

/// The number of partitions in whose ISR `victim` is, and of those without a leader, according to `witness`.
fn count(witness: &Node, victim: &Node) -> (usize, usize) {
    let image = witness.broker().expect("it runs").metadata.image();
    let partitions = || image.topics().flat_map(|topic| &topic.partitions);

    let in_sync = partitions().filter(|one| one.isr.contains(&BrokerId(victim.id)));
    (in_sync.count(), partitions().filter(|one| !one.has_leader()).count())
}

/// Returns after some steps, and before the last one.
async fn until_steps_are_taken(simulation: &Simulation, witness: &Node, victim: &Node) {
    let (all, _) = count(witness, victim);
    while count(witness, victim).0 + PARTITIONS / 2 > all {
        simulation.sleep(Duration::from_micros(100)).await;
    }

    assert!(count(witness, victim).0 > PARTITIONS / 3, "the broker has lost all partitions at once");
}

/// A broker freezes. The active controller dies while it takes the partitions away, and the broker goes on.
async fn controller_dies_during_a_fence(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, PARTITIONS).await;
    let (controller, _) = setup.quorum().await;
    let [victim, witness] = setup.others(controller)[..] else { unreachable!("there are three nodes") };
    let (all, _) = count(witness, victim);

    victim.host.pause();
    until_steps_are_taken(&simulation, controller, victim).await;
    require(count(controller, victim).1 == 0, "a partition has lost its leader before the fence")?;
    controller.host.kill();
    victim.host.resume();
    simulation.sleep(SETTLE).await;

    controller.host.restart();
    simulation.sleep(SETTLE).await;
    require(count(witness, victim) == (all, 0), "a running broker has not got its partitions back")
}

/// The active controller restarts while a broker stops, or that broker dies.
async fn shutdown_is_interrupted(simulation: Simulation, by_its_death: bool) -> Result<(), Violation> {
    let setup = start(&simulation, PARTITIONS).await;
    let (controller, _) = setup.quorum().await;
    let [victim, witness] = setup.others(controller)[..] else { unreachable!("there are three nodes") };

    victim.stop();
    until_steps_are_taken(&simulation, controller, victim).await;
    if by_its_death {
        victim.host.kill();
    } else {
        controller.host.kill();
        controller.host.restart();
    }

    simulation.sleep(SETTLE).await;
    require(count(witness, victim) == (0, PARTITIONS / 3), "a broker that has ended keeps partitions")
}

/// A broker freezes, and goes on between two steps.
async fn broker_returns_during_its_fence(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 100).await;
    let (controller, _) = setup.quorum().await;
    let victim = setup.others(controller)[0];
    let is_fenced =
        || !controller.broker().unwrap().metadata.image().broker(BrokerId(victim.id)).unwrap().is_active();

    victim.host.pause();
    until_steps_are_taken(&simulation, controller, victim).await;
    victim.host.resume();

    let mut left_before_fence = 0;
    while !is_fenced() {
        left_before_fence = count(controller, victim).0;
        simulation.sleep(Duration::from_micros(100)).await;
    }
    require(left_before_fence > 80, "the steps have gone on although the broker is back")
}

async fn shutdown_has_many_steps(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, MANY_PARTITIONS).await;
    let (controller, _) = setup.quorum().await;
    let victim = setup.others(controller)[0];

    let began = simulation.elapsed();
    victim.stop();
    while count(controller, victim).0 > 0 && victim.host.is_running() {
        simulation.sleep(Duration::from_millis(10)).await;
    }

    assert!(simulation.elapsed() - began > Duration::from_secs(10), "the steps are too few for this test");
    require(count(controller, victim).0 == 0, "the broker has ended although its hand-over went on")
}

/// The number of partitions with their only replica on `victim` that are `chosen`, according to `witness`.
fn count_sole(witness: &Node, victim: &Node, chosen: fn(&Partition) -> bool) -> usize {
    let image = witness.broker().expect("it runs").metadata.image();
    let partitions = image.topic("alone").expect("it was created").partitions.iter();

    partitions.filter(|one| one.replicas == [BrokerId(victim.id)] && chosen(one)).count()
}

/// Kills the active controller when its steps have `reached` some of the sole replicas of `victim`, but not most.
async fn kill_between_steps(
    simulation: &Simulation,
    controller: &Node,
    victim: &Node,
    reached: fn(&Partition) -> bool,
) -> Result<(), Violation> {
    let deadline = simulation.elapsed() + SETTLE;
    while count_sole(controller, victim, reached) < 2 {
        require(simulation.elapsed() < deadline, "the steps do not begin")?;
        simulation.sleep(Duration::from_micros(100)).await;
    }

    require(count_sole(controller, victim, reached) < SOLE_REPLICAS / 2, "the decision has no steps")?;
    controller.host.kill();
    Ok(())
}

async fn controller_dies_after_a_fence(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3 * SOLE_REPLICAS).await;
    let (controller, _) = setup.quorum().await;
    let [victim, witness] = setup.others(controller)[..] else { unreachable!("there are three nodes") };

    victim.host.kill();
    kill_between_steps(&simulation, controller, victim, |one| !one.has_leader()).await?;
    controller.host.restart();

    simulation.sleep(SETTLE).await;
    require(count(witness, victim) == (0, SOLE_REPLICAS), "a fenced broker keeps partitions")
}

/// A killed broker starts again. Its registration takes its replicas out of the ELR, and then they are elected.
async fn controller_dies_during_a_return(
    simulation: Simulation,
    reached: fn(&Partition) -> bool,
) -> Result<(), Violation> {
    let setup = start(&simulation, 3 * SOLE_REPLICAS).await;
    let (controller, _) = setup.quorum().await;
    let [victim, witness] = setup.others(controller)[..] else { unreachable!("there are three nodes") };

    victim.host.kill();
    simulation.sleep(SETTLE).await;
    victim.host.restart();
    kill_between_steps(&simulation, controller, victim, reached).await?;

    simulation.sleep(SETTLE).await;
    let led = count_sole(witness, victim, Partition::has_leader);
    require(led == SOLE_REPLICAS, "a partition of a running broker has no leader")
}

#[test]
fn another_controller_completes_a_fence() {
    for seed in 0..3 {
        assert_eq!(run_once(seed, controller_dies_after_a_fence, false).result, Ok(()), "seed {seed}");
    }
}

#[test]
fn another_controller_completes_a_registration() {
    for seed in 0..3 {
        let report = run_once(
            seed,
            |simulation| controller_dies_during_a_return(simulation, |one| one.elr.is_empty()),
            false,
        );
        assert_eq!(report.result, Ok(()), "seed {seed}");
    }
}

#[test]
fn another_controller_completes_the_elections_of_a_returned_broker() {
    check(
        |simulation| controller_dies_during_a_return(simulation, Partition::has_leader),
        mutants::AbandonInheritedSteps,
    );
}

#[test]
fn a_broker_that_is_back_loses_the_rest_at_once() {
    assert_eq!(run_once(0, broker_returns_during_its_fence, false).result, Ok(()));
}

#[test]
fn a_shutdown_lasts_as_long_as_its_steps_go_on() {
    assert_eq!(run_once(0, shutdown_has_many_steps, false).result, Ok(()));
}

#[test]
fn another_controller_finds_ordinary_metadata_between_the_steps_of_a_fence() {
    check(controller_dies_during_a_fence, mutants::LeaveLeaderlessBeforeFence);
}

#[test]
fn an_interrupted_shutdown_is_completed() {
    for seed in 0..3 {
        let by_its_death = run_once(seed, |simulation| shutdown_is_interrupted(simulation, true), false);
        let by_an_election = run_once(seed, |simulation| shutdown_is_interrupted(simulation, false), false);
        assert_eq!((by_its_death.result, by_an_election.result), (Ok(()), Ok(())), "seed {seed}");
    }
}
