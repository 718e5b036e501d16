//! Small logs. Their directory has only one segment and the topic id. At a stop they give the content of their other
//! files to one file of the log directory (docs/internals/io.md).
//!
//! Apache Kafka and earlier versions do not read that file. They find no offset index and no epochs, and rebuild all of
//! it from the batches. So a log that has ever had another file is not small: they would trust an outdated one.

use super::Log;
use crate::{Device, StorageError, files};
use klamm_log::{SMALL_LOGS_FILE, SmallLog, decode_small_logs, encode_small_logs, encode_snapshot};
use klamm_types::TopicIdPartition;
use klamm_world::Disk;
use std::{collections::BTreeMap, io, path::Path};

/// Bounds what another program reads of each log, however large `index.interval.bytes` or a batch is.
const SMALL_BYTES_MAX: u64 = 64 << 10;

impl Log {
    pub(super) fn is_small(&self) -> bool {
        let [only] = &self.segments[..] else { return false };

        !self.has_side_files
            && only.index.count() == 0
            && only.aborted.is_none()
            && only.size <= SMALL_BYTES_MAX
    }

    /// Returns the entry for [`Device::write_small_logs`], if this is a small log whose records are all flushed.
    pub fn small_log(&mut self) -> Option<SmallLog> {
        if !self.is_small() || self.size_bytes() == 0 || self.recovery_point < self.end {
            return None;
        }

        Some(SmallLog {
            end: self.end,
            largest: self.active().settle_buffered_time(),
            epochs: self.epochs.clone(),
            producers: encode_snapshot(&self.producers, &self.aborted_state()).into(),
        })
    }

    /// Takes the entry of the last stop, if it describes this log at its recovery point.
    ///
    /// The entry may be older than the last process. But the checkpoint of recovery points can name the entry's end
    /// for other records only after a flush, which writes the log's own files, or after a stop, which replaces the
    /// entry first.
    pub(super) fn take_small_log(&self) -> Option<SmallLog> {
        let id = TopicIdPartition { topic: self.topic_id?, partition: self.name.partition };
        let entry = self.device.small_logs.lock().remove(&id)?;

        (entry.end == self.recovery_point && self.is_small()).then_some(entry)
    }
}

impl Device {
    /// Replaces the file of the small logs durably. A stop must do that after its last flush, and before it writes the
    /// checkpoint of recovery points. Blocks.
    pub fn write_small_logs(&self, logs: &[(TopicIdPartition, SmallLog)]) -> Result<(), StorageError> {
        self.check()?;

        let path = self.path().join(SMALL_LOGS_FILE);
        let written = files::replace(self.disk().as_ref(), &path, &encode_small_logs(logs), files::Sync::Now);
        written.map_err(|error| self.handle_error(&path, &error))
    }
}

/// Reads the file of the directory at `path`. Without it, each small log rebuilds its state from its batches.
pub(crate) fn read_small_logs(
    disk: &dyn Disk,
    path: &Path,
) -> io::Result<BTreeMap<TopicIdPartition, SmallLog>> {
    let file = path.join(SMALL_LOGS_FILE);
    let Some(bytes) = files::read(disk, &file)? else { return Ok(BTreeMap::new()) };

    Ok(decode_small_logs(&bytes).unwrap_or_else(|error| {
        tracing::warn!(file = %file.display(), %error, "the file is ignored, and is rebuilt from the batches");
        BTreeMap::new()
    }))
}
