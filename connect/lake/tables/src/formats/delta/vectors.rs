//! Deletion vectors: for a file, the bitmap of its deleted rows.

use super::log::{Log, file_key};
use crate::{
    error::{Failure, Result},
    formats::{Positions, State},
    store::Store,
    sweep::Mark,
};
use bytes::BufMut;
use roaring::RoaringTreemap;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{HashMap, HashSet};
use uuid::Uuid;

pub const FIELD: &str = "deletionVector";
const FILE_VERSION: u8 = 1;
const MAGIC: [u8; 4] = 1_681_511_377_u32.to_le_bytes();
const FOLDER: &str = "data";
const Z85: &[u8; 85] =
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#";
const UUID_LETTERS: usize = 20;

/// The descriptor in an action.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Vector {
    /// `u` for a folder and a UUID, `p` for a URL, `i` for the bitmap itself.
    storage_type: String,
    path_or_inline_dv: String,
    offset: Option<u32>,
    size_in_bytes: u32,
    cardinality: u64,
}

fn to_z85(bytes: &[u8]) -> String {
    let letters = |word: &[u8; 4]| {
        [4, 3, 2, 1, 0]
            .map(|place| char::from(Z85[(u32::from_be_bytes(*word) / 85_u32.pow(place) % 85) as usize]))
    };
    bytes.as_chunks().0.iter().flat_map(letters).collect()
}

fn from_z85(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for letters in text.as_bytes().chunks(5) {
        let mut word = 0_u64;
        for letter in letters {
            word = word * 85 + Z85.iter().position(|known| known == letter)? as u64;
        }
        bytes.put_u32(word.try_into().ok()?);
    }
    Some(bytes)
}

impl Vector {
    pub fn of(action: &Value) -> Result<Option<Self>> {
        // Some programs write a struct of empty fields into checkpoints, in place of a null.
        let exists = action[FIELD]["storageType"].as_str().is_some_and(|kind| !kind.is_empty());
        Ok(exists.then(|| Self::deserialize(&action[FIELD])).transpose()?)
    }

    /// The key or the URL of its file.
    pub fn path(&self) -> Option<String> {
        let text = &self.path_or_inline_dv;

        match self.storage_type.as_str() {
            "p" => Some(file_key(text)),
            "u" => {
                let (folder, uuid) = text.split_at_checked(text.len().checked_sub(UUID_LETTERS)?)?;
                let uuid = Uuid::from_slice(&from_z85(uuid)?).ok()?;
                Some(format!("{folder}/deletion_vector_{uuid}.bin").trim_start_matches('/').to_owned())
            }
            _ => None,
        }
    }

    /// `None` if it is damaged.
    async fn read(&self, store: &Store) -> Result<Option<RoaringTreemap>> {
        let Some(path) = self.path() else {
            return Ok(from_z85(&self.path_or_inline_dv).and_then(|bytes| self.parse(&bytes)));
        };
        let key = if self.storage_type == "p" { store.key(&path)? } else { path };

        // The bitmap is between its length and its checksum.
        let start = u64::from(self.offset.unwrap_or(1)) + 4;
        let bytes = store.read(&key, Some(start..start + u64::from(self.size_in_bytes) + 4)).await?;
        let checked =
            bytes.split_last_chunk().filter(|(body, sum)| crc32fast::hash(body).to_be_bytes() == **sum);
        Ok(checked.and_then(|(body, _)| self.parse(body)))
    }

    fn parse(&self, bytes: &[u8]) -> Option<RoaringTreemap> {
        let rows = RoaringTreemap::deserialize_from(bytes.strip_prefix(&MAGIC)?).ok()?;
        (rows.len() == self.cardinality).then_some(rows)
    }
}

/// The vectors of the current version. They never change, so each is read at most once.
#[derive(Default)]
pub struct Vectors(HashMap<Vector, RoaringTreemap>);

impl Vectors {
    pub async fn follow(&mut self, store: &Store, log: &Log) -> Result<Positions> {
        let read = |(path, vector): (String, Vector)| async move {
            let damaged =
                || Failure::Unexpected(format!("the deletion vector of {} is damaged", store.url(&path)));
            let rows = vector.read(store).await?.ok_or_else(damaged)?;
            Ok((vector, rows))
        };
        let new = log.vectors.iter().filter(|(_, vector)| !self.0.contains_key(vector));
        let new = new.map(|(path, vector)| (path.clone(), vector.clone())).collect();
        self.0.extend(store.overlap(new, |_| 0, read).await?);

        let live: HashSet<&Vector> = log.vectors.values().collect();
        self.0.retain(|vector, _| live.contains(vector));
        Ok(log.vectors.iter().map(|(path, vector)| (path.clone(), self.0[vector].clone())).collect())
    }

    /// Stores the new vectors in one file, and returns the actions that add the data files again with them.
    pub async fn write(
        &mut self,
        store: &Store,
        mark: &Mark,
        log: &Log,
        state: &State,
        deleted: &Positions,
    ) -> Result<Vec<Value>> {
        let uuid = Uuid::parse_str(&mark.new_uuid()).expect("a mark has hexadecimal digits");
        let mut file = vec![FILE_VERSION];
        let mut actions = Vec::new();

        for (path, rows) in deleted {
            let rows: RoaringTreemap = state.deleted.get(path).into_iter().flatten().chain(rows).collect();
            let mut bitmap = MAGIC.to_vec();
            rows.serialize_into(&mut bitmap).expect("a vector takes all bytes");

            let mut add = log.add_action(path)?;
            add["stats"] = super::statistics::loosen(add["stats"].as_str().unwrap_or_default())?.into();
            add["dataChange"] = true.into();
            let vector = Vector {
                storage_type: "u".to_owned(),
                path_or_inline_dv: format!("{FOLDER}{}", to_z85(uuid.as_bytes())),
                offset: Some(file.len() as u32),
                size_in_bytes: bitmap.len() as u32,
                cardinality: rows.len(),
            };
            add[FIELD] = serde_json::to_value(&vector)?;
            actions.push(json!({"add": add}));
            self.0.insert(vector, rows);

            file.put_u32(bitmap.len() as u32);
            file.put_slice(&bitmap);
            file.put_u32(crc32fast::hash(&bitmap));
        }

        if !actions.is_empty() {
            store.put(&format!("{FOLDER}/deletion_vector_{uuid}.bin"), file).await?;
        }
        Ok(actions)
    }
}
