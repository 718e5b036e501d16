//! A note of the leader epoch in which a reassignment copies a compacted log. It tells an interrupted copy from the log
//! of an earlier assignment (ADR 63). Without the note the copy begins again, so it needs no sync.

use crate::{files, log::Log};
use klamm_types::LeaderEpoch;

/// Apache Kafka and earlier versions ignore a file of this name.
const FILE: &str = "reassignment-epoch";

impl Log {
    /// Returns true if this log is known to have been a replica in `epoch`.
    #[must_use]
    pub fn was_assigned_in(&self, epoch: LeaderEpoch) -> bool {
        let note = files::read_text(self.device.disk().as_ref(), &self.directory.join(FILE));
        note.is_ok_and(|note| note == Some(format!("{epoch}\n")))
            || self.latest_epoch().is_some_and(|latest| latest.epoch >= epoch)
    }

    /// Writes the note, or removes it.
    pub fn note_reassignment(&self, epoch: Option<LeaderEpoch>) {
        let disk = self.device.disk().as_ref();
        let path = self.directory.join(FILE);
        let result = match epoch {
            Some(epoch) => files::replace(disk, &path, format!("{epoch}\n").as_bytes(), files::Sync::Later),
            None => disk.remove_file(&path),
        };
        if let Err(error) = result {
            tracing::debug!(path = %path.display(), %error, "the epoch of a reassignment cannot be noted");
        }
    }
}
