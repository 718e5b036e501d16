//! Delta's `RESTORE` brings back the files of a version, but not its `txn` actions. The progress must follow the files.

use super::log::{Listing, Log, is_own, read_commit};
use crate::{error::Result, store::Store};
use klamm_connect_commits::Progress;
use serde_json::Value;
use std::{
    collections::HashMap,
    hash::{DefaultHasher, Hash, Hasher},
};

fn is_restore(actions: &[Value]) -> bool {
    actions.iter().any(|action| action["commitInfo"]["operation"] == "RESTORE")
}

/// Returns the progress of the restored version, if a `RESTORE` has followed the last commit of a worker.
pub async fn progress(store: &Store, listing: &Listing, log: &Log) -> Result<Option<Progress>> {
    for (version, _) in listing.commits.range(log.own_version + 1..).rev() {
        let actions = read_commit(store, *version).await?;
        if is_own(&actions) {
            break;
        }
        if is_restore(&actions) {
            return replay(store, listing, *version).await;
        }
    }
    Ok(None)
}

/// Programs name the target of a restore in different ways, so it is found by its files. Of several versions with the
/// same files it takes the first: a record that has changed no file can be read again.
async fn replay(store: &Store, listing: &Listing, end: i64) -> Result<Option<Progress>> {
    let first =
        (0..=end).rev().take_while(|version| listing.commits.contains_key(version)).last().unwrap_or(end);
    let mut log = match listing.checkpoints.range(first - 1..end).next() {
        _ if first == 0 => Log::default(),
        Some((version, parts)) => Log::at_checkpoint(store, *version, parts).await?,
        None => return Ok(None),
    };

    let mut progress = Progress::decode(&log.transactions);
    let mut by_files = HashMap::new();
    for version in log.version + 1..=end {
        if version > 0 {
            by_files.entry(hash_files(&log)).or_insert_with(|| progress.clone());
        }
        let actions = read_commit(store, version).await?;
        let is_own = is_own(&actions);
        let is_restore = is_restore(&actions);
        log.apply(version, actions)?;

        if is_own {
            progress = Progress::decode(&log.transactions);
        } else if is_restore && let Some(restored) = by_files.get(&hash_files(&log)) {
            progress = restored.clone();
        }
    }
    Ok(Some(progress))
}

fn hash_files(log: &Log) -> u64 {
    let mut hasher = DefaultHasher::new();
    log.files.keys().for_each(|path| path.hash(&mut hasher));
    log.vectors.hash(&mut hasher);
    hasher.finish()
}
