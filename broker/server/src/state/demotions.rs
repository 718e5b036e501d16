//! The health of this broker's disks and links, and what it has given up because of them.

use super::Broker;
use klamm_broker_controller::metadata_directory;
use klamm_evidence::{Demotion, DiskCondition, DiskTrouble};
use klamm_partition::LogDirs;
use klamm_replication::demotion::{DiskHealth, DiskSymptom, LinkHealth, LinkState};
use klamm_settings::{Settings, keys};
use klamm_types::{BrokerId, Mono, TopicIdPartition};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// A pause of this process of this length can make the check of a working link fail.
const PAUSE_MIN: Duration = Duration::from_secs(1);

pub struct Demotions {
    /// In the order of the log directories.
    pub(crate) disks: Mutex<Vec<DiskHealth>>,
    /// The index of the directory with the metadata log.
    pub(crate) metadata_dir: usize,
    /// The links from the other active brokers.
    pub(crate) links: Mutex<BTreeMap<BrokerId, LinkHealth>>,
    /// A follower that works fetches within this time.
    silence_max: Duration,
    /// The replicas that must not join their ISR.
    pub(crate) withdrawn: Mutex<Arc<BTreeSet<TopicIdPartition>>>,
    pub(crate) kept: Mutex<KeptReplicas>,
    /// The heartbeats ask the controller to fence this broker.
    pub(crate) wants_fence: AtomicBool,
    /// Replicas were withdrawn because of cut links, and the probation of these has not ended.
    pub(crate) was_unreachable: AtomicBool,
    activity: Mutex<Activity>,
}

#[derive(Default)]
struct Activity {
    awake_at: Mono,
    /// The end of the last pause of this process.
    resumed_at: Mono,
}

/// The numbers of replicas that this broker should give up, and cannot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeptReplicas {
    /// `min.insync.replicas` needs them.
    pub needed: u64,
    /// Only this broker has some of their acknowledged records.
    pub unreplicated: u64,
}

impl Demotions {
    pub(super) fn new(settings: &Settings, dirs: &LogDirs) -> Self {
        let metadata = metadata_directory(settings);
        let fetch_wait: Duration = settings.read(keys::REPLICA_FETCH_WAIT_MAX_MS);

        Self {
            disks: Mutex::new(vec![DiskHealth::default(); dirs.all().len()]),
            metadata_dir: dirs.devices().position(|device| device.path() == metadata).unwrap_or(0),
            links: Mutex::default(),
            silence_max: fetch_wait + Duration::from_millis(500),
            withdrawn: Mutex::default(),
            kept: Mutex::default(),
            wants_fence: AtomicBool::new(false),
            was_unreachable: AtomicBool::new(false),
            activity: Mutex::default(),
        }
    }

    /// Notes that this process runs. A gap between two calls is a pause.
    pub(crate) fn note_awake(&self, now: Mono) {
        self.disks.lock().iter_mut().for_each(|disk| disk.note_awake(now));

        let mut activity = self.activity.lock();
        if now.since(activity.awake_at) >= PAUSE_MIN {
            activity.resumed_at = now;
        }
        activity.awake_at = now;
    }

    pub(crate) fn has_paused_since(&self, began: Mono, now: Mono) -> bool {
        let activity = self.activity.lock();
        activity.resumed_at > began || now.since(activity.awake_at) >= PAUSE_MIN
    }

    /// Includes the probation.
    pub(crate) fn is_demoted(&self, now: Mono) -> bool {
        self.was_unreachable.load(Ordering::Relaxed)
            || self.disks.lock().iter().any(|disk| disk.is_demoted(now))
    }

    pub(crate) fn record_fetch(&self, follower: BrokerId, now: Mono) {
        if let Some(link) = self.links.lock().get_mut(&follower) {
            link.record_fetch(now);
        }
    }

    /// The links that are not known to work.
    pub(crate) fn doubtful_links(&self, now: Mono) -> BTreeMap<BrokerId, LinkState> {
        let links = self.links.lock();
        let states = links.iter().map(|(id, link)| (*id, link.state(now, self.silence_max)));

        states.filter(|(_, state)| *state != LinkState::Working).collect()
    }

    pub(crate) fn metadata_disk_hangs(&self, now: Mono) -> bool {
        self.disks.lock()[self.metadata_dir].is_hanging(now)
    }
}

impl Broker {
    /// For the doctor, the metrics and `/readyz`.
    #[must_use]
    pub fn demotion_report(&self) -> Demotion {
        let now = self.node.now();
        let mut report = Demotion::default();

        for (device, disk) in self.shards.dirs().devices().zip(self.demotions.disks.lock().iter()) {
            let is_demoted = disk.is_demoted(now);
            let (condition, time) = match disk.symptom(now) {
                Some(DiskSymptom::Hanging(time)) => (DiskCondition::Hanging, time),
                _ if !is_demoted => continue,
                Some(DiskSymptom::Slow(time)) => (DiskCondition::Slow, time),
                None => (DiskCondition::Recovering, disk.returns_in(now)),
            };

            let path = device.path().display().to_string();
            report.disks.push(DiskTrouble { path, condition, millis: time.as_millis() as u64, is_demoted });
        }

        for (id, state) in self.demotions.doubtful_links(now) {
            match state {
                LinkState::Cut => report.cut_off_peers.push(id.0),
                LinkState::OnProbation => report.recovering_peers.push(id.0),
                LinkState::Working | LinkState::Silent => {}
            }
        }

        let kept = *self.demotions.kept.lock();
        report.withdrawn_replicas = self.demotions.withdrawn.lock().len() as u64;
        report.was_unreachable = self.demotions.was_unreachable.load(Ordering::Relaxed);
        report.needed_replicas = kept.needed;
        report.unreplicated_partitions = kept.unreplicated;
        report
    }
}
