//! Flushes. The log returns the files to sync, and gets the result later. It never waits for the device.

use super::{Change, EPOCHS_FILE, Log, METADATA_FILE, place};
use crate::{FlushDepth, FlushWork, Flushed, StorageError, files, segment::Segment};
use klamm_types::Offset;

impl Log {
    /// Returns the files that must be synced to make the whole log durable. Returns `None` if there are none, and
    /// while an earlier flush is running; [`Log::flushed`] ends it.
    ///
    /// Fails if buffered data cannot be written. If there is no space, skip the round and call this again later.
    pub fn begin_flush(&mut self, depth: FlushDepth) -> Result<Option<FlushWork>, StorageError> {
        self.device.check()?;
        if self.flushing.is_some() {
            return Ok(None);
        }
        let done = match depth {
            FlushDepth::Log => self.synced_end,
            FlushDepth::RecoveryPoint | FlushDepth::Stop => self.recovery_point,
        };
        let writes_side_files = match depth {
            FlushDepth::Log => false,
            FlushDepth::RecoveryPoint => true,
            FlushDepth::Stop => !self.is_small(),
        };
        // an empty log gets its epoch again with the next record
        let epochs_matter = self.epochs_dirty && self.start < self.end && writes_side_files;
        let cut = self.segments.iter().any(Segment::is_dirty); // truncated, without new records
        if done == self.end && !epochs_matter && !cut {
            return Ok(None);
        }
        let mut work =
            FlushWork::new(self.name.clone(), self.device.clone(), depth, self.end, self.generation.clone());
        if writes_side_files {
            self.write_buffered(&mut work)?;
        }
        if depth != FlushDepth::Log {
            work.bytes = self.unflushed_bytes;
        }
        if self.epochs_unsynced {
            let file = self.device.disk().open(&self.directory.join(EPOCHS_FILE));
            work.files.push(file.map_err(|error| self.handle_error(&error))?);
            self.epochs_unsynced = false;
        }
        work.files.extend(self.late.unsynced.take());
        for segment in &mut self.segments {
            work.files.extend(segment.take_dirty());
        }
        if self.new {
            work.closed_file = Some(self.directory.join(METADATA_FILE));
            work.directories.push(self.device.path().to_owned());
        }
        if std::mem::take(&mut self.directory_dirty) {
            work.directories.push(self.directory.clone());
        }
        self.flushing = Some(self.generation.clone());
        self.covered_end = self.end;
        Ok(Some(work))
    }

    /// Sets the recovery point of a log that has nothing durable after it.
    pub(super) fn set_flushed_end(&mut self, offset: Offset) {
        self.recovery_point = offset;
        self.synced_end = offset;
        self.durable_end = offset;
        self.covered_end = offset;
    }

    /// Writes indexes, producer state and epochs, and adds their files.
    fn write_buffered(&mut self, work: &mut FlushWork) -> Result<(), StorageError> {
        let place = place!(self);
        let recovery_point = self.recovery_point;
        let first = self.segments.partition_point(|segment| segment.base <= recovery_point).saturating_sub(1);
        for segment in &mut self.segments[first..] {
            segment
                .settle_indexes(place)
                .map_err(|error| self.device.handle_error(&self.directory, &error))?;
        }
        self.write_snapshot()?;
        if self.epochs_dirty || self.last_epoch_unwritten {
            self.write_epochs(files::Sync::Later)?;
        }
        // no error may follow, because the files are marked as clean from here on
        for segment in &mut self.segments {
            work.files.extend(segment.index.take_dirty());
            work.files.extend(segment.times.take_dirty());
            work.files.extend(segment.aborted.as_mut().and_then(|file| file.take_dirty()));
        }
        Ok(())
    }

    pub(super) fn write_epochs(&mut self, sync: files::Sync) -> Result<(), StorageError> {
        let path = self.directory.join(EPOCHS_FILE);
        let text = self.epochs.format();
        self.has_side_files = true;
        let written = files::replace(self.device.disk().as_ref(), &path, text.as_bytes(), sync);
        written.map_err(|error| self.handle_error(&error))?;
        self.epochs_dirty = false;
        self.last_epoch_unwritten = false;
        self.epochs_unsynced = sync == files::Sync::Later;
        self.directory_dirty = true;
        Ok(())
    }

    /// Ends a flush. Returns true if the recovery point moved. Fails if the sync failed; the directory is then
    /// offline.
    pub fn flushed(&mut self, flushed: &Flushed) -> Result<bool, StorageError> {
        if self.flushing.as_ref() != Some(&flushed.generation) {
            return Ok(false); // the flush belongs to an earlier log of the partition
        }
        self.flushing = None;
        flushed.result.clone()?;
        self.new &= !flushed.has_name;
        if flushed.generation != self.generation {
            return Ok(false); // truncated since the flush began
        }
        let before = self.before();
        self.synced_end = self.synced_end.max(flushed.up_to);
        self.raise_durable_end(self.synced_end);
        self.device.journal.release(&self.name, self.synced_end);
        let mut moved = false;
        if flushed.depth != FlushDepth::Log {
            self.unflushed_bytes -= flushed.bytes;
            self.device.sub_unflushed(flushed.bytes);
            moved = flushed.up_to > self.recovery_point;
            self.recovery_point = self.recovery_point.max(flushed.up_to);
        }
        self.check_invariants(before, Change::Forward);
        Ok(moved)
    }
}
