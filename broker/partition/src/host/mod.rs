//! The partitions of a shard: they are created, updated and deleted as the metadata says.

mod on_demand;
mod placement;
#[cfg(test)]
mod tests;

pub(crate) use on_demand::Unopened;
pub use placement::Placement;

use super::{Assignment, Partition, Shard};
use crate::mutants;
use klamm_metadata::decide::METADATA_TOPIC;
use klamm_replication::{Leadership, ReplicaSettings};
use klamm_storage::{Device, Log, LogConfig, LogDir, Removal, StorageError};
use klamm_types::{BrokerId, DirectoryId, LeaderEpoch, Str, TopicId, TopicIdPartition, TopicPartition, Uuid};
use parking_lot::{Mutex, MutexGuard, RwLock};
use placement::Placements;
use std::{
    collections::BTreeSet,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

/// The open log directories.
pub struct LogDirs {
    dirs: Vec<LogDir>,
    /// The number of directories, from the first on, that get new partitions.
    for_partitions: usize,
    /// The logs of each directory that existed at start and are not open yet.
    unopened: Mutex<Vec<BTreeSet<TopicPartition>>>,
    /// The number of logs that existed at start.
    found: u64,
    /// The number of logs that were removed from `unopened`. It can be read while another thread holds the lock and waits for the disk.
    done: AtomicU64,
    pub(crate) opens_on_demand: bool,
    pub(crate) threads_per_dir: usize,
    placements: RwLock<Placements>,
    /// Some replica has had another thread than its id gives it in the first directory.
    has_other_threads: AtomicBool,
}

/// The progress of opening the logs that existed at start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenProgress {
    /// The number of logs that are open, deleted or renamed.
    pub done: u64,
    /// The number of logs that existed at start.
    pub total: u64,
    /// True if the last shutdown was not clean, so that the logs are recovered.
    pub after_crash: bool,
}

impl LogDirs {
    /// Creates the set of directories. There must be at least one.
    #[must_use]
    pub fn new(dirs: Vec<LogDir>) -> Self {
        // the controller opens the metadata log
        let is_ours = |name: &&TopicPartition| name.topic != METADATA_TOPIC;
        let of = |dir: &LogDir| dir.partitions().iter().filter(is_ours).cloned().collect();
        let unopened: Vec<BTreeSet<_>> = dirs.iter().map(of).collect();
        let found = unopened.iter().map(BTreeSet::len).sum::<usize>() as u64;

        for dir in dirs.iter().filter(|dir| dir.device().failure().is_none()) {
            let _ = dir.device().measure_space(); // the periodic check reports an error
        }

        Self {
            for_partitions: dirs.len(),
            opens_on_demand: false,
            threads_per_dir: 1,
            has_other_threads: AtomicBool::new(false),
            placements: RwLock::new(Placements::new(dirs.len())),
            dirs,
            unopened: Mutex::new(unopened),
            found,
            done: AtomicU64::new(0),
        }
    }

    /// Keeps new partitions out of the other directories.
    #[must_use]
    pub fn with_partitions_in_first(self, count: usize) -> Self {
        Self { for_partitions: count, ..self }
    }

    /// With more logs than this, the start does not wait for them. See [`crate::Shards::open_remaining`].
    #[must_use]
    pub fn with_lazy_threshold(self, logs: u32) -> Self {
        Self { opens_on_demand: self.found > u64::from(logs), ..self }
    }

    /// The directories that get new partitions.
    #[must_use]
    pub fn for_partitions(&self) -> &[LogDir] {
        &self.dirs[..self.for_partitions]
    }

    /// The progress of opening the logs.
    #[must_use]
    pub fn open_progress(&self) -> OpenProgress {
        let after_crash = self.dirs.iter().any(|dir| !dir.was_clean());
        OpenProgress { done: self.done.load(Ordering::Relaxed), total: self.found, after_crash }
    }

    #[must_use]
    pub fn all(&self) -> &[LogDir] {
        &self.dirs
    }

    /// The devices of the directories.
    pub fn devices(&self) -> impl Iterator<Item = &Arc<Device>> {
        self.dirs.iter().map(LogDir::device)
    }

    /// Returns true if the file system of a directory ignores case.
    #[must_use]
    pub fn ignore_case(&self) -> bool {
        self.dirs.iter().any(LogDir::ignores_case)
    }

    /// The directories that have failed since the start. A failed directory stays offline until the next start.
    #[must_use]
    pub fn offline(&self) -> Vec<DirectoryId> {
        let offline = self.dirs.iter().filter(|dir| dir.device().failure().is_some());
        offline.map(|dir| dir.meta().directory_id).collect()
    }

    /// The reason why the broker must end: the directory of its metadata log has failed. Kafka ends then too. A restart finds out whether the
    /// device works again (KIP-112, KIP-858).
    #[must_use]
    pub fn metadata_failure(&self, metadata: &Path) -> Option<String> {
        let dir = self.dirs.iter().find(|dir| dir.device().path() == metadata)?;
        Some(format!("the directory of the metadata log has failed: {}", dir.device().failure()?))
    }

    /// The indexes of the directories with an unopened log of this name. A log that cannot be opened stays in the list, so that no empty log
    /// replaces it. Several directories have one if a directory failed and came back.
    fn dirs_with_unopened(&self, name: &TopicPartition) -> Vec<usize> {
        let unopened = self.unopened();
        (0..self.dirs.len()).filter(|at| unopened[*at].contains(name)).collect()
    }

    fn mark_opened(&self, at: usize, name: &TopicPartition) {
        if self.unopened()[at].remove(name) {
            self.done.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn unopened(&self) -> MutexGuard<'_, Vec<BTreeSet<TopicPartition>>> {
        self.unopened.lock()
    }

    /// Renames the logs that existed at start and that the metadata does not know. Their topics were deleted, or their replicas were moved,
    /// while this broker was down. Blocks.
    pub fn rename_strays(&self, is_known: impl Fn(&TopicPartition) -> bool, unique: impl Fn() -> Uuid) {
        for (dir, names) in self.dirs.iter().zip(self.unopened().iter_mut()) {
            names.retain(|name| {
                if is_known(name) {
                    return true;
                }
                let aside = dir.set_aside(name, unique());
                match &aside {
                    Ok(path) => {
                        self.done.fetch_add(1, Ordering::Relaxed);
                        if let Some(path) = path {
                            warn_of_stray(name, path, "the metadata does not contain the partition");
                        }
                    }
                    Err(error) => tracing::error!(partition = %name, %error, "a log that the metadata does not contain cannot be renamed"),
                }
                aside.is_err()
            });
        }
    }

    /// The directory of a log, by its device.
    fn with_device(&self, device: &Arc<Device>) -> &LogDir {
        &self.dirs[self.index_of(device)]
    }

    fn index_of(&self, device: &Arc<Device>) -> usize {
        self.devices().position(|one| Arc::ptr_eq(one, device)).expect("logs come from these directories")
    }
}

/// The role of this broker for a partition.
#[derive(Clone, Debug)]
pub enum Role {
    Leader(Leadership),
    Follower {
        /// The leader epoch.
        epoch: LeaderEpoch,
        /// The leader, if there is one.
        leader: Option<BrokerId>,
    },
}

/// A replica of this broker, as the metadata describes it.
#[derive(Clone, Debug)]
pub struct ReplicaSpec {
    pub id: TopicIdPartition,
    /// The topic's name and the partition. The log's directory is named for it.
    pub name: TopicPartition,
    pub role: Role,
    pub assignment: Assignment,
    /// The settings for replication.
    pub settings: ReplicaSettings,
    /// The settings of the log.
    pub config: Arc<LogConfig>,
}

/// A replica whose log cannot be created yet.
pub(crate) struct WaitingReplica {
    replica: ReplicaSpec,
    placement: Arc<Placement>,
    /// Otherwise another topic has its name, on a file system that ignores case.
    pub(crate) lacks_space: bool,
}

impl Shard {
    /// Places a replica, and [hosts](Shard::host_placed) it.
    pub fn host(&mut self, replica: ReplicaSpec) -> Result<(), StorageError> {
        let placement = self.dirs.place(replica.id, &replica.name);
        self.host_placed(replica, placement)
    }

    /// Leads or follows a partition, or applies a change of its epoch or settings. An existing log is opened, and recovered after a crash.
    /// Otherwise a log is created.
    ///
    /// # Errors
    /// [`StorageError`]. The partition is offline then. [`Shard::retry_without_space`] tries again if there was no disk
    /// space, or if another topic had the name.
    pub fn host_placed(
        &mut self,
        replica: ReplicaSpec,
        placement: Arc<Placement>,
    ) -> Result<(), StorageError> {
        let now = self.world.clock.now();
        if !self.partitions.contains_key(&replica.id) {
            let opened = self.open_or_create(&replica, &placement);
            let lacks_space = opened.as_ref().is_err_and(StorageError::is_temporary);
            placement.waits_for_log.store(lacks_space, Ordering::Relaxed);

            match opened {
                Ok(mut log) => {
                    self.begin_restored(&mut log, now)?;
                    let partition =
                        Partition::new(self.me, replica.id, log, placement, Arc::clone(&self.outbox), now);
                    self.partitions.insert(replica.id, Box::new(partition));
                }
                Err(error) => {
                    if lacks_space || matches!(error, StorageError::NameClash { .. }) {
                        self.waiting.insert(replica.id, WaitingReplica { replica, placement, lacks_space });
                    }
                    return Err(error);
                }
            }
        }
        self.waiting.remove(&replica.id);
        let partition = self.partitions.get_mut(&replica.id).expect("it was just added");
        partition.log.set_config(replica.config);
        let has_leader = !matches!(replica.role, Role::Follower { leader: None, .. });
        match replica.role {
            Role::Leader(leadership) => partition.lead(now, leadership, replica.settings),
            Role::Follower { epoch, leader } => partition.follow(now, epoch, leader, replica.settings),
        }
        partition.apply_assignment(now, replica.assignment, has_leader);
        Ok(())
    }

    /// Tries again to host the partitions for which there was no disk space, or whose name another topic had.
    pub fn retry_without_space(&mut self) {
        for WaitingReplica { replica, placement, .. } in std::mem::take(&mut self.waiting).into_values() {
            let name = replica.name.clone();
            match self.host_placed(replica, placement) {
                Ok(()) => {
                    tracing::info!(partition = %name, "the partition has its log now and is online")
                }
                // it was logged before, and the next round tries again
                Err(error) if error.is_temporary() || matches!(error, StorageError::NameClash { .. }) => {}
                Err(error) => {
                    tracing::error!(partition = %name, %error, "a partition is offline on this broker")
                }
            }
        }
    }

    /// The number of partitions without a log because their name differs only in case from that of another one.
    #[must_use]
    pub fn name_clashes(&self) -> usize {
        self.waiting.values().filter(|one| !one.lacks_space).count()
    }

    fn open_or_create(&self, replica: &ReplicaSpec, placement: &Arc<Placement>) -> Result<Log, StorageError> {
        if let Some(log) = self.open(replica)? {
            self.dirs.set_device(replica.id, placement, log.device());
            return Ok(log);
        }

        let dir = self.dirs.dir_for_new_log(replica.id);
        self.dirs.set_device(replica.id, placement, dir.device());

        let mut log = self.create(dir, replica)?;
        self.mark_if_replacement(&mut log, replica);
        if self.dirs.is_cordoned(dir.device()) {
            tracing::warn!(partition = %replica.name, "a new log is in a cordoned directory: no other one is online");
        }
        Ok(log)
    }

    fn create(&self, dir: &LogDir, replica: &ReplicaSpec) -> Result<Log, StorageError> {
        let config = Arc::clone(&replica.config);
        let _claim = dir.claim_name(&replica.name)?;
        if let Some(aside) = dir.set_aside(&replica.name, self.world.uuid())? {
            warn_of_stray(&replica.name, &aside, "the log directory contained a log for a new partition");
        }
        dir.create_log(&replica.name, replica.id.topic, config, self.world.clock.now())
    }

    /// Opens the log that existed at start. A log of another topic with the same name is renamed and kept, as in Kafka: an administrator may
    /// have restored it from a backup.
    fn open(&self, replica: &ReplicaSpec) -> Result<Option<Log>, StorageError> {
        let mut best: Option<(usize, Log)> = None;
        let mut found = self.dirs.dirs_with_unopened(&replica.name);
        if mutants::OpenOlderOfTwoLogs.active() {
            found.drain(..found.len().saturating_sub(1));
        }
        for at in found {
            let dir = &self.dirs.all()[at];
            let mut log = dir.open_log(&replica.name, Arc::clone(&replica.config), self.world.clock.now())?;
            // partition.metadata was lost in a power failure, or has a wrong bit
            if log.topic_id().is_none_or(|id| differ_in_one_letter(id, replica.id.topic)) {
                log.set_topic_id(replica.id.topic)?;
            }
            if log.topic_id() != Some(replica.id.topic) {
                drop(log);
                self.set_aside(at, &replica.name, "the log belongs to another topic of this name")?;
                continue;
            }
            // An in-sync replica has all committed records. Of two logs that is the one with the later epoch, or else the longer one.
            let reach = |log: &Log| (log.latest_epoch().map(|latest| latest.epoch), log.end());
            let Some(other) = best.take() else {
                best = Some((at, log));
                continue;
            };
            let (more, (less, _)) =
                if reach(&other.1) >= reach(&log) { (other, (at, log)) } else { ((at, log), other) };
            best = Some(more);
            self.set_aside(
                less,
                &replica.name,
                "another directory has a log of this partition with more records",
            )?;
        }
        Ok(best.map(|(at, log)| {
            self.dirs.mark_opened(at, &replica.name);
            log
        }))
    }

    /// Renames an unopened log that no partition uses.
    fn set_aside(&self, at: usize, name: &TopicPartition, reason: &'static str) -> Result<(), StorageError> {
        if let Some(aside) = self.dirs.all()[at].set_aside(name, self.world.uuid())? {
            warn_of_stray(name, &aside, reason);
        }
        self.dirs.mark_opened(at, name);
        Ok(())
    }

    /// Deletes a partition and its log, after its topic was deleted or the replica was moved.
    ///
    /// # Errors
    /// [`StorageError`].
    pub fn delete(&mut self, id: TopicIdPartition) -> Result<(), StorageError> {
        self.delete_if_unopened(id)?;
        self.open_now(id); // opening repairs a damaged topic id, and sets the log of another topic aside
        self.waiting.remove(&id);
        let Some(mut partition) = self.partitions.remove(&id) else { return Ok(()) };
        partition.resign(self.world.clock.now());
        let dir = self.dirs.with_device(partition.log.device());
        let removal = dir.delete_log(partition.log, self.world.uuid())?;
        self.unlink(removal);
        Ok(())
    }

    /// Deletes the logs whose deletion this broker has missed. Their `partition.metadata` must name the topic.
    pub fn delete_unopened(&self, deleted: &BTreeSet<TopicId>, topic_names: &BTreeSet<Str>) {
        let unopened = self.dirs.unopened().clone();
        for (at, (dir, names)) in self.dirs.all().iter().zip(unopened).enumerate() {
            for name in names.into_iter().filter(|name| topic_names.contains(&name.topic)) {
                match dir.delete_log_of(&name, deleted, self.world.uuid()) {
                    Ok(None) => {}
                    Ok(Some(removal)) => {
                        tracing::info!(partition = %name, "the log of a deleted topic is removed");
                        self.dirs.mark_opened(at, &name);
                        self.unlink(removal);
                    }
                    Err(error) => {
                        tracing::warn!(partition = %name, %error, "a log cannot be checked for deletion")
                    }
                }
            }
        }
    }

    pub(super) fn unlink(&self, removal: Removal) {
        self.outbox.unlink(removal);
    }
}

/// Topic ids are random, so those of two topics differ in nearly all of their 22 letters.
fn differ_in_one_letter(one: TopicId, other: TopicId) -> bool {
    one != other
        && one.to_string().bytes().zip(other.to_string().bytes()).filter(|(one, other)| one != other).count()
            == 1
}

fn warn_of_stray(name: &TopicPartition, aside: &Path, reason: &'static str) {
    let directory = aside.display().to_string();
    tracing::warn!(partition = %name, directory, reason, "a log was renamed because no partition uses it: it is kept until you delete it");
}
