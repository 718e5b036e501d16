//! Which appends the journal takes. Its bytes reach the disk twice, so large appends and heavy loads are flushed
//! instead.

use klamm_types::Mono;

const FILE_BYTES_MIN: u64 = 16 << 10;
const FILE_BYTES_MAX: u64 = 128 << 20;

/// A file takes at most one part in this many of the free space, because no retention gives that back.
const SPACE_SHARE: u64 = 32;

/// From this size on, writing the bytes again takes about as long as a sync of their own.
const LOG_BYTES_MAX: u64 = 64 << 10;

/// A log is busy if it is this far ahead of its share of the journal's rate.
const BUSY_LOG_BYTES: u64 = 32 << 10;
const LOG_RATE_SHARE: u64 = 24;

pub(super) const QUEUE_BYTES_MAX: u64 = 8 << 20;

#[derive(Clone, Copy, Debug)]
pub struct JournalLimits {
    file_bytes: u64,
    bytes_per_second: u64,
}

impl JournalLimits {
    /// A recovery reads both files, so together they follow the limit of unflushed bytes.
    #[must_use]
    pub fn new(unflushed_bytes: u64, bytes_per_second: u64) -> Self {
        Self { file_bytes: (unflushed_bytes / 2).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX), bytes_per_second }
    }

    pub(super) fn file_bytes(&self, free_bytes: Option<u64>) -> u64 {
        free_bytes.map_or(self.file_bytes, |free| (free / SPACE_SHARE).clamp(FILE_BYTES_MIN, self.file_bytes))
    }

    /// `log_bytes` are those of one log that would wait for a commit.
    pub(super) fn admits(&self, log_bytes: u64, queue_bytes: u64) -> bool {
        log_bytes < LOG_BYTES_MAX.min(self.file_bytes / 2)
            && queue_bytes < QUEUE_BYTES_MAX.min(self.file_bytes)
    }
}

/// A leaky bucket of appended bytes.
#[derive(Default)]
pub(crate) struct Bucket {
    bytes: u64,
    at: Mono,
}

impl Bucket {
    /// Returns true while the bytes are less than `depth` ahead of `rate`. The bucket holds half as much again, so that
    /// the gaps of a heavy load do not switch the journal on.
    fn add(&mut self, now: Mono, bytes: u64, rate: u64, depth: u64) -> bool {
        let leaked = u128::from(rate) * now.since(self.at).as_nanos() / 1_000_000_000;
        if leaked > 0 {
            self.at = now;
        }

        let left = self.bytes.saturating_sub(leaked.try_into().unwrap_or(u64::MAX));
        self.bytes = (left + bytes).min(depth / 2 * 3);
        self.bytes < depth
    }
}

/// All bytes that wait for the disk, whether the journal takes them or not.
#[derive(Default)]
pub(super) struct Load {
    at_full_rate: Bucket,
    at_half_rate: Bucket,
}

impl Load {
    /// Returns true if the load leaves room for this append of `log`. It may be half a second ahead, as after a pause
    /// of the producers.
    ///
    /// A flush costs the same few writes for any number of bytes. So a busy log gains least from the journal, and
    /// leaves it at half the rate.
    pub(super) fn add(&mut self, now: Mono, log: &mut Bucket, bytes: u64, limits: &JournalLimits) -> bool {
        let rate = limits.bytes_per_second;
        let is_below_rate = self.at_full_rate.add(now, bytes, rate, rate / 2);
        let is_below_half = self.at_half_rate.add(now, bytes, rate / 2, rate / 16);
        let is_quiet_log = log.add(now, bytes, rate / LOG_RATE_SHARE, BUSY_LOG_BYTES);

        is_below_rate && (is_below_half || is_quiet_log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_small_disk_gets_a_small_journal() {
        let limits = JournalLimits::new(256 << 20, 1);
        let sizes = [100 << 30, 1 << 30, 0].map(|free_bytes| limits.file_bytes(Some(free_bytes)));
        assert_eq!(sizes, [128 << 20, 32 << 20, 16 << 10]);
    }

    /// Each phase lasts a second, in which `logs` take turns with 1,000 appends. The result has the admitted ones.
    fn admitted(limit: u64, logs: usize, megabytes_per_second: &[u64]) -> Vec<usize> {
        let limits = JournalLimits::new(1 << 30, limit);
        let mut load = Load::default();
        let mut logs = Vec::from_iter(std::iter::repeat_with(Bucket::default).take(logs));
        let mut now = Mono::default();
        let mut step = |rate: u64| {
            now = now.plus(Duration::from_millis(1));
            logs.rotate_left(1);
            load.add(now, &mut logs[0], rate * 1000, &limits)
        };

        megabytes_per_second.iter().map(|rate| (0..1000).filter(|_| step(*rate)).count()).collect()
    }

    #[test]
    fn the_journal_is_off_above_its_rate_and_returns_below_it() {
        assert_eq!(admitted(10_000_000, 100, &[9, 9]), [1000, 1000]);
        assert_eq!(admitted(10_000_000, 100, &[20, 20, 5, 5]), [498, 0, 500, 1000]);
        assert_eq!(admitted(0, 100, &[1]), [0]);
    }

    #[test]
    fn busy_logs_leave_the_journal_at_half_its_rate() {
        assert_eq!(admitted(10_000_000, 4, &[4, 4]), [1000, 1000]);
        assert_eq!(admitted(10_000_000, 4, &[9, 9])[1], 0);
        assert_eq!(admitted(60_000_000, 100, &[50, 50])[1], 0, "each append is large");
    }
}
