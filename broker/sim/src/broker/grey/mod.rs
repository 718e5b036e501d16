//! Liveness during grey failures.
//!
//! One broker at a time is half dead. The others are a healthy and connected majority, and each partition has two
//! replicas on them. So each partition must accept writes within a bound, while the fault lasts.

#[cfg(test)]
mod tests;
mod writers;

use super::{
    Client,
    client::PORT,
    cluster::{Cluster, Durability, Layout, Node},
    scenarios::count_records,
    workload::{Workload, WorkloadConfig},
};
use crate::{
    Simulation, Violation,
    invariants::{Invariants, Promise},
};
use klamm_metadata::Partition;
use klamm_protocol::{
    CreateTopicsRequest,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
};
use klamm_world::World;
use std::{path::Path, sync::Arc, time::Duration};
use writers::{TOPIC, Writers};

const POLL: Duration = Duration::from_millis(100);

/// The time in which a broker returns to all ISRs after its fault, with the back-off of a few relapses.
const RETURN_MAX: Duration = Duration::from_secs(60);

const SLOW_WRITE: Duration = Duration::from_millis(700);
const FAULTS: usize = 3;

const LONG_SESSIONS: &str = "broker.session.timeout.ms=9000\n";
const SHORT_SESSIONS: &str = "broker.session.timeout.ms=600\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GreyFault {
    HangingDisk(&'static str),
    SlowDisk(&'static str),
    /// Other brokers cannot connect to the victim's listener. Clients and controllers can.
    Unreachable,
    /// Nor can the victim connect to theirs.
    CutFromBrokers,
    /// Nothing that the victim sends arrives at the next node.
    OneWay,
    /// Nothing arrives at the victim from any node.
    Deaf,
    ClockJump {
        days: i64,
    },
}

impl GreyFault {
    /// The longest time for which a partition may accept no writes.
    fn bound(self, layout: &Layout) -> Duration {
        Duration::from_secs(match self {
            Self::SlowDisk(_) => 20,
            // the controller cannot tell a broker that it does not hear from a paused one, and waits for its session
            Self::OneWay | Self::Deaf if layout.settings != SHORT_SESSIONS => 17,
            _ => 8,
        })
    }

    /// Records with `acks=1` cannot leave a leader whose links are cut.
    fn spares_links(self) -> bool {
        matches!(self, Self::HangingDisk(_) | Self::SlowDisk(_) | Self::ClockJump { .. })
    }
}

/// A cluster with a writer for each partition.
struct GreyCluster {
    simulation: Simulation,
    cluster: Cluster,
    world: World,
    writers: Writers,
}

pub(super) async fn random(simulation: Simulation) -> Result<(), Violation> {
    let mut random = simulation.random().fork(74);
    let durability = if random.once_in(3) { Durability::Fsync } else { Durability::Replicated };
    let brokers = [3, 3, 4, 5][random.within(0..4) as usize];
    let settings = if random.once_in(3) { SHORT_SESSIONS } else { LONG_SESSIONS };
    let layout =
        Layout { brokers, settings, two_directories: random.once_in(2), ..Layout::single(durability) };
    let layout = Layout { racks: random.once_in(2), ..layout }.sometimes_through_bucket(&simulation);

    let invariants = Invariants::listen(&simulation, Promise::Everything);
    let grey = GreyCluster::start(&simulation, layout).await?;
    let config = WorkloadConfig {
        partitions: 2,
        replicas: layout.replicas(),
        racks: false,
        commits: true,
        looks_up_coordinators: false,
        deletes: false,
        retention_bytes: None,
        directories: layout.directories(),
        delete_retention_ms: None,
    };
    let workload = Workload::start(&simulation, &grey.cluster.hosts(), config).await?;

    for _ in 0..FAULTS {
        let victim = &grey.cluster.nodes[random.within(0..brokers as u64) as usize];
        let directory = layout.directories()[random.within(0..layout.directories().len() as u64) as usize];
        let faults = [
            GreyFault::HangingDisk(directory),
            GreyFault::HangingDisk(directory),
            GreyFault::SlowDisk(directory),
            GreyFault::Unreachable,
            GreyFault::CutFromBrokers,
            GreyFault::OneWay,
            GreyFault::Deaf,
            GreyFault::ClockJump { days: random.within(0..61) as i64 - 30 },
        ];
        let fault = faults[random.within(0..faults.len() as u64) as usize];
        let acks = if fault.spares_links() && random.once_in(2) { 1 } else { -1 };

        grey.survive(victim, fault, acks).await?;
    }

    workload.finish(&simulation).await?;
    count_records(&simulation, &workload);
    invariants.result()
}

impl GreyCluster {
    /// Each broker leads two partitions.
    async fn start(simulation: &Simulation, layout: Layout) -> Result<Self, Violation> {
        let cluster = Cluster::start(simulation, layout);
        while !cluster.nodes.iter().all(|node| node.broker().is_some()) {
            simulation.sleep(POLL).await;
        }

        let world = simulation.host("writers").boot();
        let num_partitions = layout.brokers * 2;
        let writers = Writers::start(simulation, &world, &cluster.names(), num_partitions as usize);
        let grey = Self { simulation: simulation.clone(), cluster, world, writers };

        grey.create_topic(TOPIC, num_partitions).await;
        grey.wait_until_whole(RETURN_MAX).await?;
        Ok(grey)
    }

    /// The writers notice if this fails.
    async fn create_topic(&self, name: &'static str, num_partitions: i32) {
        let mut topic =
            CreatableTopic { name: name.into(), num_partitions, replication_factor: 3, ..Default::default() };
        if self.cluster.layout.transit_latency.is_some() {
            // The writers could not tell a bucket's delay from a slow disk. The workload's topic takes the bucket.
            let (name, value) = ("klamm.replication.transport".into(), Some("direct".into()));
            topic.configs.push(CreatableTopicConfig { name, value });
        }

        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };

        if let Ok(mut client) = Client::connect_to_any(&self.world, &self.cluster.names()).await {
            let _ = client.call(5, &request).await;
        }
    }

    /// Checks the writers during a fault, and until the victim has returned by itself.
    async fn survive(&self, victim: &Node, fault: GreyFault, acks: i16) -> Result<(), Violation> {
        let bound = fault.bound(&self.cluster.layout);
        let duration = bound + Duration::from_secs(2);

        let episode = async {
            self.writers.set_acks(acks);
            self.watch(Duration::from_secs(5), RETURN_MAX).await?;

            self.inject(victim, fault, duration);
            self.watch(duration, bound).await?;

            self.simulation.heal();
            if let GreyFault::ClockJump { days } = fault {
                self.inject(victim, GreyFault::ClockJump { days: -days }, Duration::ZERO);
            }
            self.wait_until_whole(bound).await
        };

        let describe =
            |Violation(text)| Violation(format!("{fault:?} on broker {}, acks={acks}: {text}", victim.id));
        episode.await.map_err(describe)
    }

    /// A fault of a disk ends after `duration`, and one of the links with [`Simulation::heal`].
    fn inject(&self, victim: &Node, fault: GreyFault, duration: Duration) {
        let simulation = &self.simulation;
        let host = &victim.host;
        let nodes = &self.cluster.nodes;
        let others = nodes.iter().filter(|other| other.id != victim.id).map(|other| &other.host);
        simulation.note(&format!("fault: {fault:?} on {}", host.name()));

        match fault {
            GreyFault::HangingDisk(path) => host.block_writes(Path::new(path), duration, duration),
            GreyFault::SlowDisk(path) => host.block_writes(Path::new(path), SLOW_WRITE, duration),
            GreyFault::Unreachable => others.for_each(|other| simulation.close_port(other, host, PORT)),
            GreyFault::CutFromBrokers => others.for_each(|other| {
                simulation.close_port(other, host, PORT);
                simulation.close_port(host, other, PORT);
            }),
            GreyFault::OneWay => simulation.cut(host, &nodes[victim.id as usize % nodes.len()].host),
            GreyFault::Deaf => others.for_each(|other| simulation.cut(other, host)),
            GreyFault::ClockJump { days } => host.jump_clock(days * 86_400_000),
        }
    }

    async fn watch(&self, duration: Duration, bound: Duration) -> Result<(), Violation> {
        let end = self.simulation.elapsed() + duration;
        while self.simulation.elapsed() < end {
            self.simulation.sleep(POLL).await;
            self.writers.check(bound)?;
        }
        Ok(())
    }

    async fn wait_until_whole(&self, bound: Duration) -> Result<(), Violation> {
        let end = self.simulation.elapsed() + RETURN_MAX;
        let is_whole = |node: &Node| {
            let partitions = partitions(node);
            let is_healthy =
                node.broker().is_some_and(|broker| broker.demotion_report() == Default::default());
            is_healthy
                && !partitions.is_empty()
                && partitions.iter().all(|one| one.isr.len() == one.replicas.len())
        };

        while !self.cluster.nodes.iter().all(is_whole) {
            if self.simulation.elapsed() > end {
                return Err(Violation(format!("replicas are not in sync after {RETURN_MAX:?}")));
            }
            self.watch(POLL, bound).await?;
        }
        Ok(())
    }
}

/// The partitions of the writers, as `node` knows them.
fn partitions(node: &Node) -> Vec<Arc<Partition>> {
    let image = node.broker().map(|broker| broker.metadata.image()).unwrap_or_default();
    image.topic(TOPIC).into_iter().flat_map(|topic| &topic.partitions).cloned().collect()
}
