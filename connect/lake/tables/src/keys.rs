//! The index from a key to its row.

use crate::{
    error::Result,
    files::Input,
    formats::{Positions, State},
    rows::KEY,
    store::Store,
};
use arrow_array::cast::AsArray;
use std::{
    collections::{HashMap, HashSet},
    hash::{BuildHasher, RandomState},
};

/// 128 bits of a keyed hash, so that the size of the index does not depend on that of the keys.
pub type Digest = [u64; 2];

/// It is built only from the files of the table, so nothing is lost with it.
#[derive(Default)]
pub struct Keys {
    hashers: [RandomState; 2],
    rows: HashMap<Digest, Place>,
    /// The names of the files that have been read, by their numbers.
    files: HashMap<u32, String>,
    next_file: u32,
}

#[derive(Clone, Copy)]
struct Place {
    file: u32,
    position: u32,
}

impl Keys {
    pub fn digest(&self, key: &[u8]) -> Digest {
        self.hashers.each_ref().map(|hasher| hasher.hash_one(key))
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
            let mut input = Input::open(store, &file.key, file.bytes, |path| path == [KEY]).await?;
            let mut position = 0;
            while let Some(batch) = input.next().await? {
                let keys = batch.column_by_name(KEY).and_then(|keys| keys.as_binary_opt::<i32>());
                for key in keys.into_iter().flatten() {
                    let is_deleted = deleted.is_some_and(|deleted| deleted.contains(&u64::from(position)));
                    if let (Some(key), false) = (key, is_deleted) {
                        self.rows.insert(self.digest(key), Place { file: self.next_file, position });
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
