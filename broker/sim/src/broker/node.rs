//! The program of a broker's host: configures, formats and runs a broker.

use super::{
    client::PORT,
    cluster::{Durability, Layout, NodeState},
    release::OLDER,
    transit::{self, Transit},
};
use klamm_broker_controller::{self as controller, InitialVoters};
use klamm_server::{HostInfo, Stores, start_with_stores};
use klamm_settings::Settings;
use klamm_types::Uuid;
use klamm_world::World;
use std::sync::{Arc, Weak, atomic::Ordering};

/// The cluster id. It is fixed, so that traces are easier to compare.
const CLUSTER_ID: &str = "c2ltdWxhdGlvbnNpbXVsYQ";
const STANDBY_ID: &str = "c3RhbmRieXN0YW5kYnlzdA";

pub(super) const CONTROLLER_PORT: u16 = 9093;

/// Additional settings of `moves`. The intervals are short enough for a run. Retention by time is off, because the wall clock jumps.
const MOVES: &str = "log.retention.check.interval.ms=1000\nlog.retention.ms=-1\n\
     log.flush.start.offset.checkpoint.interval.ms=2000\n";

/// Additional settings of `compacted`: segments of a few batches, which are compacted at once in small steps.
const COMPACTS: &str = "log.index.size.max.bytes=40\nlog.index.interval.bytes=2048\nlog.cleaner.backoff.ms=300\n\
     log.cleaner.min.cleanable.ratio=0.1\nlog.cleaner.io.buffer.size=16384\nlog.cleaner.threads=2\n";

/// Settings of all other scenarios. Their groups commit too little for a compaction.
const NO_COMPACTION: &str = "log.index.size.max.bytes=400\nlog.cleaner.enable=false\n";

/// Share coordinators write snapshots and prune their logs several times in a run.
const SHARES: &str = "share.coordinator.state.topic.num.partitions=3\n\
     share.coordinator.snapshot.update.records.per.snapshot=20\n\
     share.coordinator.cold.partition.snapshot.interval.ms=2000\nshare.coordinator.state.topic.prune.interval.ms=3000\n";

pub(super) fn name(id: i32) -> String {
    format!("broker-{id}")
}

/// Rack of a broker. Each has its own.
pub(super) fn rack(id: i32) -> String {
    format!("rack-{id}")
}

fn roles(layout: &Layout, id: i32) -> String {
    let (roles, listeners) = match (layout.has_dedicated_controller, id) {
        (false, _) => ("broker,controller", format!("PLAINTEXT://:{PORT},CONTROLLER://:{CONTROLLER_PORT}")),
        (true, 1) => ("controller", format!("CONTROLLER://:{CONTROLLER_PORT}")),
        (true, _) => ("broker", format!("PLAINTEXT://:{PORT}")),
    };
    let advertised = listeners.replace("//", &format!("//{}", layout.host(id)));

    format!("process.roles={roles}\nlisteners={listeners}\nadvertised.listeners={advertised}\n")
}

/// Configuration of a broker. Nodes outside of the initial voters are observers. Small indexes and a small
/// flush limit make every run roll segments and flush often. Timestamps are not limited, because the wall clock jumps.
fn settings(layout: &Layout, id: i32) -> String {
    let roles = roles(layout, id);
    let servers: Vec<String> =
        (1..=layout.voters()).map(|id| format!("{}:{CONTROLLER_PORT}", layout.host(id))).collect();
    let durability = match layout.durability {
        Durability::Replicated => "replicated",
        Durability::Fsync if layout.has_default_durability => "auto",
        Durability::Fsync => "fsync",
    };
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let racks = format!("broker.rack={}\nreplica.selector.class={selector}\n", rack(id));
    let racks = if layout.racks || layout.transit_latency.is_some() { &racks } else { "" };
    let moves = if layout.moves { MOVES } else { "" };
    let compaction = if layout.compacts { COMPACTS } else { NO_COMPACTION };
    format!(
        "node.id={id}\n{racks}{moves}{compaction}{SHARES}{roles}\
         controller.listener.names=CONTROLLER\n\
         controller.quorum.bootstrap.servers={}\nmetadata.log.max.record.bytes.between.snapshots={}\n\
         log.dirs={}\nlog.segment.bytes=1048576\n\
         log.message.timestamp.after.max.ms=9223372036854775807\nreplica.lag.time.max.ms={}\n\
         klamm.durability={durability}\nmin.insync.replicas={}\n\
         offsets.topic.num.partitions=3\noffsets.topic.replication.factor={}\n",
        servers.join(","),
        layout.snapshot_bytes,
        layout.directories().join(","),
        layout.lag_ms_max,
        layout.in_sync_min(),
        layout.replicas(),
    )
}

/// Leaders look for orphans so often that they ask about live transactions too.
fn transaction_settings(layout: &Layout) -> String {
    let (replicas, in_sync) = (layout.replicas(), layout.in_sync_min());
    let text = format!(
        "transaction.state.log.num.partitions=3\ntransaction.state.log.replication.factor={replicas}\n\
         transaction.state.log.min.isr={in_sync}\nklamm.orphan.transaction.check.interval.ms=1000\n\
         transaction.abort.timed.out.transaction.cleanup.interval.ms=100\n"
    );
    if layout.transactions { text } else { String::new() }
}

/// Value of Kafka's option `--initial-controllers`, with fixed directory ids.
fn initial_controllers(layout: &Layout) -> String {
    let voter = |id: i32| {
        let mut directory = *b"directory of -00";
        directory[15] = b'0' + id as u8;
        format!("{id}@{}:{CONTROLLER_PORT}:{}", layout.host(id), Uuid(directory))
    };
    (1..=layout.voters()).map(voter).collect::<Vec<_>>().join(",")
}

/// Formats the disk if it is empty, and runs a broker until it fails or is stopped.
pub(super) async fn run(
    world: World,
    layout: Layout,
    id: i32,
    state: Arc<NodeState>,
    transit: Option<Transit>,
) {
    state.clean.store(false, Ordering::Relaxed);
    *state.broker.lock().expect("nothing panics under it") = Weak::new();
    let mut text = settings(&layout, id) + &transaction_settings(&layout);
    text += &format!("klamm.unflushed.bytes={}\n", layout.unflushed_bytes);
    text += &format!("klamm.journal.max.bytes.per.second={}\n", layout.journal_rate);
    text += &format!("klamm.controller.step.partitions={}\n", layout.step_partitions);
    if layout.open_delay.is_some() {
        text += "klamm.log.lazy.open.threshold=0\n";
    }
    text += &format!("klamm.leader.demotion.enable={}\n", layout.demotes);
    text += &format!("klamm.health.interval.ms={}\n", layout.health_interval_ms);
    if let Some(millis) = layout.session_ms {
        text += &format!("broker.session.timeout.ms={millis}\n");
    }
    text += layout.settings;
    if transit.is_some() {
        text += transit::SETTINGS;
    }
    if layout.registry {
        text += &format!("klamm.registry.listener=0.0.0.0:{}\n", super::schemas::PORT);
    }
    let buckets = state.buckets.lock().expect("nothing panics under it").clone();
    text += &buckets.settings();
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    let mut settings = Settings::new(pairs).expect("the configuration above is valid");
    if state.older.load(Ordering::Relaxed) {
        settings.release = OLDER;
    }
    let initial = if id > layout.voters() || state.volume_lost.load(Ordering::Relaxed) {
        InitialVoters::None
    } else {
        InitialVoters::parse(&settings, &initial_controllers(&layout)).expect("the list above is valid")
    };
    let cluster_id = if layout.is_standby { STANDBY_ID } else { CLUSTER_ID };
    if let Err(error) = controller::format(&world, &settings, cluster_id, &initial) {
        return tracing::error!(%error, "cannot format");
    }
    let host_info = HostInfo { memory_bytes: 512 << 20, hostname: layout.host(id), files_max: 20_000 };
    let stores = Stores { transit: transit.map(|transit| transit.open(&world)), ..buckets.stores(&world) };
    match start_with_stores(world, settings, &host_info, stores).await {
        Ok(mut running) => {
            state
                .broker
                .lock()
                .expect("nothing panics under it")
                .clone_from(&Arc::downgrade(&running.broker));
            tokio::select! {
                biased;
                Some(reason) = running.failed.recv() => tracing::error!(%reason, "the broker has failed"),
                () = state.stop.notified() => {
                    state.clean.store(running.stop().await, Ordering::Relaxed);
                }
            }
        }
        Err(error) => tracing::error!(%error, "the broker cannot start"),
    }
}
