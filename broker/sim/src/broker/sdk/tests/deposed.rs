//! Clients at a leader or a coordinator that has a successor, and still answers.

use super::*;
use crate::mutants;
use crate::run_mutant;
use klamm_protocol::{
    ErrorCode, IncrementalAlterConfigsRequest, MetadataRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_sdk::Position;
use klamm_world::Mutant;

impl Stage {
    /// Cuts a broker off from the others, and waits until they have taken over. Clients still reach it.
    async fn cut_off(&self, index: usize) {
        self.cut_links(index);
        self.simulation.sleep(3 * SECOND).await;
    }

    /// A broker that is cut off is then only detached, like one that still hears a neighbour.
    async fn disable_isolation(&self) {
        let name = "klamm.leader.demotion.enable".into();
        let configs = vec![AlterableConfig { name, config_operation: 0, value: Some("false".into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };

        assert_eq!(self.connect(0).ask(&request).await.unwrap().responses[0].error_code, 0);
        self.simulation.sleep(SECOND).await;
    }

    fn cut_links(&self, index: usize) {
        for other in [(index + 1) % 3, (index + 2) % 3] {
            self.simulation.cut(self.host(index), self.host(other));
            self.simulation.cut(self.host(other), self.host(index));
        }
    }

    /// Cuts the leader off, and gives its successor a second record. Only the old leader is near the clients.
    async fn cut_off_near_leader(&self, round_trip: Duration) -> Result<usize, Violation> {
        let near = self.leader().await;
        self.cut_off(near).await;
        produce(&self.connect((near + 1) % 3)).await.map_err(fatal)?;

        for step in [1, 2] {
            self.simulation.slow_link(&self.clients, self.host((near + step) % 3), round_trip);
        }

        Ok(near)
    }
}

fn check_with_mutant<F>(scenario: fn(Simulation) -> F, mutant: Mutant, violation: &str)
where
    F: Future<Output = Result<(), Violation>> + Send + 'static,
{
    check(scenario);
    assert_eq!(run_mutant(0, scenario, mutant), Err(Violation(violation.to_owned())));
}

async fn read_through_a_deposed_leader(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let deposed = stage.leader().await;
    stage.cut_off(deposed).await;
    let current = stage.connect((deposed + 1) % 3);
    for _ in 1..4 {
        produce(&current).await.map_err(fatal)?;
    }

    // For a while the reader reaches no other broker either.
    let others = [1, 2].map(|step| stage.host((deposed + step) % 3).clone());
    for other in &others {
        simulation.cut(&stage.clients, other);
    }

    let healer = stage.clone();
    simulation.spawn("heal", async move {
        healer.simulation.sleep(5 * SECOND).await;
        for other in &others {
            healer.simulation.heal_link(&healer.clients, other);
        }
    });

    let fetched = read(&stage.connect(deposed), Offset(3)).await.map_err(fatal)?;
    if let Some(lost) = fetched.lost {
        return Err(Violation(format!("the reader goes back from {} to {}", lost.start, lost.end)));
    }
    assert_eq!(fetched.next, Offset(4));

    // An offset after the real end still moves.
    assert_eq!(read(&current, Offset(9)).await.map_err(fatal)?.next, Offset(4));
    Ok(())
}

#[test]
fn the_reader_does_not_go_back_to_the_end_of_a_deposed_leader() {
    let violation = "the reader goes back from 3 to 1";
    check_with_mutant(read_through_a_deposed_leader, mutants::RewindToDeposedLeader, violation);
}

/// Returns a reader that has the first record, and waits for the second.
async fn waiting_reader(cluster: &klamm_sdk::Cluster) -> Reader {
    let mut reader = Reader::new(cluster, ReaderSettings::default());
    reader.assign(FIRST, Offset(0), Some(Offset(2)));
    assert_eq!(reader.next().await.unwrap().unwrap().next, Offset(1));

    reader
}

async fn finish(simulation: &Simulation, mut reader: Reader, limit: Duration) -> Result<(), Violation> {
    let deadline = simulation.elapsed() + limit;
    while !reader.is_finished() {
        if simulation.elapsed() > deadline {
            return Err(Violation("the reader stands still".to_owned()));
        }
        reader.next().await.map_err(fatal)?;
    }

    Ok(())
}

/// A leader with a full disk hands over. It stays a follower that answers fetches, but copies no more records.
async fn read_from_a_leader_that_hands_over(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let first = stage.leader().await;
    let reader = waiting_reader(&stage.connect(0)).await;

    let excess = stage.host(first).disk_room() - (20 << 20);
    stage.host(first).disk_faults(|faults| faults.capacity -= excess);
    simulation.sleep(2 * SECOND).await;
    produce(&stage.connect(0)).await.unwrap();
    assert_ne!(stage.leader().await, first);

    finish(&simulation, reader, 2 * SECOND).await
}

#[test]
fn the_reader_leaves_a_leader_that_has_become_a_follower() {
    check_with_mutant(
        read_from_a_leader_that_hands_over,
        mutants::FetchWithoutEpoch,
        "the reader stands still",
    );
}

/// One reader looks its leaders up at the broker that is cut off, and one at another.
async fn read_from_a_leader_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let first = stage.leader().await;
    let other = (first + 1) % 3;
    let readers = [waiting_reader(&stage.connect(first)).await, waiting_reader(&stage.connect(other)).await];

    stage.cut_off(first).await;
    produce(&stage.connect(other)).await.map_err(fatal)?;

    for reader in readers {
        finish(&simulation, reader, 7 * SECOND).await?;
    }
    Ok(())
}

#[test]
fn the_reader_leaves_a_leader_that_is_cut_off() {
    check_with_mutant(
        read_from_a_leader_that_is_cut_off,
        mutants::KeepUnwarnedClients,
        "the reader stands still",
    );
}

async fn produce_through_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let first = stage.leader().await;
    let cluster = stage.connect(first);
    produce(&cluster).await.map_err(fatal)?;

    stage.cut_off(first).await;

    // The old leader must not hold a batch.
    for cluster in [cluster, stage.connect(first)] {
        let began = simulation.elapsed();
        if produce(&cluster).await.is_err() || simulation.elapsed() - began >= SECOND {
            return Err(Violation("the producer fails".to_owned()));
        }
    }
    Ok(())
}

#[test]
fn the_producer_leaves_a_broker_that_is_cut_off() {
    check_with_mutant(
        produce_through_a_broker_that_is_cut_off,
        mutants::ServeWithoutMetadata,
        "the producer fails",
    );
}

/// Returns a connection that has looked the group up at its coordinator, and the index of that broker.
async fn connect_to_coordinator(stage: &Stage) -> (klamm_sdk::Cluster, usize) {
    let index = stage.connect(0).coordinator(&GROUP).await.unwrap().0 as usize - 1;
    let cluster = stage.connect(index);
    cluster.coordinator(&GROUP).await.unwrap();

    (cluster, index)
}

async fn beat_through_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let (cluster, coordinator) = connect_to_coordinator(&stage).await;
    let mut member = GroupMember::new(&cluster, GROUP, vec![TOPIC]).with_timeouts(TIMEOUT, TIMEOUT);
    member.join().await.map_err(fatal)?;

    stage.cut_off(coordinator).await;
    for _ in 0..2 * TIMEOUT.as_secs() {
        if member.heartbeat().await.is_err() {
            member.find_coordinator().await.map_err(fatal)?;
        }
        simulation.sleep(SECOND).await;
    }

    // The old coordinator accepts each heartbeat, so only the new one can tell.
    let group = stage.connect((coordinator + 1) % 3).describe_group(&GROUP).await.map_err(fatal)?;
    if group.state != "Stable" {
        return Err(Violation("the member loses its session".to_owned()));
    }
    Ok(())
}

#[test]
fn a_member_leaves_a_coordinator_that_is_cut_off() {
    let violation = "the member loses its session";
    check_with_mutant(beat_through_a_broker_that_is_cut_off, mutants::ServeWithoutMetadata, violation);
}

async fn ask_through_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let (cluster, coordinator) = connect_to_coordinator(&stage).await;

    stage.cut_off(coordinator).await;
    let began = simulation.elapsed();
    let offsets =
        cluster.committed_offsets(&GROUP).await.ok().filter(|_| simulation.elapsed() - began < 2 * SECOND);
    let offsets = offsets.ok_or_else(|| Violation("the command waits".to_owned()))?;

    assert_eq!(offsets, [(FIRST, Offset(0))].into());
    Ok(())
}

#[test]
fn a_command_leaves_a_broker_that_is_cut_off() {
    check_with_mutant(ask_through_a_broker_that_is_cut_off, mutants::KeepSuspectedEntry, "the command waits");
}

/// The clients know the old leader, and are idle during the cut.
async fn ask_a_broker_that_is_cut_off_for_the_end(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let first = stage.leader().await;
    let clients = [first; 3].map(|first| stage.connect(first));
    for client in &clients {
        client.metadata(None).await.map_err(fatal)?;
    }

    stage.cut_off(first).await;
    produce(&stage.connect((first + 1) % 3)).await.map_err(fatal)?;

    let ends = [
        clients[0].offsets(&[FIRST], Position::End).await,
        clients[1].offsets(&[FIRST], Position::Since(i64::MAX)).await,
        clients[2].stable_offsets(&[FIRST]).await,
    ];
    for end in ends {
        if end.map_err(fatal)?.into_values().ne([Offset(2)]) {
            return Err(Violation("the end lacks an acknowledged record".to_owned()));
        }
    }
    Ok(())
}

#[test]
fn a_leader_that_is_cut_off_does_not_tell_the_end() {
    let violation = "the end lacks an acknowledged record";
    check_with_mutant(ask_a_broker_that_is_cut_off_for_the_end, mutants::KeepSuspectedEntry, violation);
}

/// No request of this client fails, as with a sink whose leaders are other brokers.
async fn watch_topics_at_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let cluster = stage.connect(0);
    let before = cluster.metadata(None).await.map_err(fatal)?.topics.len();

    stage.cut_off(0).await;
    stage.create_topic(&stage.connect(1)).await.map_err(fatal)?;

    let of_new_client = stage.connect(0).metadata(None).await.map_err(fatal)?.topics.len();
    for _ in 0..7 {
        let of_old_client = cluster.metadata(None).await.map_err(fatal)?.topics.len();
        if of_old_client.min(of_new_client) > before {
            return Ok(());
        }
        simulation.sleep(SECOND).await;
    }
    Err(Violation("a new topic stays unknown".to_owned()))
}

#[test]
fn a_client_without_errors_leaves_a_broker_that_is_cut_off() {
    let violation = "a new topic stays unknown";
    check_with_mutant(watch_topics_at_a_broker_that_is_cut_off, mutants::KeepSuspectedEntry, violation);
}

/// A new connection to the others takes longer than the head start.
async fn ask_far_brokers_for_the_end(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let near = stage.cut_off_near_leader(SECOND * 6 / 10).await?;

    for first in [near, (near + 2) % 3] {
        let cluster = stage.connect(first);

        for _ in 0..3 {
            let end = cluster.offsets(&[FIRST], Position::End).await.map_err(fatal)?;
            if end.into_values().ne([Offset(2)]) {
                return Err(Violation("the end lacks an acknowledged record".to_owned()));
            }

            // An idle connection to the entry is probed, and the other addresses compete with it.
            simulation.sleep(2 * SECOND).await;
        }
    }

    Ok(())
}

#[test]
fn a_near_broker_that_is_cut_off_does_not_win_against_far_ones() {
    let violation = "the end lacks an acknowledged record";
    check_with_mutant(ask_far_brokers_for_the_end, mutants::KeepSuspectedEntry, violation);
}

/// No other broker responds while a request waits for the search.
async fn read_with_very_slow_brokers(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let near = stage.cut_off_near_leader(SECOND).await?;

    let reader = waiting_reader(&stage.connect(near)).await;
    finish(&simulation, reader, 2 * TIMEOUT).await
}

#[test]
fn the_reader_finds_a_broker_that_is_slower_than_its_wait() {
    check_with_mutant(read_with_very_slow_brokers, mutants::KeepSuspectedEntry, "the reader stands still");
}

async fn change_through_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    stage.cut_off(0).await;

    let created = stage.create_topic(&stage.connect(0)).await;
    created.map_err(|_| Violation("the change fails".to_owned()))
}

#[test]
fn the_first_change_of_a_client_avoids_a_broker_that_is_cut_off() {
    check_with_mutant(
        change_through_a_broker_that_is_cut_off,
        mutants::KeepSuspectedEntry,
        "the change fails",
    );
}

#[test]
fn a_change_that_times_out_at_a_broker_that_is_cut_off_says_that_it_may_take_effect() {
    check(|simulation| async move {
        let stage = Stage::start(&simulation).await;
        stage.disable_isolation().await;

        for first in 0..3 {
            // The client waits longer than the broker, which gives up after 25 s.
            let patient = Settings { timeout: 60 * SECOND, ..settings(&stage.cluster.names(), first) };
            let client = klamm_sdk::Cluster::new(stage.world.clone(), patient);

            stage.cut_links(first);
            let error = stage.create_topic(&client).await.unwrap_err();
            assert_eq!(error.code(), Some(ErrorCode::RequestTimedOut), "{error}");
            assert!(error.to_string().contains("may still take effect"), "{error}");

            simulation.heal();
            simulation.sleep(10 * SECOND).await;
        }

        Ok(())
    });
}

#[test]
fn a_change_that_waits_at_an_isolated_broker_says_that_it_may_take_effect() {
    check(|simulation| async move {
        let stage = Stage::start(&simulation).await;
        stage.cut_links(0);

        let began = simulation.elapsed();
        let error = stage.create_topic(&stage.connect(0)).await.unwrap_err();
        assert!(error.to_string().contains("may still take effect"), "{error}");
        assert!(simulation.elapsed() - began < 3 * SECOND);
        Ok(())
    });
}

async fn use_a_detached_leader(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    stage.disable_isolation().await;
    let first = stage.leader().await;
    let reader = waiting_reader(&stage.connect(first)).await;

    stage.cut_off(first).await;
    produce(&stage.connect(first)).await.map_err(fatal)?;
    finish(&simulation, reader, 2 * SECOND).await
}

#[test]
fn clients_leave_a_leader_that_is_only_detached() {
    check_with_mutant(use_a_detached_leader, mutants::KeepUnwarnedClients, "the reader stands still");
}

/// A deletion takes a failed lookup as proof that nothing is left to do.
async fn look_up_at_a_broker_that_is_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let stage = Stage::start(&simulation).await;
    let topics = stage.connect(0).metadata(None).await.map_err(fatal)?.topics;

    stage.cut_off(0).await;
    stage.create_topic(&stage.connect(1)).await.map_err(fatal)?;
    simulation.sleep(SECOND).await;

    if stage.connect(0).metadata(None).await.map_err(fatal)?.topics.len() == topics.len() {
        return Err(Violation("a new topic is denied".to_owned()));
    }

    // The console asks for rights in this way.
    let request = MetadataRequest { topics: None, ..Default::default() };
    let response = stage.connect(0).ask(&request).await.map_err(fatal)?;
    assert_eq!(response.brokers.len(), 2, "the answer is that of the broker that is cut off");

    Ok(())
}

#[test]
fn the_first_lookup_of_a_client_avoids_a_broker_that_is_cut_off() {
    check_with_mutant(
        look_up_at_a_broker_that_is_cut_off,
        mutants::KeepSuspectedEntry,
        "a new topic is denied",
    );
}

#[test]
fn an_isolated_broker_is_the_last_resort_and_delays_only_the_first_request() {
    check(|simulation| async move {
        let stage = Stage::start(&simulation).await;
        let survivor = stage.leader().await;
        for step in [1, 2] {
            stage.host((survivor + step) % 3).pause();
        }
        simulation.sleep(3 * SECOND).await;
        assert!(stage.cluster.nodes[survivor].broker().unwrap().isolation_reason().is_some());

        let cluster = stage.connect(survivor);
        for round in 0..25 {
            let began = simulation.elapsed();
            cluster.metadata(None).await.map_err(fatal)?;
            assert_eq!(read(&cluster, Offset(0)).await.map_err(fatal)?.next, Offset(1));

            let took = simulation.elapsed() - began;
            assert!(took < if round == 0 { 2 * SECOND } else { SECOND / 2 }, "{took:?} in round {round}");
            simulation.sleep(SECOND).await;
        }
        Ok(())
    });
}
