//! Which files are merged or split, and which versions expire.

use std::{collections::BTreeMap, ops::Range};

/// The target size of files, unless the table has its own.
pub const FILE_BYTES: u64 = 32 << 20;
/// If a change copies the file of its row, merges keep recent files below this size.
pub const HOT_FILE_BYTES: u64 = 2 << 20;
/// A file that has outlived this many versions counts as one that seldom changes. If that is wrong, its merge costs one
/// more copy in as many commits.
pub const COLD_VERSIONS: i64 = 64;
/// The rows near a changed one are likely to change next.
const NEIGHBOUR_BYTES: u64 = 256 << 10;
/// Fewer rows do not repay the requests for a file of their own.
const COLD_RANGE_BYTES: u64 = 1 << 20;
const FILES_PER_MERGE: usize = 8;
const SMALLEST_TIER_BYTES: u64 = 256 << 10;
/// These versions never expire.
const NEWEST: usize = 3;

#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub bytes: u64,
    pub rows: u64,
    pub deleted_rows: u64,
}

/// Selects the files of one partition that become one file. Only files of similar size are merged, so a row is
/// written again about three times, however small the commits are.
#[must_use]
pub fn merge(files: &[Candidate], file_bytes: u64) -> Vec<usize> {
    let mut tiers: BTreeMap<Option<u32>, Vec<usize>> = BTreeMap::new();
    for (index, file) in files.iter().enumerate().filter(|(_, file)| file.bytes <= file_bytes / 2) {
        tiers.entry((file.bytes / SMALLEST_TIER_BYTES).checked_ilog(8)).or_default().push(index);
    }
    if let Some(mut tier) = tiers.into_values().find(|tier| tier.len() >= FILES_PER_MERGE) {
        let mut bytes = 0;
        tier.retain(|index| {
            bytes += files[*index].bytes;
            bytes <= file_bytes
        });
        return tier;
    }
    let is_hollow = |file: &Candidate| file.deleted_rows * 2 > file.rows && file.bytes <= 2 * file_bytes;
    files.iter().position(is_hollow).into_iter().collect()
}

/// Returns the long ranges of a file's rows that are far from the `changed` ones, which are in order. A copy puts each
/// into a file of its own, so that the next change of the other rows leaves it alone. Changes all over the file leave no
/// such range, because small files would then only add requests.
#[must_use]
pub fn cold_ranges(file: Candidate, changed: impl IntoIterator<Item = u64>) -> Vec<Range<u64>> {
    let rows_in = |bytes: u64| file.rows.saturating_mul(bytes).div_ceil(file.bytes.max(1)).max(1);
    let neighbours = rows_in(NEIGHBOUR_BYTES);
    let shortest = rows_in(COLD_RANGE_BYTES);

    let hot = changed.into_iter().map(|row| row.saturating_sub(neighbours)..row.saturating_add(neighbours));
    let mut ranges = Vec::new();
    let mut start = 0;
    for hot in hot.chain(std::iter::once(file.rows..file.rows)) {
        if hot.start.saturating_sub(start) >= shortest {
            ranges.push(start..hot.start);
        }
        start = hot.end;
    }
    ranges
}

/// Counts the versions that expire, given their times in order. The retention of a version begins when the next one
/// replaces it, because a query can start on it until then.
#[must_use]
pub fn expired(times_ms: &[i64], now_ms: i64, retention_ms: i64) -> usize {
    past_retention(times_ms, now_ms, retention_ms).min(times_ms.len().saturating_sub(NEWEST))
}

fn past_retention(times_ms: &[i64], now_ms: i64, retention_ms: i64) -> usize {
    times_ms.iter().skip(1).take_while(|replaced| now_ms - **replaced >= retention_ms).count()
}

/// The history that somebody wants to keep.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    pub age_ms: i64,
    pub versions: usize,
}

impl Retention {
    /// Like [`expired`].
    #[must_use]
    pub fn expired(self, times_ms: &[i64], now_ms: i64) -> usize {
        expired(times_ms, now_ms, self.age_ms).min(times_ms.len().saturating_sub(self.versions))
    }

    /// Counts the versions for whose expiry an idle table makes empty commits. These must not displace a number of
    /// versions that somebody wants to keep, of which each commit leaves one more.
    #[must_use]
    pub fn outdated(self, times_ms: &[i64], now_ms: i64) -> usize {
        let kept = if self.versions > 1 { self.versions.max(NEWEST).saturating_add(1) } else { 1 };
        past_retention(times_ms, now_ms, self.age_ms).min(times_ms.len().saturating_sub(kept))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_similar_size_are_merged() {
        let file = |bytes| Candidate { bytes, rows: 10, deleted_rows: 0 };
        assert_eq!(merge(&[file(20 << 20); 8], 100 << 20), [0, 1, 2, 3, 4]);

        let merge = |files: &[Candidate]| merge(files, FILE_BYTES);
        assert_eq!(merge(&[vec![file(100); 7], vec![file(1 << 20)]].concat()), [0; 0]);
        assert_eq!(merge(&[vec![file(1 << 20)], vec![file(100); 8]].concat()), [1, 2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(merge(&[file(10 << 20); 8]), [0, 1, 2]);
        assert_eq!(merge(&[file(100), Candidate { deleted_rows: 6, ..file(100) }]), [1]);
    }

    #[test]
    fn only_long_ranges_without_changes_are_cold() {
        let file = Candidate { bytes: 32 << 20, rows: 32_768, deleted_rows: 0 };

        assert_eq!(cold_ranges(file, [10_000, 11_000, 32_000]), [0..9744, 11_256..31_744]);
        assert_eq!(cold_ranges(file, [0, 20_000]), [256..19_744, 20_256..32_768]);
        assert_eq!(cold_ranges(file, (0..32_768).step_by(1000)), []);
        assert_eq!(cold_ranges(Candidate { bytes: 1 << 20, ..file }, [0]), []);

        // Another program has not stated the number of rows.
        assert_eq!(cold_ranges(Candidate { rows: 0, ..file }, [0]), []);
    }

    #[test]
    fn a_version_expires_after_it_was_replaced() {
        assert_eq!(expired(&[0, 10, 95, 96, 97, 98], 100, 50), 1);
        assert_eq!(expired(&[0, 1, 2, 3, 4], 100, 50), 2);
        assert_eq!(expired(&[], 100, 50), 0);
    }
}
