//! Each restore point, and a restore to a random time, must be a consistent cut of the transactions.

use super::{Clients, TOPIC, WRITERS, ledger::Records, writer::Writer};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::{Buckets, Store},
        cluster::{Cluster, Node},
    },
};
use klamm_types::{Offset, PartitionIndex, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc};

/// Apart from its late partitions, a point has all markers of a commit or none.
/// `logs` are the committed records at the end of the run.
pub(super) fn check_points(store: &Store, logs: &[Records]) -> Result<(), Violation> {
    let Some(topic) = store.topic_id(TOPIC) else { return Ok(()) };
    store.with_rules(|rules| {
        let mut markers = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (partition, log) in (0..).map(PartitionIndex).zip(logs) {
            let id = TopicIdPartition { topic, partition };
            for (offset, value) in log {
                markers.entry(value.0).or_default().insert(id, rules.marker_of(id, Offset(*offset)));
            }
        }

        for (sampled, point) in &rules.points {
            for (number, markers) in &markers {
                let mut markers = markers.clone();
                markers.retain(|id, _| !point.lag.late.contains_key(id));

                let within = markers.iter().filter(|(id, marker)| {
                    marker.zip(point.marks.get(*id)).is_some_and(|(marker, mark)| marker < mark.end)
                });
                if ![0, markers.len()].contains(&within.count()) {
                    return Err(Violation(format!(
                        "torn transaction: {number} in the restore point {sampled}"
                    )));
                }
            }
        }
        Ok(())
    })
}

pub(super) async fn check_restore(
    simulation: &Simulation,
    cluster: &Cluster,
    clients: &Clients,
    source: Store,
    logs: &[Records],
) -> Result<(), Violation> {
    let Some(buckets) = Buckets::of_random_time(simulation, source, TOPIC) else { return Ok(()) };
    simulation.set_tap(Arc::new(|_, _| {})); // the rules know nothing of a second cluster
    buckets.replace_cluster(simulation, cluster).await;

    // Until the followers have the records from the last stable offset on, a reader would stop before them.
    let is_done = |node: &Node| {
        node.broker().and_then(|broker| broker.bucket_report()).is_some_and(|one| !one.is_restoring)
    };
    clients.wait("the restore has not ended", || cluster.nodes.iter().all(is_done)).await?;
    let restored = clients.read_ended_transactions().await?;
    clients.ledger().rewind_to(&restored, logs).map_err(Violation)?;

    for (index, protocol) in WRITERS.into_iter().enumerate() {
        let fetched = Writer::new(clients, index, protocol).fetch_offset().await;
        fetched.map_err(|code| Violation(format!("hanging transaction: a restored offset: {code:?}")))?;
    }
    simulation.trace().count_reached("restore of transactions under load");
    clients.ledger().verify(&restored).map_err(Violation)?;
    buckets.result()
}
