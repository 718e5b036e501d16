//! The log directory and the log thread of each replica.
//!
//! Each directory has threads of its own, so that a disk that hangs blocks only its own partitions. A replica keeps its
//! thread until the process ends, because coordinators and waiting requests hold on to it. If its log moves, the thread
//! becomes a guest of the other directory.

use super::LogDirs;
use crate::AckGate;
use klamm_settings::elements;
use klamm_storage::{Device, LogDir};
use klamm_types::{TopicIdPartition, TopicPartition};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

/// The value of `cordoned.log.dirs` for all directories.
const ALL: &str = "*";

/// The part of a replica that can be used without its log thread.
pub struct Placement {
    name: TopicPartition,
    /// The index of the log thread.
    pub thread: usize,
    /// The index of the directory that owns this thread.
    pub home: usize,
    pub gate: AckGate,
    /// The log cannot be opened or created for lack of space, inodes or file descriptors.
    pub(super) waits_for_log: AtomicBool,
}

pub(super) struct Placements {
    /// With the index of the directory that has the log.
    replicas: HashMap<TopicIdPartition, (Arc<Placement>, usize)>,
    /// Removed replicas. Their log thread holds the placement until it has deleted the log.
    deleting: BTreeMap<TopicPartition, Weak<Placement>>,
    dirs: Vec<Occupancy>,
}

/// The state of one directory, which all log threads share.
#[derive(Clone, Default)]
struct Occupancy {
    /// The logs that are open, or are about to be.
    logs: usize,
    is_cordoned: bool,
    is_demoted: bool,
    /// The log threads that have used the directory.
    threads: BTreeSet<usize>,
}

impl Placements {
    pub(super) fn new(dirs: usize) -> Self {
        Self { replicas: HashMap::new(), deleting: BTreeMap::new(), dirs: vec![Occupancy::default(); dirs] }
    }

    fn insert(&mut self, id: TopicIdPartition, placement: &Arc<Placement>, dir: usize) {
        self.dirs[dir].logs += 1;
        self.dirs[dir].threads.insert(placement.thread);

        if let Some((_, former)) = self.replicas.insert(id, (Arc::clone(placement), dir)) {
            self.dirs[former].logs -= 1;
        }
    }
}

#[derive(Clone, Copy)]
struct Candidate {
    is_online: bool,
    is_demoted: bool,
    is_cordoned: bool,
    free_bytes: u64,
    logs: usize,
}

/// The directory with the most free space for each of its logs. An empty log takes no space, so the free space alone
/// would give one directory all partitions of a topic. The number of logs alone would fill the smallest disk.
fn choose(candidates: &[Candidate]) -> usize {
    let rank = |at: &usize| {
        let Candidate { is_online, is_demoted, is_cordoned, free_bytes, logs } = candidates[*at];
        (is_online, !is_demoted, !is_cordoned, free_bytes / (logs as u64 + 1), Reverse(logs), Reverse(*at))
    };
    (0..candidates.len()).max_by_key(rank).expect("a broker has a log directory")
}

impl LogDirs {
    /// Applies a value of `cordoned.log.dirs` (KIP-1066).
    pub fn cordon(&self, list: &str) {
        let names = |name: &str, dir: &LogDir| name == ALL || Path::new(name) == dir.device().path();
        for name in elements(list).filter(|name| !self.dirs.iter().any(|dir| names(name, dir))) {
            tracing::warn!(name, "cordoned.log.dirs names a directory that is not in log.dirs");
        }

        for (dir, occupancy) in self.for_partitions().iter().zip(&mut self.placements.write().dirs) {
            occupancy.is_cordoned = elements(list).any(|name| names(name, dir));
        }
    }

    #[must_use]
    pub fn is_cordoned(&self, device: &Arc<Device>) -> bool {
        self.placements.read().dirs[self.index_of(device)].is_cordoned
    }

    /// Keeps new logs out of a directory while there is another one. Returns the previous value.
    pub fn set_demoted(&self, dir: usize, is_demoted: bool) -> bool {
        std::mem::replace(&mut self.placements.write().dirs[dir].is_demoted, is_demoted)
    }

    /// Returns the placement of a replica, and chooses one if it is new. Never waits for a disk.
    pub fn place(&self, id: TopicIdPartition, name: &TopicPartition) -> Arc<Placement> {
        if let Some((known, _)) = self.placement(id) {
            return known;
        }

        let dir = self.dirs_with_unopened(name).first().copied().unwrap_or_else(|| self.choose_dir());
        let mut placements = self.placements.write();

        // A topic that is created again has the paths of the old one. On the same thread, the deletion comes first.
        let thread = match placements.deleting.get(name).and_then(Weak::upgrade) {
            Some(predecessor) => predecessor.thread,
            None => self.thread_in(dir % self.for_partitions.max(1), id),
        };

        if thread != self.thread_in(0, id) {
            self.has_other_threads.store(true, Ordering::SeqCst);
        }

        let home = thread / self.threads_per_dir;
        let placement = Arc::new(Placement {
            name: name.clone(),
            thread,
            home,
            gate: AckGate::default(),
            waits_for_log: AtomicBool::new(false),
        });
        placements.insert(id, &placement, dir);
        placement
    }

    /// Forgets replicas. Returns those that this broker had, each with the thread that must delete its log.
    pub fn remove_placements(&self, ids: &[TopicIdPartition]) -> Vec<(TopicIdPartition, usize)> {
        let mut placements = self.placements.write();
        placements.deleting.retain(|_, placement| placement.strong_count() > 0);

        let mut removed = Vec::new();
        for id in ids {
            let Some((placement, dir)) = placements.replicas.remove(id) else { continue };
            placements.dirs[dir].logs -= 1;
            placements.deleting.insert(placement.name.clone(), Arc::downgrade(&placement));
            removed.push((*id, placement.thread));
        }
        removed
    }

    /// The placement of a replica, and the index of the directory with its log.
    #[must_use]
    pub fn placement(&self, id: TopicIdPartition) -> Option<(Arc<Placement>, usize)> {
        self.placements.read().replicas.get(&id).cloned()
    }

    /// The number of leaderships with acknowledged records that are not committed.
    #[must_use]
    pub fn count_unreplicated(&self) -> usize {
        let placements = self.placements.read();
        placements
            .replicas
            .values()
            .filter(|(placement, _)| placement.gate.unreplicated_end().is_some())
            .count()
    }

    /// The number of replicas that have no log for lack of space, inodes or file descriptors.
    #[must_use]
    pub fn count_waiting_for_log(&self) -> usize {
        let placements = self.placements.read();
        placements.replicas.values().filter(|(one, _)| one.waits_for_log.load(Ordering::Relaxed)).count()
    }

    /// For a partition without a replica here, any thread will do: it answers that it has none.
    pub(crate) fn thread_of(&self, id: TopicIdPartition) -> usize {
        // With one directory, a request usually needs neither the lock nor the search.
        if !self.has_other_threads.load(Ordering::SeqCst) {
            return self.thread_in(0, id);
        }

        let known = self.placements.read().replicas.get(&id).map(|(placement, _)| placement.thread);
        known.unwrap_or_else(|| self.thread_in(0, id))
    }

    /// Topic ids are random. So the partitions of one topic use all threads in turn, and topics begin at any of them.
    fn thread_in(&self, home: usize, id: TopicIdPartition) -> usize {
        let start = u64::from_le_bytes(id.topic.0.0[..8].try_into().expect("8 of 16 bytes"));
        // the directories take the partitions of a topic in turn too
        let turn = id.partition.0 as u64 / self.for_partitions.max(1) as u64;

        home * self.threads_per_dir + (start.wrapping_add(turn) % self.threads_per_dir as u64) as usize
    }

    /// The log threads that may have logs on a device, or may wait for it.
    #[must_use]
    pub fn threads_of(&self, device: &Arc<Device>) -> BTreeSet<usize> {
        self.placements.read().dirs[self.index_of(device)].threads.clone()
    }

    pub(crate) fn add_guest(&self, placement: &Placement, device: &Arc<Device>) {
        self.placements.write().dirs[self.index_of(device)].threads.insert(placement.thread);
    }

    /// Records the device of a replica's log.
    pub(crate) fn set_device(&self, id: TopicIdPartition, placement: &Arc<Placement>, device: &Arc<Device>) {
        self.add_guest(placement, device);

        // a thread that has waited for its disk may be behind the metadata
        let mut placements = self.placements.write();
        if placements.replicas.get(&id).is_some_and(|(current, _)| Arc::ptr_eq(current, placement)) {
            placements.insert(id, placement, self.index_of(device));
        }
    }

    /// The directory for the new log of a replica: that of its placement, unless it takes no logs by now.
    pub(super) fn dir_for_new_log(&self, id: TopicIdPartition) -> &LogDir {
        let takes_logs = |dir: &&LogDir| {
            let device = dir.device();
            device.failure().is_none() && !device.is_low() && !self.is_cordoned(device)
        };

        let placed = self.placement(id).and_then(|(_, dir)| self.for_partitions().get(dir));
        placed.filter(takes_logs).unwrap_or_else(|| &self.dirs[self.choose_dir()])
    }

    fn choose_dir(&self) -> usize {
        let unopened: Vec<usize> = self.unopened().iter().map(BTreeSet::len).collect();
        let placements = self.placements.read();

        let candidate = |(at, dir): (usize, &LogDir)| Candidate {
            is_online: dir.device().failure().is_none(),
            is_demoted: placements.dirs[at].is_demoted,
            is_cordoned: placements.dirs[at].is_cordoned,
            free_bytes: dir.device().last_space().map_or(0, |space| space.free),
            logs: placements.dirs[at].logs.max(unopened[at]),
        };
        let candidates: Vec<_> = self.for_partitions().iter().enumerate().map(candidate).collect();
        choose(&candidates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn empty(free_gib: u64) -> Candidate {
        Candidate {
            is_online: true,
            is_demoted: false,
            is_cordoned: false,
            free_bytes: free_gib << 30,
            logs: 0,
        }
    }

    #[test]
    fn new_logs_spread_by_free_space() {
        let check = |mut candidates: [Candidate; 3], expected: [usize; 3]| {
            for _ in 0..24 {
                candidates[choose(&candidates)].logs += 1;
            }
            assert_eq!(candidates.map(|one| one.logs), expected);
        };
        let cordoned = Candidate { is_cordoned: true, ..empty(900) };
        let offline = Candidate { is_online: false, ..empty(900) };

        check([empty(100), empty(101), empty(99)], [8, 8, 8]);
        check([empty(100), empty(200), empty(300)], [4, 8, 12]);
        check([Candidate { logs: 12, ..empty(100) }, empty(100), empty(100)], [12, 12, 12]);
        check([cordoned, empty(1), offline], [0, 24, 0]);
        check([Candidate { is_demoted: true, ..empty(900) }, empty(1), offline], [0, 24, 0]);
        check([cordoned, cordoned, offline], [12, 12, 0]);
    }
}
