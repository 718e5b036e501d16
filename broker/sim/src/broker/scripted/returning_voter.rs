//! Voters that return with an empty disk, and nodes that join the quorum by themselves.

use super::{
    Durability, Layout, Node, SETTLE, Setup, TOPIC, check, check_seeds, has_record, require, voters,
};
use crate::{
    Simulation, Violation,
    invariants::{Invariants, Promise},
    mutants, run_once,
};
use std::time::Duration;

/// Longer than a change of the voters waits for one that has stopped.
const GONE: Duration = Duration::from_secs(150);

async fn start(simulation: &Simulation, brokers: i32, settings: &'static str) -> (Setup, Invariants) {
    let invariants = Invariants::listen(simulation, Promise::Metadata);
    let layout = Layout { brokers, settings, ..Layout::single(Durability::Replicated) };

    (Setup::start_with_layout(simulation, layout).await, invariants)
}

fn replace_disk(node: &Node) {
    node.host.kill();
    node.lose_volume();
}

/// As a container does with an empty volume.
fn format_as_at_first(node: &Node) {
    node.host.kill();
    node.host.replace_disk();
}

fn count_voters(node: &Node) -> usize {
    node.broker().unwrap().controller.quorum().voters().len()
}

fn has_active_controller(setup: &Setup) -> bool {
    let running = setup.cluster.nodes.iter().filter(|node| node.host.is_running());

    running.filter_map(Node::broker).any(|broker| broker.controller.leadership().active)
}

/// All voters have their votes, and no committed metadata is lost.
async fn require_recovery(setup: &Setup, invariants: &Invariants) -> Result<(), Violation> {
    setup.world.sleep(SETTLE).await;
    invariants.result()?;
    require(voters::are_complete(&setup.world, &setup.cluster).await, "a node has no vote")?;

    let has_topic =
        |node: &Node| node.broker().is_some_and(|one| one.metadata.image().topic(TOPIC).is_some());
    require(setup.cluster.nodes.iter().all(has_topic), "a committed topic is lost")
}

/// The second disk fails when the node is no voter at all, and the active controller crashes at the same moment.
async fn disk_is_lost_twice(simulation: Simulation) -> Result<(), Violation> {
    let (setup, invariants) = start(&simulation, 3, "").await;
    setup.create_topic("delete").await;
    let (leader, _) = setup.quorum().await;
    let victim = setup.others(leader)[0];

    replace_disk(victim);
    victim.host.restart();
    let deadline = simulation.elapsed() + SETTLE;
    while count_voters(leader) == 3 {
        require(simulation.elapsed() < deadline, "the lost disk keeps its vote")?;
        simulation.sleep(Duration::from_micros(500)).await;
    }

    replace_disk(victim);

    // The seed decides whether the removal is committed by then.
    let delay = Duration::from_micros(simulation.random().by_magnitude(100..200_000));
    simulation.sleep(delay).await;
    leader.host.power_off();
    leader.host.restart();
    simulation.sleep(SETTLE).await;

    victim.host.restart();
    require_recovery(&setup, &invariants).await
}

/// Two voters commit a topic. One of them loses its disk, and the other crashes. The third voter and the empty node
/// must not form a quorum, because neither has the topic.
async fn last_copy_is_away(simulation: Simulation, replace_disk: fn(&Node)) -> Result<(), Violation> {
    let (setup, invariants) = start(&simulation, 3, "").await;
    let (leader, victim, behind) = (setup.node(1), setup.node(2), setup.node(3));
    behind.host.kill();
    simulation.sleep(SETTLE).await;
    setup.create_topic("delete").await;

    replace_disk(victim);
    leader.host.kill();
    victim.host.restart();
    behind.host.restart();
    simulation.sleep(SETTLE).await;

    leader.host.restart();
    require_recovery(&setup, &invariants).await
}

/// Two of three disks are lost. The empty nodes get no vote, neither from the survivor nor from each other.
async fn majority_returns_empty(simulation: Simulation) -> Result<(), Violation> {
    let (setup, invariants) = start(&simulation, 3, "controller.quorum.auto.join.enable=true\n").await;
    let (survivor, _) = setup.quorum().await;

    setup.others(survivor).into_iter().for_each(replace_disk);
    setup.others(survivor).into_iter().for_each(|node| node.host.restart());
    simulation.sleep(SETTLE).await;

    require(count_voters(survivor) == 3 && !has_active_controller(&setup), "a minority has formed a quorum")?;
    invariants.result()
}

/// Two of three disks are lost, and formatted as at first. The survivor is the only one that can be elected, also if it
/// returns last.
async fn majority_is_formatted_again(simulation: Simulation, is_late: bool) -> Result<(), Violation> {
    let setup = Setup::start_with_layout(
        &simulation,
        Layout { brokers: 3, ..Layout::single(Durability::Replicated) },
    )
    .await;
    setup.create_topic("delete").await;
    simulation.sleep(SETTLE).await;
    let (leader, _) = setup.quorum().await;
    let survivor = setup.others(leader)[0];
    let lost = setup.others(survivor);

    lost.iter().for_each(|node| format_as_at_first(node));
    if is_late {
        survivor.host.kill();
    }
    simulation.sleep(SETTLE).await;
    lost.iter().for_each(|node| node.host.restart());
    simulation.sleep(SETTLE).await;

    if is_late {
        require(!has_active_controller(&setup), "the empty nodes have formed a second quorum")?;
        survivor.host.restart();
        simulation.sleep(SETTLE).await;
    }

    let has_topic =
        |node: &Node| node.broker().is_some_and(|one| one.metadata.image().topic(TOPIC).is_some());
    require(setup.cluster.nodes.iter().all(has_topic), "the empty nodes have outvoted the survivor")
}

/// All nodes crash, and one returns with a new disk and its first directory id. It may be the last to leave the ISR.
async fn last_replica_is_formatted_again(simulation: Simulation) -> Result<(), Violation> {
    let invariants = Invariants::listen(&simulation, Promise::Everything);
    let layout = Layout { brokers: 3, ..Layout::single(Durability::Replicated) };
    let setup = Setup::start_with_layout(&simulation, layout).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "<committed>", -1).await;
    let victim = setup.node(simulation.random().within(1..4) as i32);
    simulation.sleep(SETTLE).await;

    format_as_at_first(victim);
    setup.others(victim).iter().for_each(|node| node.host.kill());
    setup.cluster.nodes.iter().for_each(|node| node.host.restart());
    simulation.sleep(SETTLE).await;

    let image = victim.broker().unwrap().metadata.image();
    let leads = image.topic(TOPIC).unwrap().indexed().any(|(_, one)| one.leader.0 == victim.id);
    require(!leads || has_record(victim, "<committed>"), "the empty replica leads")?;
    invariants.result()
}

/// Of five voters, one is down for good while another returns empty.
async fn disk_is_lost_beside_a_dead_voter(simulation: Simulation) -> Result<(), Violation> {
    let (setup, invariants) = start(&simulation, 5, "").await;
    setup.create_topic("delete").await;
    let (leader, _) = setup.quorum().await;
    let (dead, victim) = (setup.others(leader)[0], setup.others(leader)[1]);
    let has_vote = || {
        let quorum = leader.broker().unwrap().controller.quorum();
        quorum.voters().iter().any(|voter| Some(voter.key.directory.0) == victim.directory())
    };

    dead.host.kill();
    replace_disk(victim);
    victim.host.restart();
    simulation.sleep(SETTLE).await;
    require(!has_vote(), "the voters change while one of them may be restarting")?;
    simulation.sleep(GONE).await;
    require(has_vote(), "a voter that is gone holds up the others")?;

    dead.host.restart();
    require_recovery(&setup, &invariants).await
}

/// The fourth node is no voter at the start, and the third loses its disk.
async fn nodes_ask_for_votes(
    simulation: Simulation,
    settings: &'static str,
    (joins, returns): (bool, bool),
) -> Result<(), Violation> {
    let (setup, invariants) = start(&simulation, 4, settings).await;
    let victim = setup.node(3);
    replace_disk(victim);
    victim.host.restart();
    simulation.sleep(SETTLE).await;

    let quorum = setup.node(1).broker().unwrap().controller.quorum();
    let has_vote =
        |node: &Node| quorum.voters().iter().any(|one| Some(one.key.directory.0) == node.directory());
    require((has_vote(setup.node(4)), has_vote(victim)) == (joins, returns), "the wrong nodes vote")?;
    invariants.result()
}

fn check_passes<F>(script: fn(Simulation) -> F, seeds: u64)
where
    F: Future<Output = Result<(), Violation>> + Send + 'static,
{
    for seed in 0..seeds {
        assert_eq!(run_once(seed, script, false).result, Ok(()), "seed {seed}");
    }
}

#[test]
fn a_vote_outlasts_a_second_disk_and_an_election() {
    check(disk_is_lost_twice, mutants::ForgetReservedVote);
}

#[test]
fn an_empty_node_elects_nobody() {
    check(|simulation| last_copy_is_away(simulation, replace_disk), mutants::VoteForFormerDisk);
}

#[test]
fn an_empty_node_with_its_first_directory_id_elects_nobody() {
    check(|simulation| last_copy_is_away(simulation, format_as_at_first), mutants::VoteWithEmptyLog);
}

#[test]
fn an_empty_replica_with_its_first_directory_id_does_not_lead() {
    check_seeds(last_replica_is_formatted_again, mutants::ElectEmptyReplica, 0..12);
}

#[test]
fn empty_initial_voters_elect_the_survivor() {
    check_passes(|simulation| majority_is_formatted_again(simulation, false), 6);
    check_passes(|simulation| majority_is_formatted_again(simulation, true), 3);
}

#[test]
fn empty_nodes_form_no_second_quorum() {
    check_passes(majority_returns_empty, 3);
}

#[test]
fn a_returning_voter_waits_for_a_restart_but_not_for_ever() {
    check_passes(disk_is_lost_beside_a_dead_voter, 2);
}

#[test]
fn auto_join_adds_a_voter_and_false_keeps_kafkas_behaviour() {
    const ON: &str = "controller.quorum.auto.join.enable=true\n";
    const OFF: &str = "controller.quorum.auto.join.enable=false\n";

    check_passes(|simulation| nodes_ask_for_votes(simulation, "", (false, true)), 2);
    check_passes(|simulation| nodes_ask_for_votes(simulation, ON, (true, true)), 2);
    check_passes(|simulation| nodes_ask_for_votes(simulation, OFF, (false, false)), 2);
}
