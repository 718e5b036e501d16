//! The snapshots of the metadata log. This node writes them, or fetches them from the leader of the quorum.

use super::{
    ControllerError,
    checkpoint::{self, Snapshot},
    metadata_log::MetadataLog,
};
use klamm_metadata::Image;
use klamm_quorum::{SnapshotId, Voters};
use std::{io::IoSlice, path::PathBuf, sync::Arc};

/// The suffix of an incomplete snapshot's file name, as in Kafka.
const PART: &str = ".part";

impl MetadataLog {
    /// The file of a snapshot.
    pub fn snapshot_path(&self, id: SnapshotId) -> PathBuf {
        self.directory.join(id.file_name())
    }

    fn part_path(&self, id: SnapshotId) -> PathBuf {
        self.directory.join(format!("{}{PART}", id.file_name()))
    }

    /// Stores a chunk of the leader's snapshot. Position 0 starts over.
    pub fn store_piece(&self, id: SnapshotId, position: u64, bytes: &[u8]) -> Result<(), ControllerError> {
        let path = self.part_path(id);
        let written = self.world.disk.create(&path).and_then(|file| {
            if position == 0 {
                file.set_length(0)?;
            }
            file.write_at(&[IoSlice::new(bytes)], position)
        });
        written.map_err(|error| self.io(error))
    }

    /// Replaces the log by a completely fetched snapshot. Returns its contents, or `None` if it is damaged. If the process stops in the
    /// middle, the next start continues with [`MetadataLog::finish_install`].
    pub async fn install(&mut self, id: SnapshotId) -> Result<Option<Snapshot>, ControllerError> {
        let (disk, part, directory) =
            (Arc::clone(&self.world.disk), self.part_path(id), self.directory.clone());
        let release = self.release;
        let fetched = self.world.blocking(move || match checkpoint::read(disk.as_ref(), &part, release) {
            Ok(snapshot) => {
                disk.open(&part)?.sync()?;
                disk.sync_directory(&directory).map(|()| Some(snapshot))
            }
            Err(error) => {
                tracing::warn!(%error, "a fetched snapshot is damaged and will be fetched again");
                disk.remove_file(&part).map(|()| None)
            }
        });
        let fetched = fetched.await.map_err(|error| self.io(error))?;
        if fetched.is_some() {
            self.begin_at(id).await?;
        }
        Ok(fetched)
    }

    /// Completes an installation that an earlier process has started. It has left a complete snapshot under its temporary name, and a log
    /// that ends before the snapshot or starts with it.
    pub(super) async fn finish_install(&mut self) -> Result<(), ControllerError> {
        let disk = Arc::clone(&self.world.disk);
        let names = disk.list(&self.directory).map_err(|error| self.io(error))?;
        let parts = names.iter().filter_map(|entry| entry.name.strip_suffix(PART));
        for id in parts.filter_map(SnapshotId::from_file_name).collect::<Vec<_>>() {
            let is_complete = checkpoint::read(disk.as_ref(), &self.part_path(id), self.release).is_ok();
            if is_complete && (self.log.end() < id.end || self.log.start() == id.end) {
                self.begin_at(id).await?;
            } else {
                disk.remove_file(&self.part_path(id)).map_err(|error| self.io(error))?;
            }
        }
        Ok(())
    }

    /// Deletes the log before the end of a snapshot, and gives the snapshot its final name.
    async fn begin_at(&mut self, id: SnapshotId) -> Result<(), ControllerError> {
        let removal = self.log.truncate_fully(id.end, self.world.clock.now())?;
        let (disk, directory) = (Arc::clone(&self.world.disk), self.directory.clone());
        let (part, path) = (self.part_path(id), self.snapshot_path(id));
        let renamed = self.world.blocking(move || {
            disk.sync_directory(&directory)?; // otherwise deleted records could reappear after the snapshot
            removal.run();
            disk.rename(&part, &path)?;
            disk.sync_directory(&directory)
        });
        renamed.await.map_err(|error| self.io(error))
    }

    /// Returns a function that writes a snapshot of `image`. The caller must run it through `World::blocking`.
    pub fn snapshot_work(
        &self,
        id: SnapshotId,
        image: Arc<Image>,
        voters: Voters,
    ) -> impl FnOnce() -> Result<(), ControllerError> + Send + 'static {
        let (disk, path, now) =
            (Arc::clone(&self.world.disk), self.snapshot_path(id), self.world.clock.now().wall);
        move || {
            checkpoint::write(
                disk.as_ref(),
                &path,
                id.epoch,
                now,
                Some(&voters).filter(|voters| !voters.is_empty()), // a static quorum has none in its log
                &image.features,
                &image.to_records(),
            )
        }
    }

    /// Deletes the older snapshots, and the segments before the snapshot `id`.
    pub async fn superseded(&mut self, id: SnapshotId) -> Result<(), ControllerError> {
        self.log.set_high_watermark(id.end);
        self.log.delete_records(id.end).map_err(|error| self.read_error(error))?;
        let removal = self.log.retain(self.world.clock.now())?;
        let (disk, directory) = (Arc::clone(&self.world.disk), self.directory.clone());
        let removed = self.world.blocking(move || {
            removal.run();
            let earlier = checkpoint::list(disk.as_ref(), &directory)?.into_iter().filter(|one| *one < id);
            earlier
                .map(|one| disk.remove_file(&directory.join(one.file_name())))
                .collect::<std::io::Result<Vec<()>>>()
        });
        if let Err(error) = removed.await {
            tracing::warn!(directory = %self.directory.display(), %error, "an old snapshot cannot be deleted; the next snapshot retries it");
        }
        Ok(())
    }
}
