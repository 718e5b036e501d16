//! Probes the disks of this node, and compares them with those of its peers.

use super::{Job, questions};
use crate::state::Broker;
use futures::future::join_all;
use klamm_types::BrokerId;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// The shortest time between the starts of two probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// A node that is alone only reports a hanging disk. It is often a laptop, whose disk may rest.
const PROBE_INTERVAL_ALONE: Duration = Duration::from_secs(5);

const PEERS_MAX: usize = 5;

const COMPARISON_PAUSE: Duration = Duration::from_millis(400);

/// A controller that is elected again although its disk is slow leads for this long.
const RESIGNATION_PAUSE: Duration = Duration::from_secs(60);

/// Passes the state of the disks on to the log threads, and returns the jobs that are due.
pub(super) fn review(broker: &Broker, is_enabled: bool) -> Vec<Job> {
    let now = broker.node.now();
    let dirs = broker.shards.dirs();
    let mut jobs = Vec::new();
    let mut blocked_threads = BTreeSet::new();

    for (dir, (device, disk)) in dirs.devices().zip(broker.demotions.disks.lock().iter_mut()).enumerate() {
        jobs.push(Job::Probe(dir));
        if !is_enabled {
            disk.reinstate();
        } else if disk.symptom(now).is_some() {
            jobs.push(Job::CompareDisks);
        }

        let is_demoted = disk.is_demoted(now);
        if dirs.set_demoted(dir, is_demoted) != is_demoted {
            let directory = device.path().display();
            if is_demoted {
                broker.node.metrics.demotion.disk_demotions.inc();
                tracing::warn!(%directory, symptom = ?disk.symptom(now), "a disk is demoted");
            } else {
                tracing::info!(%directory, "a disk is no longer demoted");
            }
        }

        if is_demoted && disk.is_hanging(now) {
            blocked_threads.extend(dirs.threads_of(device));
        }
        // A broker that resigned with a hanging disk would be fenced before it has closed its gates.
        let may_resign = !(disk.is_hanging(now) && broker.node.settings.is_broker());
        if is_demoted && may_resign && dir == broker.demotions.metadata_dir && disk.symptom(now).is_some() {
            jobs.push(Job::ResignAsController);
        }
    }

    // Followers must catch up with busy partitions. And a controller with a slow disk can be deposed by its
    // next commit, and its broker then be fenced with the partitions of all disks.
    let has_failing_disk = broker.demotions.disks.lock().iter().any(|disk| disk.is_failing(now));
    broker.shards.outbox().holds_acks.store(has_failing_disk, Ordering::Relaxed);
    if has_failing_disk {
        broker.transit.hurry(now.plus(super::TICK * 5));
    }

    for (index, shard) in broker.shards.all().enumerate() {
        if shard.check_stall(now, blocked_threads.contains(&index)) {
            // the thread cannot tell waiting consumers that its partitions have moved
            broker.fetches.sessions.read_all_again();
        }
    }
    jobs
}

pub(super) async fn probe(broker: &Broker, dir: usize) {
    let world = &broker.node.world;
    let device = Arc::clone(broker.shards.dirs().all()[dir].device());
    let began = broker.node.now();

    broker.demotions.note_awake(began);
    broker.demotions.disks.lock()[dir].begin_probe(began);
    let _ = world.blocking(move || device.probe()).await; // the device has handled the error

    let ended = broker.node.now();
    broker.demotions.note_awake(ended);
    broker.demotions.disks.lock()[dir].end_probe(ended);

    let is_alone = broker.metadata.image().brokers().all(|other| other.id == broker.node.id);
    let interval = if is_alone { PROBE_INTERVAL_ALONE } else { PROBE_INTERVAL };
    world.clock.sleep_until(began.plus(interval)).await;
}

pub(super) async fn compare(broker: &Broker) {
    let world = &broker.node.world;

    // The answers tell nothing about the time after they were given, so the disks are judged as of the question.
    let asked = broker.node.now();
    let answers = peers(broker).into_iter().map(|peer| questions::ask_disk_latency(broker, peer));
    let answers = join_all(answers).await;

    for disk in broker.demotions.disks.lock().iter_mut() {
        disk.compare(asked, &answers);
    }
    world.sleep(COMPARISON_PAUSE).await;
}

/// Nodes with the same role, which have the same kind of load.
fn peers(broker: &Broker) -> Vec<BrokerId> {
    let me = broker.node.id;
    let mut peers: Vec<BrokerId> = if broker.node.settings.is_broker() {
        broker.metadata.image().brokers().filter(|one| one.is_active()).map(|one| one.id).collect()
    } else {
        broker.controller.quorum().voters().iter().map(|voter| voter.key.id).collect()
    };

    peers.retain(|id| *id != me);
    peers.sort_by_key(|id| (*id < me, *id));
    peers.truncate(PEERS_MAX);
    peers
}

/// Each change of the metadata waits for the disk of the active controller, but not for that of one other voter.
pub(super) async fn resign_as_controller(broker: &Broker) {
    if !broker.controller.leadership().active || broker.controller.quorum().voters().len() < 3 {
        return;
    }

    // With its slow disk, this node's broker may not find the successor in time, and be fenced.
    if broker.shards.dirs().count_unreplicated() > 0 {
        return;
    }

    tracing::warn!("the active controller resigns, because its metadata disk is demoted");
    broker.controller.resign().await;
    broker.node.world.sleep(RESIGNATION_PAUSE).await;
}
