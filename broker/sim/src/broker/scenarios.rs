//! The scenarios: brokers with clients and faults.

use super::{
    cluster::{Cluster, Durability, Layout},
    fault_classes::{CASCADES, DEPOSES, MIXED},
    fault_scheduler::FaultScheduler,
    faults::{Fault, LOSSLESS, LOSSY, REFUSING, inject},
    workload::{Workload, WorkloadConfig},
};
use crate::{
    Simulation, Violation,
    invariants::{Invariants, Promise},
};
use klamm_world::BoxFuture;
use std::time::Duration;

type Outcome = BoxFuture<'static, Result<(), Violation>>;

#[derive(Clone, Copy)]
pub struct Scenario {
    /// Name on the command line.
    pub name: &'static str,
    /// Has clusters of several brokers.
    pub of_clusters: bool,
    pub play: fn(Simulation) -> Outcome,
}

pub const SCENARIOS: &[Scenario] = &[
    Scenario { name: "lossless", of_clusters: false, play: |simulation| Box::pin(lossless(simulation)) },
    Scenario { name: "lossy", of_clusters: false, play: |simulation| Box::pin(lossy(simulation)) },
    Scenario { name: "refusing", of_clusters: false, play: |simulation| Box::pin(refusing(simulation)) },
    Scenario { name: "durable", of_clusters: false, play: |simulation| Box::pin(durable(simulation)) },
    Scenario {
        name: "replicated",
        of_clusters: true,
        play: |simulation| on_cluster(simulation, Durability::Replicated, |layout| layout),
    },
    Scenario {
        name: "fsync",
        of_clusters: true,
        play: |simulation| on_cluster(simulation, Durability::Fsync, |layout| layout),
    },
    Scenario {
        name: "racks",
        of_clusters: true,
        play: |simulation| {
            let layout = Layout::random(&simulation, Durability::Replicated);
            let layout = Layout { racks: true, brokers: layout.brokers.max(3), ..layout };
            Box::pin(cluster(simulation.clone(), layout.sometimes_through_bucket(&simulation)))
        },
    },
    Scenario {
        name: "cascades",
        of_clusters: true,
        play: |simulation| {
            on_cluster(simulation, Durability::Replicated, |layout| Layout {
                extra_faults: CASCADES,
                brokers: 5,
                ..layout
            })
        },
    },
    Scenario {
        name: "deposed",
        of_clusters: true,
        play: |simulation| {
            on_cluster(simulation, Durability::Replicated, |layout| Layout {
                extra_faults: DEPOSES,
                brokers: 5,
                lag_ms_max: 1_000,
                looks_up_coordinators: true,
                ..layout
            })
        },
    },
    Scenario {
        name: "mixed",
        of_clusters: true,
        play: |simulation| {
            on_cluster(simulation, Durability::Replicated, |layout| Layout {
                mixed: true,
                extra_faults: MIXED,
                ..layout
            })
        },
    },
    Scenario {
        name: "compacted",
        of_clusters: true,
        play: |simulation| {
            let layout = Layout { compacts: true, ..Layout::random(&simulation, Durability::Replicated) };
            Box::pin(cluster(simulation.clone(), layout.sometimes_through_bucket(&simulation)))
        },
    },
    Scenario {
        name: "groups",
        of_clusters: true,
        play: |simulation| Box::pin(super::groups::play(simulation)),
    },
    Scenario {
        name: "grey",
        of_clusters: true,
        play: |simulation| Box::pin(super::grey::random(simulation)),
    },
    Scenario {
        name: "moves",
        of_clusters: true,
        play: |simulation| {
            let layout = Layout::with_moves(&simulation);
            Box::pin(cluster(simulation, layout))
        },
    },
    Scenario {
        name: "transactions",
        of_clusters: true,
        play: |simulation| Box::pin(super::transactions::play(simulation)),
    },
    Scenario {
        name: "registry",
        of_clusters: true,
        play: |simulation| Box::pin(super::schemas::play(simulation)),
    },
    Scenario {
        name: "shares",
        of_clusters: true,
        play: |simulation| Box::pin(super::shares::play(simulation)),
    },
    Scenario {
        name: "bucket",
        of_clusters: true,
        play: |simulation| Box::pin(super::bucket::play(simulation)),
    },
    Scenario {
        name: "tiered-transactions",
        of_clusters: true,
        play: |simulation| Box::pin(super::transactions::play_tiered(simulation)),
    },
    Scenario {
        name: "slow",
        of_clusters: true,
        play: |simulation| Box::pin(super::slow::random(simulation)),
    },
    Scenario { name: "sdk", of_clusters: true, play: |simulation| Box::pin(super::sdk::play(simulation)) },
    Scenario {
        name: "standby",
        of_clusters: true,
        play: |simulation| Box::pin(super::standby::play(simulation)),
    },
    Scenario {
        name: "diverged",
        of_clusters: false,
        play: |simulation| Box::pin(super::standby::play_diverged(simulation)),
    },
    Scenario {
        name: "rejoins",
        of_clusters: true,
        play: |simulation| Box::pin(super::standby::play_rejoins(simulation)),
    },
];

/// One broker with faults that lose no data: kills, torn writes, pauses, network faults, stalls and clock jumps.
pub async fn lossless(simulation: Simulation) -> Result<(), Violation> {
    play(simulation, Durability::Replicated, LOSSLESS, 6, Promise::Everything).await
}

/// One broker with power losses and failed syncs. The log must remain a prefix that reaches the recovery point.
pub async fn lossy(simulation: Simulation) -> Result<(), Violation> {
    play(simulation, Durability::Replicated, LOSSY, 6, Promise::Metadata).await
}

/// One broker with a full disk and failing writes. Producers must make progress again when there is free space.
pub async fn refusing(simulation: Simulation) -> Result<(), Violation> {
    play(simulation, Durability::Replicated, REFUSING, 4, Promise::Everything).await
}

/// One broker with power losses, failed syncs and `klamm.durability=fsync`. No acknowledged record may be lost.
pub async fn durable(simulation: Simulation) -> Result<(), Violation> {
    play(simulation, Durability::Fsync, LOSSY, 6, Promise::Everything).await
}

/// A cluster with faults on several brokers at once. No acknowledged record may be lost, and all replicas must be in sync at the end.
pub async fn cluster(simulation: Simulation, layout: Layout) -> Result<(), Violation> {
    // compaction changes committed batches
    let promise = if layout.compacts { Promise::Metadata } else { Promise::Everything };
    let invariants = Invariants::listen(&simulation, promise);
    let cluster = Cluster::start(&simulation, layout);
    simulation.trace().count_reached(&format!("clusters of {}", layout.brokers));
    let partitions = 1 + simulation.random().within(0..3) as i32;
    let has_retention = layout.moves && simulation.random().once_in(3);
    let config = WorkloadConfig {
        partitions,
        replicas: layout.replicas(),
        racks: layout.racks,
        commits: true,
        looks_up_coordinators: layout.looks_up_coordinators,
        deletes: layout.moves,
        retention_bytes: has_retention.then_some(RETENTION_BYTES),
        directories: layout.directories(),
        delete_retention_ms: layout.delete_retention_ms(),
    };
    let workload = Workload::start(&simulation, &cluster.hosts(), config).await?;
    simulation.sleep(Duration::from_secs(1)).await;
    let scheduler = FaultScheduler::new(&simulation, &cluster, &workload);
    let before_upgrade = if layout.mixed { CLUSTER_FAULTS * 2 / 3 } else { 0 };
    if layout.mixed {
        scheduler.run(before_upgrade).await?;
        scheduler.upgrade().await?;
    }
    let faults = if layout.moves { FAULTS_WITH_MOVES } else { CLUSTER_FAULTS };
    scheduler.run(faults - before_upgrade).await?;
    if !layout.mixed && !layout.extra_faults.is_empty() {
        scheduler.run_extra_faults(if layout.moves { LAST_FAULTS_WITH_MOVES } else { 1 }).await?;
    }
    scheduler.wait_for_voters().await?;
    workload.finish(&simulation).await?;
    count_records(&simulation, &workload);
    invariants.result()
}

fn on_cluster(simulation: Simulation, durability: Durability, change: fn(Layout) -> Layout) -> Outcome {
    let layout = change(Layout::random(&simulation, durability));
    Box::pin(cluster(simulation, layout))
}

/// Number of faults in a run. The start and the end of a run take some simulated seconds, so few faults per run would waste time.
const CLUSTER_FAULTS: u32 = 30;

/// Number of faults in a run of `moves`. About half of them are requests of the administrator.
const FAULTS_WITH_MOVES: u32 = 45;

/// Number of faults at the end of a run of `moves` that are drawn from its additional faults alone.
const LAST_FAULTS_WITH_MOVES: u32 = 10;

/// `retention.bytes` in some runs of `moves`: a few segments, which roll when their indexes are full.
const RETENTION_BYTES: u64 = 300_000;

async fn play(
    simulation: Simulation,
    durability: Durability,
    faults: &[Fault],
    count: u32,
    promise: Promise,
) -> Result<(), Violation> {
    let invariants = Invariants::listen(&simulation, promise);
    let layout = Layout::single(durability).with_random_journal(&simulation.random());
    let brokers = Cluster::start(&simulation, layout).hosts();
    let partitions = 1 + simulation.random().within(0..3) as i32;
    let config = WorkloadConfig {
        partitions,
        replicas: 1,
        racks: false,
        commits: promise == Promise::Everything,
        looks_up_coordinators: false,
        deletes: false,
        retention_bytes: None,
        directories: layout.directories(),
        delete_retention_ms: layout.delete_retention_ms(),
    };
    let workload = Workload::start(&simulation, &brokers, config).await?;
    simulation.sleep(Duration::from_secs(1)).await;
    inject(&simulation, &brokers, &workload, faults, count, promise).await?;
    workload.finish(&simulation).await?;
    count_records(&simulation, &workload);
    invariants.result()
}

pub(super) fn count_records(simulation: &Simulation, workload: &Workload) {
    let history = workload.shared().history();
    let (acknowledged, lost) = (history.acknowledged(), history.lost());
    drop(history);
    simulation.note(&format!("{acknowledged} acknowledged, {lost} lost"));
    simulation.trace().count_reached_times("record acknowledged", acknowledged as u64);
}
