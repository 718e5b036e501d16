//! The controller takes a running coordinator for dead, and fences it before its session is over.

use super::{SETTLE, Setup, check_seeds, coordinator, fetch_offsets, require};
use crate::{Simulation, Violation, broker::client::PORT, mutants};
use klamm_protocol::{ErrorCode, FindCoordinatorRequest};
use std::time::Duration;

/// A stalled disk keeps the coordinator from reading of its successor. The fencing commits after `commit_time`.
async fn coordinator_seems_dead(simulation: Simulation, commit_time: Duration) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    coordinator(&setup.world, &setup.cluster.names(), "a").await;
    simulation.sleep(SETTLE).await;

    // The two groups have different coordinators.
    let (controller, _) = setup.quorum().await;
    let find = |group: &str| FindCoordinatorRequest { key: group.into(), ..Default::default() };
    let group = if setup.call(controller, 3, &find("a")).await.node_id == controller.id { "b" } else { "a" };
    let old = setup.node(setup.call(controller, 3, &find(group)).await.node_id);
    let mut client = coordinator(&setup.world, &setup.cluster.names(), group).await;

    old.host.stall_disk(SETTLE);
    controller.host.stall_disk(commit_time);
    simulation.refuse(&old.host, PORT, true);
    simulation.reset(&controller.host, &old.host);
    while setup.call(controller, 3, &find(group)).await.node_id == old.id {
        simulation.sleep(Duration::from_millis(5)).await;
    }

    let is_answered = matches!(fetch_offsets(&mut client, group).await, Ok(ErrorCode::None));
    require(!is_answered, "a replaced coordinator returns offsets")
}

#[test]
fn a_closed_heartbeat_connection_ends_the_session() {
    let script = |simulation| coordinator_seems_dead(simulation, Duration::ZERO);
    check_seeds(script, mutants::TrustBrokenSession, 0..4);
}

#[test]
fn a_heartbeat_during_the_fencing_gives_no_new_session() {
    let script = |simulation| coordinator_seems_dead(simulation, Duration::from_millis(350));
    check_seeds(script, mutants::ExtendSessionDuringFence, 0..4);
}
