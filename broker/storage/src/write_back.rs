//! Steady write-back. Appended bytes go to the device as fast as it takes them, but its queue stays short. So a flush
//! has little left to write, and no sync waits behind much else (docs/internals/io.md). It makes nothing durable.

use crate::Device;
use klamm_types::Mono;
use klamm_world::{Clock, File};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    io,
    ops::Range,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::sync::Notify;

/// Ranges begin and end at multiples of this. So they leave out the last page of a file, whose write-back could block
/// the next append.
const PIECE_BYTES: u64 = 256 << 10;

/// As many bytes are in flight as the device has completed in this time. Any other write waits about as long.
const QUEUE_TIME: Duration = Duration::from_millis(10);

const IN_FLIGHT_BYTES_MIN: u64 = 1 << 20;

/// Beside commits of the journal, one write of this size is in flight. It delays a commit by less than the latency of
/// a cloud volume.
const GENTLE_BYTES: u64 = 64 << 10;

/// With more bytes than this left to write, the write-back is behind.
const BACKLOG_BYTES_MAX: u64 = 4 << 20;

/// After this time the write-back lets the device finish, and flushes its write cache.
const STEP_TIME: Duration = Duration::from_millis(100);

/// An appended range of a segment's file.
struct DirtyRange {
    /// Weak, so that the queue does not keep a deleted file on the disk.
    file: Weak<dyn File>,
    range: Range<u64>,
}

/// The ranges of a device that wait for their write-back, oldest first. A file has at most one.
#[derive(Default)]
pub(crate) struct WriteBackQueue {
    ranges: Mutex<VecDeque<DirtyRange>>,
    added: Notify,
}

impl WriteBackQueue {
    /// Adds the pieces that an append has completed.
    pub(crate) fn add(&self, file: &Arc<dyn File>, appended: Range<u64>) {
        let [start, end] = [appended.start, appended.end].map(|position| position - position % PIECE_BYTES);
        if start == end {
            return;
        }

        let file = Arc::downgrade(file);
        let mut ranges = self.ranges.lock();
        match ranges.iter_mut().find(|dirty| dirty.file.ptr_eq(&file)) {
            Some(dirty) => dirty.range = dirty.range.start.min(start)..end, // a truncation moves the end back
            None => ranges.push_back(DirtyRange { file, range: start..end }),
        }
        self.added.notify_one();
    }

    /// Takes up to `bytes_max` of the oldest range.
    fn take(&self, bytes_max: u64) -> Option<(Arc<dyn File>, Range<u64>)> {
        let mut ranges = self.ranges.lock();
        loop {
            let oldest = ranges.front_mut()?;
            let Some(file) = oldest.file.upgrade() else {
                ranges.pop_front();
                continue;
            };

            let Range { start, end } = oldest.range;
            let cut = end.min(start + bytes_max);
            oldest.range.start = cut;
            if cut == end {
                ranges.pop_front();
            }
            return Some((file, start..cut));
        }
    }

    fn bytes(&self) -> u64 {
        self.ranges.lock().iter().map(|dirty| dirty.range.end - dirty.range.start).sum()
    }

    fn write(&self, clock: &dyn Clock, is_gentle: bool) -> io::Result<()> {
        let until = clock.mono().plus(STEP_TIME);
        let mut window = Window { is_gentle, ..Window::default() };
        let mut in_flight = VecDeque::new();
        loop {
            while window.has_room()
                && clock.mono() < until
                && let Some((file, range)) = self.take(window.write_bytes())
            {
                file.start_write_back(range.clone());
                window.start(range.end - range.start);
                in_flight.push_back((file, range));
            }

            let Some((file, range)) = in_flight.pop_front() else { return Ok(()) };
            file.wait_for_write_back(range.clone())?;
            window.complete(clock.mono(), range.end - range.start);
        }
    }
}

/// The bytes that may be in flight.
#[derive(Default)]
struct Window {
    is_gentle: bool,
    in_flight: u64,
    /// The sizes of the writes that have ended within [`QUEUE_TIME`], with their times.
    completed: VecDeque<(Mono, u64)>,
}

impl Window {
    fn bytes(&self) -> u64 {
        self.completed.iter().map(|(_, bytes)| bytes).sum::<u64>().max(IN_FLIGHT_BYTES_MIN)
    }

    fn has_room(&self) -> bool {
        if self.is_gentle { self.in_flight == 0 } else { self.in_flight < self.bytes() }
    }

    /// The size of the next write.
    fn write_bytes(&self) -> u64 {
        if self.is_gentle { GENTLE_BYTES } else { self.bytes() / 4 / PIECE_BYTES * PIECE_BYTES }
    }

    fn start(&mut self, bytes: u64) {
        self.in_flight += bytes;
    }

    fn complete(&mut self, now: Mono, bytes: u64) {
        self.in_flight -= bytes;
        self.completed.retain(|(at, _)| now.since(*at) < QUEUE_TIME);
        self.completed.push_back((now, bytes));
    }
}

impl Device {
    /// The bytes whose write-back has not begun.
    #[must_use]
    pub fn write_back_bytes(&self) -> u64 {
        self.write_back.bytes()
    }

    /// Returns true if a flush would have much to write.
    #[must_use]
    pub fn write_back_is_behind(&self) -> bool {
        self.write_back_bytes() > BACKLOG_BYTES_MAX
    }

    /// Completes when [`Device::write_back`] has work.
    pub async fn needs_write_back(&self) {
        while self.write_back_bytes() == 0 {
            self.write_back.added.notified().await;
        }
    }

    /// Writes the oldest appended bytes to the device for a short time, and flushes its write cache. Blocks.
    pub fn write_back(&self, clock: &dyn Clock) {
        // A gentle step can be slower than the appends, so the next one may have to catch up.
        let is_gentle = self.journal.take_activity() && !self.write_back_is_behind();

        // The fsync of any file flushes that cache. The empty lock file has no page that an append could wait for.
        let written = self
            .write_back
            .write(clock, is_gentle)
            .and_then(|()| self.lock_file().map_or(Ok(()), |lock| lock.sync()));
        if let Err(error) = written {
            self.fail(format!("write-back to the device: {error}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_is_what_the_device_does_in_its_queue_time() {
        let check = |piece_micros: u64, expected_pieces: u64| {
            let mut window = Window::default();
            for piece in 0..1000 {
                window.start(PIECE_BYTES);
                window
                    .complete(Mono::default().plus(Duration::from_micros(piece * piece_micros)), PIECE_BYTES);
            }
            assert_eq!(window.bytes(), expected_pieces * PIECE_BYTES, "{piece_micros}");
        };
        check(2000, 5);
        check(100, 100);
        check(50_000, 4);
    }
}
