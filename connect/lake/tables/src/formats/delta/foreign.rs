//! Keeps the versions before and after each commit of another engine, which relies on Delta's default retention.
//!
//! Our own versions in between expire. A keyed table would otherwise keep a copy of its files for each of them.

use super::log::{self, Listing, Log};
use crate::{error::Result, store::Store};
use std::collections::{BTreeMap, HashSet};

/// The default of `delta.deletedFileRetentionDuration`.
const RETENTION_MS: i64 = 7 * 86_400_000;

#[derive(Default)]
pub struct ForeignCommits {
    /// By version.
    times_ms: BTreeMap<i64, i64>,
    /// The first version that has not been read.
    unread: i64,
}

impl ForeignCommits {
    /// Returns the keys of the log and of the files that are needed for the commits up to the version `last`.
    pub async fn keys(
        &mut self,
        store: &Store,
        listing: &Listing,
        last: i64,
        now_ms: i64,
    ) -> Result<HashSet<String>> {
        let read = |version: i64| async move {
            let actions = log::read_commit(store, version).await?;
            let time_ms = actions.iter().find_map(|action| action["commitInfo"]["timestamp"].as_i64());
            Ok((!log::is_own(&actions)).then(|| (version, time_ms.unwrap_or(listing.commits[&version]))))
        };
        let unread = listing.commits.range(self.unread..).map(|(version, _)| *version);
        let unread: Vec<i64> = unread.take_while(|version| *version <= last).collect();
        let next = unread.last().map_or(self.unread, |version| version + 1);

        self.times_ms.extend(store.overlap(unread, |_| 0, read).await?.into_iter().flatten());
        self.unread = next;
        self.times_ms.retain(|_, time_ms| now_ms - *time_ms < RETENTION_MS);

        let mut keys = HashSet::new();
        let mut log = Log::default();
        for &version in self.times_ms.keys() {
            // The version before the commit needs an earlier checkpoint. Its files are among the commit's tombstones.
            let earlier = listing.checkpoints.range(..version).next_back();
            let can_begin = |start: i64| (start + 1..=version).all(|one| listing.commits.contains_key(&one));
            let start = match earlier {
                Some((start, _)) if can_begin(*start) => earlier,
                None if can_begin(log.version) => None,
                // Somebody has cut the log. The commit can still have a checkpoint of its own.
                _ => match listing.checkpoints.get_key_value(&version) {
                    None => continue,
                    own => own,
                },
            };

            if let Some((start, parts)) = start.filter(|(start, _)| **start > log.version) {
                log = Log::at_checkpoint(store, *start, parts).await?;
                keys.extend(parts.iter().map(|part| part.key.clone()).chain([log::commit_key(*start)]));
            }
            for next in log.version + 1..=version {
                log.apply(next, log::read_commit(store, next).await?)?;
                keys.insert(log::commit_key(next));
            }
            keys.extend(log.keys());
        }
        Ok(keys)
    }
}
