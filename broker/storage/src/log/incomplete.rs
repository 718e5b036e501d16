//! Marks a log that was created for a partition which already had records. The mark is a file, so that a half-copied
//! log is not taken for the whole one after a restart. Apache Kafka and earlier versions ignore it.

use super::Log;
use crate::StorageError;
use klamm_types::Offset;

pub(super) const INCOMPLETE_FILE: &str = "klamm-incomplete";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Completeness {
    #[default]
    Complete,
    Incomplete,
    /// The file stays until the copied records, which end here, are flushed.
    Unflushed(Offset),
}

impl Log {
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        self.health.completeness == Completeness::Incomplete
    }

    /// The mark holds for this process even if its file cannot be written. The first flush makes the file durable.
    pub fn mark_incomplete(&mut self) -> Result<(), StorageError> {
        self.health.completeness = Completeness::Incomplete;
        self.directory_dirty = true;

        let created = self.device.disk().create(&self.directory.join(INCOMPLETE_FILE));
        created.map(drop).map_err(|error| self.handle_error(&error))
    }

    /// The log has got all that its leader or the bucket can give it.
    pub fn mark_complete(&mut self) {
        if self.is_incomplete() {
            self.health.completeness = Completeness::Unflushed(self.end);
            self.remove_incomplete_file();
        }
    }

    /// After a failure the next flush tries again.
    pub(super) fn remove_incomplete_file(&mut self) {
        if let Completeness::Unflushed(end) = self.health.completeness
            && self.durable_end >= end.min(self.end)
            && self.device.disk().remove_file(&self.directory.join(INCOMPLETE_FILE)).is_ok()
        {
            self.health.completeness = Completeness::Complete;
            self.directory_dirty = true;
        }
    }
}
