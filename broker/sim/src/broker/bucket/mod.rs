//! The scenario `bucket`: a tiered or compacted topic with a backup, faults of brokers and of the bucket, and then the
//! loss of all volumes and a restore.

mod restore;
mod rules;
mod store;
#[cfg(test)]
mod tests;

use super::{
    client::Client,
    cluster::{Cluster, Layout},
    fault_classes::DEPOSES,
    fault_scheduler::{CHECK, FaultScheduler},
    scenarios::count_records,
    workload::{RECOVERY_LIMIT, TOPIC, Workload, WorkloadConfig},
};
use crate::{
    Simulation, Violation,
    invariants::{Invariants, Promise},
};
use klamm_protocol::{
    IncrementalAlterConfigsRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_server::{OpenStore, Stores};
use klamm_types::{PartitionIndex, TopicIdPartition, Wall};
use klamm_world::World;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
pub(super) use store::Store;

const FAULTS: u32 = 12;
const TAMPERINGS: u32 = 4;

/// The buckets of a cluster. Without any, its brokers run as in the other scenarios.
#[derive(Clone, Default)]
pub(super) struct Buckets {
    own: Option<Store>,
    source: Option<Store>,
    object_bytes: u64,
    history_ms: u64,
    round_ms: u64,
    archive_ms: u64,
    restore_time: Option<Wall>,
}

impl std::fmt::Debug for Buckets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Buckets").finish_non_exhaustive()
    }
}

impl Buckets {
    pub(super) fn new(simulation: &Simulation, source: Option<Store>) -> Self {
        let object_bytes = 1 << simulation.random().within(15..20);
        let history_ms = simulation.random().within(2000..10_000);
        Self {
            own: Some(Store::new(simulation).with_parent(source.clone())),
            source,
            object_bytes,
            history_ms,
            round_ms: 500,
            archive_ms: 2000,
            restore_time: None,
        }
    }

    /// The buckets of a cluster that is restored to a random time at which it had `topic`.
    pub(super) fn of_random_time(simulation: &Simulation, source: Store, topic: &str) -> Option<Self> {
        Some(Self { restore_time: Some(source.random_time(topic)?), ..Self::new(simulation, Some(source)) })
    }

    /// The buckets of a cluster that is restored to the last point, however old that is.
    #[cfg(test)]
    pub(super) fn of_last_point(simulation: &Simulation, source: Store) -> Self {
        Self { restore_time: source.time_of_last_point(), ..Self::new(simulation, Some(source)) }
    }

    /// For scripts, which mostly wait.
    #[cfg(test)]
    pub(super) fn with_few_rounds(self) -> Self {
        Self { round_ms: 3000, ..self }
    }

    #[cfg(test)]
    pub(super) fn with_object_bytes(self, object_bytes: u64) -> Self {
        Self { object_bytes, ..self }
    }

    /// New records stay in the journal for the whole script.
    #[cfg(test)]
    pub(super) fn with_long_journal(self) -> Self {
        Self { archive_ms: 600_000, ..self }
    }

    #[cfg(test)]
    pub(super) fn for_copy(&self) -> Self {
        Self { own: Some(self.own().for_copy()), ..self.clone() }
    }

    /// Loses all volumes. The new cluster begins with a faulty bucket, and loses a broker.
    pub(super) async fn replace_cluster(&self, simulation: &Simulation, cluster: &Cluster) {
        simulation.note("all volumes are lost");
        cluster.nodes.iter().for_each(|node| node.destroy());
        self.attach(cluster);
        self.set_faulty(true);
        cluster.nodes.iter().for_each(|node| node.host.restart());

        let millis = simulation.random().by_magnitude(500..6000);
        simulation.sleep(Duration::from_millis(millis)).await;
        let victim = simulation.random().within(0..cluster.nodes.len() as u64) as usize;
        cluster.nodes[victim].host.kill();
        cluster.nodes[victim].host.restart();
        self.set_faulty(false);
    }

    pub(super) fn own(&self) -> Store {
        self.own.clone().expect("the cluster has a bucket")
    }

    /// Retention by time is off, because the wall clock jumps. Restores have consent, and their records are checked.
    pub(super) fn settings(&self) -> String {
        if self.own.is_none() && self.source.is_none() {
            return String::new();
        }
        let time =
            self.restore_time.map(|time| format!("klamm.restore.time=@{}\n", time.0)).unwrap_or_default();
        format!(
            "klamm.bucket.object.bytes={}\nklamm.bucket.cache.bytes=2000000\nklamm.backup.interval.ms={}\n\
             klamm.bucket.archive.interval.ms={}\nlog.retention.check.interval.ms=1000\nlog.retention.ms=-1\n\
             klamm.bucket.scrub.interval.ms=20000\nklamm.backup.history.ms={}\nklamm.restore.accept.loss=true\n{time}",
            self.object_bytes, self.round_ms, self.archive_ms, self.history_ms
        )
    }

    pub(super) fn stores(&self, world: &World) -> Stores {
        let open = |store: &Store| -> OpenStore {
            let client = store.client(world);
            Arc::new(move || Ok(Arc::clone(&client)))
        };

        let ancestry = self.source.iter().flat_map(Store::ancestry);
        let parents: BTreeMap<_, _> = ancestry.map(|store| (store.url(), open(store))).collect();
        Stores {
            own: self.own.as_ref().map(open),
            source: self.source.as_ref().map(open),
            parents: Some(Arc::new(move |url| Arc::clone(&parents[url]))),
            transit: None,
        }
    }

    pub(super) fn attach(&self, cluster: &Cluster) {
        cluster.nodes.iter().for_each(|node| node.set_buckets(self.clone()));
    }

    /// Returns false if there is no bucket.
    pub(super) fn set_faulty(&self, is_faulty: bool) -> bool {
        self.own.iter().chain(&self.source).map(|store| store.set_faulty(is_faulty)).count() > 0
    }

    pub(super) fn result(&self) -> Result<(), Violation> {
        self.own.iter().chain(&self.source).try_for_each(Store::result)
    }
}

pub(super) async fn play(simulation: Simulation) -> Result<(), Violation> {
    let layout = random_layout(&simulation);
    let promise = if layout.compacts { Promise::Metadata } else { Promise::Everything };
    let invariants = Invariants::listen(&simulation, promise);
    let (cluster, buckets) = (Cluster::start(&simulation, layout), Buckets::new(&simulation, None));
    buckets.attach(&cluster);
    let store = buckets.own();
    let workload = start_workload(&simulation, &cluster).await?;
    let disasters = restore::Disasters::watch(&simulation, &cluster, &workload, &store).await?;
    store.set_faulty(true);
    if !layout.compacts && simulation.random().once_in(2) {
        simulation.spawn("tampering", tamper(simulation.clone(), store.clone()));
    }
    let scheduler = FaultScheduler::new(&simulation, &cluster, &workload);
    let faults = scheduler.run(FAULTS).await;
    store.result().and(faults)?;
    store.set_faulty(false);
    scheduler.wait_for_voters().await?;
    let finished = workload.finish(&simulation).await;
    store.result().and(finished)?;
    count_records(&simulation, &workload);
    invariants.result()?;
    simulation.set_tap(Arc::new(|_, _| {})); // the rules know nothing of a second cluster
    check_orphans(&simulation, &cluster, &store).await?;
    disasters.restore().await
}

/// The heads of compacted logs are left alone: their leaders upload them again, but their past is lost with them.
async fn tamper(simulation: Simulation, store: Store) {
    for _ in 0..TAMPERINGS {
        let millis = simulation.random().within(1000..6000);
        simulation.sleep(Duration::from_millis(millis)).await;
        store.lose_entry();

        let partition = PartitionIndex(simulation.random().within(0..2) as i32);
        if let Some(topic) = store.topic_id(TOPIC) {
            store.tamper_with_head(TopicIdPartition { topic, partition });
        }
    }
}

fn random_layout(simulation: &Simulation) -> Layout {
    let layout = Layout::of_any_durability(simulation);
    let kind = simulation.random().within(0..5);
    match kind {
        0 => Layout { compacts: true, ..layout },
        1 => Layout { two_directories: false, ..Layout::with_moves(simulation) },
        2 => Layout { extra_faults: DEPOSES, brokers: 5, lag_ms_max: 1_000, ..layout },
        _ => layout,
    }
}

async fn start_workload(simulation: &Simulation, cluster: &Cluster) -> Result<Workload, Violation> {
    let layout = cluster.layout;
    let config = WorkloadConfig {
        partitions: 2,
        replicas: layout.replicas(),
        racks: false,
        commits: true,
        looks_up_coordinators: false,
        deletes: layout.moves,
        retention_bytes: (layout.moves && simulation.random().once_in(2)).then_some(900_000),
        directories: layout.directories(),
        delete_retention_ms: layout.delete_retention_ms(),
    };
    let workload = Workload::start(simulation, &cluster.hosts(), config).await?;
    workload.shared().set_bucket();
    if !layout.compacts {
        enable_tiering(&workload, TOPIC).await?;
    }
    Ok(workload)
}

/// Keeps only the active segment on the disks.
pub(super) async fn enable_tiering(workload: &Workload, topic: &str) -> Result<(), Violation> {
    let settings =
        [("remote.storage.enable", "true"), ("local.retention.bytes", "1"), ("segment.index.bytes", "96")];
    let configs = settings.map(|(name, value)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    });
    let resource =
        AlterConfigsResource { resource_type: 2, resource_name: topic.into(), configs: configs.into() };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let (world, brokers) = (workload.world(), &workload.shared().brokers);
    insist(world, "tiering is not turned on", || async {
        let response = Client::connect_to_any(world, brokers).await.ok()?.call(1, &request).await.ok()?;
        (response.responses.first()?.error_code == 0).then_some(())
    })
    .await
}

/// Repeats an attempt until it has a result.
async fn insist<T, F>(world: &World, failure: &str, attempt: impl Fn() -> F) -> Result<T, Violation>
where
    F: Future<Output = Option<T>>,
{
    let deadline = world.clock.now().mono.plus(RECOVERY_LIMIT);
    while world.clock.now().mono < deadline {
        if let Some(result) = attempt().await {
            return Ok(result);
        }
        world.sleep(CHECK).await;
    }
    Err(Violation(format!("{failure} after {RECOVERY_LIMIT:?}")))
}

/// An object that arrives very late stays until the next leadership or the daily sweep, so all brokers restart.
async fn check_orphans(simulation: &Simulation, cluster: &Cluster, store: &Store) -> Result<(), Violation> {
    simulation.sleep(Duration::from_secs(20)).await;
    for node in &cluster.nodes {
        node.host.kill();
        node.host.restart();
    }
    let deadline = simulation.elapsed() + RECOVERY_LIMIT;
    loop {
        simulation.sleep(10 * CHECK).await;
        store.result()?;
        let contents = store.contents();
        match rules::orphans(&contents) {
            orphans if orphans.is_empty() => return Ok(()),
            orphans if simulation.elapsed() > deadline => {
                return Err(Violation(format!("orphans: {orphans:?}")));
            }
            _ => {}
        }
    }
}
