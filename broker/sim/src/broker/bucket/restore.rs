//! Restores a cluster from its bucket as that was at some moment of the run, and compares it with the history.

use super::{Buckets, insist, store::Store};
use crate::{
    Simulation, Violation,
    broker::{
        cluster::Cluster,
        commits::{coordinator, group},
        consumer::read_all,
        fault_scheduler::CHECK,
        history::PartitionLog,
        workload::{TOPIC, Workload},
    },
};
use klamm_protocol::{
    OffsetCommitRequest, OffsetFetchRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The number of a group that has committed more of partition 0 than any backup has.
const AHEAD: i32 = 99;

/// The bucket at one moment.
struct Disaster {
    store: Store,
    /// The last offset of each partition that was acknowledged before the published age.
    promised: Vec<Option<i64>>,
}

pub(super) struct Disasters {
    simulation: Simulation,
    cluster: Cluster,
    workload: Workload,
    store: Store,
    /// The moment at which the bucket was closest to breaking its promise is not known, so there are several.
    taken: Arc<Mutex<Vec<Disaster>>>,
}

/// The age that the operator would publish. `None` unless all brokers report one.
fn published_age(cluster: &Cluster) -> Option<Duration> {
    let ages = cluster
        .nodes
        .iter()
        .map(|node| node.broker().filter(|_| node.host.is_running())?.bucket_report()?.backup_age);
    ages.collect::<Option<Vec<_>>>()?.into_iter().max()
}

impl Disasters {
    pub async fn watch(
        simulation: &Simulation,
        cluster: &Cluster,
        workload: &Workload,
        store: &Store,
    ) -> Result<Self, Violation> {
        commit_ahead(workload).await?;
        let (simulation, cluster, workload, store) =
            (simulation.clone(), cluster.clone(), workload.clone(), store.clone());
        let this = || Self {
            simulation: simulation.clone(),
            cluster: cluster.clone(),
            workload: workload.clone(),
            store: store.clone(),
            taken: Arc::default(),
        };
        let disasters = this();
        simulation.spawn("disasters", Self { taken: Arc::clone(&disasters.taken), ..this() }.take());
        Ok(disasters)
    }

    async fn take(self) {
        let (shared, mut acknowledged) = (self.workload.shared(), Vec::new());
        while !shared.stopping() {
            let last = |partition| shared.history().partition(partition).acknowledged_before(0);
            let now = self.simulation.elapsed();
            acknowledged.push((now, (0..self.workload.partitions()).map(last).collect::<Vec<_>>()));
            // the clocks drift
            let before = published_age(&self.cluster).and_then(|age| now.checked_sub(age + age / 100));
            if let Some((_, promised)) = acknowledged.iter().rfind(|(time, _)| Some(*time) < before)
                && self.simulation.random().once_in(20)
            {
                self.taken.lock().push(Disaster { store: self.store.frozen(), promised: promised.clone() });
            }
            self.simulation.sleep(CHECK).await;
        }
    }

    /// Restores one of the moments, or the bucket as it is now. The latter must have everything, and is then restored
    /// once more from the bucket of the restored cluster.
    pub async fn restore(self) -> Result<(), Violation> {
        let mut taken = std::mem::take(&mut *self.taken.lock());
        let last = self.store.frozen();
        if !taken.is_empty() {
            let chosen = self.simulation.random().within(0..taken.len() as u64) as usize;
            self.restore_moment(taken.swap_remove(chosen)).await?;
        }
        let buckets = Buckets::new(&self.simulation, Some(last));
        self.replace_cluster(&buckets).await;
        self.workload.verify(&self.simulation).await?;
        let is_independent = || async {
            let reports = self.cluster.nodes.iter().map(|node| node.broker()?.bucket_report());
            reports.collect::<Option<Vec<_>>>()?.iter().all(|one| !one.is_restoring).then_some(())?;
            published_age(&self.cluster)
        };
        insist(self.workload.world(), "the restore has not ended", is_independent).await?;
        buckets.result()?;
        self.replace_cluster(&Buckets { own: None, source: buckets.own.map(|own| own.frozen()), ..buckets })
            .await;
        self.workload.verify(&self.simulation).await?;
        self.check_groups(&self.read(0).await?).await
    }

    async fn replace_cluster(&self, buckets: &Buckets) {
        buckets.replace_cluster(&self.simulation, &self.cluster).await;
    }

    /// The latest point must have what the age has promised. An earlier one must be that of its time.
    async fn restore_moment(&self, disaster: Disaster) -> Result<(), Violation> {
        let is_latest = self.simulation.random().once_in(2);
        let earlier =
            Buckets::of_random_time(&self.simulation, disaster.store.clone(), TOPIC).filter(|_| !is_latest);
        let buckets = earlier.unwrap_or_else(|| Buckets::new(&self.simulation, Some(disaster.store)));
        self.replace_cluster(&buckets).await;
        let shared = self.workload.shared();
        for (partition, promised) in (0..).zip(disaster.promised) {
            let log = self.read(partition).await?;
            if buckets.restore_time.is_none() && promised.is_some_and(|offset| offset >= log.end) {
                let what =
                    format!("partition {partition} ends at {}, but the age promised {promised:?}", log.end);
                return Err(Violation(format!("records missing: {what}")));
            }
            for (offset, value) in &log.values {
                let observed = shared.history().partition(partition).observe(*offset, *value, 0);
                observed.map_err(|what| {
                    Violation(format!("two values: restored partition {partition}: {what}"))
                })?;
            }
        }
        let time = self.cluster.nodes.iter().find_map(|node| node.broker()?.bucket_report()?.restored_time);
        if buckets.restore_time.is_some_and(|wanted| time != Some(wanted)) {
            return Err(Violation(format!(
                "a restore to {:?} has the point of {time:?}",
                buckets.restore_time
            )));
        }
        self.simulation.trace().count_reached("restore of a running cluster's bucket");
        buckets.result()
    }

    /// An earlier bucket has records that were deleted later, so the start of the log is not checked.
    async fn read(&self, partition: i32) -> Result<PartitionLog, Violation> {
        let (world, shared) = (self.workload.world(), self.workload.shared());
        let read = || async { read_all(world, shared, partition, false).await.ok() };
        insist(world, "records missing: a restored partition cannot be read", read).await
    }

    async fn check_groups(&self, log: &PartitionLog) -> Result<(), Violation> {
        let (ahead, usual) = (self.committed(AHEAD).await?, self.committed(0).await?);
        if ahead != log.end || usual < 0 {
            let what =
                format!("the groups are at {ahead} and {usual}, and the partition ends at {}", log.end);
            return Err(Violation(format!("skipped records: {what}")));
        }
        Ok(())
    }

    async fn committed(&self, number: i32) -> Result<i64, Violation> {
        let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] }]);
        let request = OffsetFetchRequest { group_id: group(number).into(), topics, ..Default::default() };
        let (world, shared) = (self.workload.world(), self.workload.shared());
        insist(world, "a restored group has no coordinator", || async {
            let response = coordinator(world, shared, number).await.ok()?.call(7, &request).await.ok()?;
            let one = response.topics.first()?.partitions.first()?;
            (response.error_code == 0 && one.error_code == 0).then_some(one.committed_offset)
        })
        .await
    }
}

async fn commit_ahead(workload: &Workload) -> Result<(), Violation> {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: 1 << 40, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group(AHEAD).into(), topics, ..Default::default() };
    let (world, shared) = (workload.world(), workload.shared());
    insist(world, "an offset cannot be committed", || async {
        let response = coordinator(world, shared, AHEAD).await.ok()?.call(8, &request).await.ok()?;
        (response.topics.first()?.partitions.first()?.error_code == 0).then_some(())
    })
    .await
}
