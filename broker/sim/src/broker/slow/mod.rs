//! Liveness with default timeouts, on links and disks that are slow for the whole run.
//!
//! The cluster must start, stay calm, hand over, elect and catch up, each within [`LIMIT`]. Unlike the other scenarios,
//! this one never ends its fault: a retry that loses its progress fails forever.

mod observer;
#[cfg(test)]
mod tests;

use super::{
    cluster::{Cluster, Durability, Layout},
    scenarios::count_records,
    workload::{Workload, WorkloadConfig},
};
use crate::{
    Death, Simulation, Violation,
    invariants::{Invariants, Promise},
};
use observer::{MOVED, Observer};
use std::time::Duration;

/// The slowest round trip and sync at which default settings must work.
const ROUND_TRIP_MAX_MS: u64 = 300;
const SYNC_MAX_MS: u64 = 1000;

/// Time for each step. An election takes about ten syncs and ten round trips, and may be repeated after a split vote.
const LIMIT: Duration = Duration::from_secs(90);

/// The round trip to a host, and the duration of its syncs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Speed {
    round_trip_ms: u64,
    sync_ms: u64,
}

struct Plan {
    layout: Layout,
    /// For each broker.
    speeds: Vec<Speed>,
    /// The cluster starts fast, so that it has measured no delay when it becomes slow.
    is_sudden: bool,
    /// The end of the active controller.
    death: Death,
    has_workload: bool,
}

/// Three to five brokers with clients. In half of the runs all hosts are equally slow.
pub(super) async fn random(simulation: Simulation) -> Result<(), Violation> {
    let plan = {
        let mut random = simulation.random();
        let brokers = [3, 3, 4, 5][random.within(0..4) as usize];
        let mut draw = |most: u64| [0, random.within(0..most), most][random.within(0..3) as usize];
        let mut speeds: Vec<_> = (0..brokers)
            .map(|_| Speed { round_trip_ms: draw(ROUND_TRIP_MAX_MS), sync_ms: draw(SYNC_MAX_MS) })
            .collect();
        if random.once_in(2) {
            speeds = vec![speeds[0]; speeds.len()];
        }
        let snapshot_bytes = if random.once_in(2) { 200_000 } else { 20 << 20 };

        // Each step here ends with all replicas in sync. The scenario `grey` has the demotion of one slow disk.
        let demotes = speeds.iter().all(|speed| speed.sync_ms == speeds[0].sync_ms);
        Plan {
            layout: Layout { brokers, snapshot_bytes, demotes, ..Layout::single(Durability::Replicated) },
            speeds,
            is_sudden: random.once_in(2),
            death: if random.once_in(2) { Death::Kill } else { Death::PowerOff },
            has_workload: true,
        }
    };
    let layout = plan.layout.sometimes_through_bucket(&simulation);
    play(simulation, Plan { layout, ..plan }).await
}

async fn play(simulation: Simulation, plan: Plan) -> Result<(), Violation> {
    simulation.note(&format!("{:?}, sudden: {}, {:?}", plan.speeds, plan.is_sudden, plan.death));
    let invariants = Invariants::listen(&simulation, Promise::Everything);
    let observer = Observer::new(&simulation, Cluster::start(&simulation, plan.layout));
    if plan.is_sudden {
        observer.wait_until_whole("the start").await?;
    }
    for (node, speed) in observer.cluster.nodes.iter().zip(&plan.speeds) {
        node.host.slow_links(Duration::from_millis(speed.round_trip_ms));
        node.host.slow_disk(Duration::from_millis(speed.sync_ms));
    }
    observer.wait_until_whole("the start").await?;
    observer.create_topic(MOVED, plan.layout.replicas()).await?;
    // Where hosts differ, faster voters may replace a slow leader.
    if plan.speeds.iter().all(|speed| *speed == plan.speeds[0]) {
        stay_calm(&observer).await?;
    }
    hand_over(&observer).await?;
    lose_the_controller(&observer, plan.death).await?;
    if plan.has_workload {
        serve_clients(&simulation, &observer.cluster).await?;
    }
    invariants.result()
}

/// Idle times and commits cause no election, and fence no broker.
async fn stay_calm(observer: &Observer) -> Result<(), Violation> {
    // the nodes take their disks for slow after the second slow sync
    observer.create_topic("second", observer.cluster.layout.replicas()).await?;
    observer.wait_until_whole("the first topics").await?;
    let working = async {
        for name in ["calm-1", "calm-2"] {
            observer.simulation.sleep(Duration::from_secs(20)).await;
            observer.create_topic(name, observer.cluster.layout.replicas()).await?;
        }
        Ok(())
    };
    tokio::select! {
        biased;
        violation = observer.disturbance() => Err(violation),
        done = working => done,
    }
}

/// A leader stops, returns, and gets its partition back. No record with `acks=1` is lost.
async fn hand_over(observer: &Observer) -> Result<(), Violation> {
    observer.wait_until_whole("the calm time").await?;
    let (leader, _) = observer.leaders().await?;
    let stopping = async {
        leader.stop();
        observer.wait_until("the shutdown", || !leader.host.is_running()).await
    };
    observer.produce_during("a shutdown", stopping).await?;
    leader.host.restart();
    observer.wait_until_whole("the return of a stopped broker").await?;
    let (leader, preferred) = observer.leaders().await?;
    if leader.id != preferred.id {
        observer.produce_during("an election of the preferred leader", observer.elect_preferred()).await?;
    }
    Ok(())
}

/// The other voters elect a controller. The old one returns, more than a fetch behind.
async fn lose_the_controller(observer: &Observer, death: Death) -> Result<(), Violation> {
    observer.wait_until_whole("the hand-over").await?;
    let old = observer.active_controller().await?;
    match death {
        Death::Kill => old.host.kill(),
        Death::PowerOff => old.host.power_off(),
    }
    observer.wait_until("the election", || observer.active().is_some()).await?;
    observer.write_much_metadata().await?;
    old.host.restart();
    observer.wait_until_whole("the return of the old controller").await
}

async fn serve_clients(simulation: &Simulation, cluster: &Cluster) -> Result<(), Violation> {
    let config = WorkloadConfig {
        partitions: 2,
        replicas: cluster.layout.replicas(),
        racks: false,
        commits: true,
        looks_up_coordinators: false,
        deletes: false,
        retention_bytes: None,
        directories: cluster.layout.directories(),
        delete_retention_ms: None,
    };
    let workload = Workload::start(simulation, &cluster.hosts(), config).await?;
    workload.finish(simulation).await?;
    count_records(simulation, &workload);
    Ok(())
}
