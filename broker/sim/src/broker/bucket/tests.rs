//! Fixed sequences with a bucket.

use super::{Buckets, start_workload};
use crate::{
    Simulation, Violation,
    broker::{
        cluster::{Cluster, Durability, Layout},
        workload::{WorkloadConfig, create_topic},
    },
    run_once,
};
use std::time::Duration;

fn start(simulation: &Simulation, brokers: i32) -> (Cluster, Buckets) {
    let cluster = Cluster::start(simulation, Layout { brokers, ..Layout::single(Durability::Replicated) });
    let buckets = Buckets::new(simulation, None);
    buckets.attach(&cluster);
    (cluster, buckets)
}

/// Counts the calls in a minute after the producers have stopped, with few partitions and with many.
async fn idle_partitions(simulation: Simulation) -> Result<(), Violation> {
    let (cluster, buckets) = start(&simulation, 1);
    let workload = start_workload(&simulation, &cluster).await?;
    let (store, mut counts) = (buckets.own(), Vec::new());
    for partitions in [0, 100] {
        if partitions > 0 {
            let config = WorkloadConfig { partitions, ..workload.config() };
            create_topic(workload.world(), &cluster.names(), "idle", config).await?;
        } else {
            workload.finish(&simulation).await?;
        }
        simulation.sleep(Duration::from_secs(20)).await;
        let before = store.calls();
        simulation.sleep(Duration::from_secs(60)).await;
        counts.push(store.calls() - before);
    }
    // each round has an entry and a check of the identity, and each interval a search for the end of the history
    assert!(
        counts.iter().all(|count| (240..1200).contains(count)) && counts[1] < counts[0] * 5 / 4,
        "{counts:?}"
    );
    Ok(())
}

#[test]
fn idle_partitions_cause_no_requests() {
    assert_eq!(run_once(0, idle_partitions, false).result, Ok(()));
}

async fn long_outage(simulation: Simulation) -> Result<(), Violation> {
    let (cluster, buckets) = start(&simulation, 3);
    let workload = start_workload(&simulation, &cluster).await?;
    let reports = || {
        cluster.nodes.iter().map(|node| node.broker().unwrap().bucket_report().unwrap()).collect::<Vec<_>>()
    };
    simulation.sleep(Duration::from_secs(3)).await;
    let (store, before) = (buckets.own(), workload.shared().history().acknowledged());
    store.fail_for(Duration::from_secs(20));
    simulation.sleep(Duration::from_secs(19)).await;
    assert!(workload.shared().history().acknowledged() > 2 * before, "producers go on");
    assert!(
        reports()
            .iter()
            .all(|one| one.error.as_ref().is_some_and(|text| text.contains("simulated store fails")))
    );
    assert!(reports().iter().any(|one| one.backup_age >= Some(Duration::from_secs(19))), "{:?}", reports());
    simulation.sleep(Duration::from_secs(20)).await;
    let is_well =
        |one: &klamm_server::BucketReport| one.error.is_none() && one.backup_age.unwrap().as_secs() < 3;
    assert!(reports().iter().all(is_well), "{:?}", reports());
    workload.finish(&simulation).await?;
    store.result()
}

#[test]
fn an_outage_harms_nobody_and_is_reported() {
    assert_eq!(run_once(0, long_outage, false).result, Ok(()));
}
