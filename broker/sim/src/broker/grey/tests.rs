//! Single grey failures, second faults within them, and the seeded bugs that they reveal.

use super::{GreyFault::*, *};
use crate::{
    broker::faults::{LOG_DIRECTORY, SECOND_DIRECTORY},
    mutants, run_mutant, run_once,
};
use klamm_protocol::{
    DeleteTopicsRequest, IncrementalAlterConfigsRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_types::{BrokerId, Mutant};

type Outcome = Result<(), Violation>;

const SECOND: Duration = Duration::from_secs(1);
const UNBOUNDED: Duration = Duration::MAX;

/// The script passes with a few seeds, and each seeded bug makes it fail with one.
fn check<F: Future<Output = Outcome> + Send + 'static>(script: fn(Simulation) -> F, mutants: &[Mutant]) {
    for seed in 0..2 {
        assert_eq!(run_once(seed, script, false).result, Ok(()), "seed {seed}");
    }
    for mutant in mutants {
        let found = (0..100).find_map(|seed| Some((seed, run_mutant(seed, script, *mutant).err()?)));
        let (seed, violation) = found.unwrap_or_else(|| panic!("{mutant:?} is not found"));
        println!("{mutant:?}: seed {seed}: {violation}");

        assert_ne!(violation.0, "panic");
        assert!(
            seed < 2 || run_once(seed, script, false).result.is_ok(),
            "seed {seed} fails without a seeded bug"
        );
    }
}

fn require(condition: bool, violation: &str) -> Outcome {
    if condition { Ok(()) } else { Err(Violation(violation.to_owned())) }
}

impl GreyCluster {
    /// Three brokers with two disks each. The first disk has the metadata log.
    async fn of_three(simulation: &Simulation) -> Result<Self, Violation> {
        Self::of_three_with(simulation, LONG_SESSIONS).await
    }

    async fn of_three_with(simulation: &Simulation, settings: &'static str) -> Result<Self, Violation> {
        let layout =
            Layout { brokers: 3, settings, two_directories: true, ..Layout::single(Durability::Replicated) };
        let grey = Self::start(simulation, layout).await?;
        grey.watch(SECOND * 6, UNBOUNDED).await?;
        Ok(grey)
    }

    fn node(&self, is_active_controller: bool) -> &Node {
        let is_active = |node: &Node| node.broker().unwrap().controller.leadership().active;
        self.cluster.nodes.iter().find(|node| is_active(node) == is_active_controller).unwrap()
    }

    fn isr_count(&self, node: &Node) -> usize {
        partitions(self.node(true)).iter().filter(|one| one.isr.contains(&BrokerId(node.id))).count()
    }

    fn leader_count(&self, node: &Node) -> usize {
        partitions(self.node(true)).iter().filter(|one| one.leader.0 == node.id).count()
    }

    async fn client(&self) -> Client {
        Client::connect(&self.world, self.node(true).host.name()).await.unwrap()
    }
}

async fn survive(simulation: Simulation, fault: GreyFault, acks: i16) -> Outcome {
    let grey = GreyCluster::of_three(&simulation).await?;
    grey.survive(grey.node(false), fault, acks).await
}

#[test]
fn partitions_leave_a_disk_that_hangs() {
    check(
        |simulation| survive(simulation, HangingDisk(SECOND_DIRECTORY), -1),
        &[mutants::IgnoreHangingDisk, mutants::WaitForWithdrawnFollower, mutants::WriteOnConnectionTask],
    );
}

#[test]
fn records_with_acks_1_leave_a_disk_that_hangs() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let victim = grey.node(false);

        // its followers are always a record behind
        for node in &grey.cluster.nodes {
            simulation.slow_link(&victim.host, &node.host, Duration::from_millis(150));
        }
        grey.survive(victim, HangingDisk(SECOND_DIRECTORY), 1).await
    };
    check(script, &[mutants::WithholdUnreplicated]);
}

#[test]
fn partitions_leave_a_slow_disk() {
    check(|simulation| survive(simulation, SlowDisk(SECOND_DIRECTORY), -1), &[mutants::IgnoreSlowDisk]);
}

#[test]
fn a_broker_whose_metadata_disk_hangs_is_fenced() {
    check(
        |simulation| survive(simulation, HangingDisk(LOG_DIRECTORY), 1),
        &[mutants::ServeWithHangingMetadata],
    );
}

#[test]
fn a_controller_with_a_bad_disk_is_replaced() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        for fault in [HangingDisk(LOG_DIRECTORY), SlowDisk(LOG_DIRECTORY)] {
            let controller = grey.node(true);
            grey.survive(controller, fault, 1).await?;
            require(grey.node(true).id != controller.id, "the controller has stayed")?;
        }
        Ok(())
    };
    check(script, &[]);
}

#[test]
fn a_controller_that_hangs_in_a_commit_has_its_successor_fence_it() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let mut client = grey.client().await;
        let topic = CreatableTopic {
            name: "new".into(),
            num_partitions: 1,
            replication_factor: 3,
            ..Default::default()
        };

        grey.inject(grey.node(true), HangingDisk(LOG_DIRECTORY), SECOND * 12);
        client.send(5, &CreateTopicsRequest { topics: vec![topic], ..Default::default() }).await.unwrap();
        grey.watch(SECOND * 10, SECOND * 8).await
    };
    check(script, &[mutants::AskOnlyKnownControllerToFence]);
}

#[test]
fn a_broker_that_is_no_voter_outlasts_a_silent_controller() {
    let script = |simulation: Simulation| async move {
        let layout =
            Layout { brokers: 4, settings: SHORT_SESSIONS, ..Layout::single(Durability::Replicated) };
        let grey = GreyCluster::start(&simulation, layout).await?;
        grey.watch(SECOND * 6, UNBOUNDED).await?;

        let observer = &grey.cluster.nodes[3];
        let led = || partitions(observer).iter().map(|one| one.leader.0 == observer.id).collect::<Vec<_>>();
        let before = led();

        grey.node(true).host.pause();
        grey.watch(SECOND * 6, UNBOUNDED).await?;
        require(before.iter().zip(led()).all(|(before, now)| now || !before), "a healthy broker was fenced")
    };
    check(script, &[mutants::FenceSearchingObservers]);
}

#[test]
fn an_unreachable_leader_resigns() {
    check(|simulation| survive(simulation, Unreachable, -1), &[mutants::LeadWhileUnreachable]);
    check(|simulation| survive(simulation, CutFromBrokers, -1), &[]);
}

#[test]
fn a_link_that_fails_in_one_direction_stops_no_partition() {
    check(|simulation| survive(simulation, OneWay, -1), &[]);
}

/// The controller's connection to a voter waits for the end of the first fault, and looks like a slow network.
#[test]
fn an_outage_does_not_delay_the_next_demotion() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three_with(&simulation, SHORT_SESSIONS).await?;
        let controller = grey.node(true);

        grey.survive(controller, OneWay, -1).await?;
        grey.survive(controller, CutFromBrokers, -1).await
    };
    check(script, &[mutants::WaitLongerAfterStall]);
}

#[test]
fn a_leader_stays_if_only_it_has_an_acknowledged_record() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let victim = grey.node(false);
        grey.writers.set_acks(1);
        grey.watch(SECOND, UNBOUNDED).await?;

        grey.inject(victim, Unreachable, Duration::ZERO);
        grey.watch(SECOND * 10, SECOND * 5).await?;
        require(victim.broker().unwrap().demotion_report().unreplicated_partitions == 2, "nobody is told")?;

        simulation.heal();
        grey.wait_until_whole(SECOND * 5).await
    };
    check(script, &[mutants::DemoteWithAcknowledgedRecords]);
}

/// As after the expiry of the certificates of all inter-broker listeners.
#[test]
fn leaders_do_not_elect_each_other_in_turn_if_nobody_can_connect() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        for node in &grey.cluster.nodes {
            grey.inject(node, Unreachable, Duration::ZERO);
        }
        grey.watch(SECOND * 25, UNBOUNDED).await?;

        let is_calm = |one: &Arc<Partition>| one.leader_epoch.0 <= 1 && one.isr.len() >= 2;
        require(partitions(grey.node(true)).iter().all(is_calm), "a partition has lost two replicas")?;

        simulation.heal();
        grey.wait_until_whole(UNBOUNDED).await
    };
    check(script, &[]);
}

#[test]
fn nobody_is_demoted_if_all_disks_are_bad() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let before = partitions(grey.node(true));

        for fault in [HangingDisk(SECOND_DIRECTORY), SlowDisk(SECOND_DIRECTORY)] {
            grey.cluster.nodes.iter().for_each(|node| grey.inject(node, fault, SECOND * 10));
            grey.watch(SECOND * 20, UNBOUNDED).await?;
        }
        require(partitions(grey.node(true)) == before, "a partition has changed")
    };
    check(script, &[mutants::DemoteWithoutComparison]);
}

#[test]
fn one_setting_turns_demotion_off() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let name = "klamm.leader.demotion.enable".into();
        let configs = vec![AlterableConfig { name, config_operation: 0, value: Some("false".into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        assert_eq!(grey.client().await.call(1, &request).await.unwrap().responses[0].error_code, 0);

        let victim = grey.node(false);
        grey.inject(victim, HangingDisk(SECOND_DIRECTORY), SECOND * 20);
        grey.inject(victim, Unreachable, Duration::ZERO);
        grey.watch(SECOND * 15, UNBOUNDED).await?;
        require(grey.isr_count(victim) == 6, "the broker is demoted")
    };
    check(script, &[]);
}

#[test]
fn the_other_disk_keeps_its_replicas_and_a_relapse_takes_longer() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let victim = grey.node(false);
        let is_demoted = || !victim.broker().unwrap().demotion_report().disks.is_empty();

        for probation in [10, 20] {
            grey.inject(victim, HangingDisk(SECOND_DIRECTORY), SECOND * 6);
            grey.watch(SECOND * 6 - POLL * 2, SECOND * 8).await?;
            require(grey.isr_count(victim) == 3, "not exactly the replicas of one disk are out of sync")?;

            grey.watch(SECOND * (probation - 2), SECOND * 8).await?;
            require(grey.isr_count(victim) == 6, "replicas that keep up are not in sync")?;
            require(is_demoted(), "the probation has ended early")?;

            grey.watch(SECOND * 6, SECOND * 8).await?;
            require(!is_demoted(), "the disk has not returned")?;
        }
        Ok(())
    };
    check(script, &[mutants::StayOutOnProbation]);
}

#[test]
fn leaderships_return_only_after_the_probation() {
    let script = |simulation: Simulation| async move {
        let settings = "broker.session.timeout.ms=9000\nleader.imbalance.check.interval.seconds=1\n";
        let grey = GreyCluster::of_three_with(&simulation, settings).await?;
        let victim = grey.node(false);

        for fault in [Unreachable, HangingDisk(LOG_DIRECTORY)] {
            grey.inject(victim, fault, SECOND * 8);
            grey.watch(SECOND * 8, UNBOUNDED).await?;
            simulation.heal();

            grey.watch(SECOND * 7, UNBOUNDED).await?;
            require(grey.isr_count(victim) == 6, "replicas that keep up are not in sync")?;
            require(grey.leader_count(victim) == 0, "a broker on probation is preferred")?;

            grey.watch(SECOND * 15, SECOND * 8).await?;
            require(grey.leader_count(victim) == 2, "the leaderships have not returned")?;
        }
        Ok(())
    };
    check(script, &[mutants::LeadOnProbation]);
}

#[test]
fn a_link_between_two_brokers_is_found_within_their_sessions() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let after_controller = &grey.cluster.nodes[grey.node(true).id as usize % 3];

        grey.inject(after_controller, OneWay, Duration::ZERO);
        grey.watch(SECOND * 10, SECOND * 8).await
    };
    check(script, &[]);
}

#[test]
fn nobody_is_demoted_for_pauses_or_slow_links() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let nodes = &grey.cluster.nodes;
        let before = partitions(&nodes[0]);

        // A probe takes 200 ms, so many pauses fall into one.
        nodes[0].host.slow_disk(POLL * 2);
        nodes[1].host.slow_links(POLL);

        for (count, seconds) in [(1, 2), (1, 6), (2, 2), (2, 6), (3, 2), (3, 6)] {
            nodes[..count].iter().for_each(|node| node.host.pause());
            simulation.sleep(SECOND * seconds).await;
            nodes[..count].iter().for_each(|node| node.host.resume());

            for _ in 0..80 {
                let is_healthy = |node: &Node| node.broker().unwrap().demotion_report() == Default::default();
                require(nodes.iter().all(is_healthy), "a disk or a link is blamed")?;
                grey.watch(POLL, UNBOUNDED).await?;
            }
        }
        require(partitions(&nodes[0]) == before, "a partition has changed")
    };
    check(script, &[mutants::BlameLinkForPause, mutants::BlameDiskForPause]);
}

#[test]
fn a_demoted_replica_returns_when_min_insync_replicas_needs_it() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let controller = grey.node(true);
        let victim = grey.node(false);
        let third =
            grey.cluster.nodes.iter().find(|node| ![controller.id, victim.id].contains(&node.id)).unwrap();

        grey.inject(victim, SlowDisk(SECOND_DIRECTORY), SECOND * 60);
        grey.watch(SECOND * 15, UNBOUNDED).await?;
        require(grey.isr_count(victim) == 3, "the disk is not demoted")?;

        third.host.kill();
        grey.watch(SECOND * 15, UNBOUNDED).await?;
        require(partitions(controller).iter().all(|one| one.isr.len() == 2), "acks=all is refused")
    };
    check(script, &[mutants::StayOutWhenNeeded]);
}

/// The stalled threads delete the old logs only after the others could have created the new ones.
#[test]
fn a_topic_is_created_again_while_a_disk_hangs() {
    let script = |simulation: Simulation| async move {
        let grey = GreyCluster::of_three(&simulation).await?;
        let victim = grey.node(false);
        grey.create_topic("again", 8).await;
        grey.watch(SECOND * 2, UNBOUNDED).await?;

        grey.inject(victim, HangingDisk(SECOND_DIRECTORY), SECOND * 15);
        grey.watch(SECOND * 6, SECOND * 8).await?;
        let request =
            DeleteTopicsRequest { topic_names: vec!["again".into()], timeout_ms: 5000, ..Default::default() };
        assert_eq!(grey.client().await.call(4, &request).await.unwrap().responses[0].error_code, 0);
        grey.create_topic("again", 8).await;
        grey.wait_until_whole(SECOND * 8).await?;

        let list = |path: &&str| victim.host.list_directory(Path::new(path)).unwrap();
        let mut names: Vec<_> = grey.cluster.layout.directories().iter().flat_map(list).collect();
        names.retain(|name| name.starts_with("again"));
        names.sort();
        require(names.iter().cloned().eq((0..8).map(|index| format!("again-{index}"))), &format!("{names:?}"))
    };
    check(script, &[]);
}
