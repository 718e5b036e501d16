//! The deleted keys of which another partition may still have an older record.
//!
//! A deleted key has no row whose timestamp could refuse that record. So its tombstone is kept, in a file that the
//! commit names, until the table has all records that the topic had when the tombstone was read.

use crate::{
    error::{Failure, Result},
    keys::Digest,
    table::Table,
};
use bytes::{Buf, BufMut};
use klamm_connect_commits::Stamp;
use std::collections::{BTreeMap, HashMap};

/// The digest, the partition and the timestamp, in big-endian.
const ENTRY_BYTES: usize = 28;

type Offsets = BTreeMap<i32, i64>;

#[derive(Default)]
pub struct Tombstones {
    /// The content of the files with their commits, oldest first.
    stored: Vec<(i64, HashMap<Digest, Stamp>)>,
    fresh: HashMap<Digest, Stamp>,
    /// This many of the files were written before the topic had the offsets `horizon`.
    waiting: usize,
    horizon: Offsets,
}

impl Tombstones {
    /// A file can be gone after a rollback, or if another worker has committed meanwhile. Other programs also remove it
    /// as an orphan, but by default only after days. By then a compacted topic has dropped its tombstones too.
    pub async fn read(table: &Table) -> Result<Self> {
        let store = table.format.store();
        let mut stored = Vec::new();

        for commit in &table.state().progress.tombstones {
            let key = table.tombstones_key(*commit);
            let Some(bytes) = store.find(&key, None).await? else {
                tracing::warn!(
                    file = store.url(&key),
                    "a file of deleted keys is gone: an older record in another partition can bring such a key back"
                );
                continue;
            };
            let checked =
                bytes.split_last_chunk().filter(|(body, sum)| crc32fast::hash(body).to_be_bytes() == **sum);
            let Some((mut body, _)) = checked else {
                return Err(Failure::Unexpected(format!("{} is damaged: delete it", store.url(&key))));
            };

            let mut keys = HashMap::new();
            while body.len() >= ENTRY_BYTES {
                let key = [body.get_u64(), body.get_u64()];
                keys.insert(key, Stamp { partition: body.get_i32(), time_ms: body.get_i64() });
            }
            stored.push((*commit, keys));
        }
        Ok(Self { stored, ..Self::default() })
    }

    pub fn is_empty(&self) -> bool {
        self.stored.is_empty() && self.fresh.is_empty()
    }

    pub fn insert(&mut self, key: Digest, stamp: Stamp) {
        self.fresh.insert(key, stamp);
    }

    /// Returns the last tombstone of the key in an earlier commit.
    pub fn stored(&self, key: &Digest) -> Option<Stamp> {
        self.stored.iter().rev().find_map(|(_, keys)| keys.get(key)).copied()
    }

    /// Forgets what no unread record can concern. The topic ends at `ends` now, and was read up to `read`.
    pub fn trim(&mut self, ends: Offsets, read: &Offsets) {
        let has_reached =
            |ends: &Offsets| ends.iter().all(|(partition, end)| read.get(partition) >= Some(end));

        if ends.len() == 1 || has_reached(&ends) {
            *self = Self::default();
        } else if has_reached(&self.horizon) {
            self.stored.drain(..self.waiting);
            self.waiting = self.stored.len();
            self.horizon = ends;
        }
    }

    /// Writes the new tombstones, and returns the commits of all files. The new file takes over its predecessors
    /// unless they are much larger, so the number of files grows with the logarithm of the keys.
    pub async fn write(&mut self, table: &Table, commit: i64) -> Result<Vec<i64>> {
        let mut keys = std::mem::take(&mut self.fresh);
        while self.stored.len() > self.waiting
            && let Some((_, mut older)) = self.stored.pop_if(|(_, older)| older.len() <= 2 * keys.len())
        {
            older.extend(keys);
            keys = older;
        }

        if !keys.is_empty() {
            let mut bytes = Vec::with_capacity(ENTRY_BYTES * (keys.len() + 1));
            for (key, stamp) in &keys {
                key.iter().for_each(|half| bytes.put_u64(*half));
                bytes.put_i32(stamp.partition);
                bytes.put_i64(stamp.time_ms);
            }
            bytes.put_u32(crc32fast::hash(&bytes));

            table.format.store().put(&table.tombstones_key(commit), bytes).await?;
            self.stored.push((commit, keys));
        }
        Ok(self.stored.iter().map(|(commit, _)| *commit).collect())
    }
}
