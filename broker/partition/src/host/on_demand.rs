//! A broker with many logs serves before they are open (docs/internals/large-brokers.md). The first request for a
//! partition opens its log, and the others follow in the background.
//!
//! An unopened replica answers nothing and fetches nothing. So its log is checked and recovered before any use, exactly
//! as at a start.

use super::{LogDirs, Placement, ReplicaSpec, Role};
use crate::{LogSize, Partition, Shard, mutants};
use klamm_storage::{Checkpoint, Device, StorageError};
use klamm_types::{Mono, Offset, TopicIdPartition, TopicPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::oneshot;

/// The log thread returns to its requests after the log that it is opening at this time.
const STEP: Duration = Duration::from_millis(5);

struct UnopenedReplica {
    /// From the latest metadata.
    replica: ReplicaSpec,
    placement: Arc<Placement>,
    /// The index of the directory with the log.
    dir: usize,
    drains_until: Mono,
}

/// The replicas of a shard whose logs existed at start, and have not been needed yet.
#[derive(Default)]
pub(crate) struct Unopened {
    replicas: BTreeMap<TopicIdPartition, UnopenedReplica>,
    /// Those that were opened since the last [`Shard::open_next`].
    opened: Vec<TopicIdPartition>,
    /// Nothing calls [`Shard::open_next`] any more, so no replica may be added.
    has_ended: bool,
}

impl Unopened {
    pub(crate) fn is_empty(&self) -> bool {
        self.replicas.is_empty()
    }

    pub(crate) fn contains(&self, id: &TopicIdPartition) -> bool {
        self.replicas.contains_key(id)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &TopicIdPartition> {
        self.replicas.keys()
    }

    /// A request may open these leaders during a hand-over. They have acknowledged nothing, and must not begin now.
    pub(crate) fn drain(&mut self, filter: impl Fn(&TopicIdPartition) -> bool, until: Mono) {
        for (_, one) in self.replicas.iter_mut().filter(|(id, _)| filter(id)) {
            one.drains_until = until;
        }
    }
}

impl Shard {
    /// Like [`Shard::host_placed`], but a broker with many logs leaves an existing one closed.
    ///
    /// # Errors
    /// As [`Shard::host_placed`].
    pub fn host_on_demand(
        &mut self,
        replica: ReplicaSpec,
        placement: Arc<Placement>,
    ) -> Result<(), StorageError> {
        // a restore point needs the logs of all leaders, and a replica without a leader may be the next one
        let follows = matches!(replica.role, Role::Follower { leader: Some(_), .. });
        let is_needed = !follows && self.outbox.has_bucket.load(Ordering::Relaxed);

        let id = replica.id;
        if let Some(known) = self.unopened.replicas.get_mut(&id) {
            known.replica = replica;
            if is_needed {
                self.open_now(id);
            }
            return Ok(());
        }

        let is_new = !self.partitions.contains_key(&id) && !self.waiting.contains_key(&id);
        let may_wait = is_new && !is_needed && self.dirs.opens_on_demand && !self.unopened.has_ended;

        // of two logs with this name, only opening shows which one is the replica's
        if may_wait && let [dir] = self.dirs.dirs_with_unopened(&replica.name)[..] {
            self.unopened
                .replicas
                .insert(id, UnopenedReplica { replica, placement, dir, drains_until: Mono(0) });
            return Ok(());
        }

        self.host_placed(replica, placement)
    }

    /// Returns a partition, and opens its log if necessary.
    pub(crate) fn partition(&mut self, id: TopicIdPartition) -> Option<&mut Partition> {
        self.open_now(id);
        self.partitions.get_mut(&id).map(Box::as_mut)
    }

    pub(crate) fn open_now(&mut self, id: TopicIdPartition) {
        let Some(UnopenedReplica { replica, placement, drains_until, .. }) =
            self.unopened.replicas.remove(&id)
        else {
            return;
        };
        self.unopened.opened.push(id);

        let name = replica.name.clone();
        if let Err(error) = self.host_placed(replica, placement) {
            tracing::error!(partition = %name, %error, "a partition is offline on this broker");
        }

        let now = self.world.clock.now();
        if let Some(partition) = self.partitions.get_mut(&id)
            && partition.replica.has_followers()
            && now.mono < drains_until
        {
            partition.drain(now, drains_until, oneshot::channel().0);
        }
    }

    /// Opens these logs for a short time. Returns the rest.
    pub(crate) fn open_some(&mut self, mut ids: Vec<TopicIdPartition>) -> Vec<TopicIdPartition> {
        let until = self.world.clock.now().mono.plus(STEP);
        while self.world.clock.now().mono < until
            && let Some(id) = ids.pop()
        {
            self.open_now(id);
        }
        ids
    }

    /// Opens logs for a short time. Returns all that were opened since the last call, and none only at the end.
    pub(crate) fn open_next(&mut self) -> Vec<TopicIdPartition> {
        let until = self.world.clock.now().mono.plus(STEP);
        while let Some((&id, _)) = self.unopened.replicas.first_key_value() {
            self.open_now(id);
            if self.world.clock.now().mono >= until {
                break;
            }
        }

        self.unopened.has_ended = self.unopened.is_empty();
        std::mem::take(&mut self.unopened.opened)
    }

    /// The sizes are not known yet, but a directory with such logs must not seem to have none.
    pub(crate) fn unopened_sizes(&self) -> impl Iterator<Item = LogSize> {
        self.unopened.replicas.values().map(|one| LogSize {
            name: one.replica.name.clone(),
            directory: self.dirs.all()[one.dir].device().path().to_owned(),
            bytes: 0,
            offsets: 0,
        })
    }

    /// Deletes the log of an unopened replica without recovering it, if its `partition.metadata` names the topic.
    pub(super) fn delete_if_unopened(&mut self, id: TopicIdPartition) -> Result<(), StorageError> {
        let Some(UnopenedReplica { replica, dir, .. }) = self.unopened.replicas.get(&id) else {
            return Ok(());
        };

        let topics = BTreeSet::from([id.topic]);
        let removal = self.dirs.all()[*dir].delete_log_of(&replica.name, &topics, self.world.uuid())?;
        if let Some(removal) = removal {
            self.dirs.mark_opened(*dir, &replica.name);
            self.unopened.replicas.remove(&id);
            self.unlink(removal);
        }
        Ok(())
    }
}

impl LogDirs {
    /// A checkpoint replaces the whole file, so it must repeat the entries of the logs that are not open, including
    /// those that have failed to open. Call this before asking the shards, or a log that opens in between is missed.
    /// Blocks while stray logs are renamed.
    #[must_use]
    pub fn unopened_checkpoint(
        &self,
        device: &Arc<Device>,
        which: Checkpoint,
    ) -> BTreeMap<TopicPartition, Offset> {
        if mutants::CheckpointOnlyOpenLogs.active() {
            return BTreeMap::new();
        }

        let at = self.index_of(device);
        let entry = |name: &TopicPartition| Some((name.clone(), self.dirs[at].checkpointed(which, name)?));
        self.unopened()[at].iter().filter_map(entry).collect()
    }
}
