//! The scenario `shares`: the members of a share group read the topic of the workload during the faults of a cluster.
//! They accept, release, reject and abandon records. In half of the runs the group has a dead-letter topic.
//! Otherwise an administrator redelivers discarded records now and then. [`ledger`] has the checks.

mod admin;
mod ledger;
mod member;

use super::{
    cluster::{Cluster, Layout},
    fault_scheduler::FaultScheduler,
    scenarios::count_records,
    workload::{RECOVERY_LIMIT, Workload, WorkloadConfig},
};
use crate::{
    Simulation, Violation,
    invariants::{Invariants, Promise},
};
use admin::Admin;
use ledger::Ledger;
use member::Member;
use std::{sync::Arc, time::Duration};

const GROUP: &str = "shared";
const MEMBERS: u32 = 3;
const FAULTS: u32 = 20;
const REDELIVERY_PAUSE: Duration = Duration::from_secs(7);
const RETRY: Duration = Duration::from_millis(100);

pub async fn play(simulation: Simulation) -> Result<(), Violation> {
    let layout = Layout::of_any_durability(&simulation);
    let invariants = Invariants::listen(&simulation, Promise::Everything);
    let cluster = Cluster::start(&simulation, layout);
    let config = WorkloadConfig {
        partitions: 1 + simulation.random().within(0..3) as i32,
        replicas: layout.replicas(),
        racks: false,
        commits: false,
        looks_up_coordinators: false,
        deletes: false,
        retention_bytes: None,
        directories: layout.directories(),
        delete_retention_ms: None,
    };
    let workload = Workload::start(&simulation, &cluster.hosts(), config).await?;
    let (world, shared) = (workload.world(), workload.shared());
    let admin = Admin { world: world.clone(), shared: shared.clone() };
    let locks = [200, 2000][simulation.random().within(0..2) as usize];
    let has_dead_letters = simulation.random().within(0..2) == 0;
    let prepare = || admin.prepare(layout.replicas(), locks, has_dead_letters);
    eventually(&simulation, "the group is prepared", prepare).await?;

    let ledger = Arc::new(Ledger::new(&simulation, shared));
    for number in 0..MEMBERS {
        world
            .spawn
            .spawn("share-member", Box::pin(Member::new(&admin, &ledger, number, !has_dead_letters).run()));
    }
    if !has_dead_letters {
        let redeliveries = redeliver_now_and_then(admin.clone(), Arc::clone(&ledger), config.partitions);
        world.spawn.spawn("share-admin", Box::pin(redeliveries));
    }

    simulation.sleep(Duration::from_secs(1)).await;
    let scheduler = FaultScheduler::new(&simulation, &cluster, &workload);
    scheduler.run(FAULTS).await?;
    scheduler.wait_for_voters().await?;
    ledger.calm_down();
    workload.finish(&simulation).await?;
    let ends =
        eventually(&simulation, "the group has no lag", || settle(&admin, &ledger, config.partitions)).await;
    workload.result()?;
    let dead_letters = eventually(&simulation, "the dead letters are read", || admin.dead_letters()).await?;
    ledger.check_nothing_is_lost(&ends?, &dead_letters);
    count_records(&simulation, &workload);
    workload.result().and(invariants.result())
}

async fn redeliver_now_and_then(admin: Admin, ledger: Arc<Ledger>, partitions: i32) {
    while !ledger.is_calm() {
        let partition = admin.world.random_u64() % partitions as u64;
        admin.redeliver(&ledger, partition as i32, false).await;
        admin.world.sleep(REDELIVERY_PAUSE).await;
    }
}

/// Returns the end of each partition, once the group has neither a lag nor discarded records.
async fn settle(admin: &Admin, ledger: &Ledger, partitions: i32) -> Option<Vec<i64>> {
    admin.ends_without_lag(partitions).await?;
    for partition in 0..partitions {
        (admin.redeliver(ledger, partition, true).await? == 0).then_some(())?;
    }
    admin.ends_without_lag(partitions).await
}

async fn eventually<T, F>(
    simulation: &Simulation,
    what: &str,
    attempt: impl Fn() -> F,
) -> Result<T, Violation>
where
    F: Future<Output = Option<T>>,
{
    let deadline = simulation.elapsed() + RECOVERY_LIMIT;
    while simulation.elapsed() < deadline {
        if let Some(result) = attempt().await {
            return Ok(result);
        }
        simulation.sleep(RETRY).await;
    }
    Err(Violation(format!("not within {RECOVERY_LIMIT:?}: {what}")))
}
