//! The scenarios `standby`, `diverged` and `rejoins`: one cluster copies another (docs/internals/standby.md).
//!
//! In `standby` both clusters and the links between them have faults, and the copy is promoted. [`logs`] checks that it
//! was a prefix of its source throughout, and [`pipeline`] that its group offsets and log starts skip no input.

mod diverged;
mod logs;
mod pipeline;
mod rejoins;

pub(super) use diverged::play as play_diverged;
pub(super) use rejoins::play as play_rejoins;

use super::{
    client::Client,
    cluster::{Cluster, Layout},
    fault_scheduler::{CHECK, FaultScheduler},
    faults::pause,
    sdk,
    transactions::{self, Writers},
    workload::{RECOVERY_LIMIT, TOPIC, Workload, WorkloadConfig, create_topic},
};
use crate::{Host, Simulation, Violation};
use klamm_private::{ChangeStandby, DescribeStandby, PrivateRequest, StandbyAction};
use klamm_protocol::InitProducerIdRequest;
use klamm_sdk::Watermarks;
use klamm_types::PartitionIndex;
use logs::{Log, Observer};
use std::{collections::BTreeSet, time::Duration};

const FAULTS: u32 = 8;
const INIT_VERSION: i16 = 4;

/// Longer than all jumps of the clocks together, so that no copy has a reason to stop.
const TOMBSTONES_STAY_MS: i64 = 10_000_000_000;

const STANDBY_SETTINGS: &str = "klamm.standby.bootstrap.servers=broker-1:9092,broker-2:9092,broker-3:9092\n\
     klamm.standby.interval.ms=300\n";

/// A cluster with the host of its clients.
#[derive(Clone)]
struct Site {
    simulation: Simulation,
    cluster: Cluster,
    workload: Workload,
}

impl Site {
    fn start_standby(simulation: &Simulation, source: Layout) -> Self {
        let cluster =
            Cluster::start(simulation, Layout { is_standby: true, settings: STANDBY_SETTINGS, ..source });
        let workload = Workload::without_clients(simulation, "spectator", &cluster.hosts(), config(&source));

        Self { simulation: simulation.clone(), cluster, workload }
    }

    fn client(&self) -> klamm_sdk::Cluster {
        klamm_sdk::Cluster::new(self.workload.world().clone(), sdk::settings(&self.cluster.names(), 0))
    }

    async fn call<R: PrivateRequest>(&self, request: &R) -> Option<R::Response> {
        self.client().call(None, request).await.ok()?.ok()
    }

    /// Repeats an attempt after the last fault. A broker may have ended because of an earlier one.
    async fn eventually<T, F: Future<Output = Option<T>>>(
        &self,
        failure: &str,
        attempt: impl Fn() -> F,
    ) -> Result<T, Violation> {
        let deadline = self.simulation.elapsed() + RECOVERY_LIMIT;
        while self.simulation.elapsed() < deadline {
            self.cluster.hosts().iter().filter(|host| !host.is_running()).for_each(Host::restart);
            if let Some(found) = attempt().await {
                return Ok(found);
            }
            self.simulation.sleep(2 * CHECK).await;
        }

        let status = self.call(&DescribeStandby).await;
        Err(Violation(format!("{failure} {RECOVERY_LIMIT:?} after the last fault: {status:?}")))
    }

    async fn read(&self, topic: &str, partition: i32) -> Result<Log, Violation> {
        let failure = format!("{topic}-{partition} cannot be read");
        self.eventually(&failure, || logs::read(&self.workload, topic, partition, 0)).await
    }

    async fn bounds(&self, topic: &str) -> Result<Watermarks, Violation> {
        let (client, keys) = (self.client(), [(topic.into(), PartitionIndex(0))]);
        let bounds = || async { client.watermarks(&keys).await.ok()?.remove(&keys[0]) };
        self.eventually(&format!("{topic} has no bounds"), bounds).await
    }

    /// Returns `None` until the promotion has ended.
    async fn promote(&self, action: StandbyAction) -> Option<()> {
        let request = ChangeStandby { is_forced: action == StandbyAction::Failover, ..action.into() };
        self.call(&request).await?.is_empty().then_some(())
    }

    async fn has_caught_up(&self) -> Option<()> {
        let status = self.call(&DescribeStandby).await?;
        status
            .rpo_millis
            .and(status.offsets_age_millis)
            .filter(|_| status.topics.len() == TOPICS.len() + 1)
            .map(drop)
    }

    async fn leader_of(&self, topic: &str) -> Option<String> {
        let mut client = Client::connect_to_any(self.workload.world(), &self.cluster.names()).await.ok()?;
        client.leader_host(topic, 0).await.ok()
    }

    async fn new_producer_id(&self) -> Option<i64> {
        let mut client = Client::connect_to_any(self.workload.world(), &self.cluster.names()).await.ok()?;
        let request = InitProducerIdRequest {
            transactional_id: None,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };

        let response = client.call(INIT_VERSION, &request).await.ok()?;
        (response.error_code == 0).then_some(response.producer_id)
    }

    /// Injects faults, and returns when they are over.
    fn suffer_faults(&self, count: u32) -> impl Future<Output = Result<(), Violation>> + use<> {
        let scheduler = FaultScheduler::new(&self.simulation, &self.cluster, &self.workload);
        async move {
            scheduler.run(count).await?;
            scheduler.wait_for_voters().await
        }
    }
}

/// The topics with their numbers of partitions, except for the one that the pipeline purges.
const TOPICS: [(&str, i32); 3] =
    [(TOPIC, 1), (pipeline::OUTPUT, 1), (transactions::TOPIC, transactions::PARTITIONS)];

fn config(layout: &Layout) -> WorkloadConfig {
    WorkloadConfig {
        partitions: 1,
        replicas: layout.replicas(),
        racks: false,
        commits: false,
        looks_up_coordinators: false,
        deletes: false,
        retention_bytes: None,
        directories: layout.directories(),
        delete_retention_ms: layout.compacts.then_some(TOMBSTONES_STAY_MS),
    }
}

pub(super) async fn play(simulation: Simulation) -> Result<(), Violation> {
    let random = Layout::of_any_durability(&simulation);
    let compacts = simulation.random().once_in(3);
    let layout = Layout { brokers: random.brokers.min(3), transactions: true, compacts, ..random };
    let uncompacted = Layout { compacts: false, ..layout };

    let cluster = Cluster::start(&simulation, layout);
    let workload = Workload::start(&simulation, &cluster.hosts(), config(&layout)).await?;
    for topic in [pipeline::REPARTITION, pipeline::OUTPUT] {
        create_topic(workload.world(), &cluster.names(), topic, config(&uncompacted)).await?;
    }
    let writers = Writers::start(&workload, &uncompacted).await?;
    let source = Site { simulation: simulation.clone(), cluster, workload };
    let pipeline = pipeline::Pipeline::start(&source);

    let standby = Site::start_standby(&simulation, layout);
    if simulation.random().once_in(2) {
        links(&source, &standby.cluster.hosts())
            .for_each(|(one, other)| simulation.slow_link(&one, &other, Duration::from_millis(100)));
    }
    let observer = Observer::start(&standby);
    standby.eventually("the standby has not caught up", || standby.has_caught_up()).await?;

    let is_planned = simulation.random().once_in(3);
    let disturbance = disturb(&source, &standby, is_planned);
    let (of_source, of_standby, ()) =
        tokio::join!(biased; source.suffer_faults(FAULTS), standby.suffer_faults(FAULTS), disturbance);
    of_source.and(of_standby)?;
    simulation.heal();

    source.workload.shared().stop();
    let have_ended = || async { (writers.have_ended() && pipeline.has_ended()).then_some(()) };
    source.eventually("the writers do not end", have_ended).await?;
    let action = if is_planned { StandbyAction::Promote } else { StandbyAction::Failover };
    standby.eventually("the promotion has not ended", || standby.promote(action)).await?;
    simulation.trace().count_reached(&format!("standby: {}", action.name()));
    standby.workload.shared().stop();

    check_logs(&source, &standby, &observer, is_planned).await?;
    pipeline::check(&source, &standby, is_planned).await?;
    writers.check_copy(&standby.workload, is_planned).await?;
    source.workload.result().and(standby.workload.result())
}

/// The links from `hosts` of the standby to all brokers of the source.
fn links(source: &Site, hosts: &[Host]) -> impl Iterator<Item = (Host, Host)> {
    let theirs = source.cluster.hosts();
    hosts.iter().flat_map(move |ours| theirs.clone().into_iter().map(move |other| (ours.clone(), other)))
}

/// Cuts links between the clusters. Unless the promotion is planned, a failover begins during the last cut.
async fn disturb(source: &Site, standby: &Site, is_planned: bool) {
    let simulation = &standby.simulation;
    let hosts = standby.cluster.hosts();
    let cuts = simulation.random().within(1..5);

    for remaining in (0..cuts).rev() {
        pause(simulation, 100..5_000).await;
        let first = simulation.random().within(0..hosts.len() as u64) as usize;
        let victims = if simulation.random().once_in(3) { &hosts[..] } else { &hosts[first..=first] };

        let mut cut = Vec::from_iter(links(source, victims));
        let hits_output = simulation.random().once_in(2);
        if hits_output && let Some(leader) = source.leader_of(pipeline::OUTPUT).await {
            // The output falls behind, while the copies of other brokers' partitions go on.
            cut = links(source, &hosts).filter(|(_, theirs)| theirs.name() == leader).collect();
        }

        simulation.trace().count_injected("LinkToSource");
        cut.iter().for_each(|(ours, theirs)| simulation.cut(theirs, ours));
        pause(simulation, 1_000..8_000).await;
        if remaining == 0 && !is_planned {
            simulation.note("failover");
            standby.promote(StandbyAction::Failover).await;
        }
        cut.iter().for_each(|(ours, theirs)| simulation.heal_link(theirs, ours));
    }
}

async fn check_logs(
    source: &Site,
    standby: &Site,
    observer: &Observer,
    is_planned: bool,
) -> Result<(), Violation> {
    let status = standby.eventually("there is no status", || standby.call(&DescribeStandby)).await?;
    let mut producers = BTreeSet::new();

    for (topic, partitions) in TOPICS {
        let fork = status.topics.iter().find(|one| one.name == topic).and_then(|one| one.fork.as_ref());
        let fork = fork.ok_or_else(|| Violation(format!("{topic} has no fork: {status:?}")))?;

        for (partition, end) in (0..partitions).zip(&fork.ends) {
            let original = source.read(topic, partition).await?;
            let copy = standby.read(topic, partition).await?;
            let is_compacted = source.cluster.layout.compacts && topic == TOPIC;
            let fail =
                |what: String| Violation(format!("{topic}-{partition} with its fork at {end}: {what}"));

            logs::check_prefix(&observer.seen(topic, partition), &original, *end, is_compacted)
                .map_err(fail)?;
            logs::check_prefix(&copy, &original, *end, is_compacted).map_err(fail)?;
            logs::check_complete(&copy, &original, *end, is_compacted).map_err(fail)?;
            if is_planned && original.end != *end {
                return Err(fail(format!("the source ends at {}", original.end)));
            }
            producers.extend(copy.entries.values().map(|entry| entry.producer));
        }
    }

    // The first batches of such a producer would be taken for duplicates.
    for _ in 0..4 {
        let id = standby.eventually("there is no producer id", || standby.new_producer_id()).await?;
        if producers.contains(&id) {
            return Err(Violation(format!("a new producer gets the mirrored id {id}")));
        }
    }
    Ok(())
}
