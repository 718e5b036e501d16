//! The brokers of a run, their hosts, and the settings of the cluster.

use super::{
    fault_classes::{Fault, MOVES},
    faults::{LOG_DIRECTORY, SECOND_DIRECTORY},
    node,
};
use crate::{Host, Random, Simulation};
use klamm_types::Uuid;
use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::Notify;

/// Maximum drift of the clocks in parts per million, as for clocks that NTP adjusts (adjtimex(2)).
const DRIFT_PPM: u64 = 500;

const SHORT_SESSION_MS: u64 = 600;

/// Meaning of an acknowledgement (`klamm.durability`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The record is in the page cache of all in-sync replicas.
    Replicated,
    /// The record is on the disks of all in-sync replicas.
    Fsync,
}

/// Settings of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    /// Number of brokers. Their ids begin at 1.
    pub brokers: i32,
    /// Default durability of topics, including the internal ones.
    pub durability: Durability,
    /// `klamm.durability` is `auto`, which means `fsync` without racks.
    pub has_default_durability: bool,
    /// `replica.lag.time.max.ms`
    pub lag_ms_max: u64,
    /// `metadata.log.max.record.bytes.between.snapshots`
    pub snapshot_bytes: u64,
    /// `klamm.unflushed.bytes`. The sizes of the journal follow it.
    pub unflushed_bytes: u64,
    /// `klamm.journal.max.bytes.per.second`
    pub journal_rate: u64,
    /// `klamm.controller.step.partitions`
    pub step_partitions: u32,
    /// For this long after a start, logs are opened only on demand.
    pub open_delay: Option<Duration>,
    /// Each broker has its own rack, and consumers read from the replica in their rack (KIP-392).
    pub racks: bool,
    /// Each broker has its own rack, and topics are replicated through a bucket with this additional latency.
    pub transit_latency: Option<Duration>,
    /// All brokers begin with an older release, and are upgraded one after the other.
    pub mixed: bool,
    /// Faults in addition to those of all cluster scenarios.
    pub(super) extra_faults: &'static [Fault],
    /// Groups look up their coordinator before each commit.
    pub looks_up_coordinators: bool,
    /// An administrator reassigns partitions, and deletes records and topics.
    pub moves: bool,
    /// The brokers serve the schema registry.
    pub registry: bool,
    /// Each broker has two log directories.
    pub two_directories: bool,
    /// The topic is compacted.
    pub compacts: bool,
    /// The clients use transactions.
    pub transactions: bool,
    /// `klamm.leader.demotion.enable`
    pub demotes: bool,
    /// `klamm.health.interval.ms`. The checks change nothing, so most scenarios save their time.
    pub health_interval_ms: u64,
    /// `broker.session.timeout.ms`, or its default. With a short one, more faults end in a failover.
    pub session_ms: Option<u64>,
    /// Node 1 is only a controller, and the others are only brokers.
    pub has_dedicated_controller: bool,
    /// The second cluster of a run, with host names and a cluster id of its own.
    pub is_standby: bool,
    /// Further lines of `server.properties`.
    pub settings: &'static str,
}

impl Layout {
    /// A cluster of one broker.
    #[must_use]
    pub fn single(durability: Durability) -> Self {
        Self {
            brokers: 1,
            durability,
            has_default_durability: false,
            lag_ms_max: 30_000,
            snapshot_bytes: 20 << 20,
            unflushed_bytes: 100_000,
            journal_rate: 48 << 20,
            step_partitions: 5000,
            open_delay: None,
            racks: false,
            transit_latency: None,
            mixed: false,
            extra_faults: &[],
            looks_up_coordinators: false,
            moves: false,
            registry: false,
            two_directories: false,
            compacts: false,
            transactions: false,
            demotes: true,
            health_interval_ms: 0,
            session_ms: Some(SHORT_SESSION_MS),
            has_dedicated_controller: false,
            is_standby: false,
            settings: "",
        }
    }

    /// A random cluster of 1 to 5 brokers. Most have three.
    #[must_use]
    pub fn random(simulation: &Simulation, durability: Durability) -> Self {
        let mut random = simulation.random();
        Self {
            brokers: [1, 2, 3, 3, 3, 3, 4, 5][random.within(0..8) as usize],
            lag_ms_max: random.by_magnitude(1_000..30_000),
            snapshot_bytes: random.by_magnitude(2_000..200_000),
            step_partitions: if random.fork(0).once_in(4) { 2 } else { 5000 },
            open_delay: random.fork(1).once_in(4).then_some(Duration::from_secs(2)),
            session_ms: (!random.fork(2).once_in(4)).then_some(SHORT_SESSION_MS),
            ..Self::single(durability).with_random_journal(&random)
        }
    }

    /// A random cluster for the scenario of a feature. One in three waits for the disk, as all do without racks.
    #[must_use]
    pub fn of_any_durability(simulation: &Simulation) -> Self {
        let waits = simulation.random().fork(4).once_in(3);
        let layout = Self::random(simulation, if waits { Durability::Fsync } else { Durability::Replicated });
        Self { has_default_durability: false, ..layout } // the scenario may add racks
    }

    /// With `klamm.durability=fsync`, the journal gets files of a few frames or of hundreds, and a rate that the
    /// producers may exceed. Half of the clusters leave the durability to the brokers.
    #[must_use]
    pub fn with_random_journal(self, random: &Random) -> Self {
        if self.durability != Durability::Fsync {
            return self;
        }

        let mut random = random.fork(3);
        let journal_rate =
            if random.once_in(3) { random.by_magnitude(1_000..1_000_000) } else { self.journal_rate };
        let unflushed_bytes = random.by_magnitude(30_000..2_000_000);
        Self { unflushed_bytes, journal_rate, has_default_durability: random.once_in(2), ..self }
    }

    /// A random cluster for reassignments: 3 to 5 brokers, and more brokers than replicas. One in two uses
    /// `klamm.durability=fsync`, one in three has two log directories.
    #[must_use]
    pub fn with_moves(simulation: &Simulation) -> Self {
        let layout = Self::random(simulation, Durability::Replicated);
        let mut random = simulation.random();
        Self {
            brokers: [3, 3, 4, 4, 5][random.within(0..5) as usize],
            durability: if random.once_in(2) { Durability::Fsync } else { Durability::Replicated },
            moves: true,
            extra_faults: MOVES,
            two_directories: random.once_in(3),
            ..layout
        }
        .with_random_journal(&random)
    }

    /// Name of a node's host.
    #[must_use]
    pub fn host(&self, id: i32) -> String {
        if self.is_standby { format!("standby-{id}") } else { node::name(id) }
    }

    /// Number of voters of the metadata quorum. They have the lowest ids; the other nodes are observers.
    #[must_use]
    pub fn voters(&self) -> i32 {
        if self.has_dedicated_controller {
            return 1;
        }
        if self.brokers % 2 == 0 { self.brokers - 1 } else { self.brokers }
    }

    /// Number of replicas of each partition.
    #[must_use]
    pub fn replicas(&self) -> i16 {
        let most = if self.moves { self.brokers - 1 } else { self.brokers }; // a reassignment needs a spare broker
        most.min(3) as i16
    }

    /// Log directories of each broker. The first has the metadata log.
    #[must_use]
    pub fn directories(&self) -> &'static [&'static str] {
        if self.two_directories { &[LOG_DIRECTORY, SECOND_DIRECTORY] } else { &[LOG_DIRECTORY] }
    }

    /// `delete.retention.ms` of the topic, if it is compacted. Most faults keep a replica away for longer.
    #[must_use]
    pub fn delete_retention_ms(&self) -> Option<i64> {
        self.compacts.then_some(500)
    }

    /// `min.insync.replicas`: two where possible, so that an acknowledged record survives the loss of one disk.
    #[must_use]
    pub fn in_sync_min(&self) -> i16 {
        self.replicas().min(2)
    }
}

/// State that a node shares with its program.
#[derive(Debug, Default)]
pub(super) struct NodeState {
    /// Requests an orderly shutdown (SIGTERM).
    pub stop: Notify,
    /// The first volume was lost. The node must then join the existing quorum instead of forming a new one.
    pub volume_lost: AtomicBool,
    /// The node starts with the older release.
    pub older: AtomicBool,
    /// The broker reported a clean shutdown when it ended.
    pub clean: AtomicBool,
    pub buckets: std::sync::Mutex<super::bucket::Buckets>,
    /// The running broker, for checks of state that no request returns.
    pub broker: std::sync::Mutex<std::sync::Weak<klamm_server::state::Broker>>,
}

#[derive(Clone, Debug)]
pub struct Node {
    pub id: i32,
    pub host: Host,
    state: Arc<NodeState>,
}

impl Node {
    /// Begins an orderly shutdown. Has no effect while the broker is starting.
    pub fn stop(&self) {
        self.state.stop.notify_waiters();
    }

    /// Returns whether the last shutdown was clean, with everything synced to disk.
    pub fn is_clean(&self) -> bool {
        self.state.clean.load(Ordering::Relaxed)
    }

    pub(super) fn broker(&self) -> Option<Arc<klamm_server::state::Broker>> {
        self.state.broker.lock().expect("nothing panics under it").upgrade()
    }

    /// Sets the buckets for the next start.
    pub(super) fn set_buckets(&self, buckets: super::bucket::Buckets) {
        *self.state.buckets.lock().expect("nothing panics under it") = buckets;
    }

    /// Ends the process and replaces the volume. The next start forms a new cluster with the other nodes.
    pub(super) fn destroy(&self) {
        self.host.kill();
        self.state.volume_lost.store(false, Ordering::Relaxed);
        self.host.replace_disk();
    }

    /// Selects the release for the next start.
    pub fn set_older(&self, older: bool) {
        self.state.older.store(older, Ordering::Relaxed);
    }

    /// Returns whether the next start uses the older release.
    #[must_use]
    pub fn is_older(&self) -> bool {
        self.state.older.load(Ordering::Relaxed)
    }

    /// Replaces the volume by an empty one. The process must not be running.
    pub fn lose_volume(&self) {
        self.state.volume_lost.store(true, Ordering::Relaxed);
        self.host.replace_disk();
    }

    /// Reads the directory id from the disk. Returns `None` if the disk is not formatted.
    #[must_use]
    pub fn directory(&self) -> Option<Uuid> {
        let bytes = self.host.read_file(&Path::new(LOG_DIRECTORY).join("meta.properties")).ok()?;
        let text = String::from_utf8(bytes).ok()?;
        text.lines().find_map(|line| line.strip_prefix("directory.id="))?.parse().ok()
    }
}

#[derive(Clone, Debug)]
pub struct Cluster {
    pub layout: Layout,
    /// Brokers, in the order of their ids.
    pub nodes: Vec<Node>,
}

impl Cluster {
    /// Starts all brokers on empty disks.
    #[must_use]
    pub fn start(simulation: &Simulation, layout: Layout) -> Self {
        let transit = layout.transit_latency.map(|latency| super::transit::Transit::new(simulation, latency));
        let nodes = (1..=layout.brokers).map(|id| {
            let host = simulation.host(&layout.host(id));
            let state = Arc::<NodeState>::default();
            let drift = simulation.random().fork(id as u64).within(0..2 * DRIFT_PPM + 1);
            host.drift_clock(drift as i32 - DRIFT_PPM as i32);
            host.delay_background_work(layout.open_delay.unwrap_or_default());
            state.older.store(layout.mixed, Ordering::Relaxed);
            for path in &layout.directories()[1..] {
                host.mount(Path::new(path)).expect("the disk is empty");
            }
            let shared = state.clone();
            let transit = transit.clone();
            host.start(move |world| node::run(world, layout, id, shared.clone(), transit.clone()));
            Node { id, host, state }
        });
        Self { layout, nodes: nodes.collect() }
    }

    /// Starts a cluster of one broker on a host that has a copy of its disk.
    #[cfg(test)]
    pub fn start_copy(layout: Layout, host: Host) -> Self {
        let state = Arc::<NodeState>::default();
        let shared = state.clone();
        host.start(move |world| node::run(world, layout, 1, shared.clone(), None));
        Self { layout, nodes: vec![Node { id: 1, host, state }] }
    }

    #[must_use]
    pub fn hosts(&self) -> Vec<Host> {
        self.nodes.iter().map(|node| node.host.clone()).collect()
    }

    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.host.name().to_owned()).collect()
    }

    /// Returns id and directory id of the nodes that should be voters, or `None` if one of them is not formatted.
    #[must_use]
    pub fn voters(&self) -> Option<Vec<(i32, Uuid)>> {
        let voters = self.nodes.iter().filter(|node| node.id <= self.layout.voters());
        voters.map(|node| Some((node.id, node.directory()?))).collect()
    }
}
