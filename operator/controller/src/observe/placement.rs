//! Reads the assignment, the sizes and the traffic of all partitions.

use super::{Authorities, broker};
use crate::{broker_admin::Admin, control, error::Error};
use futures::future::join_all;
use klamm_plan::cluster::{ObservedLogDir, ObservedPlacement, PartitionPlacement, Traffic, ValidatedCluster};
use klamm_sdk::LogDir;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

pub(super) async fn read(admin: &Admin) -> Result<ObservedPlacement, Error> {
    let client = admin.client().await;
    let reassignments = client.reassignments().await?.len();
    let sizes = if reassignments == 0 { client.replica_sizes().await? } else { Default::default() };
    let partitions = sizes.partitions.into_iter().map(|((topic, index), (replicas, bytes))| {
        PartitionPlacement { topic: topic.to_string(), index, replicas, bytes, traffic: None }
    });

    let mut log_dirs: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for dir in sizes.directories.into_iter().filter(|dir| dir.error.is_none()) {
        log_dirs.entry(dir.broker).or_default().push(describe(dir));
    }
    Ok(ObservedPlacement {
        reassignments,
        volumes: sizes.volumes,
        partitions: partitions.collect(),
        log_dirs,
    })
}

fn describe(dir: LogDir) -> ObservedLogDir {
    let logs = dir.replicas.into_iter().map(|((topic, index), bytes)| ((topic.to_string(), index), bytes));
    ObservedLogDir {
        path: dir.path.to_string(),
        total_bytes: dir.total_bytes.unwrap_or(0),
        free_bytes: dir.free_bytes.unwrap_or(0),
        is_cordoned: dir.is_cordoned,
        logs: logs.collect(),
        copied_bytes: dir.future_replicas.into_values().reduce(u64::saturating_add),
    }
}

/// The traffic stays unknown for the partitions of a broker that does not answer.
pub(super) async fn add_traffic(
    placement: &mut ObservedPlacement,
    valid: &ValidatedCluster,
    ips: &BTreeMap<BrokerId, String>,
    authorities: &Authorities,
) -> Result<(), Error> {
    let (ca, operator) = (authorities.trusted()?, authorities.operator_certificate(&valid.names)?);
    let addresses: Vec<_> = ips.iter().filter_map(|(id, ip)| broker::address(valid, *id, ip)).collect();
    let answers = join_all(addresses.iter().map(|address| control::traffic(address, &ca, &operator))).await;
    let rates: BTreeMap<_, _> =
        answers.iter().flatten().flatten().map(|one| ((&one.topic, one.index), one)).collect();
    for partition in &mut placement.partitions {
        let found = rates.get(&(&partition.topic, partition.index.0));
        partition.traffic = found.map(|one| Traffic { produced: one.produced, consumed: one.consumed });
    }
    Ok(())
}
