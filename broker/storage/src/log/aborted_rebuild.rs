//! Rebuilds the part of the index of aborted transactions that is not trusted. Another thread reads the segments, one
//! after the other from the log's first, because an entry depends on the transactions that began before its segment.

use super::{Log, place};
use crate::{StorageError, aborted_file::AbortedFile, scan::Scan};
use klamm_log::{AbortedRange, Marker, ProducerState};
use klamm_records::crc_of;
use klamm_types::{FileSlice, Now, Offset};
use std::io;

/// Call [`Log::continue_rebuild`] and [`AbortedRebuild::scan`] in turn.
pub struct AbortedRebuild {
    layout: u64,
    /// The base offset of the first segment that needs no rebuild.
    until: Offset,
    /// The base offset and the batches of the segment in progress.
    segment: Option<(Offset, FileSlice)>,
    /// The offset after the last good batch.
    next: Offset,
    producers: ProducerState,
    entries: io::Result<Vec<AbortedRange>>,
}

impl Log {
    /// Returns true if a part of the log has transactions and no index.
    #[must_use]
    pub fn needs_aborted_rebuild(&self) -> bool {
        self.transactions.needs_rebuild && self.damage().next().is_none()
    }

    /// Notes that a search has found transactions. Logs of earlier versions that have none are never rebuilt.
    pub fn expect_transactions(&mut self) {
        self.transactions.needs_rebuild = self.transactions.indexed_from > self.start;
    }

    /// Completes the active segment if its file is not trusted.
    pub fn begin_rebuild(&mut self, now: Now) -> Result<Option<AbortedRebuild>, StorageError> {
        self.device.check()?;
        if !self.needs_aborted_rebuild() {
            return Ok(None);
        }
        let from = self.transactions.indexed_from;
        if from > self.active().base {
            self.roll(now)?;
        }
        let until = self.segments.iter().map(|one| one.base).find(|base| *base >= from).unwrap_or(self.end);
        self.distrust_aborted(until);
        Ok(Some(AbortedRebuild {
            layout: self.health.layout,
            until,
            segment: None,
            next: Offset(0),
            producers: ProducerState::default(),
            entries: Ok(Vec::new()),
        }))
    }

    /// Stores the entries of the last scan, and prepares the next. Returns false at the end. A rebuild also ends if the
    /// log has changed or is damaged; [`Log::needs_aborted_rebuild`] then asks for another one.
    pub fn continue_rebuild(&mut self, rebuild: &mut AbortedRebuild) -> Result<bool, StorageError> {
        self.device.check()?;
        if (rebuild.layout, rebuild.until) != (self.health.layout, self.transactions.indexed_from) {
            return Ok(false);
        }
        let entries = std::mem::replace(&mut rebuild.entries, Ok(Vec::new())).map_err(|error| {
            self.suspect(rebuild.next);
            self.handle_error(&error)
        })?;
        let done = rebuild.segment.take().map(|(base, _)| base);
        // retention may have deleted the segment
        if let Some(at) = self.segments.iter().position(|segment| Some(segment.base) == done) {
            let replaced = AbortedFile::replace(self.place(), self.segments[at].base, entries);
            self.segments[at].aborted = replaced.map_err(|error| self.handle_error(&error))?;
            self.write_aborted()?;
        }
        let place = place!(self);
        let is_next = |base: Offset| Some(base) > done && base < rebuild.until;
        let Some(segment) = self.segments.iter_mut().find(|segment| is_next(segment.base)) else {
            (self.transactions.indexed_from, self.transactions.needs_rebuild) = (Offset(0), false);
            tracing::info!(log = %self.name, "rebuilt the index of aborted transactions");
            return self.rewrite_snapshot().map(|()| false);
        };
        let (base, length) = (segment.base, u32::try_from(segment.size).unwrap_or(u32::MAX));
        let file = segment.file(place).cloned().map_err(|error| self.handle_error(&error))?;
        rebuild.segment = Some((base, FileSlice { file: file.handle(), position: 0, length }));
        rebuild.next = base;
        Ok(true)
    }
}

impl AbortedRebuild {
    /// Reads one segment. Blocks.
    pub fn scan(&mut self) {
        if let Some((_, slice)) = self.segment.clone() {
            self.entries = self.read(&slice);
        }
    }

    fn read(&mut self, slice: &FileSlice) -> io::Result<Vec<AbortedRange>> {
        let (mut scan, mut entries) = (Scan::of(slice), Vec::new());
        while let Some(found) = scan.next_batch()? {
            let (header, bytes) = (found.header, scan.bytes(&found)?);
            if header.base_offset < self.next || crc_of(bytes) != header.crc {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a batch is damaged"));
            }
            self.next = header.next_offset();
            if header.attributes.is_transactional() {
                let ended = self.producers.add(&header, Marker::parse(&header, bytes));
                entries.extend(ended.and_then(|ended| ended.aborted));
            }
        }
        Ok(entries)
    }
}
