//! The file with the times of late appends (`broker/core/log/src/late_appends.rs`).

use super::Log;
use crate::files;
use klamm_log::{LATE_APPENDS_FILE, LateAppends, RetentionFrom};
use klamm_types::{Bytes, Offset, Wall};
use klamm_world::File;
use std::{
    io::{self, IoSlice},
    sync::Arc,
};

#[derive(Default)]
pub(super) struct LateAppendsFile {
    pub(super) notes: LateAppends,
    is_outdated: bool,
    /// The next flush syncs it.
    pub(super) unsynced: Option<Arc<dyn File>>,
}

impl Log {
    #[must_use]
    pub fn late_appends(&self) -> &LateAppends {
        &self.late.notes
    }

    /// The encoded notes for a follower that fetches from `offset`. Empty if it has got them with earlier records.
    #[must_use]
    pub fn late_appends_for(&self, offset: Offset) -> Bytes {
        // A follower that starts after the records in the bucket may get no records at all.
        let is_catching_up = offset < self.high_watermark() || offset == self.start;

        if is_catching_up || self.late.notes.has_note_from(offset) {
            self.late.notes.encode().into()
        } else {
            Bytes::new()
        }
    }

    /// Adds the notes of the leader. Call it before the append of the records that came with them.
    pub fn merge_late_appends(&mut self, encoded: &[u8]) {
        if encoded.is_empty() {
            return;
        }

        let before = self.late.notes.clone();
        self.late.notes.merge(encoded);
        self.late.notes.forget_before(self.earliest());
        self.late.is_outdated |= self.late.notes != before;
        self.write_late_appends();
    }

    pub(super) fn note_produced(&mut self, offset: Offset, timestamp: Wall, now: Wall) {
        // Also a compacted log takes notes, because its policy can change.
        if self.config.retention_from == RetentionFrom::Append
            && self.late.notes.record(offset, timestamp, now)
        {
            self.late.notes.forget_before(self.earliest());
            self.late.is_outdated = true;
        }
    }

    /// The time from which `retention.ms` counts for segment `at`, whose greatest timestamp is `newest`.
    pub(super) fn retention_start(&self, at: usize, newest: Wall) -> Wall {
        let last_write = self.segments[at].last_write;
        self.late.notes.retention_start(&self.config, self.end_of_segment(at), newest, last_write)
    }

    /// Writes in place, because a power loss could leave a replaced file empty. The next append repeats a write that
    /// has failed.
    pub(super) fn write_late_appends(&mut self) {
        if !self.late.is_outdated {
            return;
        }

        let bytes = self.late.notes.encode();
        let written = self.device.disk().create(&self.directory.join(LATE_APPENDS_FILE)).and_then(|file| {
            file.write_at(&[IoSlice::new(&bytes)], 0)?;
            file.set_length(bytes.len() as u64)?;
            Ok(file)
        });

        match written {
            Ok(file) => {
                self.late.unsynced = Some(file);
                self.late.is_outdated = false;
                self.directory_dirty = true;
            }
            Err(error) => drop(self.handle_error(&error)),
        }
    }

    pub(super) fn load_late_appends(&mut self) -> io::Result<()> {
        let bytes = files::read(self.device.disk().as_ref(), &self.directory.join(LATE_APPENDS_FILE))?;
        self.late.notes.merge(&bytes.unwrap_or_default());
        Ok(())
    }
}
