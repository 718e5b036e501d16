//! Steady write-back. Appended bytes go to the device at the rate at which they arrive, so that a flush round has
//! little left to write (docs/internals/io.md). Durability depends on the flush rounds alone.

use klamm_world::File;
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::VecDeque,
    ops::Range,
    sync::{
        Arc, Weak,
        atomic::{AtomicU8, Ordering},
    },
};

/// Ranges begin and end at multiples of this. So they leave out the last page of a file, whose write-back could block
/// the next append.
const PIECE_BYTES: u64 = 256 << 10;

/// The write-back waits for this many appended bytes, so that the device gets fewer and larger writes.
const WAITING_BYTES: u64 = 8 << 20;

/// The largest write-back of one interval. Faster producers cause frequent fsyncs anyway, and an earlier write-back only slows them down.
const DUE_BYTES_MAX: u64 = 8 << 20;

/// The write-back pauses for this many intervals after a larger amount. Many partitions complete their pieces at the same time, so a fast
/// producer also has intervals with few bytes.
const PAUSE_INTERVALS: u8 = 5;

/// An appended range of a segment's file.
#[derive(Debug)]
pub struct DirtyRange {
    /// Weak, so that the queue does not keep a deleted file on the disk.
    file: Weak<dyn File>,
    range: Range<u64>,
}

impl DirtyRange {
    /// Blocks while the queue of the device is full.
    pub(crate) fn start_write_back(self) {
        if let Some(file) = self.file.upgrade() {
            file.start_write_back(self.range);
        }
    }

    fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }
}

/// The ranges of a device that wait for their write-back, oldest first. A file has at most one.
#[derive(Default)]
pub(crate) struct WriteBackQueue {
    ranges: Mutex<VecDeque<DirtyRange>>,
    /// The intervals that are left of a pause.
    pause: AtomicU8,
}

impl WriteBackQueue {
    /// Adds the pieces that an append has completed.
    pub(crate) fn add(&self, file: &Arc<dyn File>, appended: Range<u64>) {
        let [start, end] = [appended.start, appended.end].map(|position| position - position % PIECE_BYTES);
        if start == end {
            return;
        }
        let (file, mut ranges) = (Arc::downgrade(file), self.ranges());
        ranges.retain(|dirty| dirty.file.strong_count() > 0);
        match ranges.iter_mut().find(|dirty| dirty.file.ptr_eq(&file)) {
            Some(dirty) => dirty.range = dirty.range.start.min(start)..end, // a truncation moves the end back
            None => ranges.push_back(DirtyRange { file, range: start..end }),
        }
    }

    /// Takes the oldest bytes beyond [`WAITING_BYTES`].
    pub(crate) fn take_due(&self) -> Vec<DirtyRange> {
        let mut ranges = self.ranges();
        let mut excess = ranges.iter().map(DirtyRange::bytes).sum::<u64>().saturating_sub(WAITING_BYTES);
        let pause = if excess > DUE_BYTES_MAX {
            PAUSE_INTERVALS
        } else {
            self.pause.load(Ordering::Relaxed).saturating_sub(1)
        };
        self.pause.store(pause, Ordering::Relaxed);
        let mut due = Vec::new();
        while excess > 0
            && let Some(mut oldest) = ranges.pop_front()
        {
            if oldest.bytes() > excess {
                let cut = oldest.range.start + excess;
                ranges.push_front(DirtyRange { file: oldest.file.clone(), range: cut..oldest.range.end });
                oldest.range.end = cut;
            }
            excess -= oldest.bytes();
            due.push(oldest);
        }
        if pause > 0 { Vec::new() } else { due }
    }

    fn ranges(&self) -> MutexGuard<'_, VecDeque<DirtyRange>> {
        self.ranges.lock()
    }
}
