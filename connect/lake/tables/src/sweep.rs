//! Which files a table may delete.
//!
//! A folder can have the files of several tables: a catalog gives the location of a renamed or dropped table to the
//! next one of that name. So a file is deleted only on one of two proofs:
//!
//! 1. Its name has the [`Mark`] of this table.
//! 2. A worker has written it, and a version of this table had it. Such files are older than the marks, or belong to
//!    a file group of Hudi.

use crate::{error::Result, formats::Format, keys::digest, store::MARK};
use std::{collections::HashSet, fmt};

const UUID_LENGTH: usize = 36;

/// The first half of the UUIDs in the names of one table's files.
pub struct Mark(String);

impl Mark {
    pub fn of(table_id: &str) -> Self {
        let [hash, _] = digest(&[table_id.as_bytes()]);
        Self(format!("{MARK}{:04x}-{:04x}-", hash >> 48, hash & 0xffff))
    }

    pub fn new_uuid(&self) -> String {
        format!("{self}{}", &uuid::Uuid::new_v4().to_string()[self.0.len()..])
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Default)]
pub struct Sweep {
    /// The UUIDs for the second proof. `None` before the first sweep.
    inherited: Option<HashSet<String>>,
    /// The seeded bug: each file of a worker counts as one of this table.
    #[cfg(test)]
    pub ignores_mark: bool,
}

fn name(key: &str) -> &str {
    key.rsplit_once('/').map_or(key, |(_, name)| name)
}

fn uuid(key: &str) -> Option<&str> {
    let name = name(key);
    name[name.find(MARK)?..].get(..UUID_LENGTH)
}

fn folder(key: &str) -> &str {
    &key[..key.len() - name(key).len()]
}

impl Sweep {
    /// Lists the files that are provably the table's own. It must come before a commit, which lets versions expire.
    pub async fn list(&mut self, format: &dyn Format) -> Result<Vec<String>> {
        let mark = format.mark();
        let lacks_mark = |uuid: &&str| !uuid.starts_with(&mark.0);
        let mut keys: Vec<String> =
            format.store().list("").await?.into_iter().map(|object| object.key).collect();
        keys.retain(|key| uuid(key).is_some());
        #[cfg(test)]
        if self.ignores_mark {
            return Ok(keys);
        }

        let mut known: HashSet<String> = format.state().files.iter().map(|file| file.key.clone()).collect();
        if self.inherited.is_none() && keys.iter().any(|key| uuid(key).filter(lacks_mark).is_some()) {
            known.extend(format.older_files().await?);
        }
        let inherited = self.inherited.get_or_insert_default();
        inherited.extend(known.iter().filter_map(|key| uuid(key)).filter(lacks_mark).map(str::to_owned));

        keys.retain(|key| uuid(key).filter(lacks_mark).is_none_or(|uuid| inherited.contains(uuid)));
        Ok(keys)
    }
}

/// Deletes the files that no version needs. `listed` was read before the commit that has just succeeded. Whoever wrote
/// one of these files did so on top of an earlier commit and is fenced now, so no clock is needed.
pub async fn delete(format: &dyn Format, listed: &[String], needed: &HashSet<String>) -> Result<()> {
    // Somebody may keep a copy of the table in a folder below it.
    let folders: HashSet<&str> = needed.iter().map(|key| folder(key)).chain([format.folder()]).collect();

    // Another program can spell the path of our file in another way, but not its name.
    let needed: HashSet<&str> = needed.iter().map(|key| name(key)).collect();
    let keeps_rows = format.state().files.iter().all(|file| needed.contains(name(&file.key)));
    klamm_types::invariant("a sweep keeps the files of the current version", keeps_rows);

    for key in listed.iter().filter(|key| !needed.contains(name(key)) && folders.contains(folder(key))) {
        format.store().delete(key).await?;
    }
    Ok(())
}
