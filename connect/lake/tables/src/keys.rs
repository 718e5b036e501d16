//! The index from a key to its row.

use crate::{
    error::Result,
    files::Input,
    formats::{Positions, State},
    records::{KafkaColumns, is_of_identity},
    store::Store,
};
use klamm_connect_commits::Stamp;
use sha2::{Digest as _, Sha256};
use std::collections::{HashMap, HashSet};

/// 128 bits of SHA-256, so that the size of the index does not depend on that of the keys. Tables store digests.
pub type Digest = [u64; 2];

pub fn digest(parts: &[&[u8]]) -> Digest {
    let hash = parts.iter().fold(Sha256::new(), |hasher, part| hasher.chain_update(part)).finalize();
    let (words, _) = hash.as_chunks();

    [u64::from_be_bytes(words[0]), u64::from_be_bytes(words[1])]
}

/// It is built only from the files of the table, so nothing is lost with it.
#[derive(Default)]
pub struct Keys {
    rows: HashMap<Digest, Place>,
    /// The names of the files that have been read, by their numbers.
    files: HashMap<u32, String>,
    next_file: u32,
}

#[derive(Clone, Copy)]
struct Place {
    file: u32,
    position: u32,
    stamp: Stamp,
}

impl Keys {
    /// Returns the stamp of the row that the key has now.
    pub fn stamp(&self, key: &Digest, state: &State) -> Option<Stamp> {
        let place = self.rows.get(key)?;
        let deleted = state.deleted.get(&self.files[&place.file]);

        deleted.is_none_or(|deleted| !deleted.contains(&place.position.into())).then_some(place.stamp)
    }

    /// Reads the keys of new files, whoever has written them, and forgets the files that are gone.
    pub async fn follow(&mut self, store: &Store, state: &State) -> Result<()> {
        let live: HashSet<&String> = state.files.iter().map(|file| &file.name).collect();
        let before = self.files.len();
        self.files.retain(|_, name| live.contains(name));
        if self.files.len() < before {
            self.rows.retain(|_, place| self.files.contains_key(&place.file));
        }
        let known: HashSet<String> = self.files.values().cloned().collect();
        for file in state.files.iter().filter(|file| !known.contains(&file.name)) {
            let deleted = state.deleted.get(&file.name);
            let mut input = Input::open(store, &file.key, file.bytes, is_of_identity).await?;
            let mut position = 0;
            while let Some(batch) = input.next().await? {
                let columns = KafkaColumns::of_file(&batch, file)?;
                for row in 0..batch.num_rows() {
                    let is_deleted = deleted.is_some_and(|deleted| deleted.contains(&u64::from(position)));
                    if let (Some(key), false) = (columns.key(row), is_deleted) {
                        let stamp = columns.identity(row).map_or(Stamp::new(0, None), |record| record.stamp);
                        self.rows.insert(digest(&[key]), Place { file: self.next_file, position, stamp });
                    }
                    position += 1;
                }
            }
            self.files.insert(self.next_file, file.name.clone());
            self.next_file += 1;
        }
        Ok(())
    }

    /// The rows that these keys have now.
    pub fn find(&self, keys: &[Digest], state: &State) -> Positions {
        let mut found = Positions::new();
        for place in keys.iter().filter_map(|key| self.rows.get(key)) {
            let (name, position) = (&self.files[&place.file], u64::from(place.position));
            if !state.deleted.get(name).is_some_and(|deleted| deleted.contains(&position)) {
                found.entry(name.clone()).or_default().insert(position);
            }
        }
        found
    }
}
