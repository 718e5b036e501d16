//! Translates the offset of a group. The result may repeat records, and never skips one.
//!
//! A sync says that the record `upstream` was copied to `downstream`. Each later record of the source is copied after
//! it, also across restarts, because a task continues at or before the first record that was not acknowledged. So a
//! group that has read `upstream` may continue at `downstream + 1`. Distances are never added to this: transactions,
//! compaction and filters make them differ between the clusters.

use crate::formats::Pair;

const MOST_SYNCS: usize = 256;

/// The syncs of one partition. Both offsets increase.
#[derive(Default)]
pub struct History(Vec<Pair>);

impl History {
    pub fn add(&mut self, sync: Pair) {
        if self.0.last().is_some_and(|last| sync.downstream <= last.downstream && sync != *last) {
            // The target's topic was created again or truncated.
            self.0.clear();
        }
        // The task repeats records, or the source's topic was created again.
        self.0.truncate(self.0.partition_point(|old| old.upstream < sync.upstream));
        self.0.push(sync);
        if self.0.len() > MOST_SYNCS {
            self.thin();
        }
    }

    /// Removes the sync whose neighbours are closest in relation to their distance from the end. What a group repeats
    /// then stays a small part of its lag.
    fn thin(&mut self) {
        let end = self.0[self.0.len() - 1].upstream as f64;
        let loss = |index: &usize| {
            let (before, after) = (self.0[index - 1].upstream as f64, self.0[index + 1].upstream as f64);
            (after - before) / (end - after + 1.0)
        };
        if let Some(index) = (1..self.0.len() - 1).min_by(|a, b| loss(a).total_cmp(&loss(b))) {
            self.0.remove(index);
        }
    }

    /// `None` if the group is before all syncs.
    pub fn translate(&self, committed: i64) -> Option<i64> {
        let sync = self.0[..self.0.partition_point(|sync| sync.upstream <= committed)].last()?;
        Some(sync.downstream.saturating_add((sync.upstream < committed).into()))
    }
}

/// The checkpoint after `last`. It goes back only if the group has. Otherwise `last` is still right, and may be closer
/// than a translation with the syncs that compaction has left.
pub fn next_checkpoint(last: Option<Pair>, translated: Pair) -> Pair {
    match last {
        Some(last) if last.upstream <= translated.upstream => {
            Pair { downstream: last.downstream.max(translated.downstream), ..translated }
        }
        _ => translated,
    }
}

/// True if the group in the target, which is at `current`, moves to the checkpoint. It follows a reset in the source,
/// unless its consumers have already read on in the target.
pub fn must_commit(current: Option<i64>, last: Option<Pair>, next: Pair) -> bool {
    current.is_none_or(|current| {
        current < next.downstream
            || (current > next.downstream && last.is_some_and(|last| current <= last.downstream))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The source has gaps, and the task restarts at earlier records.
    #[test]
    fn no_translation_skips_a_record() {
        for seed in 1..20_u64 {
            let mut state = seed;
            let mut random = |limit: i64| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                (state >> 33) as i64 % limit
            };
            let (mut history, mut target, mut next) = (History::default(), Vec::new(), 0);
            while target.len() < 1500 {
                if next % 7 != 3 {
                    if random(2) == 0 {
                        history.add(Pair { upstream: next, downstream: target.len() as i64 });
                    }
                    target.push(next);
                }
                next = if random(100) == 0 { (next - random(30)).max(0) } else { next + 1 };
            }
            assert!(history.0.len() <= MOST_SYNCS);
            for committed in (0..next).step_by(5) {
                let rest = &target[history.translate(committed).unwrap_or(0) as usize..];
                let read: std::collections::BTreeSet<_> = rest.iter().collect();
                assert!((committed..next).all(|offset| offset % 7 == 3 || read.contains(&offset)), "{seed}");
                assert!(
                    rest.iter().all(|offset| *offset > committed - 60 - (next - committed) / 5),
                    "{seed}"
                );
            }
        }
    }

    #[test]
    fn a_group_follows_a_reset_unless_it_has_read_in_the_target() {
        let pair = |upstream, downstream| Pair { upstream, downstream };
        let last = Some(pair(50, 40));
        assert_eq!(next_checkpoint(last, pair(60, 0)), pair(60, 40));
        assert_eq!(next_checkpoint(last, pair(10, 5)), pair(10, 5));
        assert!(must_commit(Some(40), last, pair(10, 5)));
        assert!(!must_commit(Some(41), last, pair(10, 5)));
        assert!(!must_commit(Some(40), None, pair(10, 5)));
        assert!(must_commit(Some(41), last, pair(60, 50)));
    }
}
